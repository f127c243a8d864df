//! Converts the logs of a real cluster to the input of a replay's tables and timeline.
//!
//! A line may lack its time, its broker or its offsets, all of which a `Change` requires.
//! So changes have their serialised form, in which an unknown field is null.

use isrlab_kafka::logs::{Logs, NO_LEADER, Name};
use isrlab_sim::event::IsrChangeKind::{Expand, Shrink};
use itertools::Itertools;
use serde_json::{Value, json};

use super::partition::PartitionHistory;

/// Converts milliseconds since 1970 to nanoseconds since the first line. `None` if they are out of range.
pub(crate) fn since_start(logs: &Logs, ms: i64) -> Option<u64> {
    u64::try_from(ms - logs.input.period?.first_ms)
        .ok()?
        .checked_mul(1_000_000)
}

/// Returns the time in nanoseconds, the partition, the name and the fields of each change, in order of time.
pub(crate) fn changes(logs: &Logs) -> Vec<(Option<u64>, Option<&Name>, &'static str, Value)> {
    let (history, mut changes) = (&logs.history, Vec::new());
    let name = |index: usize| Some(&history.partitions[index].name);
    let mut add = |at: Option<i64>, partition, event, fields| {
        changes.push((
            at.and_then(|ms| since_start(logs, ms)),
            partition,
            event,
            fields,
        ));
    };
    for it in &history.changes {
        for (has_joined, replicas) in &it.replicas().chunk_by(|it| it.1) {
            let replicas = replicas.map(|(broker, _)| {
                let follower = it.offsets.followers.iter().find(|it| it.0 == broker);
                json!({ "broker": broker, "known_leo": follower.map(|it| it.1) })
            });
            let fields = json!({
                "kind": if has_joined { Expand } else { Shrink },
                "replicas": replicas.collect_vec(),
                "old_isr": it.old_isr,
                "new_isr": it.new_isr,
                "leo": it.offsets.leo,
                "hw": it.offsets.high_watermark,
                "by": it.author_of(has_joined),
                "status": it.status,
            });
            add(it.time_ms, name(it.partition), "isr", fields);
        }
    }
    for it in &history.elections {
        let fields = json!({
            "old_leader": it.from.filter(|&id| id != NO_LEADER),
            "new_leader": it.to.filter(|&id| id != NO_LEADER),
            "reason": it.to.is_none().then_some("new-leader-unknown"),
            "leader_epoch": it.leader_epoch,
            "partition_epoch": it.partition_epoch,
            "unclean": it.is_unclean.then_some(true),
        });
        add(it.time_ms, name(it.partition), "election", fields);
    }
    for it in &logs.truncations {
        add(it.time_ms, Some(&it.partition), "truncation", json!(it));
    }
    for it in &history.brokers {
        let fields = json!({ "broker": it.broker, "kind": it.kind });
        add(it.time_ms, None, "broker", fields);
    }
    changes.sort_by_key(|change| change.0);
    changes
}

/// Returns the broker in each slot, and the history, of each partition. A history starts with the first logged state.
pub(crate) fn partitions(logs: &Logs) -> (Vec<Vec<i32>>, Vec<PartitionHistory>) {
    let history = &logs.history;
    let time = |ms| since_start(logs, ms).unwrap_or(0);
    let applied = history.changes.iter().filter(|it| it.status.is_applied());
    let applied = applied.into_group_map_by(|it| it.partition);
    let elections = history.elections.iter().counts_by(|it| it.partition);
    let all = history.partitions.iter().enumerate().map(|(index, it)| {
        let mut history = PartitionHistory {
            leaders: it.leaders.iter().map(|it| (time(it.0), it.1)).collect(),
            elections: *elections.get(&index).unwrap_or(&0) as u64,
            ..PartitionHistory::default()
        };
        let mut isrs = Vec::from_iter(it.first_isr.iter().map(|it| (time(it.0), &it.1)));
        for change in applied.get(&index).into_iter().flatten() {
            let at = change.time_ms.map(time);
            isrs.extend(at.zip(Some(&change.new_isr)));
            change.replicas().for_each(|it| history.count(at, it.1));
        }
        let leaders = it.leaders.iter().flat_map(|it| &it.1);
        let members = isrs.iter().flat_map(|it| it.1).chain(leaders).copied();
        let brokers = members.filter(|&id| id >= 0).sorted().dedup().collect_vec();
        let states = |id| isrs.iter().map(move |it| (it.0, Some(it.1.contains(id))));
        history.isr = brokers.iter().map(|id| states(id).collect()).collect();
        (brokers, history)
    });
    all.unzip()
}
