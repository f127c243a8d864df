//! The table of a sweep with varied keys.
//!
//! A *cell* is one profile with one value of each varied key, over all seeds. The output calls it a combination.
//! With one key and one profile, each cell is a row. With three or more keys, a [ranking](super::ranking) replaces the
//! cells. Otherwise each metric has a *grid*, in which the last key runs across, and the profiles and the other key run down:
//!
//! ```text
//!       broker.session.timeout.ms
//! acks       6 s                 18 s
//! 1     ✓ 6.62 s  ✗ 19.14 s, 4 failed
//! all   ✓ 6.71 s  ✗ 19.20 s, 7 failed
//! ```

use std::collections::BTreeMap;

use isrlab_runner::{
    CellResult, CheckId, CheckKind, CheckTotal, MAIN_METRICS, PlanResults, Statistic, Status,
};
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};

use super::cells::{CellMarks, has_loss};
use super::metrics::{cell_rows, value_cell};
use super::{ranking, subjects};
use crate::document::text::Verbosity;
use crate::document::{Block, Mark, Section, TableBuilder, TableCell};
use crate::grid::{ByPoint, Grid};
use crate::group::spread;
use crate::human::{count, counted, listed};
use crate::wording;

/// The maximum number of values of a key that get a row or a column. Of more, evenly spaced ones are shown.
const VALUES_MAX: usize = 100;
/// A grid with more columns has no room for intervals.
const INTERVAL_COLUMNS_MAX: usize = 5;

/// Builds the section. By default the terminal has only the main metrics; `--verbose` and the page have more.
pub(crate) fn section(grid: &Grid<'_>) -> Section {
    let plan = &grid.results.plan;
    let marks = CellMarks::of(grid.results);
    let is_list = grid.keys.len() == 1 && plan.profiles.len() == 1;

    let mut all = grid.metrics();
    if all.is_empty() {
        all.push(MetricId::IsrShrinks.into());
    }
    let mut main = main_metrics(grid, &all);
    if !is_list {
        main.truncate(1);
    }
    let main = chain!(plan.plots.clone(), main).unique().collect_vec();

    let layout = |metrics: &[Statistic], detail| {
        if grid.is_ranked() {
            ranking::blocks(grid, metrics, &marks, detail)
        } else if is_list {
            list(grid, metrics)
        } else {
            grids(grid, metrics, &marks, detail)
        }
    };
    let brief = layout(&main, Verbosity::Brief)
        .into_iter()
        .map(Block::brief);
    let verbose = Block::verbose(layout(&all, Verbosity::Verbose));
    let notes = remarks(grid, &marks).into_iter().map(Block::Note);
    let title = if grid.is_ranked() {
        "Effects of the keys"
    } else {
        "Combinations"
    };
    Section::new("grids", title, chain!(brief, [verbose], notes))
}

/// Returns the metrics that the user's checks limit, or else `all`.
/// Those that explain a violation come first, and then those that vary.
fn main_metrics(grid: &Grid<'_>, all: &[Statistic]) -> Vec<Statistic> {
    let results = grid.results;
    let violated = limited_metrics(results, |status| status >= Status::Allowed);
    let limited = limited_metrics(results, |_| true);
    let mut metrics = chain!(grid.violation_metric(), limited).collect_vec();
    if metrics.is_empty() {
        metrics = all.to_vec();
    }

    let rank = |metric: &Statistic| (!violated.contains(metric), !grid.varies(*metric));
    metrics.into_iter().unique().sorted_by_key(rank).collect()
}

/// Returns the metrics of the expectations that have a wanted status in some cell.
fn limited_metrics(results: &PlanResults, is_wanted: fn(Status) -> bool) -> Vec<Statistic> {
    let is_found = |total: &&CheckTotal| total.cell.is_some() && is_wanted(total.check.status);
    results
        .by_expectation()
        .filter(|(_, totals)| totals.iter().any(is_found))
        .flat_map(|(expectation, _)| expectation.metrics())
        .map(|metric| metric.id.into())
        .collect()
}

/// Returns a table with a row for each value of the only key.
fn list(grid: &Grid<'_>, metrics: &[Statistic]) -> Vec<Block> {
    let results = grid.results;
    let key = &grid.keys[0];
    // With one key and one profile, the number of a cell is the index of its value.
    let cells = key
        .ascending()
        .into_iter()
        .filter_map(|value| results.cell(value));
    let cells = cells.collect_vec();

    // Without these metrics, a row would not say why it has a warning.
    let is_lost = cells.iter().copied().any(has_loss);
    let lost = is_lost.then_some(MetricId::RecordsLost.into());
    let uncovered = results.of_kind(CheckKind::UncoveredHarm);
    let harms = uncovered.filter_map(|total| match total.check.id {
        CheckId::Harm(metric) => Some(metric.into()),
        _ => None,
    });
    let metrics = chain!(lost, metrics.iter().copied(), harms);
    let metrics = metrics.unique().collect_vec();

    let (cells, omitted) = spread(cells, VALUES_MAX);
    let mut table = TableBuilder::new("Combinations", cells);
    table.text(&key.title, |cell| key.values[cell.cell].clone());
    let mut blocks = cell_rows(grid, table, &metrics);
    blocks.extend(omitted_note(omitted));
    blocks.extend(subjects::note(results, &metrics));
    blocks.extend(
        metrics
            .iter()
            .filter_map(|&metric| missing_values_note(grid, metric)),
    );
    blocks
}

fn omitted_note(combinations: usize) -> Option<Block> {
    let more = counted(combinations, "more combination");
    (combinations > 0).then(|| Block::Note(format!("The CSV files have {more}.")))
}

/// Defines a metric if some runs have no value, so that the reader can see why.
fn missing_values_note(grid: &Grid<'_>, metric: Statistic) -> Option<Block> {
    let mut cells = grid.results.cells.iter();
    let has_gap = cells.any(|cell| cell.metric(metric).count() < cell.runs);
    has_gap.then(|| {
        Block::Note(format!(
            "Some runs have no value (–). {}",
            wording::doc(metric)
        ))
    })
}

/// Returns a grid for each metric. The outcomes get a grid of their own, unless the marks beside some values show them.
fn grids(
    grid: &Grid<'_>,
    metrics: &[Statistic],
    marks: &CellMarks,
    verbosity: Verbosity,
) -> Vec<Block> {
    let results = grid.results;
    let is_lost = results.cells.iter().any(has_loss);
    let lost = is_lost.then_some(MetricId::RecordsLost.into());

    let mut parts = Vec::new();
    let mut has_marked_values = false;
    for metric in chain!(metrics.iter().copied(), lost).unique() {
        let own_marks = marks.of_metric(results, metric);
        let mut blocks = values(grid, metric, own_marks.as_ref());
        if own_marks.is_some() && !has_marked_values {
            has_marked_values = true;
            blocks.push(Block::Note(marks.legend(results.plan.seeds.count)));
        }
        parts.push(blocks);
    }

    // Each warning has an entry among the checks, so only `--verbose` locates them.
    let has_problem = results
        .cells
        .iter()
        .any(|cell| marks.problem(cell).is_some());
    let has_verdicts = has_problem || !marks.judged.is_empty();
    let shows_warnings = verbosity == Verbosity::Verbose && marks.has(Mark::Warning);
    if (has_verdicts && !has_marked_values) || shows_warnings {
        parts.push(tables(grid, "result of all checks", |cell| {
            match marks.mark(cell) {
                Mark::Unmarked => "no violation".into(),
                _ => marks.result(cell),
            }
        }));
    }
    Block::paragraphs(parts)
}

/// Shows one metric of each cell, with the `marks` of the expectations on that metric.
fn values(grid: &Grid<'_>, metric: Statistic, marks: Option<&BTreeMap<usize, Mark>>) -> Vec<Block> {
    let across = grid.keys.last().expect("a key is varied");
    let is_wide = across.values.len() > INTERVAL_COLUMNS_MAX;
    let intervals = grid.intervals(metric);
    let widest = intervals.max_by(|a, b| (a.high - a.low).total_cmp(&(b.high - b.low)));

    let mut title = grid.title(metric);
    if widest.is_some() && !is_wide {
        title += " with its 95 % interval";
    }
    title += &format!(" ({})", metric.name());

    let mut blocks = tables(grid, &title, |cell| {
        let mut value = value_cell(cell, metric);
        if is_wide {
            value.text =
                TableCell::number(value.value, |value| wording::measured(metric, value)).text;
        }
        value.mark = marks.and_then(|marks| marks.get(&cell.cell).copied());
        if value.mark == Some(Mark::Failed) && cell.runs > 1 {
            value.text += &format!(", {} failed", count(cell.runs_failed));
        }
        value
    });

    blocks.extend(subjects::note(grid.results, &[metric]));
    if is_wide && let Some(widest) = widest {
        let low = wording::measured(metric, widest.low);
        let high = wording::measured(metric, widest.high);
        blocks.push(Block::Note(format!(
            "The widest 95 % interval is {low} to {high}. cells.csv has each interval that the seeds give."
        )));
    }
    blocks.extend(missing_values_note(grid, metric));
    blocks
}

/// One row of a grid.
struct Row<'a> {
    /// The profiles that share the row, because all their texts are equal.
    profiles: &'a [&'a str],
    /// For each key that runs down, the index of its value; `None` if the key does not affect these profiles.
    value_indexes: Vec<Option<usize>>,
    /// The texts of all cells of these profiles.
    texts: &'a ByPoint<TableCell>,
}

/// Lays out the `text` of each cell as one grid, with its heading and notes.
///
/// Profiles with equal texts share their rows. A sentence replaces rows that have the same text everywhere.
fn tables(grid: &Grid<'_>, title: &str, text: impl Fn(&CellResult) -> TableCell) -> Vec<Block> {
    let (across, down) = grid.keys.split_last().expect("a key is varied");
    // Values that differ only in digits that are not shown count as equal.
    let groups = grid.by_profile(|cell| TableCell {
        value: None,
        ..text(cell)
    });
    let mut sentences = Vec::new();
    let mut rows = Vec::new();
    let mut combinations = 0;

    // With one key a profile has only one row, which stays unless all profiles are equal.
    // With more keys, a sentence can replace the rows of each group separately.
    let groups_per_sentence = if down.is_empty() {
        groups.len().max(1)
    } else {
        1
    };
    for judged in groups.chunks(groups_per_sentence) {
        let mut texts = judged.iter().flat_map(|(texts, _)| texts.values());
        if let Ok(text) = texts.all_equal_value()
            && grid.results.is_complete()
        {
            let profiles = listed(judged.iter().flat_map(|(_, profiles)| profiles));
            sentences.push(Block::Text(format!(
                "{profiles}: {} in every combination",
                text.marked_text()
            )));
            continue;
        }

        for (texts, profiles) in judged {
            let values = (0..down.len()).map(|key| row_values(grid, key, profiles));
            let all = values.multi_cartesian_product().collect_vec();
            combinations += all.len() * across.values.len();
            let (shown, _) = spread(all, VALUES_MAX);
            rows.extend(shown.into_iter().map(|value_indexes| Row {
                profiles,
                value_indexes,
                texts,
            }));
        }
    }

    let heading = Block::Note(format!("{title}:"));
    if rows.is_empty() {
        return chain!([heading], sentences).collect();
    }

    let omitted = combinations - rows.len() * across.values.len().min(VALUES_MAX);
    let mut blocks = vec![heading, table(grid, title, rows)];
    blocks.extend(sentences);
    blocks.extend(omitted_note(omitted));
    blocks
}

/// Builds the table of a grid. A cell without results shows `? not run`.
fn table(grid: &Grid<'_>, title: &str, rows: Vec<Row<'_>>) -> Block {
    let (across, down) = grid.keys.split_last().expect("a key is varied");
    let mut table = TableBuilder::new(title, rows);
    table.table.numbers_heading.clone_from(&across.title);

    if down.is_empty() || grid.results.plan.profiles.len() > 1 {
        table.text("profile", |row| listed(row.profiles));
    }
    for (position, key) in down.iter().enumerate() {
        table.text(&key.title, |row| {
            row.value_indexes[position].map_or("any", |value| &key.values[value])
        });
    }

    let (columns, _) = spread(across.ascending(), VALUES_MAX);
    for column in columns {
        table.number(&across.values[column], |row| {
            // The first value of a key without an effect stands for all.
            let point = row
                .value_indexes
                .iter()
                .map(|value| value.unwrap_or(0))
                .chain([column])
                .collect_vec();
            row.texts
                .get(&point)
                .cloned()
                .unwrap_or_else(|| "? not run".into())
        });
    }
    table.build()
}

/// Returns the indexes of a key's values in ascending order, or one `None` if it affects none of the named profiles.
fn row_values(grid: &Grid<'_>, key: usize, names: &[&str]) -> Vec<Option<usize>> {
    let plan = &grid.results.plan;
    let has_effect = plan
        .profiles
        .iter()
        .filter(|profile| names.contains(&profile.name()))
        .any(|profile| plan.affects(&plan.axes[key], profile));
    if has_effect {
        grid.keys[key].ascending().into_iter().map(Some).collect()
    } else {
        vec![None]
    }
}

/// Says which cells have no expectation, and which keys made no difference.
fn remarks(grid: &Grid<'_>, marks: &CellMarks) -> Vec<String> {
    let results = grid.results;
    let mut remarks = Vec::new();
    if !results.is_complete() {
        return remarks;
    }

    if (1..results.cells.len()).contains(&marks.judged.len()) {
        let others = counted(results.cells.len() - marks.judged.len(), "combination");
        remarks.push(format!(
            "No expectation applies to {others}. Only Kafka's guarantees were checked there."
        ));
    }

    let all_metrics: Vec<Statistic> = MAIN_METRICS
        .iter()
        .map(|row| row.metric.into())
        .chain(results.plan.asked_metrics())
        .collect_vec();
    let shown = grid.metrics();
    for (position, key) in grid.keys.iter().enumerate() {
        if key.values.len() > 1 && makes_no_difference(grid, position, &shown) {
            let scope = if makes_no_difference(grid, position, &all_metrics) {
                ""
            } else {
                " to these results"
            };
            remarks.push(format!("Changing {} made no difference{scope}.", key.title));
        }
    }
    remarks
}

/// Whether cells that differ only in the key at `position` always have the same outcome and `metrics`.
fn makes_no_difference(grid: &Grid<'_>, position: usize, metrics: &[Statistic]) -> bool {
    grid.ignores_key(position, |cell| {
        let values = metrics.iter().map(|&metric| cell.metric(metric));
        (cell.runs_failed, cell.outcome, values.collect_vec())
    })
}
