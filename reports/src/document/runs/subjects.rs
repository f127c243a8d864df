//! The values of the expectations that limit a metric only for a part of the cluster.
//!
//! The key `of` names that part, the *subject*. The table of results covers the whole cluster, where the largest value
//! hides the values of all other subjects.

use isrlab_runner::{CellResult, CheckTotal, PlanResults, Statistic, Status};
use isrlab_scenarios::{Expectation, Measurement, Side};
use itertools::{Itertools, chain};

use crate::document::{Block, Section, TableBuilder, TableCell};
use crate::group::grouped;
use crate::human::{self, count};
use crate::wording;

const TITLE: &str = "Parts of the cluster";
/// Each cell is a column, and more would not fit on a screen.
const CELLS_MAX: usize = 8;

/// An expectation with a subject, and with one metric that several cells have measured.
struct Row<'a> {
    subject: &'a str,
    metric: Statistic,
    /// Any of the measurements, for the quantity and the limit.
    measurement: &'a Measurement,
    /// The expectation's check in each cell that has it.
    totals: Vec<&'a CheckTotal>,
}

impl<'a> Row<'a> {
    /// Returns `None` unless the values of the cells can be compared, because they are against the same one-sided limit.
    fn of((expectation, totals): (&'a Expectation, Vec<&'a CheckTotal>)) -> Option<Self> {
        let subject = expectation.subject()?;
        let [metric] = expectation.metrics()[..] else {
            return None;
        };

        let mut measurements = totals
            .iter()
            .filter_map(|total| total.check.measurement.as_deref());
        let measurement = measurements.next()?;

        // Within a range, the worst run is the lowest in one cell and the highest in another.
        let is_comparable = totals.len() > 1
            && measurement.side != Side::Both
            && measurements
                .all(|other| other.side == measurement.side && other.limits == measurement.limits);
        is_comparable.then_some(Row {
            subject,
            metric: metric.id.into(),
            measurement,
            totals,
        })
    }

    /// Names what was measured: the metric's label, or the user's expression if that computes with the metric.
    fn quantity(&self) -> &'a str {
        let written = &self.measurement.quantity;
        if written == self.metric.name() {
            wording::label(self.metric)
        } else {
            written
        }
    }

    /// Shows the limit with its direction, such as `max 25 s`.
    fn limit(&self) -> String {
        let is_upper = self.measurement.side == Side::Upper;
        let direction = if is_upper { "max" } else { "min" };
        format!("{direction} {}", wording::limit(self.measurement))
    }

    /// Shows the value of a cell's worst run, with a mark unless the expectation held.
    fn value(&self, cell: &CellResult) -> TableCell {
        let mut totals = self.totals.iter();
        let Some(total) = totals.find(|total| total.cell == Some(cell.cell)) else {
            return TableCell::number(None, human::count);
        };

        let measurement = total.check.measurement.as_deref();
        let text = match measurement {
            Some(measured) if measured.is_lower_bound => {
                format!("at least {}", wording::measured_value(measured))
            }
            Some(measured) => wording::measured_value(measured),
            None if total.check.status == Status::NotTested => "not tested".to_owned(),
            None => "no value".to_owned(),
        };
        TableCell {
            value: measurement.map(|measured| measured.value),
            mark: total
                .outcome
                .needs_attention()
                .then(|| total.outcome.into()),
            ..text.into()
        }
    }
}

/// Returns the rows of the table. There are none unless profiles are compared in a few cells.
fn rows(results: &PlanResults) -> Vec<Row<'_>> {
    let plan = &results.plan;
    if plan.profiles.len() == 1 || plan.cells() > CELLS_MAX {
        return Vec::new();
    }
    results.by_expectation().filter_map(Row::of).collect()
}

/// Builds the section that has each subject's value under each profile. It is empty without [`rows`].
pub(super) fn section(results: &PlanResults) -> Section {
    let rows = rows(results);
    let mut blocks = Vec::new();
    if !rows.is_empty() {
        let seeds = match results.seeds_judged().count {
            1 => String::new(),
            seeds => format!(", in the worst of {} seeds", count(seeds)),
        };
        blocks.push(Block::Note(format!(
            "The values above are of the whole cluster. These are of its parts{seeds}:"
        )));

        let mut table = TableBuilder::new(TITLE, rows);
        table
            .text("of", |row| row.subject)
            .text("metric", |row| row.quantity())
            .number("limit", |row| row.limit().into());
        for cell in &results.cells {
            let names = chain!([cell.profile.clone()], results.plan.settings(cell.cell));
            table.number(&names.collect_vec().join(", "), |row| row.value(cell));
        }
        blocks.push(table.build());
    }
    Section::new("subjects", TITLE, blocks).without_title_in_text()
}

/// Warns that a table of `metrics` covers all producers, if an expectation limits one of them only for a subject.
/// The [`section`] replaces this note.
pub(super) fn note(results: &PlanResults, metrics: &[Statistic]) -> Option<Block> {
    if !rows(results).is_empty() {
        return None;
    }

    let mut limits = Vec::new();
    for expectation in results.plan.scenario.expectations() {
        let Some(subject) = expectation.subject() else {
            continue;
        };
        for limited in expectation.metrics() {
            let metric = Statistic::from(limited.id);
            if metrics.contains(&metric) {
                limits.push((metric, subject));
            }
        }
    }

    let sentences = grouped(limits.into_iter().unique())
        .into_iter()
        .map(|(metric, subjects)| {
            format!(
                "A limit on \"{}\" applies only to {}.",
                wording::label(metric),
                human::listed(subjects)
            )
        })
        .join(" ");

    (!sentences.is_empty()).then(|| Block::Note(format!(
        "These values are of all producers. {sentences} producers.csv has the values of each producer."
    )))
}
