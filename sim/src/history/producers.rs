//! The results of single producers.
//!
//! A record is *late* if it waits for longer than the outage threshold plus `linger.ms`.

use std::ops::Range;

use super::{Outage, Outages, RecordCounts, Timeline, Timelines};
use crate::engine::{SimDuration, SimTime};
use crate::event::PartitionIndex;
use isrlab_protocol::Acks;

/// What became of the records of one producer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerFindings {
    /// The indices of the partitions that the producer writes to.
    pub partitions: Range<u32>,
    /// Its `acks` setting; `None` only in the default value.
    pub acks: Option<Acks>,
    /// The producer's share of [`super::Findings::records`]. Stored and diverged records belong to no producer.
    pub records: RecordCounts,
    /// Records that the producer reported as successful.
    pub acknowledged: u64,
    /// Records that leaders appended, including duplicates.
    pub appended: u64,
    /// The producer's share of a loss is not known, so `records` may count lost records as kept.
    pub has_unknown_losses: bool,
    /// The partitions in which an outage of its own records never ended.
    pub open_outages: Vec<PartitionIndex>,
    /// See [`Outages::has_missed_failures`].
    pub has_missed_failures: bool,
    /// How long its records waited.
    pub waits: ProducerWaits,
}

/// The waits of one producer's records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerWaits {
    /// The longest wait, late or not; `None` without valid records, and for a mirror.
    pub longest: Option<RecordWait>,
    /// The wait of the first valid record that failed, up to its failure. A mirror has none.
    pub first_failed: Option<RecordWait>,
    /// The longest wait beyond `linger.ms` that was not late.
    pub on_time_max: SimDuration,
    /// Whether the producer was offered a valid record.
    pub is_measured: bool,
    /// The periods in which any of its late records waited.
    pub outages: Timeline,
    /// The outages of each partition that has any, sorted by partition.
    pub by_partition: Vec<(PartitionIndex, Timeline)>,
}

/// The wait of one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordWait {
    /// The destination of the record.
    pub partition: PartitionIndex,
    /// When the record was offered.
    pub from: SimTime,
    /// When its wait ended.
    pub until: SimTime,
}

impl RecordWait {
    /// Returns the time from its start to its end.
    pub fn length(&self) -> SimDuration {
        self.until - self.from
    }
}

impl ProducerWaits {
    /// Returns the outages of a partition; `None` if it had none.
    pub fn in_partition(&self, partition: PartitionIndex) -> Option<&Timeline> {
        let timelines = &self.by_partition;
        let found = timelines.binary_search_by_key(&partition, |(index, _)| *index);
        found.ok().map(|position| &timelines[position].1)
    }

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

impl Outages {
    /// Joins each [unresolved](Outage::is_unresolved) outage with the next one, if no recovery is known between them.
    /// That is so if the partition was `blocked` throughout, by one obstacle or several. An obstacle need not stop every
    /// producer. It is also so for one producer, if its next record came within the threshold and was late too.
    pub(super) fn close_gaps(&mut self, producers: &mut [ProducerFindings], blocked: &Timelines) {
        let blocked = &blocked.partitions;
        for producer in producers {
            let mut gaps = Vec::new();
            for &(partition, ref timeline) in &producer.waits.by_partition {
                let own = timeline
                    .unresolved_gaps()
                    .filter(|gap| gap.length() <= self.threshold || blocked[partition].covers(gap));
                gaps.extend(own.map(|gap| (partition, gap)));
            }
            for (partition, gap) in gaps {
                producer.waits.add_outage(partition, gap);
                self.observed.add(partition, gap);
            }
        }

        // The next outage of a partition can be that of another producer.
        for (partition, blocked) in PartitionIndex::enumerate(blocked) {
            let gaps = self.observed.partitions[partition].unresolved_gaps();
            for gap in gaps.filter(|gap| blocked.covers(gap)).collect::<Vec<_>>() {
                self.observed.add(partition, gap);
            }
        }
    }
}
