//! The `acks` setting of every record that a leader appended for a producer.

use super::Span;
use crate::protocol::{Acks, Offset};

/// All settings, in the order in which counts are indexed.
pub(super) const ACKS: [Acks; 3] = [Acks::None, Acks::Leader, Acks::All];

/// The number of ranges at which old ones are merged.
const RANGES_MAX: usize = 4096;

#[derive(Clone, Copy, Debug)]
struct Range {
    span: Span,
    by_acks: [u64; ACKS.len()],
}

impl Range {
    /// The counts below `offset`. In a merged range they are in proportion, and still add up.
    fn below(&self, offset: Offset) -> [u64; ACKS.len()] {
        let (mut wanted, mut left) = ((offset - self.span.start) as u64, self.span.records());
        self.by_acks.map(|count| {
            let share = (u128::from(wanted) * u128::from(count) / u128::from(left.max(1))) as u64;
            (wanted, left) = (wanted - share, left - count);
            share
        })
    }
}

/// Memory grows with the number of terms, not with the number of records.
///
/// If producers with different `acks` alternate in one partition more than 4,096 times, old ranges are merged.
/// Totals stay exact; the split by `acks` of a loss that ends inside such a range is in proportion.
#[derive(Clone, Debug, Default)]
pub(super) struct Written {
    ranges: Vec<Range>,
    merge_at: usize,
}

impl Written {
    #[inline]
    pub fn add(&mut self, span: Span, acks: Acks) {
        let acks = acks as usize;
        // An old leader and a new one can write in turns.
        let last = self.ranges.iter_mut().rev().take(4).find(|range| range.span.term == span.term);
        match last.filter(|last| last.span.end == span.start && last.by_acks[acks] == last.span.records()) {
            Some(last) => {
                (last.span.end, last.by_acks[acks]) = (span.end, last.by_acks[acks] + span.records())
            }
            None => {
                let mut by_acks = [0; ACKS.len()];
                by_acks[acks] = span.records();
                self.ranges.push(Range { span, by_acks });
                if self.ranges.len() >= self.merge_at.max(RANGES_MAX) {
                    self.merge();
                }
            }
        }
    }

    /// Merges neighbours in the older half, in pairs.
    #[cold]
    fn merge(&mut self) {
        let recent = self.ranges.split_off(self.ranges.len() / 2);
        self.ranges.sort_unstable_by_key(|range| range.span);
        let mut is_pair = false;
        self.ranges.dedup_by(|next, range| {
            is_pair = !is_pair && (range.span.term, range.span.end) == (next.span.term, next.span.start);
            if is_pair {
                range.span.end = next.span.end;
                range.by_acks = std::array::from_fn(|acks| range.by_acks[acks] + next.by_acks[acks]);
            }
            is_pair
        });
        self.ranges.extend(recent);
        self.merge_at = self.ranges.len() + RANGES_MAX / 4;
    }

    pub fn spans(&self) -> impl Iterator<Item = Span> + '_ {
        self.ranges.iter().map(|range| range.span)
    }

    /// The number of records in `span` for each setting that has any.
    pub fn count(&self, span: Span) -> impl Iterator<Item = (Acks, u64)> + use<> {
        let mut counts = [0; ACKS.len()];
        for range in &self.ranges {
            let Some(part) = range.span.intersect(span) else { continue };
            let (before, after) = (range.below(part.start), range.below(part.end));
            counts = std::array::from_fn(|acks| counts[acks] + after[acks] - before[acks]);
        }
        ACKS.into_iter().zip(counts).filter(|(_, count)| *count > 0)
    }
}
