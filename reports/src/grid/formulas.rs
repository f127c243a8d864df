//! Selects the formulas for a lag that the tables and figures of several runs compare.

use isrlab_protocol::formula::Formula;
use isrlab_runner::{CellResult, FormulaResult, Plan, Statistic};
use isrlab_sim::summary::MetricId;
use itertools::Itertools;

use super::Estimate;
use crate::human::counted;
use crate::wording::is_main;

/// Returns the recommended formulas of a cell, and then those of the user. Without these, it adds the main built-in ones.
pub(crate) fn compared(cell: &CellResult) -> Vec<&FormulaResult> {
    let all = cell.formulas.iter();
    let all = all.map(|result| (Formula::built_in(&result.name), result));
    let has_own = all.clone().any(|(built_in, _)| built_in.is_none());

    let shown = all.filter(|(built_in, _)| {
        let is_shown =
            |formula: &Formula| formula.is_recommended() || (!has_own && is_main(formula));
        built_in.as_ref().is_none_or(is_shown)
    });
    shown
        .sorted_by_key(|(built_in, _)| !built_in.as_ref().is_some_and(Formula::is_recommended))
        .map(|(_, result)| result)
        .collect()
}

/// Returns the mean of a formula's metric over the seeds.
pub(crate) fn mean(formula: &FormulaResult, metric: Statistic) -> Estimate {
    let values = formula.metrics.get(&metric).copied().unwrap_or_default();
    Estimate {
        value: values.mean(),
        interval: values.interval(metric),
    }
}

/// Returns the label of a metric. For the time with a wrong lag, it also says which error is wrong.
pub(crate) fn label(plan: &Plan, id: MetricId) -> String {
    let label = id.metric().label;
    if id != MetricId::ReportedLagWrongMs {
        return label.to_owned();
    }

    let cells = plan.corner_cells();
    let tolerances = cells.iter().map(|cell| cell.spec.lag.tolerance);
    match tolerances.dedup().exactly_one() {
        Ok(records) => format!("{label} (off by over {})", counted(records, "record")),
        Err(_) => format!("{label} (off by over lag.tolerance)"),
    }
}
