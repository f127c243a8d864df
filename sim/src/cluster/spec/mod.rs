//! What a cluster is made of, as plain data with every default filled in.

mod lag;
mod validate;

pub use lag::*;
pub use validate::SpecError;

use super::clock::{ClockSpec, TimestampUnit};
use crate::engine::{Distribution, SimDuration, SimTime};
use crate::protocol::client::ProducerSettings;
use crate::protocol::controller::{BrokerId, PartitionIndex};
pub use crate::protocol::node::ReplicationSettings;
use crate::protocol::profile::ClientProfile;
use crate::protocol::timestamp::{Compression, TimestampPolicy};
use crate::protocol::{Acks, Offset, Profile, ReplicaSet};

/// Everything that a run needs but the seed.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterSpec {
    /// The rules and defaults of the Kafka version, or bare criterion, that all brokers run.
    pub profile: Profile,
    /// The brokers' settings, the same on all of them.
    pub replication: ReplicationSettings,
    /// How long the run is.
    pub duration: SimDuration,
    /// The brokers; ids are unique.
    pub brokers: Vec<BrokerSpec>,
    /// The topics; names are unique.
    pub topics: Vec<TopicSpec>,
    /// The producers; names are unique.
    pub producers: Vec<ProducerSpec>,
    /// The consumers; their names are unique among all clients.
    pub consumers: Vec<ConsumerSpec>,
    /// The network.
    pub links: LinksSpec,
    /// What goes wrong, and when.
    pub faults: Vec<FaultSpec>,
    /// Mirrors and share groups.
    pub lag: LagSpec,
    /// The link between each broker and the controller.
    pub controller_link: LinkSpec,
    /// Evaluates the properties of the model checks at each sampling time.
    pub checks_properties: bool,
}

impl ClusterSpec {
    /// Broker ids of all replicas that a partition has at some time of the run.
    pub fn replicas_ever(&self, place: PartitionRef) -> Vec<i32> {
        replicas_ever(&self.topics[place.0].partitions[place.1], &self.faults, place)
    }

    /// The indices of a topic's partitions, counted through all topics.
    pub(crate) fn partitions_of(&self, topic: usize) -> std::ops::Range<u32> {
        let first: usize = self.topics[..topic].iter().map(|own| own.partitions.len()).sum();
        first as u32..(first + self.topics[topic].partitions.len()) as u32
    }

    /// Returns the index of partition `only` of a topic, or else the indices of all its partitions.
    pub(crate) fn select_partitions(&self, topic: usize, only: Option<usize>) -> std::ops::Range<u32> {
        let all = self.partitions_of(topic);
        only.map(|number| all.start + number as u32).map_or(all, |index| index..index + 1)
    }

    pub(crate) fn partitions_written_by(&self, producer: &ProducerSpec) -> std::ops::Range<u32> {
        match producer.partitioner {
            Partitioner::Partition(number) => self.select_partitions(producer.topic, Some(number)),
            Partitioner::RoundRobin => self.partitions_of(producer.topic),
        }
    }

    pub(crate) fn partition_index(&self, (topic, number): PartitionRef) -> PartitionIndex {
        PartitionIndex(self.partitions_of(topic).start + number as u32)
    }

    pub(crate) fn broker_index(&self, id: i32) -> BrokerId {
        BrokerId(
            self.brokers.iter().position(|broker| broker.id == id).expect("the specification was checked")
                as u16,
        )
    }
}

/// Broker ids of the replicas that a partition has at the start, and then of those that reassignments add.
pub fn replicas_ever(partition: &PartitionSpec, faults: &[FaultSpec], place: PartitionRef) -> Vec<i32> {
    let mut ids = partition.replicas.clone();
    for fault in faults {
        if let FaultKind::Reassignment { topic, partition, replicas } = &fault.kind
            && (*topic, *partition) == place
        {
            let added: Vec<i32> = replicas.iter().filter(|id| !ids.contains(id)).copied().collect();
            ids.extend(added);
        }
    }
    ids
}

/// One broker.
#[derive(Clone, Debug, PartialEq)]
pub struct BrokerSpec {
    /// The broker's id; 0 or more.
    pub id: i32,
    /// How long a request handler is busy with one request.
    pub service_time: Distribution,
    /// `num.io.threads`: requests handled at the same time; at least 1.
    pub io_threads: u32,
    /// When the broker's fetchers send their first fetch.
    pub first_fetch: SimTime,
    /// Phase of the ISR check: it runs at this time plus each multiple of its period from 1 on.
    pub isr_check_phase: SimDuration,
    /// When the ISR check first runs, when not as its phase says; then each period.
    pub isr_check_first: Option<SimTime>,
    /// When fetches of the broker's fetchers reach their leaders, in rising order, instead of a
    /// latency after the answer to the one before. A time at which a fetcher's fetch is still
    /// under way is passed over; after the last time it fetches no more.
    pub fetch_arrivals: Option<Vec<SimTime>>,
    /// The clock of its LogAppendTime and of its limits for CreateTime.
    pub clock: ClockSpec,
    /// From the start of its process until it registers and has loaded its logs.
    pub startup_time: Distribution,
    /// What loading the logs takes in addition after an unclean stop.
    pub recovery_time: Distribution,
    /// When it sends its first heartbeat; drawn within the heartbeat interval when absent.
    pub heartbeat_phase: Option<SimDuration>,
}

impl BrokerSpec {
    /// A broker without delay that starts at once.
    pub fn new(id: i32) -> Self {
        BrokerSpec {
            id,
            service_time: Distribution::Constant(SimDuration::ZERO),
            io_threads: 8,
            first_fetch: SimTime::ZERO,
            isr_check_phase: SimDuration::ZERO,
            isr_check_first: None,
            fetch_arrivals: None,
            clock: ClockSpec::default(),
            startup_time: Distribution::Constant(SimDuration::from_secs(3)),
            recovery_time: Distribution::Constant(SimDuration::ZERO),
            heartbeat_phase: None,
        }
    }
}

/// One topic.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicSpec {
    /// Its name.
    pub name: String,
    /// Its partitions, from 0.
    pub partitions: Vec<PartitionSpec>,
    /// How its leaders treat timestamps; none: records have none, and nothing is said of them.
    pub timestamps: Option<TimestampPolicy>,
}

/// One partition as it is when the run starts.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionSpec {
    /// Broker ids of the replicas, the leader first; unique; at most
    /// [`crate::cluster::spec::REPLICAS_MAX`].
    pub replicas: Vec<i32>,
    /// What has gone before.
    pub start: PartitionStart,
    /// `min.insync.replicas` of the topic, when not the broker's.
    pub min_insync_replicas: Option<u32>,
}

pub use crate::protocol::node::REPLICAS_MAX;

/// What has gone before a partition's first event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PartitionStart {
    /// The leader has led for long: every replica is in the ISR, caught up at time 0, and the
    /// leader knows it.
    Established,
    /// The leader is elected at time 0, every replica in the ISR: follower state is as the
    /// version resets it, and no follower has fetched yet.
    Elected,
    /// The leader is elected at time 0, after terms of its own and of others.
    ElectedAfter(Box<EarlierTerms>),
}

/// What earlier terms leave to a leader that is elected at time 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EarlierTerms {
    /// The ISR that it is elected with, as slots; it leads from slot 0.
    pub isr: ReplicaSet,
    /// The end of its log; the records have one byte each.
    pub log_end_offset: Offset,
    /// Its high watermark, at most what each ISR member holds.
    pub high_watermark: Offset,
    /// The other replicas, by slot; what stands for the leader itself is not looked at.
    pub followers: [EarlierFollower; REPLICAS_MAX],
}

/// What a new leader finds of one follower.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EarlierFollower {
    /// What the follower holds: at most what the leader does.
    pub log_end_offset: Offset,
    /// How long before time 0 it was last caught up, as the leader remembers it from an earlier
    /// term of its own; whole milliseconds.
    pub caught_up_before: SimDuration,
    /// The leader's log end at the follower's last fetch from it, as the leader remembers it;
    /// none: it remembers none.
    pub fetched_at_log_end: Option<Offset>,
}

/// One producer.
#[derive(Clone, Debug, PartialEq)]
pub struct ProducerSpec {
    /// Its name, which also names its random streams.
    pub name: String,
    /// Index into [`ClusterSpec::topics`].
    pub topic: usize,
    /// Where its records go.
    pub partitioner: Partitioner,
    /// When its records arise.
    pub arrivals: Arrivals,
    /// Records that arise together, unless the arrival says how many; at least 1.
    pub records_per_arrival: u32,
    /// Bytes of one record, everything included; at least 1.
    pub record_bytes: u32,
    pub settings: ProducerSettings,
    /// What timestamps it writes; only topics with a policy for them look.
    pub timestamps: ProducerTimestamps,
}

/// What timestamps a producer writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerTimestamps {
    /// The clock of its CreateTime.
    pub clock: ClockSpec,
    /// The unit that it writes.
    pub unit: TimestampUnit,
    /// Time between one record of a request and the next; the last is made when the request
    /// arises.
    pub spacing: SimDuration,
    /// `compression.type`.
    pub compression: Compression,
}

impl Default for ProducerTimestamps {
    /// True milliseconds, every record of a request made when it arises, not compressed.
    fn default() -> Self {
        ProducerTimestamps {
            clock: ClockSpec::default(),
            unit: TimestampUnit::default(),
            spacing: SimDuration::ZERO,
            compression: Compression::None,
        }
    }
}

impl ProducerSpec {
    /// A producer that waits for the leader only and sends each arrival as a request of its own; all
    /// else is as Kafka's defaults are.
    pub fn new(name: &str, topic: usize, arrivals: Arrivals) -> Self {
        ProducerSpec {
            name: name.to_owned(),
            topic,
            partitioner: Partitioner::RoundRobin,
            arrivals,
            records_per_arrival: 1,
            record_bytes: 100,
            settings: ProducerSettings {
                acks: Acks::Leader,
                enable_idempotence: false,
                linger: SimDuration::ZERO,
                arrival_is_request: true,
                ..ProducerSettings::default()
            },
            timestamps: ProducerTimestamps::default(),
        }
    }
}

/// One consumer, without a group.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerSpec {
    pub name: String,
    /// Index into [`ClusterSpec::topics`].
    pub topic: usize,
    /// The only partition that it reads; all when absent.
    pub partition: Option<usize>,
    /// How long it works on one record.
    pub record_time: SimDuration,
    /// Its settings. Backoffs and the age of metadata are those of the producer.
    pub client: ClientProfile,
}

/// Which partition of its topic a producer's next request goes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partitioner {
    /// Always this one.
    Partition(usize),
    /// Each in turn, from 0.
    RoundRobin,
}

/// When requests arise.
#[derive(Clone, Debug, PartialEq)]
pub enum Arrivals {
    /// One each `interval`, the first at `first`.
    Constant {
        /// When the first arises.
        first: SimTime,
        /// Time from one to the next; above 0.
        interval: SimDuration,
        /// None arises at this time or later.
        until: Option<SimTime>,
    },
    /// A Poisson process.
    Poisson {
        /// When the process starts; the first arises one gap later.
        start: SimTime,
        /// Mean time from one to the next; above 0.
        mean: SimDuration,
        /// None arises at this time or later.
        until: Option<SimTime>,
    },
    /// A Poisson process with pauses: what arises in one is sent at its end.
    Paused {
        /// When the process starts; the first arises one gap later.
        start: SimTime,
        /// Mean time from one to the next; above 0.
        mean: SimDuration,
        /// Mean time from the end of a pause to the next one; above 0.
        pause_every: SimDuration,
        /// Mean length of a pause, which is distributed exponentially.
        pause_mean: SimDuration,
        /// None arises at this time or later.
        until: Option<SimTime>,
    },
    /// Bursts: each cycle is `on` and then `off` long, from time 0, and in its first part a
    /// request arises at `first` after its begin and then each `interval`.
    OnOff {
        /// Length of the part with requests; above 0.
        on: SimDuration,
        /// Length of the part without.
        off: SimDuration,
        /// From a cycle's begin to its first request.
        first: SimDuration,
        /// Time between requests; above 0.
        interval: SimDuration,
        /// None arises at this time or later.
        until: Option<SimTime>,
    },
    /// The rate moves linearly from one value to another, and stays there.
    Ramp {
        /// When the ramp starts.
        start: SimTime,
        /// How long it takes.
        over: SimDuration,
        /// Requests per second at its start; above 0.
        from_per_s: f64,
        /// Requests per second at its end; above 0.
        to_per_s: f64,
        /// None arises at this time or later.
        until: Option<SimTime>,
    },
    /// At recorded times, in rising order.
    Recorded {
        /// Each arrival.
        arrivals: Vec<RecordedArrival>,
    },
}

/// One recorded arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordedArrival {
    /// When it arises.
    pub at: SimTime,
    /// Records in it, when not as the producer says; at least 1.
    pub records: Option<u32>,
}

/// The network: the first override that fits decides, else the defaults.
#[derive(Clone, Debug, PartialEq)]
pub struct LinksSpec {
    /// From a follower's broker to a leader's, and back.
    pub follower: LinkSpec,
    /// From a producer or consumer to a broker, and back.
    pub producer: LinkSpec,
    /// Exceptions.
    pub overrides: Vec<LinkOverride>,
}

/// A link that is unlike the others.
#[derive(Clone, Debug, PartialEq)]
pub struct LinkOverride {
    /// Its name in the scenario.
    pub name: String,
    /// Who sends requests over it.
    pub client: LinkEnd,
    /// The broker that answers them; any when absent.
    pub broker: Option<i32>,
    /// What it is like.
    pub link: LinkSpec,
}

/// The end of a link that sends requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkEnd {
    /// The fetchers of this broker.
    Broker(i32),
    /// The producer or consumer of this name.
    Client(String),
}

/// What a link does to what crosses it. Each connection keeps its order: nothing overtakes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LinkSpec {
    /// How long a request is under way.
    pub request_latency: Distribution,
    /// How long an answer is under way.
    pub response_latency: Distribution,
    /// Bytes per second of each connection and direction; none: no limit.
    pub bandwidth: Option<u64>,
}

impl LinkSpec {
    /// The same constant latency both ways, no limit of bandwidth.
    pub fn constant(latency: SimDuration) -> Self {
        let latency = Distribution::Constant(latency);
        LinkSpec { request_latency: latency, response_latency: latency, bandwidth: None }
    }
}

/// Something that goes wrong or is done to the cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultSpec {
    /// Its name in reports; unique.
    pub name: String,
    /// What it is.
    pub kind: FaultKind,
    /// When it first happens.
    pub at: SimTime,
    /// Each time it begins up to this much later, at random.
    pub spread: SimDuration,
    /// It happens again each so long after `at`; once when absent. Longer than its length.
    pub every: Option<SimDuration>,
    /// It does not happen at this time or later.
    pub until: Option<SimTime>,
}

/// The broker that a fault strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerRef {
    Id(i32),
    /// Whoever leads this partition when the fault begins: an index into [`ClusterSpec::topics`], and
    /// the partition.
    LeaderOf {
        topic: usize,
        partition: usize,
    },
}

impl From<i32> for BrokerRef {
    fn from(id: i32) -> Self {
        BrokerRef::Id(id)
    }
}

/// What a fault does.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultKind {
    /// The broker handles nothing for a while, and then everything that arrived, in order (a
    /// garbage collection pause, a stopped process).
    Pause { broker: BrokerRef, length: SimDuration },
    /// The broker's process is killed. Connections to it close, its logs keep all records, and its
    /// high watermarks fall back to their last checkpoint. Without `restart_after` it stays away.
    Crash { broker: BrokerRef, restart_after: Option<SimDuration> },
    /// As a crash, and the logs lose what was appended in the last `unflushed` before it.
    PowerLoss { broker: BrokerRef, restart_after: Option<SimDuration>, unflushed: SimDuration },
    /// As a crash, and the logs are empty.
    DiskLoss { broker: BrokerRef, restart_after: Option<SimDuration> },
    /// The broker hands over its leaderships and stops. It may start again later.
    Shutdown { broker: BrokerRef, restart_after: Option<SimDuration> },
    /// Every request takes the broker's handlers longer.
    SlowDisk { broker: BrokerRef, extra: SimDuration, length: SimDuration },
    /// Messages between two sets of nodes do not arrive before the end; then all of them do.
    Partition { from: Vec<Node>, to: Vec<Node>, both_ways: bool, length: SimDuration },
    /// Nothing sent over the link arrives before the end; then all of it does, in order.
    LinkStall { link: LinkSelector, length: SimDuration },
    /// Everything sent over the link takes `extra` longer.
    LinkDelay { link: LinkSelector, length: SimDuration, extra: SimDuration },
    /// One message in this many is lost, and sent again after 200 ms.
    LinkLoss { link: LinkSelector, length: SimDuration, one_in: u32 },
    /// The active controller dies, and another one takes over after `length`; or it pauses.
    ControllerFailover { pauses: bool, length: SimDuration },
    /// The controller moves leadership to `leader`, or elects the sitting leader again. It is not
    /// applied while `leader` is not in the ISR.
    Election {
        /// Index into [`ClusterSpec::topics`].
        topic: usize,
        partition: usize,
        leader: i32,
    },
    /// An operator deletes all committed records of a partition.
    DeleteRecords {
        /// Index into [`ClusterSpec::topics`].
        topic: usize,
        partition: usize,
    },
    /// Replicas move the records below their checkpoints to tiered storage.
    OffloadRecords {
        /// Index into [`ClusterSpec::topics`].
        topic: usize,
        partition: usize,
    },
    /// One step of the protocol happens now.
    Step { broker: BrokerRef, step: ScriptedStep },
    /// The broker learns of later decisions of the controller only when the fault ends.
    MetadataDelay { broker: BrokerRef, length: SimDuration },
    /// The broker loses the checkpoints of its high watermarks.
    DeleteCheckpoints { broker: BrokerRef },
    /// The leader asks the controller for the current ISR.
    EmptyIsrChange {
        /// Index into [`ClusterSpec::topics`].
        topic: usize,
        partition: usize,
    },
    /// An operator moves a partition to these brokers. New replicas fetch the whole log, and the old
    /// ones leave when they have joined the ISR.
    Reassignment {
        /// Index into [`ClusterSpec::topics`].
        topic: usize,
        partition: usize,
        replicas: Vec<i32>,
    },
    /// Writes of a share group's leaders to the share coordinator that are sent meanwhile fail,
    /// lose their answers or are late.
    ShareWrites {
        /// Index into [`LagSpec::share_groups`].
        group: usize,
        fault: WriteFault,
        length: SimDuration,
    },
}

/// A step of the protocol whose time a scenario fixes. Followers are broker ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptedStep {
    Fetch { response_lost: bool },
    LateFetch { follower: i32 },
    LagTimeout { follower: i32 },
    IsrRemoval,
    MetadataRefresh,
}

/// An end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Node {
    Broker(i32),
    /// The producer or consumer of this name.
    Client(String),
    Controller,
}

/// The links that a fault touches: all that fit both ends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkSelector {
    /// Who sends the requests; any when absent.
    pub client: Option<LinkEnd>,
    /// The broker that answers; any when absent.
    pub broker: Option<i32>,
}

impl FaultKind {
    /// How long it lasts; zero for what happens at one moment.
    pub fn length(&self) -> SimDuration {
        match self {
            FaultKind::Pause { length, .. }
            | FaultKind::MetadataDelay { length, .. }
            | FaultKind::SlowDisk { length, .. }
            | FaultKind::Partition { length, .. }
            | FaultKind::LinkStall { length, .. }
            | FaultKind::LinkDelay { length, .. }
            | FaultKind::LinkLoss { length, .. }
            | FaultKind::ControllerFailover { length, .. }
            | FaultKind::ShareWrites { length, .. } => *length,
            FaultKind::Crash { restart_after, .. }
            | FaultKind::PowerLoss { restart_after, .. }
            | FaultKind::DiskLoss { restart_after, .. } => restart_after.unwrap_or(SimDuration::ZERO),
            FaultKind::Election { .. }
            | FaultKind::DeleteRecords { .. }
            | FaultKind::Reassignment { .. }
            | FaultKind::OffloadRecords { .. }
            | FaultKind::EmptyIsrChange { .. }
            | FaultKind::Step { .. }
            | FaultKind::DeleteCheckpoints { .. }
            | FaultKind::Shutdown { .. } => SimDuration::ZERO,
        }
    }

    /// The broker that it strikes, if it strikes one.
    pub fn broker(&self) -> Option<BrokerRef> {
        match self {
            FaultKind::Pause { broker, .. }
            | FaultKind::Crash { broker, .. }
            | FaultKind::PowerLoss { broker, .. }
            | FaultKind::DiskLoss { broker, .. }
            | FaultKind::Shutdown { broker, .. }
            | FaultKind::Step { broker, .. }
            | FaultKind::MetadataDelay { broker, .. }
            | FaultKind::DeleteCheckpoints { broker }
            | FaultKind::SlowDisk { broker, .. } => Some(*broker),
            FaultKind::Election { leader, .. } => Some(BrokerRef::Id(*leader)),
            FaultKind::LinkStall { link, .. }
            | FaultKind::LinkDelay { link, .. }
            | FaultKind::LinkLoss { link, .. } => link.broker.map(BrokerRef::Id),
            FaultKind::Partition { .. }
            | FaultKind::ControllerFailover { .. }
            | FaultKind::DeleteRecords { .. }
            | FaultKind::Reassignment { .. }
            | FaultKind::OffloadRecords { .. }
            | FaultKind::EmptyIsrChange { .. }
            | FaultKind::ShareWrites { .. } => None,
        }
    }

    /// Whether it stops a broker's process or the controller.
    pub fn stops_a_node(&self) -> bool {
        matches!(
            self,
            FaultKind::Crash { .. }
                | FaultKind::PowerLoss { .. }
                | FaultKind::DiskLoss { .. }
                | FaultKind::Shutdown { .. }
                | FaultKind::ControllerFailover { .. }
        )
    }
}
