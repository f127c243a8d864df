//! The tables of a replay, filled from the logs of a real cluster. A column is empty if the logs do not show it.

use isrlab_kafka::logs::{Logs, NO_LEADER};
use itertools::Itertools;
use serde_json::{Value, json};

use super::brokers::Brokers;
use super::isr_changes::IsrChanges;
use super::leadership::Leadership;
use super::truncations::Truncations;
use super::{Rows, Table, columns_of, identity_columns};

/// Returns the name and content of each file. Times are relative to the first line of the logs.
pub fn observed(logs: &Logs) -> Vec<(String, Vec<u8>)> {
    let (history, start) = (
        &logs.history,
        logs.input.period.unwrap_or_default().first_ms,
    );
    let time = |at: Option<i64>| at.map(|at| at - start);
    let changes = history.changes.iter().flat_map(|change| {
        let (name, offsets) = (&history.partitions[change.partition].name, &change.offsets);
        change.replicas().map(move |(replica, has_joined)| {
            json!({
                "time_ms": time(change.at),
                "topic": name.topic,
                "partition": name.number,
                "change": if has_joined { "expand" } else { "shrink" },
                "replica": replica,
                "old_isr": change.old_isr.iter().join(";"),
                "new_isr": change.new_isr.iter().join(";"),
                "leo": offsets.leo,
                "hw": offsets.high_watermark,
                "replica_leo": offsets.followers.iter().find(|(id, _)| *id == replica).map(|(_, leo)| leo),
                "by": change.author,
                "status": change.status,
            })
        })
    });
    let elections = history.elections.iter().map(|election| {
        let name = &history.partitions[election.partition].name;
        let new_leader = match election.to {
            Some(NO_LEADER) => Value::Null,
            Some(id) => id.into(),
            None => "unknown".into(),
        };
        json!({
            "time_ms": time(election.at),
            "topic": name.topic,
            "partition": name.number,
            "old_leader": election.from.filter(|&id| id != NO_LEADER),
            "new_leader": new_leader,
            "leader_epoch": election.leader_epoch,
            "partition_epoch": election.partition_epoch,
            "unclean": election.is_unclean.then_some(true),
        })
    });
    let truncations = logs.truncations.iter().map(|truncation| {
        json!({
            "time_ms": time(truncation.time_ms),
            "topic": truncation.partition.topic,
            "partition": truncation.partition.number,
            "broker": truncation.broker,
            "old_leo": truncation.old_leo,
            "new_leo": truncation.new_leo,
            "records": truncation.records,
        })
    });
    let brokers = (history.brokers.iter())
        .map(|change| json!({ "time_ms": time(change.at), "broker": change.broker, "change": change.kind.name() }));
    vec![
        file::<IsrChanges>(changes),
        file::<Leadership>(elections),
        file::<Truncations>(truncations),
        file::<Brokers>(brokers),
    ]
}

/// Returns the name and content of a table's file. Each object has the values of one row, by column.
fn file<T: Table>(objects: impl Iterator<Item = Value>) -> (String, Vec<u8>) {
    let columns = columns_of::<T>(identity_columns(None, true), &[]);
    let mut rows = Rows::default();
    for mut object in objects {
        (object["scenario"], object["profile"]) = ("logs".into(), "observed".into());
        for column in &columns {
            match &object[&column.name] {
                Value::Null => rows.text(""),
                Value::String(text) => rows.text(text),
                value => rows.value(value),
            }
        }
        rows.end();
    }
    (
        format!("{}.csv", T::NAME),
        [Rows::header(&columns), rows.take()].concat(),
    )
}
