//! The extremes of the backlog and of the reported lags of one mirror or share group.

use super::reports::Reports;
use crate::engine::SimTime;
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
    /// The sum over the partitions that have a report, and their number.
    sum: i128,
    partitions: usize,
    /// Only its extremes are used. They do not include `sum` yet.
    earlier: LagCounts,
}

impl Reported {
    /// Returns the extremes, including the current report.
    fn extremes(&self, backlog: i64) -> LagCounts {
        let mut counts = self.earlier;
        if self.partitions > 0 {
            let lag = self.sum.clamp(i64::MIN.into(), i64::MAX.into()) as i64;
            counts.min = Some(counts.min.map_or(lag, |min| min.min(lag)));
            counts.max = counts.max.max(Some(lag));
            counts.below_max = counts.below_max.max(backlog.saturating_sub(lag));
            counts.above_max = counts.above_max.max(lag.saturating_sub(backlog));
        }
        counts
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Extremes {
    /// The backlog and the reported lags of each partition.
    partitions: Vec<(Gauge, Vec<Option<i64>>)>,
    backlog: Gauge,
    reported: Vec<Reported>,
    changed_at: SimTime,
}

impl Extremes {
    pub(super) fn new(partitions: usize, formulas: usize) -> Self {
        Extremes {
            partitions: vec![(Gauge::default(), vec![None; formulas]); partitions],
            reported: vec![Reported::default(); formulas],
            ..Extremes::default()
        }
    }

    /// Counts the current reports before a change, unless they lasted no time. Nobody could read those.
    fn advance(&mut self, now: SimTime) {
        if std::mem::replace(&mut self.changed_at, now) < now {
            for formula in &mut self.reported {
                formula.earlier = formula.extremes(self.backlog.value);
            }
        }
    }

    pub(super) fn set_backlog(&mut self, partition: usize, backlog: i64, now: SimTime) {
        self.advance(now);
        let own = &mut self.partitions[partition].0;
        let change = backlog - own.value;
        for gauge in [own, &mut self.backlog] {
            gauge.value += change;
            gauge.max = gauge.max.max(gauge.value);
        }
    }

    pub(super) fn set_reported(&mut self, partition: usize, reports: &[Reports], now: SimTime) {
        for (formula, &Reports { lag, .. }) in reports.iter().enumerate() {
            let old = std::mem::replace(&mut self.partitions[partition].1[formula], lag);
            if old != lag {
                self.advance(now);
                let total = &mut self.reported[formula];
                total.sum += i128::from(lag.unwrap_or(0)) - i128::from(old.unwrap_or(0));
                total.partitions += usize::from(lag.is_some());
                total.partitions -= usize::from(old.is_some());
            }
        }
    }

    pub(super) fn copy_to(&self, reader: &mut ReaderSummary) {
        reader.backlog.records_max = self.backlog.max;
        for (partition, (gauge, _)) in reader.partitions.iter_mut().zip(&self.partitions) {
            partition.backlog.records_max = gauge.max;
        }
        for ((_, counts), formula) in reader.formulas.iter_mut().zip(&self.reported) {
            let extremes = formula.extremes(self.backlog.value);
            (counts.min, counts.max) = (extremes.min, extremes.max);
            (counts.below_max, counts.above_max) = (extremes.below_max, extremes.above_max);
        }
    }
}
