//! The figures of a sweep that have a line for each formula for the lag.

use isrlab_runner::folder::CommandKind;
use isrlab_runner::{CellResult, Statistic};
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};

use super::{Aggregate, MetricPlot, XAxis, combinations, panel};
use crate::figure::model::{Figure, LINES, extent};
use crate::grid::{ByPoint, Estimate, Grid, formulas};
use crate::wording;

/// Builds a figure for each metric by which a sweep compares formulas.
pub(super) fn figures(grid: &Grid<'_>) -> Vec<Figure> {
    let plan = &grid.results.plan;
    if plan.kind() != CommandKind::Sweep {
        return Vec::new();
    }
    let metrics = plan.formula_metrics().into_iter();
    metrics.filter_map(|id| figure(grid, id)).collect()
}

/// Builds a panel for each profile, and each combination of the keys that are not on the x axis.
/// Returns `None` if no formula has a value.
fn figure(grid: &Grid<'_>, id: MetricId) -> Option<Figure> {
    let metric = Statistic::from(id);
    let results = grid.results;
    let compared = || results.cells.iter().flat_map(formulas::compared);
    let values = || compared().filter_map(|formula| formulas::mean(formula, metric).value);
    values().next()?;
    let all_names = compared()
        .map(|formula| &formula.name)
        .unique()
        .collect_vec();
    let names = &all_names[..all_names.len().min(LINES.len())];

    // The limit of an expectation applies to one formula, so the figure has none.
    let format = |value| wording::value(metric, value);
    let mut plot = MetricPlot::new(grid, metric, |_| Estimate::default(), &format);
    plot.range = extent(values());
    plot.limits.clear();
    plot.notes
        .push("formulas.csv has the value of each run.".into());
    if names.len() < all_names.len() {
        let drawn = names.len();
        plot.notes
            .push(format!("Only the first {drawn} formulas are drawn."));
    }

    let means = |cell: &CellResult| {
        let mean_of = |name: &&String| {
            let formula = cell.formulas.iter().find(|formula| formula.name == **name);
            formula.map_or_else(Estimate::default, |formula| formulas::mean(formula, metric))
        };
        names.iter().map(mean_of).collect_vec()
    };
    let groups = grid.by_profile(means);

    let axis = XAxis::of(grid);
    let (combinations, skipped) = combinations(axis.other_keys.iter().copied());
    let mut panels = Vec::new();
    for ((means, profiles), fixed) in groups.iter().cartesian_product(&combinations) {
        let curves = names.iter().enumerate().flat_map(|(index, &name)| {
            let line = means.iter().map(|(point, all)| (point.clone(), all[index]));
            let estimates = axis.estimates(&line.collect::<ByPoint<_>>(), fixed);
            axis.curve(name.clone(), &estimates, index, names.len())
        });
        let settings = axis.other_keys.iter().zip(fixed);
        let settings =
            settings.map(|(key, &value)| format!("{} = {}", key.label, key.values[value]));
        let title = chain!([profiles.join(", ")], settings).join(", ");
        panels.push(panel(title, plot.row(Aggregate::Mean, curves)));
    }

    let figure = Figure {
        title: formulas::label(&results.plan, id) + ", by formula",
        ..plot.figure("formulas", panels, skipped * groups.len())
    };
    Some(axis.finish(figure, "formula".into()))
}
