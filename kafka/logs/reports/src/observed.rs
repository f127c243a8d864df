//! Converts the logs of a real cluster to the input of a replay's tables and timeline.
//!
//! A line may lack its time, its broker or its offsets, all of which a `Change` requires.
//! So changes have their serialised form, in which an unknown field is null.

use std::path::PathBuf;

use isrlab_logs::{
    LoggedBrokerChange, LoggedElection, LoggedIsrChange, LoggedTruncation, Logs, MembershipChange,
    NO_LEADER, Partition,
};
use isrlab_reports::run_log::PartitionHistory;
use isrlab_reports::table::{SerialisedChange, write_changes};
use isrlab_runner::RunError;
use isrlab_sim::event::IsrChangeKind;
use itertools::{Itertools, chain};
use serde_json::{Value, json};

/// The fields `scenario`, `profile` and `seed` of each row.
const IDENTITY: [&str; 3] = ["logs", "observed", ""];

/// Converts milliseconds since 1970 to nanoseconds since the first line. `None` if they are out of range.
pub(crate) fn since_start(logs: &Logs, ms: i64) -> Option<u64> {
    u64::try_from(ms - logs.input.period?.first_ms)
        .ok()?
        .checked_mul(1_000_000)
}

/// An entry in one of the lists of [`Logs`].
#[derive(Clone, Copy)]
enum Logged<'a> {
    Isr(&'a LoggedIsrChange),
    Election(&'a LoggedElection),
    Truncation(&'a LoggedTruncation),
    Broker(&'a LoggedBrokerChange),
}

impl Logged<'_> {
    fn at_ns(self, logs: &Logs) -> Option<u64> {
        let time_ms = match self {
            Logged::Isr(change) => change.time_ms,
            Logged::Election(election) => election.time_ms,
            Logged::Truncation(truncation) => truncation.time_ms,
            Logged::Broker(change) => change.time_ms,
        };
        since_start(logs, time_ms?)
    }
}

/// Writes `isr_changes.csv` and `events.csv`. `path_of` gets the name of each file. Times count from the first line of
/// the logs.
///
/// # Errors
/// If `path_of` fails, or a file cannot be written.
pub fn write_tables(
    logs: &Logs,
    path_of: impl FnMut(&str) -> Result<PathBuf, RunError>,
) -> Result<(), RunError> {
    write_changes(IDENTITY, changes(logs), path_of)
}

/// Returns all changes that the logs show, in order of time.
fn changes(logs: &Logs) -> impl Iterator<Item = SerialisedChange<'_>> {
    let history = &logs.history;
    let entries = chain!(
        history.changes.iter().map(Logged::Isr),
        history.elections.iter().map(Logged::Election),
        logs.truncations.iter().map(Logged::Truncation),
        history.brokers.iter().map(Logged::Broker),
    );

    // A serialised change is many times as large as its entry, so each is made only when it is needed.
    let entries = entries.sorted_by_key(|entry| entry.at_ns(logs));
    entries.flat_map(move |entry| {
        let name = |index: usize| Some(&history.partitions[index].name);
        let (partition, event, parts) = match entry {
            Logged::Isr(change) => (name(change.partition), "isr", isr_fields(change)),
            Logged::Election(election) => {
                let fields = election_fields(election);
                (name(election.partition), "election", vec![fields])
            }
            Logged::Truncation(truncation) => {
                let fields = json!(truncation);
                (Some(&truncation.partition), "truncation", vec![fields])
            }
            Logged::Broker(change) => {
                let fields = json!({ "broker": change.broker, "kind": change.kind });
                (None, "broker", vec![fields])
            }
        };
        parts.into_iter().map(move |fields| SerialisedChange {
            at_ns: entry.at_ns(logs),
            partition: partition.map(|name| (&*name.topic, name.number as usize)),
            event,
            fields,
        })
    })
}

fn change_kind(direction: MembershipChange) -> IsrChangeKind {
    match direction {
        MembershipChange::Left => IsrChangeKind::Shrink,
        MembershipChange::Joined => IsrChangeKind::Expand,
    }
}

/// Serialises an ISR change. One that both removes and adds replicas becomes a shrink and an expand.
fn isr_fields(change: &LoggedIsrChange) -> Vec<Value> {
    let status = if change.is_implied {
        json!("implied")
    } else {
        json!(change.status)
    };

    let mut parts = Vec::new();
    for (direction, replicas) in &change.replicas().chunk_by(|&(_, direction)| direction) {
        let replicas = replicas.map(|(broker, _)| {
            let follower = change
                .offsets
                .followers
                .iter()
                .find(|(id, _)| *id == broker);
            json!({ "broker": broker, "known_leo": follower.map(|&(_, leo)| leo) })
        });
        parts.push(json!({
            "kind": change_kind(direction),
            "replicas": replicas.collect_vec(),
            "old_isr": change.old_isr,
            "new_isr": change.new_isr,
            "leo": change.offsets.leo,
            "hw": change.offsets.high_watermark,
            "by": change.author_of(direction),
            "status": status,
        }));
    }
    parts
}

/// Serialises an election. A leader is null both if there is none and if it is unknown, so `reason` marks the latter.
fn election_fields(election: &LoggedElection) -> Value {
    json!({
        "old_leader": election.from.filter(|&id| id != NO_LEADER),
        "new_leader": election.to.filter(|&id| id != NO_LEADER),
        "reason": election.to.is_none().then_some("new-leader-unknown"),
        "leader_epoch": election.leader_epoch,
        "partition_epoch": election.partition_epoch,
        "unclean": election.is_unclean.then_some(true),
    })
}

/// Returns the brokers of each partition, and its history. A history starts with the first logged state.
pub(crate) fn partitions(logs: &Logs) -> (Vec<Vec<i32>>, Vec<PartitionHistory>) {
    let history = &logs.history;
    let applied = history
        .changes
        .iter()
        .filter(|change| change.status.is_applied());
    let applied = applied.into_group_map_by(|change| change.partition);
    let elections = history
        .elections
        .iter()
        .counts_by(|election| election.partition);

    let all = history
        .partitions
        .iter()
        .enumerate()
        .map(|(index, partition)| {
            let changes = applied.get(&index).map_or(&[][..], Vec::as_slice);
            let (brokers, mut history) = partition_history(logs, partition, changes);
            history.elections = *elections.get(&index).unwrap_or(&0) as u64;
            (brokers, history)
        });
    all.unzip()
}

/// Returns the brokers of one partition, and the history of its leaders and its ISR.
fn partition_history(
    logs: &Logs,
    partition: &Partition,
    changes: &[&LoggedIsrChange],
) -> (Vec<i32>, PartitionHistory) {
    let time = |ms: i64| since_start(logs, ms).unwrap_or(0);
    let mut history = PartitionHistory::default();
    let leaders = partition.leaders.iter();
    history.leaders = leaders.map(|&(ms, leader)| (time(ms), leader)).collect();

    // A change without a time is counted, but has no place in the timeline.
    let mut isrs: Vec<_> = partition
        .first_isr
        .iter()
        .map(|(ms, isr)| (time(*ms), isr))
        .collect();
    for &change in changes {
        let at = change.time_ms.map(time);
        if let Some(at) = at {
            isrs.push((at, &change.new_isr));
        }
        for (_, direction) in change.replicas() {
            history.count(at, change_kind(direction));
        }
    }

    // Every broker that ever led or was in the ISR counts as a replica. `NO_LEADER` is negative.
    let leaders = partition.leaders.iter().flat_map(|(_, leader)| leader);
    let members = isrs
        .iter()
        .flat_map(|&(_, isr)| isr)
        .chain(leaders)
        .copied();
    let brokers = members.filter(|&id| id >= 0).sorted().dedup().collect_vec();
    for id in &brokers {
        let states = isrs.iter().map(|&(at, isr)| (at, Some(isr.contains(id))));
        history.isr.push(states.collect());
    }
    (brokers, history)
}
