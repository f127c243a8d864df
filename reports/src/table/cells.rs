//! `cells.csv`: the statistics of each cell of a sweep.
//!
//! A *cell* is one profile with one value of each varied key, over all seeds.

use super::rows::Digits;
use super::{Columns, Table};
use crate::results::MetricStats;
use crate::stats::{Interval, wilson_interval};

pub struct Cells;

/// The statistics of a metric, or the share of runs in which an event occurred.
pub enum CellRow<'a> {
    Metric {
        name: &'a str,
        unit: &'a str,
        stats: &'a MetricStats,
    },
    Share {
        name: &'a str,
        runs: u64,
        /// The number of runs in which the event occurred.
        hits: u64,
    },
}

impl CellRow<'_> {
    fn stats(&self) -> Option<&MetricStats> {
        match self {
            CellRow::Metric { stats, .. } => Some(stats),
            CellRow::Share { .. } => None,
        }
    }

    fn interval(&self) -> Option<Interval> {
        match self {
            CellRow::Metric { stats, .. } => stats.moments.mean_interval(),
            CellRow::Share { runs, hits, .. } => wilson_interval(*hits, *runs),
        }
    }
}

impl Table for Cells {
    type Row<'a> = CellRow<'a>;
    const NAME: &'static str = "cells";
    const ROW: &'static str = "one metric, or one share of runs, in one cell";

    fn columns() -> Columns<Self> {
        let columns = Columns::<Self>::new()
            .text(
                "metric",
                "name",
                "The metric's column name in `runs`, or the name of the share.",
                |row| match row {
                    CellRow::Metric { name, .. } | CellRow::Share { name, .. } => name,
                },
            )
            .text(
                "unit",
                "count, ms, 1/s, share",
                "The unit of the following numbers.",
                |row| match row {
                    CellRow::Metric { unit, .. } => unit,
                    CellRow::Share { .. } => "share",
                },
            )
            .value(
                "runs",
                "runs",
                "Runs in which the metric has a value. If there are none, there is no row.",
                |row| match row {
                    CellRow::Metric { stats, .. } => stats.moments.count(),
                    CellRow::Share { runs, .. } => *runs,
                },
            )
            .value(
                "hits",
                "runs",
                "For a share: runs in which the event occurred.",
                |row| match row {
                    CellRow::Share { hits, .. } => Some(*hits),
                    CellRow::Metric { .. } => None,
                },
            )
            .value(
                "mean",
                "as in unit",
                "The arithmetic mean; for a share, hits ÷ runs.",
                |row| match row {
                    CellRow::Share { runs, hits, .. } => Some(Digits(*hits as f64 / *runs as f64)),
                    CellRow::Metric { stats, .. } => stats.moments.mean().map(Digits),
                },
            )
            .value(
                "standard_deviation",
                "as in unit",
                "The standard deviation (n − 1). Empty with fewer than two runs.",
                |row| row.stats()?.moments.standard_deviation().map(Digits),
            )
            .value("min", "as in unit", "The smallest value.", |row| {
                row.stats()?.moments.min().map(Digits)
            });
        let quantiles = [
            (
                "p05",
                "The 5 % quantile, interpolated as in NumPy and R (type 7).",
                0.05,
            ),
            ("p25", "The first quartile.", 0.25),
            ("p50", "The median.", 0.5),
            ("p75", "The third quartile.", 0.75),
            ("p95", "The 95 % quantile.", 0.95),
        ];
        let columns = quantiles
            .into_iter()
            .fold(columns, |columns, (name, doc, share)| {
                columns.value(name, "as in unit", doc, move |row| {
                    let MetricStats { moments, quantiles } = row.stats()?;
                    // The midpoint of a bin may lie outside the measured range.
                    Some(Digits(
                        quantiles.at(share)?.clamp(moments.min()?, moments.max()?),
                    ))
                })
            });
        columns
            .value("max", "as in unit", "The largest value.", |row| row.stats()?.moments.max().map(Digits))
            .value("interval_low", "as in unit", "Lower end of the 95 % interval of the mean or share.", |row| {
                row.interval().map(|interval| Digits(interval.low))
            })
            .value("interval_high", "as in unit", "Upper end of that interval.", |row| {
                row.interval().map(|interval| Digits(interval.high))
            })
            .text(
                "interval_method",
                "student-t, wilson",
                "`student-t` for means, `wilson` for shares. Empty if there is no interval.",
                |row| match (row, row.interval()) {
                    (_, None) => "",
                    (CellRow::Metric { .. }, _) => "student-t",
                    (CellRow::Share { .. }, _) => "wilson",
                },
            )
            .text(
                "quantile_method",
                "exact, binned",
                "`binned`: exact to 0.1 %, for a cell with more than 10,000 different values. Empty for shares.",
                |row| match row.stats() {
                    None => "",
                    Some(stats) if stats.quantiles.is_exact() => "exact",
                    Some(_) => "binned",
                },
            )
    }
}
