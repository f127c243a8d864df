//! Which producer wrote the records of a partition, in bounded memory.
//!
//! Producers alternate, so their exact order grows with every batch. Only the order of the latest batches is kept.
//! Of older ones, each producer's total is kept between the offsets at which the replicas' logs end.
//! An election drops records from such an offset on.
//!
//! A *turn* is consecutive records of one producer. A *block* is a range of older records whose order is forgotten.
//! A *cut* is an offset at which a block ends.
//!
//! For example, producers A and B write the turns `A2 B1 A3 B4` at offsets 0 to 9. As one block they become `A5 B5`.
//! A loss from offset 0 or 10 on can still be divided between A and B. A loss from offset 4 on cannot.

use std::collections::BTreeMap;

use smallvec::SmallVec;

use super::acks_log::RECENT_RANGES;
use crate::event::{Log, Span};
use isrlab_protocol::Offset;

/// The number of turns that all partitions share. More turns need more memory, and attribute older losses exactly.
const CLUSTER_TURNS: usize = 32_768;
/// The number of turns that a partition of a large cluster keeps.
const PARTITION_TURNS_MIN: usize = 64;
/// With this many turns, a partition counts as busy, and reserves the memory for all its turns.
const BUSY_TURNS: usize = PARTITION_TURNS_MIN * 4;

/// Offsets at which a later loss is likely to begin or end.
type Cuts = SmallVec<[Offset; 5]>;

/// Consecutive records of one producer.
#[derive(Clone, Copy, Debug)]
struct Turn {
    producer: u32,
    records: u32,
}

impl Turn {
    /// Adds the records of `next` if they have the same producer. Returns whether it did.
    #[inline(always)]
    fn absorb(&mut self, next: Turn) -> bool {
        let fits = self.producer == next.producer && next.records <= u32::MAX - self.records;
        if fits {
            self.records += next.records;
        }
        fits
    }
}

/// Consecutive records of one stint.
#[derive(Clone, Debug)]
struct StintRecords {
    span: Span,
    turns: SmallVec<[Turn; 2]>,
    /// The ends of the blocks at the start of `span`, ascending. The turns of a block are sorted by producer.
    block_ends: Cuts,
}

impl StintRecords {
    /// Whether it is known how many records each producer has below `offset`.
    fn can_split_at(&self, offset: Offset) -> bool {
        offset == self.span.start
            || self.block_ends.last().is_none_or(|&end| offset >= end)
            || self.block_ends.contains(&offset)
    }

    /// Merges the older half of the turns into blocks that end at `cuts`. It works in place.
    #[cold]
    fn compact(&mut self, mut cuts: Cuts) {
        let older = self.turns[..self.turns.len() / 2].iter();
        let records: Offset = older.map(|turn| Offset::from(turn.records)).sum();
        let merged_end = self.block_ends.last().copied().unwrap_or(0);
        let recent_start = merged_end.max(self.span.start + records);

        // A cut inside an existing block is useless, because the order there is already forgotten.
        cuts.retain(|cut| {
            (self.span.start + 1..recent_start).contains(&*cut) && self.can_split_at(*cut)
        });
        cuts.push(recent_start);
        cuts.sort_unstable();
        cuts.dedup();

        // `first` is the index of a block's first turn, and `offset` is the offset of its first record.
        let mut first = 0;
        let mut offset = self.span.start;
        for &cut in &cuts {
            let mut end = first;
            while offset < cut {
                offset += Offset::from(self.turns[end].records);
                end += 1;
            }

            // The last turn can reach into the next block.
            let rest = Turn {
                records: (offset - cut) as u32,
                ..self.turns[end - 1]
            };
            self.turns[end - 1].records -= rest.records;
            first = self.merge_block(first, end);
            offset = cut;
            if rest.records > 0 {
                self.turns.insert(first, rest);
            }
        }

        self.block_ends = cuts;
        // With many producers, the blocks must not displace the recent turns.
        self.turns.reserve(first);
    }

    /// Leaves one turn for each producer among the turns `first..end`. Returns their new end.
    fn merge_block(&mut self, first: usize, end: usize) -> usize {
        self.turns[first..end].sort_unstable_by_key(|turn| turn.producer);
        let mut last = first;
        for index in first + 1..end {
            let turn = self.turns[index];
            if !self.turns[last].absorb(turn) {
                last += 1;
                self.turns[last] = turn;
            }
        }
        self.turns.drain(last + 1..end);
        last + 1
    }
}

/// Returns the offsets of `span` at which one of the `logs` begins or ceases to have its records.
fn cuts<'a>(span: Span, logs: impl Iterator<Item = &'a Log>) -> Cuts {
    let mut cuts = Cuts::new();
    for log in logs {
        cuts.push(log.end());
        if let Some(below) = span.clip(span.start, log.end())
            && !log.contains(below)
        {
            cuts.extend(
                log.missing(below)
                    .into_iter()
                    .flat_map(|gap| [gap.start, gap.end]),
            );
        }
    }
    cuts
}

/// Maps the records of a partition to their producers. Records that it had at time 0 have none.
#[derive(Clone, Debug, Default)]
pub(super) struct Authors {
    ranges: SmallVec<[StintRecords; 1]>,
    /// A range is compacted when it has at least this many turns, and no spare capacity.
    turns_max: usize,
}

impl Authors {
    /// Returns an empty map for one of `partitions` partitions.
    pub(super) fn new(partitions: usize) -> Self {
        Authors {
            ranges: SmallVec::new(),
            turns_max: (CLUSTER_TURNS / partitions.next_power_of_two()).max(PARTITION_TURNS_MIN),
        }
    }

    /// Adds a batch. `logs` are those of the partition's replicas.
    #[inline(always)]
    pub(super) fn add<'a>(
        &mut self,
        span: Span,
        producer: u32,
        logs: impl Iterator<Item = &'a Log>,
    ) {
        let records = span.records() as u32;
        let turn = Turn { producer, records };

        let same_stint = self
            .ranges
            .iter_mut()
            .rev()
            .take(RECENT_RANGES)
            .find(|range| range.span.stint == span.stint);
        let Some(range) = same_stint.filter(|range| range.span.end == span.start) else {
            self.ranges.push(StintRecords {
                span,
                turns: SmallVec::from_slice(&[turn]),
                block_ends: Cuts::new(),
            });
            return;
        };

        let is_absorbed = range.turns.last_mut().is_some_and(|last| last.absorb(turn));
        if !is_absorbed {
            if range.turns.len() >= self.turns_max.max(range.turns.capacity()) {
                range.compact(cuts(range.span, logs));
            } else if range.turns.len() == BUSY_TURNS {
                // A busy partition grows once, so that a steady run does not allocate.
                range
                    .turns
                    .reserve(self.turns_max.saturating_sub(BUSY_TURNS));
            }
            range.turns.push(turn);
        }
        range.span.end = span.end;
    }

    /// Returns the number of records in `span` by producer; `None` for a producer whose share is no longer known.
    pub(super) fn count(&self, span: Span) -> BTreeMap<u32, Option<u64>> {
        let mut counts = BTreeMap::new();
        for range in &self.ranges {
            let Some(part) = range.span.intersect(span) else {
                continue;
            };
            let is_known = range.can_split_at(part.start) && range.can_split_at(part.end);

            let mut start = range.span.start;
            for turn in &range.turns {
                let end = start + Offset::from(turn.records);
                if !is_known {
                    counts.insert(turn.producer, None);
                } else if let Some(overlap) = part.clip(start, end)
                    && let Some(count) = counts.entry(turn.producer).or_insert(Some(0))
                {
                    *count += overlap.records();
                }
                start = end;
            }
        }
        counts
    }
}
