//! Compares the formulas for a lag over several seeds or combinations. `lag.rs` has the table of a single run.

use isrlab_runner::estimates::Contrast;
use isrlab_runner::{CellResult, FormulaResult, Statistic};
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};

use crate::document::{Block, Section, TableBuilder, TableCell};
use crate::grid::{Estimate, Grid, formulas};
use crate::human::{capitalized, counted};
use crate::wording;

const TITLE: &str = "Formulas for the lag";
/// The maximum number of rows in a table. `formulas.csv` has the others.
const ROWS_MAX: usize = 40;

/// One formula in one cell.
type Row<'a> = (&'a CellResult, &'a FormulaResult);

/// Builds a table for each metric by which the plan compares formulas.
pub(super) fn section(grid: &Grid<'_>) -> Section {
    let cells = grid.results.cells.iter();
    let rows = cells
        .flat_map(|cell| {
            formulas::compared(cell)
                .into_iter()
                .map(move |formula| (cell, formula))
        })
        .collect_vec();

    let mut blocks = Vec::new();
    for id in grid.results.plan.formula_metrics() {
        if !rows.is_empty() {
            blocks.push(heading(grid, &rows, id));
            blocks.push(table(grid, &rows[..rows.len().min(ROWS_MAX)], id.into()));
        }
    }
    if rows.len() > ROWS_MAX {
        blocks.push(Block::Note(format!(
            "These are the first {ROWS_MAX} of {}. formulas.csv has every run.",
            counted(rows.len(), "row")
        )));
    }
    Section::new("formulas", TITLE, blocks).without_title_in_text()
}

/// Names the metric of a table, and says how the seeds were combined.
fn heading(grid: &Grid<'_>, rows: &[Row<'_>], id: MetricId) -> Block {
    let plan = &grid.results.plan;
    let mut text = capitalized(&formulas::label(plan, id));
    text += &grid.over_seeds(id.into(), false);
    if rows
        .iter()
        .any(|(_, formula)| formulas::mean(formula, id.into()).interval.is_some())
    {
        text += " with its 95 % interval";
    }
    Block::Note(text + ":")
}

/// Tabulates a metric of each formula, and its difference from the recommended formula in the same runs.
fn table(grid: &Grid<'_>, rows: &[Row<'_>], metric: Statistic) -> Block {
    let plan = &grid.results.plan;
    let mut table = TableBuilder::new(TITLE, rows.iter().copied());
    if plan.profiles.len() > 1 {
        table.text("profile", |(cell, _)| cell.profile.clone());
    }
    for (position, key) in grid.keys.iter().enumerate() {
        table.text(&key.title, |(cell, _)| {
            key.values[grid.point(cell)[position]].clone()
        });
    }

    table.text("formula", |(_, formula)| formula.name.clone());
    table.number(wording::label(metric), |(cell, formula)| {
        let values = formula.metrics.get(&metric).copied().unwrap_or_default();
        let runs = values.count();
        let partly = (1..cell.runs)
            .contains(&runs)
            .then(|| format!("in {runs} of {} runs", cell.runs));
        TableCell {
            value: values.mean(),
            ..chain!([Estimate::mean_text(values, metric)], partly)
                .join(" ")
                .into()
        }
    });

    let compared = rows
        .iter()
        .filter(|(_, formula)| formula.differences.contains_key(&metric));
    let baselines = compared.map(|(_, formula)| formula.baseline.as_deref());
    let title = match baselines.unique().collect_vec()[..] {
        [] => return table.build(),
        [Some(name)] => format!("difference from {name}"),
        _ => "difference from the recommended".to_owned(),
    };
    table.number(&title, |(_, formula)| {
        let pairs = formula.differences.get(&metric);
        pairs.map_or_else(TableCell::default, |pairs| {
            let difference = pairs.estimate(metric, Contrast::Runs);
            TableCell::number(pairs.difference.mean(), |_| {
                wording::difference(metric, &difference)
            })
        })
    });
    if plan.seeds.count > 1 {
        table.text("result", |(_, formula)| {
            let pairs = formula.differences.get(&metric);
            pairs.map_or("", |pairs| {
                pairs.estimate(metric, Contrast::Runs).direction.name()
            })
        });
    }
    table.build()
}
