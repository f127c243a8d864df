//! The times of appended batches, for `retention-keeps-recent`.
//!
//! A segment has its own largest timestamp, and retention decides by that. A bug in it would excuse its own effect.
//! So the check has this second record. To bound its memory, it keeps only the youngest batch of each segment.
//!
//! [`StintId`] defines a stint.

use std::collections::BTreeMap;

use crate::log::Span;
use crate::{StintId, TimeMs};

/// A batch, and the time from which its age counts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DatedBatch {
    pub span: Span,
    /// Its largest timestamp. Before Kafka 0.10.1, the time of its append. Negative if it has no timestamp.
    pub time: TimeMs,
}

/// The youngest batch of each segment of one partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct YoungestBatches {
    /// The batches of each stint, in order of offset.
    by_stint: BTreeMap<StintId, Vec<DatedBatch>>,
}

impl YoungestBatches {
    /// Adds the first batch of a segment.
    pub(crate) fn begin_segment(&mut self, batch: DatedBatch) {
        self.by_stint
            .entry(batch.span.stint)
            .or_default()
            .push(batch);
    }

    /// Adds a later batch of the last segment.
    pub(crate) fn extend_segment(&mut self, batch: DatedBatch) {
        let batches = self.by_stint.entry(batch.span.stint).or_default();
        match batches.last_mut() {
            Some(youngest) if youngest.time > batch.time => {}
            Some(youngest) => *youngest = batch,
            None => batches.push(batch),
        }
    }

    /// Returns the batches that have a time, and lie wholly within `span`.
    pub(crate) fn within(&self, span: Span) -> impl Iterator<Item = DatedBatch> {
        let batches = self
            .by_stint
            .get(&span.stint)
            .into_iter()
            .flatten()
            .copied();
        batches
            .take_while(move |batch| batch.span.end <= span.end)
            .filter(move |batch| batch.span.start >= span.start && batch.time >= TimeMs::ZERO)
    }

    /// Drops the batches of a stint that begin before the end of `deleted`.
    pub(crate) fn forget(&mut self, deleted: Span) {
        if let Some(batches) = self.by_stint.get_mut(&deleted.stint) {
            batches.retain(|batch| batch.span.start >= deleted.end);
        }
    }
}
