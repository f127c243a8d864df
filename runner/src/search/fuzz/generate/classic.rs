//! Classic fault sequences, such as killing a leader. A random search can miss them, so they run first.
//!
//! The table of faults defines each sequence as *steps*. A step is a kind and a *role*, such as "crash the leader".
//! An *aim* is a producer, one of its partitions and a rack, and turns the roles into brokers. A sequence gets one
//! scenario for each aim, but aims that lead to the same faults share a scenario.
//!
//! The first step must meet a record of the aim's producer. A run without faults shows when that producer sends.

use std::cell::Cell;
use std::collections::HashMap;

use isrlab_scenarios::file::{Cut, Fault, FaultKind, Node, ScenarioFile, SearchKind};
use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, Observer, PartitionIndex, RecordEvent};
use isrlab_sim::spec::{self, ClusterSpec, Partitioner, ProducerSpec};
use itertools::{Itertools, iproduct};

use super::{FaultContext, Generator};
use crate::execution::panic::catch_panic;
use crate::faults::table::{CLASSICS, ClassicStep};
use crate::faults::target::{MARGIN, Target, WRITE_TIME, fencing_time, removal_time, timed};
use crate::faults::{Kind, Role, SECOND_LENGTH};
use crate::simulate;

/// The first step keeps its usual time if the producer sends within this time after it.
const SEND_DELAY_MAX: SimDuration = SimDuration::from_secs(1);

/// Why a search may not use a sequence, or not everywhere.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("there is no producer")]
    NoProducer,
    #[error("the cluster has none")]
    NoNodes,
    #[error("fuzz.kinds lacks {}", .0.name())]
    MissingKind(SearchKind),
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
    pub scenarios: Vec<ClassicScenario>,
    pub obstacle: Option<Obstacle>,
}

/// What distinguishes a scenario of a sequence. Each topic can add some, so they hold no copy of the cluster.
pub(crate) struct ClassicScenario {
    faults: Vec<Fault>,
    duration: SimDuration,
    pub aims: Vec<AimedPartitions>,
}

/// The partitions that one aim is meant to test.
pub(crate) struct AimedPartitions {
    /// The position of the aim among all aims.
    pub index: usize,
    /// One of these partitions must get a record during the first step.
    pub partitions: Vec<PartitionIndex>,
}

impl Generator {
    /// Returns the classic sequences; none for random clusters. `seed` is that of their simulations.
    /// They lack scenarios once `keep_going` has returned `false`.
    pub(crate) fn classics(
        &self,
        seed: u64,
        keep_going: &dyn Fn() -> bool,
    ) -> Result<Vec<Sequence>, LoadError> {
        if self.has_random_cluster() {
            return Ok(Vec::new());
        }

        let spec = self.base.cluster_spec(&self.profile)?;
        // TOML has only signed integers.
        let seed = seed & i64::MAX as u64;
        // No classic run is shorter than the one without a fault.
        let length = self.duration(&[], self.template.partition_packets, &spec);
        let sends = Sends::of(&spec, length, seed, keep_going);
        Ok(self.sequences(&spec, &sends, keep_going))
    }

    /// Returns about the number of scenarios of [`Self::classics`], without a simulation.
    pub(crate) fn classic_count(&self) -> Result<usize, LoadError> {
        if self.has_random_cluster() {
            return Ok(0);
        }
        let spec = self.base.cluster_spec(&self.profile)?;
        let sequences = self.sequences(&spec, &vec![None; spec.producers.len()], &|| true);
        Ok(sequences
            .iter()
            .map(|sequence| sequence.scenarios.len())
            .sum())
    }

    fn sequences(
        &self,
        spec: &ClusterSpec,
        sends: &[Option<SentRecords>],
        keep_going: &dyn Fn() -> bool,
    ) -> Vec<Sequence> {
        let (aims, context) = (aims(spec, sends), self.fault_context(spec, None));
        let sequence = |(name, steps)| self.sequence(name, steps, &aims, &context, keep_going);
        CLASSICS.into_iter().map(sequence).collect()
    }

    /// Builds a whole scenario of a sequence, for a simulation with `seed`.
    pub(crate) fn classic_scenario(
        &self,
        classic: &ClassicScenario,
        seed: u64,
    ) -> Result<Scenario, LoadError> {
        self.base.with_file(ScenarioFile {
            seed: Some(seed & i64::MAX as u64),
            duration: classic.duration.into(),
            faults: classic.faults.clone(),
            ..self.template.clone()
        })
    }

    /// Builds the scenarios of one sequence for all `aims`.
    fn sequence(
        &self,
        name: &str,
        steps: &[ClassicStep],
        aims: &[Aim<'_>],
        context: &FaultContext<'_>,
        keep_going: &dyn Fn() -> bool,
    ) -> Sequence {
        let spec = context.spec;
        let mut scenarios: Vec<ClassicScenario> = Vec::new();
        let mut index_by_faults = HashMap::new();
        let mut obstacle = aims.is_empty().then_some(Obstacle::NoProducer);

        for (index, aim) in aims.iter().enumerate() {
            // One scenario is enough to report the sequence as unfinished.
            if !scenarios.is_empty() && !keep_going() {
                break;
            }
            let faults = match self.faults_of(steps, aim, context) {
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

            // A fault has floats, and so no hash.
            let text = serde_json::to_string(&faults).expect("faults are plain data");
            let same = *index_by_faults.entry(text).or_insert(scenarios.len());
            if same == scenarios.len() {
                scenarios.push(ClassicScenario {
                    duration: self.duration(&faults, self.template.partition_packets, spec),
                    faults,
                    aims: Vec::new(),
                });
            }
            let partitions = aim.partitions(spec);
            scenarios[same]
                .aims
                .push(AimedPartitions { index, partitions });
        }

        if scenarios.is_empty() {
            obstacle.get_or_insert(Obstacle::NoNodes);
        }
        Sequence {
            name: name.to_owned(),
            scenarios,
            obstacle,
        }
    }

    /// Returns the timed faults of the steps for one aim. The error names the limit of the search that forbids them.
    fn faults_of(
        &self,
        steps: &[ClassicStep],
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
            let Some(target) = aim.target(step.role, spec) else {
                continue;
            };
            let length = if step.is_short {
                SECOND_LENGTH.min(longest)
            } else {
                longest
            };
            let is_followed = faults.is_empty() && steps.len() > 1;
            let mut added = if is_followed && takes_majority(step, &target, spec) {
                aim.stalls(&target, length, spec)
            } else {
                vec![aim.fault(step, &target, length, &self.template, spec)]
            };

            // A step starts as late as possible within the previous fault, but only after Kafka has noticed that one.
            if let Some(previous) = faults.last()
                && let Some(previous_end) = previous.end()
            {
                let latest = match added[0].end() {
                    Some(end) if step.is_short => {
                        previous_end - (end - aim.start) - fencing_time(spec)
                    }
                    _ => previous_end,
                };
                let earliest = at + detection_time(previous.kind, spec) + MARGIN;
                at = (window.min(latest) - MARGIN).max(earliest);
            }
            for fault in &mut added {
                fault.at = at.into();
            }

            // A random fault stops only one broker, and a rolling restart is a series of shutdowns.
            let kind = added[0].kind;
            let basic_kind = match kind {
                FaultKind::RollingRestart => FaultKind::Shutdown,
                _ => kind,
            };
            let is_one_fault = kind == FaultKind::Partition || step.role == Role::Rack;
            random_fault_count += if is_one_fault { 1 } else { target.ids().len() };

            let allowed_kinds = self.kinds();
            if !allowed_kinds.contains(&kind) && !allowed_kinds.contains(&basic_kind) {
                return Err(Obstacle::MissingKind(SearchKind::Fault(basic_kind)));
            }
            let may_isolate = context.cuts.is_empty() || context.cuts.contains(&Cut::All);
            if kind == FaultKind::Partition && !may_isolate {
                return Err(Obstacle::MissingKind(SearchKind::Cut(Cut::All)));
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
    if kind == FaultKind::LinkStall {
        removal_time(spec)
    } else {
        fencing_time(spec)
    }
}

/// Whether a step isolates the majority of the voters. No controller could then shrink the ISR before the next step.
fn takes_majority(step: &ClassicStep, target: &Target, spec: &ClusterSpec) -> bool {
    let is_spared =
        |_, node: &spec::Node| !matches!(node, spec::Node::Broker(id) if target.ids().contains(id));
    let quorum = &spec.quorum;
    step.kind == Kind::Isolation && !quorum.voters.is_empty() && !quorum.has_majority(is_spared)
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

    /// Returns the nodes that have a role; `None` if there are none.
    fn target(&self, role: Role, spec: &ClusterSpec) -> Option<Target> {
        match role {
            Role::Rack => self.rack.map(|name| Target::rack(name, spec)),
            _ => Target::among(self.replicas, role),
        }
    }

    /// Returns the fault of a step, as if that were the first.
    fn fault(
        &self,
        step: &ClassicStep,
        target: &Target,
        length: SimDuration,
        file: &ScenarioFile,
        spec: &ClusterSpec,
    ) -> Fault {
        let fault = target.fault(step.kind, self.start, length, file, spec);
        let mut fault = fault.expect("the kind of a classic step can hit its role");
        if step.has_producer {
            fault.from.push(Node::Client(self.producer.name.clone()));
        }
        fault
    }

    /// Returns faults that stall only the links between the brokers of `target` and the leader.
    fn stalls(&self, target: &Target, length: SimDuration, spec: &ClusterSpec) -> Vec<Fault> {
        let stall = |&id| Fault {
            name: format!("link-stall-{id}"),
            client_broker: Some(id),
            server_broker: Some(self.leader()),
            ..timed(FaultKind::LinkStall, self.start, length, spec)
        };
        target.ids().iter().map(stall).collect()
    }
}
