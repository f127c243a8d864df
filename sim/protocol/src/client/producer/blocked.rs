//! The records that wait in `KafkaProducer.send`, for metadata or for `buffer.memory`.
//!
//! An *append* is one call of `Producer::append`. To save memory, regular appends are stored as one
//! *series*. For example, single records for one partition at 10, 12 and 14 ms become the append at 10 ms,
//! an interval of 2 ms and a count of 3.

use std::collections::VecDeque;
use std::ops::Range;

use crate::time::{SimDuration, SimTime};

/// The reason why `KafkaProducer.send` blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shortage {
    /// The producer has dropped its metadata (`KafkaProducer.waitOnMetadata`).
    Metadata,
    /// `buffer.memory` is full.
    Memory,
}

/// The waiting records of one append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Blocked {
    /// When the application sent the records.
    pub since: SimTime,
    pub partition: u32,
    pub records: u32,
    /// The size of each record.
    pub record_bytes: u32,
}

/// One append, or appends of one record each at a constant interval above zero.
#[derive(Clone, Copy, Debug)]
struct Series {
    first: Blocked,
    interval: SimDuration,
    /// The number of appends, including `first`.
    count: u32,
    /// Each append goes to the next partition. Otherwise all go to the same one.
    is_round_robin: bool,
}

impl Series {
    /// Returns the append at `index`, from 0. An index of `count` gives the one that would continue the series.
    fn nth(&self, index: u32, partitions: &Range<u32>) -> Blocked {
        let mut append = self.first;
        append.since += self.interval * index.into();
        if self.is_round_robin {
            let partition_count = partitions.len() as u32;
            let position = append.partition - partitions.start + index % partition_count;
            append.partition = partitions.start + position % partition_count;
        }
        append
    }
}

/// Appends in the order of their arrival.
#[derive(Clone, Debug)]
pub(super) struct BlockedQueue {
    series: VecDeque<Series>,
    /// All partitions of the producer.
    partitions: Range<u32>,
}

impl BlockedQueue {
    pub(crate) fn new(partitions: Range<u32>) -> Self {
        let series = VecDeque::new();
        BlockedQueue { series, partitions }
    }

    /// Returns the number of series, which determines the memory of the queue.
    pub(crate) fn len(&self) -> usize {
        self.series.len()
    }

    /// Returns the oldest append.
    pub(crate) fn front(&self) -> Option<Blocked> {
        self.series.front().map(|series| series.first)
    }

    /// Adds an append to the newest series if it continues that series. Otherwise starts a new one.
    #[inline]
    pub(crate) fn push(&mut self, append: Blocked) {
        if let Some(last) = self.series.back_mut()
            && append.records == 1
            && append.since > last.first.since
            && last.count < u32::MAX
        {
            // The second append sets the pattern of a series.
            if last.count == 1 {
                last.interval = append.since - last.first.since;
                last.is_round_robin = append.partition != last.first.partition;
            }
            if last.nth(last.count, &self.partitions) == append {
                last.count += 1;
                return;
            }
        }

        self.series.push_back(Series {
            first: append,
            interval: SimDuration::ZERO,
            count: 1,
            is_round_robin: false,
        });
    }

    /// Removes some or all records of [`Self::front`].
    #[inline]
    pub(crate) fn remove(&mut self, records: u32) {
        let oldest = &mut self.series[0];
        if records < oldest.first.records {
            oldest.first.records -= records;
        } else if oldest.count > 1 {
            oldest.first = oldest.nth(1, &self.partitions);
            oldest.count -= 1;
        } else {
            self.series.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The history checker stores each of these appends, so the limit for overload must count each.
    #[test]
    fn appends_at_one_time_are_not_a_series() {
        let mut queue = BlockedQueue::new(0..1);
        for _ in 0..3 {
            queue.push(Blocked {
                since: SimTime::ZERO,
                partition: 0,
                records: 1,
                record_bytes: 1,
            });
        }
        assert_eq!(queue.len(), 3);
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_queue_of_single_appends(
            steps in prop::collection::vec((0..3u64, 0..3u32, 1..3u32, 1..3u32, 0..6, 0..8), 0..40),
        ) {
            let mut queue = BlockedQueue::new(7..10);
            let mut expected = VecDeque::new();
            let mut since = SimTime::ZERO;
            let mut position = 0;

            for (gap, step, records, record_bytes, pushes, removals) in steps {
                for _ in 0..pushes {
                    since += SimDuration::from_nanos(gap);
                    position += step;
                    let append = Blocked { since, partition: 7 + position % 3, records, record_bytes };
                    queue.push(append);
                    expected.push_back(append);
                }
                for _ in 0..removals {
                    prop_assert_eq!(queue.front(), expected.front().copied());
                    let Some(oldest) = expected.front_mut() else { break };
                    queue.remove(1);
                    oldest.records -= 1;
                    expected.pop_front_if(|append| append.records == 0);
                }
            }
        }
    }
}
