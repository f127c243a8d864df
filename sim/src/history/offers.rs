//! The times at which an application passed records to its producer.

use std::collections::VecDeque;
use std::ops::Range;

use crate::engine::{SimDuration, SimTime};
use crate::protocol::client::Shortage;

/// The error for an event that contradicts earlier events.
#[derive(Clone, Copy, Debug)]
pub(super) struct Contradiction;

/// Records that the application passed to the producer together.
#[derive(Clone, Copy, Debug)]
pub(super) struct Offer {
    pub at: SimTime,
    pub records: u32,
    /// Why `send` blocked, if it did.
    pub blocked_by: Option<Shortage>,
}

/// One offer, or offers of one record each at a constant interval.
#[derive(Clone, Copy, Debug, Default)]
struct Series {
    /// The number of the first record.
    first: u64,
    /// The time of the first record.
    at: SimTime,
    /// Zero for one offer.
    interval: SimDuration,
    records: u32,
    blocked_by: Option<Shortage>,
}

impl Series {
    fn end(&self) -> u64 {
        self.first + u64::from(self.records)
    }

    /// Removes and returns the records with numbers below `end`.
    fn take(&mut self, end: u64) -> Series {
        let records = (end.min(self.end()) - self.first) as u32;
        let taken = Series { records, ..*self };
        self.first = taken.end();
        self.at += self.interval * u64::from(records);
        self.records -= records;
        taken
    }

    fn offers(self) -> impl Iterator<Item = Offer> {
        let (count, records) = match self.interval {
            SimDuration::ZERO => (self.records.min(1), self.records),
            _ => (self.records, 1),
        };
        (0..count).map(move |index| Offer {
            at: self.at + self.interval * u64::from(index),
            records,
            blocked_by: self.blocked_by,
        })
    }
}

/// A queue of offers, which numbers their records from 0. Offers at a constant rate share one entry.
#[derive(Clone, Debug, Default)]
pub(super) struct Offers {
    /// Oldest first. None of them is empty.
    earlier: VecDeque<Series>,
    /// It is inline because most queues have no other. It may be empty.
    last: Series,
}

impl Offers {
    pub(crate) fn is_empty(&self) -> bool {
        self.earlier.is_empty() && self.last.records == 0
    }

    /// The number of the next record.
    pub(crate) fn end(&self) -> u64 {
        self.last.end()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Offer> {
        let all = self.earlier.iter().chain([&self.last]);
        all.copied().flat_map(Series::offers)
    }

    #[inline(always)]
    pub(crate) fn push(&mut self, offer: Offer) {
        let (last, elapsed) = (self.last, offer.at - self.last.at);
        let interval = if last.records == 1 {
            elapsed
        } else {
            last.interval
        };
        if (offer.records, offer.blocked_by) == (1, last.blocked_by)
            && !elapsed.is_zero()
            && last.records < u32::MAX
            && elapsed == interval * u64::from(last.records)
        {
            self.last.interval = interval;
            self.last.records = last.records + 1;
            return;
        }
        if last.records > 0 {
            self.earlier.push_back(last);
        }
        self.last = Series {
            first: last.end(),
            at: offer.at,
            interval: SimDuration::ZERO,
            records: offer.records,
            blocked_by: offer.blocked_by,
        };
    }

    /// Removes records from the oldest offer.
    #[inline(always)]
    pub(crate) fn pop(&mut self, records: u32) -> Result<Offer, Contradiction> {
        let oldest = self.earlier.front_mut().unwrap_or(&mut self.last);
        let offer = oldest.offers().next().filter(|it| it.records >= records);
        let offer = offer.ok_or(Contradiction)?;
        oldest.take(oldest.first + u64::from(records));
        self.earlier.pop_front_if(|oldest| oldest.records == 0);
        Ok(Offer { records, ..offer })
    }

    /// Removes the records with these numbers, and calls `each` for their part of each offer.
    #[inline]
    pub(crate) fn remove(
        &mut self,
        Range { mut start, end }: Range<u64>,
        mut each: impl FnMut(Offer),
    ) -> Result<(), Contradiction> {
        // Most batches complete in order, and need no search.
        let is_before = |series: &Series| series.end() <= start;
        let skipped = self.earlier.front().filter(|oldest| is_before(oldest));
        let mut index = skipped.map_or(0, |_| self.earlier.partition_point(is_before));
        while start < end {
            let series = self.earlier.get_mut(index).unwrap_or(&mut self.last);
            if !(series.first..series.end()).contains(&start) {
                return Err(Contradiction);
            } else if series.first < start {
                let before = series.take(start);
                self.earlier.insert(index, before);
                index += 1;
                continue;
            }
            let taken = series.take(end);
            match (series.records, index) {
                (0, 0) => _ = self.earlier.pop_front(),
                (0, _) => _ = self.earlier.remove(index),
                _ => {}
            }
            start = taken.end();
            for offer in taken.offers() {
                each(offer);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn singles(offer: Offer) -> Vec<(SimTime, Option<Shortage>)> {
        vec![(offer.at, offer.blocked_by); offer.records as usize]
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_map_of_single_records(
            steps in prop::collection::vec((0..10, 0..3u64, 1..4u32, 0..30u64), 0..80),
        ) {
            let (mut offers, mut expected) = (Offers::default(), BTreeMap::new());
            let (mut next, mut at) = (0, SimTime::ZERO);
            for (kind, gap, records, start) in steps {
                if kind < 7 {
                    at += SimDuration::from_nanos(gap);
                    let records = if kind == 0 { records } else { 1 };
                    let offer = Offer { at, records, blocked_by: (kind == 1).then_some(Shortage::Memory) };
                    offers.push(offer);
                    expected.extend((next..).zip(singles(offer)));
                    next += u64::from(records);
                } else if kind == 7 {
                    let oldest = expected.pop_first().map(|(_, record)| vec![record]);
                    prop_assert_eq!(offers.pop(1).ok().map(singles), oldest);
                } else {
                    let (numbers, mut removed) = (start..start + u64::from(records), Vec::new());
                    let result = offers.remove(numbers.clone(), |it| removed.extend(singles(it)));
                    prop_assert_eq!(result.is_ok(), removed.len() == records as usize);
                    prop_assert!(numbers.map_while(|it| expected.remove(&it)).eq(removed));
                }
                prop_assert!(offers.iter().flat_map(singles).eq(expected.values().copied()));
            }
        }
    }
}
