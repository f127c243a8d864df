//! The leaders, replicas and ISRs of a real cluster, from the logs of its nodes. Times are milliseconds since 1970.
//!
//! With KRaft, the controller logs each change with the fields that differ, as in `isr: [1, 2] -> [1]`. Applying these
//! lines to the initial state gives every [`RecordedPartitionState`]. The brokers' own lines show when they began to
//! lead. With ZooKeeper, both come from the history that [`Logs`] has rebuilt.

use std::collections::BTreeMap;

use isrlab_logs::{Logs, NO_LEADER, number_after, parse_time};
use isrlab_protocol::Offset;
use isrlab_protocol::profile::Defect;
use itertools::Itertools;

use crate::RealRunPlan;

/// The start of the logger's name in each line of a KRaft controller.
const CONTROLLER_LOGGERS: &str = "(org.apache.kafka.controller.";
/// `QuorumController` logs this when it becomes the leader of the metadata log.
pub(crate) const BECOMES_ACTIVE: &str = "Becoming the active controller";
/// After these lines a controller only replays records: those of other voters, or all earlier ones.
const BECOMES_STANDBY: [&str; 2] = ["Renouncing the leadership", "Creating new QuorumController"];
/// The active controller logs one of these when it decides to fence a broker. A broker is also fenced when it may stop.
pub(crate) const DECIDES_TO_FENCE: [&str; 4] = [
    "because its session has timed out",
    "been granted fencing",
    "been granted an immediate shutdown",
    "to shut down has been granted",
];
/// The active controller logs this when it decides to unfence a broker.
pub(crate) const DECIDES_TO_UNFENCE: &str = "to unfence has been granted";
/// Every voter logs this for each record that changes a partition.
const CHANGES_PARTITION: &str = "partition change for ";
/// A controller logs the partition changes of a decision within this time. They took up to 6 ms in our recordings.
const DECISION_MS: i64 = 500;

/// The controller's state of one partition, from `time_ms` on.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordedPartitionState {
    pub time_ms: i64,
    pub leader: Option<i32>,
    pub leader_epoch: i32,
    pub replicas: Vec<i32>,
    /// The replicas that a reassignment adds.
    pub adding: Vec<i32>,
    /// The replicas that a reassignment removes.
    pub removing: Vec<i32>,
    pub isr: Vec<i32>,
    /// The eligible leader replicas: those outside the ISR that the controller may still elect.
    pub elr: Vec<i32>,
    /// The broker whose report of a new log directory has caused this state.
    pub reported_by: Option<i32>,
}

impl RecordedPartitionState {
    /// Returns the leader, if there is one and it did not lead in the `old` state.
    pub(crate) fn elected_since(&self, old: &RecordedPartitionState) -> Option<i32> {
        if self.leader == old.leader {
            None
        } else {
            self.leader
        }
    }
}

/// A broker began to lead a partition in a new epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderStart {
    pub time_ms: i64,
    pub broker: i32,
    pub epoch: i32,
    /// The broker's log end offset at that time; `Offset::MAX` if it is unknown.
    pub offset: Offset,
}

/// The changes of one partition. Both lists are sorted by time, and begin with the topic's creation.
#[derive(Clone, Debug)]
pub(crate) struct PartitionMetadata {
    pub states: Vec<RecordedPartitionState>,
    pub leader_starts: Vec<LeaderStart>,
    /// When a leader logged that it refused a batch for its sequence number. Not read with ZooKeeper.
    pub sequence_errors_ms: Vec<i64>,
}

impl PartitionMetadata {
    /// Returns a newly created partition. All replicas are in the ISR, and the first one leads.
    pub(crate) fn new(replicas: &[i32]) -> Self {
        PartitionMetadata {
            states: vec![RecordedPartitionState {
                leader: Some(replicas[0]),
                replicas: replicas.to_vec(),
                isr: replicas.to_vec(),
                ..RecordedPartitionState::default()
            }],
            sequence_errors_ms: Vec::new(),
            leader_starts: vec![LeaderStart {
                time_ms: 0,
                broker: replicas[0],
                epoch: 0,
                offset: 0,
            }],
        }
    }

    /// Reads the changes before `until` from the logs of a KRaft cluster. `logs` has pairs of a node and its log.
    pub(crate) fn from_kraft(
        plan: &RealRunPlan,
        partition: usize,
        logs: &[(i32, String)],
        until: i64,
    ) -> Self {
        let name = plan.partition_name(partition);
        let mut metadata = PartitionMetadata::new(plan.replicas(partition));
        metadata.add_controller_log(&name, &controller_log(logs));
        for (node, log) in logs {
            metadata.add_broker_log(&name, *node, log);
        }
        metadata.leader_starts.sort_by_key(|start| start.time_ms);
        metadata.cut(until)
    }

    /// Takes the changes before `until` from the logs of a cluster with ZooKeeper.
    pub(crate) fn from_zookeeper(
        plan: &RealRunPlan,
        partition: usize,
        logs: &Logs,
        until: i64,
    ) -> Self {
        let history = &logs.history;
        let name = plan.partition_name(partition);
        let is_ours = |index: usize| history.partitions[index].name.to_string() == name;
        let changes = history
            .changes
            .iter()
            .filter(|change| is_ours(change.partition) && change.status.is_applied());
        let elections = history
            .elections
            .iter()
            .filter(|election| is_ours(election.partition) && election.to.is_some());

        // The last line of each millisecond counts.
        let changes: BTreeMap<_, _> = changes.map(|change| (change.time_ms, change)).collect();
        let elections: BTreeMap<_, _> = elections
            .map(|election| (election.time_ms, election))
            .collect();

        let mut metadata = PartitionMetadata::new(plan.replicas(partition));
        // An ISR change and an election in the same millisecond give one state.
        let times = changes.keys().merge(elections.keys()).dedup().flatten();
        for &time_ms in times {
            let mut state = RecordedPartitionState {
                time_ms,
                ..metadata.state().clone()
            };
            if let Some(change) = changes.get(&Some(time_ms)) {
                state.isr = change.new_isr.to_vec();
            }
            if let Some(election) = elections.get(&Some(time_ms)) {
                state.leader = election.to.filter(|&id| id != NO_LEADER);
                state.leader_epoch = election.leader_epoch.unwrap_or(state.leader_epoch + 1);
                // A guessed epoch can be too high. The last election must still give the latest leader, because its
                // log decides which records are lost.
                let epoch = state.leader_epoch.max(metadata.latest_leader().epoch + 1);
                let start = state.leader.map(|broker| LeaderStart {
                    time_ms,
                    broker,
                    epoch,
                    offset: Offset::MAX,
                });
                metadata.leader_starts.extend(start);
            }
            metadata.states.push(state);
        }
        metadata.cut(until)
    }

    /// Drops the changes from `until` on.
    fn cut(mut self, until: i64) -> Self {
        self.states.retain(|state| state.time_ms < until);
        self.leader_starts.retain(|start| start.time_ms < until);
        self
    }

    /// Whether a log line has added a leader's start to the one that [`Self::new`] assumes.
    pub(crate) fn has_logged_leader_start(&self) -> bool {
        self.leader_starts.len() > 1
    }

    /// Returns the latest state.
    pub(crate) fn state(&self) -> &RecordedPartitionState {
        self.states.last().expect("there is a first state")
    }

    /// Returns the bug that keeps the partition offline, if its last change was the report of a new directory.
    ///
    /// That report has either removed another broker from the ELR, or comes from the broker that the partition waits
    /// for. That is the last member of the ISR, or the last leader if the ISR and the ELR are empty.
    pub(crate) fn stalled_by_new_disk(&self) -> Option<Defect> {
        let [.., before, state] = &self.states[..] else {
            return None;
        };
        let reporter = state.reported_by.filter(|_| state.leader.is_none())?;

        let has_no_candidate = state.isr.is_empty() && state.elr.is_empty();
        if has_no_candidate && before.elr.iter().any(|&member| member != reporter) {
            return Some(Defect::NewDiskClearsElr);
        }

        let last_leader = self.states.iter().rev().find_map(|state| state.leader);
        let is_last_resort = has_no_candidate && last_leader == Some(reporter);
        (state.isr.contains(&reporter) || is_last_resort).then_some(Defect::NewDiskNotElected)
    }

    /// Returns the start with the highest epoch. As in the simulator, its broker has the role `leader of`.
    pub(crate) fn latest_leader(&self) -> LeaderStart {
        let latest = self.leader_starts.iter().max_by_key(|start| start.epoch);
        *latest.expect("there is a first leader")
    }

    /// Adds a state for each change of the partition `name` in the log of a KRaft controller.
    pub(crate) fn add_controller_log(&mut self, name: &str, log: &str) {
        let pattern = format!("{CHANGES_PARTITION}{name} with topic ID ");
        let mut partition_epoch = 0;
        for line in log.lines().filter(|line| line.contains(&pattern)) {
            let number = |field| new_value(line, field).and_then(|text| number_after(text, " "));
            // A new controller can repeat a change.
            let epoch = number("partitionEpoch").filter(|epoch| *epoch > partition_epoch);
            let Some(epoch) = epoch else {
                continue;
            };
            let Some(time_ms) = parse_time(line) else {
                continue;
            };
            partition_epoch = epoch;

            let old = self.state();
            let list = |field, old: &[i32]| new_value(line, field).map_or(old.to_vec(), parse_ids);
            self.states.push(RecordedPartitionState {
                time_ms,
                leader: number("leader").map_or(old.leader, |id| (id >= 0).then_some(id as i32)),
                leader_epoch: number("leaderEpoch").map_or(old.leader_epoch, |epoch| epoch as i32),
                replicas: list("replicas", &old.replicas),
                adding: list("addingReplicas", &old.adding),
                removing: list("removingReplicas", &old.removing),
                isr: list("isr", &old.isr),
                elr: list("elr", &old.elr),
                reported_by: reporter(line, &old.replicas),
            });
        }
    }

    /// Adds each time at which `broker` began to lead the partition `name`. The caller must sort the starts.
    pub(crate) fn add_broker_log(&mut self, name: &str, broker: i32, log: &str) {
        let pattern = format!("] Leader {name} ");
        let lines = log.lines().filter(|line| line.contains(&pattern));
        self.leader_starts.extend(lines.filter_map(|line| {
            Some(LeaderStart {
                time_ms: parse_time(line)?,
                broker,
                epoch: number_after(line, " starts at leader epoch ")? as i32,
                offset: number_after(line, " from offset ")?,
            })
        }));

        // The exception follows the line with the time and the partition.
        for (line, next) in log.lines().tuple_windows() {
            if next.contains(".OutOfOrderSequenceException:")
                && line.split([' ', ':']).any(|word| word == name)
            {
                self.sequence_errors_ms.extend(parse_time(line));
            }
        }
    }
}

/// Returns the text after the arrow in `field: old -> new`.
fn new_value<'a>(line: &'a str, field: &str) -> Option<&'a str> {
    let (_, change) = line.split_once(&format!(" {field}: "))?;
    let (_, new) = change.split_once(" ->")?;
    Some(new)
}

/// Returns the broker among `replicas` whose directory a change replaces, as in `directories: [a, b] -> [a, c]`.
///
/// A reassignment changes the directories too, but is no report.
fn reporter(line: &str, replicas: &[i32]) -> Option<i32> {
    if new_value(line, "replicas").is_some() {
        return None;
    }

    let (_, change) = line.split_once(" directories: [")?;
    let (old, rest) = change.split_once("] -> [")?;
    let (new, _) = rest.split_once(']')?;
    let mut pairs = old.split(", ").zip(new.split(", "));
    let changed = pairs.position(|(old_id, new_id)| old_id != new_id)?;
    replicas.get(changed).copied()
}

/// Parses the list at the start of a text, such as ` [1, 2], …`.
fn parse_ids(text: &str) -> Vec<i32> {
    let list = text.split(']').next().unwrap_or_default();
    list.split([' ', '[', ','])
        .filter_map(|id| id.parse().ok())
        .collect()
}

/// Returns the node that became the active KRaft controller last.
pub(crate) fn active_controller(logs: &[(i32, String)]) -> Option<i32> {
    let epochs = logs.iter().filter_map(|(node, log)| {
        let (_, rest) = log.rsplit_once(BECOMES_ACTIVE)?;
        Some((number_after(rest, " at epoch ")?, *node))
    });
    epochs.max().map(|(_, node)| node)
}

/// A line that a KRaft controller logged while it was active.
struct ActiveLine<'a> {
    time_ms: Option<i64>,
    node: i32,
    /// The part of `line` that is the same on every voter.
    message: &'a str,
    line: &'a str,
}

impl ActiveLine<'_> {
    /// Whether the line reports a decision to fence or unfence a broker. No other voter repeats such a line.
    fn is_decision(&self) -> bool {
        let mut marks = DECIDES_TO_FENCE.iter().chain([&DECIDES_TO_UNFENCE]);
        marks.any(|mark| self.message.contains(mark))
    }

    /// Returns the first partition change of this decision, among the `later` lines.
    fn first_change<'a>(&self, later: &'a [Self]) -> Option<&'a Self> {
        let until_ms = self.time_ms.map(|time_ms| time_ms + DECISION_MS);
        later
            .iter()
            .take_while(|line| line.node == self.node && line.time_ms <= until_ms)
            .find(|line| line.message.contains(CHANGES_PARTITION))
    }
}

/// Returns the lines that KRaft controllers logged while they were active, in order of time.
///
/// An active controller logs a record before it is committed, and may have lost its quorum. So among several voters,
/// a line counts only if another one repeats it.
///
/// Up to Kafka 3.5, a fencing or unfencing shows only as a decision, which the other voters do not log. A decision
/// counts unless its first partition change was not committed.
pub(crate) fn controller_log(logs: &[(i32, String)]) -> String {
    let mut active_lines = Vec::new();
    // For each voter, the last time of each message.
    let mut voters = BTreeMap::<i32, BTreeMap<&str, Option<i64>>>::new();
    for (node, log) in logs {
        let mut is_active = false;
        for line in log.lines().filter(|line| line.contains(CONTROLLER_LOGGERS)) {
            // The time and the id of the node come first.
            let message = line.splitn(3, "] ").last().unwrap_or(line);
            if BECOMES_STANDBY.iter().any(|mark| message.starts_with(mark)) {
                is_active = false;
            } else if message.starts_with(BECOMES_ACTIVE) {
                is_active = true;
            }

            let time_ms = parse_time(line);
            voters.entry(*node).or_default().insert(message, time_ms);
            if is_active {
                active_lines.push(ActiveLine {
                    time_ms,
                    node: *node,
                    message,
                    line,
                });
            }
        }
    }

    // The repetition must not be earlier. A missing one is `None`, which is below any time.
    let is_repeated = |active: &ActiveLine<'_>| {
        voters
            .iter()
            .filter(|(voter, _)| **voter != active.node)
            .any(|(_, times)| times.get(active.message) >= Some(&active.time_ms))
    };
    let mut committed = Vec::new();
    for (index, active) in active_lines.iter().enumerate() {
        let is_committed = if active.is_decision() {
            active
                .first_change(&active_lines[index + 1..])
                .is_none_or(is_repeated)
        } else {
            is_repeated(active)
        };
        if is_committed || voters.len() == 1 {
            committed.push(active);
        }
    }

    committed.sort_by_key(|active| active.time_ms);
    committed.iter().map(|active| active.line).join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_committed_records_of_a_quorum_count() {
        let line = |node, second, message| {
            format!(
                "[2000-01-01 00:00:0{second},000] INFO [QuorumController id={node}] {message} {CONTROLLER_LOGGERS}\n"
            )
        };
        let first = [
            line(1, 0, "Becoming the active controller at epoch 1"),
            line(1, 1, "a"),
            line(1, 5, "without a quorum"),
            line(1, 6, "Renouncing the leadership"),
            line(1, 7, "b"),
        ];
        let second = [
            line(2, 2, "a"),
            line(2, 3, "Becoming the active controller at epoch 2"),
            line(2, 4, "b"),
        ];
        let logs = [(1, first.concat()), (2, second.concat())];
        assert_eq!(controller_log(&logs) + "\n", first[1].clone() + &second[2]);
        assert_eq!(controller_log(&logs[..1]) + "\n", first[..3].concat());
        assert_eq!(active_controller(&logs), Some(2));
    }

    /// Node 2 is active. It unfences broker 1 without changing a partition, and later lets broker 2 shut down.
    #[test]
    fn a_decision_counts_unless_its_partition_change_was_not_committed() {
        let text = include_str!("../logs/excerpts/decisions-3.3.2.log");
        let log_of = |node| {
            let prefix = format!("[Controller {node}]");
            text.lines()
                .filter(|line| line.contains(&prefix))
                .join("\n")
        };
        let decisions = |standby: String| {
            let log = controller_log(&[(1, standby), (2, log_of(2))]);
            ["broker 1 to unfence", "broker 2 to shut down"].map(|mark| log.contains(mark))
        };

        assert_eq!(decisions(log_of(1)), [true, true]);
        assert_eq!(
            decisions(log_of(1).replace("single-0", "other-0")),
            [true, false]
        );
    }

    /// Broker 3 wakes up after broker 1 has replaced it, and its write of an ISR ends with an exception.
    const FAILED_WRITE: &str = include_str!("../logs/excerpts/failed-write-1.1.1.log");

    /// Reads the lines of [`FAILED_WRITE`] that have none of the `omitted` texts.
    fn read_without(omitted: &[&str]) -> Logs {
        let mut lines = FAILED_WRITE
            .lines()
            .filter(|line| !omitted.iter().any(|text| line.contains(text)));
        let file = tempfile::NamedTempFile::new().unwrap();
        crate::write(file.path(), &lines.join("\n")).unwrap();
        Logs::read(&[file.path().to_owned()]).unwrap()
    }

    #[test]
    fn any_sign_of_a_failed_write_keeps_it_from_counting() {
        assert_eq!(read_without(&[]).history.elections.len(), 4);

        let exception = "xception";
        let refused_retry = "11:12:22,30";
        let new_leader = "starts at";
        for omitted in [
            [exception, refused_retry],
            [exception, new_leader],
            [refused_retry, new_leader],
        ] {
            let history = read_without(&omitted).history;
            assert!(!history.changes[0].status.is_applied(), "{omitted:?}");
        }
    }

    /// Two elections without an epoch come before the last one, whose epoch is 2.
    #[test]
    fn a_guessed_epoch_does_not_hide_the_last_leader() {
        let text = "title = 't'\nduration = '1s'\nbrokers = 3\ntopic = [{ name = 'orders', replicas = [3, 1, 2] }]\n\
                    producer = [{ name = 'p', rate = '1/s' }]";
        let scenario = isrlab_scenarios::Scenario::parse(text, "t").unwrap();
        let plan = RealRunPlan::new(&scenario, &"1.1.1".parse().unwrap()).unwrap();
        let mut logs = read_without(&[]);
        let elections = &mut logs.history.elections;
        for (position, leader) in [(1, 3), (2, 1)] {
            let mut guessed = elections[0].clone();
            guessed.time_ms = guessed.time_ms.map(|time_ms| time_ms + position);
            guessed.to = Some(leader);
            guessed.leader_epoch = None;
            elections.push(guessed);
        }

        let metadata = PartitionMetadata::from_zookeeper(&plan, 0, &logs, i64::MAX);
        assert_eq!(metadata.latest_leader().broker, 3);
    }
}
