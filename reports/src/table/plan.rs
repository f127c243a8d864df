//! The columns that depend on the plan.

use isrlab_runner::Plan;
use isrlab_runner::folder::FolderKind;
use isrlab_scenarios::Axis;
use isrlab_sim::cluster::METRICS;

use super::summary::is_unused;

/// Returns the values of the [`identity_columns`](super::identity_columns) of a run, a cell, or the whole command.
pub fn identity_fields(plan: &Plan, cell: Option<usize>, seed: Option<u64>) -> Vec<String> {
    let (number, of_cell) = (cell.unwrap_or(0), |text: &str| {
        cell.map_or("", |_| text).to_owned()
    });
    let mut fields = vec![
        plan.scenario.name().to_owned(),
        of_cell(plan.profile(number).name),
    ];
    fields.extend(seed.map(|seed| seed.to_string()));
    if plan.kind == FolderKind::Sweep {
        fields.insert(0, of_cell(&number.to_string()));
        fields.extend(
            plan.point(number)
                .iter()
                .map(|(axis, value)| of_cell(axis.values()[*value].in_column())),
        );
    }
    fields
}

/// Returns the metrics that do not apply to the plan's cluster, and the columns of the varied keys.
pub fn omitted_columns(plan: &Plan) -> Vec<String> {
    let (cells, asked) = (plan.corner_cells(), plan.asked_metrics());
    let unused = METRICS.iter().filter(|metric| {
        !asked.contains(&metric.name) && cells.iter().all(|cell| is_unused(metric, &cell.spec))
    });
    unused
        .map(|metric| metric.name)
        .chain(plan.axes.iter().map(Axis::column))
        .map(str::to_owned)
        .collect()
}
