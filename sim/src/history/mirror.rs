//! The records of a source partition that a mirror has copied to its target.
//!
//! A span is a range of offsets within one stint; see [`isrlab_protocol::log`]. A stream numbers the
//! records of a producer from 0.
//!
//! The *origin* of a record in the mirror's stream is its place in the source. For example, a mirror forwards offsets
//! 100..110 as records 0..10. After a restart it forwards 105..110 again, as records 10..15. If the target appends
//! them all, their origins show five duplicates.

use std::collections::BTreeMap;

use super::reader::Reader;
use super::replicas::Replicas;
use crate::engine::SimTime;
use crate::event::{Batch, PartitionIndex, Span};
use isrlab_protocol::Offset;

/// Maps the records of a mirror's stream to the records of its source.
#[derive(Clone, Debug, Default)]
pub(super) struct Origins {
    /// The source span of each run of consecutive records, keyed by its first record number.
    spans: BTreeMap<u64, Span>,
}

impl Origins {
    /// Maps the record numbers from `first` on to the offsets of `span`. This replaces older
    /// entries for these numbers, which a stopped task leaves if its producer never accepted the
    /// records.
    fn add(&mut self, first: u64, span: Span) {
        // Drop the entries from `first` on, and shorten one that reaches that far.
        self.spans.split_off(&first);
        if let Some((&previous, last)) = self.spans.iter_mut().next_back() {
            last.end = last.end.min(last.start + (first - previous) as Offset);
        }
        self.spans.insert(first, span);
    }

    /// Returns the origins of the records with these numbers, in order.
    fn of(&self, records: std::ops::Range<u64>) -> impl Iterator<Item = Span> {
        let before = self.spans.range(..=records.start).next_back();
        let from = before.map_or(records.start, |(&first, _)| first);

        self.spans
            .range(from..records.end)
            .filter_map(move |(&first, span)| {
                // A record outside the span maps to the span's nearer end.
                let offset = |record: u64| {
                    let distance = record.saturating_sub(first).min(span.records());
                    span.start.saturating_add(distance as Offset)
                };
                span.clip(offset(records.start), offset(records.end))
            })
    }

    /// Drops the origins of the records with these numbers. Keeps the rest of their spans, which may still be retried.
    pub(crate) fn remove(&mut self, records: std::ops::Range<u64>) {
        self.split_at(records.start);
        self.split_at(records.end);
        self.spans.extract_if(records, |_, _| true).for_each(drop);
    }

    /// Splits the span that has this record, so that the second part begins with it.
    fn split_at(&mut self, record: u64) {
        if let Some((&first, span)) = self.spans.range_mut(..record).next_back()
            && record - first < span.records()
        {
            let start = span.start + (record - first) as Offset;
            let rest = Span { start, ..*span };
            span.end = start;
            self.spans.insert(record, rest);
        }
    }
}

/// Tracks what a mirror copied from one partition, in order to count duplicated and skipped records.
#[derive(Clone, Debug, Default)]
pub(super) struct MirrorHistory {
    /// The source partition.
    pub source: PartitionIndex,
    /// The source offsets of the records that the target may still append.
    pub origins: Origins,
    /// The offsets of the source that reached the target, or that hold no record.
    copied: Reader,
    /// The mirror has passed the offsets of the source below this one.
    pub reached: Offset,
    /// The record number below which the producer has given up on all unsent records.
    pub failed_end: u64,
    /// When a batch last got its outcome. A mirror with a backlog keeps its buffer full, so its records count as
    /// waiting only from then on.
    pub progress_at: SimTime,
}

impl MirrorHistory {
    pub(crate) fn new(source: PartitionIndex) -> Self {
        MirrorHistory {
            source,
            ..Self::default()
        }
    }

    /// Records that the mirror passed `span` to its producer, with record numbers from `first` on.
    /// `first` is `None` if the offsets hold no records; they then count as copied.
    pub(crate) fn forward(&mut self, first: Option<u64>, span: Span) {
        match first {
            Some(first) => self.origins.add(first, span),
            None => self.copied.add(span),
        }
    }

    /// Records the first append of a batch to the target. Returns the number of duplicates: source
    /// records that an earlier batch had already copied.
    pub(crate) fn append(&mut self, batch: Batch) -> u64 {
        let mut duplicates = 0;
        for span in self.origins.of(batch.numbers()) {
            duplicates += self.copied.read(span);
            self.reached = self.reached.max(span.end);
        }
        duplicates
    }

    /// Records that a batch with `acks=0` never reached the target's log. The mirror has passed its records.
    pub(crate) fn discard(&mut self, batch: Batch) {
        let ends = self.origins.of(batch.numbers()).map(|span| span.end);
        self.reached = ends.fold(self.reached, Offset::max);
        self.origins.remove(batch.numbers());
    }

    /// Counts the records of the source's final log that the mirror passed and did not copy.
    /// Records that are still in flight do not count.
    pub(crate) fn skipped(&self, source: &Replicas) -> u64 {
        let passed = source.surviving(0, self.reached);
        let missing = passed.flat_map(|span| span.without(self.copied.spans()));
        let mut in_flight: Vec<_> = self.origins.of(self.failed_end..u64::MAX).collect();
        in_flight.sort_unstable();
        let skipped = missing.flat_map(|span| span.without(in_flight.iter().copied()));
        skipped.map(Span::records).sum()
    }
}
