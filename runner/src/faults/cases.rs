//! Lists the [`Case`]s of `isrlab worst` in one cluster, and builds their scenarios.
//!
//! The list depends only on the scenario, so a number identifies a case on every machine.

use std::collections::HashMap;

use isrlab_protocol::Profile;
use isrlab_protocol::client::Stickiness;
use isrlab_scenarios::file::{Fault, Node, Partitioner, ScenarioFile, SearchKind, SearchTarget};
use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{self, ClusterSpec};
use itertools::{Itertools, chain, iproduct};

use super::aims::{self, Aim, written_topics};
use super::case::{Case, FaultId, Step, Timing};
use super::starts::Starts;
use super::table::{Kind, Role};
use super::target::{MARGIN, Target, fencing_time, removal_time};
use super::template::{self, has_steady_load, kept_expectations};

/// The length of the second fault of a pair.
pub(crate) const SECOND_LENGTH: SimDuration = SimDuration::from_secs(10);

/// The most cases of one combination. A longer list is incomplete, and must be refused.
pub(crate) const CASES_MAX: usize = 100_000;

/// All cases of one scenario under one profile.
#[derive(Debug)]
pub struct Cases {
    /// The user's scenario.
    pub base: Scenario,
    /// The file of `base` without its faults, and without sticky producers.
    template: ScenarioFile,
    /// The cluster of `template`.
    pub spec: ClusterSpec,
    /// The kinds that `fuzz.kinds` selects.
    pub kinds: Vec<Kind>,
    /// The kinds in `fuzz.kinds` that the table lacks.
    pub other_kinds: Vec<SearchKind>,
    /// The value of `fuzz.targets`; empty for all.
    pub(crate) targets: Vec<SearchTarget>,
    /// The length of a single fault, and of the first of a pair.
    pub length: SimDuration,
    starts: Starts,
    /// Whether the last start is for a run with the sticky producers of `base`.
    has_sticky_turn: bool,
    /// Whether the load may end once the cluster has recovered.
    pub(crate) ends_after_recovery: bool,
    /// Each single fault on each target, and then the pairs.
    pub all: Vec<Case>,
    /// The index in `all` of each fault with the names of its targets.
    indexes: HashMap<(FaultId, Vec<String>), usize>,
}

impl Cases {
    /// Lists the cases with up to `faults_max` faults; none if nothing is written.
    pub(crate) fn new(
        base: Scenario,
        profile: &Profile,
        faults_max: u8,
    ) -> Result<Self, LoadError> {
        let (mut template, limits) = template::without_faults(&base, profile);
        // A sticky producer can stay away from the failed partitions for the whole fault.
        for producer in &mut template.producers {
            if matches!(producer.partition, None | Some(Partitioner::Sticky)) {
                producer.partition = Some(Partitioner::RoundRobin);
            }
        }
        let spec = base.with_file(template.clone())?.cluster_spec(profile)?;

        let selected = || limits.kinds.iter().copied();
        let is_selected = |kind: &Kind| {
            limits.kinds.is_empty() || selected().any(|name| kind.is_selected_by(name))
        };
        let is_other = |name: &SearchKind| !Kind::singles().any(|kind| kind.is_selected_by(*name));
        let needs_whole_duration =
            kept_expectations(&base, profile).any(|expectation| expectation.needs_whole_duration());
        let length = template::length_max(&limits);
        let own_start = base.file().faults.iter().map(|fault| fault.at.0).min();
        let mut starts = Starts::of(&spec, length, own_start);
        // A sticky producer piles its records onto one partition, or comes to one for the first time during the fault.
        // In a small copy every sticky producer is slow, so it stands only for one that is slow in the full cluster.
        let full = base.full().cluster_spec(profile)?;
        let has_sticky_turn = full.application_producers().iter().any(|producer| {
            sticky_round_s(producer, &full).is_some_and(|round_s| {
                base.reduction().is_none() || round_s * 1e3 > starts.times[0].as_millis() as f64
            })
        });
        if has_sticky_turn {
            starts.times.push(starts.times[0]);
        }
        let mut cases = Cases {
            kinds: Kind::singles().filter(is_selected).collect(),
            other_kinds: selected().filter(is_other).collect(),
            targets: limits.targets.clone(),
            length,
            starts,
            has_sticky_turn,
            ends_after_recovery: has_steady_load(&spec) && !needs_whole_duration,
            all: Vec::new(),
            indexes: HashMap::new(),
            base,
            template,
            spec,
        };
        if !cases.template.producers.is_empty() {
            cases.all = cases.list(profile, faults_max);
        }
        let keys = cases.all.iter().map(|case| (case.id(), case.targets()));
        cases.indexes = keys.zip(0..).collect();
        Ok(cases)
    }

    /// Returns the times at which the runs of a single fault begin it, in turn. A time can occur twice.
    pub(crate) fn starts(&self) -> &[SimDuration] {
        &self.starts.times
    }

    /// Returns the number of runs after which [`Self::in_turn`] repeats itself.
    pub(crate) fn turns(&self) -> usize {
        2 * self.starts().len()
    }

    /// Returns the case with this `index`, as the run with the number `turn` has it.
    ///
    /// A target can be worse to lose with the active controller or without it, so the runs alternate.
    pub(crate) fn in_turn(&self, index: usize, turn: usize) -> Option<Case> {
        let mut case = self.all.get(index)?.clone();
        if case.second.is_none() {
            let (round, position) = (turn / self.starts().len(), turn % self.starts().len());
            case.start = self.starts()[position];
            case.takes_controller = (round + position).is_multiple_of(2);
            case.stays_sticky = self.has_sticky_turn && position + 1 == self.starts().len();
        }
        Some(case)
    }

    /// Returns the same fault on the same targets in this cluster, at the times of `case`, which is of another cluster.
    pub(crate) fn counterpart(&self, case: &Case) -> Option<Case> {
        // A rack can have other brokers here.
        let own = &self.all[*self.indexes.get(&(case.id(), case.targets()))?];
        let mut same = case.clone();
        same.first = own.first.clone();
        if let Some(((step, ..), (own, ..))) = same.second.as_mut().zip(own.second.as_ref()) {
            step.clone_from(own);
        }
        Some(same)
    }

    fn list(&self, profile: &Profile, faults_max: u8) -> Vec<Case> {
        let aims = aims::with_clients(&self.spec);
        let brokers = aims.iter().flat_map(|aim| &aim.partition.replicas);
        let brokers = brokers
            .sorted()
            .dedup()
            .map(|&id| Target::Brokers(vec![id]));
        let racks = self
            .spec
            .brokers
            .iter()
            .filter_map(|broker| broker.rack.as_ref());
        let racks = racks.unique().map(|name| Target::rack(name, &self.spec));
        let targets = chain!(
            brokers.map(|target| (Role::Broker, target)),
            racks.map(|target| (Role::Rack, target)),
            self.controllers()
                .into_iter()
                .map(|target| (Role::Controller, target)),
        );
        let mut singles = self.steps(targets);

        let mut pairs = Vec::new();
        if faults_max > 1 {
            let expectations = kept_expectations(&self.base, profile).collect_vec();
            for aim in aims::of_pairs(&aims, &self.spec, &expectations) {
                pairs.extend(self.pairs(aim, &mut singles));
                if pairs.len() > CASES_MAX {
                    return pairs;
                }
            }
        }
        let singles = singles.into_iter().map(|first| Case {
            first,
            second: None,
            start: self.starts()[0],
            takes_controller: true,
            stays_sticky: false,
        });
        singles.chain(pairs).unique().collect()
    }

    /// Returns a step for each selected kind and each selected target that it can hit.
    fn steps(&self, targets: impl Iterator<Item = (Role, Target)>) -> Vec<Step> {
        let selected = targets
            .filter(|(role, _)| self.targets.is_empty() || self.targets.contains(&role.target()));
        let steps = iproduct!(selected, &self.kinds).map(|((role, target), &kind)| Step {
            role,
            kind,
            target,
        });
        let is_possible = |step: &Step| {
            // These cut off the broker that has the controller, and not the controller.
            let is_of_broker = matches!(step.kind, Kind::CutFromController | Kind::CutFromClients);
            !(step.role == Role::Controller && is_of_broker)
                && self.fault(step, SimDuration::ZERO, self.length).is_some()
        };
        steps.filter(is_possible).collect()
    }

    /// Returns the places in which the active controller can start; none if the scenario does not place it.
    fn controller_places(&self) -> Vec<Node> {
        let quorum = &self.spec.quorum;
        let active = self.template.active_voter.as_ref();
        let voters = self.template.voters.iter().cloned();
        let voters = voters.filter(|voter| {
            !quorum.voters.is_empty() && active.is_none_or(|active| active == voter)
        });
        chain!(quorum.hosts.iter().copied().map(Node::Broker), voters).collect()
    }

    /// Returns each broker that can have the active controller, and then a controller outside the brokers.
    fn controllers(&self) -> Vec<Target> {
        let targets = self
            .controller_places()
            .into_iter()
            .map(|place| match place {
                Node::Broker(id) => Target::Brokers(vec![id]),
                _ => Target::Controller,
            });
        let mut targets = targets.unique().collect_vec();
        if targets.is_empty() {
            targets.push(Target::Controller);
        }
        targets
    }

    /// Returns the pairs that aim at one partition. Adds their faults of all followers to `singles`.
    fn pairs(&self, aim: &Aim<'_>, singles: &mut Vec<Step>) -> Vec<Case> {
        let mut steps_after = |earlier: Option<&Step>| {
            let steps = self.steps(self.targets_after(earlier, aim));
            for step in steps.iter().filter(|step| step.role == Role::Followers) {
                if !singles.contains(step) {
                    singles.push(step.clone());
                }
            }
            steps
        };

        let mut pairs = Vec::new();
        for first in steps_after(None) {
            for (second, (timing, delay)) in
                iproduct!(steps_after(Some(&first)), self.timings(&first))
            {
                let loses_two_disks = first.kind == Kind::DiskLoss && second.kind == Kind::DiskLoss;
                // At the end, the second fault outlasts the first. A stopped broker still cannot fail again.
                let outlasts = timing == Timing::AtEnd && !first.kind.fault_kind().stops_a_node();
                let only_prolongs = first.kind == second.kind && first.target == second.target;
                if loses_two_disks || only_prolongs || (first.hides(&second) && !outlasts) {
                    continue;
                }
                pairs.push(Case {
                    first: first.clone(),
                    second: Some((second, timing, delay)),
                    start: self.starts.of_topic(aim.topic),
                    takes_controller: false,
                    stays_sticky: false,
                });
            }
        }
        pairs
    }

    /// Returns the roles in one partition that a fault can hit, with their nodes. `earlier` is the first fault of a pair.
    fn targets_after(
        &self,
        earlier: Option<&Step>,
        aim: &Aim<'_>,
    ) -> impl Iterator<Item = (Role, Target)> {
        use Role::*;
        let earlier_role = earlier.map(|step| step.role);
        let roles: &[Role] = match earlier_role {
            None => &[Leader, Follower, Followers],
            Some(Follower) => &[Leader, NextLeader, OtherReplicas],
            Some(_) => &[Leader, NextLeader, Followers],
        };
        let replicas = &aim.partition.replicas;
        let of_replicas = roles
            .iter()
            .filter_map(|&role| Some((role, Target::among(replicas, role)?)));

        // The rack and the controller are those of the first replica that the earlier fault has spared.
        let hit = earlier.map_or(&[][..], |step| step.target.ids());
        let is_spared = |target: &Target| !target.ids().iter().any(|id| hit.contains(id));
        let rack_of = |id: &i32| {
            self.spec
                .brokers
                .iter()
                .find(|broker| broker.id == *id)?
                .rack
                .as_ref()
        };
        let racks = replicas.iter().filter_map(rack_of);
        let rack = racks
            .map(|name| Target::rack(name, &self.spec))
            .find(is_spared);
        let rack_role = if earlier_role == Some(Rack) {
            OtherRack
        } else {
            Rack
        };
        let controller = self
            .controllers()
            .into_iter()
            .filter(is_spared)
            .min_by_key(|target| {
                let position = replicas.iter().position(|id| target.ids() == [*id]);
                position.unwrap_or(usize::MAX)
            });

        let all = chain!(
            earlier.map(|step| (step.role, step.target.clone())),
            of_replicas,
            rack.map(|target| (rack_role, target)),
            // After a failover, nobody knows in advance which voter is active.
            controller
                .filter(|_| earlier_role != Some(Controller))
                .map(|target| (Controller, target)),
        );
        // In a partition with few replicas, several roles have the same brokers.
        let all = all.unique_by(|(role, target)| (*role == Controller, target.clone()));
        all.collect_vec().into_iter()
    }

    /// Returns the possible times from the start of `first` to that of a second fault.
    fn timings(&self, first: &Step) -> Vec<(Timing, SimDuration)> {
        let until_shrunk = match first.kind {
            Kind::Shutdown => SimDuration::ZERO,
            Kind::SlowDisk | Kind::CutFromBrokers => removal_time(&self.spec),
            _ => fencing_time(&self.spec),
        };
        let earliest = MARGIN.min(self.length / 2);
        let latest = self.length - earliest;
        let all = [
            (Timing::AtStart, earliest),
            (Timing::AfterShrink, latest.min(until_shrunk + earliest)),
            (Timing::AtEnd, latest),
        ];
        all.into_iter()
            .unique_by(|&(_, delay)| delay.as_nanos())
            .collect()
    }

    /// Returns each topic with a producer, and about how long its leaders wait for their next record.
    pub fn record_gaps(&self) -> impl Iterator<Item = (&str, SimDuration)> {
        let spec = &self.spec;
        let producers = spec.application_producers().iter();
        let running = producers.filter(|producer| producer.arrivals.start() < spec.end_of_load());
        let gaps = running.map(|producer| {
            let leaders = match producer.partitioner {
                spec::Partitioner::Partition(_) => 1,
                _ => spec.topics[producer.topic]
                    .partitions
                    .len()
                    .min(spec.brokers.len()),
            };
            let interval = SimDuration::from_nanos((1e9 / producer.arrivals.rate()) as u64);
            (producer.topic, interval.min(spec.duration) * leaders as u64)
        });
        let of_busiest = gaps.sorted().unique_by(|&(topic, _)| topic);
        of_busiest.map(|(topic, gap)| (spec.topics[topic].name.as_str(), gap))
    }

    /// Returns the names of the topics that nothing writes to.
    pub(crate) fn unwritten_topics(&self) -> impl Iterator<Item = &String> {
        let written = written_topics(&self.spec);
        let topics = self.spec.topics.iter().enumerate();
        topics.filter_map(move |(index, topic)| (!written.contains(&index)).then_some(&topic.name))
    }

    fn fault(&self, step: &Step, at: SimDuration, length: SimDuration) -> Option<Fault> {
        step.target
            .fault(step.kind, at, length, &self.template, &self.spec)
    }

    /// Returns the length of the second fault of a pair.
    pub fn second_length(&self) -> SimDuration {
        SECOND_LENGTH.min(self.length)
    }

    /// Returns the scenario of a case, with time for the cluster to recover. It has the lengths of faults and the
    /// definition of an outage that the cases `like` have.
    pub(crate) fn file(&self, case: &Case, like: &Cases) -> ScenarioFile {
        let mut file = self.template.clone();
        file.outage_threshold = like.template.outage_threshold;
        if case.stays_sticky {
            let written = self.base.full().file().producers.iter();
            let written: HashMap<_, _> = written
                .map(|table| (&table.name, table.partition))
                .collect();
            for producer in &mut file.producers {
                producer.partition = written[&producer.name];
            }
        }
        let length = like.length;
        let second = case.second.as_ref();
        let second =
            second.map(|(step, _, delay)| (step, case.start + *delay, SECOND_LENGTH.min(length)));
        for (step, at, length) in chain!([(&case.first, case.start, length)], second) {
            let mut fault = self
                .fault(step, at, length)
                .expect("the kind can hit the target");
            fault.name = step.name();
            // A lost disk replaces the planned restart of a stopped broker, and must not shorten the first fault.
            let first_end = file.faults.first().and_then(Fault::end);
            if let Some(first_end) = first_end
                && step.kind == Kind::DiskLoss
                && case.first.kind.fault_kind().stops_a_node()
                && case.first.target.ids().contains(&step.target.ids()[0])
            {
                fault.set_length(first_end.max(fault.end().unwrap_or_default()) - at);
            }
            file.faults.push(fault);
        }

        let busy_until = if self.ends_after_recovery {
            SimDuration::ZERO
        } else {
            self.spec.duration
        };
        let duration =
            template::duration(&file.faults, file.partition_packets, busy_until, &self.spec);
        file.duration = duration.into();
        file.active_voter = self.active_controller(case).or(file.active_voter);
        file
    }

    /// Returns the place of the active controller at the start of a case. Otherwise the seed would decide what a fault hits.
    fn active_controller(&self, case: &Case) -> Option<Node> {
        let places = self.controller_places();
        let hits = |step: &Step, place: &Node| match (place, &step.target) {
            (Node::Broker(id), target) => target.ids().contains(id),
            (Node::Rack(own), Target::Rack(name, _)) => own == name,
            (_, target) => *target == Target::Controller,
        };
        let on = |step: &Step| places.iter().find(|place| hits(step, place));
        let with_role = |role| case.steps().filter(move |step| step.role == role);

        // A pair runs only one of the two ways, and a rack is usually worse to lose with the controller.
        let taking = chain!(
            with_role(Role::Controller),
            with_role(Role::Rack).filter(|_| case.second.is_some()),
            case.takes_controller.then_some(&case.first),
        );
        let elsewhere = || places.iter().find(|place| !hits(&case.first, place));
        let taken = taking.filter_map(on).next();
        taken.or_else(elsewhere).cloned()
    }
}

/// Returns about the seconds in which a sticky producer comes to each of its several partitions; `None` for any other.
fn sticky_round_s(producer: &spec::ProducerSpec, spec: &ClusterSpec) -> Option<f64> {
    let partitions = spec.topics[producer.topic].partitions.len() as f64;
    let sends_per_visit = match producer.partitioner {
        spec::Partitioner::Sticky(_) if partitions < 2.0 => return None,
        spec::Partitioner::Sticky(Stickiness::Bytes) => {
            let send_bytes =
                f64::from(producer.record_bytes) * f64::from(producer.records_per_arrival);
            (f64::from(producer.settings.batch_size) / send_bytes).max(1.0)
        }
        spec::Partitioner::Sticky(_) => 1.0,
        _ => return None,
    };
    // It draws the partitions at random, as in the coupon collector's problem.
    Some(partitions * (1.0 + partitions.ln()) * sends_per_visit / producer.arrivals.rate())
}
