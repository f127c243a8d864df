//! The specification of a cluster: plain data with every default filled in.
//!
//! Start at [`ClusterSpec`]. The scenario loader builds it, and the simulator runs it.
//!
//! A partition is identified either by its topic and its number in that topic ([`PartitionRef`]), or by its index among
//! the partitions of all topics ([`PartitionIndex`]).

mod capacity;
pub mod clock;
mod fault;
pub mod invariant;
mod lag;
mod phases;
mod quorum;
mod storage;
mod supervisor;
mod validate;

use std::sync::Arc;

use serde::Serialize;

pub use capacity::{ClientHost, MachineSpec, RackLink};
pub use fault::{
    AssignmentChange, BrokerFault, BrokerRef, Device, FailoverCause, FaultEffect, FaultSchedule,
    FaultSpec, FaultTrigger, Impairment, LinkSet, ManualElection, MessageKind, MirrorStop,
    OperatorCommand, PartitionAction, Reassignment, Restart, Stop, Target, Trigger, Wait,
    WriteFault,
};
pub(crate) use lag::{Gaps, is_every_nth};
pub use lag::{LagSpec, MirrorSpec, PartitionRef, ShareGroupSpec};
pub use phases::TimerPhases;
pub use quorum::{QuorumSpec, Voter};
pub use storage::{BatchLimits, FlushPolicy, Retention, StorageSpec};
pub use supervisor::SupervisorSpec;
pub(crate) use supervisor::reading_time;
pub use validate::SpecError;

use crate::engine::{Distribution, SimDuration, SimTime};
use crate::spec::clock::{ClockSpec, TimestampUnit};
use crate::spec::invariant::InvariantSpec;
use isrlab_protocol::client::{ProducerSettings, Stickiness};
use isrlab_protocol::controller::{BrokerIndex, ControllerRules, PartitionIndex};
use isrlab_protocol::profile::ClientProfile;
use isrlab_protocol::properties::Subject;
pub use isrlab_protocol::quota::ThrottleSide;
pub use isrlab_protocol::settings::ReplicationSettings;
use isrlab_protocol::timestamp::TimestampPolicy;
use isrlab_protocol::{Acks, Offset, Profile, ReplicaSet, TimeMs};

/// The longest time until a broker sends its next TCP SYN, with the default `socket.connection.setup.timeout.ms` and
/// its maximum. It includes a fetcher's backoff.
const SYN_WAIT_MAX: SimDuration = SimDuration::from_secs(14);

/// The upper bound of [`ClusterSpec::settling_limit`].
pub const SETTLING_MAX: SimDuration = SimDuration::from_secs(3_600);

/// The longest [quiet time](ClusterSpec::quiet_time) that isrlab adds to a load of its own choice. A timeout can be set
/// to never expire. Such a run ends, and has not tested the recovery.
pub const ADDED_QUIET_TIME_MAX: SimDuration = SimDuration::from_secs(7_200);

/// A broker's start-up time differs from the typical time by up to this percentage. The value is assumed, not measured.
const STARTUP_SPREAD_PERCENT: u32 = 25;

/// By default, the median of [`BrokerSpec::handover_time`] is `metadata.time` divided by this fitted value.
const HANDOVER_DIVISOR: u64 = 3;
/// The sigma of the default, log-normal handover time: one handover in six takes longer than 1.65 times the median.
const HANDOVER_SIGMA: f64 = 0.5;

/// The input of a run, except for the seed.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterSpec {
    /// The rules and defaults that all brokers use: those of a Kafka version or of one
    /// ISR profile.
    pub profile: Profile,
    /// The brokers' settings, the same on all of them.
    pub replication: ReplicationSettings,
    /// How long producers get new records and faults can start, in simulated time. The run then settles: it continues
    /// so that pending work can finish, for up to [`Self::settling_limit`].
    pub duration: SimDuration,
    /// Whether the load ends before `duration`, once all faults have ended and the cluster has recovered. This has no
    /// effect if a guarantee or an invariant needs the whole duration.
    pub ends_after_recovery: bool,
    /// If a record waits for longer than this plus `linger.ms`, the record is late and its partition has an outage.
    pub outage_threshold: SimDuration,
    /// The brokers; ids are unique.
    pub brokers: Vec<BrokerSpec>,
    /// Whether the seed shifts the start times of the periodic timers.
    pub timer_phases: TimerPhases,
    /// The topics; names are unique.
    pub topics: Vec<TopicSpec>,
    /// The producers; names are unique.
    pub producers: Vec<ProducerSpec>,
    /// The consumers; their names are unique among all clients.
    pub consumers: Vec<ConsumerSpec>,
    /// The links from followers and clients to brokers.
    pub links: LinksSpec,
    /// The faults to inject. Events identify a fault by its index in this list.
    pub faults: Vec<FaultSpec>,
    /// What restarts and kills brokers, besides the faults.
    pub supervisor: SupervisorSpec,
    /// Whether each producer has written to all its partitions before time 0, as in a run on real brokers.
    pub has_warm_producers: bool,
    /// Mirrors and share groups.
    pub lag: LagSpec,
    /// The link between each broker and the controller.
    pub controller_link: LinkSpec,
    /// Where the controller runs.
    pub quorum: QuorumSpec,
    /// Whether the run also evaluates the model checker's properties, each time it samples the partitions.
    pub checks_properties: bool,
    /// The user's own invariants. Checking them does not change the run.
    pub invariants: Vec<InvariantSpec>,
}

/// Whether a timeout can expire. Kafka's clients and Connect use the largest `int` for no timeout.
fn is_finite(timeout: &SimDuration) -> bool {
    timeout.as_millis() < i32::MAX as u64
}

impl ClusterSpec {
    /// Returns the partitions of all topics, in the order of their indices.
    pub fn partitions(&self) -> impl Iterator<Item = &PartitionSpec> + Clone {
        self.topics.iter().flat_map(|topic| &topic.partitions)
    }

    /// Returns the topic and the number of each partition, in the order of their indices.
    pub(crate) fn all_partitions(&self) -> impl Iterator<Item = (&TopicSpec, usize)> {
        self.topics
            .iter()
            .flat_map(|topic| (0..topic.partitions.len()).map(move |number| (topic, number)))
    }

    /// Returns the names of the consumers and share groups, as links and faults use them.
    pub fn reader_names(&self) -> impl Iterator<Item = &String> {
        let groups = self.lag.share_groups.iter().map(|group| &group.name);
        self.consumers
            .iter()
            .map(|consumer| &consumer.name)
            .chain(groups)
    }

    /// Whether a fault with this effect decides how long the controller is inactive. The pause of an active voter does
    /// not, because the other voters replace it.
    pub fn suspends_controller(&self, effect: &FaultEffect) -> bool {
        match effect {
            FaultEffect::Controller(FailoverCause::Pause, _) => self.quorum.voters.is_empty(),
            effect => matches!(effect, FaultEffect::Controller(..)),
        }
    }

    /// Returns how long a broker can need to replace a connection whose packets were dropped.
    pub fn reconnect_time(&self) -> SimDuration {
        SYN_WAIT_MAX.max(self.replication.controller_socket_timeout)
    }

    /// Returns the time without faults after which every partition must have recovered. It is twice the longest timeout
    /// or delay in the scenario.
    pub fn quiet_time(&self) -> SimDuration {
        let request_timeouts = self
            .producers
            .iter()
            .map(|producer| producer.settings.response_timeout())
            .map(|(timeout, _)| timeout)
            .filter(is_finite);
        let effects = self.faults.iter().map(|fault| &fault.effect);
        let delays = effects.filter_map(|effect| effect.delay_after_end(self));
        let timeouts = [
            self.replication.session_timeout(&self.profile),
            self.replication.replica_lag_time_max,
            self.replication.fetch_timeout(),
            self.failover_time(),
        ];
        let longest = request_timeouts.chain(delays).chain(timeouts).max();

        // A custom ISR rule can keep a follower out of the ISR for longer than any timeout.
        let lag_ms = TimeMs::from(self.replication.replica_lag_time_max);
        let join_delay_ms = self
            .profile
            .custom_rule()
            .map_or(TimeMs::ZERO, |rule| rule.join_delay(lag_ms));
        let join_delay = join_delay_ms.to_duration();

        longest.unwrap_or_default().max(join_delay) * 2
    }

    /// Returns the last time at which an application passes a record to its producer, or a fault begins.
    pub fn end_of_load(&self) -> SimTime {
        SimTime::ZERO + self.duration
    }

    /// Returns how long a run may continue after the load has ended, so that pending work can finish.
    ///
    /// This is the [quiet time](Self::quiet_time), plus the longest time until a producer gives up on a record or a
    /// share group reaches its delivery count limit. It is at most an hour.
    pub fn settling_limit(&self) -> SimDuration {
        let producer_waits = self.producers.iter().map(|producer| {
            let settings = &producer.settings;
            let waits = [
                settings.max_block,
                settings.linger,
                settings.delivery_timeout,
            ];
            waits.into_iter().filter(is_finite).sum::<SimDuration>()
        });
        let lock_times = self.lag.share_groups.iter().map(|group| {
            let lock_ms = group.settings.record_lock_duration_ms.as_millis() as u64;
            SimDuration::from_millis(lock_ms) * u64::from(group.settings.delivery_count_limit)
        });

        let limit = self.quiet_time() + producer_waits.chain(lock_times).max().unwrap_or_default();
        limit.min(SETTLING_MAX)
    }

    /// Returns the mean round trip of a fetch between the brokers with these ids, without faults.
    pub fn fetch_round_trip(&self, follower: i32, leader: i32) -> SimDuration {
        let rack = |id| self.brokers[self.broker_index(id)].rack.as_ref();
        let rack_link = self.links.rack_link(rack(follower), rack(leader));
        let link = self
            .links
            .between(&Node::Broker(follower), leader, rack_link);
        link.request_latency.mean() + link.response_latency.mean()
    }

    /// Returns the features of this cluster that decide which properties apply to its runs.
    pub fn subject(&self) -> Subject {
        let longest_run = self.duration + self.settling_limit();
        Subject {
            has_reassignment: self
                .faults
                .iter()
                .any(|fault| fault.effect.reassignment().is_some()),
            has_retention: self
                .topics
                .iter()
                .any(|topic| topic.retention_within(longest_run).is_some()),
            has_delete_records: self.faults.iter().any(|fault| {
                matches!(
                    fault.effect,
                    FaultEffect::Partition(_, PartitionAction::DeleteRecords)
                )
            }),
            has_leader_throttle: self
                .brokers
                .iter()
                .flat_map(|broker| &broker.throttled_replicas)
                .any(|replica| replica.side == ThrottleSide::Leader),
            has_delivery_timeout: self
                .producers
                .iter()
                .any(|producer| producer.settings.rules.delivery_timeout),
            has_mirror: !self.lag.mirrors.is_empty(),
            has_share_group: !self.lag.share_groups.is_empty(),
            has_timestamps: self.topics.iter().any(|topic| topic.timestamps.is_some()),
            ..Subject::of(&self.profile)
        }
    }

    /// Estimates how long it takes to elect a controller, and then to change the leader of every partition on a broker.
    fn failover_time(&self) -> SimDuration {
        let settings = &self.replication;
        let count = self.partitions().count();
        let mut time_per_partition = settings.metadata_partition_time;
        if let ControllerRules::ZooKeeper(rules) = self.profile.controller {
            time_per_partition += rules.election_time(settings.controller_partition_time, count);
        }
        let replicas: usize = self
            .partitions()
            .map(|partition| partition.replicas.len())
            .sum();

        let replicas_per_broker = replicas.div_ceil(self.brokers.len().max(1)) as u64;
        let handovers = self
            .brokers
            .iter()
            .map(|broker| broker.handover(settings).likely_max());
        let election = if self.quorum.voters.is_empty() {
            SimDuration::ZERO
        } else {
            // The voters first need the fetch timeout to notice that the active controller is gone. Repeating a failed
            // election then takes up to twice the election timeout.
            settings.quorum_fetch_timeout + settings.quorum_election_timeout * 2
        };

        election
            + time_per_partition * replicas_per_broker
            + settings.metadata_time
            + handovers.max().unwrap_or_default()
    }

    /// Returns the `min.insync.replicas` of each partition at the start, capped by its number of replicas.
    pub fn effective_min_isrs(&self) -> impl Iterator<Item = usize> {
        self.partitions().map(|partition| {
            let setting = partition.min_isr(&self.replication);
            partition.replicas.len().min(setting as usize)
        })
    }

    /// Broker ids of all replicas that a partition has at some time of the run.
    ///
    /// # Panics
    /// If the partition does not exist.
    pub fn replicas_ever(&self, target: PartitionRef) -> Vec<i32> {
        let (topic, number) = target;
        replicas_ever(&self.topics[topic].partitions[number], &self.faults, target)
    }

    /// The indices of a topic's partitions in the whole cluster.
    pub(crate) fn partitions_of(&self, topic: usize) -> std::ops::Range<u32> {
        let first: usize = self.topics[..topic]
            .iter()
            .map(|topic| topic.partitions.len())
            .sum();
        first as u32..(first + self.topics[topic].partitions.len()) as u32
    }

    /// Returns the cluster-wide index of a topic's partition number `only`. With `None`, returns the indices of all the
    /// topic's partitions.
    pub(crate) fn select_partitions(
        &self,
        topic: usize,
        only: Option<usize>,
    ) -> std::ops::Range<u32> {
        let all = self.partitions_of(topic);
        let Some(number) = only else {
            return all;
        };
        let index = all.start + number as u32;
        index..index + 1
    }

    /// For the producer of a mirror task, returns each source partition with the [`Stream`] that its records are copied
    /// to. Returns nothing for any other producer.
    pub(crate) fn copied_by(
        &self,
        producer: u32,
    ) -> impl Iterator<Item = (PartitionIndex, Stream)> {
        self.lag.copied_by(producer).map(move |&(source, target)| {
            let partition = self.partition_index(target);
            let copies = Stream {
                producer,
                partition,
            };
            (self.partition_index(source), copies)
        })
    }

    /// Returns the producers that belong to no mirror. Each has the same index as in [`Self::producers`].
    pub fn application_producers(&self) -> &[ProducerSpec] {
        &self.producers[..self.producers.len() - self.lag.tasks()]
    }

    /// Returns the consumers that belong to no mirror. Each has the same index as in [`Self::consumers`].
    pub fn application_consumers(&self) -> &[ConsumerSpec] {
        &self.consumers[..self.consumers.len() - self.lag.tasks()]
    }

    /// Returns each source partition of each mirror, with the [`Stream`] that its records are copied to.
    pub(crate) fn copies(&self) -> impl Iterator<Item = (PartitionIndex, Stream)> {
        (0..self.producers.len() as u32).flat_map(|producer| self.copied_by(producer))
    }

    /// Returns a [`Stream`] for each pair of a producer and a partition that the producer writes to.
    pub(crate) fn streams(&self) -> impl Iterator<Item = Stream> {
        let applications = 0..self.application_producers().len() as u32;
        let streams_of = |producer| {
            self.partitions_written_by(producer)
                .map(PartitionIndex)
                .map(move |partition| Stream {
                    producer,
                    partition,
                })
        };
        applications
            .flat_map(streams_of)
            .chain(self.copies().map(|(_, stream)| stream))
    }

    /// Returns the smallest range of partition indices that includes every partition that a producer writes to.
    pub(crate) fn partitions_written_by(&self, producer: u32) -> std::ops::Range<u32> {
        let targets = || {
            self.copied_by(producer)
                .map(|(_, target)| target.partition.0)
        };
        if let Some(first) = targets().min()
            && let Some(last) = targets().max()
        {
            return first..last + 1;
        }

        // The producer belongs to no mirror, so it writes to a single topic.
        let producer = &self.producers[producer as usize];
        match producer.partitioner {
            Partitioner::Partition(number) => self.select_partitions(producer.topic, Some(number)),
            Partitioner::RoundRobin | Partitioner::Sticky(_) => self.partitions_of(producer.topic),
        }
    }

    /// Returns the name of each partition, such as `orders-0`, in the order of their indices.
    pub(crate) fn partition_names(&self) -> impl Iterator<Item = String> {
        let topics = self.topics.iter();
        topics.flat_map(|topic| {
            (0..topic.partitions.len()).map(|number| format!("{}-{number}", topic.name))
        })
    }

    /// Returns the name of one partition.
    pub fn partition_name(&self, partition: PartitionIndex) -> String {
        let (topic, number) = self.locate(partition);
        format!("{}-{number}", self.topics[topic].name)
    }

    /// Returns the index of a partition's topic, and its number there. Panics if the partition does not exist.
    pub(crate) fn locate(&self, partition: PartitionIndex) -> PartitionRef {
        let mut number = partition.index();
        for (index, topic) in self.topics.iter().enumerate() {
            match number.checked_sub(topic.partitions.len()) {
                Some(rest) => number = rest,
                None => return (index, number),
            }
        }
        panic!("partition {} does not exist", partition.0)
    }

    /// Returns the index of a partition in the whole cluster.
    ///
    /// # Panics
    /// If the topic does not exist.
    pub fn partition_index(&self, (topic, number): PartitionRef) -> PartitionIndex {
        PartitionIndex(self.partitions_of(topic).start + number as u32)
    }

    /// Returns the index of the broker with this `broker.id`. Panics if no broker has that id.
    pub(crate) fn broker_index(&self, id: i32) -> BrokerIndex {
        let index = self.brokers.iter().position(|broker| broker.id == id);
        BrokerIndex(index.expect("the specification was checked") as u16)
    }
}

/// The records of one producer for one partition. They are numbered from 0, in the order in which
/// they enter the producer's buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Stream {
    /// The index of the producer in the specification.
    pub producer: u32,
    /// The destination of the records.
    pub partition: PartitionIndex,
}

/// Returns the broker ids of a partition's initial replicas, followed by the ids that reassignments add.
pub fn replicas_ever(
    partition: &PartitionSpec,
    faults: &[FaultSpec],
    target: PartitionRef,
) -> Vec<i32> {
    let mut ids = partition.replicas.clone();
    let assignments = faults.iter().filter_map(|fault| fault.new_replicas(target));
    for &id in assignments.flatten() {
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    ids
}

/// One broker: its machine and its timing. Kafka's settings are in [`ClusterSpec::replication`].
#[derive(Clone, Debug, PartialEq)]
pub struct BrokerSpec {
    /// The broker's id; 0 or more.
    pub id: i32,
    /// `broker.rack`. If any broker has a rack, all brokers must have a rack.
    pub rack: Option<String>,
    /// The limits of its network card, disk and page cache.
    pub machine: MachineSpec,
    /// How long a request handler is busy with one request.
    pub service_time: Distribution,
    /// `num.io.threads`: requests handled at the same time; at least 1.
    pub io_threads: u32,
    /// When the broker's fetchers send their first fetch.
    pub first_fetch: SimTime,
    /// Overrides the time of the first ISR check.
    pub isr_check_first: Option<SimTime>,
    /// Fixed times at which this broker's fetches reach their leaders, in ascending order.
    ///
    /// A time is skipped if the previous fetch is still in flight. Fetching stops after the last
    /// time.
    pub fetch_arrivals: Option<Vec<SimTime>>,
    /// For each entry of `fetch_arrivals`, the maximum number of records that the fetch reads from a partition. Empty
    /// for no limit.
    pub fetch_records: Vec<u32>,
    /// The broker's clock, which sets LogAppendTime and validates CreateTime.
    pub clock: ClockSpec,
    /// The time from the start of the broker's process until it registers and has loaded its logs.
    pub startup_time: Distribution,
    /// The extra time to load the logs after an unclean shutdown. With `None`, the disk's throughput decides it.
    pub recovery_time: Option<Distribution>,
    /// How much longer the broker needs to stop leading or to become a follower than to become a leader. With `None`,
    /// it is a random fraction of `metadata.time`.
    pub handover_time: Option<Distribution>,
    /// The time from the last request of a controlled shutdown to the end of the process.
    pub shutdown_time: Distribution,
    /// When the broker sends its first heartbeat. `None` draws a time within the heartbeat interval.
    pub heartbeat_phase: Option<SimDuration>,
    /// The broker's replicas that the rates of replication throttles apply to.
    pub throttled_replicas: Vec<ThrottledReplica>,
}

impl BrokerSpec {
    /// Returns a distribution of start-up times: uniform within 25 % of `typical`. The 25 % is assumed, not measured.
    pub fn startup_around(typical: SimDuration) -> Distribution {
        Distribution::around(typical, STARTUP_SPREAD_PERCENT)
    }

    /// Returns [`Self::handover_time`], or its default under these settings.
    pub(crate) fn handover(&self, settings: &ReplicationSettings) -> Distribution {
        self.handover_time.unwrap_or(Distribution::LogNormal {
            median: settings.metadata_time / HANDOVER_DIVISOR,
            sigma: HANDOVER_SIGMA,
        })
    }

    /// Returns a broker that handles requests instantly and starts fetching at time 0.
    pub fn new(id: i32) -> Self {
        BrokerSpec {
            id,
            rack: None,
            machine: MachineSpec::default(),
            service_time: Distribution::Constant(SimDuration::ZERO),
            io_threads: 8,
            first_fetch: SimTime::ZERO,
            isr_check_first: None,
            fetch_arrivals: None,
            fetch_records: Vec::new(),
            clock: ClockSpec::default(),
            startup_time: Self::startup_around(SimDuration::from_secs(3)),
            recovery_time: None,
            handover_time: None,
            shutdown_time: Distribution::Constant(SimDuration::ZERO),
            heartbeat_phase: None,
            throttled_replicas: Vec::new(),
        }
    }
}

/// One broker's entry in a topic's `leader.` or `follower.replication.throttled.replicas`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottledReplica {
    /// Whether the throttle limits the broker as a leader or as a follower.
    pub side: ThrottleSide,
    /// Index into [`ClusterSpec::topics`].
    pub topic: usize,
    /// The number of the partition within the topic; `None` for all partitions.
    pub partition: Option<usize>,
}

/// One topic as it is when the run starts.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicSpec {
    /// The topic's name, which also decides the fetcher of each partition.
    pub name: String,
    /// The partitions, in the order of their numbers.
    pub partitions: Vec<PartitionSpec>,
    /// How its leaders validate timestamps. With `None`, timestamps are not simulated.
    pub timestamps: Option<TimestampPolicy>,
    /// The topic's records at time 0, and its retention.
    pub storage: StorageSpec,
}

/// One partition as it is when the run starts.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionSpec {
    /// Broker ids of the replicas, the leader first; unique; at most
    /// [`crate::spec::REPLICAS_MAX`].
    pub replicas: Vec<i32>,
    /// What the leader knows of its followers at time 0.
    pub start: PartitionStart,
    /// Overrides the broker's `min.insync.replicas`.
    pub min_insync_replicas: Option<u32>,
    /// Overrides the broker's `unclean.leader.election.enable`.
    pub unclean_leader_election: Option<bool>,
}

impl PartitionSpec {
    /// Returns `min.insync.replicas` at time 0: the partition's override, or else the brokers' setting.
    pub fn min_isr(&self, settings: &ReplicationSettings) -> u32 {
        self.min_insync_replicas
            .unwrap_or(settings.min_insync_replicas)
    }

    /// Returns `unclean.leader.election.enable`: the partition's override, or else the brokers' setting.
    pub fn allows_unclean_election(&self, settings: &ReplicationSettings) -> bool {
        self.unclean_leader_election
            .unwrap_or(settings.unclean_leader_election)
    }
}

pub use isrlab_protocol::node::REPLICAS_MAX;

/// The state of a partition before its first event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartitionStart {
    /// Steady state: every replica is in the ISR, and the leader knows that each follower is caught up at time 0.
    Established,
    /// The leader is elected at time 0 with every replica in the ISR. No follower has fetched yet.
    Elected,
    /// The leader is elected at time 0, after earlier leader epochs in which this broker or other brokers led.
    ElectedAfter(Box<EarlierEpochs>),
}

/// The state that a leader elected at time 0 inherits from earlier leader epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EarlierEpochs {
    /// The initial ISR, as positions in [`PartitionSpec::replicas`]. The leader has position 0.
    pub isr: ReplicaSet,
    /// The end of the leader's log; the records have one byte each.
    pub log_end_offset: Offset,
    /// The leader's high watermark; at most the log end offset of each ISR member.
    pub high_watermark: Offset,
    /// The followers, by position in [`PartitionSpec::replicas`]. The leader's entry is ignored.
    pub followers: [EarlierFollower; REPLICAS_MAX],
}

/// The state of one follower when the leader is elected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EarlierFollower {
    /// The end of the follower's log; at most the leader's log end offset.
    pub log_end_offset: Offset,
    /// How long before time 0 the follower was last caught up, as the new leader remembers from an earlier epoch in
    /// which it led (`lastCaughtUpTimeMs`); whole milliseconds.
    pub caught_up_before: SimDuration,
    /// The leader's log end offset at the follower's last fetch from this leader (`lastFetchLeaderLogEndOffset`);
    /// `None` if unknown.
    pub fetched_at_log_end: Option<Offset>,
}

/// One producer, and the application that passes records to it.
#[derive(Clone, Debug, PartialEq)]
pub struct ProducerSpec {
    /// The producer's name, which also names its random streams.
    pub name: String,
    /// Index into [`ClusterSpec::topics`].
    pub topic: usize,
    /// How the producer spreads records over the topic's partitions.
    pub partitioner: Partitioner,
    /// When the application passes records to the producer.
    pub arrivals: Arrivals,
    /// Whether regular `arrivals` keep their exact times. Otherwise [`TimerPhases::Random`] delays them by a random
    /// fraction of their interval.
    pub has_fixed_phase: bool,
    /// Whether other producers have the same `arrivals`. With [`TimerPhases::Random`], each such producer starts its
    /// round-robin at a random partition.
    pub is_clone: bool,
    /// The default number of records in one arrival; at least 1.
    pub records_per_arrival: u32,
    /// The size of one record including overhead; at least 1.
    pub record_bytes: u32,
    /// The client's settings, such as `acks` and `linger.ms`.
    pub settings: ProducerSettings,
    /// The producer's rack and network card.
    pub host: ClientHost,
    /// How the producer writes timestamps. This matters only for topics with a timestamp policy.
    pub timestamps: ProducerTimestamps,
}

/// How a producer writes timestamps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProducerTimestamps {
    /// The producer's clock, which sets CreateTime.
    pub clock: ClockSpec,
    /// Any unit but milliseconds models a mistake in the application.
    pub unit: TimestampUnit,
    /// The time between the timestamps of consecutive records in a batch. The last record has the time at which the
    /// batch is created.
    pub spacing: SimDuration,
}

impl ProducerSpec {
    /// Returns a producer with acks=1 and without idempotence that sends each arrival as one
    /// request. Other settings have Kafka's defaults.
    pub fn new(name: &str, topic: usize, arrivals: Arrivals) -> Self {
        ProducerSpec {
            name: name.to_owned(),
            topic,
            partitioner: Partitioner::RoundRobin,
            arrivals,
            has_fixed_phase: true,
            is_clone: false,
            records_per_arrival: 1,
            record_bytes: 100,
            settings: ProducerSettings {
                acks: Acks::Leader,
                enable_idempotence: false,
                linger: SimDuration::ZERO,
                arrival_is_request: true,
                ..ProducerSettings::default()
            },
            host: ClientHost::default(),
            timestamps: ProducerTimestamps::default(),
        }
    }
}

/// One consumer, without a group.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerSpec {
    /// The name by which links and faults refer to the consumer.
    pub name: String,
    /// Index into [`ClusterSpec::topics`].
    pub topic: usize,
    /// The only partition that it reads; `None` for all.
    pub partition: Option<usize>,
    /// When the consumer sends its first fetch.
    pub start: SimTime,
    /// The time that the consumer needs to process one record.
    pub record_time: SimDuration,
    /// The client's settings.
    pub client: ClientProfile,
    /// The consumer's rack and network card.
    pub host: ClientHost,
}

/// Chooses the partition for each arrival (see [`Arrivals`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partitioner {
    /// Always chooses the partition with this number.
    Partition(usize),
    /// Round-robin from partition 0, or from a random partition as [`ProducerSpec::is_clone`] describes.
    RoundRobin,
    /// Kafka's sticky partitioner: one random partition at a time. It can split the records of an arrival.
    Sticky(Stickiness),
}

/// When an application passes records to its producer. An arrival is a group of records that are passed at one time.
#[derive(Clone, Debug, PartialEq)]
pub enum Arrivals {
    /// A fixed interval.
    Constant {
        /// The time of the first arrival.
        first: SimTime,
        /// The time between two arrivals; above 0.
        interval: SimDuration,
        /// Arrivals stop before this time.
        until: Option<SimTime>,
    },
    /// A Poisson process.
    Poisson {
        /// The first arrival is one random gap after this time.
        start: SimTime,
        /// The mean time between two arrivals; above 0.
        mean: SimDuration,
        /// Arrivals stop before this time.
        until: Option<SimTime>,
    },
    /// A Poisson process with pauses. Arrivals during a pause are delayed until it ends.
    Paused {
        /// The first arrival is one random gap after this time.
        start: SimTime,
        /// The mean time between two arrivals; above 0.
        mean: SimDuration,
        /// Mean time from the end of a pause to the next one; above 0.
        pause_every: SimDuration,
        /// Mean length of a pause, which is distributed exponentially.
        pause_mean: SimDuration,
        /// Arrivals stop before this time.
        until: Option<SimTime>,
    },
    /// Bursts in cycles of `on + off`, starting at time 0.
    OnOff {
        /// The length of a burst; above 0.
        on: SimDuration,
        /// The time between bursts.
        off: SimDuration,
        /// The time from the start of a burst to its first arrival.
        first: SimDuration,
        /// The time between arrivals in a burst; above 0.
        interval: SimDuration,
        /// Arrivals stop before this time.
        until: Option<SimTime>,
    },
    /// The rate moves linearly from one value to another, and stays there.
    Ramp {
        /// When the ramp starts.
        start: SimTime,
        /// The length of the ramp.
        over: SimDuration,
        /// Arrivals per second at its start; above 0.
        from_per_s: f64,
        /// Arrivals per second at its end; 0 or more.
        to_per_s: f64,
        /// Arrivals stop before this time.
        until: Option<SimTime>,
    },
    /// At recorded times, in ascending order.
    Recorded {
        /// The arrivals, of which several may have the same time. The list is empty for the producer of a mirror.
        /// Clones and runs share the list. Unlike `Arc<[_]>`, this type finds a shared list equal without reading it.
        arrivals: Arc<Vec<RecordedArrival>>,
    },
}

impl Arrivals {
    /// Returns [`Arrivals::Recorded`] with a list of its own.
    pub fn recorded(arrivals: impl IntoIterator<Item = RecordedArrival>) -> Self {
        Arrivals::Recorded {
            arrivals: Arc::new(arrivals.into_iter().collect()),
        }
    }

    /// Returns the time before which no record arrives.
    pub fn start(&self) -> SimTime {
        match self {
            Arrivals::Constant { first: start, .. }
            | Arrivals::Poisson { start, .. }
            | Arrivals::Paused { start, .. }
            | Arrivals::Ramp { start, .. } => *start,
            Arrivals::OnOff { first, .. } => SimTime::ZERO + *first,
            Arrivals::Recorded { arrivals } => {
                arrivals.first().map_or(SimTime::ZERO, |arrival| arrival.at)
            }
        }
    }

    /// Whether a higher rate would give more arrivals around `time`. That is not so before the first arrival, after
    /// the last, between two bursts, or for recorded times.
    pub fn are_under_way(&self, time: SimTime) -> bool {
        let (until, is_in_burst) = match *self {
            Arrivals::Constant { until, .. }
            | Arrivals::Poisson { until, .. }
            | Arrivals::Paused { until, .. }
            | Arrivals::Ramp { until, .. } => (until, true),
            Arrivals::OnOff { on, off, until, .. } => (
                until,
                time.as_nanos() % (on + off).as_nanos() < on.as_nanos(),
            ),
            Arrivals::Recorded { .. } => return false,
        };
        is_in_burst && self.start() <= time && until.is_none_or(|until| time < until)
    }

    /// Whether the arrivals go on for ever after `time`, at one mean rate and without bursts.
    pub fn is_steady_from(&self, time: SimTime) -> bool {
        match *self {
            Arrivals::Constant { until, .. }
            | Arrivals::Poisson { until, .. }
            | Arrivals::Paused { until, .. } => until.is_none(),
            Arrivals::Ramp {
                start, over, until, ..
            } => until.is_none() && start + over <= time,
            Arrivals::OnOff { .. } | Arrivals::Recorded { .. } => false,
        }
    }

    /// Returns about how many arrivals there are up to `end`.
    pub fn count_until(&self, end: SimTime) -> f64 {
        let seconds_until = |until: Option<SimTime>| {
            let length = until.map_or(end, |until| until.min(end)) - self.start();
            length.as_nanos() as f64 / 1e9
        };
        match *self {
            Arrivals::Recorded { ref arrivals } => {
                arrivals.partition_point(|arrival| arrival.at <= end) as f64
            }
            Arrivals::OnOff {
                on,
                off,
                first,
                interval,
                until,
            } => {
                let end_ns = until.map_or(end, |until| until.min(end)).as_nanos();
                let cycle_ns = (on + off).as_nanos();
                let in_burst = |length_ns: u64| {
                    let sending_ns = length_ns
                        .min(on.as_nanos())
                        .saturating_sub(first.as_nanos());
                    sending_ns.div_ceil(interval.as_nanos()) as f64
                };
                (end_ns / cycle_ns) as f64 * in_burst(cycle_ns) + in_burst(end_ns % cycle_ns)
            }
            Arrivals::Ramp {
                over,
                from_per_s,
                to_per_s,
                until,
                ..
            } => {
                let seconds = seconds_until(until);
                let over_s = over.as_nanos().max(1) as f64 / 1e9;
                let ramp_s = seconds.min(over_s);
                let mean_per_s = from_per_s + (to_per_s - from_per_s) * ramp_s / over_s / 2.0;
                mean_per_s * ramp_s + to_per_s * (seconds - ramp_s)
            }
            Arrivals::Constant { until, .. }
            | Arrivals::Poisson { until, .. }
            | Arrivals::Paused { until, .. } => self.rate() * seconds_until(until),
        }
    }

    /// Returns the arrivals per second. This is the peak rate for bursts and ramps, and the mean rate otherwise.
    pub fn rate(&self) -> f64 {
        match self {
            Arrivals::Constant { interval: gap, .. }
            | Arrivals::OnOff { interval: gap, .. }
            | Arrivals::Poisson { mean: gap, .. }
            | Arrivals::Paused { mean: gap, .. } => 1e9 / gap.as_nanos() as f64,
            Arrivals::Ramp {
                from_per_s,
                to_per_s,
                ..
            } => from_per_s.max(*to_per_s),
            Arrivals::Recorded { arrivals } => arrivals.last().map_or(0.0, |last| {
                1e9 * arrivals.len() as f64 / last.at.as_nanos().max(1) as f64
            }),
        }
    }
}

/// One entry of [`Arrivals::Recorded`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordedArrival {
    /// When the application passes the records to its producer.
    pub at: SimTime,
    /// Overrides [`ProducerSpec::records_per_arrival`]; at least 1.
    pub records: Option<u32>,
}

/// The settings of the network's links. A link uses the first matching entry of `overrides`, or else of `racks`, or
/// else the default.
#[derive(Clone, Debug, PartialEq)]
pub struct LinksSpec {
    /// The default from a follower's broker to a leader's, and back.
    pub follower: LinkSpec,
    /// The default from a producer or consumer to a broker, and back.
    pub producer: LinkSpec,
    /// The settings of single clients, which take precedence over `racks`.
    pub overrides: Vec<LinkOverride>,
    /// The settings of links between racks. The first matching entry replaces the default.
    pub racks: Vec<RackLink>,
}

impl LinksSpec {
    /// Returns the first entry of `racks` that matches the racks of two hosts. Returns `None` if no entry matches, or
    /// the hosts are not in different racks.
    pub(crate) fn rack_link(
        &self,
        one: Option<&String>,
        other: Option<&String>,
    ) -> Option<&RackLink> {
        let (one, other) = one.zip(other)?;
        if one == other {
            return None;
        }

        let joins = |racks: &[String; 2]| racks.contains(one) && racks.contains(other);
        self.racks
            .iter()
            .find(|link| link.racks.as_ref().is_none_or(joins))
    }

    /// Returns the settings of a client's link to a broker: the first matching override, or else `rack_link`, or else
    /// the default. If `client` is a broker, the link belongs to that broker's replica fetchers.
    pub(crate) fn between(
        &self,
        client: &Node,
        broker_id: i32,
        rack_link: Option<&RackLink>,
    ) -> LinkSpec {
        let default = if matches!(client, Node::Broker(_)) {
            rack_link.map_or(self.follower, |link| link.follower)
        } else {
            rack_link.map_or(self.producer, |link| link.producer)
        };
        let matching = self
            .overrides
            .iter()
            .find(|entry| entry.client == *client && entry.broker.is_none_or(|id| id == broker_id));
        matching.map_or(default, |entry| entry.link)
    }
}

/// Settings that replace the default for some links.
#[derive(Clone, Debug, PartialEq)]
pub struct LinkOverride {
    /// The override's name in the scenario.
    pub name: String,
    /// The end that sends the requests.
    pub client: Node,
    /// The broker that receives the requests; `None` for any.
    pub broker: Option<i32>,
    /// The link's settings, which replace the default completely.
    pub link: LinkSpec,
}

/// The latency and bandwidth of a link. Each connection delivers its messages in order.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LinkSpec {
    /// The one-way time from the client to the server, drawn for each message.
    pub request_latency: Distribution,
    /// The one-way time back.
    pub response_latency: Distribution,
    /// Bytes per second for each connection and direction; `None` for no limit.
    pub bandwidth: Option<u64>,
}

impl LinkSpec {
    /// Returns a link with the same constant latency in both directions, and unlimited bandwidth.
    pub fn constant(latency: SimDuration) -> Self {
        let latency = Distribution::Constant(latency);
        LinkSpec {
            request_latency: latency,
            response_latency: latency,
            bandwidth: None,
        }
    }
}

/// An end of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, strum::Display)]
#[serde(rename_all = "kebab-case")]
pub enum Node {
    /// The broker with this `broker.id`.
    #[strum(to_string = "broker {0}")]
    Broker(i32),
    /// The producer or consumer of this name.
    #[strum(to_string = "client {0}")]
    Client(String),
    /// The active controller. It also stands for ZooKeeper.
    #[strum(to_string = "the controller")]
    Controller,
    /// A voter of the controller quorum that is not a broker, with a name such as `2 in rack b`.
    #[strum(to_string = "voter {0}")]
    Voter(String),
}
