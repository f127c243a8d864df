//! The reasons for an episode, a period in which a partition affected clients, with all their wordings.
//!
//! Each reason has a short *label* for tables, such as "leader stopped", and a *clause* for sentences, such as
//! "the leader had stopped". The rules in `reasons.rs` decide which reasons an episode has.

use std::fmt;

use isrlab_sim::event::BrokerChangeKind;
use isrlab_sim::event::Unavailability::{self, *};

use super::BrokerEvent;

/// Why clients were affected.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    /// A state of the brokers blocked commits.
    Obstacle(Unavailability),
    /// The fault with this name overlapped the episode.
    DuringFault(String),
    /// The fault with this name affected a mirror that writes to the partition.
    AfterFault(String),
    /// A resource was at its limit. The text is a clause that names it.
    Full(String),
    /// The producer had used up its `buffer.memory`.
    BufferFull,
    /// The producer waited for metadata.
    NoMetadata,
    /// The follower with this id fetched too slowly, until its leader removed it.
    SlowFollower(i32),
    /// The topic has records that no follower can fetch.
    RecordTooLarge,
    /// The producer's timeout with this name expired.
    Timeout(&'static str),
    /// The voters had lost their active controller.
    ControllerLost,
    /// The fault with this name had stopped the controller.
    NoController(String),
    /// A fault delayed the disk of the leader.
    SlowLeaderDisk,
    /// A fault delayed the disk of the follower with this id.
    SlowFollowerDisk(i32),
    /// The voters had no majority to elect a controller.
    NoMajority,
    /// The same, while fewer than `min.insync.replicas` replicas could have been in sync.
    NoMajorityOrReplicas,
    /// The leader with this id sent an ISR change to a silent controller that was no longer active.
    OldController(i32),
    /// A replica from outside the ISR was elected.
    UncleanElection,
    /// The run's log was cut, so reasons may be missing.
    EventLimit,
    /// A producer needs more requests per second than the round trip to the follower with this id allows.
    RoundTrips(i32),
    /// A producer kept waiting for the leader with this id, which had been replaced.
    OldLeader(i32),
    /// The follower throttle of the broker with this id kept a member of the ISR from fetching.
    Throttled(i32),
    /// The bug with this name kept the leader from changing the ISR.
    IsrRefused(&'static str),
    /// The broker with this id was fenced, although it was running.
    Fenced(i32),
    /// Another partition of the same leader blocked the producer's connection.
    OtherPartition,
    /// The leader refused batches above `max.message.bytes`, and the producer sent them again unchanged.
    BatchTooLarge,
    /// The producer waited for a connection.
    SlowConnect,
    /// The producer ignored the error of a batch that had expired, and then got sequence errors.
    MissedGap,
    /// A consumer got no records.
    ConsumerWaits,
    /// The fault with this name kept a producer from reaching the leader.
    ProducerCutOff(String),
    /// The producers that waited much longer than the others, such as `producer app in rack a`.
    Only(String),
}

impl Reason {
    /// Returns the label for tables, and a clause in the past tense.
    #[expect(clippy::too_many_lines, reason = "one arm for each reason")]
    fn wordings(&self) -> [String; 2] {
        let wordings: [&str; 2] = match self {
            Self::Obstacle(obstacle) => {
                let [label, past, _] = obstacle_wordings(*obstacle);
                return [label, past];
            }
            Self::DuringFault(name) => [
                &format!("during fault {name}"),
                &format!("it happened during fault {name}"),
            ],
            Self::AfterFault(name) => [
                &format!("after fault {name}"),
                &format!("it happened after fault {name}"),
            ],
            Self::Full(state) => [
                &format!("while {state}"),
                &format!("it happened while {state}"),
            ],
            Self::BufferFull => [
                "buffer.memory full",
                "the producer's buffer.memory was full",
            ],
            Self::NoMetadata => ["the producer waited for metadata"; 2],
            Self::SlowFollower(id) => [
                &format!("follower {id} fell behind"),
                &format!("follower {id} fell behind"),
            ],
            Self::RecordTooLarge => ["a record exceeds replica.fetch.max.bytes"; 2],
            Self::Timeout(setting) => [
                &format!("{setting} expired"),
                &format!("the producer's {setting} expired meanwhile"),
            ],
            Self::ControllerLost => [
                "active controller lost",
                "the cluster had lost its active controller",
            ],
            Self::NoController(fault) => [
                &format!("no active controller (fault {fault})"),
                &format!("for most of that time, no controller was active (fault {fault})"),
            ],
            Self::SlowLeaderDisk => ["slow disk of the leader", "the leader's disk was slow"],
            Self::SlowFollowerDisk(id) => [
                &format!("slow disk of follower {id}"),
                &format!("the disk of the follower on broker {id} was slow"),
            ],
            Self::NoMajority => [
                "no controller without a majority of voters",
                "there was no controller, because the voters had no majority",
            ],
            Self::NoMajorityOrReplicas => [
                "no majority of voters, and too few replicas",
                "the voters had no majority, and fewer replicas than min.insync.replicas were available",
            ],
            Self::OldController(id) => [
                &format!("leader {id} waits for the old controller"),
                &format!(
                    "the leader on broker {id} waited for the old controller, whose address it had kept"
                ),
            ],
            Self::UncleanElection => [
                "unclean election",
                "a replica from outside the ISR was elected",
            ],
            Self::EventLimit => ["event limit reached", "not all reasons are known"],
            Self::RoundTrips(id) => [
                &format!("batches queued for round trips to follower {id}"),
                &format!("the batches queued, because each needs a round trip to follower {id}"),
            ],
            Self::OldLeader(id) => [
                &format!("waits for old leader {id}"),
                &format!("the records waited for the old leader on broker {id}"),
            ],
            Self::Throttled(id) => [
                &format!("follower {id} throttled"),
                &format!("the follower throttle of broker {id} held back a member of the ISR"),
            ],
            Self::IsrRefused(bug) => [
                &format!("ISR change refused ({bug})"),
                &format!("the leader could no longer change the ISR ({bug})"),
            ],
            Self::Fenced(id) => [
                &format!("running broker {id} fenced"),
                &format!("broker {id} was fenced, although it was running"),
            ],
            Self::OtherPartition => ["another partition of its leader was blocked"; 2],
            Self::BatchTooLarge => [
                "batches exceeded max.message.bytes",
                "batches exceeded max.message.bytes, and the producer sent them again and again (KAFKA-8350)",
            ],
            Self::SlowConnect => ["the producer waited for a connection"; 2],
            Self::MissedGap => [
                "sequence errors (expired-first-attempt)",
                "the producer ignored the error of an expired batch and then got sequence errors, which is the Kafka bug expired-first-attempt",
            ],
            Self::ConsumerWaits => ["a consumer got no records"; 2],
            Self::ProducerCutOff(fault) => [
                &format!("producer cut off by fault {fault}"),
                &format!("the producer was cut off from the leader by fault {fault}"),
            ],
            Self::Only(producers) => [
                &format!("only {producers}"),
                &format!("only {producers} waited that long"),
            ],
        };
        wordings.map(str::to_owned)
    }

    /// Returns a label that names no broker and no fault; `None` if the reason says only which fault or producer it was.
    pub(super) fn summary(&self) -> Option<String> {
        let text = match self {
            Self::DuringFault(_) | Self::AfterFault(_) | Self::Only(_) => return None,
            Self::Obstacle(LeaderStopped | LeaderPaused) => "no failover yet",
            Self::Obstacle(LeaderCutOff) | Self::ProducerCutOff(_) => {
                "producers cannot reach the leader"
            }
            Self::Obstacle(UnderMinIsr) => "below min ISR",
            Self::Obstacle(WaitsForFollower(_) | FollowerRetransmits(_))
            | Self::SlowFollower(_) => "commits wait for a follower",
            Self::Obstacle(LeaderSlow) | Self::SlowLeaderDisk => "the leader stays slow",
            Self::SlowFollowerDisk(_) => "a slow follower stays in sync",
            Self::OldLeader(_) => "producers wait for the old leader",
            Self::NoController(_) | Self::ControllerLost => "no active controller",
            Self::NoMajority | Self::NoMajorityOrReplicas => "no majority of voters",
            Self::OldController(_) => "the leader waits for the old controller",
            Self::RoundTrips(_) => "batches queue for round trips",
            Self::Throttled(_) => "a follower is throttled",
            Self::Fenced(_) => "a running broker is fenced",
            _ => return Some(self.to_string()),
        };
        Some(text.to_owned())
    }

    /// Returns a clause in lower case and in the past tense. `events` are those of the incident.
    pub(crate) fn clause(&self, events: &[BrokerEvent]) -> String {
        let [_, clause] = self.wordings();
        let (Self::Obstacle(WaitsForFollower(awaited)) | Self::OldLeader(awaited)) = *self else {
            return clause;
        };

        let first = events.iter().find(|event| event.broker == awaited);
        let state = match first.map(|event| event.kind) {
            Some(BrokerChangeKind::Stopped | BrokerChangeKind::ShutdownTimedOut) => {
                ", which had stopped"
            }
            Some(BrokerChangeKind::Paused) => ", which was paused",
            _ => "",
        };
        clause + state
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [label, _] = self.wordings();
        formatter.write_str(&label)
    }
}

/// Returns the label of an obstacle, and its clause in the past and in the present tense.
fn obstacle_wordings(obstacle: Unavailability) -> [String; 3] {
    let wordings: [&str; 3] = match obstacle {
        NoLeader => [
            "no leader",
            "no replica could become the leader",
            "no leader",
        ],
        LeaderStopped => [
            "leader stopped",
            "the leader had stopped",
            "the leader is not running",
        ],
        LeaderPaused => [
            "leader paused",
            "the leader was paused",
            "the leader is paused",
        ],
        LeaderCutOff => [
            "leader cut off",
            "no producer could reach the leader",
            "producers cannot reach the leader",
        ],
        LeaderNotReady => [
            "new leader not ready",
            "the elected broker had not begun to lead",
            "the new leader is not ready yet",
        ],
        LeaderSlow => ["leader slow", "the leader was slow", "the leader is slow"],
        UnderMinIsr => [
            "ISR below min.insync.replicas",
            "the ISR was smaller than min.insync.replicas",
            "the ISR is smaller than min.insync.replicas",
        ],
        ProducersRetransmit => [
            "producers wait for TCP",
            "producers waited for TCP to retransmit",
            "producers wait for TCP to retransmit",
        ],
        FollowerRetransmits(id) => [
            &format!("follower {id} waits for TCP"),
            &format!("broker {id} waited for TCP to retransmit"),
            &format!("broker {id} waits for TCP to retransmit"),
        ],
        WaitsForFollower(id) => [
            &format!("waits for follower {id}"),
            &format!("the leader waited for its follower on broker {id}"),
            &format!("the leader waits for broker {id}"),
        ],
    };
    wordings.map(str::to_owned)
}

/// Describes one phase of an outage, as a clause in lower case and in the present tense.
pub fn describe_outage(obstacle: Option<Unavailability>) -> String {
    match obstacle.map(obstacle_wordings) {
        Some([_, _, present]) => present,
        None => "records are late".to_owned(),
    }
}
