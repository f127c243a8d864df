//! The records of one producer for one partition, from `send` to their outcome.
//!
//! This sequence is called a stream. Its records are numbered from 0, in the order in which they
//! enter the producer's buffer.
//!
//! Each append of a batch by a leader is a *copy*, so a retry can make a second one. A batch is *open* until the
//! producer reports its outcome. It is *regular* if it is acknowledged with one copy, or fails with none, and no
//! further copy can follow. Regular batches are forgotten. *Irregular* ones are kept for the check of the final logs.

use std::collections::{BTreeMap, BTreeSet};

use smallvec::SmallVec;

use super::offers::{Offer, Offers};
use crate::engine::SimTime;
use crate::event::{Batch, Log, Span};
use crate::suspects::{Clue, suspect_in_any_version};
use isrlab_protocol::profile::Defect;

/// The result of a batch, as its producer reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Pending,
    Acknowledged,
    Failed,
    /// The records of a mirror failed. They stay in its backlog.
    Withdrawn,
}

/// A batch, and where leaders appended it.
#[derive(Clone, Debug)]
pub(super) struct Copies {
    /// The number of the batch's first record in its stream.
    first: u64,
    pub records: u32,
    pub outcome: Outcome,
    /// A broker may append the batch after the producer has its outcome.
    is_uncertain: bool,
    /// How often the producer has given the batch new sequence numbers. Each time explains one more copy in a log.
    renumberings: u16,
    /// The stint and offsets of each append of the batch, oldest first.
    pub spans: SmallVec<[Span; 1]>,
}

/// One append of a batch.
#[derive(Clone, Copy, Debug, Default)]
struct Append {
    /// The number of the batch's first record in its stream.
    first: u64,
    span: Span,
}

/// The ways in which an append differs from "once and in order".
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct AppendAnomalies {
    /// A leader has appended the batch before. This log may lack it.
    pub is_retry: bool,
    /// The producer has not reported an outcome of the batch.
    pub is_pending: bool,
    /// The number of its records that the log already has.
    pub duplicates: u64,
    /// The log already has a later batch.
    pub is_overtaken: bool,
    /// The defect that explains the duplicate or the wrong order.
    pub defect: Option<Defect>,
}

/// The parts of a stream that are empty in a healthy cluster.
#[derive(Clone, Debug, Default)]
struct Irregularities {
    /// Batches with an outcome that may need a check at the end, by their first record number.
    /// The others were appended once and acknowledged, or failed and were never appended.
    irregular: BTreeMap<u64, Copies>,
    /// The number of the next record when the producer last returned to a former leader.
    misrouted_end: u64,
    /// See [`StreamHistory::overtaken_at`].
    overtaken_at: SimTime,
    /// The appends for which the leader did not check the sequence number.
    unchecked: Vec<Append>,
    /// The appends that did not continue the previous one in its stint, each with its first record number.
    /// A batch that is no duplicate can only be overtaken by one of them.
    jumps: BTreeSet<(u64, Span)>,
}

/// The state of one stream.
///
/// A large cluster has tens of thousands of streams. A healthy one uses only its first two cache lines.
#[derive(Clone, Debug, Default)]
#[repr(C, align(64))]
pub(super) struct StreamHistory {
    /// The records in the producer's buffer that have no outcome.
    pub buffered: Offers,
    /// Batches without an outcome that were appended, or may be, in any order.
    pub open: Vec<Copies>,
    irregularities: Option<Box<Irregularities>>,
    /// The latest append.
    latest: Append,
    /// The records that wait for metadata or for `buffer.memory`.
    pub blocked: Offers,
}

impl StreamHistory {
    /// Returns the entry of a batch, and opens one if it has none.
    #[inline(always)]
    pub(crate) fn copies(&mut self, batch: Batch) -> &mut Copies {
        if let Some(state) = &mut self.irregularities
            && let Some(copies) = state.irregular.get_mut(&batch.first)
        {
            return copies;
        }

        let found = self.open.iter().position(|open| open.first == batch.first);
        let index = found.unwrap_or(self.open.len());
        if found.is_none() {
            self.open.resize_with(index + 1, || Copies::of(batch));
        }
        &mut self.open[index]
    }

    /// Whether a leader has appended a batch that has no outcome yet.
    pub(crate) fn was_appended(&self, batch: Batch) -> bool {
        let mut open = self.open.iter();
        open.any(|copies| copies.first == batch.first && !copies.spans.is_empty())
    }

    /// Returns the appends of a record whose batch has an outcome and is irregular.
    pub(crate) fn irregular_spans(&self, record: u64) -> &[Span] {
        let state = self.irregularities.as_ref();
        let found = state.and_then(|state| state.irregular.range(..=record).next_back());
        found.map_or(&[], |(_, copies)| &copies.spans)
    }

    /// Records that a broker may append the batch even after its outcome.
    pub(crate) fn mark_uncertain(&mut self, batch: Batch) {
        self.copies(batch).is_uncertain = true;
    }

    /// Records that the retry of a batch with this creation time may be queued before older batches.
    pub(crate) fn mark_overtaking(&mut self, created: SimTime) {
        let state = self.irregularities.get_or_insert_default();
        state.overtaken_at = state.overtaken_at.max(created);
    }

    /// Returns the creation time of the newest batch whose retry may have overtaken older ones, or else time 0.
    #[inline]
    pub(crate) fn overtaken_at(&self) -> SimTime {
        let state = self.irregularities.as_ref();
        state.map_or(SimTime::ZERO, |state| state.overtaken_at)
    }

    /// Records that the producer has returned to a former leader.
    pub(crate) fn mark_misrouted(&mut self) {
        self.irregularities.get_or_insert_default().misrouted_end = self.buffered.end();
    }

    /// Records that the producer has given the batch new sequence numbers.
    pub(crate) fn mark_renumbered(&mut self, batch: Batch) {
        let count = &mut self.copies(batch).renumberings;
        *count = count.saturating_add(1);
    }

    /// Records that the leader did not check the sequence number at the batch's latest append.
    pub(crate) fn mark_unchecked(&mut self, batch: Batch) {
        let append = self.copies(batch).spans.last().map(|&span| Append {
            first: batch.first,
            span,
        });
        self.irregularities
            .get_or_insert_default()
            .unchecked
            .extend(append);
    }

    /// Returns the defect that explains why `log` gets a batch twice, if there is one.
    #[cold]
    fn defect_of_duplicate(&mut self, batch: Batch, log: &Log) -> Option<Defect> {
        let copies = self.copies(batch);
        let in_log = copies.spans.iter().filter(|&&span| log.overlaps(span));
        // `log` lacks the new copy, so it has as many copies as there will be duplicates.
        let is_renumbered = in_log.count() <= copies.renumberings.into();

        let state = self.irregularities.get_or_insert_default();
        if !is_renumbered {
            None
        } else if batch.first < state.misrouted_end {
            suspect_in_any_version(Clue::RenumberedAfterFormerLeader)
        } else {
            suspect_in_any_version(Clue::RenumberedStoredBatch)
        }
    }

    /// Returns the defect that explains why `log` gets a batch after a later one, if there is one.
    #[cold]
    fn defect_of_reordering(&mut self, batch: Batch, log: &Log) -> Option<Defect> {
        let state = self.irregularities.get_or_insert_default();
        let overtook = |append: &Append| append.first > batch.first && log.overlaps(append.span);
        let was_overtaken = state.unchecked.iter().any(overtook);
        suspect_in_any_version(Clue::OvertakenByUncheckedBatch).filter(|_| was_overtaken)
    }

    /// Notes the place of an append in the order of the stream. Returns whether `log` already has a later batch.
    #[inline]
    pub(crate) fn is_overtaken(&mut self, batch: Batch, span: Span, log: &Log) -> bool {
        let previous = std::mem::replace(
            &mut self.latest,
            Append {
                first: batch.first,
                span,
            },
        );
        let continues = previous.span.stint == span.stint
            && previous.first + previous.span.records() == batch.first;
        if !continues && batch.first > 0 {
            let irregularities = self.irregularities.get_or_insert_default();
            irregularities.jumps.insert((batch.first, span));
        }

        let jumps = self
            .irregularities
            .iter()
            .flat_map(|state| state.jumps.iter().rev());
        jumps
            .take_while(|(first, _)| *first > batch.first)
            .any(|&(_, later)| log.overlaps(later))
    }

    /// Records that a leader appends a batch at `span`. `log` is the leader's log before the append.
    #[inline]
    pub(crate) fn append(&mut self, batch: Batch, span: Span, log: &Log) -> AppendAnomalies {
        let copies = self.copies(batch);
        // A follower can have copied only the first records of a batch before it was elected.
        let kept = |earlier: &Span| {
            let parts = log.between(earlier.start, earlier.end);
            parts
                .filter(|part| part.stint == earlier.stint)
                .map(Span::records)
                .sum()
        };
        let duplicates = copies
            .spans
            .iter()
            .map(kept)
            .max()
            .unwrap_or(0)
            .min(span.records());
        let is_duplicate = duplicates > 0;
        let is_retry = !copies.spans.is_empty();
        let is_pending = copies.outcome == Outcome::Pending;

        // The batch may have been split since an uncertain attempt.
        copies.records = batch.records;
        copies.spans.push(span);

        let is_overtaken = self.is_overtaken(batch, span, log);
        let defect = if is_duplicate {
            self.defect_of_duplicate(batch, log)
        } else if is_overtaken {
            self.defect_of_reordering(batch, log)
        } else {
            None
        };
        AppendAnomalies {
            is_retry,
            is_pending,
            duplicates,
            is_overtaken,
            defect,
        }
    }

    /// Records the outcome of a batch that waited for a response, and returns its copies.
    #[inline]
    pub(crate) fn settle(&mut self, batch: Batch, outcome: Outcome) -> Copies {
        let index = self.open.iter().position(|open| open.first == batch.first);
        let copies = match index {
            Some(index) => self.open.swap_remove(index),
            None => Copies::of(batch),
        };

        if copies.is_irregular(outcome) {
            self.irregularities
                .get_or_insert_default()
                .irregular
                .insert(
                    batch.first,
                    Copies {
                        outcome,
                        ..copies.clone()
                    },
                );
        }
        copies
    }

    /// Returns the open and the irregular batches.
    pub(crate) fn irregular_batches(&self) -> impl Iterator<Item = &Copies> {
        self.open.iter().chain(
            self.irregularities
                .iter()
                .flat_map(|state| state.irregular.values()),
        )
    }

    /// Returns the records without an outcome.
    pub(crate) fn pending(&self) -> impl Iterator<Item = Offer> + '_ {
        self.buffered.iter().chain(self.blocked.iter())
    }
}

impl Copies {
    fn of(Batch { first, records, .. }: Batch) -> Self {
        Copies {
            first,
            records,
            outcome: Outcome::Pending,
            is_uncertain: false,
            renumberings: 0,
            spans: SmallVec::new(),
        }
    }

    /// Whether the batch can have another number of copies than its `outcome` implies.
    #[inline]
    pub(crate) fn is_irregular(&self, outcome: Outcome) -> bool {
        let expected_copies = match outcome {
            Outcome::Acknowledged => 1,
            Outcome::Pending | Outcome::Failed | Outcome::Withdrawn => 0,
        };
        self.is_uncertain || self.spans.len() != expected_copies
    }
}
