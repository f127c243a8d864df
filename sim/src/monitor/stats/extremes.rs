//! The extremes of the backlog and of the reported lags of one mirror or share group.
//!
//! The *backlog* is the true number of unprocessed records, and each formula *reports* a lag as its estimate. Both
//! are summed over the partitions. A formula's extremes are its lowest and highest lag, and how far that was below
//! and above the backlog. The time in which it was wrong is counted with them. A partition without a report is left
//! out on both sides.

use crate::engine::{SimDuration, SimTime};
use crate::summary::{LagCounts, ReaderSummary};

/// A number of records, and its highest value so far.
#[derive(Clone, Copy, Debug, Default)]
struct Gauge {
    value: i64,
    max: i64,
}

/// The lag that one formula reports for all partitions.
#[derive(Clone, Copy, Debug, Default)]
struct Reported {
    /// The sum over the partitions that have a report.
    sum: i128,
    /// The number of partitions that have a report.
    partitions: usize,
    /// The backlog of the partitions that have a report.
    backlog: i64,
    /// The extremes before the current `sum`. The other fields of these counts are unused.
    earlier: LagCounts,
}

impl Reported {
    /// Returns the extremes, including the current report, which has `lasted` this long.
    /// `total_backlog` is the backlog of all partitions.
    fn extremes(&self, total_backlog: i64, tolerance: u64, lasted: SimDuration) -> LagCounts {
        let mut counts = self.earlier;
        let lag = self.sum.clamp(i64::MIN.into(), i64::MAX.into()) as i64;
        let unreported = total_backlog - self.backlog;
        if unreported > 0 {
            let with_unreported = lag.saturating_add(unreported);
            counts.max_with_unreported = counts.max_with_unreported.max(with_unreported);
        }

        if self.partitions > 0 {
            counts.min = Some(counts.min.map_or(lag, |min| min.min(lag)));
            counts.max = counts.max.max(Some(lag));
            counts.below_max = counts.below_max.max(self.backlog.saturating_sub(lag));
            counts.above_max = counts.above_max.max(lag.saturating_sub(self.backlog));
        }

        counts.is_wrong = lag.abs_diff(self.backlog) > tolerance;
        if counts.is_wrong {
            counts.wrong_time += lasted;
        }
        counts
    }
}

/// The current values of one partition.
#[derive(Clone, Debug)]
struct PartitionLags {
    backlog: Gauge,
    /// The lag by each formula; `None` if it is unknown.
    reported: Vec<Option<i64>>,
}

/// The current values of one reader, and their extremes so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Extremes {
    partitions: Vec<PartitionLags>,
    /// The sum over all partitions.
    backlog: Gauge,
    /// The lag by each formula.
    reported: Vec<Reported>,
    changed_at: SimTime,
    /// See [`LagSpec::tolerance`](crate::spec::LagSpec::tolerance).
    tolerance: u64,
}

impl Extremes {
    pub(super) fn new(partitions: usize, formulas: usize, tolerance: u64) -> Self {
        let empty = PartitionLags {
            backlog: Gauge::default(),
            reported: vec![None; formulas],
        };
        Extremes {
            partitions: vec![empty; partitions],
            reported: vec![Reported::default(); formulas],
            tolerance,
            ..Extremes::default()
        }
    }

    /// Counts the current reports before a change, unless they lasted no time. Nobody could read those.
    fn advance(&mut self, now: SimTime) {
        if self.changed_at < now {
            let lasted = now - self.changed_at;
            for formula in &mut self.reported {
                formula.earlier = formula.extremes(self.backlog.value, self.tolerance, lasted);
            }
        }
        self.changed_at = now;
    }

    /// Sets the backlog of one partition, in records.
    pub(super) fn set_backlog(&mut self, partition: usize, backlog: i64, now: SimTime) {
        self.advance(now);
        let PartitionLags {
            backlog: own,
            reported,
        } = &mut self.partitions[partition];
        let change = backlog - own.value;
        for (total, lag) in self.reported.iter_mut().zip(reported) {
            if lag.is_some() {
                total.backlog += change;
            }
        }
        for gauge in [own, &mut self.backlog] {
            gauge.value += change;
            gauge.max = gauge.max.max(gauge.value);
        }
    }

    /// Sets the reported lags of one partition. `lags` has one entry for each formula.
    pub(super) fn set_reported(
        &mut self,
        partition: usize,
        lags: impl Iterator<Item = Option<i64>>,
        now: SimTime,
    ) {
        for (formula, lag) in lags.enumerate() {
            let old = std::mem::replace(&mut self.partitions[partition].reported[formula], lag);
            if old != lag {
                self.advance(now);
                let total = &mut self.reported[formula];
                total.sum += i128::from(lag.unwrap_or(0)) - i128::from(old.unwrap_or(0));
                let backlog = self.partitions[partition].backlog.value;
                if old.is_none() {
                    total.partitions += 1;
                    total.backlog += backlog;
                } else if lag.is_none() {
                    total.partitions -= 1;
                    total.backlog -= backlog;
                }
            }
        }
    }

    /// Writes the extremes until `now` into a reader's summary.
    pub(super) fn copy_to(&self, reader: &mut ReaderSummary, now: SimTime) {
        reader.backlog.records_max = self.backlog.max;
        for (partition, lags) in reader.partitions.iter_mut().zip(&self.partitions) {
            partition.backlog.records_max = lags.backlog.max;
        }

        for ((_, counts), formula) in reader.formulas.iter_mut().zip(&self.reported) {
            let extremes =
                formula.extremes(self.backlog.value, self.tolerance, now - self.changed_at);
            counts.min = extremes.min;
            counts.max = extremes.max;
            counts.max_with_unreported = extremes.max_with_unreported;
            counts.below_max = extremes.below_max;
            counts.above_max = extremes.above_max;
            counts.wrong_time = extremes.wrong_time;
            counts.is_wrong = extremes.is_wrong;
        }
    }
}
