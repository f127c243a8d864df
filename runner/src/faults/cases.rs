//! The cases of `isrlab worst` in one cluster. A *case* is a single fault or a pair of faults.
//!
//! The list depends only on the scenario, so a number identifies a case on every machine.

use std::collections::BTreeSet;

use isrlab_protocol::Profile;
use isrlab_scenarios::file::{Fault, FaultKind, Node, Partitioner, ScenarioFile};
use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::{Arrivals, ClusterSpec};
use isrlab_verdicts::Severity;
use itertools::{Itertools, chain};

use super::classes::{Aim, Choice, Classes, written_topics};
use super::table::{Kind, Role, stops_uncleanly};
use super::target::{MARGIN, Target, WRITE_TIME, fencing_time, removal_time};
use super::template::{self, has_steady_load, kept_expectations};

/// The length of the second fault of a pair.
pub(crate) const SECOND_LENGTH: SimDuration = SimDuration::from_secs(10);

/// The most cases of one combination. A longer list is incomplete, and must be refused.
pub(crate) const CASES_MAX: usize = 100_000;

/// When the second fault of a pair begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    /// A second after the first, before Kafka has noticed that one.
    AtStart,
    /// As soon as Kafka must have removed the failed replicas from the ISR.
    AfterShrink,
    /// A second before the first ends, so that their outages add up.
    AtEnd,
}

/// One fault of a case.
#[derive(Clone, Debug, PartialEq)]
struct Step {
    kind: Kind,
    role: Role,
    target: Target,
    at: SimDuration,
}

impl Step {
    fn name(&self) -> String {
        format!("{}-{}", self.role.name(), self.kind.name())
    }

    /// Whether `next` changes nothing while this fault lasts, because its nodes are already stopped or paused.
    fn hides(&self, next: &Step) -> bool {
        let stops = |step: &Step| step.kind.fault_kind().stops_a_node();
        let is_within = self.target == next.target
            || matches!(&next.target, Target::Brokers(ids) if ids.iter().all(|id| self.target.ids().contains(id)));
        let is_silent = match self.kind {
            Kind::Pause | Kind::Isolation => !stops(next),
            _ => stops(self) && next.kind != Kind::DiskLoss,
        };
        is_within && (is_silent || self.kind == next.kind)
    }
}

/// The second fault of a case.
#[derive(Clone, Debug)]
pub struct Pair {
    second: Step,
    /// When the second fault begins.
    pub timing: Timing,
    /// The numbers of the cases that have the first and the second fault alone.
    pub singles: [usize; 2],
}

impl Pair {
    /// Returns the kind of the second fault.
    pub fn kind(&self) -> Kind {
        self.second.kind
    }
}

/// A single fault, or a pair.
#[derive(Clone, Debug)]
pub struct Case {
    first: Step,
    /// `None` for a single fault.
    pub pair: Option<Pair>,
}

impl Case {
    fn steps(&self) -> impl Iterator<Item = &Step> + Clone {
        chain!([&self.first], self.pair.as_ref().map(|pair| &pair.second))
    }

    /// Whether both have the same [name](Self::name).
    fn is_named_like(&self, other: &Case) -> bool {
        let traits = |case: &Case| {
            let pair = case.pair.as_ref();
            let second = pair.map(|pair| (pair.second.role, pair.second.kind, pair.timing));
            (case.first(), second)
        };
        traits(self) == traits(other)
    }

    /// Returns the role and the kind of the first fault.
    pub fn first(&self) -> (Role, Kind) {
        (self.first.role, self.first.kind)
    }

    /// Whether one of its faults hits a rack, or several brokers.
    pub fn is_wide(&self) -> bool {
        self.steps()
            .any(|step| step.role == Role::Rack || step.target.ids().len() > 1)
    }

    /// Returns a name such as `leader-pause`, or `leader-pause+follower-crash-at-end`. Other targets can share it.
    pub fn name(&self) -> String {
        let timing = match self.pair.as_ref().map(|pair| pair.timing) {
            None | Some(Timing::AtStart) => "",
            Some(Timing::AfterShrink) => "-after-shrink",
            Some(Timing::AtEnd) => "-at-end",
        };
        self.steps().map(Step::name).join("+") + timing
    }

    /// Names the nodes of each fault, such as `broker 1` or `rack a`.
    pub fn targets(&self) -> impl Iterator<Item = String> {
        self.steps().map(|step| step.target.to_string())
    }

    /// Returns a clause in two parts, such as `a leader` and `pauses`. The second says what the last fault does.
    pub fn clause(&self) -> (String, &'static str) {
        let first = &self.first;
        let subject = first.role.subject();
        let predicate = first.kind.predicate(first.role);
        let Some(Pair { second, timing, .. }) = &self.pair else {
            return (subject.to_owned(), predicate);
        };

        let when = match timing {
            Timing::AtStart => "then",
            Timing::AfterShrink => "the ISR shrinks, and",
            Timing::AtEnd => "and at the end",
        };
        let next = match second.role {
            _ if second.target == first.target && first.role.is_plural() => "they",
            _ if second.target == first.target => "it",
            Role::Leader => "the leader",
            Role::Rack if first.role == Role::Rack => "another rack",
            role => role.subject(),
        };
        let start = format!("{subject} {predicate}, {when} {next}");
        (start, second.kind.predicate(second.role))
    }

    /// Returns the brokers that its faults of some kinds hit.
    fn brokers_hit_by(&self, is_wanted: fn(FaultKind) -> bool) -> BTreeSet<i32> {
        let steps = self
            .steps()
            .filter(|step| is_wanted(step.kind.fault_kind()));
        steps.flat_map(|step| step.target.ids()).copied().collect()
    }

    /// Returns what its faults ask of the cluster `spec`.
    pub(crate) fn severity(&self, spec: &ClusterSpec) -> Severity {
        let destroyed = self.brokers_hit_by(|kind| kind.loses_data());
        let destroys_several_copies = self.pair.is_some() && destroyed.len() > 1;
        let loses_disk = self.steps().any(|step| step.kind == Kind::DiskLoss);

        // As in `isrlab fuzz`, a weaker setting must survive the faults that `min.insync.replicas=2` survives.
        let stopped = self.brokers_hit_by(stops_uncleanly);
        let mut partitions = spec.partitions().zip(spec.effective_min_isrs());
        let exceeds_promise = partitions.any(|(partition, min_isr)| {
            let replicas = partition.replicas.iter();
            replicas.filter(|id| stopped.contains(id)).count() >= min_isr.max(2)
        });
        Severity {
            loses_one_disk: loses_disk && !destroys_several_copies,
            destroys_several_copies,
            exceeds_promise,
        }
    }
}

/// All cases of one scenario under one profile.
#[derive(Debug)]
pub struct Cases {
    /// The user's scenario.
    pub(crate) base: Scenario,
    /// The file of `base` without its faults, and with its records spread over all partitions.
    template: ScenarioFile,
    /// The cluster of `template`.
    pub spec: ClusterSpec,
    /// The kinds that `fuzz.kinds` selects.
    pub kinds: Vec<Kind>,
    /// The kinds in `fuzz.kinds` that the table lacks.
    pub other_kinds: Vec<FaultKind>,
    /// The length of a single fault, and of the first of a pair.
    pub length: SimDuration,
    /// Whether the load may end once the cluster has recovered.
    pub(crate) ends_after_recovery: bool,
    /// The single faults, and then the pairs.
    pub all: Vec<Case>,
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
            producer.partition = Some(Partitioner::RoundRobin);
        }
        let spec = base.with_file(template.clone())?.cluster_spec(profile)?;

        let is_selected =
            |kind: &Kind| limits.kinds.is_empty() || limits.kinds.contains(&kind.fault_kind());
        let is_other = |kind: &FaultKind| Kind::singles().all(|own| own.fault_kind() != *kind);
        let needs_whole_duration =
            kept_expectations(&base, profile).any(|expectation| expectation.needs_whole_duration());
        let mut cases = Cases {
            kinds: Kind::singles().filter(is_selected).collect(),
            other_kinds: limits.kinds.iter().copied().filter(is_other).collect(),
            length: template::length_max(&limits),
            ends_after_recovery: has_steady_load(&spec) && !needs_whole_duration,
            all: Vec::new(),
            base,
            template,
            spec,
        };
        if !cases.template.producers.is_empty() {
            cases.all = cases.list(profile, faults_max);
        }
        Ok(cases)
    }

    /// Returns the number of the case that `other`, the cases of another profile, has at `number`.
    ///
    /// It has the same targets too, unless this profile has other ones. For example, ZooKeeper has no voters.
    pub(crate) fn counterpart(&self, other: &Cases, number: usize) -> Option<usize> {
        let wanted = &other.all[number];
        let is_same = |case: &Case| {
            let mut steps = case.steps().zip(wanted.steps());
            case.is_named_like(wanted)
                && case.first == wanted.first
                && steps.all(|(own, wanted)| own.target == wanted.target)
        };
        if self.all.get(number).is_some_and(is_same) {
            return Some(number);
        }
        let same = self.all.iter().position(is_same);
        same.or_else(|| self.all.iter().position(|case| case.is_named_like(wanted)))
    }

    fn list(&self, profile: &Profile, faults_max: u8) -> Vec<Case> {
        let expectations = kept_expectations(&self.base, profile).collect_vec();
        let classes = Classes::of(&self.template, &self.spec, &expectations);
        let mut singles = Vec::new();
        for Choice { role, target, aim } in classes.singles() {
            singles.extend(self.steps(role, Some(target), self.start(aim)));
        }

        let mut pairs = Vec::new();
        if faults_max > 1 {
            for aim in classes.aims_of_pairs() {
                pairs.extend(self.pairs(aim, &classes, &mut singles));
                if pairs.len() > CASES_MAX {
                    break;
                }
            }
        }
        let singles = singles.into_iter().map(|first| Case { first, pair: None });
        singles.chain(pairs).collect()
    }

    /// Returns a step for each selected kind that can hit the target.
    fn steps(&self, role: Role, target: Option<Target>, at: SimDuration) -> Vec<Step> {
        let all = target.iter().cartesian_product(&self.kinds);
        let steps = all.map(|(target, &kind)| Step {
            kind,
            role,
            target: target.clone(),
            at,
        });
        steps
            .filter(|step| self.fault(step, self.length).is_some())
            .collect()
    }

    /// Returns the pairs that aim at one partition. Adds each of their faults to `singles`, unless that has it.
    fn pairs(&self, aim: Aim<'_>, classes: &Classes<'_>, singles: &mut Vec<Step>) -> Vec<Case> {
        let at = self.start(aim);
        // Each step comes with the number of the case that has it alone.
        let mut steps_after = |earlier: Option<&Step>| {
            let targets = targets_after(earlier, aim, classes);
            let steps = targets.flat_map(|(role, target)| self.steps(role, target, at));
            let numbered = steps.map(|step| {
                let role = classes.main_role(step.role, &step.target);
                let alone = Step {
                    role,
                    ..step.clone()
                };
                let known = singles.iter().position(|single| *single == alone);
                let number = known.unwrap_or(singles.len());
                singles.extend(known.is_none().then_some(alone));
                (step, number)
            });
            numbered.collect_vec()
        };

        let mut pairs = Vec::new();
        for (first, first_alone) in steps_after(None) {
            let seconds = steps_after(Some(&first));
            for ((second, second_alone), (timing, delay)) in
                seconds.into_iter().cartesian_product(self.timings(&first))
            {
                let loses_two_disks = first.kind == Kind::DiskLoss && second.kind == Kind::DiskLoss;
                // At the end, the second fault outlasts the first. A stopped broker still cannot fail again.
                let outlasts = timing == Timing::AtEnd && !first.kind.fault_kind().stops_a_node();
                let only_prolongs = first.kind == second.kind && first.target == second.target;
                if loses_two_disks || only_prolongs || (first.hides(&second) && !outlasts) {
                    continue;
                }

                let pair = Pair {
                    second: Step {
                        at: at + delay,
                        ..second
                    },
                    timing,
                    singles: [first_alone, second_alone],
                };
                pairs.push(Case {
                    first: first.clone(),
                    pair: Some(pair),
                });
            }
        }
        pairs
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

    /// Returns the arrivals of the busiest producer of a topic. A mirror's target has those of the first producer.
    fn arrivals(&self, topic: usize) -> &Arrivals {
        let producers = self.spec.application_producers();
        let own = producers.iter().filter(|producer| producer.topic == topic);
        let running = own.filter(|producer| producer.arrivals.start() < self.spec.end_of_load());
        let busiest =
            running.max_by(|one, other| one.arrivals.rate().total_cmp(&other.arrivals.rate()));
        &busiest.unwrap_or(&producers[0]).arrivals
    }

    /// Returns the mean time between two sends of a topic's busiest producer.
    fn send_interval(&self, topic: usize) -> SimDuration {
        let nanos = 1e9 / self.arrivals(topic).rate();
        SimDuration::from_nanos(nanos as u64).min(self.spec.duration)
    }

    /// Returns when the faults begin that aim at a partition: once it has records, and while its load runs.
    fn start(&self, aim: Aim<'_>) -> SimDuration {
        let arrivals = self.arrivals(aim.topic);
        let first = arrivals.start().min(self.spec.end_of_load());
        let until_written = self.send_interval(aim.topic) * (aim.number as u64 + 1);
        let usual = first + WRITE_TIME.max(until_written.min(self.spec.duration));

        let start = match arrivals {
            Arrivals::Recorded { arrivals } => {
                let next = arrivals.partition_point(|arrival| arrival.at < usual);
                arrivals.get(next).map_or(first, |arrival| arrival.at)
            }
            _ if arrivals.are_under_way(usual) => usual,
            // The load has ended by then, or is between two bursts.
            _ => first + self.send_interval(aim.topic),
        };
        SimDuration::from_millis((start - SimTime::ZERO).as_millis())
    }

    /// Returns the written topic whose leaders wait longest for their next record, and about how long.
    pub fn slowest_topic(&self) -> Option<(&str, SimDuration)> {
        let gaps = written_topics(&self.spec).into_iter().map(|index| {
            let topic = &self.spec.topics[index];
            let leaders = topic.partitions.len().min(self.spec.brokers.len());
            (
                topic.name.as_str(),
                self.send_interval(index) * leaders as u64,
            )
        });
        gaps.max_by_key(|&(_, gap)| gap)
    }

    /// Returns the names of the topics that nothing writes to.
    pub(crate) fn unwritten_topics(&self) -> impl Iterator<Item = &String> {
        let written = written_topics(&self.spec);
        let topics = self.spec.topics.iter().enumerate();
        topics.filter_map(move |(index, topic)| (!written.contains(&index)).then_some(&topic.name))
    }

    fn fault(&self, step: &Step, length: SimDuration) -> Option<Fault> {
        step.target
            .fault(step.kind, step.at, length, &self.template, &self.spec)
    }

    /// Returns the length of the second fault of a pair.
    pub fn second_length(&self) -> SimDuration {
        SECOND_LENGTH.min(self.length)
    }

    /// Returns the scenario of a case, with time for the cluster to recover.
    pub(crate) fn file(&self, case: &Case) -> ScenarioFile {
        let mut file = self.template.clone();
        for (step, length) in case.steps().zip([self.length, self.second_length()]) {
            let mut fault = self
                .fault(step, length)
                .expect("the kind can hit the target");
            fault.name = step.name();
            if file.faults.iter().any(|first| first.name == fault.name) {
                fault.name += "-2";
            }
            // A lost disk replaces the planned restart of a stopped broker, and must not shorten the first fault.
            let first_end = file.faults.first().and_then(Fault::end);
            if let Some(first_end) = first_end
                && step.kind == Kind::DiskLoss
                && case.first.kind.fault_kind().stops_a_node()
                && case.first.target.ids().contains(&step.target.ids()[0])
            {
                fault.set_length(first_end.max(fault.end().unwrap_or_default()) - step.at);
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
        if file.active_voter.is_none() && !self.spec.quorum.voters.is_empty() {
            file.active_voter = self.active_voter(case).cloned();
        }
        file
    }

    /// Returns the voter that is active at the start of a case. Otherwise the seed would decide what a fault hits.
    fn active_voter(&self, case: &Case) -> Option<&Node> {
        let voters = || self.template.voters.iter();
        let hits = |step: &Step, voter: &Node| match (voter, &step.target) {
            (Node::Broker(id), target) => target.ids().contains(id),
            (Node::Rack(own), Target::Rack(name, _)) => own == name,
            (_, target) => *target == Target::Controller,
        };

        // A rack is worse to lose with the active controller. A broker has it only in the role of the controller.
        for role in [Role::Controller, Role::Rack] {
            let mut steps = case.steps().filter(|step| step.role == role);
            if let Some(voter) = steps.find_map(|step| voters().find(|voter| hits(step, voter))) {
                return Some(voter);
            }
        }
        voters().find(|voter| !hits(&case.first, voter))
    }
}

/// Returns the roles in one partition that a fault can hit, with their nodes. `earlier` is the first fault of a pair.
fn targets_after(
    earlier: Option<&Step>,
    aim: Aim<'_>,
    classes: &Classes<'_>,
) -> impl Iterator<Item = (Role, Option<Target>)> {
    use Role::*;
    let roles: &[Role] = match earlier.map(|step| step.role) {
        None => &[Leader, Follower, Followers],
        Some(Follower) => &[Leader, NextLeader, OtherReplicas],
        Some(_) => &[Leader, NextLeader, Followers],
    };
    let replicas = &aim.partition.replicas;
    let of_replicas = roles
        .iter()
        .map(|&role| (role, Target::among(replicas, role)));

    let spared = earlier.map_or(&[][..], |step| step.target.ids());
    let has_hit_controller = earlier.is_some_and(|step| step.role == Controller);
    let all = chain!(
        earlier.map(|step| (step.role, Some(step.target.clone()))),
        of_replicas,
        [(Rack, classes.rack(spared, aim))],
        // After a failover, nobody knows in advance which voter is active.
        (!has_hit_controller).then(|| (Controller, classes.controller(spared, aim))),
    );

    // In a partition with few replicas, several roles have the same brokers.
    let all = all.unique_by(|(role, target)| {
        let is_of_replicas = !matches!(role, Rack | Controller);
        (
            (!is_of_replicas).then_some(*role as u8),
            target.as_ref().map(|target| target.ids().to_vec()),
        )
    });
    all.collect_vec().into_iter()
}
