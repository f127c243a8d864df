//! Measures `consumer_gap_ms_max` of a real run.
//!
//! A simulation sees when a leader appends each record, but real clients do not. So here a consumer *lacks* a record
//! from its `send` until it reads it. A record that is never read stops counting when it fails, or when it is
//! acknowledged if the last leader lacks it. A gap ends with each read, and when the consumer lacks nothing for longer than
//! `fetch.max.wait.ms`.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;

use isrlab_sim::engine::SimDuration;
use isrlab_sim::history::{ConsumerGaps, ConsumerInfo};
use itertools::{Itertools, chain};

use super::{Key, Observations};
use crate::clients::ClientEvent;

/// Returns the longest gap of the `consumers`, and whether a long one has not ended.
pub(super) fn measure(consumers: &[ConsumerInfo], run: &Observations<'_>) -> ConsumerGaps {
    let Range { start, end } = run.window;
    let events = |kind| run.clients.events(kind).filter(|event| event.time_ms < end);

    let partitions = run.final_logs.iter().zip(run.metadata);
    let logs = partitions.filter_map(|(logs, metadata)| logs.get(&metadata.latest_leader().broker));
    let written: HashSet<Key> = logs
        .flat_map(|log| &log.records)
        .map(|&(_, key)| key)
        .collect();
    let outcomes = chain!(events("ack"), events("failed"));
    let dropped_at: HashMap<Key, i64> = outcomes
        .filter(|outcome| !written.contains(&outcome.number))
        .map(|outcome| (outcome.number, outcome.time_ms))
        .collect();
    let sends = events("sent")
        .filter(|send| !send.predates_scenario())
        .into_group_map_by(|send| send.partition);
    let reader_of = |read: &ClientEvent<'_>| read.detail.split(' ').next()?.parse::<usize>().ok();
    let reads = events("read").into_group_map_by(|read| (reader_of(read), read.partition));

    let mut gaps = ConsumerGaps::default();
    for (index, consumer) in consumers.iter().enumerate() {
        let starts_at = start + consumer.start.as_millis() as i64;
        for partition in consumer.partitions.clone().map(|number| number as usize) {
            let reads = reads.get(&(Some(index), partition)).into_iter().flatten();
            // Of several reads of one record, the map keeps the first.
            let first_reads = reads.clone().rev().map(|read| (read.number, read.time_ms));
            let read_at: HashMap<Key, i64> = first_reads.collect();
            let lacking = sends.get(&partition).into_iter().flatten().map(|send| {
                let until = read_at.get(&send.number).or(dropped_at.get(&send.number));
                send.time_ms.max(starts_at)..until.copied().unwrap_or(end)
            });

            let times = reads.map(|read| read.time_ms).collect();
            let wait_ms = consumer.fetch_max_wait.as_millis() as i64;
            for gap in between_reads(lacking, &times, wait_ms) {
                let length = SimDuration::from_millis((gap.end - gap.start) as u64);
                gaps.longest = gaps.longest.max(length);
                gaps.is_open |= gap.end == end && length > ConsumerGaps::LONG;
            }
        }
    }
    gaps
}

/// Joins the periods in which a consumer is `lacking` a record, unless more than `wait_ms` lie between them. Then cuts
/// them at its `reads`. The periods must be in the order of their starts.
fn between_reads(
    lacking: impl Iterator<Item = Range<i64>>,
    reads: &BTreeSet<i64>,
    wait_ms: i64,
) -> impl Iterator<Item = Range<i64>> {
    let periods = lacking.filter(|period| period.start <= period.end);
    let joined = periods.coalesce(move |earlier, later| {
        if later.start - earlier.end <= wait_ms {
            Ok(earlier.start..earlier.end.max(later.end))
        } else {
            Err((earlier, later))
        }
    });
    joined.flat_map(|period| {
        let limits = chain!(
            [period.start],
            reads.range(period.clone()).copied(),
            [period.end]
        );
        limits.tuple_windows().map(|(from, until)| from..until)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_ends_with_a_read_or_when_nothing_is_lacking() {
        // The producer is idle from 210 ms to 5 s. The last record is never read.
        let lacking = [0..10, 200..210, 5_000..9_000, 6_000..20_000];
        let reads = BTreeSet::from([10, 210, 9_000]);
        let gaps = between_reads(lacking.into_iter(), &reads, 500).collect_vec();
        assert_eq!(gaps, [0..10, 10..210, 5_000..9_000, 9_000..20_000]);
    }
}
