//! Classic fault sequences, such as killing a leader. A random search can miss them, so they run first.

use isrlab_scenarios::file::{
    BrokerRef, Duration, Fault, FaultKind, ListedBroker, Node, NonZeroDuration,
};
use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, Observer, PartitionIndex, RecordEvent};
use isrlab_sim::spec::{ClusterSpec, Partitioner, ProducerSpec};
use itertools::{Itertools, iproduct};
use serde::Deserialize;

use super::{Generator, Target};
use crate::panic::catch_panic;
use crate::{Control, simulate};

/// The time in which records are written before the first step.
const WRITE_TIME: SimDuration = SimDuration::from_secs(5);
/// A later step keeps this distance from the limits of its start.
const MARGIN: SimDuration = SimDuration::from_secs(1);

/// The obstacle of a sequence that does not fit into the scenario's duration.
pub(crate) const TOO_SHORT: &str = "the duration is too short";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct List {
    sequence: Vec<Definition>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Definition {
    name: String,
    steps: Vec<Step>,
}

/// One fault. It starts as late as possible within the previous one, which Kafka must have had time to notice.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Step {
    kind: FaultKind,
    role: Role,
    /// `fuzz.length.max` is the default and the maximum. A step with its own length also ends within the previous one, if there is room.
    #[serde(rename = "for")]
    length: Option<NonZeroDuration>,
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
    /// The brokers of one of the producer's partitions, the leader first.
    replicas: &'a [i32],
    rack: Option<&'a String>,
}

/// A classic fault sequence in one cluster.
pub(crate) struct Sequence {
    pub name: String,
    /// One for each different set of nodes with its roles.
    pub scenarios: Vec<Scenario>,
    /// For each aim, the index of its scenario, and the partitions of which one must get a record during the first step.
    pub partitions: Vec<(usize, Vec<PartitionIndex>)>,
    /// Why the search may not use it, or not everywhere.
    pub obstacle: Option<String>,
}

impl Generator {
    /// Returns the classic sequences; none for random clusters. `seed` is that of their simulations.
    pub(crate) fn classics(
        &self,
        seed: u64,
        control: Control<'_>,
    ) -> Result<Vec<Sequence>, LoadError> {
        if self.has_random_cluster() {
            return Ok(Vec::new());
        }
        let list: List = toml::from_str(include_str!("classic.toml")).expect("the list is valid");
        let spec = self.base.cluster_spec(&self.profile)?;
        let seed = seed & i64::MAX as u64;
        let aims = aims(&spec, &LastSends::of(&spec, seed, control));
        let target = self.target(&spec, None);
        let mut sequences = Vec::new();
        for Definition { name, steps } in list.sequence {
            let mut scenarios: Vec<Scenario> = Vec::new();
            let mut partitions = Vec::new();
            let mut obstacle = aims.is_empty().then(|| "there is no producer".to_owned());
            for aim in aims.iter().filter(|aim| {
                steps
                    .iter()
                    .all(|it| !aim.brokers(it.role, &spec).is_empty())
            }) {
                match self.faults_of(&steps, aim, &target) {
                    Ok(faults) => {
                        let same = scenarios.iter().position(|it| it.file().faults == faults);
                        partitions.push((same.unwrap_or(scenarios.len()), aim.partitions(&spec)));
                        if same.is_none() {
                            let mut file = self.template.clone();
                            file.seed = Some(seed);
                            file.duration =
                                self.duration(&faults, file.partition_packets, &spec).into();
                            file.faults = faults;
                            scenarios.push(self.base.with_file(file)?);
                        }
                    }
                    Err(reason) => obstacle = Some(reason),
                }
            }
            if scenarios.is_empty() {
                obstacle.get_or_insert_with(|| "the cluster has none".to_owned());
            }
            sequences.push(Sequence {
                name,
                scenarios,
                partitions,
                obstacle,
            });
        }
        Ok(sequences)
    }

    /// The error names the limit of the search that forbids the steps.
    fn faults_of(
        &self,
        steps: &[Step],
        aim: &Aim<'_>,
        target: &Target<'_>,
    ) -> Result<Vec<Fault>, String> {
        let (spec, window) = (target.spec, self.template.duration.0);
        let settings = &spec.replication;
        let detection_time =
            (settings.session_timeout(&spec.profile)).min(settings.replica_lag_time_max * 2);
        let longest = SimDuration::from_millis(target.length_max_ms);
        let mut at = first_step(aim.producer, spec);
        let (mut faults, mut count) = (Vec::<Fault>::new(), 0);
        for step in steps {
            let length = step.length.map_or(longest, |it| it.0.min(longest));
            if let Some(end) = faults.last().and_then(Fault::end) {
                let latest = step.length.map_or(end, |_| end - length - detection_time);
                at = (window.min(latest) - MARGIN).max(at + detection_time + MARGIN);
            }
            let fault = aim.fault(step, at, length.into(), spec);
            // A random fault stops only one broker, and a rolling restart is a series of shutdowns.
            count += fault.brokers.len().max(1);
            let single = match step.kind {
                FaultKind::RollingRestart => FaultKind::Shutdown,
                kind => kind,
            };
            if !self
                .kinds()
                .iter()
                .any(|it| [step.kind, single].contains(it))
            {
                return Err(format!("fuzz.kinds lacks {}", single.name()));
            } else if self.limits.faults_max.is_some_and(|it| count > it) {
                return Err("fuzz.faults.max is too low".into());
            } else if faults.iter().any(|it| it.end() <= Some(at)) {
                return Err("fuzz.length.max is too short".into());
            } else if !target.allows(&fault, &faults) {
                return Err("your settings cannot survive it; --strict tries it".into());
            } else if at >= window {
                return Err(TOO_SHORT.into());
            }
            faults.push(fault);
        }
        Ok(faults)
    }
}

/// Returns when the faults begin that aim at a producer. Producers that start in the same second share their runs.
fn first_step(producer: &ProducerSpec, spec: &ClusterSpec) -> SimDuration {
    SimDuration::from_secs(producer.arrivals.start().as_secs()) + WRITE_TIME.min(spec.duration / 4)
}

/// For each producer, the time of its first step, and the partition to which it is then writing.
/// A sticky producer leaves its other partitions idle.
struct LastSends(Vec<(SimDuration, Option<PartitionIndex>)>);

impl LastSends {
    fn of(spec: &ClusterSpec, seed: u64, control: Control<'_>) -> Self {
        let times = spec.producers.iter().map(|it| first_step(it, spec));
        let mut sends = LastSends(times.clone().map(|at| (at, None)).collect());
        let beginning = ClusterSpec {
            duration: times.max().unwrap_or_default().min(spec.duration),
            faults: Vec::new(),
            invariants: Vec::new(),
            ..spec.clone()
        };
        // The sequence without a fault reports any error of this run.
        let keep_going = &mut |_| !control.is_stopped();
        let _ = catch_panic(|| simulate(&beginning, seed, None, &mut sends, keep_going));
        sends
    }
}

impl Observer for LastSends {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Record(RecordEvent::Sent { stream, .. }) = event
            && let Some((until, partition)) = self.0.get_mut(stream.producer as usize)
            && at <= SimTime::ZERO + *until
        {
            *partition = Some(stream.partition);
        }
    }
}

/// Returns one partition of each topic for each way in which it is written and replicated, with each rack.
/// Of equal producers, the fastest is chosen.
fn aims<'a>(spec: &'a ClusterSpec, sends: &LastSends) -> Vec<Aim<'a>> {
    let written = spec
        .producers
        .iter()
        .zip(&sends.0)
        .sorted_by(|(a, _), (b, _)| b.arrivals.rate().total_cmp(&a.arrivals.rate()))
        .flat_map(|(producer, (_, current))| {
            let current = current.and_then(|it| spec.partitions().nth(it.index()));
            let all = &spec.topics[producer.topic].partitions;
            let partitions = match producer.partitioner {
                Partitioner::Partition(number) => &all[number..=number],
                _ => &all[..],
            };
            current
                .into_iter()
                .chain(partitions)
                .map(move |it| (producer, &it.replicas))
        });
    let written = written.unique_by(|(it, replicas)| {
        (
            it.topic,
            it.settings.acks,
            it.arrivals.start().as_secs(),
            replicas.len(),
        )
    });
    let racks = spec.brokers.iter().map(|it| it.rack.as_ref()).unique();
    iproduct!(written, racks)
        .map(|((producer, replicas), rack)| Aim {
            producer,
            replicas,
            rack,
        })
        .collect()
}

impl Aim<'_> {
    /// Returns the partitions of the topic that have the same leader.
    fn partitions(&self, spec: &ClusterSpec) -> Vec<PartitionIndex> {
        let topic = self.producer.topic;
        (spec.topics[topic].partitions.iter())
            .positions(|it| it.replicas[0] == self.replicas[0])
            .map(|number| spec.partition_index((topic, number)))
            .collect()
    }

    fn brokers(&self, role: Role, spec: &ClusterSpec) -> Vec<i32> {
        match role {
            Role::Leader | Role::LeaderAndProducer => self.replicas[..1].to_vec(),
            Role::Followers => self.replicas[1..].to_vec(),
            Role::LastFollower => Vec::from_iter(self.replicas[1..].last().copied()),
            Role::AllButLastFollower => self.replicas[..self.replicas.len() - 1].to_vec(),
            Role::Replicas => self.replicas.to_vec(),
            Role::Rack => (spec.brokers.iter())
                .filter(|it| it.rack.is_some() && it.rack.as_ref() == self.rack)
                .map(|it| it.id)
                .collect(),
        }
    }

    fn fault(
        &self,
        step: &Step,
        at: SimDuration,
        length: NonZeroDuration,
        spec: &ClusterSpec,
    ) -> Fault {
        let (kind, ids) = (step.kind, self.brokers(step.role, spec));
        let mut fault = Fault {
            name: kind.name(),
            kind,
            at: Duration::from_millis(at.as_millis()),
            length: kind.accepts("for").then_some(length),
            restart_after: kind.accepts("restart.after").then_some(length),
            ..Fault::default()
        };
        if kind.accepts("from") {
            let producer = Node::Client(self.producer.name.clone());
            let producer = (step.role == Role::LeaderAndProducer).then_some(producer);
            fault.from = ids.into_iter().map(Node::Broker).chain(producer).collect();
        } else if let [id] = ids[..] {
            fault.broker = Some(BrokerRef::Id(id));
        } else {
            fault.brokers = ids.into_iter().map(ListedBroker::Id).collect();
        }
        fault
    }
}
