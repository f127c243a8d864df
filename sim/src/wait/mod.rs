//! Why a client or a replica waited.
//!
//! A run's summary says when they waited; `select.rs` turns that into [`Wait`]s without spans.
//! [`Simulation::explain`](crate::Simulation::explain) then repeats the run, and reads what blocks each of them.
//!
//! A wait has the names of its partition, clients and faults, so it can be worded without its cluster.
//! Brokers are given by their `broker.id`.

mod select;

use crate::engine::{SimDuration, SimTime};
use serde::{Deserialize, Serialize};

/// A period in which clients or a replica waited for one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wait {
    /// Who waited, and what the period measures.
    pub kind: WaitKind,
    /// The name of the partition, such as `orders-0`.
    pub partition: String,
    /// The names of the producers or of the consumer. Empty for a replica.
    pub clients: Vec<String>,
    /// The broker of the replica that joined the ISR last; `None` for clients, or if it never joined.
    pub replica: Option<i32>,
    /// The start.
    #[serde(rename = "from_ns")]
    pub from: SimTime,
    /// The end of the wait, or of the run.
    #[serde(rename = "until_ns")]
    pub until: SimTime,
    /// Whether it had not ended when its measurement did.
    pub is_open: bool,
    /// The parts of the period in order, without gaps. Empty until the run was repeated.
    pub spans: Vec<WaitSpan>,
}

/// The subject of a [`Wait`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum WaitKind {
    /// An outage of the partition. The spans follow its oldest waiting record.
    Outage,
    /// The wait of one record.
    Record,
    /// The wait of a record until it failed.
    FailedRecord,
    /// A consumer got no records, although there were new ones.
    Consumer,
    /// A replica was out of sync.
    Replica,
}

/// A part of a [`Wait`] with one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitSpan {
    /// The start.
    #[serde(rename = "from_ns")]
    pub from: SimTime,
    /// The end, at which the next span starts.
    #[serde(rename = "until_ns")]
    pub until: SimTime,
    /// What blocked the subject.
    pub blocker: Blocker,
    /// What ended the span.
    pub end: SpanEnd,
    /// The timer that brought that end about. It can have started before the span.
    pub timer: Option<Timer>,
}

/// What blocks the subject of a [`Wait`] at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocker {
    /// The immediate cause.
    pub cause: WaitCause,
    /// The follower that the leader awaits, or the replica that the partition lacks.
    pub follower: Option<i32>,
    /// For [`WaitCause::NoLeader`] and [`WaitCause::BelowMinIsr`]: what keeps that replica away.
    pub root: Option<WaitCause>,
    /// The other partition that has this cause, and that holds the connection or the producer's buffer.
    pub behind: Option<String>,
    /// The producer in which the records wait, if it is not the only client of the wait.
    pub producer: Option<String>,
    /// The name of the fault behind the cause. It may have ended.
    pub fault: Option<String>,
    /// Why Kafka cannot work around the cause.
    pub no_remedy: Option<NoRemedy>,
}

/// The immediate cause of a wait. `from` and `to` name the two ends of a connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
#[expect(missing_docs, reason = "each variant explains its fields")]
pub enum WaitCause {
    /// The broker has no process.
    Stopped { broker: i32 },
    /// The broker's process does not serve requests yet.
    Starting { broker: i32 },
    /// The controller refuses to register the broker's new process, because the session of the old one is still valid.
    Unregistered { broker: i32 },
    /// The broker has given up its role for a controlled shutdown.
    ShuttingDown { broker: i32 },
    /// The broker's process is frozen.
    Paused { broker: i32 },
    /// The broker has not learned who leads the partition.
    StaleRole { broker: i32 },
    /// The broker runs, but the controller has fenced it.
    Fenced { broker: i32 },
    /// A fault delays the broker's disk.
    SlowDisk { broker: i32 },
    /// The request waits for one of the broker's handler threads, or takes long in it.
    HandlersBusy { broker: i32 },
    /// The leader holds the partition's lock during a write to ZooKeeper that does not return.
    ZookeeperWrite { broker: i32 },

    /// A fault lets no message pass.
    Cut { from: String, to: String },
    /// The cut has ended, but TCP has not sent the dropped packets again.
    Retransmission { from: String, to: String },
    /// A message is held back, or is on a slow link.
    Delayed { from: String, to: String },
    /// A message waits for the bandwidth of this resource.
    Saturated { resource: String },

    /// The controller has found no replica that may lead.
    NoLeader,
    /// The ISR is smaller than `min.insync.replicas`.
    BelowMinIsr,
    /// The leader responds with this error again and again, because of this bug if the run showed one.
    Refused { error: String, bug: Option<String> },
    /// The follower no longer fetches the partition.
    FetcherStalled,
    /// The follower's fetcher backs off.
    FetcherBackoff,
    /// The scenario lists the times of all fetches, and none is due.
    ScriptedFetches,
    /// The replication throttle of this broker holds the follower back.
    Throttled { broker: i32 },
    /// A record is too large for the follower's fetches.
    TooLarge,
    /// The leader holds a fetch until it has enough data, or until the fetch's wait ends.
    FetchDelayed,
    /// The replica copies the records that it lacks.
    CatchingUp,
    /// The replica has caught up, but is not in the ISR yet.
    Joining,

    /// `leader` leads, but the client waits for a response of `old`, or has it in its metadata.
    OldLeader {
        old: i32,
        leader: i32,
        has_request: bool,
    },
    /// `leader` leads, but `old` still acknowledges the records. Nobody will commit them.
    StaleLeader { old: i32, leader: i32 },
    /// The client's metadata names no leader.
    NoMetadata,
    /// The client backs off or lingers for this setting, after this error.
    ClientTimer {
        setting: String,
        error: Option<String>,
    },
    /// The consumer's application does not poll.
    Processing,
    /// The mirror's task is not running.
    MirrorStopped,
    /// No record is on its way. The earlier ones have failed or were lost.
    NoNewRecords,
    /// Nothing blocks, and messages move.
    RoundTrips,
    /// None of the other causes applies.
    #[default]
    Unknown,
}

/// Why Kafka cannot replace a leader, or change an ISR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
#[expect(missing_docs, reason = "each variant explains its fields")]
pub enum NoRemedy {
    /// No controller is active, because of this fault.
    NoController { fault: Option<String> },
    /// The voters have no majority, because of this fault.
    NoMajority { fault: Option<String> },
    /// The leader has sent its ISR change to a silent controller that is no longer active.
    OldController,
    /// The leader's ISR change has no response.
    IsrChangeUnanswered,
    /// The leader's latest ISR change was refused, because of this bug if the run showed one.
    IsrChangeRefused { bug: Option<String> },
}

/// The event that ended a [`WaitSpan`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
#[expect(missing_docs, reason = "each variant explains its fields")]
pub enum SpanEnd {
    /// The client's [timer](WaitSpan::timer) expired.
    Timeout,
    /// The controller fenced this broker.
    Fenced { broker: i32 },
    /// The controller made this broker the leader, for another reason.
    Elected { broker: i32 },
    /// This broker left the ISR, without a fencing.
    LeftIsr { broker: i32 },
    /// This broker joined the ISR.
    JoinedIsr { broker: i32 },
    /// The span's fault ended.
    FaultEnded,
    /// TCP sent the dropped packets again.
    Retransmitted,
    /// An attempt of the producer failed with this error.
    Response { error: String },
    /// The client got newer metadata.
    Metadata,
    /// The subject made progress, or another cause took over.
    #[default]
    Progress,
    /// The wait is [open](Wait::is_open).
    RunEnded,
}

/// A timeout or backoff that has expired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timer {
    /// The name of its setting.
    pub setting: String,
    /// The client that has the setting, such as `producer.app`; `None` for a setting of the cluster.
    pub client: Option<String>,
    /// The value of the setting.
    pub length_ns: u64,
    /// When it began to run.
    #[serde(rename = "since_ns")]
    pub since: SimTime,
}

impl WaitSpan {
    /// Returns the time from its start to its end.
    pub fn length(&self) -> SimDuration {
        self.until - self.from
    }
}

impl Wait {
    /// Returns the time from its start to its end.
    pub fn length(&self) -> SimDuration {
        self.until - self.from
    }

    /// Returns the last span whose timer ran for over half of the wait, and expired in its last quarter.
    ///
    /// Timers overlap, so a shorter one need not cost anything: another timer may end the wait at the same time anyway.
    pub fn blamed(&self) -> Option<(&WaitSpan, &Timer)> {
        let timed = self
            .spans
            .iter()
            .filter_map(|span| Some((span, span.timer.as_ref()?)));
        timed.rev().find(|(span, timer)| {
            (span.until - timer.since.max(self.from)) * 2 > self.length()
                && (self.until - span.until) * 4 < self.length()
                && !self.is_open
        })
    }
}
