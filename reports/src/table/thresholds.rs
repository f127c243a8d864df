//! `thresholds.csv`, the table of `sweep --find`.

use isrlab_runner::folder::Folder;
use isrlab_runner::threshold::Threshold;
use isrlab_runner::{PlanResults, RunError};
use schemars::JsonSchema;
use serde::Serialize;

use super::format::{ColumnDefinition, TableDefinition, text_field, writer};
use super::plan::{Identity, RowScope, identity_columns};
use crate::threshold::{Thresholds, estimate, result_name};

/// One row is one [threshold](../guides/sweep.md#find-a-threshold) of `sweep --find`. `KEY` stands for the column of
/// the searched key. The row has no `cell`.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "thresholds")]
pub(super) struct ThresholdRow<'a> {
    /// The value at which half of the seeds meet the condition; empty unless `result` is `rising` or `falling`.
    #[serde(rename = "KEY")]
    #[schemars(with = "Option<f64>")]
    value: Option<&'a str>,
    /// Its 95 % interval.
    #[serde(rename = "KEY_low")]
    #[schemars(with = "Option<f64>")]
    low: Option<&'a str>,
    /// Its 95 % interval.
    #[serde(rename = "KEY_high")]
    #[schemars(with = "Option<f64>")]
    high: Option<&'a str>,
    /// `rising` if most seeds meet the condition above the value, and `falling` if they do below it. Otherwise `never`
    /// or `always` (fewer or more than half at every value), `several`, `unclear` or `interrupted`.
    result: &'static str,
    /// The runs of this search.
    runs: u32,
    /// Without `--where`: the nearest value at which 50 new seeds passed.
    #[serde(rename = "KEY_passing")]
    #[schemars(with = "Option<f64>")]
    passing: Option<&'a str>,
}

/// Writes `thresholds.csv`.
///
/// # Errors
/// If the file cannot be written.
pub fn write_thresholds(
    folder: &mut Folder,
    results: &PlanResults,
    found: &[Threshold],
) -> Result<(), RunError> {
    const IN_MEMORY: &str = "a row fits its table, and writing to memory cannot fail";
    let thresholds = Thresholds::new(results, found);
    let plan = &results.plan;
    let mut table = TableDefinition::of::<ThresholdRow<'_>>();
    let column = text_field(thresholds.axis().column());
    for ColumnDefinition { name, .. } in &mut table.columns {
        *name = name.replace("KEY", &column);
    }

    let field = |value: usize| thresholds.axis().values()[value].in_column();

    // A search has many cells, and many values of its key. Those are the first and the last of the identity's columns.
    let identity = identity_columns(Some(plan.varied_axes()), RowScope::Cell);
    let mut csv = writer(Vec::new());
    csv.serialize(table.header(&identity[1..]))
        .expect(IN_MEMORY);
    for threshold in found {
        let fields = Identity::by_cell(plan).fields(Some(threshold.cell), None);
        let numbers = estimate(threshold).map(|values| values.map(field));
        let row = ThresholdRow {
            value: numbers.map(|[value, ..]| value),
            low: numbers.map(|[_, low, _]| low),
            high: numbers.map(|[.., high]| high),
            result: result_name(threshold),
            runs: threshold.runs(),
            passing: threshold.passing.map(|(value, _)| field(value)),
        };
        csv.serialize((&fields[1..identity.len()], row))
            .expect(IN_MEMORY);
    }
    table.declare_texts(folder, plan.varied_axes());
    folder.write("thresholds.csv", &csv.into_inner().expect(IN_MEMORY))
}
