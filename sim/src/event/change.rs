//! The rare events of a cluster: ISR changes, elections, truncations, restarts and faults.
//!
//! Every observer gets each [`Change`]. The other types here are the details of its variants.
//! The *ISR* is the set of in-sync replicas. The *ELR* is the set of eligible leader replicas (KIP-966), which
//! have left the ISR but may still be elected. `leo` is a log end offset.
//!
//! The doc comments of these types are also the descriptions in their JSON Schema.

use schemars::JsonSchema;
use serde::Serialize;

use super::{Allowance, PartitionIndex, Scope};
use crate::engine::SimTime;
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_protocol::node::{BrokerChangeKind, IsrAuthor};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::{Offset, TimeMs};

/// Values of `broker.id`. A list of up to four needs no allocation.
pub type BrokerIds = smallvec::SmallVec<[i32; 4]>;

/// A change of a partition, a broker or a fault. Lists of brokers are in the order of the assignment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    /// An ISR shrank or expanded.
    Isr(IsrChange),
    /// The leader `broker` asks the controller or ZooKeeper to add or remove these followers.
    IsrProposed {
        /// The partition whose ISR would change.
        partition: PartitionIndex,
        /// The leader's `broker.id`.
        broker: i32,
        /// The ids of the brokers that would join or leave.
        #[schemars(with = "Vec<i32>")]
        followers: BrokerIds,
    },
    /// The leader `broker` learns that its proposal was refused.
    IsrRefused {
        /// The partition whose ISR stays as it is.
        partition: PartitionIndex,
        /// The leader's `broker.id`.
        broker: i32,
        /// The reason for the refusal.
        #[schemars(with = "String")]
        error: ControllerError,
    },
    /// The controller changed the eligible leader replicas (KIP-966).
    Elr {
        /// The partition whose ELR changed.
        partition: PartitionIndex,
        /// The broker ids before the change.
        #[schemars(with = "Vec<i32>")]
        old_elr: BrokerIds,
        /// The broker ids after the change.
        #[schemars(with = "Vec<i32>")]
        new_elr: BrokerIds,
        /// A broker's report of a new disk caused the change.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        by_new_disk: bool,
    },
    /// The lowest `min.insync.replicas` that the controller or any leader uses has changed.
    MinIsr {
        /// Where the value applies.
        partition: PartitionIndex,
        /// The new lowest value.
        value: u32,
    },
    /// The controller changed the leader of a partition.
    Election(LeaderChange),
    /// A broker starts or stops acting as the leader of a partition. Two brokers can do so at the same time.
    Role(LocalRoleChange),
    /// A reassignment has ended with other replicas than it began with.
    Reassigned {
        /// The partition that moved.
        partition: PartitionIndex,
        /// The ids of the brokers that gained a replica.
        #[schemars(with = "Vec<i32>")]
        added: BrokerIds,
        /// The ids of the brokers that lost one.
        #[schemars(with = "Vec<i32>")]
        removed: BrokerIds,
    },
    /// A log lost its last records.
    Truncation(Truncation),
    /// A log was emptied without a truncation.
    LogDeleted {
        /// The partition whose log was emptied.
        partition: PartitionIndex,
        /// The `broker.id`.
        broker: i32,
        /// What removed the records.
        #[schemars(with = "String")]
        reason: Removal,
    },
    /// Retention deleted the `records` before `offset` on the leader `broker`.
    Retention {
        /// The partition whose log starts later now.
        partition: PartitionIndex,
        /// The leader's `broker.id`.
        broker: i32,
        /// The offset after the last deleted record.
        offset: Offset,
        /// The number of deleted records.
        records: u64,
    },
    /// `offset` is the first at which `broker` and the latest leader have different records. Logs
    /// are compared when a role or an ISR changes, and at the end of the run.
    LogsDiffer {
        /// The partition whose logs were compared.
        partition: PartitionIndex,
        /// The `broker.id`.
        broker: i32,
        /// The id of the broker that began to lead in the highest epoch.
        leader: i32,
        /// The logs agree below it.
        offset: Offset,
        /// The leader epoch of the record on `broker`.
        epoch: i32,
        /// The leader epoch of the record on `leader`.
        epoch_on_leader: i32,
    },
    /// Reported when the period ends. It is not an outage, but it can explain one.
    Unavailable(Unavailable),
    /// A step in the lifecycle of a broker.
    Broker(BrokerChange),
    /// The `controller.voters` get or lose their active controller. With ZooKeeper, a broker becomes the controller or
    /// fails as such.
    Controller {
        /// Whether one is active from now on, or why not.
        state: QuorumState,
        /// The voter that is active, or was so last, such as `broker 1`.
        voter: String,
    },
    /// A dedicated voter meets a fatal error in Raft, and exits.
    VoterExit {
        /// Its name, such as `voter 2 in rack b`.
        voter: String,
    },
    /// The ISR changes of the leader `broker` begin or cease to wait for a silent voter that is no longer active.
    OldController {
        /// The leader's `broker.id`.
        broker: i32,
        /// The voter whose address it has kept, such as `broker 1`.
        voter: String,
        /// True if the wait begins, false if it ends.
        waits: bool,
    },
    /// A fault begins. In events.csv, `fault` is its name.
    #[serde(rename = "fault")]
    FaultStarted {
        /// The index of the fault in the scenario.
        #[schemars(with = "String")]
        fault: usize,
        /// The `broker.id`. A role is resolved to the broker that has it.
        broker: Option<i32>,
        /// Everything that this occurrence affects directly.
        #[serde(skip)]
        scope: Scope,
    },
    /// A fault ends.
    FaultEnded {
        /// The index of the fault in the scenario.
        #[schemars(with = "String")]
        fault: usize,
    },
}

/// The controller changed the leader of a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LeaderChange {
    /// The partition whose leader changed.
    pub partition: PartitionIndex,
    /// The former leader; `None` if the partition had none.
    #[serde(rename = "old_leader")]
    pub from: Option<i32>,
    /// The new leader; `None` if the partition goes offline.
    #[serde(rename = "new_leader")]
    pub to: Option<i32>,
    /// The leader epoch after the change.
    pub leader_epoch: i32,
    /// The partition epoch after the change.
    pub partition_epoch: i32,
    /// The new leader's log may lack committed records.
    pub unclean: bool,
    /// What caused the election, if that is known.
    #[schemars(with = "String")]
    pub by: Option<IsrAuthor>,
    /// The user's choice that allowed an unclean election.
    #[serde(skip)]
    pub allowed_by: Option<Allowance>,
    /// Only this defect made the new leader eligible.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    pub defect: Option<Defect>,
}

/// A broker starts or stops acting as the leader of a partition. Two brokers can do so at the same
/// time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LocalRoleChange {
    /// Where the role applies.
    pub partition: PartitionIndex,
    /// The `broker.id`.
    pub broker: i32,
    /// True if it starts, false if it stops.
    pub leads: bool,
    /// The epoch in which it leads, or last led.
    pub leader_epoch: i32,
    /// Its log end offset. A new leader's epoch starts there.
    pub leo: Offset,
    /// The broker does not accept connections yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_starting: bool,
}

/// A step in the lifecycle of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BrokerChange {
    /// The `broker.id`.
    pub broker: i32,
    /// `stopped`, `halted`, `started`, `registration-refused`, `registration-timed-out`, `registered`, `fenced`,
    /// `unfenced`, `shutting-down`, `shutdown-timed-out`, `paused`, `resumed`, `start-failed`, `raft-failed`,
    /// `killed-by-probe`, `killed-after-grace-period` or `restarted-by-supervisor`.
    #[schemars(with = "String")]
    pub kind: BrokerChangeKind,
}

/// Whether the voters have an active controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum QuorumState {
    /// One voter leads a majority.
    Active,
    /// The active voter is stopped, paused, cut off or deposed. The others can replace it.
    Lost,
    /// Too few voters run and reach each other. This lasts until a controller is active again.
    NoMajority,
}

/// A period in which the brokers' state kept a partition from committing, for one reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Unavailable {
    /// The blocked partition.
    pub partition: PartitionIndex,
    /// The start of the period.
    #[serde(rename = "from_ns")]
    #[schemars(with = "u64")]
    pub from: SimTime,
    /// Its exclusive end. A period with another reason can follow immediately.
    #[serde(rename = "until_ns")]
    #[schemars(with = "u64")]
    pub until: SimTime,
    /// What blocked the writes.
    pub reason: Unavailability,
}

/// Why a partition cannot be written with acks=all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Unavailability {
    /// The controller found no replica that may lead.
    NoLeader,
    /// The leader's process has stopped, or has not finished starting.
    LeaderStopped,
    /// The leader's process is frozen.
    LeaderPaused,
    /// No producer reaches the leader's broker over the network.
    LeaderCutOff,
    /// The elected broker has not learned of its election yet, or has failed to become the leader.
    LeaderNotReady,
    /// The leader takes longer than `outage.threshold` to handle a produce request.
    LeaderSlow,
    /// Fewer in-sync replicas than `min.insync.replicas`.
    UnderMinIsr,
    /// A cut between the leader and all producers has ended, but TCP has not retransmitted yet.
    ProducersRetransmit,
    /// The same for the follower with this `broker.id`, for which the high watermark waits.
    FollowerRetransmits(i32),
    /// The high watermark waits for the follower with this `broker.id`, which is stopped, paused,
    /// cut off from the leader, or copying the log that it has just lost.
    WaitsForFollower(i32),
}

/// A log lost its last records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Truncation {
    /// The partition whose log was cut.
    pub partition: PartitionIndex,
    /// The `broker.id`.
    pub broker: i32,
    /// The log end offset before.
    #[serde(rename = "old_leo")]
    pub from: Offset,
    /// The log end offset now.
    #[serde(rename = "new_leo")]
    pub to: Offset,
    /// What removed the records.
    #[schemars(with = "String")]
    pub reason: Removal,
}

/// Why a log lost records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// The replica truncated to follow a leader. The defect is the suspect if that truncation was wrong.
    Truncation(Option<Defect>),
    /// A reassignment removed the replica.
    Reassignment,
    /// A reassignment removed the replica, although it was the whole ISR (KAFKA-14424).
    LastIsrMember,
    /// The records were not flushed when the machine stopped.
    PowerLoss,
    /// The broker got an empty disk.
    DiskLoss,
}

impl Serialize for Removal {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(match self {
            Removal::Truncation(defect) => defect.map_or("follows-leader", Defect::name),
            Removal::Reassignment => "reassignment",
            Removal::LastIsrMember => "last-isr-member",
            Removal::PowerLoss => "power-loss",
            Removal::DiskLoss => "disk-loss",
        })
    }
}

/// The direction of an ISR change. One that removes and adds members is a shrink.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum IsrChangeKind {
    /// Members were removed.
    Shrink,
    /// A replica joined.
    Expand,
}

/// Why a replica left or joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum IsrCause {
    /// It had not been caught up for longer than `replica.lag.time.max.ms`.
    LagTime,
    /// It was more than `replica.lag.max.messages` behind (`max-messages`).
    LagMessages,
    /// A custom ISR rule removed it.
    Rule,
    /// Its fetch met the condition to join.
    Fetch,
    /// The controller made the change without a request from the leader.
    Controller,
}

/// One replica that left or joined in an ISR change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct IsrChangeReplica {
    /// The `broker.id`.
    pub broker: i32,
    /// Why it left or joined.
    pub cause: IsrCause,
    /// Its log end offset in the leader's state.
    pub known_leo: Option<Offset>,
    /// Milliseconds since it was last caught up (with `max-messages`: since its last fetch). `None`
    /// if it never was under this leader.
    #[schemars(with = "Option<i64>")]
    pub since_caught_up_ms: Option<TimeMs>,
}

/// An ISR shrank or expanded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct IsrChange {
    /// The partition whose ISR changed.
    pub partition: PartitionIndex,
    /// The broker that became the leader last.
    #[serde(skip)]
    pub leader: i32,
    /// `shrink` or `expand`.
    pub kind: IsrChangeKind,
    /// The replicas that left, or else those that joined.
    pub replicas: Vec<IsrChangeReplica>,
    /// The broker ids before the change.
    #[schemars(with = "Vec<i32>")]
    pub old_isr: BrokerIds,
    /// The broker ids after the change.
    #[schemars(with = "Vec<i32>")]
    pub new_isr: BrokerIds,
    /// The leader's log end offset.
    pub leo: Offset,
    /// The high watermark after the change.
    #[serde(rename = "hw")]
    pub high_watermark: Offset,
    /// The leader, or the controller's reason for the change.
    #[schemars(with = "String")]
    pub by: IsrAuthor,
}
