//! `cells.csv`: statistics over the seeds.

use isrlab_runner::stats::{Interval, Moments, Quantiles};

use super::rows::Digits;
use super::{Columns, Table};
use crate::wording::unit;

pub struct Cells;

/// One metric over the runs of a cell.
#[derive(Default)]
pub struct MetricStats {
    moments: Moments,
    quantiles: Quantiles,
}

impl MetricStats {
    pub fn add(&mut self, value: f64) {
        self.moments.add(value);
        self.quantiles.add(value);
    }
}

fn interval((name, MetricStats { moments, .. }): &(&str, MetricStats)) -> Option<Interval> {
    moments.interval(name)
}

impl Table for Cells {
    type Row<'a> = (&'static str, MetricStats);
    const NAME: &'static str = "cells";
    const ROW: &'static str = "one metric, or one share of runs, over all seeds of a cell";
    const NOTE: &'static str = "A sweep and a replay of several seeds write it. Quantiles are interpolated as in NumPy and R (type 7). \
                                With more than 10,000 different values, they are exact to 0.1 %.";

    fn columns() -> Columns<Self> {
        const UNIT: &str = "as in unit";
        let mut columns = Columns::<Self>::new()
            .text(
                "metric",
                "name",
                "A column of `summary.csv`, or a share.",
                |row| row.0,
            )
            .text(
                "unit",
                "count, ms, 1/s, share",
                "A share counts each run as 0 or 1.",
                |row| unit(row.0),
            )
            .value(
                "runs",
                "runs",
                "Runs in which the metric has a value. If there are none, there is no row.",
                |row| row.1.moments.count(),
            )
            .value("mean", UNIT, "The arithmetic mean.", |row| {
                row.1.moments.mean().map(Digits)
            })
            .value(
                "standard_deviation",
                UNIT,
                "With n − 1. Empty for one run.",
                |row| row.1.moments.standard_deviation().map(Digits),
            )
            .value("min", UNIT, "The smallest value.", |row| {
                row.1.moments.min().map(Digits)
            });
        for percent in [5, 25, 50, 75, 95] {
            let doc = format!("The {percent} % quantile.");
            columns = columns.value(
                &format!("p{percent:02}"),
                UNIT,
                &doc,
                move |(_, MetricStats { moments, quantiles })| {
                    // The midpoint of a bin may lie outside the measured range.
                    Some(Digits(
                        quantiles
                            .at(f64::from(percent) / 100.0)?
                            .clamp(moments.min()?, moments.max()?),
                    ))
                },
            );
        }
        let low =
            "Lower end of the 95 % interval: Student's t for a mean, and Wilson's for a share.";
        columns
            .value("max", UNIT, "The largest value.", |row| {
                row.1.moments.max().map(Digits)
            })
            .value("interval_low", UNIT, low, |row| {
                Some(Digits(interval(row)?.low))
            })
            .value(
                "interval_high",
                UNIT,
                "Upper end of that interval.",
                |row| Some(Digits(interval(row)?.high)),
            )
    }
}
