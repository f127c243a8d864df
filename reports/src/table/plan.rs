//! The columns that depend on the plan.
//!
//! A *plan* is a scenario with its profiles, seeds and varied keys (axes). A *cell* is one profile
//! with one value of each varied key, over all seeds.

use isrlab_runner::Plan;
use isrlab_runner::folder::FolderKind;
use isrlab_scenarios::Axis;
use isrlab_sim::cluster::{METRICS, Metric};

use super::{Column, Table, columns_of, identity_columns, is_unused};

/// The values of the [`identity_columns`] of a run, or of a cell if there is no seed.
pub fn identity_fields(plan: &Plan, cell: usize, seed: Option<u64>) -> Vec<String> {
    let mut fields = vec![
        plan.scenario.name().to_owned(),
        plan.profile(cell).name.to_owned(),
    ];
    fields.extend(seed.map(|seed| seed.to_string()));
    if plan.kind == FolderKind::Sweep {
        fields.insert(0, cell.to_string());
        let point = plan.point(cell);
        fields.extend(
            point
                .iter()
                .map(|(axis, value)| axis.values()[*value].in_column().to_owned()),
        );
    }
    fields
}

/// The metrics that apply to the plan's cluster, with their indexes in [`METRICS`].
pub fn used_metrics(plan: &Plan) -> impl Iterator<Item = (usize, &'static Metric)> {
    let specs = plan.specs_with_varied_keys();
    METRICS
        .iter()
        .enumerate()
        .filter(move |(_, metric)| specs.iter().any(|spec| !is_unused(metric, spec)))
}

/// The columns of unused metrics, and those that would repeat the column of a varied key.
pub fn omitted_columns(plan: &Plan) -> Vec<String> {
    let used: Vec<&str> = used_metrics(plan).map(|(_, metric)| metric.name).collect();
    let unused = METRICS
        .iter()
        .map(|metric| metric.name)
        .filter(|name| !used.contains(name));
    unused
        .chain(plan.axes.iter().map(Axis::column))
        .map(str::to_owned)
        .collect()
}

/// All columns that the table has under this plan.
pub fn plan_columns<T: Table>(plan: &Plan, has_seed: bool) -> Vec<Column> {
    let axes = (plan.kind == FolderKind::Sweep).then_some(plan.axes.as_slice());
    columns_of::<T>(identity_columns(axes, has_seed), &omitted_columns(plan))
}
