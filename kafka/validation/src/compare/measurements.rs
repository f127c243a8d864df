//! Derives the compared values from what the clients and the history checker saw in a real or a simulated run.
//!
//! `recorder.rs` fills [`Measurements`] for a real run, and `simulate.rs` for a simulated one. A *delivery* is an
//! acknowledgement or a read. A *gap* is the time between two deliveries in one partition.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::Acks;
use isrlab_protocol::properties::{Observability, Property};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{Findings, Timelines};
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use serde_json::{Value, json};

use super::{list, to_values};
use crate::limits::{has_wide_reader, stored_records_to_read};
use crate::recording::ResultValues;

/// The throughput during an incident counts until this time. In the total, a backlog that is acknowledged later
/// would hide it.
const EARLY_MS: i64 = 30_000;

/// Records that a producer or a consumer got at one time.
pub(crate) struct Delivery {
    /// The time since the end of the warm-up.
    pub at_ms: i64,
    pub partition: usize,
    pub records: u64,
}

/// The last state of a mirror or share group in one partition, in records.
pub(crate) struct LastLagState {
    pub processed: i64,
    pub lag: i64,
}

/// A timestamp that a leader rejected, and the range that it allowed.
pub(crate) struct Rejection {
    pub timestamp_ms: i64,
    pub earliest_ms: i64,
    pub latest_ms: i64,
}

/// The raw measurements of one run. Lists are in order of time.
#[derive(Default)]
pub(crate) struct Measurements {
    pub warm_up_ms: i64,
    /// The acknowledgements that producers got, without those of a mirror.
    pub acks: Vec<Delivery>,
    /// The records that consumers read, without those of a mirror.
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
    /// The progress in each partition, if a mirror or share group reads several.
    pub progress: BTreeMap<usize, LastLagState>,
    /// The records in a mirror's target.
    pub copies: u64,
    /// The copies of a record beyond its first one.
    pub copies_duplicated: u64,
    /// The copies that have the timestamp of their original.
    pub copies_with_timestamp: u64,
    pub rejections: Vec<Rejection>,
}

impl Measurements {
    /// Returns the named values of the run. Some exist only for scenarios in which they mean something.
    pub(crate) fn values(mut self, spec: &ClusterSpec, findings: &Findings) -> ResultValues {
        let Findings { records, reads, .. } = findings;
        let forbidden = findings.forbidden().map(|violation| violation.property);
        // A risk has no effect that a real run could agree or disagree with.
        let forbidden = forbidden.filter(|&property| property != Property::CandidatesComplete);
        // A property that real runs may miss gets a row only if the real run violates it.
        let (observable, unobservable): (Vec<_>, _) =
            forbidden.partition(|property| property.observability() == Observability::Always);
        let has_loss = findings.losses.iter().any(|loss| loss.acks == Acks::All);

        // If no callback was late, the outages only waited for commits, and left no gap.
        if findings.latency.max_ns > findings.outages.threshold.as_nanos() {
            self.close_open_gaps(&findings.outages.observed, spec.end_of_load());
        }

        self.close_open_pauses();

        // The gaps ascend, from the best partition to the worst. The wait for the first read counts from time 0.
        let ack_gaps = longest_gaps(&self.acks, None);
        let read_gaps = longest_gaps(&self.reads, Some(0));
        let too_old = self.nearest_rejection(|rejection| {
            rejection.earliest_ms.saturating_sub(rejection.timestamp_ms)
        });
        let too_new = self.nearest_rejection(|rejection| {
            rejection.timestamp_ms.saturating_sub(rejection.latest_ms)
        });

        let mut values = json!({
            "violated": list(observable.iter().map(|property| property.name()).sorted().dedup(), ", "),
            "loss_with_acks_all": if has_loss { "some" } else { "none" },
            "records_acked": self.acks.iter().map(|ack| ack.records).sum::<u64>(),
            "records_lost": records.lost,
            "records_failed": records.failed,
            "records_duplicated": records.duplicated.saturating_sub(findings.mirrors.duplicated),
            "records_missed": reads.missed,
            // Recordings have the time until each callback, because real clients do not see commits.
            "produce_wait_ms_max": findings.latency.max_ns / 1_000_000,
            "retried_errors": list(&self.errors, ", "),
            "exited_nodes": list(&self.exited, ","),
            "ack_gap_ms_worst": ack_gaps.last(),
            "read_gap_ms_worst": read_gaps.last(),
            "backfill_ms": self.backfill_ms(stored_records_to_read(spec)),
            // These are distances between timestamps. They get no margin of 1 s, so their names lack the unit.
            "timestamp_too_old_min": too_old,
            "timestamp_too_new_min": too_new,
        });

        for property in unobservable {
            values[property.name()] = json!("violated");
        }
        if spec.lag.mirrors.is_empty() {
            values["records_read_again"] = json!(reads.again);
        }
        if ack_gaps.len() > 1 {
            values["ack_gap_ms_best"] = json!(ack_gaps[0]);
        }
        if spec.has_shared_limits() {
            let early = self.acks.iter().filter(|ack| ack.at_ms < EARLY_MS);
            values["records_acked_in_30s"] = json!(early.map(|ack| ack.records).sum::<u64>());
        }
        self.add_reader(spec, |name, value| values[name] = value);
        to_values(values)
    }

    /// Returns the time from the first read until the consumers had read as many records as were `stored` at the start.
    fn backfill_ms(&self, stored: u64) -> Option<i64> {
        if stored == 0 {
            return None;
        }

        let mut records = 0;
        for read in &self.reads {
            records += read.records;
            if records >= stored {
                return Some(read.at_ms - self.reads[0].at_ms);
            }
        }
        None
    }

    /// Returns the smallest positive `distance` of a rejected timestamp from a limit, in milliseconds.
    fn nearest_rejection(&self, distance: fn(&Rejection) -> i64) -> Option<i64> {
        let distances = self.rejections.iter().map(distance);
        distances.filter(|ms| *ms > 0).min()
    }

    /// Adds empty deliveries, so that the waits before a partition's first acknowledgement and after its last are gaps.
    fn close_open_gaps(&mut self, all: &Timelines, end: SimTime) {
        for (partition, timeline) in all.partitions.iter().enumerate() {
            let outages = timeline.listed();
            let empty = |at: SimTime| Delivery {
                at_ms: (at.min(end).as_millis() as i64 - self.warm_up_ms).max(0),
                partition,
                records: 0,
            };
            // Outages that ended during the warm-up do not count.
            let Some(first) = outages.iter().find(|outage| empty(outage.until).at_ms > 0) else {
                continue;
            };

            let start = empty(first.from);
            let first_ack = self.acks.iter().find(|ack| ack.partition == partition);
            if first_ack.is_none_or(|ack| start.at_ms < ack.at_ms) {
                self.acks.insert(0, start);
            }
            self.acks.push(empty(outages[outages.len() - 1].until));
        }
    }

    /// Adds empty reads, so that the time from a partition's last read to its last acknowledgement is a gap.
    ///
    /// Without that, reads that stop for good would leave no gap.
    fn close_open_pauses(&mut self) {
        let last_times_ms = |deliveries: &[Delivery]| {
            let times = deliveries
                .iter()
                .map(|delivery| (delivery.partition, delivery.at_ms));
            times.into_grouping_map().max()
        };
        let last_reads_ms = last_times_ms(&self.reads);
        let last_acks_ms = last_times_ms(&self.acks);

        for (partition, read_ms) in last_reads_ms.into_iter().sorted() {
            if let Some(&ack_ms) = last_acks_ms.get(&partition)
                && ack_ms > read_ms
            {
                self.reads.push(Delivery {
                    at_ms: ack_ms,
                    partition,
                    records: 0,
                });
            }
        }
    }

    /// Adds the values of a mirror or a share group.
    fn add_reader(&mut self, spec: &ClusterSpec, mut set: impl FnMut(&str, Value)) {
        if has_wide_reader(spec) {
            let processed = || self.progress.values().map(|progress| progress.processed);
            let lags = self.progress.values().map(|progress| progress.lag);
            set("processed", processed().sum::<i64>().into());
            set("processed_partition_min", processed().min().into());
            set("processed_partition_max", processed().max().into());
            set("lag_at_end", lags.sum::<i64>().into());
        } else if !spec.lag.mirrors.is_empty() {
            set("mirror_records", self.copies.into());
            set("mirror_records_duplicated", self.copies_duplicated.into());
            set("mirror_timestamps_kept", self.copies_with_timestamp.into());

            // A single sample may fall within a burst of records. So a lag only counts if the next sample repeats it.
            let settled = self
                .lags
                .chunk_by(i64::eq)
                .filter_map(|equal_lags| equal_lags.get(1));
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
        *longest = (delivery.at_ms - *last).max(*longest);
        *last = delivery.at_ms;
    }
    let gaps = partitions.values().map(|(_, longest)| *longest);
    gaps.sorted().collect()
}

#[cfg(test)]
mod tests {
    use isrlab_sim::event::PartitionIndex;

    use super::*;

    #[test]
    fn reads_that_stop_for_good_leave_a_gap_while_records_arrive() {
        let delivery = |at_ms, partition| Delivery {
            at_ms,
            partition,
            records: 1,
        };
        let mut measured = Measurements {
            // Nobody reads partition 2.
            acks: vec![delivery(40, 1), delivery(9_000, 0), delivery(9_500, 2)],
            reads: vec![delivery(50, 1), delivery(60, 0)],
            ..Measurements::default()
        };
        measured.close_open_pauses();
        assert_eq!(longest_gaps(&measured.reads, Some(0)), [50, 8_940]);
    }

    #[test]
    fn waits_before_the_first_and_after_the_last_acknowledgement_are_gaps() {
        let gaps = |acks_ms: &[i64], stall_ms: [u64; 2]| {
            let mut measured = Measurements::default();
            for &at_ms in acks_ms {
                measured.acks.push(Delivery {
                    at_ms,
                    partition: 0,
                    records: 1,
                });
            }
            let [from, until] = stall_ms.map(SimTime::from_millis);
            let outage = isrlab_sim::history::Outage {
                from,
                until,
                wait_max: until - from,
                is_unresolved: false,
            };
            let mut outages = Timelines::new(1);
            outages.add(PartitionIndex(0), outage);
            measured.close_open_gaps(&outages, SimTime::from_secs(10));
            longest_gaps(&measured.acks, None)
        };
        assert_eq!(gaps(&[7_000, 7_100], [2_000, 7_000]), [5_000]);
        assert_eq!(gaps(&[1_000, 7_000], [2_000, 7_000]), [6_000]);
        assert_eq!(gaps(&[1_000], [2_000, 11_000]), [9_000]);
        assert_eq!(gaps(&[], [2_000, 10_000]), [8_000]);
    }
}
