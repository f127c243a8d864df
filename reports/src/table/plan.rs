//! The columns that depend on the plan.
//!
//! Every row begins with its *identity*, which names its run or cell. In a replay these columns are `scenario`,
//! `profile` and `seed`. A sweep puts `cell` before them, and a column for each varied key after them.

use isrlab_runner::Plan;
use isrlab_scenarios::Axis;
use isrlab_sim::summary::METRICS;

use super::format::text_field;

/// What one row of a table describes.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum RowScope {
    /// One run, or a part of it. The table has the column `seed`.
    Run,
    /// All seeds of a cell.
    Cell,
}

/// Returns the names of a table's leading columns. `axes` are the varied keys of a sweep, and otherwise `None`.
pub(crate) fn identity_columns(axes: Option<&[Axis]>, scope: RowScope) -> Vec<&str> {
    let mut columns = vec!["scenario", "profile"];
    if scope == RowScope::Run {
        columns.push("seed");
    }
    if let Some(axes) = axes {
        columns.insert(0, "cell");
        columns.extend(axes.iter().map(Axis::column));
    }
    columns
}

/// The leading columns of a command's tables.
#[derive(Clone, Copy)]
pub struct Identity<'a> {
    pub(super) plan: &'a Plan,
    /// The varied keys; `None` if the tables do not number the cells.
    pub(super) axes: Option<&'a [Axis]>,
}

impl<'a> Identity<'a> {
    /// Identifies a row by its scenario, profile and seed.
    pub fn by_profile(plan: &'a Plan) -> Self {
        Identity { plan, axes: None }
    }

    /// Identifies a row like [`Self::by_profile`], and also by the number of its cell and the value of each varied key.
    pub fn by_cell(plan: &'a Plan) -> Self {
        let axes = Some(plan.axes.as_slice());
        Identity { plan, axes }
    }

    /// Returns the values of the [`identity_columns`] of a run, a cell, or the whole command.
    /// A key that cannot affect the profile is empty.
    pub(super) fn fields(self, cell: Option<usize>, seed: Option<u64>) -> Vec<String> {
        let profile = self.plan.profile(cell.unwrap_or(0));
        self.fields_with(cell, seed, |axis| self.plan.affects(axis, profile))
    }

    /// Returns the values of the [`identity_columns`] of a comparison, in which a key may affect either profile.
    pub(super) fn fields_with_all_keys(self, cell: usize) -> Vec<String> {
        self.fields_with(Some(cell), None, |_| true)
    }

    /// Returns the values of the [`identity_columns`]. A varied key is empty unless `has_value` accepts it.
    fn fields_with(
        self,
        cell: Option<usize>,
        seed: Option<u64>,
        has_value: impl Fn(&Axis) -> bool,
    ) -> Vec<String> {
        let plan = self.plan;
        // A row about the whole command has the same columns as one about cell 0, but leaves the cell's fields empty.
        let number = cell.unwrap_or(0);
        let of_cell = |text: &str| match cell {
            Some(_) => text_field(text),
            None => String::new(),
        };

        let mut fields = vec![
            text_field(plan.scenario.name()),
            of_cell(plan.profile(number).name()),
        ];
        fields.extend(seed.map(|seed| seed.to_string()));
        if self.axes.is_some() {
            fields.insert(0, of_cell(&plan.source(number).to_string()));
            for (axis, value) in plan.point(number) {
                let text = axis.values()[value].in_column();
                fields.push(of_cell(if has_value(axis) { text } else { "" }));
            }
        }
        fields
    }
}

/// Returns the names that tables leave out: the metrics that do not apply to the plan's cluster, and the varied keys,
/// which the identity already has.
pub(crate) fn omitted_columns(plan: &Plan) -> Vec<String> {
    let cells = plan.corner_cells();
    let asked = plan.asked_metrics();
    let unused = METRICS.iter().filter(|metric| {
        !asked.contains(&metric.id.into())
            && !cells.iter().any(|cell| metric.needs.is_in(&cell.spec))
    });
    unused
        .map(|metric| metric.name)
        .chain(plan.axes.iter().map(Axis::column))
        .map(str::to_owned)
        .collect()
}
