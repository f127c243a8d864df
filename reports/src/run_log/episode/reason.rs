//! The reasons for an episode, a period in which a partition affected clients, with all their wordings.
//!
//! Each reason has a short *label* for tables, such as "leader stopped", and a *clause* for sentences, such as
//! "the leader had stopped". The rules in `reasons.rs` decide which reasons an episode has.

use std::fmt;

use isrlab_sim::event::{BrokerChangeKind, Unavailability};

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
    /// A resource was at its limit, but for much less time than the episode took.
    BrieflyFull(String),
    /// The producer had used up its `buffer.memory`.
    BufferFull,
    /// The producer waited for metadata.
    NoMetadata,
    /// The follower with this id fetched too slowly, until its leader removed it.
    SlowFollower(i32),
    /// A producer needs more requests per second than the round trip to the follower with this id allows.
    RoundTrips(i32),
    /// The topic has records that no follower can fetch.
    RecordTooLarge,
    /// The producer's timeout with this name expired.
    Timeout(&'static str),
    /// The voters had lost their active controller.
    ControllerLost,
    /// The voters had no majority to elect a controller.
    NoMajority,
    /// A replica from outside the ISR was elected.
    UncleanElection,
    /// The run's log was cut, so reasons may be missing.
    EventLimit,
    /// A producer kept waiting for a leader that had been replaced.
    OldLeader,
    /// Another partition of the same leader blocked the producer's connection.
    OtherPartition,
    /// The leader refused batches above `max.message.bytes`.
    BatchTooLarge,
    /// The producer waited for a connection.
    SlowConnect,
    /// The producer ignored the error of a batch that had expired, and then got sequence errors.
    MissedGap,
    /// A consumer got no records.
    ConsumerWaits,
    /// No rule explains a long wait.
    Unknown,
    /// The high watermark waited for the follower with this id, although it was not in the ISR.
    OutsideIsr(i32),
    /// The fault with this name kept a producer from reaching the leader.
    ProducerCutOff(String),
    /// The producers that waited much longer than the others, such as `producer app in rack a`.
    Only(String),
}

/// The place of a reason in an explanation, from first to last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    /// A fault of the scenario.
    Fault,
    /// Something that clients waited for.
    Wait,
    /// An event at one moment, or a remark.
    Incidental,
    /// The producers that waited.
    Clients,
}

impl Reason {
    pub(crate) fn role(&self) -> Role {
        match self {
            Self::DuringFault(_) | Self::AfterFault(_) => Role::Fault,
            Self::Timeout(_) | Self::UncleanElection | Self::EventLimit => Role::Incidental,
            Self::Only(_) => Role::Clients,
            _ => Role::Wait,
        }
    }

    /// Returns the label for tables, and a clause in the past tense.
    fn wordings(&self) -> Wordings {
        let [label, clause]: [&str; 2] = match self {
            Self::Obstacle(obstacle) => {
                let ObstacleWordings { label, past, .. } = obstacle_wordings(*obstacle);
                return Wordings {
                    label,
                    clause: past,
                };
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
            Self::BrieflyFull(state) => [
                &format!("only partly while {state}"),
                &format!("it happened only partly while {state}"),
            ],
            Self::BufferFull => [
                "buffer.memory full",
                "the producer's buffer.memory was full",
            ],
            Self::NoMetadata => [
                "producer waited for metadata",
                "the producer waited for metadata",
            ],
            Self::SlowFollower(id) => [
                &format!("follower {id} fell behind"),
                &format!("follower {id} fell behind"),
            ],
            Self::RoundTrips(id) => [
                &format!("batches queued for round trips to follower {id}"),
                &format!("the batches queued, because each needs a round trip to follower {id}"),
            ],
            Self::RecordTooLarge => ["a record exceeds replica.fetch.max.bytes"; 2],
            Self::Timeout(setting) => [
                &format!("{setting} expired"),
                &format!("the producer's {setting} expired meanwhile"),
            ],
            Self::ControllerLost => [
                "active controller lost",
                "the voters had lost their active controller",
            ],
            Self::NoMajority => [
                "no controller without a majority of voters",
                "there was no controller, because the voters had no majority",
            ],
            Self::UncleanElection => [
                "unclean election",
                "a replica from outside the ISR was elected",
            ],
            Self::EventLimit => ["event limit reached", "not all reasons are known"],
            Self::OldLeader => [
                "records waited for the old leader",
                "the records waited for the old leader",
            ],
            Self::OtherPartition => ["another partition of its leader was blocked"; 2],
            Self::BatchTooLarge => ["batches exceeded max.message.bytes"; 2],
            Self::SlowConnect => [
                "producer waited for a connection",
                "the producer waited for a connection",
            ],
            Self::MissedGap => [
                "sequence errors (expired-first-attempt)",
                "the producer ignored the error of an expired batch and then got sequence errors, which is the Kafka bug expired-first-attempt",
            ],
            Self::ConsumerWaits => ["a consumer got no records", "a consumer got no records"],
            Self::OutsideIsr(id) => [
                &format!("waits for follower {id} outside the ISR"),
                &format!("the leader waited for a follower outside the ISR, on broker {id}"),
            ],
            Self::ProducerCutOff(fault) => [
                &format!("producer cut off by fault {fault}"),
                &format!("the producer was cut off from the leader by fault {fault}"),
            ],
            Self::Only(producers) => [
                &format!("only {producers}"),
                &format!("only {producers} waited that long"),
            ],
            Self::Unknown => ["reason unknown", "not all reasons are known"],
        };

        Wordings {
            label: label.to_owned(),
            clause: clause.to_owned(),
        }
    }

    /// Returns the id of the follower that the leader waited for.
    pub(crate) fn follower(&self) -> Option<i32> {
        match self {
            Self::Obstacle(Unavailability::WaitsForFollower(id)) | Self::OutsideIsr(id) => {
                Some(*id)
            }
            _ => None,
        }
    }

    /// Returns a clause in lower case and in the past tense. `events` are those of the incident.
    pub(crate) fn clause(&self, events: &[BrokerEvent]) -> String {
        let clause = self.wordings().clause;
        let first = events
            .iter()
            .find(|event| Some(event.broker) == self.follower());

        let state_of_follower = match first.map(|event| event.kind) {
            Some(BrokerChangeKind::Stopped | BrokerChangeKind::ShutdownTimedOut) => {
                ", which had stopped"
            }
            Some(BrokerChangeKind::Paused) => ", which was paused",
            _ => "",
        };
        clause + state_of_follower
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.wordings().label)
    }
}

/// The label of a reason, and its clause in the past tense.
struct Wordings {
    label: String,
    clause: String,
}

/// The label of an obstacle, and its clause in two tenses.
struct ObstacleWordings {
    label: String,
    past: String,
    present: String,
}

fn obstacle_wordings(obstacle: Unavailability) -> ObstacleWordings {
    let [label, past, present]: [&str; 3] = match obstacle {
        Unavailability::NoLeader => [
            "no leader",
            "no replica could become the leader",
            "no leader",
        ],
        Unavailability::LeaderStopped => [
            "leader stopped",
            "the leader had stopped",
            "the leader is not running",
        ],
        Unavailability::LeaderPaused => [
            "leader paused",
            "the leader was paused",
            "the leader is paused",
        ],
        Unavailability::LeaderCutOff => [
            "leader cut off",
            "no producer could reach the leader",
            "producers cannot reach the leader",
        ],
        Unavailability::LeaderNotReady => [
            "new leader not ready",
            "the new leader did not know of its election yet",
            "the new leader is not ready yet",
        ],
        Unavailability::LeaderSlow => ["leader slow", "the leader was slow", "the leader is slow"],
        Unavailability::UnderMinIsr => [
            "ISR below min.insync.replicas",
            "the ISR was smaller than min.insync.replicas",
            "the ISR is smaller than min.insync.replicas",
        ],
        Unavailability::ProducersRetransmit => [
            "producers wait for TCP",
            "producers waited for TCP to retransmit",
            "producers wait for TCP to retransmit",
        ],
        Unavailability::FollowerRetransmits(id) => [
            &format!("follower {id} waits for TCP"),
            &format!("broker {id} waited for TCP to retransmit"),
            &format!("broker {id} waits for TCP to retransmit"),
        ],
        Unavailability::WaitsForFollower(id) => [
            &format!("waits for follower {id}"),
            &format!("the leader waited for its follower on broker {id}"),
            &format!("the leader waits for broker {id}"),
        ],
    };

    ObstacleWordings {
        label: label.to_owned(),
        past: past.to_owned(),
        present: present.to_owned(),
    }
}

/// Describes one phase of an outage, as a clause in lower case and in the present tense.
pub fn describe_outage(obstacle: Option<Unavailability>) -> String {
    match obstacle {
        Some(obstacle) => obstacle_wordings(obstacle).present,
        None => "records are late".to_owned(),
    }
}
