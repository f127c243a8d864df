//! Parses the log lines of Kafka 0.8 to 4.x about ISRs, leaders and broker failures.
//!
//! A line may have any prefix from a container or log collector. To add a kind of line, add a row to
//! [`KINDS`] and a function that parses it.

use super::scan::{Ids, after, between, id_after, ids, number, partition};

/// The fact that a log line reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The leader changes the ISR. From Kafka 2.7 on this is only a proposal (KIP-497).
    Change {
        from: Ids,
        to: Ids,
        high_watermark: Option<i64>,
        end_offset: Option<i64>,
        out_of_sync: Vec<OutOfSync>,
    },
    /// The ISR after a committed change.
    Isr {
        isr: Ids,
        /// Whether the line says that the ISR is smaller than `min.insync.replicas`.
        under_min: bool,
    },
    /// The leader's proposal was rejected. The reason is Kafka's name for the error, or
    /// empty: another controller or leader had changed the partition.
    Refused {
        reason: String,
    },
    /// A controller or a broker reports the leader and the ISR. Without an epoch, the epoch rises by 1.
    /// `before` is the former leader, if the line has it.
    Leader {
        leader: Option<i32>,
        epoch: Option<i32>,
        isr: Option<Ids>,
        before: Option<i32>,
    },
    Broker(BrokerEvent),
    /// A log lost records below its high watermark, or the broker stopped to prevent that.
    Truncated,
    /// A follower cannot fetch a record that is larger than `replica.fetch.max.bytes`.
    TooLarge,
}

/// A change in the life cycle of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerEvent {
    /// Its session with the controller or ZooKeeper expired.
    Fenced,
    /// It was unfenced, or registered in ZooKeeper again.
    Returned,
    /// It began a controlled shutdown.
    ShutsDown,
    /// Its process was started again.
    Restarted,
}

impl Event {
    /// The leader's view of a follower that it removed.
    pub fn out_of_sync(&self, broker: i32) -> Option<OutOfSync> {
        match self {
            Event::Change { out_of_sync, .. } => out_of_sync
                .iter()
                .copied()
                .find(|replica| replica.broker == broker),
            _ => None,
        }
    }

    /// The leader's high watermark and log end offset at a change.
    pub fn offsets(&self) -> (Option<i64>, Option<i64>) {
        match self {
            Event::Change {
                high_watermark,
                end_offset,
                ..
            } => (*high_watermark, *end_offset),
            _ => (None, None),
        }
    }
}

/// A follower that the leader removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutOfSync {
    pub broker: i32,
    pub end_offset: Option<i64>,
    /// Milliseconds since 1970; 0: it has never caught up with this leader.
    pub caught_up_at: Option<i64>,
}

/// An event with its subject. One line can have several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    pub event: Event,
    /// The topic and the partition number; `None` for an event of a whole broker.
    pub partition: Option<(String, u32)>,
    /// The leader for an ISR change, and the affected broker for a [`BrokerEvent`]. Otherwise the
    /// broker that wrote the line. `None` if the line names no such broker.
    pub broker: Option<i32>,
}

/// Returns `None` if the line is malformed, and an empty list if it is irrelevant.
type Parser = fn(&str) -> Option<Vec<Observation>>;

/// The marker text of each kind of line, and its parser. The first matching row wins. Some markers
/// omit their first letter, so that they match it in upper and lower case.
pub const KINDS: [(&str, Parser); 26] = [
    ("Shrinking ISR", change),
    ("Expanding ISR", change),
    ("ISR updated", isr_updated),
    ("skip updating ISR", stale),
    ("Failed to alter partition", refused),
    ("Failed to update ISR", refused),
    ("Rejecting AlterPartition", rejected),
    (" starts at leader epoch ", role_change),
    (" with state LeaderAndIsr(", zookeeper_election),
    ("ew leader and ISR ", zookeeper_election),
    ("LeaderAndIsr request (Leader:", leader_and_isr_request),
    (" has altered ISR for ", isr_altered),
    ("artition change for ", partition_change),
    ("because its session has timed out", fenced),
    ("to unfence has been granted", returned),
    ("to shut down has been granted", shuts_down),
    ("Shutting down broker ", shuts_down),
    (" been granted a controlled shutdown", shuts_down),
    ("ing controlled shutdown", begins_to_shut_down),
    ("Registering a new incarnation of broker ", restarted),
    ("ewly added brokers: ", brokers),
    ("Truncating ", truncated),
    ("log truncation is not allowed", truncated),
    (
        "a message that is greater than replica.fetch.max.bytes",
        too_large,
    ),
    ("\"type\":\"PARTITION_", record),
    // The time of the records that follow, in a dump of the metadata log.
    ("CreateTime: ", |_| Some(Vec::new())),
];

/// The partition and the leader that a line of `kafka.cluster.Partition` begins with.
fn partition_and_leader(line: &str) -> Option<((String, u32), i32)> {
    if let Some(rest) = after(line, "[Partition ") {
        let (name, rest) = rest.split_once(" broker=")?;
        return Some((partition(name)?, number(rest)? as i32));
    }
    let (name, rest) = after(line, "Partition [")?.split_once("] on broker ")?;
    Some((partition(name)?, number(rest)? as i32))
}

/// Returns the result of a parser for a line with a single observation.
fn one(
    event: Event,
    partition: Option<(String, u32)>,
    broker: Option<i32>,
) -> Option<Vec<Observation>> {
    Some(vec![Observation {
        event,
        partition,
        broker,
    }])
}

/// A leader shrinks or expands an ISR.
fn change(line: &str) -> Option<Vec<Observation>> {
    let (name, leader) = partition_and_leader(line)?;
    let rest = after(line, "ing ISR ")?;
    let (from, rest) = ids(after(rest, "from ")?)?;
    let (to, rest) = ids(rest.strip_prefix(" to ")?)?;
    let offset = |name: &str, text: &str| {
        after(text, name)
            .and_then(number)
            .filter(|&offset| offset >= 0)
    };
    let out_of_sync = rest.split("(brokerId: ").skip(1).filter_map(|replica| {
        Some(OutOfSync {
            broker: number(replica)? as i32,
            end_offset: offset("endOffset: ", replica),
            caught_up_at: after(replica, "lastCaughtUpTimeMs: ").and_then(number),
        })
    });
    let event = Event::Change {
        high_watermark: offset("highWatermark: ", rest),
        end_offset: offset("endOffset: ", rest),
        out_of_sync: out_of_sync.collect(),
        from,
        to,
    };
    one(event, Some(name), Some(leader))
}

fn isr_updated(line: &str) -> Option<Vec<Observation>> {
    let (name, leader) = partition_and_leader(line)?;
    let (isr, rest) = ids(after(after(line, "ISR updated")?, "to ")?)?;
    after(rest, "ersion updated to ")?;
    one(
        Event::Isr {
            isr,
            under_min: rest.contains("under-min-isr"),
        },
        Some(name),
        Some(leader),
    )
}

/// A leader skips an ISR update, because its cached ZooKeeper version is stale.
fn stale(line: &str) -> Option<Vec<Observation>> {
    let (name, leader) = partition_and_leader(line)?;
    one(
        Event::Refused {
            reason: String::new(),
        },
        Some(name),
        Some(leader),
    )
}

/// A leader reports that its ISR change failed.
fn refused(line: &str) -> Option<Vec<Observation>> {
    let (name, leader) = partition_and_leader(line)?;
    let rest = after(line, "Failed to ")?;
    // Kafka's names for errors are the only words in capitals with an underscore.
    let is_error = |word: &&str| {
        word.contains('_') && word.chars().all(|c| c.is_ascii_uppercase() || c == '_')
    };
    let reason = rest
        .split(|c: char| !c.is_ascii_alphabetic() && c != '_')
        .find(is_error);
    one(
        Event::Refused {
            reason: reason.unwrap_or("an error").to_owned(),
        },
        Some(name),
        Some(leader),
    )
}

/// A controller reports that it rejected an ISR change.
fn rejected(line: &str) -> Option<Vec<Observation>> {
    let rest = after(line, "from node ")?;
    let leader = number(rest)? as i32;
    let name = partition(after(rest, " for ")?.split(' ').next()?)?;
    let reason = if rest.contains("ineligible replicas") {
        "INELIGIBLE_REPLICA"
    } else {
        "an error"
    };
    one(
        Event::Refused {
            reason: reason.to_owned(),
        },
        Some(name),
        Some(leader),
    )
}

/// A broker becomes leader or follower.
fn role_change(line: &str) -> Option<Vec<Observation>> {
    let epoch = Some(id_after(line, "starts at leader epoch ")?);
    let broker = id_after(line, "[Broker id=");
    let name = |role: &str| partition(after(line, role)?.split(' ').next()?);
    if let Some(name) = name("] Follower ") {
        let leader = id_after(line, "Current leader is ");
        let leader = leader.filter(|&id| id >= 0);
        return one(
            Event::Leader {
                leader,
                epoch,
                isr: None,
                before: None,
            },
            Some(name),
            broker,
        );
    }
    let isr = Some(ids(after(line, " ISR ")?)?.0);
    let before = id_after(line, "Previous leader Some(").filter(|&id| id >= 0);
    one(
        Event::Leader {
            leader: broker,
            epoch,
            isr,
            before,
        },
        Some(name("Leader ")?),
        broker,
    )
}

/// A controller with ZooKeeper has chosen a leader and an ISR.
fn zookeeper_election(line: &str) -> Option<Vec<Observation>> {
    let name = match after(line, " partition [") {
        Some(name) => partition(name.split(']').next()?)?,
        None => partition(after(line, " partition ")?.split([' ', '.']).next()?)?,
    };
    let (leader, epoch, isr) = if line.contains("{\"leader\":") {
        ("\"leader\":", "\"leader_epoch\":", "\"isr\":")
    } else {
        ("(leader=", "leaderEpoch=", "isr=")
    };
    let field = |name: &str| id_after(line, name);
    let event = Event::Leader {
        leader: field(leader).filter(|&id| id >= 0),
        epoch: Some(field(epoch)?),
        isr: Some(ids(after(line, isr)?)?.0),
        before: None,
    };
    one(event, Some(name), None)
}

/// A `LeaderAndIsr` request, as Kafka 0.8 to 1.x logs it.
fn leader_and_isr_request(line: &str) -> Option<Vec<Observation>> {
    let rest = after(line, "(Leader:")?;
    let leader = number(rest).map(|id| id as i32).filter(|&id| id >= 0);
    let event = Event::Leader {
        leader,
        epoch: Some(id_after(rest, "LeaderEpoch:")?),
        isr: Some(ids(after(rest, "ISR:")?)?.0),
        before: None,
    };
    let name = after(rest, "for partition ")?;
    let name = name
        .strip_prefix('[')
        .map_or(name.split(' ').next()?, |name| {
            name.split(']').next().unwrap_or("")
        });
    one(event, Some(partition(name)?), None)
}

/// A KRaft controller at DEBUG accepts the proposal of a leader: `t-0 to [1, 2].`, from 4.x on
/// `t-0. isr: [1] -> [1, 2], …`.
fn isr_altered(line: &str) -> Option<Vec<Observation>> {
    let (name, isr) = after(line, " has altered ISR for ")?.split_once(' ')?;
    let isr = isr.strip_prefix("to ").or_else(|| after(isr, "-> "))?;
    let leader = number(after(line, "Node ")?)? as i32;
    let name = partition(name.trim_end_matches('.'))?;
    one(
        Event::Isr {
            isr: ids(isr)?.0,
            under_min: false,
        },
        Some(name),
        Some(leader),
    )
}

/// A KRaft controller at DEBUG: `isr: [1, 2] -> [1], leader: 2 -> 1, leaderEpoch: 0 -> 1, …`.
fn partition_change(line: &str) -> Option<Vec<Observation>> {
    // This line repeats the change, with the topic id instead of the name.
    if line.contains("Replayed partition change ") {
        return Some(Vec::new());
    }
    let name = partition(after(line, "artition change for ")?.split(' ').next()?)?;
    let new = |field: &str| after(after(line, field)?, "-> ");
    let isr = match new(" isr: ") {
        Some(isr) => Some(ids(isr)?.0),
        None => None,
    };
    let id = |field: &str| new(field).and_then(number).map(|value| value as i32);
    match (id(" leader: "), id(" leaderEpoch: ")) {
        (leader, epoch @ Some(_)) if line.contains(" leader: ") => {
            let event = Event::Leader {
                leader: leader.filter(|&id| id >= 0),
                epoch,
                isr,
                before: None,
            };
            one(event, Some(name), None)
        }
        _ => match isr {
            Some(isr) => one(
                Event::Isr {
                    isr,
                    under_min: false,
                },
                Some(name),
                None,
            ),
            None => Some(Vec::new()),
        },
    }
}

/// A record of the metadata log, as Kafka's tools print it. It has the topic's id, not its name.
fn record(line: &str) -> Option<Vec<Observation>> {
    let id = |name: &str| id_after(line, name);
    let number = u32::try_from(id("\"partitionId\":")?).ok()?;
    let topic = between(line, "\"topicId\":\"", "\"")?.to_owned();
    let isr = match after(line, "\"isr\":") {
        Some(isr) => Some(ids(isr)?.0),
        None => None,
    };
    let event = match (id("\"leader\":").filter(|&leader| leader >= -1), isr) {
        (Some(leader), isr) => {
            let leader = Some(leader).filter(|&id| id >= 0);
            Event::Leader {
                leader,
                epoch: id("\"leaderEpoch\":"),
                isr,
                before: None,
            }
        }
        (None, Some(isr)) => Event::Isr {
            isr,
            under_min: false,
        },
        (None, None) => return Some(Vec::new()),
    };
    one(event, Some((topic, number)), None)
}

fn broker(event: BrokerEvent, id: &str) -> Option<Vec<Observation>> {
    one(Event::Broker(event), None, Some(number(id)? as i32))
}

fn fenced(line: &str) -> Option<Vec<Observation>> {
    broker(BrokerEvent::Fenced, after(line, "Fencing broker ")?)
}

fn returned(line: &str) -> Option<Vec<Observation>> {
    broker(BrokerEvent::Returned, after(line, "request from broker ")?)
}

fn shuts_down(line: &str) -> Option<Vec<Observation>> {
    let marks = [
        "request from broker ",
        "Shutting down broker ",
        "nfenced broker ",
    ];
    broker(
        BrokerEvent::ShutsDown,
        marks.iter().find_map(|mark| after(line, mark))?,
    )
}

/// The broker's own log: `[Kafka Server 2], Starting …`, `[KafkaServer id=2] Starting …`,
/// `[BrokerLifecycleManager id=2] …`.
fn begins_to_shut_down(line: &str) -> Option<Vec<Observation>> {
    let id = after(line, " id=").or_else(|| after(line, "[Kafka Server "));
    Some(
        id.and_then(|id| broker(BrokerEvent::ShutsDown, id))
            .unwrap_or_default(),
    )
}

fn restarted(line: &str) -> Option<Vec<Observation>> {
    broker(
        BrokerEvent::Restarted,
        after(line, "new incarnation of broker ")?,
    )
}

/// A ZooKeeper-based controller lists the brokers whose sessions ended or began.
fn brokers(line: &str) -> Option<Vec<Observation>> {
    let list = |from: &str, to: &str| {
        ids(between(line, from, to)?.trim_end_matches(' ')).map(|(ids, _)| ids)
    };
    let observations = |ids: Option<Ids>, event: BrokerEvent| {
        let observation = move |id| Observation {
            event: Event::Broker(event),
            partition: None,
            broker: Some(id),
        };
        ids.into_iter().flatten().map(observation)
    };
    let deleted = list("deleted brokers: ", ", ");
    let added = list("added brokers: ", ", ");
    Some(
        observations(deleted, BrokerEvent::Fenced)
            .chain(observations(added, BrokerEvent::Returned))
            .collect(),
    )
}

fn truncated(line: &str) -> Option<Vec<Observation>> {
    let broker = id_after(line, "replicaId=");
    if !line.contains("below high watermark") && !line.contains("truncation is not allowed") {
        return Some(Vec::new());
    }
    let name = after(line, "for partition ").or_else(|| after(line, "Truncating "))?;
    let name = name
        .trim_start_matches('[')
        .split([' ', ']'])
        .next()?
        .trim_end_matches(',');
    one(Event::Truncated, Some(partition(name)?), broker)
}

fn too_large(line: &str) -> Option<Vec<Observation>> {
    let name = after(line, "for partition ").map(|name| name.trim_start_matches('['));
    let name =
        name.and_then(|name| partition(name.split([' ', ']']).next()?.trim_end_matches('.')));
    one(Event::TooLarge, name, id_after(line, "replicaId="))
}
