//! Measures how a backlog has changed while its reader was behind.
//!
//! Only the second half of that time counts. For example, a reader last kept up at 10 s. Its backlog is 500 records
//! at 20 s, and 300 at 30 s. The change is then −20 records per second, although the backlog rose at first.

use std::collections::VecDeque;

use crate::engine::{SimDuration, SimTime};

/// The periods in which a reader was behind. The *open period* is the one that has not ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Growth {
    /// The start of the open period: the last sample in which the reader kept up.
    kept_up_at: SimTime,
    /// The length of the longest period that has ended.
    longest: SimDuration,
    /// When the latest period ended.
    pub caught_up_at: Option<SimTime>,
    /// The time and the records of each sample since the middle of the open period.
    /// A run has a bounded number of samples.
    second_half: VecDeque<(SimTime, i64)>,
}

impl Growth {
    /// Adds a sample of the backlog.
    pub(crate) fn add(&mut self, at: SimTime, records: i64, is_behind: bool) {
        if !is_behind {
            if self.is_behind() {
                self.longest = self.longest.max(at - self.kept_up_at);
                self.caught_up_at = Some(at);
            }
            self.kept_up_at = at;
        }

        self.second_half.push_back((at, records));

        // The last sample at or before the middle stays, as the start of the second half.
        let middle = self.middle();
        while let Some(&(next_at, _)) = self.second_half.get(1)
            && next_at <= middle
        {
            self.second_half.pop_front();
        }
    }

    /// Returns the length of the open period; 0 if the reader keeps up.
    fn open_length(&self) -> SimDuration {
        let latest = self.second_half.back();
        latest.map_or(SimDuration::ZERO, |&(at, _)| at - self.kept_up_at)
    }

    /// Returns the middle of the open period.
    pub(crate) fn middle(&self) -> SimTime {
        self.kept_up_at + self.open_length() / 2
    }

    /// Whether the reader was behind in the latest sample.
    pub(crate) fn is_behind(&self) -> bool {
        !self.open_length().is_zero()
    }

    /// Returns the length of the longest period, open or not.
    pub(crate) fn longest_period(&self) -> SimDuration {
        self.longest.max(self.open_length())
    }

    /// Whether the reader has been behind for longer than ever before, and its backlog does not shrink.
    pub(crate) fn is_falling_behind(&self) -> bool {
        self.is_longest() && self.change_per_s() >= 0.0
    }

    /// Whether the open period is longer than each earlier one.
    pub(crate) fn is_longest(&self) -> bool {
        self.open_length() > self.longest
    }

    /// Returns the change over the second half of the open period, in records per second; 0 if the reader keeps up.
    pub(crate) fn change_per_s(&self) -> f64 {
        match (self.second_half.front(), self.second_half.back()) {
            (Some(&(from, before)), Some(&(until, after))) if from < until => {
                (after - before) as f64 * 1e9 / (until - from).as_nanos() as f64
            }
            _ => 0.0,
        }
    }
}
