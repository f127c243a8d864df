//! Classic fault sequences, such as killing a leader. A random search can miss them, so they run first.

use isrlab_scenarios::file::{
    BrokerRef, Duration, Fault, FaultKind, ListedBroker, Node, NonZeroDuration,
};
use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, Observer, PartitionIndex, RecordEvent};
use isrlab_sim::spec::{self, ClusterSpec, Partitioner, ProducerSpec};
use itertools::{Itertools, iproduct};
use serde::Deserialize;

use super::{Generator, LENGTH_MAX, Target};
use crate::panic::catch_panic;
use crate::simulate;

/// The time in which records are written before the first step.
const WRITE_TIME: SimDuration = SimDuration::from_secs(5);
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
/// It is left out if no node has its role.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Step {
    kind: FaultKind,
    role: Role,
    /// `fuzz.length.max` is the default and the maximum. A step with its own length also ends within the previous one, if there is room.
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
    pub obstacle: Option<Obstacle>,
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
        let seed = seed & i64::MAX as u64;
        let aims = aims(&spec, &LastSends::of(&spec, seed, keep_going));
        let target = self.target(&spec, None);
        let mut sequences = Vec::new();
        for Definition { name, steps } in list.sequence {
            let mut scenarios: Vec<Scenario> = Vec::new();
            let mut partitions = Vec::new();
            let mut obstacle = aims.is_empty().then_some(Obstacle::NoProducer);
            for aim in &aims {
                match self.faults_of(&steps, aim, &target) {
                    Ok(faults) if faults.is_empty() && !steps.is_empty() => {}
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
                    Err(reason) if obstacle.is_none() || reason.is_inconclusive() => {
                        obstacle = Some(reason)
                    }
                    Err(_) => {}
                }
            }
            if scenarios.is_empty() {
                obstacle.get_or_insert(Obstacle::NoNodes);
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
    ) -> Result<Vec<Fault>, Obstacle> {
        let (spec, window) = (target.spec, self.template.duration.0);
        let longest = SimDuration::from_millis(target.length_max_ms);
        let mut at = first_step(aim.producer, spec);
        let (mut faults, mut count) = (Vec::<Fault>::new(), 0);
        for step in steps {
            let ids = aim.brokers(step.role, spec);
            if ids.is_empty() {
                continue;
            }
            let length = step.length.map_or(longest, |it| it.0.min(longest));
            if let Some((kind, end)) = faults.last().and_then(|it| Some((it.kind, it.end()?))) {
                let latest =
                    (step.length).map_or(end, |_| end - length - detection_time(step.kind, spec));
                at = (window.min(latest) - MARGIN).max(at + detection_time(kind, spec) + MARGIN);
            }
            // A random fault stops only one broker, and a rolling restart is a series of shutdowns.
            let added = aim.faults(step, &ids, at, length.into(), spec);
            let (kind, single) = match added[0].kind {
                kind @ FaultKind::RollingRestart => (kind, FaultKind::Shutdown),
                kind => (kind, kind),
            };
            count += if kind.accepts("from") { 1 } else { ids.len() };
            if !self.kinds().iter().any(|it| [kind, single].contains(it)) {
                return Err(Obstacle::MissingKind(single));
            } else if self.limits.faults_max.is_some_and(|it| count > it) {
                return Err(Obstacle::FaultsMax);
            } else if faults.iter().any(|it| it.end() <= Some(at)) {
                let chosen = self.limits.length_max.map(|_| Obstacle::LengthMax);
                return Err(chosen.unwrap_or(Obstacle::DefaultLengthMax));
            } else if !added.iter().all(|it| target.allows(it, &faults)) {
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
    let by_session =
        (settings.session_timeout(&spec.profile)).min(settings.replica_lag_time_max * 2);
    if spec.quorum.voters.is_empty() {
        by_session
    } else {
        // The fault can take the active voter, and the first vote can be split.
        by_session + settings.quorum_fetch_timeout + settings.quorum_election_timeout * 2
    }
}

/// Returns when the faults begin that aim at a producer. Producers that start in the same second share their runs.
fn first_step(producer: &ProducerSpec, spec: &ClusterSpec) -> SimDuration {
    SimDuration::from_secs(producer.arrivals.start().as_secs()) + WRITE_TIME.min(spec.duration / 4)
}

/// For each producer, the time by which it has sent again after its first step, and the partition of its last send until then.
/// A sticky or slow producer leaves its other partitions idle.
struct LastSends(Vec<(SimDuration, Option<PartitionIndex>)>);

impl LastSends {
    fn of(spec: &ClusterSpec, seed: u64, keep_going: &dyn Fn() -> bool) -> Self {
        let times = spec.producers.iter().map(|producer| {
            let interval = SimDuration::from_nanos((1e9 / producer.arrivals.rate()) as u64);
            first_step(producer, spec) + interval.min(LENGTH_MAX)
        });
        let mut sends = LastSends(times.clone().map(|at| (at, None)).collect());
        let beginning = ClusterSpec {
            duration: times.max().unwrap_or_default().min(spec.duration),
            faults: Vec::new(),
            invariants: Vec::new(),
            ..spec.clone()
        };
        // The sequence without a fault reports any error of this run.
        let keep_going = &mut |_| keep_going();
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

    /// Returns the faults of a step that affects the brokers `ids`; at least one.
    fn faults(
        &self,
        step: &Step,
        ids: &[i32],
        at: SimDuration,
        length: NonZeroDuration,
        spec: &ClusterSpec,
    ) -> Vec<Fault> {
        let of_kind = |kind: FaultKind| Fault {
            name: kind.name(),
            kind,
            at: Duration::from_millis(at.as_millis()),
            length: kind.accepts("for").then_some(length),
            restart_after: kind.accepts("restart.after").then_some(length),
            ..Fault::default()
        };
        let is_spared =
            |_, node: &spec::Node| !ids.iter().any(|&id| *node == spec::Node::Broker(id));
        let quorum = &spec.quorum;
        if step.keeps_controller && !quorum.voters.is_empty() && !quorum.has_majority(is_spared) {
            let stall = |&id| Fault {
                name: format!("link-stall-{id}"),
                client_broker: Some(id),
                broker: Some(BrokerRef::Id(self.replicas[0])),
                ..of_kind(FaultKind::LinkStall)
            };
            return ids.iter().map(stall).collect();
        }
        let (mut fault, ids) = (of_kind(step.kind), ids.iter().copied());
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
