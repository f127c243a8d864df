//! The whole cluster over time, in a fixed number of intervals.
//!
//! Plots use these totals. The intervals cover the *load*: the time in which applications offer records. For example,
//! a load of 100 s has 200 intervals of 500 ms. One extra interval covers the time afterwards, in which the run
//! *settles*.

use super::{PartitionCounts, Timelines};
use crate::engine::{SimDuration, SimTime};

/// The most intervals of a load. More would give finer plots, and need more memory in every run.
const INTERVALS_MAX: u64 = 300;

/// Intervals of 10^17 ns are long enough for any duration that fits in a `u64`.
const POWER_OF_TEN_MAX: u32 = 17;

/// The whole cluster over time, in at most 300 intervals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overview {
    /// The length of an interval: 1, 2 or 5 times a power of ten nanoseconds. The last interval can
    /// be shorter.
    pub interval: SimDuration,
    intervals: Vec<IntervalTotals>,
    /// When the load ended, and the totals since then.
    settling: Option<(SimTime, IntervalTotals)>,
    /// When the run ended.
    pub(super) end: SimTime,
    /// The index of the interval of the latest event.
    current: usize,
    /// When the interval after `current` begins.
    next_begins: SimTime,
}

/// The totals of all clients in one interval, and the peak counts of unhealthy partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IntervalTotals {
    /// Records that applications and mirrors passed to producers.
    pub offered: u64,
    /// Records for which producers reported success.
    pub acknowledged: u64,
    /// Records for which producers reported an error.
    pub failed: u64,
    /// Records that were offered in this interval and still wait at the end of the run. If there are
    /// any, the waits are lower bounds.
    pub pending: u64,
    /// Records that consumers received.
    pub read: u64,
    /// Acknowledged records that were lost in this interval, in all partitions.
    pub lost: u64,
    /// Failed attempts to send a batch.
    pub errors: u64,
    /// The longest wait of the records that were offered in this interval, whatever their outcome.
    /// A wait lasts from the offer until the record is acknowledged and committed, as for an outage.
    pub wait_max: SimDuration,
    /// The sum of the waits of the records that were offered in this interval, in nanoseconds.
    wait_sum: u128,
    /// The number of waits in `wait_sum`. A mirror's records have none: their delay is its backlog.
    waits: u64,
    /// The maximum of each partition count during the interval.
    pub partitions: PartitionCounts,
    /// The number of partitions that had an outage during the interval.
    pub unavailable: u32,
}

impl IntervalTotals {
    /// Returns the mean wait of the records that were offered in this interval; `None` if there are none.
    pub fn wait_mean(&self) -> Option<SimDuration> {
        let nanos = self.wait_sum.checked_div(self.waits.into())?;
        Some(SimDuration::from_nanos(nanos as u64))
    }
}

impl Overview {
    /// Returns an empty overview, with the shortest round interval that is long enough for a load of `duration`.
    pub(super) fn new(duration: SimDuration) -> Self {
        let length = (0..=POWER_OF_TEN_MAX)
            .flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)))
            .find(|&length| duration.as_nanos().div_ceil(length) <= INTERVALS_MAX);
        let interval =
            SimDuration::from_nanos(length.expect("the longest run has 300 intervals of 10^17 ns"));

        let count = duration.as_nanos().div_ceil(interval.as_nanos()).max(1) as usize;
        let intervals = vec![IntervalTotals::default(); count];
        Overview {
            interval,
            intervals,
            next_begins: SimTime::ZERO + interval,
            ..Overview::default()
        }
    }

    /// Returns each interval with its times in nanoseconds: at most 300, from time 0 to the end of the load.
    pub fn iter(&self) -> impl Iterator<Item = (std::ops::Range<u64>, IntervalTotals)> + '_ {
        let end_of_load = self.settling.map_or(self.end, |(since, _)| since);
        let end = end_of_load.as_nanos();
        let length = self.interval.as_nanos();

        let times = (0..).map(move |index| index * length..end.min((index + 1) * length));
        times
            .take_while(|time| !time.is_empty())
            .zip(self.intervals.iter().copied())
    }

    /// Returns the time in which the run settled, in nanoseconds, and its totals; `None` if it needed no time.
    pub fn settling(&self) -> Option<(std::ops::Range<u64>, IntervalTotals)> {
        let (since, totals) = self.settling?;
        (since < self.end).then(|| (since.as_nanos()..self.end.as_nanos(), totals))
    }

    /// Begins the interval in which the run settles.
    pub(super) fn end_load(&mut self, at: SimTime, partitions: PartitionCounts) {
        self.advance(at, partitions);
        let totals = IntervalTotals {
            partitions,
            ..IntervalTotals::default()
        };
        self.settling = Some((at, totals));
    }

    /// Moves to the interval of `now`. Each new interval starts with the partition counts `counts`.
    #[inline]
    pub(super) fn advance(&mut self, now: SimTime, counts: PartitionCounts) {
        while now >= self.next_begins && self.current + 1 < self.intervals.len() {
            self.current += 1;
            self.next_begins += self.interval;
            self.intervals[self.current].partitions = counts;
        }
    }

    /// Returns the interval of the latest event.
    #[inline]
    pub(super) fn current(&mut self) -> &mut IntervalTotals {
        match &mut self.settling {
            Some((_, totals)) => totals,
            None => &mut self.intervals[self.current],
        }
    }

    /// Returns the interval of an earlier time.
    #[inline]
    pub(super) fn at(&mut self, at: SimTime) -> &mut IntervalTotals {
        if self.settling.as_ref().is_some_and(|(since, _)| at > *since) {
            return self.current();
        }

        let is_current = at + self.interval >= self.next_begins;
        let index = if is_current {
            self.current
        } else {
            (at.as_nanos() / self.interval.as_nanos()) as usize
        };
        &mut self.intervals[index]
    }

    /// Takes back the offer of records that a mirror will read again.
    pub(super) fn withdraw(&mut self, offered_at: SimTime, records: u32) {
        let totals = self.at(offered_at);
        let rest = u64::from(records).saturating_sub(totals.offered);
        totals.offered = totals.offered.saturating_sub(records.into());

        // An offer at the very end of the load can belong to the time in which the run settles.
        let current = self.current();
        current.offered = current.offered.saturating_sub(rest);
    }

    /// Counts a wait in the interval of its offer. It does not need [`Overview::advance`].
    #[inline]
    pub(super) fn add_wait(&mut self, offered_at: SimTime, wait: SimDuration, records: u32) {
        let index = (offered_at.as_nanos() / self.interval.as_nanos()) as usize;
        let last = self.intervals.len() - 1;
        let interval = &mut self.intervals[index.min(last)];
        interval.wait_max = interval.wait_max.max(wait);
        interval.waits += u64::from(records);
        interval.wait_sum += u128::from(wait.as_nanos()) * u128::from(records);
    }

    /// Takes the waits of an overview with the same intervals.
    pub(super) fn set_waits(&mut self, source: &Overview) {
        for (interval, source) in self.intervals.iter_mut().zip(&source.intervals) {
            interval.wait_max = source.wait_max;
            interval.waits = source.waits;
            interval.wait_sum = source.wait_sum;
        }
    }

    /// Counts in each interval the partitions that had an outage during it.
    pub(super) fn add_outages(&mut self, outages: &Timelines) {
        for timeline in &outages.partitions {
            if timeline.listed().is_empty() {
                continue;
            }

            for (index, interval) in (0..).zip(&mut self.intervals) {
                let start = SimTime::ZERO + self.interval * index;
                let next = timeline.next(start);
                if next.is_some_and(|outage| outage.from < start + self.interval) {
                    interval.unavailable += 1;
                }
            }

            if let Some((since, totals)) = &mut self.settling
                && timeline.next(*since).is_some()
            {
                totals.unavailable += 1;
            }
        }
    }

    /// Raises the current interval's maxima to at least `counts`.
    pub(super) fn add_counts(&mut self, counts: PartitionCounts) {
        let highest = &mut self.current().partitions;
        highest.under_replicated = highest.under_replicated.max(counts.under_replicated);
        highest.under_min_isr = highest.under_min_isr.max(counts.under_min_isr);
        highest.offline = highest.offline.max(counts.offline);
    }
}
