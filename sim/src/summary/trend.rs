//! The history of a backlog in bounded memory, and the rate at which it changes.

use crate::engine::{SimDuration, SimTime};

/// At this many buckets, neighbours are merged.
pub(super) const BUCKETS_MAX: usize = 128;

/// Samples of a backlog, in records or bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Trend {
    /// Oldest first. All but the last have the same number of samples.
    buckets: Vec<Bucket>,
}

impl Trend {
    pub(crate) fn add(&mut self, at: SimTime, value: i64) {
        let sample = Bucket {
            first: at,
            last: at,
            min: value,
            max: value,
            samples: 1,
            sum: value.into(),
            time_sum_ns: at.as_nanos().into(),
        };
        if let [first, .., last] = &mut self.buckets[..]
            && last.samples < first.samples
        {
            *last = last.merge(sample);
            return;
        }
        if self.buckets.len() == BUCKETS_MAX {
            self.buckets = self.buckets.chunks(2).map(Bucket::of).collect();
        }
        self.buckets.push(sample);
    }

    pub(crate) fn clear(&mut self) {
        self.buckets.clear();
    }

    pub(crate) fn buckets(&self) -> &[Bucket] {
        &self.buckets
    }

    /// Returns the buckets that begin at most `period` before `end`.
    pub(crate) fn recent(&self, end: SimTime, period: SimDuration) -> &[Bucket] {
        &self.buckets[self.buckets.partition_point(|it| end - it.first > period)..]
    }
}

/// The statistics of consecutive samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Bucket {
    pub first: SimTime,
    pub last: SimTime,
    pub min: i64,
    pub max: i64,
    samples: u64,
    sum: i128,
    time_sum_ns: i128,
}

impl Bucket {
    fn merge(self, later: Bucket) -> Bucket {
        Bucket {
            first: self.first,
            last: later.last,
            min: self.min.min(later.min),
            max: self.max.max(later.max),
            samples: self.samples + later.samples,
            sum: self.sum + later.sum,
            time_sum_ns: self.time_sum_ns + later.time_sum_ns,
        }
    }

    /// Merges `buckets`, which must not be empty.
    pub(crate) fn of(buckets: &[Bucket]) -> Bucket {
        let rest = buckets[1..].iter().copied();
        rest.fold(buckets[0], Bucket::merge)
    }

    /// Compares dips with dips and peaks with peaks, so that batches do not look like a trend.
    pub(crate) fn is_below(self, other: Bucket) -> bool {
        self.min < other.min && self.max < other.max
    }

    /// Returns the change per second from its mean to that of `later`.
    pub(crate) fn growth_per_s(self, later: Bucket) -> f64 {
        let change = |from: i128, to: i128| {
            to as f64 / later.samples as f64 - from as f64 / self.samples as f64
        };
        change(self.sum, later.sum) * 1e9 / change(self.time_sum_ns, later.time_sum_ns)
    }
}
