//! Parses the log lines of Kafka 0.8 to 4.x about ISRs, leaders, truncations and brokers.
//!
//! A line may have any prefix from a container or log collector. The table in `pattern.rs` chooses the
//! parser. A parser returns `None` if the line is malformed, and an empty list if it has no event.
//!
//! A *mark* is the fixed text before a value, such as `leaderEpoch=`. Versions differ in their wording, so a value can
//! have several marks. Some marks omit the start of a word: `ing ISR ` matches "Shrinking ISR" and "Expanding ISR".

use std::collections::BTreeSet;

use isrlab_protocol::node::BrokerChangeKind;
use itertools::Itertools;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::scan::{Ids, Name, after, between, id_after, ids, number, number_after, partition};

/// Kafka's id for the leader of an offline partition.
pub const NO_LEADER: i32 = -1;

/// The fact that a log line states.
#[derive(Clone, Debug)]
pub(crate) enum LogEvent {
    Proposal(Name, LoggedProposal),
    /// The last proposal of this leader failed.
    Refusal(Name, i32),
    /// The periodic check for lagging followers ended with an exception. The line names no broker and no partition.
    IsrCheckFailed,
    State(Name, State),
    Truncation(Name, TruncationLine),
    /// A follower begins to fetch the partition from the broker with this id.
    FetchesFrom(Name, i32),
    /// A broker learns from a ZooKeeper controller that the partition has no leader.
    LeaderUnavailable(Name),
    /// The broker with this id starts, stops, or is fenced or unfenced.
    Broker(i32, BrokerChangeKind),
    /// Like [`Self::Broker`], for the broker that wrote the file. The line does not name it.
    Writer(BrokerChangeKind),
    /// The version of Kafka, such as `3.9.1`.
    Version(String),
    /// A voter, and the active controller that it knows, or [`NO_LEADER`].
    QuorumLeader(i32, i32),
    /// A node of the quorum, and the leader that it follows or becomes; [`NO_LEADER`] if it resigns as the leader.
    RaftLeader(i32, i32),
    /// An election of this voter has ended without a majority.
    NoMajority(i32),
    /// An operation of the controller, and the number of partitions that it changes.
    BulkChange(String, u32),
    /// The controller begins or completes the deletion of a topic.
    Deletion {
        topic: String,
        topic_id: Option<String>,
        is_complete: bool,
    },
}

impl LogEvent {
    /// Returns a number that is usually lower for a cause than for its effect. It orders the events of several logs
    /// whose times are the same whole second.
    pub(crate) fn stage(&self) -> u8 {
        use BrokerChangeKind::{Fenced, Registered, Stopped, Unfenced};

        match self {
            LogEvent::Broker(_, Registered) => 1,
            LogEvent::Broker(_, Fenced | Unfenced) | LogEvent::Proposal(..) => 2,
            LogEvent::State(_, state) if state.author == Author::Controller => 3,
            LogEvent::State(..) | LogEvent::Refusal(..) => 4,
            LogEvent::Truncation(..) | LogEvent::FetchesFrom(..) => 5,
            LogEvent::Broker(_, Stopped) => 6,
            _ => 0,
        }
    }
}

/// A leader begins to change the ISR.
#[derive(Clone, Debug)]
pub(crate) struct LoggedProposal {
    pub leader: i32,
    pub from: Ids,
    pub to: Ids,
    pub offsets: Offsets,
    /// Whether only versions in which the leader writes to ZooKeeper itself have this wording.
    pub is_direct: bool,
}

/// The offsets that a leader logs with a removal, from Kafka 2.2 on.
#[derive(Clone, Debug, Default)]
pub struct Offsets {
    /// The leader's high watermark; `None` if it is not logged.
    pub high_watermark: Option<i64>,
    /// The leader's log end offset; `None` if it is not logged.
    pub leo: Option<i64>,
    /// The broker id and the log end offset of each removed follower.
    pub followers: Vec<(i32, i64)>,
}

/// The node that changed an ISR.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Author {
    /// The partition's leader, because a follower fell behind or caught up.
    Leader,
    /// The controller, for example when it fences a broker.
    Controller,
    /// A line shows the new ISR, but not its author. The change may be older than that line.
    #[default]
    Unknown,
}

/// The committed state of a partition. A field is `None` if the line does not have it.
#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    pub topic_id: Option<String>,
    pub replicas: Option<Ids>,
    pub isr: Option<Ids>,
    pub old_isr: Option<Ids>,
    pub leader: Option<i32>,
    pub old_leader: Option<i32>,
    pub leader_epoch: Option<i32>,
    pub partition_epoch: Option<i32>,
    pub author: Author,
    /// The writer, if the line says that it becomes leader or follower.
    pub role: Option<LoggedRoleChange>,
    /// Whether a ZooKeeper controller creates the partition.
    pub is_created: bool,
    /// Whether a ZooKeeper controller replaces a leader that is gone.
    pub is_failover: bool,
    /// Whether Kafka calls the election unclean.
    pub is_unclean: bool,
    /// Whether the new leader was an eligible leader replica (KIP-966), and not in the ISR.
    pub is_from_elr: bool,
}

/// A broker that becomes leader or follower.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoggedRoleChange {
    pub broker: i32,
    /// The broker's log end offset at that time.
    pub leo: i64,
}

/// The condition under which Kafka logs a line about a truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Logged {
    /// The line also appears if the log already ends at the target offset.
    Routinely,
    /// The line shows that records are removed.
    OnRemoval,
}

/// One of the lines that a broker logs for a truncation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TruncationLine {
    pub broker: Option<i32>,
    /// The log end offset before the truncation.
    pub from: Option<i64>,
    /// The log end offset after the truncation.
    pub to: i64,
    pub high_watermark: Option<i64>,
    pub logged: Logged,
}

/// Parses the text after the first of `marks` at which `parse` succeeds.
fn field<T>(line: &str, marks: &[&str], parse: impl Fn(&str) -> Option<T>) -> Option<T> {
    marks.iter().find_map(|mark| parse(after(line, mark)?))
}

/// Parses the id or epoch at the start of `text`.
fn id(text: &str) -> Option<i32> {
    id_after(text, "")
}

/// Parses the list of broker ids at the start of `text`.
fn list(text: &str) -> Option<Ids> {
    ids(text).map(|(brokers, _)| brokers)
}

/// Parses the offset after `mark`. Returns `None` for -1, which Kafka logs for an unknown offset.
fn offset(line: &str, mark: &str) -> Option<i64> {
    number_after(line, mark).filter(|&offset| offset >= 0)
}

fn topic_id(line: &str) -> Option<String> {
    let marks = ["topic id Some(", "topic id Optional[", "topic ID "];
    field(line, &marks, |text| {
        text.split([' ', ')', ']', ':']).next().map(str::to_owned)
    })
}

/// The marks before the id of the broker that wrote a line.
pub(crate) const WRITER_MARKS: [&str; 9] = [
    " broker=",
    "[ReplicaFetcher replicaId=",
    "[Broker id=",
    "Manager on broker ",
    "Manager on Broker ",
    "[BrokerLifecycleManager id=",
    "[KafkaServer id=",
    "[BrokerServer id=",
    "[Kafka Server ",
];

/// Returns the broker that wrote a line, if its prefix names one.
pub(crate) fn writer(line: &str) -> Option<i32> {
    field(line, &WRITER_MARKS, id).or_else(|| partition_and_leader(line).map(|(_, leader)| leader))
}

/// Returns the partition and the broker that a line of `kafka.cluster.Partition` begins with.
fn partition_and_leader(line: &str) -> Option<(Name, i32)> {
    let (name, broker) = match after(line, "[Partition ") {
        Some(rest) => rest.split_once(" broker=")?,
        None => after(line, "Partition [")?.split_once("] on broker ")?,
    };
    Some((partition(name)?, id(broker)?))
}

/// Returns the partition that a message is about.
fn named_partition(line: &str) -> Option<Name> {
    const MARKS: [&str; 8] = [
        "partition=",
        "artition ",
        " for ",
        "Leader ",
        "Follower ",
        "Truncating ",
        "Truncating log ",
        "being reassigned ",
    ];
    MARKS.iter().find_map(|mark| {
        line.split(mark).skip(1).find_map(|rest| {
            let name = rest.split([' ', ']', '"']).next()?;
            partition(name.trim_end_matches(['.', ',', ':']))
        })
    })
}

/// Returns `state` as the only event, for the partition that the line names.
fn state_in(line: &str, state: State) -> Option<Vec<LogEvent>> {
    Some(vec![LogEvent::State(named_partition(line)?, state)])
}

/// A leader begins a change: `Shrinking ISR from 1,2,3 to 1,2`. Offsets may follow.
pub(crate) fn proposal(line: &str) -> Option<Vec<LogEvent>> {
    let (name, leader) = partition_and_leader(line)?;
    let (from, rest) = ids(after(after(line, "ing ISR ")?, "from ")?)?;
    let (to, rest) = ids(rest.strip_prefix(" to ")?)?;

    let followers = rest.split("(brokerId: ").skip(1);
    let offsets = Offsets {
        high_watermark: offset(rest, "highWatermark: "),
        leo: offset(rest, "endOffset: "),
        followers: followers
            .filter_map(|text| id(text).zip(offset(text, "endOffset: ")))
            .collect(),
    };

    // Later versions end the sentence of a removal, and do not log an expansion.
    let is_direct = to.len() > from.len() || !rest.starts_with('.');
    Some(vec![LogEvent::Proposal(
        name,
        LoggedProposal {
            leader,
            from,
            to,
            offsets,
            is_direct,
        },
    )])
}

/// A leader reports that its change succeeded: `ISR updated to 1,2 and version updated to 9`.
pub(crate) fn isr_updated(line: &str) -> Option<Vec<LogEvent>> {
    let (name, leader) = partition_and_leader(line)?;
    let (isr, rest) = ids(after(after(line, "ISR updated")?, "to ")?)?;
    let version = after(rest, "ersion updated to ")?.trim_start_matches('[');
    let state = State {
        isr: Some(isr),
        leader: Some(leader),
        partition_epoch: Some(id(version)?),
        author: Author::Leader,
        ..State::default()
    };
    Some(vec![LogEvent::State(name, state)])
}

/// A leader reports that its ISR change failed. If it retries, the proposal is still open.
pub(crate) fn refused(line: &str) -> Option<Vec<LogEvent>> {
    let (name, leader) = partition_and_leader(line)?;
    if line.contains("Retrying") {
        Some(Vec::new())
    } else {
        Some(vec![LogEvent::Refusal(name, leader)])
    }
}

/// A controller reports that it rejected an ISR change.
pub(crate) fn rejected(line: &str) -> Option<Vec<LogEvent>> {
    Some(vec![LogEvent::Refusal(
        named_partition(line)?,
        id_after(line, "from node ")?,
    )])
}

/// A broker becomes leader or follower. A follower names its leader from Kafka 3.3 on.
pub(crate) fn role_change(line: &str) -> Option<Vec<LogEvent>> {
    let broker = writer(line)?;
    let epoch = field(line, &["at leader epoch ", "at Leader Epoch "], id)?;
    // A broker that has skipped an epoch does not know the previous leader.
    let follows_previous_epoch = id_after(line, "leader epoch was ") == epoch.checked_sub(1);
    let is_follower = line.contains("] Follower ");

    let state = State {
        topic_id: topic_id(line),
        isr: field(line, &[" ISR "], list),
        leader: if is_follower {
            id_after(line, "Current leader is ")
        } else {
            Some(broker)
        },
        old_leader: if follows_previous_epoch {
            id_after(line, "Previous leader Some(")
        } else {
            None
        },
        leader_epoch: Some(epoch),
        partition_epoch: id_after(line, "partition epoch "),
        role: Some(LoggedRoleChange {
            broker,
            leo: offset(line, "from offset ")?,
        }),
        ..State::default()
    };

    // Each version ends with the previous leader or its epoch, and one that lists replicas begins with the ISR.
    // A line that was cut or wrapped is good only if it still has the ISR or a follower's leader.
    let has_news = state.isr.is_some() || (is_follower && state.leader.is_some());
    let has_all_fields = line.contains(". Previous ") && !line.contains("eplicas [");
    if !has_news && !has_all_fields {
        return None;
    }
    state_in(line, state)
}

/// A broker skips a change of its role, in words that report no state. Without those words, the line is incomplete.
pub(crate) fn other_skipped_role(line: &str) -> Option<Vec<LogEvent>> {
    let words = [
        " after marking ",
        " correlation id ",
        " because ",
        " due to ",
        " at a newer partition epoch ",
    ];
    words.iter().any(|word| line.contains(word)).then(Vec::new)
}

/// A broker cannot become a follower, because the partition has no leader.
pub(crate) fn leader_unavailable(line: &str) -> Option<Vec<LogEvent>> {
    Some(vec![LogEvent::LeaderUnavailable(named_partition(line)?)])
}

/// A follower adds partitions to its fetchers.
///
/// Before Kafka 2.1, each partition names its leader: `[t-0, initOffset 7 to broker BrokerEndPoint(2,…)]`. Later, the
/// leader comes first: `to broker 2 for partitions Map(t-0 -> …)`.
pub(crate) fn fetcher_added(line: &str) -> Option<Vec<LogEvent>> {
    // The fetchers that move a replica between disks log the same words.
    if !line.contains("[ReplicaFetcherManager on broker ") {
        return Some(Vec::new());
    }

    let (start, list) = after(line, "Added fetcher ")?.split_once("for partitions ")?;
    let common_leader = field(start, &["to broker ", "(id="], id);
    let separator = if common_leader.is_some() {
        " -> "
    } else {
        ", initOffset "
    };

    // Each piece ends with the name of a partition, and the next piece begins with its details.
    let events = list
        .split(separator)
        .tuple_windows()
        .filter_map(|(before, details)| {
            let name = partition(before.rsplit([' ', '(', '[']).next()?)?;
            let leader =
                common_leader.or_else(|| field(details, &["EndPoint(", "to broker id:"], id))?;
            Some(LogEvent::FetchesFrom(name, leader))
        });
    Some(events.collect())
}

/// Reads a `PartitionRegistration`, a `LeaderAndIsr` or a `LeaderAndIsrPartitionState`, in any of their forms.
fn printed_state(line: &str) -> Option<State> {
    let isr = match after(line, "isrWithBrokerEpoch=") {
        Some(states) => {
            let mut isr: Ids = states
                .split("brokerId=")
                .skip(1)
                .map(id)
                .collect::<Option<_>>()?;
            isr.sort_unstable();
            isr
        }
        None => field(line, &["isr=", "\"isr\":", "ISR:"], list)?,
    };

    Some(State {
        topic_id: topic_id(line),
        replicas: field(line, &["replicas="], list),
        isr: Some(isr),
        leader: Some(field(line, &["leader=", "\"leader\":", "(Leader:"], id)?),
        leader_epoch: Some(field(
            line,
            &["leaderEpoch=", "\"leader_epoch\":", "LeaderEpoch:"],
            id,
        )?),
        partition_epoch: field(line, &["partitionEpoch=", "zkVersion=", "ZkVersion:"], id),
        ..State::default()
    })
}

/// A broker gets a new state in the same leader epoch.
pub(crate) fn same_role(line: &str) -> Option<Vec<LogEvent>> {
    state_in(line, printed_state(line)?)
}

/// A request of a ZooKeeper controller has the state of a partition. From Kafka 2.4 on, that state names the partition:
/// `LeaderAndIsrPartitionState(topicName='t', partitionIndex=0, …)`, or the same for `UpdateMetadata`.
pub(crate) fn sent_state(line: &str) -> Option<Vec<LogEvent>> {
    let state = printed_state(line)?;
    // The leader of a partition that is being deleted is -2.
    if state.leader < Some(NO_LEADER) {
        return Some(Vec::new());
    }

    let own_name = between(line, "topicName='", "'")
        .zip(id_after(line, "partitionIndex="))
        .and_then(|(topic, number)| partition(&format!("{topic}-{number}")));
    let name = own_name.or_else(|| named_partition(line))?;
    Some(vec![LogEvent::State(name, state)])
}

/// A KRaft controller elects an eligible leader replica (`PartitionChangeBuilder.tryElection`).
///
/// The line has the topic's id instead of its name. It may also have the previous state.
pub(crate) fn elected_from_elr(line: &str) -> Option<Vec<LogEvent>> {
    let Some(election) = between(line, "Setting new leader for topicId ", " using ELR") else {
        return Some(Vec::new());
    };
    let (topic_id, rest) = election.split_once(", partition ")?;
    let name = partition(&format!("{topic_id}-{}", number(rest)?))?;
    let leader = id_after(rest, " to ")?;

    let previous = between(line, "Previous partition: ", "change record").and_then(printed_state);
    let before = previous.unwrap_or_default();
    let next = |epoch: Option<i32>| epoch?.checked_add(1);
    let elected = State {
        topic_id: Some(topic_id.to_owned()),
        replicas: before.replicas,
        isr: Some(vec![leader]),
        old_isr: before.isr,
        leader: Some(leader),
        old_leader: before.leader,
        leader_epoch: next(before.leader_epoch),
        partition_epoch: next(before.partition_epoch),
        author: Author::Controller,
        is_from_elr: true,
        ..State::default()
    };
    Some(vec![LogEvent::State(name, elected)])
}

/// A controller creates a partition. A KRaft controller also logs this when it loads its metadata.
pub(crate) fn created(line: &str) -> Option<Vec<LogEvent>> {
    let state = match field(line, &["assigned replicas "], list) {
        None => printed_state(line)?,
        // This is the wording of a ZooKeeper controller.
        Some(replicas) => State {
            replicas: Some(replicas),
            is_created: true,
            ..State::default()
        },
    };
    state_in(line, state)
}

/// A ZooKeeper controller has chosen a leader and an ISR.
pub(crate) fn leader_and_isr(line: &str) -> Option<Vec<LogEvent>> {
    let is_failover =
        line.contains("from OfflinePartition") || line.contains("for offline partition");
    let state = State {
        author: Author::Controller,
        is_failover,
        is_unclean: is_failover && line.contains("=RECOVERING"),
        ..printed_state(line)?
    };
    state_in(line, state)
}

/// A controller found no leader for an offline partition.
pub(crate) fn offline(line: &str) -> Option<Vec<LogEvent>> {
    state_in(
        line,
        State {
            leader: Some(NO_LEADER),
            ..State::default()
        },
    )
}

/// A partition that was online keeps its leader if an election fails.
pub(crate) fn election_failed(line: &str) -> Option<Vec<LogEvent>> {
    if line.contains("from OfflinePartition to OnlinePartition") {
        offline(line)
    } else {
        Some(Vec::new())
    }
}

/// A ZooKeeper controller elects a leader, and warns of "potential data loss".
pub(crate) fn unclean_election(line: &str) -> Option<Vec<LogEvent>> {
    let leader = Some(id_after(line, "Elect leader ")?);
    state_in(
        line,
        State {
            leader,
            is_unclean: true,
            ..State::default()
        },
    )
}

/// Parses the new value in `name: old -> new`.
fn new_value<T>(line: &str, name: &str, parse: fn(&str) -> Option<T>) -> Option<T> {
    parse(after(after(line, name)?, "-> ")?)
}

/// A KRaft controller at DEBUG accepts a proposal: `t-0 to [1, 2].`, from 4.x on `t-0. isr: [1] -> [1, 2], …`.
pub(crate) fn isr_altered(line: &str) -> Option<Vec<LogEvent>> {
    let state = State {
        isr: Some(new_value(line, " isr: ", list).or_else(|| field(line, &[" to "], list))?),
        old_isr: field(line, &[" isr: "], list),
        leader: Some(id_after(line, "Node ")?),
        partition_epoch: new_value(line, " partitionEpoch: ", id),
        author: Author::Leader,
        ..State::default()
    };
    state_in(line, state)
}

/// A KRaft controller logs the fields that change: `isr: [1, 2] -> [1], leader: 2 -> 1, …`.
pub(crate) fn partition_change(line: &str) -> Option<Vec<LogEvent>> {
    let state = State {
        topic_id: topic_id(line),
        replicas: new_value(line, " replicas: ", list),
        isr: new_value(line, " isr: ", list),
        old_isr: field(line, &[" isr: "], list),
        leader: new_value(line, " leader: ", id),
        old_leader: id_after(line, " leader: "),
        leader_epoch: new_value(line, " leaderEpoch: ", id),
        partition_epoch: new_value(line, " partitionEpoch: ", id),
        author: Author::Controller,
        is_unclean: line.contains("UNCLEAN partition"),
        ..State::default()
    };
    state_in(line, state)
}

/// Returns the data of a record of the metadata log, as Kafka's tools print it.
pub(crate) fn metadata(line: &str) -> Option<Value> {
    let json = &line[line.find('{')?..];
    let mut record = Value::deserialize(&mut serde_json::Deserializer::from_str(json)).ok()?;
    record.get("type")?;
    Some(record.get_mut("data")?.take())
}

/// A record about a partition has the topic's id, not its name.
pub(crate) fn record(line: &str) -> Option<Vec<LogEvent>> {
    let data = metadata(line)?;
    let name = Name {
        topic: data["topicId"].as_str()?.to_owned(),
        number: u32::deserialize(&data["partitionId"]).ok()?,
    };
    let sorted = |name| Some(Vec::from_iter(BTreeSet::deserialize(&data[name]).ok()?));
    let leader = i32::deserialize(&data["leader"]).ok();
    let state = State {
        replicas: sorted("replicas"),
        isr: sorted("isr"),
        // -2 means that the leader stays.
        leader: leader.filter(|&leader| leader >= NO_LEADER),
        ..State::default()
    };
    Some(vec![LogEvent::State(name, state)])
}

/// Builds the event of a truncation. Leaves out KRaft's own log, and a replica that moves between a broker's disks.
fn truncation(line: &str, from: Option<i64>, to: i64, logged: Logged) -> Option<Vec<LogEvent>> {
    let others = [
        "__cluster_metadata",
        "ReplicaAlterLogDirsThread",
        "Truncating future ",
    ];
    if others.iter().any(|mark| line.contains(mark)) {
        return Some(Vec::new());
    }

    let truncation = TruncationLine {
        broker: writer(line),
        from,
        to,
        high_watermark: offset(line, "below high watermark "),
        logged,
    };
    Some(vec![LogEvent::Truncation(
        named_partition(line)?,
        truncation,
    )])
}

/// A follower's fetcher asks for a truncation, which may remove nothing.
pub(crate) fn fetcher_truncates(line: &str) -> Option<Vec<LogEvent>> {
    let to = offset(line, "offset=").or_else(|| offset(line, "high watermark "))?;
    truncation(line, None, to, Logged::Routinely)
}

/// A replica's log removes its end: `Truncating to offset 9`.
pub(crate) fn log_truncates(line: &str) -> Option<Vec<LogEvent>> {
    truncation(line, None, offset(line, " to offset ")?, Logged::OnRemoval)
}

/// A fetch offset is out of range. The follower truncates only if it is ahead of its leader.
pub(crate) fn offset_reset(line: &str) -> Option<Vec<LogEvent>> {
    match offset(line, "'s latest offset ") {
        Some(to) => truncation(line, offset(line, " from "), to, Logged::OnRemoval),
        None => Some(Vec::new()),
    }
}

/// A broker enters the state `kind`. A line that names no broker has no event.
///
/// Controllers name the broker in the message, and brokers name themselves in its prefix. Other
/// components use some of the same words.
pub(crate) fn broker(line: &str, kind: BrokerChangeKind) -> Option<Vec<LogEvent>> {
    let broker = writer(line).or_else(|| id_after(line, " broker "));
    let event = broker.map(|broker| LogEvent::Broker(broker, kind));
    Some(Vec::from_iter(event))
}

/// The broker that writes the line enters the state `kind`. `LogManager` logs its halt without a broker id.
pub(crate) fn own_change(line: &str, kind: BrokerChangeKind) -> Option<Vec<LogEvent>> {
    let event = match writer(line) {
        Some(broker) => LogEvent::Broker(broker, kind),
        None => LogEvent::Writer(kind),
    };
    Some(vec![event])
}

/// A broker with ZooKeeper logs `[KafkaServer id=2] started`. Other components log the same word after their prefix.
pub(crate) fn server_started(line: &str) -> Option<Vec<LogEvent>> {
    let marks = ["[KafkaServer id=", "[Kafka Server "];
    if marks.iter().any(|mark| line.contains(mark)) {
        broker(line, BrokerChangeKind::Started)
    } else {
        Some(Vec::new())
    }
}

/// A broker is told to stop, even if it has not finished starting. Other components log the same words.
pub(crate) fn server_stops(line: &str) -> Option<Vec<LogEvent>> {
    let marks = ["[KafkaServer id=", "[Kafka Server ", "[BrokerServer id="];
    let server = field(line, &marks, id);
    let event = server.map(|id| LogEvent::Broker(id, BrokerChangeKind::ShuttingDown));
    Some(Vec::from_iter(event))
}

fn raft_node(line: &str) -> Option<i32> {
    field(line, &["[RaftManager id=", "[RaftManager nodeId="], id)
}

/// A voter's election or pre-vote has timed out (`KafkaRaftClient`).
pub(crate) fn no_majority(line: &str) -> Option<Vec<LogEvent>> {
    Some(Vec::from_iter(raft_node(line).map(LogEvent::NoMajority)))
}

/// Each voter logs the leader of each epoch (`QuorumController.handleLeaderChange`).
pub(crate) fn quorum_leader(line: &str) -> Option<Vec<LogEvent>> {
    let Some(voter) = field(line, &["Controller id=", "[Controller "], id) else {
        return Some(Vec::new());
    };
    let leader = if line.contains("Becoming the active") {
        voter
    } else if line.contains("the leader is (none)") {
        NO_LEADER
    } else {
        id_after(line, "the leader is ")?
    };
    Some(vec![LogEvent::QuorumLeader(voter, leader)])
}

/// A node of the quorum enters a state (`QuorumState`). The states of an election have no event.
pub(crate) fn raft_role(line: &str) -> Option<Vec<LogEvent>> {
    let node = raft_node(line);
    let state = between(line, "Completed transition to ", " from ")?;
    let leader = match state.split('(').next()? {
        "ResignedState" => Some(NO_LEADER),
        "FollowerState" => Some(field(state, &[" leader=", " leaderId="], id)?),
        "Leader" => node,
        _ => None,
    };
    let event = node
        .zip(leader)
        .map(|(node, leader)| LogEvent::RaftLeader(node, leader));
    Some(Vec::from_iter(event))
}

/// `ReplicationControlManager.generateLeaderAndIsrUpdates` logs a count, or at the level `DEBUG` a list.
pub(crate) fn bulk_change(line: &str) -> Option<Vec<LogEvent>> {
    let (before, rest) = line.split_once(": changing ")?;
    let partitions = match rest.strip_prefix("partition(s): ") {
        Some(names) => names
            .split(", ")
            .map_while(|name| partition(name.split([' ', '"']).next()?))
            .count()
            .try_into()
            .ok()?,
        None if rest.contains(" partition(s)") => number(rest)?.try_into().ok()?,
        None => return Some(Vec::new()),
    };

    let operation = before.rsplit([' ', '"']).next()?;
    Some(vec![LogEvent::BulkChange(operation.to_owned(), partitions)])
}

/// With ZooKeeper, a deletion has a start and an end. With KRaft it is one record.
pub(crate) fn deletion(line: &str) -> Option<Vec<LogEvent>> {
    let rest = after(line, "Deletion of topic ").or_else(|| after(line, "Record for topic "))?;
    let (topic, rest) = rest.split_once(' ')?;
    let topic_id = between(rest, "with ID ", ".").map(str::to_owned);
    let is_complete = topic_id.is_some() || rest.starts_with("successfully completed");
    if !is_complete && !rest.starts_with("(re)started") {
        return Some(Vec::new());
    }
    Some(vec![LogEvent::Deletion {
        topic: topic.to_owned(),
        topic_id,
        is_complete,
    }])
}

/// A ZooKeeper controller lists the brokers whose sessions ended or began. A bounced broker did both.
pub(crate) fn sessions(line: &str) -> Option<Vec<LogEvent>> {
    let lists = [
        ("deleted brokers: ", BrokerChangeKind::Fenced),
        ("bounced brokers: ", BrokerChangeKind::Fenced),
        ("bounced brokers: ", BrokerChangeKind::Unfenced),
        ("added brokers: ", BrokerChangeKind::Unfenced),
    ];

    let events = lists.into_iter().flat_map(|(mark, kind)| {
        let brokers = between(line, mark, ", ").and_then(list).unwrap_or_default();
        brokers
            .into_iter()
            .map(move |id| LogEvent::Broker(id, kind))
    });
    Some(events.collect())
}

/// Returns the version in `Kafka version: 3.9.1`, or a vendor's version such as `7.6.0-ccs`.
pub fn logged_version(line: &str) -> Option<&str> {
    let rest = after(line, "Kafka version")?.trim_start_matches([' ', ':']);
    rest.split([' ', '"']).next()
}

/// A node logs its version when it starts.
pub(crate) fn version(line: &str) -> Option<Vec<LogEvent>> {
    let version = logged_version(line)?;
    let event = number(version).map(|_| LogEvent::Version(version.to_owned()));
    Some(Vec::from_iter(event))
}
