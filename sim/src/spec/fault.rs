//! Faults and the actions of operators: when they happen, and what they do.
//!
//! A [`FaultSpec`] has a [`FaultSchedule`] and a [`FaultEffect`]. Most other types here are parts of an effect.
//!
//! - An *occurrence* is one start of a fault. A repeating fault has several.
//! - An *operation* is a fault with several steps, such as a rolling restart.
//! - A *role* names a broker by what it does, such as leading a partition. The run resolves it; see [`BrokerRef`].

use std::collections::BTreeMap;

use super::{ClusterSpec, Node, PartitionRef, ThrottleSide};
use crate::engine::{SimDuration, SimTime};
pub use isrlab_protocol::controller::kraft::ManualElection;
use isrlab_protocol::value::{DURATION_PATTERN, Value, ValueError, parse_duration};
use isrlab_protocol::{named_enum, scalar};

/// A `[[fault]]` table with its names resolved and its defaults filled in.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultSpec {
    /// The fault's unique name in reports.
    pub name: String,
    /// When its occurrences start.
    pub schedule: FaultSchedule,
    /// What each occurrence does.
    pub effect: FaultEffect,
}

impl FaultSpec {
    /// Whether it waits for an append, or must know the unflushed records whenever its trigger fires.
    pub(crate) fn watches_records(&self) -> bool {
        self.schedule.after.is_some_and(|trigger| {
            trigger.event == FaultTrigger::Append || self.effect.unflushed().is_some()
        })
    }

    /// Whether `every` applies. An operation, or a fault that waits for an event or a message,
    /// happens at most once.
    pub fn can_repeat(&self) -> bool {
        let waits =
            self.schedule.after.is_some() || matches!(self.effect, FaultEffect::Hold { .. });
        !waits && !self.effect.is_operation()
    }

    /// Returns the replicas that it assigns to a partition, if it reassigns that partition.
    pub fn new_replicas(&self, target: PartitionRef) -> Option<&[i32]> {
        Some(self.effect.reassignment()?.targets.get(&target)?)
    }
}

/// The start times of a fault.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct FaultSchedule {
    /// When it first happens.
    pub at: SimTime,
    /// Each occurrence starts after a random delay of up to this length.
    pub spread: SimDuration,
    /// The repeat interval, counted from `at` and longer than the fault; `None` for a one-off fault.
    pub every: Option<SimDuration>,
    /// Occurrences stop before this time.
    pub until: Option<SimTime>,
    /// The fault waits for an event from `at` to `until`, and happens at most once.
    pub after: Option<Trigger>,
}

impl FaultSchedule {
    /// One occurrence, exactly at this time.
    pub fn once(at: SimTime) -> Self {
        FaultSchedule {
            at,
            ..FaultSchedule::default()
        }
    }
}

/// What a fault does. A variant holds its target, then what happens to it, and then for how long.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultEffect {
    /// Affects these brokers at the same time.
    Brokers(Target, BrokerFault),
    /// An operator restarts these brokers, one after another.
    Restarts(Target, Restart),
    /// Impairs network links, including those that are created while the fault lasts.
    Links {
        /// The affected links.
        links: LinkSet,
        /// What happens to their messages.
        how: Impairment,
        /// How long the fault lasts.
        length: SimDuration,
    },
    /// Holds back the next such message that this broker, or any, sends or receives. A role is
    /// resolved when the hold begins to wait.
    Hold {
        /// The sender or receiver; `None` for any broker.
        broker: Option<BrokerRef>,
        /// The kind of message to wait for.
        message: MessageKind,
        /// How long the message is held.
        length: SimDuration,
    },
    /// No controller is active.
    Controller(FailoverCause, SimDuration),
    /// An operator sends a request to the controller.
    Admin(OperatorCommand),
    /// The leader or the replicas of a partition take one step.
    Partition(PartitionRef, PartitionAction),
    /// Stops all tasks of a mirror.
    Mirror {
        /// The index of the mirror.
        mirror: usize,
        /// How the tasks stop.
        how: MirrorStop,
        /// How long the tasks stay down.
        restart_after: SimDuration,
    },
    /// Affects the writes of a share group to its share coordinator.
    ShareWrites {
        /// The index of the share group.
        group: usize,
        /// What happens to each write.
        fault: WriteFault,
        /// How long the fault lasts.
        length: SimDuration,
    },
}

impl FaultEffect {
    /// Returns how long it lasts, or how long a process stays down; zero if it has no such time.
    pub fn length(&self) -> SimDuration {
        use BrokerFault::*;
        match *self {
            Self::Links { length, .. }
            | Self::Hold { length, .. }
            | Self::Controller(_, length)
            | Self::Mirror {
                restart_after: length,
                ..
            }
            | Self::ShareWrites { length, .. } => length,
            Self::Restarts(_, restart) => restart.after,
            Self::Admin(_) | Self::Partition(..) => SimDuration::ZERO,
            Self::Brokers(_, ref fault) => match *fault {
                Pause(length)
                | DiskDelay { length, .. }
                | Limit { length, .. }
                | MetadataDelay(length) => length,
                Stop(_, length) | FetcherStall(_, length) => length.unwrap_or_default(),
                Throttle(_) | LagTimeout(_) | DeleteCheckpoints | MetadataRefresh
                | SessionExpiry | Heartbeat => SimDuration::ZERO,
            },
        }
    }

    /// Returns the time from the start of an occurrence to its end. It is zero for an instantaneous
    /// fault, and if the end depends on the run.
    pub fn active_time(&self) -> SimDuration {
        if self.stop() == Some(Stop::Shutdown) || self.is_operation() {
            return SimDuration::ZERO;
        }
        self.length()
    }

    /// Whether it is a command that the controller must decide.
    pub(crate) fn needs_controller(&self) -> bool {
        matches!(
            self,
            Self::Admin(_) | Self::Brokers(_, BrokerFault::SessionExpiry)
        )
    }

    /// Whether an operator takes several steps, each after an earlier one has completed. The fault
    /// ends with the last command.
    pub fn is_operation(&self) -> bool {
        matches!(self, Self::Restarts(..))
            || self
                .reassignment()
                .is_some_and(|moves| moves.concurrency.is_some())
    }

    /// Returns the brokers that it names.
    pub fn target(&self) -> Option<Target> {
        match self {
            Self::Brokers(target, _) | Self::Restarts(target, _) => Some(target.clone()),
            Self::Links {
                links: LinkSet::Connections(_, servers),
                ..
            } => servers.clone(),
            Self::Links {
                links: LinkSet::OfBrokers(target),
                ..
            } => Some(target.clone()),
            Self::Hold { broker, .. } => broker.map(Target::One),
            &Self::Admin(OperatorCommand::PreferLeader(_, id)) => Some(id.into()),
            Self::Links { .. }
            | Self::Controller(..)
            | Self::Admin(_)
            | Self::Partition(..)
            | Self::Mirror { .. }
            | Self::ShareWrites { .. } => None,
        }
    }

    /// Whether the run picks its broker at random.
    pub fn has_random_broker(&self) -> bool {
        self.target() == Some(Target::One(BrokerRef::Random))
    }

    /// Calls `visit` with each partition that the effect names.
    pub(crate) fn visit_partitions(&self, mut visit: impl FnMut(PartitionRef)) {
        use {BrokerFault::*, OperatorCommand::*};
        if let Some(Target::One(BrokerRef::LeaderOf { topic, partition })) = self.target() {
            visit((topic, partition));
        }

        match self {
            Self::Partition(partition, _)
            | Self::Brokers(_, FetcherStall(partition, _))
            | Self::Admin(PreferLeader(partition, _) | CancelReassignment(partition)) => {
                visit(*partition)
            }
            Self::Admin(Elect(partitions, _)) => partitions.iter().copied().for_each(visit),
            Self::Admin(Reassign(moves)) => moves.targets.keys().copied().for_each(visit),
            Self::Brokers(
                _,
                Pause(_) | Stop(..) | DiskDelay { .. } | Limit { .. } | MetadataDelay(_),
            )
            | Self::Brokers(_, Throttle(_) | LagTimeout(_) | DeleteCheckpoints)
            | Self::Brokers(_, MetadataRefresh | SessionExpiry | Heartbeat)
            | Self::Restarts(..)
            | Self::Links { .. }
            | Self::Hold { .. }
            | Self::Controller(..)
            | Self::Admin(SetMinIsr(..))
            | Self::Mirror { .. }
            | Self::ShareWrites { .. } => {}
        }
    }

    /// Returns the key of a value that is 0 or empty, and must not be.
    pub(super) fn zero_key(&self) -> Option<&'static str> {
        use {BrokerFault::*, Impairment::*, OperatorCommand::*};
        let length = self.length().is_zero().then_some("for");
        match self {
            Self::Links { links, how, .. } => {
                let extra = match how {
                    Delay(extra) | Jitter(extra) => extra.is_zero().then_some("extra"),
                    Stall | Drop | Loss(_) => None,
                };
                let lacks_side = matches!(links, LinkSet::Between { from, .. } if from.is_empty());
                length.or(extra).or(lacks_side.then_some("from"))
            }
            Self::Brokers(_, fault) => match fault {
                Pause(_) | Limit { .. } | MetadataDelay(_) => length,
                DiskDelay { extra, .. } => length.or(extra.is_zero().then_some("extra")),
                Throttle(rates) => rates.is_empty().then_some("rates"),
                Stop(..) | FetcherStall(..) | LagTimeout(_) | DeleteCheckpoints
                | MetadataRefresh | SessionExpiry | Heartbeat => None,
            },
            Self::Admin(SetMinIsr(_, value)) => (*value == 0).then_some("min.insync.replicas"),
            Self::Admin(Reassign(moves)) => {
                (moves.concurrency == Some(0) && !moves.targets.is_empty()).then_some("concurrency")
            }
            Self::Hold { .. } | Self::Controller(..) | Self::ShareWrites { .. } => length,
            Self::Admin(PreferLeader(..) | Elect(..) | CancelReassignment(_))
            | Self::Restarts(..)
            | Self::Partition(..)
            | Self::Mirror { .. } => None,
        }
    }

    /// Returns how long a request that it has delayed can still be pending after its end.
    pub(super) fn delay_after_end(&self, spec: &ClusterSpec) -> Option<SimDuration> {
        use {BrokerFault::*, Impairment::*};
        match *self {
            Self::Links { how, .. } => match how {
                Delay(extra) => Some(extra),
                Drop => Some(spec.reconnect_time()),
                Stall | Jitter(_) | Loss(_) => None,
            },
            Self::Brokers(_, ref fault) => match *fault {
                DiskDelay { extra, .. } => Some(extra),
                Pause(_)
                | Stop(..)
                | Limit { .. }
                | MetadataDelay(_)
                | FetcherStall(..)
                | Throttle(_)
                | LagTimeout(_)
                | DeleteCheckpoints
                | MetadataRefresh
                | SessionExpiry
                | Heartbeat => None,
            },
            Self::Restarts(..)
            | Self::Hold { .. }
            | Self::Controller(..)
            | Self::Admin(_)
            | Self::Partition(..)
            | Self::Mirror { .. }
            | Self::ShareWrites { .. } => None,
        }
    }

    /// Whether it only slows down its brokers, and so does nothing to a stopped one.
    ///
    /// A cut is more than that, because it also keeps a stopped broker's machine from refusing connections.
    pub(crate) fn only_slows(&self) -> bool {
        use BrokerFault::*;
        match self {
            Self::Links { how, .. } => !how.is_cut(),
            Self::Brokers(_, fault) => match fault {
                DiskDelay { .. } | Limit { .. } | MetadataDelay(_) | Throttle(_) => true,
                Pause(_) | Stop(..) | FetcherStall(..) | LagTimeout(_) | DeleteCheckpoints
                | MetadataRefresh | SessionExpiry | Heartbeat => false,
            },
            Self::Restarts(..)
            | Self::Hold { .. }
            | Self::Controller(..)
            | Self::Admin(_)
            | Self::Partition(..)
            | Self::Mirror { .. }
            | Self::ShareWrites { .. } => false,
        }
    }

    /// Returns the partitions that it moves.
    pub fn reassignment(&self) -> Option<&Reassignment> {
        match self {
            Self::Admin(OperatorCommand::Reassign(moves)) => Some(moves),
            _ => None,
        }
    }

    /// Returns how it stops brokers, other than as a step of an operation.
    pub fn stop(&self) -> Option<Stop> {
        match *self {
            Self::Brokers(_, BrokerFault::Stop(how, _)) => Some(how),
            _ => None,
        }
    }

    /// Returns the age up to which a power loss destroys records; `None` for any other effect.
    pub(crate) fn unflushed(&self) -> Option<SimDuration> {
        match self.stop()? {
            Stop::PowerLoss(unflushed) => Some(unflushed),
            _ => None,
        }
    }

    /// Returns the device that it limits.
    pub fn device(&self) -> Option<Device> {
        match *self {
            Self::Brokers(_, BrokerFault::Limit { device, .. }) => Some(device),
            _ => None,
        }
    }
}

/// What happens to one broker. A duration is the length of the fault.
#[derive(Clone, Debug, PartialEq)]
pub enum BrokerFault {
    /// The broker's process freezes.
    Pause(SimDuration),
    /// The broker's process ends, and starts again after this time; `None` for never.
    Stop(Stop, Option<SimDuration>),
    /// The broker's disk responds slowly.
    DiskDelay {
        /// Additional time for each request and write.
        extra: SimDuration,
        /// How long the fault lasts.
        length: SimDuration,
    },
    /// A disk or a network card becomes slower.
    Limit {
        /// The slow device.
        device: Device,
        /// The bytes per second that the device still carries.
        limit: u64,
        /// How long the fault lasts.
        length: SimDuration,
    },
    /// The broker gets no metadata, and then skips to the latest.
    MetadataDelay(SimDuration),
    /// The broker stops fetching a partition (KIP-461). A new leader epoch or a restart also ends that.
    FetcherStall(PartitionRef, Option<SimDuration>),
    /// New throttles in bytes per second; `None` for no limit. A side that is not listed keeps its rate.
    Throttle(Vec<(ThrottleSide, Option<u64>)>),
    /// The broker checks its ISRs as if the follower with this id had timed out.
    LagTimeout(i32),
    /// The broker loses the file with its high watermarks.
    DeleteCheckpoints,
    /// Producers that have not sent anything yet take its metadata.
    MetadataRefresh,
    /// The broker's session ends as if it had timed out.
    SessionExpiry,
    /// The broker sends its next heartbeat now.
    Heartbeat,
}

/// How the process of a broker ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The broker hands over its partitions first.
    Shutdown,
    /// The process is killed, and its logs keep all records.
    Crash,
    /// The logs lose the records that were appended within this time before the fault.
    PowerLoss(SimDuration),
    /// The logs lose all records.
    DiskLoss,
}

/// A part of a broker's machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Device {
    /// Reads and writes share its limit.
    Disk,
    /// The network card. Its limit applies to each direction.
    Card,
}

/// How an operator restarts each broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restart {
    /// The operator kills the broker, without a controlled shutdown.
    pub crashes: bool,
    /// The broker starts with empty logs.
    pub replaces_disk: bool,
    /// The time from the end of its process to the start of the next.
    pub after: SimDuration,
    /// When the operator goes on to the next broker.
    pub wait: Wait,
}

/// A selection of links and their directions. The only role that it accepts is [`BrokerRef::Random`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkSet {
    /// Both directions of the connections from a client to brokers; `None` for any.
    Connections(Option<Node>, Option<Target>),
    /// Both directions of the connections to these brokers, and of those over which they fetch.
    /// Their connections to the controller are not included, but those between voters are.
    OfBrokers(Target),
    /// Both directions of the connections that brokers and voters open: to each other, and to the controller.
    Internal,
    /// The messages between two groups of nodes, whichever has opened the connection.
    Between {
        /// The senders.
        from: Vec<Node>,
        /// The receivers.
        to: Vec<Node>,
        /// Whether it includes the messages from `to` to `from`.
        both_ways: bool,
    },
}

impl LinkSet {
    /// Replaces its role, if it has one, by the brokers that have that role now.
    pub fn resolve(&mut self, ids: &[i32]) {
        if let LinkSet::Connections(_, Some(target)) | LinkSet::OfBrokers(target) = self {
            *target = Target::List(ids.to_vec());
        }
    }

    /// Returns whether it includes each direction of a link, as `[requests, responses]`.
    pub fn directions(&self, [client, server]: [&Node; 2]) -> [bool; 2] {
        match self {
            LinkSet::Connections(named_client, named_servers) => {
                let Node::Broker(id) = server else {
                    return [false; 2];
                };
                let is_included = named_servers
                    .as_ref()
                    .is_none_or(|target| target.ids().contains(id))
                    && named_client.as_ref().is_none_or(|named| named == client);
                [is_included; 2]
            }
            LinkSet::OfBrokers(target) => {
                let is_named =
                    |node: &Node| matches!(node, Node::Broker(id) if target.ids().contains(id));
                let is_to_broker = matches!(server, Node::Broker(_));
                [is_to_broker && (is_named(client) || is_named(server)); 2]
            }
            LinkSet::Internal => [matches!(client, Node::Broker(_) | Node::Voter(_)); 2],
            LinkSet::Between {
                from,
                to,
                both_ways,
            } => {
                let crosses = |sender, receiver| from.contains(sender) && to.contains(receiver);
                let requests = crosses(client, server);
                let responses = crosses(server, client);
                if *both_ways {
                    [requests || responses; 2]
                } else {
                    [requests, responses]
                }
            }
        }
    }
}

/// What happens to the messages on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impairment {
    /// Messages are held back until the fault ends, and then arrive in order.
    Stall,
    /// Packets are dropped. Their messages arrive with the first retransmission after the fault.
    Drop,
    /// Each message takes this much longer.
    Delay(SimDuration),
    /// Each message takes a random time longer. This is the median of those times.
    /// No message is delayed beyond the end of the fault.
    Jitter(SimDuration),
    /// One message in N is lost, and sent again by TCP. N is at least 2.
    Loss(u32),
}

impl Impairment {
    /// Whether no message passes.
    pub fn is_cut(self) -> bool {
        match self {
            Self::Stall | Self::Drop => true,
            Self::Delay(_) | Self::Jitter(_) | Self::Loss(_) => false,
        }
    }
}

/// A request of an operator to the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperatorCommand {
    /// Makes the broker with this id the leader and preferred replica, if it is in the ISR.
    PreferLeader(PartitionRef, i32),
    /// Requests an election in each of these partitions, as `kafka-leader-election` does.
    Elect(Vec<PartitionRef>, ManualElection),
    /// Moves replicas to other brokers, as `kafka-reassign-partitions` does.
    Reassign(Reassignment),
    /// Cancels the reassignment of a partition. Needs Kafka 2.4 or later.
    CancelReassignment(PartitionRef),
    /// Sets `min.insync.replicas` of the topic with this index; at least 1.
    SetMinIsr(usize, u32),
}

/// A step of the brokers of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionAction {
    /// The leader deletes all committed records.
    DeleteRecords,
    /// Records below the last checkpoint move to tiered storage (KAFKA-16452).
    OffloadRecords,
    /// The leader asks the controller for the current ISR (KAFKA-12751).
    EmptyIsrChange,
}

/// How the task of a mirror ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MirrorStop {
    /// The task waits for the records in flight, and flushes its offsets.
    Graceful,
    /// The task is killed, and flushes nothing.
    Crash,
}

/// What happens to each write to the share coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteFault {
    /// The write is not applied, and gets `COORDINATOR_NOT_AVAILABLE`.
    Fails,
    /// The write is applied, but gets `COORDINATOR_NOT_AVAILABLE`.
    ResponseLost,
    /// The write takes this much longer.
    Late(SimDuration),
}

named_enum! {
    /// The reason for a controller failover.
    pub enum FailoverCause: "cause" {
        /// The controller dies.
        Crash = "crash",
        /// The controller stops for a while, and then continues.
        Pause = "pause",
    }
}

/// The new replicas of one or more partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reassignment {
    /// The broker ids of the new replicas. Partitions move in the order of the map.
    pub targets: BTreeMap<PartitionRef, Vec<i32>>,
    /// The most partitions that an operation moves at the same time; at least 1. `None` for a single
    /// request, which is not repeated if it fails.
    pub concurrency: Option<usize>,
    /// The partitions that do not move, because they already have a replica on the added broker.
    pub skipped: usize,
}

/// The replicas of one partition before and after a [`Reassignment`].
#[derive(Clone, Copy, Debug)]
pub struct AssignmentChange<'a> {
    /// The fault that requests the change.
    pub fault: &'a FaultSpec,
    /// The partition that moves.
    pub partition: PartitionRef,
    /// The broker ids of the previous reassignment's target, or else of the initial replicas.
    pub before: &'a [i32],
    /// The broker ids of the target.
    pub after: &'a [i32],
}

impl ClusterSpec {
    /// Returns the changes that the reassignments among `faults` request, in the order of their times.
    pub fn assignment_changes<'a>(
        &'a self,
        faults: impl Iterator<Item = &'a FaultSpec>,
    ) -> Vec<AssignmentChange<'a>> {
        let mut faults: Vec<_> = faults.collect();
        faults.sort_by_key(|fault| fault.schedule.at);

        let mut assignments = BTreeMap::new();
        let mut changes = Vec::new();
        for fault in faults {
            let Some(reassignment) = fault.effect.reassignment() else {
                continue;
            };
            for (&partition, after) in &reassignment.targets {
                let (topic, number) = partition;
                let initial = &self.topics[topic].partitions[number].replicas;
                let before = assignments.insert(partition, after).unwrap_or(initial);
                changes.push(AssignmentChange {
                    fault,
                    partition,
                    before,
                    after,
                });
            }
        }
        changes
    }
}

/// The condition under which the restart of one broker is complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wait {
    /// This much time has passed since its process started. There is no wait after the last broker.
    Fixed(SimDuration),
    /// The broker accepts connections, and no partition is offline or under-replicated.
    #[default]
    FullIsr,
}

scalar! {
    impl [] Wait;
    read {
        Value::String(text) if text == "full-isr" => Ok(Self::FullIsr),
        Value::String(text) => parse_duration(&text).map(Self::Fixed),
    }
    write |wait| match wait {
        Self::Fixed(wait) => wait.to_string().into(),
        Self::FullIsr => "full-isr".into(),
    };
    schema {
        "type": "string",
        "pattern": format!("^full-isr$|{DURATION_PATTERN}"),
        "x-label": "duration or `full-isr`",
        "x-accepts": "a duration such as \"30s\", or \"full-isr\"",
    }
}

/// The event that starts a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trigger {
    /// The kind of event to wait for. Only its first occurrence counts.
    pub event: FaultTrigger,
    /// The time from the event to the fault.
    pub delay: SimDuration,
}

named_enum! {
    /// A kind of protocol event, in any partition. Each has a subject ([`BrokerRef::Subject`]). If an
    /// event concerns several replicas, the subject is the one with the lowest slot.
    pub enum FaultTrigger: "event" {
        /// A leader asks for another ISR. The subject is the follower that would join or leave.
        IsrProposal = "isr-proposal",
        /// The controller or ZooKeeper stores an ISR without the subject.
        IsrShrink = "isr-shrink",
        /// The controller or ZooKeeper stores an ISR that adds the subject.
        IsrExpand = "isr-expand",
        /// The controller moves the leadership to the subject.
        Election = "election",
        /// The subject begins to lead in a new epoch.
        BecomeLeader = "become-leader",
        /// The subject removes records to follow its leader.
        Truncation = "truncation",
        /// The subject appends records as a leader.
        Append = "append",
        /// The controller fences the subject, or its ZooKeeper session ends.
        BrokerFenced = "broker-fenced",
        /// The controller counts the subject as live again.
        BrokerUnfenced = "broker-unfenced",
        /// The controller accepts a registration of the subject.
        BrokerRegistered = "broker-registered",
        /// A partition has other replicas than before its reassignment. The subject is an added
        /// replica, or else a removed one.
        ReassignmentCompleted = "reassignment-completed",
    }
}

named_enum! {
    /// A kind of message that a fault can hold back.
    pub enum MessageKind: "kind of message" {
        /// A leader's request to the controller for another ISR.
        AlterPartition = "alter-partition",
        /// The controller's decision on a proposed ISR.
        AlterPartitionResponse = "alter-partition-response",
        /// A follower's fetch.
        Fetch = "fetch",
        /// A leader's response to a follower, not to a consumer.
        FetchResponse = "fetch-response",
        /// A request for the end offset of a leader epoch (KIP-101).
        OffsetForLeaderEpoch = "offset-for-leader-epoch",
        /// The end offset of a leader epoch, from the leader.
        OffsetForLeaderEpochResponse = "offset-for-leader-epoch-response",
        /// LeaderAndIsr or metadata records, from the controller to a broker.
        Metadata = "metadata",
        /// With ZooKeeper, the ping of a session.
        Heartbeat = "heartbeat",
        /// The response to a heartbeat or ping.
        HeartbeatResponse = "heartbeat-response",
        /// A producer's request with at least one batch.
        Produce = "produce",
        /// A broker's response for at least one batch.
        ProduceResponse = "produce-response",
    }
}

/// The broker that a fault affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerRef {
    /// The broker with this `broker.id`.
    Id(i32),
    /// The leader of this partition when the fault starts.
    LeaderOf {
        /// An index into the cluster's topics.
        topic: usize,
        /// The number within that topic.
        partition: usize,
    },
    /// The subject of the event in [`FaultSchedule::after`].
    Subject,
    /// One of the brokers that are running when an occurrence starts. Each fault has its own random stream for this.
    Random,
}

/// The brokers that a fault names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// The broker that the key `broker` names.
    One(BrokerRef),
    /// The ids that `brokers` or `rack` stands for; at least one.
    List(Vec<i32>),
}

impl Target {
    /// Returns the broker ids; none for a role.
    pub fn ids(&self) -> &[i32] {
        match self {
            Target::One(BrokerRef::Id(id)) => std::slice::from_ref(id),
            Target::One(_) => &[],
            Target::List(ids) => ids,
        }
    }
}

impl From<i32> for Target {
    fn from(id: i32) -> Self {
        Target::One(BrokerRef::Id(id))
    }
}
