//! The rows of a replay, filled from the logs of a real cluster.
//!
//! A line may lack its time, its broker or the new leader, so it cannot always become a `Change`.

use isrlab_kafka::logs::{Logs, NO_LEADER, Name};
use isrlab_sim::cluster::IsrChangeKind;
use itertools::Itertools;
use serde::Serialize;
use serde_json::json;

use super::events::{EventRow, text};
use super::format::{Millis, Place, Table, writer};
use super::plan::identity_columns;
use super::run::IsrRow;

/// Returns the name and content of each file. Times are relative to the first line of the logs.
pub fn logs_tables(logs: &Logs) -> Vec<(String, Vec<u8>)> {
    let (history, start) = (
        &logs.history,
        logs.input.period.unwrap_or_default().first_ms,
    );
    let time = |at: Option<i64>| {
        Some(Millis(
            u64::try_from(at? - start).ok()?.checked_mul(1_000_000)?,
        ))
    };
    let partition = |index: usize| place(&history.partitions[index].name);
    let (mut changes, mut events) = (Vec::new(), Vec::new());
    for it in &history.changes {
        let kind = |has_joined| {
            if has_joined {
                IsrChangeKind::Expand
            } else {
                IsrChangeKind::Shrink
            }
        };
        changes.extend(it.replicas().map(|(replica, has_joined)| {
            IsrRow {
                time_ms: time(it.at),
                place: partition(it.partition),
                change: kind(has_joined),
                replica,
                old_isr: it.old_isr.iter().join(";"),
                new_isr: it.new_isr.iter().join(";"),
                cause: None,
                leo: it.offsets.leo,
                hw: it.offsets.high_watermark,
                replica_leo: it
                    .offsets
                    .followers
                    .iter()
                    .find(|it| it.0 == replica)
                    .map(|it| it.1),
                since_caught_up_ms: None,
                by: text(&json!(it.author)),
                status: text(&json!(it.status)),
            }
        }));
        let applied = it.replicas().filter(|_| it.status.is_applied());
        for (has_joined, replicas) in &applied.chunk_by(|it| it.1) {
            let fields = json!({
                "kind": kind(has_joined),
                "replicas": replicas.map(|it| json!({ "broker": it.0 })).collect_vec(),
                "old_isr": it.old_isr,
                "new_isr": it.new_isr,
                "leo": it.offsets.leo,
                "hw": it.offsets.high_watermark,
                "by": it.author,
            });
            events.push((it.at, Some(partition(it.partition)), "isr", fields));
        }
    }
    for it in &history.elections {
        let leader = |id| (id != NO_LEADER).then_some(id);
        let fields = json!({
            "old_leader": it.from.and_then(leader),
            "new_leader": it.to.and_then(leader),
            "reason": it.to.is_none().then_some("new-leader-unknown"),
            "leader_epoch": it.leader_epoch,
            "partition_epoch": it.partition_epoch,
            "unclean": it.is_unclean.then_some(true),
        });
        events.push((it.at, Some(partition(it.partition)), "election", fields));
    }
    for it in &logs.truncations {
        events.push((
            it.time_ms,
            Some(place(&it.partition)),
            "truncation",
            json!(it),
        ));
    }
    for it in &history.brokers {
        events.push((
            it.at,
            None,
            "broker",
            json!({ "broker": it.broker, "kind": it.kind }),
        ));
    }
    events.sort_by_key(|event| event.0);
    let events = events
        .into_iter()
        .map(|(at, place, name, fields)| EventRow::new(time(at), place, name, &fields));
    vec![
        file(&Table::of::<IsrRow<'_>>(), changes),
        file(&EventRow::table(), events),
    ]
}

fn place(name: &Name) -> Place<'_> {
    Place {
        topic: &name.topic,
        partition: name.number as usize,
    }
}

fn file(table: &Table, rows: impl IntoIterator<Item: Serialize>) -> (String, Vec<u8>) {
    let mut csv = writer(Vec::new());
    csv.serialize(table.header(&identity_columns(None, true)))
        .and_then(|()| {
            rows.into_iter()
                .try_for_each(|row| csv.serialize(("logs", "observed", "", row)))
        })
        .expect("each row has the columns of its table");
    (
        format!("{}.csv", table.name),
        csv.into_inner().expect("writing to a Vec cannot fail"),
    )
}
