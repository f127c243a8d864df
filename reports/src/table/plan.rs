//! The columns that depend on the plan.

use isrlab_runner::Plan;
use isrlab_scenarios::Axis;
use isrlab_sim::summary::METRICS;

use super::format::text_field;

/// Returns the leading columns of every table, which identify the run or the cell of a sweep.
pub(crate) fn identity_columns(sweep: Option<&[Axis]>, has_seed: bool) -> Vec<&str> {
    (sweep.map(|_| "cell").into_iter())
        .chain(["scenario", "profile"])
        .chain(has_seed.then_some("seed"))
        .chain(sweep.into_iter().flatten().map(Axis::column))
        .collect()
}

/// The leading columns of a command's tables.
#[derive(Clone, Copy)]
pub struct Identity<'a> {
    pub(super) plan: &'a Plan,
    /// `None` if the tables do not number the cells.
    pub(super) axes: Option<&'a [Axis]>,
}

impl<'a> Identity<'a> {
    /// Identifies a row by its scenario, profile and seed.
    pub fn by_profile(plan: &'a Plan) -> Self {
        Identity { plan, axes: None }
    }

    /// Also gives the number of the cell, and the value of each varied key.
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

    fn fields_with(
        self,
        cell: Option<usize>,
        seed: Option<u64>,
        has_value: impl Fn(&Axis) -> bool,
    ) -> Vec<String> {
        let plan = self.plan;
        let (number, of_cell) = (cell.unwrap_or(0), |text: &str| {
            text_field(cell.map_or("", |_| text))
        });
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

/// Returns the metrics that do not apply to the plan's cluster, and the columns of the varied keys.
pub(crate) fn omitted_columns(plan: &Plan) -> Vec<String> {
    let (cells, asked) = (plan.corner_cells(), plan.asked_metrics());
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
