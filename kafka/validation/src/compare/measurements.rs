//! Derives the compared values from what the clients and the history checker saw in a real or a simulated run.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::cluster::spec::ClusterSpec;
use isrlab_sim::history::Findings;
use isrlab_sim::properties::Property;
use isrlab_sim::protocol::Acks;
use serde_json::Value;

use super::list;
use crate::limits::{has_wide_reader, stored_records_to_read};
use crate::recording::Values;

/// The properties whose violation a real run always shows. Any other one gets a row only if the real run violates it.
const OBSERVABLE: [Property; 5] = [
    Property::AcknowledgedIsKept,
    Property::ReadIsKept,
    Property::NoDuplicates,
    Property::NoReordering,
    Property::Recovers,
];
/// The throughput during an incident counts until this time. A backlog that is acknowledged later hides it in the total.
const EARLY_MS: i64 = 30_000;

/// Records that a producer or a consumer got at one time.
pub(crate) struct Delivery {
    /// Since the end of the warm-up.
    pub at_ms: i64,
    pub partition: usize,
    pub records: u64,
}

/// The raw measurements of one run. Lists are in order of time.
#[derive(Default)]
pub(crate) struct Measurements {
    pub warm_up_ms: i64,
    /// Without those of a mirror, like `reads`.
    pub acks: Vec<Delivery>,
    pub reads: Vec<Delivery>,
    /// Kafka's names of the errors after which a producer retried.
    pub errors: BTreeSet<String>,
    /// The nodes whose process ended without a fault.
    pub exited: BTreeSet<i32>,
    /// The reported lags of a share group. For a mirror, the source's end offset minus the flushed offset.
    pub lags: Vec<i64>,
    /// The reported start offsets of a share group.
    pub start_offsets: Vec<i64>,
    /// The number of records in each poll of a share group that returned any.
    pub polls: Vec<i64>,
    /// The processed records and the last lag of each partition, if a mirror or share group reads several.
    pub progress: BTreeMap<usize, [i64; 2]>,
    /// The records in a mirror's target, those that are duplicates, and those with the timestamp of their original.
    pub copies: [u64; 3],
    /// Each rejected timestamp, and the lowest and highest allowed one.
    pub rejections: Vec<[i64; 3]>,
}

impl Measurements {
    pub(crate) fn values(mut self, spec: &ClusterSpec, findings: &Findings) -> Values {
        let mut values = Values::new();
        let mut set = |name: &str, value: Value| drop(values.insert(name.to_owned(), value));
        let mut violated = BTreeSet::new();
        for property in findings.forbidden().map(|it| it.property) {
            if OBSERVABLE.contains(&property) {
                violated.insert(property.name());
            } else {
                set(property.name(), "violated".into());
            }
        }
        set("violated", list(violated, ", ").into());
        let Findings {
            records,
            reads,
            mirrors,
            losses,
            ..
        } = findings;
        let has_loss = losses.iter().any(|loss| loss.acks == Acks::All);
        set(
            "loss_with_acks_all",
            list(has_loss.then_some("some"), "").into(),
        );
        set(
            "records_acked",
            self.acks.iter().map(|it| it.records).sum::<u64>().into(),
        );
        set("records_lost", records.lost.into());
        set("records_failed", records.failed.into());
        set(
            "records_duplicated",
            records.duplicated.saturating_sub(mirrors.duplicated).into(),
        );
        set("records_missed", reads.missed.into());
        if spec.lag.mirrors.is_empty() {
            set("records_read_again", reads.again.into());
        }
        set("produce_wait_ms_max", findings.wait_max.as_millis().into());
        set("retried_errors", list(&self.errors, ", ").into());
        set("exited_nodes", list(&self.exited, ",").into());
        self.end_open_gaps(spec, findings);
        let gaps = longest_gaps(&self.acks, None);
        set("ack_gap_ms_worst", gaps.last().copied().into());
        if gaps.len() > 1 {
            set("ack_gap_ms_best", gaps[0].into());
        }
        set(
            "read_gap_ms_worst",
            longest_gaps(&self.reads, Some(0)).pop().into(),
        );

        if spec.has_shared_limits() {
            let early = self.acks.iter().filter(|it| it.at_ms < EARLY_MS);
            set(
                "records_acked_in_30s",
                early.map(|it| it.records).sum::<u64>().into(),
            );
        }
        let (stored, mut read) = (stored_records_to_read(spec), 0);
        let last = self.reads.iter().find(|it| {
            read += it.records;
            (1..=read).contains(&stored)
        });
        set(
            "backfill_ms",
            last.map(|it| it.at_ms - self.reads[0].at_ms).into(),
        );

        // These are distances between timestamps. They get no margin of 1 s, so their names lack the unit.
        let nearest = |distance: fn(&[i64; 3]) -> i64| {
            self.rejections
                .iter()
                .map(distance)
                .filter(|ms| *ms > 0)
                .min()
        };
        set(
            "timestamp_too_old_min",
            nearest(|[at, from, _]| from.saturating_sub(*at)).into(),
        );
        set(
            "timestamp_too_new_min",
            nearest(|[at, _, to]| at.saturating_sub(*to)).into(),
        );
        self.add_reader(spec, set);
        values
    }

    /// Adds an empty delivery at the end of each partition's last stall, so that an outage counts even if it never ends.
    fn end_open_gaps(&mut self, spec: &ClusterSpec, findings: &Findings) {
        let mut ends = BTreeMap::new();
        for stall in &findings.stalls {
            let until_ms = stall.until.as_millis().min(spec.duration.as_millis());
            ends.insert(stall.partition, until_ms as i64 - self.warm_up_ms);
        }
        ends.retain(|partition, _| self.acks.iter().any(|it| it.partition == *partition));
        self.acks
            .extend(ends.into_iter().map(|(partition, at_ms)| Delivery {
                at_ms,
                partition,
                records: 0,
            }));
    }

    /// Adds the values of a mirror or a share group.
    fn add_reader(&mut self, spec: &ClusterSpec, mut set: impl FnMut(&str, Value)) {
        if has_wide_reader(spec) {
            let column = |index: usize| self.progress.values().map(move |row| row[index]);
            set("processed", column(0).sum::<i64>().into());
            set("processed_partition_min", column(0).min().into());
            set("processed_partition_max", column(0).max().into());
            set("lag_at_end", column(1).sum::<i64>().into());
        } else if !spec.lag.mirrors.is_empty() {
            let [all, duplicated, with_timestamp] = self.copies;
            set("mirror_records", all.into());
            set("mirror_records_duplicated", duplicated.into());
            set("mirror_timestamps_kept", with_timestamp.into());
            // A single sample may fall within a burst of records.
            let settled = self.lags.chunk_by(i64::eq).filter_map(|it| it.get(1));
            set("mirror_lags_flushed", list(settled, ", ").into());
        } else if !spec.lag.share_groups.is_empty() {
            self.lags.dedup();
            self.start_offsets.dedup();
            // While records arrive, the lag depends on the millisecond at which it is read.
            let highest = self.lags.iter().max();
            let falling = self.lags.iter().skip_while(|lag| Some(*lag) != highest);
            set("share_lags", list(falling, ", ").into());
            set(
                "share_start_offsets",
                list(&self.start_offsets, ", ").into(),
            );
            set("share_polls", list(&self.polls, ", ").into());
        }
    }
}

/// Returns each partition's longest time between two deliveries, in ascending order. `start_ms` counts as a delivery.
fn longest_gaps(deliveries: &[Delivery], start_ms: Option<i64>) -> Vec<i64> {
    let mut partitions = BTreeMap::new();
    for delivery in deliveries {
        let (last, longest) = partitions
            .entry(delivery.partition)
            .or_insert((start_ms.unwrap_or(delivery.at_ms), 0));
        (*last, *longest) = (delivery.at_ms, (delivery.at_ms - *last).max(*longest));
    }
    let mut gaps = Vec::from_iter(partitions.values().map(|(_, longest)| *longest));
    gaps.sort_unstable();
    gaps
}
