//! The table of results of a plan without varied keys, and the page's table of all metrics.
//!
//! With one profile, each metric is a row. With several, each profile is a row.

use isrlab_runner::estimates::INTERVAL_SEEDS_MIN;
use isrlab_runner::{CellResult, CheckId, Fact, MAIN_METRICS, PlanResults, Statistic};
use isrlab_sim::summary::metric::Prominence;
use isrlab_sim::summary::{METRICS, MetricId};
use itertools::{Itertools, chain};

use super::cells::CellMarks;
use super::subjects;
use crate::document::{Block, Section, TableBuilder, TableCell};
use crate::grid::{Estimate, Grid};
use crate::human::{count, listed};
use crate::wording;

/// These metrics fill the table in this order, unless they are 0.
const FILLERS: [MetricId; 8] = [
    MetricId::MirrorBacklogMax,
    MetricId::ShareBacklogMax,
    MetricId::IsrShrinks,
    MetricId::UnderReplicatedClockMs,
    MetricId::IsrExpands,
    MetricId::IsrShrinkFirstMs,
    MetricId::ProduceLatencyP99Ms,
    MetricId::RecordsAppended,
];
/// Only `--verbose` adds these, because they are close to the longest outage and to the removals.
const DETAILS: [MetricId; 3] = [
    MetricId::LeaderlessMsMax,
    MetricId::ProduceWaitMsMax,
    MetricId::IsrShrinksByLeader,
];
/// The [`FILLERS`] are added until the table has this many metrics. `--verbose` has all of them.
const FILLED_COUNT: usize = 5;
/// The removals and the joins show these harms, so they need no row of their own.
const ISR_HARMS: [MetricId; 3] = [
    MetricId::IsrFlaps,
    MetricId::IsrStayedOut,
    MetricId::IsrLeftAtEnd,
];
/// A replay tabulates metrics of [`Prominence::Detail`] only if there are at most this many. More would swamp the table.
pub(super) const ASKED_DETAILS_MAX: usize = 2;

/// Builds the section of results: the metrics that the user asked for, each harm, and then some [`FILLERS`].
pub(super) fn section(grid: &Grid<'_>, details_max: usize) -> Section {
    let results = grid.results;
    let extremes = |metric: Statistic| {
        let values = results.cells.iter().map(move |cell| cell.metric(metric));
        values.flat_map(|values| chain!(values.min(), values.max()))
    };
    let is_zero = |metric: &Statistic| extremes(*metric).all(|value| value == 0.0);

    let mut required = asked_metrics(results, details_max);
    required.extend(harms(results));
    required.extend(grid.time_to_resync());
    let fillers = chain!(FILLERS, DETAILS).map(Statistic::from);

    let measured = chain!(required.iter().copied(), fillers)
        .unique()
        .filter(|&metric| extremes(metric).next().is_some());
    let all = measured
        .filter(|metric| required.contains(metric) || !is_zero(metric))
        .collect_vec();
    let (mut main, others): (Vec<_>, Vec<_>) =
        all.iter().partition(|metric| required.contains(metric));
    let room = FILLED_COUNT.saturating_sub(main.len());
    let is_filler = |metric: &Statistic| FILLERS.map(Statistic::from).contains(metric);
    main.extend(others.into_iter().filter(is_filler).take(room));

    let blocks = chain!(
        table(grid, &main).into_iter().map(Block::brief),
        [Block::verbose(table(grid, &all))]
    );
    Section::new("results", "Results", blocks)
}

/// Returns the metrics that matter even if they are 0: those of `--plot` and of the expectations, and with faults the
/// lost records.
fn asked_metrics(results: &PlanResults, details_max: usize) -> Vec<Statistic> {
    let plan = &results.plan;
    let is_main = |statistic: &Statistic| {
        let metric = statistic.metric();
        metric.is_some_and(|metric| metric.prominence == Prominence::Main)
    };
    let all = plan.asked_metrics().into_iter().unique();
    let (mut asked, details): (Vec<_>, Vec<_>) = all.partition(is_main);

    if details.len() <= details_max {
        asked.extend(details);
    }
    // A model can start with committed records. No metric counts their loss, so a 0 would mislead.
    let is_from_model = results.about(Fact::RepeatsCounterexample).next().is_some();
    if !plan.scenario.file().faults.is_empty() && !is_from_model {
        asked.push(MetricId::RecordsLost.into());
    }
    asked
}

/// Returns the metric of each harm that some run has.
fn harms(results: &PlanResults) -> impl Iterator<Item = Statistic> {
    let metrics = MAIN_METRICS.iter().map(|row| row.metric);
    let harms = metrics.filter(|&metric| results.about(CheckId::Harm(metric)).next().is_some());
    let shown = harms.flat_map(|metric| {
        if ISR_HARMS.contains(&metric) {
            vec![MetricId::IsrShrinks, MetricId::IsrExpands]
        } else {
            vec![metric]
        }
    });
    shown.map(Statistic::from)
}

/// Tabulates `metrics`, the most serious first, in the layout that suits the numbers of profiles and seeds.
fn table(grid: &Grid<'_>, metrics: &[Statistic]) -> Vec<Block> {
    let PlanResults { plan, cells, .. } = grid.results;
    let rank = |metric: &Statistic| {
        let position = MAIN_METRICS
            .iter()
            .position(|row| *metric == row.metric.into());
        position.unwrap_or(MAIN_METRICS.len())
    };
    let metrics = metrics.iter().copied().sorted_by_key(rank).collect_vec();
    if metrics.is_empty() {
        return Vec::new();
    }

    let mut blocks = match &cells[..] {
        [cell] if plan.cells() == 1 => vec![metric_rows(cell, &metrics)],
        _ => {
            let mut table = TableBuilder::new("Results", cells.iter().collect_vec());
            table.text("profile", |cell| cell.profile.clone());
            cell_rows(grid, table, &metrics)
        }
    };
    blocks.extend(subjects::note(grid.results, &metrics));
    blocks
}

/// Returns a table with a row for each metric of the only cell.
fn metric_rows(cell: &CellResult, metrics: &[Statistic]) -> Block {
    let mut table = TableBuilder::new("Results", metrics.iter().copied());
    table.text("metric", |&metric| {
        let runs = cell.metric(metric).count();
        let mut label = wording::label(metric).to_owned();
        if runs < cell.runs {
            label += &format!(" (in {runs} of {} runs)", cell.runs);
        }
        label
    });

    if cell.runs == 1 {
        table.number("value", |&metric| value_cell(cell, metric));
        return table.build();
    }

    // A share of runs has one value for all seeds.
    let statistic = |metric: Statistic, value: Option<f64>| {
        let share = cell.metric(metric).mean().filter(|_| metric.is_share());
        let shown = TableCell::number(share.or(value), |value| wording::measured(metric, value));
        with_bound(shown, cell, metric)
    };
    table
        .number("min", |&metric| {
            statistic(metric, cell.metric(metric).min())
        })
        .number("median", |&metric| statistic(metric, cell.median(metric)))
        .number("max", |&metric| {
            statistic(metric, cell.metric(metric).max())
        })
        .build()
}

/// Completes a table that has a row for each cell, with a column for each metric and one for the result.
pub(super) fn cell_rows(
    grid: &Grid<'_>,
    mut table: TableBuilder<&CellResult>,
    metrics: &[Statistic],
) -> Vec<Block> {
    let results = grid.results;
    for &metric in metrics {
        table
            .number(wording::label(metric), |cell| value_cell(cell, metric))
            .help(&wording::doc(metric));
    }

    // The entries of the checks name the profiles of a single seed.
    let marks = CellMarks::of(results);
    let seeds = results.plan.seeds.count;
    if marks.has_any() && (seeds > 1 || !grid.keys.is_empty()) {
        let title = if seeds > 1 { "seeds" } else { "result" };
        table.text(title, |cell| marks.result(cell));
    }
    chain!([table.build()], statistics_note(grid, metrics)).collect()
}

/// Says how the values of several seeds were combined.
fn statistics_note(grid: &Grid<'_>, metrics: &[Statistic]) -> Option<Block> {
    let seeds = grid.results.plan.seeds.count;
    let all = metrics.iter().copied();
    let (maxima, means): (Vec<_>, Vec<_>) = all.partition(|&metric| wording::is_maximum(metric));
    let mut mean = format!("the mean of {} seeds", count(seeds));
    if means
        .iter()
        .any(|&metric| grid.intervals(metric).next().is_some())
    {
        mean += ", with its 95 % interval";
    } else if seeds < INTERVAL_SEEDS_MIN {
        mean += &format!(" (an interval needs {INTERVAL_SEEDS_MIN})");
    } else if means
        .iter()
        .cartesian_product(&grid.results.cells)
        .any(|(&metric, cell)| !cell.metric(metric).is_constant())
    {
        mean += " (too few of them vary for an interval; raise --seeds)";
    }
    let text = match (&maxima[..], &means[..]) {
        _ if seeds == 1 => return None,
        ([], []) => return None,
        (_, []) => format!("Each value is the maximum of {} seeds.", count(seeds)),
        ([], _) => format!("Each value is {mean}."),
        _ => {
            let labels = maxima.into_iter().map(wording::label);
            let labels = listed(labels.map(|label| format!("\"{label}\"")));
            format!("Each value is {mean}, but the maximum for {labels}.")
        }
    };
    Some(Block::Note(text))
}

/// Shows a metric over the runs of a cell. The lost records of one run read `3 of 1,200`.
pub(super) fn value_cell(cell: &CellResult, metric: Statistic) -> TableCell {
    let estimate = Estimate::of(cell, metric);
    let mut text = Estimate::text(cell, metric);

    let runs = cell.metric(metric).count();
    if (1..cell.runs).contains(&runs) {
        text += &format!(" in {runs} of {} runs", cell.runs);
    }
    if metric == MetricId::RecordsLost.into()
        && cell.runs == 1
        && estimate.value > Some(0.0)
        && let Some(acknowledged) = cell.metric(MetricId::RecordsAcked).max()
        // A topic can also lose the records that it had at the start.
        && estimate.value <= Some(acknowledged)
    {
        text += &format!(" of {}", count(acknowledged));
    }

    let shown = TableCell {
        value: estimate.value,
        ..text.into()
    };
    with_bound(shown, cell, metric)
}

/// Puts "at least" in front of the `shown` value of a metric, if a wait in a run of the `cell` never ended.
fn with_bound(mut shown: TableCell, cell: &CellResult, metric: Statistic) -> TableCell {
    let id = metric.metric().map(|metric| metric.id);
    if id.is_some_and(|id| cell.lower_bounds.contains(&id)) {
        shown.text.insert_str(0, "at least ");
    }
    shown
}

/// Tabulates every metric that is not 0, unless keys are varied.
pub(super) fn all_metrics(grid: &Grid<'_>) -> Option<Block> {
    if !grid.keys.is_empty() {
        return None;
    }

    let cells = &grid.results.cells;
    let is_set = |cell: &CellResult, metric| {
        Estimate::of(cell, metric)
            .value
            .is_some_and(|value| value != 0.0)
    };
    let metrics = METRICS
        .iter()
        .map(|metric| Statistic::from(metric.id))
        .filter(|&metric| cells.iter().any(|cell| is_set(cell, metric)));

    let mut table = TableBuilder::new("All metrics", metrics);
    table.text("metric", |&metric| TableCell {
        subtext: format!("{}: {}", metric.name(), wording::doc(metric)),
        ..grid.title(metric).into()
    });
    for cell in cells {
        table.number(&cell.profile, |&metric| Estimate::text(cell, metric).into());
    }
    Some(Block::collapsed(
        "Every metric that is not 0",
        [table.build()],
    ))
}
