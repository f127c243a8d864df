//! The times at which an application passed records to its producer.
//!
//! The checker needs these times to compute each record's wait. To save memory, a steady load is stored as a
//! [`Series`]. For example, single records at 10, 12 and 14 ms become "3 records from 10 ms on, every 2 ms".

use std::collections::VecDeque;
use std::ops::Range;

use crate::engine::{SimDuration, SimTime};
use isrlab_protocol::client::Shortage;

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
    /// The time between two records; zero if all belong to one offer.
    interval: SimDuration,
    records: u32,
    blocked_by: Option<Shortage>,
}

impl Series {
    /// Returns the number after that of the last record.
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

    /// Returns the offers that the series stands for, oldest first.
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
    /// The series before `last`, oldest first. None of them is empty.
    earlier: VecDeque<Series>,
    /// The newest series, which may be empty. It is inline because most queues have no other.
    last: Series,
}

impl Offers {
    pub(crate) fn is_empty(&self) -> bool {
        self.earlier.is_empty() && self.last.records == 0
    }

    /// Returns the number of the next record.
    pub(crate) fn end(&self) -> u64 {
        self.last.end()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Offer> {
        let all = self.earlier.iter().chain([&self.last]);
        all.copied().flat_map(Series::offers)
    }

    /// Adds an offer. It extends the last series if it is the next single record at that rate.
    #[inline(always)]
    pub(crate) fn push(&mut self, offer: Offer) {
        let last = self.last;
        let elapsed = offer.at - last.at;
        // The second record of a series sets its interval.
        let interval = if last.records == 1 {
            elapsed
        } else {
            last.interval
        };

        let is_like_last = offer.records == 1 && offer.blocked_by == last.blocked_by;
        if is_like_last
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

    /// Removes records from the oldest offer. Fails if that offer has too few.
    #[inline(always)]
    pub(crate) fn pop(&mut self, records: u32) -> Result<Offer, Contradiction> {
        let oldest = self.earlier.front_mut().unwrap_or(&mut self.last);
        let offer = oldest
            .offers()
            .next()
            .filter(|offer| offer.records >= records);
        let offer = offer.ok_or(Contradiction)?;

        oldest.take(oldest.first + u64::from(records));
        self.earlier.pop_front_if(|oldest| oldest.records == 0);
        Ok(Offer { records, ..offer })
    }

    /// Removes the records with these numbers, and calls `each` for their part of each offer.
    ///
    /// Fails at the first record that is not in the queue.
    #[inline]
    pub(crate) fn remove(
        &mut self,
        Range { mut start, end }: Range<u64>,
        mut each: impl FnMut(Offer),
    ) -> Result<(), Contradiction> {
        // Most batches complete in order, and need no search.
        let is_before = |series: &Series| series.end() <= start;
        let mut index = match self.earlier.front() {
            Some(oldest) if is_before(oldest) => self.earlier.partition_point(is_before),
            _ => 0,
        };

        while start < end {
            let series = self.earlier.get_mut(index).unwrap_or(&mut self.last);
            if !(series.first..series.end()).contains(&start) {
                return Err(Contradiction);
            }

            // Records before `start` stay in the queue, as a series of their own.
            if series.first < start {
                let before = series.take(start);
                self.earlier.insert(index, before);
                index += 1;
                continue;
            }

            let taken = series.take(end);
            if series.records == 0 {
                // If the series is `last`, `index` is past the end, and nothing is removed.
                if index == 0 {
                    self.earlier.pop_front();
                } else {
                    self.earlier.remove(index);
                }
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
            let mut offers = Offers::default();
            let mut expected = BTreeMap::new();
            let mut next = 0;
            let mut at = SimTime::ZERO;

            // Of ten kinds of step, seven push, one pops, and two remove a range.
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
                    let numbers = start..start + u64::from(records);
                    let mut removed = Vec::new();
                    let result = offers.remove(numbers.clone(), |offer| removed.extend(singles(offer)));
                    prop_assert_eq!(result.is_ok(), removed.len() == records as usize);
                    prop_assert!(numbers.map_while(|number| expected.remove(&number)).eq(removed));
                }
                prop_assert!(offers.iter().flat_map(singles).eq(expected.values().copied()));
            }
        }
    }
}
