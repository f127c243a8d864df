//! Which producer wrote the records of a partition, in bounded memory.
//!
//! Producers alternate, so their exact order grows with every batch. Only the order of the latest batches is kept.
//! Of older ones, each producer's total is kept between the offsets at which the replicas' logs end.
//! An election drops records from such an offset on.

use std::collections::BTreeMap;

use smallvec::SmallVec;

use crate::event::Span;
use crate::protocol::Offset;

/// The number of turns that all partitions share.
const CLUSTER_TURNS: usize = 32_768;
/// The number of turns that a partition of a large cluster keeps.
const PARTITION_TURNS_MIN: usize = 64;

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

/// Consecutive records of one term.
#[derive(Clone, Debug)]
struct Range {
    span: Span,
    turns: SmallVec<[Turn; 2]>,
    /// The ends of the blocks at the start of `span`, ascending. The turns of a block are sorted by producer.
    block_ends: Vec<Offset>,
}

impl Range {
    /// Whether it is known how many records each producer has below `offset`.
    fn can_split_at(&self, offset: Offset) -> bool {
        offset == self.span.start
            || self.block_ends.last().is_none_or(|&end| offset >= end)
            || self.block_ends.contains(&offset)
    }

    /// Merges the older half of the turns into blocks that end at `cuts`.
    #[cold]
    fn compact(&mut self, mut cuts: Vec<Offset>) {
        cuts.retain(|&cut| self.can_split_at(cut));
        let half = self.turns.len() / 2;
        let mut merged = Vec::new();
        let mut block = Vec::with_capacity(half);
        let mut block_ends = Vec::new();
        let mut end = self.span.start;

        for (index, &turn) in self.turns.iter().enumerate() {
            let start = end;
            end += Offset::from(turn.records);
            let is_recent = index >= half && self.block_ends.last() <= Some(&start);
            let cuts_in_turn = cuts.iter().filter(|cut| (start..end).contains(cut));
            let mut stops = SmallVec::<[Offset; 4]>::from_iter(cuts_in_turn.copied());
            stops.extend(is_recent.then_some(start));
            stops.sort_unstable();
            stops.dedup();

            let mut rest = turn;
            for stop in stops {
                let records = rest.records - (end - stop) as u32;
                rest.records -= records;
                block.extend((records > 0).then_some(Turn { records, ..turn }));
                block.sort_unstable_by_key(|turn| turn.producer);
                block.dedup_by(|next, previous| previous.absorb(*next));
                merged.append(&mut block);
                block_ends.push(stop);
            }
            if is_recent {
                merged.push(rest);
                merged.extend_from_slice(&self.turns[index + 1..]);
                break;
            }
            block.push(rest);
        }

        self.block_ends = block_ends;
        self.turns.clear();
        self.turns.extend_from_slice(&merged);
        // With many producers, the blocks must not displace the recent turns.
        self.turns.reserve(half / 2);
    }
}

/// Maps the records of a partition to their producers. Records that it had at time 0 have none.
#[derive(Clone, Debug, Default)]
pub(super) struct Authors {
    ranges: SmallVec<[Range; 1]>,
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

    /// Adds a batch. `cuts` returns the offsets of a span at which a later loss is likely to begin or end.
    #[inline(always)]
    pub(super) fn add(
        &mut self,
        span: Span,
        producer: u32,
        cuts: impl FnOnce(Span) -> Vec<Offset>,
    ) {
        let records = span.records() as u32;
        let turn = Turn { producer, records };

        // An old leader and a new one can write alternately, so search the last few ranges.
        let mut latest = self.ranges.iter_mut().rev().take(4);
        let same_term = latest.find(|range| range.span.term == span.term);
        let Some(range) = same_term.filter(|range| range.span.end == span.start) else {
            return self.ranges.push(Range {
                span,
                turns: SmallVec::from_slice(&[turn]),
                block_ends: Vec::new(),
            });
        };

        if !range.turns.last_mut().is_some_and(|last| last.absorb(turn)) {
            if range.turns.len() >= self.turns_max.max(range.turns.capacity()) {
                range.compact(cuts(range.span));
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
                } else if let Some(own) = part.clip(start, end)
                    && let Some(count) = counts.entry(turn.producer).or_insert(Some(0))
                {
                    *count += own.records();
                }
                start = end;
            }
        }
        counts
    }
}
