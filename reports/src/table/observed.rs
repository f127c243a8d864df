//! `isr_changes.csv` and `leadership.csv` of a real cluster, from its logs.

use isrlab_kafka::logs::{Author, Change, History, Logs};
use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::{
    IsrAuthor, IsrCause, IsrChange, IsrChangeKind, IsrChangeReplica, LeaderChange,
};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::{ReplicaSet, UNKNOWN_OFFSET};

use super::isr_changes::{IsrChanges, Row as ChangeRow};
use super::leadership::{Leadership, Row as LeaderRow};
use super::{Rows, Table, Writer, columns_of, identity_columns};

/// Returns the name and content of both files. Times are relative to the start of the logs.
pub fn observed(logs: &Logs) -> Vec<(String, Vec<u8>)> {
    let (history, start) = (&logs.history, logs.span().0);
    let at = |at: i64| SimTime::from_millis((at - start).max(0) as u64);
    let changes = file::<IsrChanges>(|writer, identity| {
        for change in &history.changes {
            let (name, change) = as_simulated(logs, change, at(change.at));
            writer.push_of(
                identity,
                &ChangeRow {
                    name: &name,
                    change: &change,
                    replica: &change.replicas[0],
                },
            );
        }
    });
    let leaders = file::<Leadership>(|writer, identity| {
        for election in &history.elections {
            let change = LeaderChange {
                at: at(election.at),
                partition: election.partition,
                from: election.from,
                to: election.to,
                leader_epoch: election.epoch,
                partition_epoch: -1,
                unclean: false,
                by: IsrAuthor::Controller(""),
            };
            let name = name_of(history, election.partition, Vec::new());
            writer.push_of(
                identity,
                &LeaderRow {
                    name: &name,
                    change: &change,
                    is_observed: true,
                },
            );
        }
    });
    vec![changes, leaders]
}

/// Returns the name and content of the CSV file whose rows `fill` adds.
fn file<T: Table>(fill: impl FnOnce(&mut Writer<T>, &[String])) -> (String, Vec<u8>) {
    let mut bytes = Rows::header(&columns_of::<T>(identity_columns(None, true), &[]));
    let mut writer = Writer::<T>::new(&[]);
    // The identity columns: scenario, criterion and seed.
    fill(
        &mut writer,
        &["logs".to_owned(), "observed".to_owned(), String::new()],
    );
    bytes.extend(writer.rows().take().bytes);
    (format!("{}.csv", T::NAME), bytes)
}

fn name_of(history: &History, partition: usize, brokers: Vec<i32>) -> PartitionName {
    let logged = &history.partitions[partition];
    PartitionName {
        topic: logged.topic.clone(),
        number: logged.number as usize,
        brokers,
    }
}

/// Converts a logged ISR change to the simulator's type.
fn as_simulated(logs: &Logs, change: &Change, at: SimTime) -> (PartitionName, IsrChange) {
    let mut brokers = change.old_isr.clone();
    brokers.extend(
        change
            .new_isr
            .iter()
            .filter(|id| !change.old_isr.contains(id)),
    );
    brokers.sort_unstable();
    brokers.truncate(ReplicaSet::CAPACITY);
    // A slot is an index into `brokers`.
    let slots = |ids: &[i32]| {
        (0..brokers.len())
            .filter(|&slot| ids.contains(&brokers[slot]))
            .collect()
    };
    let by = match change.by {
        Author::Leader(_) => IsrAuthor::Leader,
        Author::Controller => IsrAuthor::Controller("controller"),
        Author::Unknown => IsrAuthor::Controller("unknown"),
    };
    let cause = match (change.by, change.joined) {
        (Author::Leader(_), true) => IsrCause::Fetch,
        (Author::Leader(_), false) => IsrCause::LagTime,
        _ => IsrCause::Controller,
    };
    let event = &logs.entries.all[change.entry].observation.event;
    let (high_watermark, end_offset) = event.offsets();
    let simulated = IsrChange {
        at,
        partition: change.partition,
        kind: if change.joined {
            IsrChangeKind::Expand
        } else {
            IsrChangeKind::Shrink
        },
        old_isr: slots(&change.old_isr),
        new_isr: slots(&change.new_isr),
        leo: end_offset.unwrap_or(UNKNOWN_OFFSET),
        high_watermark: high_watermark.unwrap_or(UNKNOWN_OFFSET),
        by,
        replicas: vec![IsrChangeReplica {
            slot: brokers
                .iter()
                .position(|&id| id == change.replica)
                .unwrap_or(0),
            broker: change.replica,
            cause,
            known_leo: event
                .out_of_sync(change.replica)
                .and_then(|follower| follower.end_offset)
                .unwrap_or(UNKNOWN_OFFSET),
            // Kafka logs the last caught-up time in UTC, but the time zone of the log line is unknown.
            since_caught_up_ms: None,
        }],
    };
    (
        name_of(&logs.history, change.partition, brokers.clone()),
        simulated,
    )
}
