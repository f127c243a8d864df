//! The cells of a sweep by their varied keys, for grids and figures.

mod quantity;
mod region;

use std::collections::BTreeMap;

use isrlab_runner::stats::Interval;
use isrlab_runner::{CellResult, CheckId, HEADLINES, Results, Statistic};
use isrlab_sim::summary::MetricId;
use itertools::Itertools;
pub(crate) use quantity::{LOG_SCALE, Quantity};
pub(crate) use region::Region;

use crate::group::grouped;
use crate::wording;

/// A value for each point. A point has the index of a value of each varied key.
pub(crate) type ByPoint<T> = BTreeMap<Vec<usize>, T>;

/// Without `--plot`, metrics that differ between cells are added up to this number, or one less in a large grid.
const METRICS_MAX: usize = 3;

pub(crate) struct Grid<'a> {
    pub results: &'a Results,
    /// In the order of the plan's axes.
    pub keys: Vec<Quantity>,
}

/// The value of a metric in one cell: the maximum of a maximum, and otherwise the mean with its 95 % interval.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) struct Estimate {
    pub value: Option<f64>,
    pub interval: Option<Interval>,
}

impl Estimate {
    pub(crate) fn of(cell: &CellResult, metric: Statistic) -> Self {
        if wording::is_maximum(metric) {
            Estimate {
                value: cell.metric(metric).max(),
                interval: None,
            }
        } else {
            Self::mean(cell, metric)
        }
    }

    /// Returns the mean over the seeds, even of a maximum. One run has no interval.
    pub(crate) fn mean(cell: &CellResult, metric: Statistic) -> Self {
        let values = cell.metric(metric);
        Estimate {
            value: values.mean(),
            interval: values.interval(metric).filter(|_| cell.runs > 1),
        }
    }

    /// Formats it as `6.2 ± 1.2`, as `0.4 (0 to 1.1)` if the interval is not symmetric, or as a dash without a value.
    pub(crate) fn text(self, metric: Statistic) -> String {
        let format = |value| wording::value(metric, value);
        let Some(value) = self.value else {
            return "–".into();
        };
        match self
            .interval
            .filter(|interval| interval.low < interval.high)
        {
            None => format(value),
            Some(Interval { low, high }) if metric.is_share() => {
                format!("{} ({} to {})", format(value), format(low), format(high))
            }
            Some(Interval { low: 0.0, high }) => wording::with_upper_end(metric, value, high),
            Some(Interval { low, high }) => wording::with_margin(metric, value, (high - low) / 2.0),
        }
    }
}

impl<'a> Grid<'a> {
    pub(crate) fn new(results: &'a Results) -> Self {
        let plan = &results.plan;
        let producers = plan.scenario.file().producers.len();
        let keys = plan.axes.iter().map(|it| Quantity::new(it, producers));
        Grid {
            results,
            keys: keys.collect(),
        }
    }

    /// Returns the point that a replay of the scenario runs, if the grid has it.
    pub(crate) fn own_point(&self) -> Option<Vec<usize>> {
        let plan = &self.results.plan;
        plan.axes
            .iter()
            .map(|axis| plan.scenario.own_value(axis))
            .collect()
    }

    /// Whether cells have a [`Region`]. Under a fault, a replica that leaves and returns is not
    /// flapping, so regions then need `--plot flapped`.
    pub(crate) fn has_regions(&self) -> bool {
        let plan = &self.results.plan;
        plan.scenario.file().faults.is_empty() || plan.plots.contains(&Statistic::FLAPPED)
    }

    /// Returns a cell's coordinates: for each varied key, the index of its value.
    pub(crate) fn point(&self, cell: &CellResult) -> Vec<usize> {
        self.point_of(cell.cell)
    }

    /// Returns the coordinates of the cell with this number.
    pub(crate) fn point_of(&self, cell: usize) -> Vec<usize> {
        let point = self.results.plan.point(cell);
        point.into_iter().map(|(_, value)| value).collect()
    }

    /// Whether the runs of a cell stand for a value of a varied key. Both are indexes.
    pub(crate) fn covers(&self, cell: &CellResult, key: usize, value: usize) -> bool {
        let plan = &self.results.plan;
        let (axis, own) = plan.point(cell.cell)[key];
        own == value || !plan.affects(axis, plan.profile(cell.cell))
    }

    /// Returns a value for each point, once for each group of profiles whose values are equal.
    pub(crate) fn by_profile<T: PartialEq>(
        &self,
        value: impl Fn(&CellResult) -> T,
    ) -> Vec<(ByPoint<T>, Vec<&'a str>)> {
        let points = (0..self.results.plan.cells()).filter_map(|number| {
            let cell = self.results.cell(number)?;
            Some((&*cell.profile, (self.point_of(number), value(cell))))
        });
        grouped(
            grouped(points)
                .into_iter()
                .map(|(profile, values)| (BTreeMap::from_iter(values), profile)),
        )
    }

    /// Whether one grid takes much of a screen.
    pub(crate) fn is_large(&self) -> bool {
        self.results.plan.points() > 50
    }

    /// Returns the metrics of `--plot` and of the expectations, and then the most serious ones that differ between cells.
    pub(crate) fn metrics(&self) -> Vec<Statistic> {
        let plan = &self.results.plan;
        let is_checked = |id: CheckId| self.results.about(id).any(|total| total.cell.is_some());
        let expected = plan
            .scenario
            .expectations()
            .iter()
            .filter(|expectation| is_checked(CheckId::Expectation(expectation.index())));
        let mut metrics = plan
            .plots
            .iter()
            .copied()
            .chain(expected.flat_map(|it| it.metrics()).map(|it| it.id.into()))
            .unique()
            .collect_vec();
        let is_set = |id| (self.results.cells.iter()).any(|it| it.metric(id).max() > Some(0.0));
        let has_limits =
            is_set(MetricId::UtilisationPercentMax) || is_set(MetricId::ThrottledMaxMs);
        let serious = HEADLINES
            .iter()
            .filter(|row| row.harm.is_none() || is_checked(CheckId::Harm(row.metric)));
        for metric in has_limits
            .then_some(MetricId::RecoveryMs)
            .into_iter()
            .chain(serious.map(|it| it.metric))
            .map(Statistic::from)
        {
            if plan.plots.is_empty()
                && metrics.len() < METRICS_MAX - usize::from(self.is_large())
                && !metrics.contains(&metric)
                && !self
                    .results
                    .cells
                    .iter()
                    .map(|cell| Estimate::of(cell, metric).value)
                    .all_equal()
            {
                metrics.push(metric);
            }
        }
        metrics
    }

    /// Returns the label of a metric, and its statistic over the seeds.
    pub(crate) fn title(&self, metric: Statistic) -> String {
        wording::label(metric).to_owned() + &self.over_seeds(metric, wording::is_maximum(metric))
    }

    /// Returns a suffix such as `, mean of 5 seeds`. It is empty with one seed.
    pub(crate) fn over_seeds(&self, metric: Statistic, is_maximum: bool) -> String {
        let seeds = self.results.plan.seeds.count;
        let up_to = if self.results.is_complete() {
            ""
        } else {
            "up to "
        };
        let statistic = match metric {
            _ if seeds == 1 => return String::new(),
            _ if is_maximum => "maximum",
            Statistic::Share(_) => "percentage",
            Statistic::Metric(_) => "mean",
        };
        format!(", {statistic} of {up_to}{seeds} seeds")
    }
}
