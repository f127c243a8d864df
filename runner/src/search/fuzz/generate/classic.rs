//! Classic fault sequences, such as killing a leader. A random search can miss them, so they run first.
//!
//! `classic.toml` defines each sequence as *steps*. A step is a kind of fault and a *role*, such as "crash the leader".
//! An *aim* is a producer, one of its partitions and a rack, and turns the roles into brokers. A sequence gets one
//! scenario for each aim, but aims that lead to the same faults share a scenario.
//!
//! The first step must meet a record of the aim's producer. A run without faults shows when that producer sends.

use std::cell::Cell;

use isrlab_scenarios::file::{BrokerRef, Fault, FaultKind, ListedBroker, Node, NonZeroDuration};
use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, Observer, PartitionIndex, RecordEvent};
use isrlab_sim::spec::{self, ClusterSpec, Partitioner, ProducerSpec};
use itertools::{Itertools, iproduct};
use serde::Deserialize;

use super::{FaultContext, Generator};
use crate::execution::panic::catch_panic;
use crate::simulate;

/// The time in which records are written before the first step.
const WRITE_TIME: SimDuration = SimDuration::from_secs(5);
/// The first step keeps its usual time if the producer sends within this time after it.
const SEND_DELAY_MAX: SimDuration = SimDuration::from_secs(1);
/// A later step keeps this distance from the limits of its start.
const MARGIN: SimDuration = SimDuration::from_secs(1);

/// Why a search may not use a sequence, or not everywhere.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("there is no producer")]
    NoProducer,
    #[error("the cluster has none")]
    NoNodes,
    #[error("fuzz.kinds lacks {}", .0.name())]
    MissingKind(FaultKind),
    #[error("fuzz.faults.max is too low")]
    FaultsMax,
    #[error("fuzz.length.max is too short")]
    LengthMax,
    #[error("your settings cannot survive it; --strict tries it")]
    Unsafe,
    #[error("it needs a longer fuzz.length.max")]
    DefaultLengthMax,
}

impl Obstacle {
    /// Whether it leaves a question open. The other obstacles follow from the cluster, or from a
    /// limit that the user chose for the search.
    pub(crate) fn is_inconclusive(&self) -> bool {
        matches!(self, Obstacle::DefaultLengthMax)
    }
}

/// The content of `classic.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct List {
    sequence: Vec<Definition>,
}

/// A sequence as `classic.toml` describes it, for any cluster.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Definition {
    name: String,
    steps: Vec<ClassicFault>,
}

/// One fault. It starts as late as possible within the previous one, which Kafka must have had time to notice.
/// It is left out if no node has its role.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ClassicFault {
    kind: FaultKind,
    role: Role,
    /// The length of the fault. `fuzz.length.max` is the default and the maximum.
    /// A step with its own length also ends within the previous one, if there is room.
    #[serde(rename = "for")]
    length: Option<NonZeroDuration>,
    /// The sequence needs a controller during this cut. If the cut would take the majority of the voters, it only
    /// stalls the links between its brokers and the leader.
    #[serde(default, rename = "keeps.controller")]
    keeps_controller: bool,
}

/// The nodes that a step affects, by their roles at the start of the run.
#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Role {
    Leader,
    LeaderAndProducer,
    Followers,
    LastFollower,
    AllButLastFollower,
    Replicas,
    Rack,
}

/// The part of a cluster that gives the roles a meaning.
struct Aim<'a> {
    producer: &'a ProducerSpec,
    /// The time of the first step.
    start: SimDuration,
    /// The brokers of one of the producer's partitions, the leader first.
    replicas: &'a [i32],
    rack: Option<&'a String>,
}

/// A classic fault sequence in one cluster.
pub(crate) struct Sequence {
    pub name: String,
    /// One scenario for each different set of nodes with the sequence's roles.
    pub scenarios: Vec<Scenario>,
    pub aims: Vec<AimedPartitions>,
    pub obstacle: Option<Obstacle>,
}

/// The partitions that one aim is meant to test.
pub(crate) struct AimedPartitions {
    /// The index of the aim's scenario in [`Sequence::scenarios`].
    pub scenario_index: usize,
    /// One of these partitions must get a record during the first step.
    pub partitions: Vec<PartitionIndex>,
}

impl Generator {
    /// Returns the classic sequences; none for random clusters. `seed` is that of their simulations.
    pub(crate) fn classics(
        &self,
        seed: u64,
        keep_going: &dyn Fn() -> bool,
    ) -> Result<Vec<Sequence>, LoadError> {
        if self.has_random_cluster() {
            return Ok(Vec::new());
        }

        let list: List = toml::from_str(include_str!("classic.toml")).expect("the list is valid");
        let spec = self.base.cluster_spec(&self.profile)?;
        // TOML has only signed integers.
        let seed = seed & i64::MAX as u64;
        // No classic run is shorter than the one without a fault.
        let length = self.duration(&[], self.template.partition_packets, &spec);
        let aims = aims(&spec, &Sends::of(&spec, length, seed, keep_going));
        let context = self.fault_context(&spec, None);

        list.sequence
            .into_iter()
            .map(|definition| self.sequence(definition, &aims, &context, seed))
            .collect()
    }

    /// Builds the scenarios of one sequence for all `aims`.
    fn sequence(
        &self,
        definition: Definition,
        aims: &[Aim<'_>],
        context: &FaultContext<'_>,
        seed: u64,
    ) -> Result<Sequence, LoadError> {
        let Definition { name, steps } = definition;
        let spec = context.spec;
        let mut scenarios: Vec<Scenario> = Vec::new();
        let mut aimed = Vec::new();
        let mut obstacle = aims.is_empty().then_some(Obstacle::NoProducer);

        for aim in aims {
            let faults = match self.faults_of(&steps, aim, context) {
                // No node has the roles of the steps.
                Ok(faults) if faults.is_empty() && !steps.is_empty() => continue,
                Ok(faults) => faults,
                Err(reason) => {
                    // Only one obstacle is kept. An inconclusive one affects the outcome, so it replaces any other.
                    if obstacle.is_none() || reason.is_inconclusive() {
                        obstacle = Some(reason);
                    }
                    continue;
                }
            };

            let same = scenarios
                .iter()
                .position(|scenario| scenario.file().faults == faults);
            aimed.push(AimedPartitions {
                scenario_index: same.unwrap_or(scenarios.len()),
                partitions: aim.partitions(spec),
            });
            if same.is_none() {
                let mut file = self.template.clone();
                file.seed = Some(seed);
                file.duration = self.duration(&faults, file.partition_packets, spec).into();
                file.faults = faults;
                scenarios.push(self.base.with_file(file)?);
            }
        }

        if scenarios.is_empty() {
            obstacle.get_or_insert(Obstacle::NoNodes);
        }
        Ok(Sequence {
            name,
            scenarios,
            aims: aimed,
            obstacle,
        })
    }

    /// Returns the timed faults of the steps for one aim. The error names the limit of the search that forbids them.
    fn faults_of(
        &self,
        steps: &[ClassicFault],
        aim: &Aim<'_>,
        context: &FaultContext<'_>,
    ) -> Result<Vec<Fault>, Obstacle> {
        let spec = context.spec;
        let window = self.template.duration.0;
        let longest = SimDuration::from_millis(context.length_max_ms);
        let mut at = aim.start;
        let mut faults: Vec<Fault> = Vec::new();
        // The number of random faults that would have the same effect.
        let mut random_fault_count = 0;

        for step in steps {
            let ids = aim.brokers(step.role, spec);
            if ids.is_empty() {
                continue;
            }

            let shortest = context.restart_after_min(&Fault {
                kind: step.kind,
                ..Fault::default()
            });
            let length = step.length.map_or(longest, |length| length.0.min(longest));
            let length = length.max(shortest);

            // A step starts as late as possible within the previous fault, but only after Kafka has noticed that one.
            if let Some(previous) = faults.last()
                && let Some(previous_end) = previous.end()
            {
                let latest = match step.length {
                    Some(_) => previous_end - length - detection_time(step.kind, spec),
                    None => previous_end,
                };
                let earliest = at + detection_time(previous.kind, spec) + MARGIN;
                at = (window.min(latest) - MARGIN).max(earliest);
            }

            // A random fault stops only one broker, and a rolling restart is a series of shutdowns.
            let added = aim.faults(step, &ids, at, length.into(), spec);
            let kind = added[0].kind;
            let basic_kind = match kind {
                FaultKind::RollingRestart => FaultKind::Shutdown,
                _ => kind,
            };
            let cuts_network = kind.accepts("from");
            random_fault_count += if cuts_network { 1 } else { ids.len() };

            let allowed_kinds = self.kinds();
            if !allowed_kinds.contains(&kind) && !allowed_kinds.contains(&basic_kind) {
                return Err(Obstacle::MissingKind(basic_kind));
            }
            if self
                .limits
                .faults_max
                .is_some_and(|max| random_fault_count > max)
            {
                return Err(Obstacle::FaultsMax);
            }
            let has_earlier_step_ended = faults.iter().any(|earlier| earlier.end() <= Some(at));
            if has_earlier_step_ended {
                return Err(match self.limits.length_max {
                    Some(_) => Obstacle::LengthMax,
                    None => Obstacle::DefaultLengthMax,
                });
            }
            if !added.iter().all(|fault| context.allows(fault, &faults)) {
                return Err(Obstacle::Unsafe);
            }
            faults.extend(added);
        }
        Ok(faults)
    }
}

/// Returns how long Kafka can need to remove the brokers of a fault from the ISR.
fn detection_time(kind: FaultKind, spec: &ClusterSpec) -> SimDuration {
    let settings = &spec.replication;
    if kind == FaultKind::LinkStall {
        // Heartbeats continue, so only the leader notices. It checks twice in each lag time.
        return settings.replica_lag_time_max * 3 / 2;
    }

    let by_session = settings
        .session_timeout(&spec.profile)
        .min(settings.replica_lag_time_max * 2);
    if spec.quorum.voters.is_empty() {
        by_session
    } else {
        // The fault can take the active voter, and the first vote can be split.
        by_session + settings.quorum_fetch_timeout + settings.quorum_election_timeout * 2
    }
}

/// Returns when the faults usually begin that aim at a producer. Producers that start in the same second share their runs.
fn usual_start(producer: &ProducerSpec, spec: &ClusterSpec) -> SimDuration {
    SimDuration::from_secs(producer.arrivals.start().as_secs()) + WRITE_TIME.min(spec.duration / 4)
}

/// The time and the partition of a producer's send.
#[derive(Clone, Copy)]
struct SentRecords {
    at: SimDuration,
    partition: PartitionIndex,
}

/// Finds the send that the faults of each producer must meet: the first from its [`usual_start`] on, or else the last.
/// A sticky or slow producer leaves its other partitions idle.
struct Sends<'a> {
    spec: &'a ClusterSpec,
    /// `None` for a producer that has not sent.
    by_producer: Vec<Option<SentRecords>>,
    /// The number of producers that have not sent from their usual start on.
    missing: &'a Cell<usize>,
}

impl Sends<'_> {
    /// Simulates a run without faults for at most `length`. Returns the send of each producer.
    fn of(
        spec: &ClusterSpec,
        length: SimDuration,
        seed: u64,
        keep_going: &dyn Fn() -> bool,
    ) -> Vec<Option<SentRecords>> {
        let missing = Cell::new(spec.producers.len());
        let mut sends = Sends {
            spec,
            by_producer: vec![None; spec.producers.len()],
            missing: &missing,
        };

        let without_faults = ClusterSpec {
            duration: length,
            faults: Vec::new(),
            invariants: Vec::new(),
            ..spec.clone()
        };
        // The sequence without a fault reports any error of this run.
        let keep_going = &mut |_| missing.get() > 0 && keep_going();
        let _ = catch_panic(|| simulate(&without_faults, seed, None, &mut sends, keep_going));
        sends.by_producer
    }
}

impl Observer for Sends<'_> {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        let Event::Record(RecordEvent::Sent { stream, .. }) = event else {
            return;
        };
        let index = stream.producer as usize;
        let start = usual_start(&self.spec.producers[index], self.spec);
        let chosen = &mut self.by_producer[index];
        if chosen.is_some_and(|send| send.at >= start) {
            return;
        }

        let at = at - SimTime::ZERO;
        let partition = stream.partition;
        *chosen = Some(SentRecords { at, partition });
        if at >= start {
            self.missing.update(|count| count - 1);
        }
    }
}

/// Returns when the faults begin that aim at the producer with this index, so that they meet its `send`.
fn start_of_faults(index: usize, send: Option<SentRecords>, spec: &ClusterSpec) -> SimDuration {
    let usual = usual_start(&spec.producers[index], spec);
    let Some(send) = send else {
        return usual;
    };

    // A fault can block the source of a mirror, and so prevent any later send.
    let is_mirror = index >= spec.application_producers().len();
    let follows_soon = (usual..=usual + SEND_DELAY_MAX).contains(&send.at);
    if follows_soon && !is_mirror {
        usual
    } else {
        send.at
    }
}

/// Returns one partition of each topic for each way in which it is written and replicated, with each rack.
/// Of equal producers, the fastest is chosen. `sends` has an entry for each producer.
fn aims<'a>(spec: &'a ClusterSpec, sends: &[Option<SentRecords>]) -> Vec<Aim<'a>> {
    let fastest_first = spec
        .producers
        .iter()
        .enumerate()
        .sorted_by(|(_, left), (_, right)| right.arrivals.rate().total_cmp(&left.arrivals.rate()));

    // `unique_by` keeps the first of equal partitions, so the one that is being written comes first.
    let written = fastest_first.flat_map(|(index, producer)| {
        let start = start_of_faults(index, sends[index], spec);
        let current = sends[index].and_then(|send| spec.partitions().nth(send.partition.index()));
        let all = &spec.topics[producer.topic].partitions;
        let partitions = match producer.partitioner {
            Partitioner::Partition(number) => &all[number..=number],
            _ => &all[..],
        };
        current
            .into_iter()
            .chain(partitions)
            .map(move |partition| (producer, start, &partition.replicas))
    });
    let representatives = written.unique_by(|(producer, _, replicas)| {
        (
            producer.topic,
            producer.settings.acks,
            producer.arrivals.start().as_secs(),
            replicas.len(),
        )
    });

    let racks = spec
        .brokers
        .iter()
        .map(|broker| broker.rack.as_ref())
        .unique();
    iproduct!(representatives, racks)
        .map(|((producer, start, replicas), rack)| Aim {
            producer,
            start,
            replicas,
            rack,
        })
        .collect()
}

impl Aim<'_> {
    /// Returns the id of the broker that leads at the start.
    fn leader(&self) -> i32 {
        self.replicas[0]
    }

    /// Returns the partitions of the topic that have the same leader.
    fn partitions(&self, spec: &ClusterSpec) -> Vec<PartitionIndex> {
        let topic = self.producer.topic;
        spec.topics[topic]
            .partitions
            .iter()
            .positions(|partition| partition.replicas[0] == self.leader())
            .map(|number| spec.partition_index((topic, number)))
            .collect()
    }

    /// Returns the ids of the brokers that have a role. There may be none.
    fn brokers(&self, role: Role, spec: &ClusterSpec) -> Vec<i32> {
        match role {
            Role::Leader | Role::LeaderAndProducer => vec![self.leader()],
            Role::Followers => self.replicas[1..].to_vec(),
            Role::LastFollower => self.replicas[1..]
                .last()
                .copied()
                .into_iter()
                .collect::<Vec<_>>(),
            Role::AllButLastFollower => self.replicas[..self.replicas.len() - 1].to_vec(),
            Role::Replicas => self.replicas.to_vec(),
            Role::Rack => spec
                .brokers
                .iter()
                .filter(|broker| broker.rack.is_some() && broker.rack.as_ref() == self.rack)
                .map(|broker| broker.id)
                .collect(),
        }
    }

    /// Returns the faults of a step that affects the brokers `ids`; at least one.
    fn faults(
        &self,
        step: &ClassicFault,
        ids: &[i32],
        at: SimDuration,
        length: NonZeroDuration,
        spec: &ClusterSpec,
    ) -> Vec<Fault> {
        let of_kind = |kind: FaultKind| Fault {
            name: kind.name(),
            kind,
            at: at.into(),
            length: kind.accepts("for").then_some(length),
            restart_after: kind.accepts("restart.after").then_some(length),
            ..Fault::default()
        };

        let is_spared =
            |_, node: &spec::Node| !ids.iter().any(|&id| *node == spec::Node::Broker(id));
        let quorum = &spec.quorum;
        let loses_needed_controller =
            step.keeps_controller && !quorum.voters.is_empty() && !quorum.has_majority(is_spared);
        if loses_needed_controller {
            let stall = |&id| Fault {
                name: format!("link-stall-{id}"),
                client_broker: Some(id),
                server_broker: Some(self.leader()),
                ..of_kind(FaultKind::LinkStall)
            };
            return ids.iter().map(stall).collect();
        }

        let mut fault = of_kind(step.kind);
        let ids = ids.iter().copied();
        if step.kind.accepts("from") {
            let producer = Node::Client(self.producer.name.clone());
            let producer = (step.role == Role::LeaderAndProducer).then_some(producer);
            fault.from = ids.map(Node::Broker).chain(producer).collect();
        } else if step.role == Role::Rack {
            // Only a fault that names the rack also stops its dedicated voters.
            fault.rack = self.rack.cloned();
        } else if let Ok(id) = ids.clone().exactly_one() {
            fault.broker = Some(BrokerRef::Id(id));
        } else {
            fault.brokers = ids.map(ListedBroker::Id).collect();
        }
        vec![fault]
    }
}
