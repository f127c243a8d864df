//! The cells of a sweep by their varied keys, for grids and figures.
//!
//! A *varied key* is a setting for which the sweep tries several values. A *point* has the index of one value of each
//! key. With `a=1,2` and `b=x,y,z`, the point `[1, 0]` means `a=2` and `b=x`. A *cell* has the runs of one profile at
//! one point, with all seeds.

pub(crate) mod formulas;
mod quantity;
mod region;

use std::collections::BTreeMap;

use isrlab_protocol::properties::Property;
use isrlab_runner::estimates::{ConfidenceInterval, INTERVAL_SEEDS_MIN, Moments};
use isrlab_runner::{
    CellResult, CheckId, Effect, MAIN_METRICS, PlanResults, RANKED_KEYS_MIN, Statistic, Status,
};
use isrlab_sim::summary::MetricId;
use itertools::Itertools;
pub(crate) use quantity::{AxisQuantity, LOG_SCALE, round_numbers};
pub(crate) use region::Region;

use crate::group::grouped;
use crate::wording;

/// A value for each point. A point has the index of a value of each varied key.
pub(crate) type ByPoint<T> = BTreeMap<Vec<usize>, T>;

/// Without `--plot`, metrics that differ between cells are added up to this number, or one less in a large grid.
const METRICS_MAX: usize = 3;
/// A grid with more points takes much of a screen, so reports show less about it.
const SMALL_GRID_POINTS_MAX: usize = 50;

/// The results of a plan, with its varied keys. A replay is a grid without keys.
pub(crate) struct Grid<'a> {
    pub results: &'a PlanResults,
    /// The varied keys, in the order of the plan's axes.
    pub keys: Vec<AxisQuantity>,
}

/// The value of a metric in one cell: the maximum of a maximum, and otherwise the mean, with its 95 % interval if the
/// seeds give one.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) struct Estimate {
    pub value: Option<f64>,
    pub interval: Option<ConfidenceInterval>,
}

impl Estimate {
    /// Returns the maximum or the mean over the seeds, whichever suits the metric.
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

    /// Formats the maximum or the mean of a metric in a cell, whichever suits the metric.
    pub(crate) fn text(cell: &CellResult, metric: Statistic) -> String {
        let values = cell.metric(metric);
        match values.max() {
            Some(max) if wording::is_maximum(metric) => wording::measured(metric, max),
            _ => Self::mean_text(values, metric),
        }
    }

    /// Formats a mean as `6.2 ± 1.2`, or as a dash if there are no values.
    /// A mean without an interval says which seeds it rests on: `8 ms (above 0 in 1 of 8 seeds)`.
    pub(crate) fn mean_text(values: Moments, metric: Statistic) -> String {
        let format = |value| wording::measured(metric, value);
        let Some(mean) = values.mean() else {
            return "–".into();
        };

        let seeds = |some| wording::some_seeds(some, values.count());
        let remark = match values.interval(metric).filter(|_| values.count() > 1) {
            Some(ConfidenceInterval { low, high }) if metric.is_share() => {
                format!("{} to {}", format(low), format(high))
            }
            Some(interval) => {
                return wording::with_interval(metric, mean, interval, values.possible());
            }
            None if values.is_constant() => return format(mean),
            None if values.min() == Some(0.0) => format!("above 0 in {}", seeds(values.positive())),
            None if values.count() < INTERVAL_SEEDS_MIN => return format(mean),
            None => {
                let farthest = values.farthest();
                format!("{} had {}", seeds(farthest.count), format(farthest.value))
            }
        };
        format!("{} ({remark})", format(mean))
    }
}

impl<'a> Grid<'a> {
    pub(crate) fn new(results: &'a PlanResults) -> Self {
        let plan = &results.plan;
        let producers = &plan.scenario.file().producers;
        let keys = plan
            .axes
            .iter()
            .map(|axis| AxisQuantity::new(axis, producers));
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

    /// Whether the runs of a cell stand for a value of a varied key. `key` and `value` are indexes.
    /// If the key cannot affect the cell's profile, they stand for every value.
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
        let per_profile = grouped(points).into_iter();
        grouped(
            per_profile
                .map(|(profile, values)| (values.into_iter().collect::<BTreeMap<_, _>>(), profile)),
        )
    }

    /// Whether the keys are too many for grids and maps, so that reports rank their effects.
    pub(crate) fn is_ranked(&self) -> bool {
        self.keys.len() >= RANKED_KEYS_MIN
    }

    /// Returns the effects on a metric under the profile with this index, by kind, and then the largest first.
    pub(crate) fn effects(
        &self,
        profile: usize,
        metric: Statistic,
    ) -> impl Iterator<Item = &'a Effect> {
        let effects = self.results.effects.iter();
        effects.filter(move |effect| effect.profile == profile && effect.metric == metric)
    }

    /// Whether cells that differ only in the key at `position` always have the same `result`.
    pub(crate) fn ignores_key<T: PartialEq>(
        &self,
        position: usize,
        result: impl Fn(&CellResult) -> T,
    ) -> bool {
        let by_other_keys = self.results.cells.iter().into_group_map_by(|cell| {
            let mut point = self.point(cell);
            point.remove(position);
            (&cell.profile, point)
        });
        let mut groups = by_other_keys.into_values();
        groups.all(|cells| cells.into_iter().map(&result).all_equal())
    }

    /// Whether one grid takes much of a screen.
    pub(crate) fn is_large(&self) -> bool {
        self.results.plan.points() > SMALL_GRID_POINTS_MAX
    }

    /// Returns the intervals that the cells have for a metric.
    pub(crate) fn intervals(&self, metric: Statistic) -> impl Iterator<Item = ConfidenceInterval> {
        let cells = self.results.cells.iter();
        cells.filter_map(move |cell| Estimate::of(cell, metric).interval)
    }

    /// Whether the [`Estimate`] of a metric differs between cells.
    pub(crate) fn varies(&self, metric: Statistic) -> bool {
        !self
            .results
            .cells
            .iter()
            .map(|cell| Estimate::of(cell, metric).value)
            .all_equal()
    }

    /// Returns the metrics to show: those of `--plot` and of the expectations.
    /// Without `--plot`, that of a [violation](Self::violation_metric) comes first, and the most serious ones that
    /// differ between cells follow.
    pub(crate) fn metrics(&self) -> Vec<Statistic> {
        let plan = &self.results.plan;
        let expected = self
            .results
            .by_expectation()
            .filter(|(_, totals)| totals.iter().any(|total| total.cell.is_some()))
            .flat_map(|(expectation, _)| expectation.metrics())
            .map(|metric| Statistic::from(metric.id));
        let mut metrics = plan
            .plots
            .iter()
            .copied()
            .chain(expected)
            .unique()
            .collect_vec();
        if !plan.plots.is_empty() {
            return metrics;
        }

        if let Some(metric) = self.violation_metric()
            && !metrics.contains(&metric)
        {
            metrics.insert(0, metric);
        }

        let room = if self.is_large() {
            METRICS_MAX - 1
        } else {
            METRICS_MAX
        };
        for metric in self.serious_metrics() {
            if metrics.len() < room && !metrics.contains(&metric) && self.varies(metric) {
                metrics.push(metric);
            }
        }
        metrics
    }

    /// Returns the ISR removals if keys are varied and some cell violates `stays-in-isr`, which those removals measure.
    pub(crate) fn violation_metric(&self) -> Option<Statistic> {
        let mut totals = self.results.about(Property::StaysInIsr);
        let is_violated =
            totals.any(|total| total.cell.is_some() && total.check.status >= Status::Allowed);
        (is_violated && !self.keys.is_empty()).then_some(MetricId::IsrShrinks.into())
    }

    /// Returns the metrics of [`MAIN_METRICS`], without the harms that no cell has.
    /// The [time to resync](Self::time_to_resync) comes first.
    fn serious_metrics(&self) -> Vec<Statistic> {
        let rows = MAIN_METRICS
            .iter()
            .filter(|row| row.harm.is_none() || self.has_check(CheckId::Harm(row.metric)));
        let metrics = rows.map(|row| Statistic::from(row.metric));
        self.time_to_resync().into_iter().chain(metrics).collect()
    }

    /// Returns the metric that says how long replicas had to copy, if a limited resource or a throttle slowed them.
    ///
    /// That time would also span the time between several periods out of sync, so the removals then take its place.
    /// Unless an operation moves the replicas, the time counts from the end of the fault: a stopped broker copies nothing.
    pub(crate) fn time_to_resync(&self) -> Option<Statistic> {
        let exceeds = |metric: MetricId, limit: f64| {
            let mut cells = self.results.cells.iter();
            cells.any(|cell| cell.metric(metric).max() > Some(limit))
        };
        if !exceeds(MetricId::UtilisationPercentMax, 0.0) && !exceeds(MetricId::ThrottledMaxMs, 0.0)
        {
            return None;
        }

        let is_flapping =
            exceeds(MetricId::OutOfSyncPeriods, 1.0) && exceeds(MetricId::IsrFlaps, 0.0);
        let metric = if is_flapping {
            MetricId::IsrShrinks
        } else if exceeds(MetricId::RecoveryAfterFaultsMs, 0.0)
            && !exceeds(MetricId::OperationMs, 0.0)
        {
            MetricId::RecoveryAfterFaultsMs
        } else {
            MetricId::RecoveryMs
        };
        Some(metric.into())
    }

    /// Whether any cell has a result for this check.
    fn has_check(&self, id: CheckId) -> bool {
        self.results.about(id).any(|total| total.cell.is_some())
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
