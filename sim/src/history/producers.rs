//! The results of single producers, and of groups of them.
//!
//! A record is *late* if it waits for longer than the outage threshold plus `linger.ms`.

use std::collections::BTreeMap;
use std::ops::Range;

use super::{Findings, Outage, Outages, RecordCounts, Timeline};
use crate::engine::SimDuration;
use crate::event::PartitionIndex;

/// What became of the records of one producer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerFindings {
    /// The indices of the partitions that the producer writes to.
    pub partitions: Range<u32>,
    /// The producer's share of [`Findings::records`]. Stored and diverged records belong to no producer.
    pub records: RecordCounts,
    /// Records that the producer reported as successful.
    pub acknowledged: u64,
    /// Records that leaders appended, including duplicates.
    pub appended: u64,
    /// The producer's share of a loss is not known, so `records` may count lost records as kept.
    pub has_unknown_losses: bool,
    /// The scenario has faults, but none of its records was offered or waited while one was active.
    pub misses_faults: bool,
    /// How long its records waited.
    pub waits: ProducerWaits,
}

/// The waits of one producer's records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerWaits {
    /// The longest wait, late or not; `None` without valid records, and for a mirror.
    pub wait_max: Option<SimDuration>,
    /// The longest wait beyond `linger.ms` that was not late.
    pub on_time_max: SimDuration,
    /// Whether the producer was offered a valid record.
    pub is_measured: bool,
    /// The periods in which any of its late records waited.
    pub outages: Timeline,
    /// The outages of each partition that has any, sorted by partition.
    pub by_partition: Vec<(PartitionIndex, Timeline)>,
}

impl ProducerWaits {
    pub(super) fn add_outage(&mut self, partition: PartitionIndex, outage: Outage) {
        let timelines = &mut self.by_partition;
        let found = timelines.binary_search_by_key(&partition, |(index, _)| *index);
        let index = found.unwrap_or_else(|index| {
            timelines.insert(index, (partition, Timeline::default()));
            index
        });

        let (_, timeline) = &mut timelines[index];
        timeline.add(outage);
        self.outages.add(outage);
    }
}

impl Findings {
    /// Returns the records and waits of some of [`Self::producers`]. All other results are empty.
    ///
    /// The timelines leave out the partitions without a period, so that this is cheap in a large cluster.
    pub(crate) fn of_producers(&self, producers: &[&ProducerFindings]) -> Findings {
        let impaired = &self.outages.impaired.partitions;
        let mut observed: BTreeMap<PartitionIndex, Timeline> = BTreeMap::new();
        let mut records = RecordCounts::default();
        let mut outages = Outages {
            threshold: self.outages.threshold,
            ..Outages::default()
        };

        for producer in producers {
            let counts = &producer.records;
            records.offered += counts.offered;
            records.kept += counts.kept;
            records.lost += counts.lost;
            records.failed += counts.failed;
            records.pending += counts.pending;
            records.failed_but_written += counts.failed_but_written;
            records.delayed += counts.delayed;
            records.duplicated += counts.duplicated;

            let waits = &producer.waits;
            outages.is_measured |= waits.is_measured && self.outages.is_measured;
            outages.has_application_records |= waits.wait_max.is_some();
            outages.wait_max = outages.wait_max.max(waits.wait_max.unwrap_or_default());
            outages.on_time_max = outages.on_time_max.max(waits.on_time_max);
            outages.observed.cluster.add_all(&waits.outages);
            for (partition, timeline) in &waits.by_partition {
                observed.entry(*partition).or_default().add_all(timeline);
            }

            // An impaired partition needs an entry even without outages, because the load may have missed one.
            for partition in producer.partitions.clone().map(PartitionIndex) {
                if !impaired[partition.index()].listed().is_empty() {
                    observed.entry(partition).or_default();
                }
            }
        }

        // The two lists must have the same partitions in the same order.
        for (partition, timeline) in observed {
            let periods = &impaired[partition.index()];
            outages.observed.partitions.push(timeline);
            outages.impaired.partitions.push(periods.clone());
            outages.impaired.cluster.add_all(periods);
        }

        Findings {
            records,
            outages,
            has_unknown_losses: producers.iter().any(|producer| producer.has_unknown_losses),
            misses_faults: producers.iter().all(|producer| producer.misses_faults),
            ..Findings::default()
        }
    }
}
