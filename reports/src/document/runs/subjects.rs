//! The values of the expectations that limit a metric only for a part of the cluster.
//!
//! The key `of` names that part, the *subject*. The table of results covers the whole cluster, where the largest value
//! hides the values of all other subjects.

use isrlab_runner::{CellResult, CheckId, CheckTotal, Plan, PlanResults, Statistic};
use isrlab_scenarios::{Expectation, Measurement};
use itertools::Itertools;

use crate::document::{Block, TableBuilder, TableCell};
use crate::group::grouped;
use crate::human::{self, count};
use crate::wording;

/// An expectation with a subject, and with one metric that several profiles have measured.
struct Row<'a> {
    subject: &'a str,
    metric: Statistic,
    /// Any of the measurements, for the quantity and the limit.
    measurement: &'a Measurement,
    /// The expectation's check in each cell that has it.
    totals: Vec<&'a CheckTotal>,
}

impl<'a> Row<'a> {
    fn of(results: &'a PlanResults, expectation: &'a Expectation) -> Option<Self> {
        let subject = expectation.subject()?;
        let [metric] = expectation.metrics()[..] else {
            return None;
        };

        let id = CheckId::Expectation(expectation.index());
        let totals = results.about(id).collect_vec();
        let mut measured = totals
            .iter()
            .map(|total| total.check.measurement.as_deref());
        let measurement = measured.find_map(|measurement| measurement)?;
        (totals.len() > 1).then_some(Row {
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

/// Completes a table of `metrics` in a plan without varied keys.
///
/// With several profiles, a table has each subject's value under each of them. Otherwise there is the [`note`].
pub(super) fn blocks(results: &PlanResults, metrics: &[Statistic]) -> Vec<Block> {
    let plan = &results.plan;
    let expectations = plan.scenario.expectations().iter();
    let rows = expectations
        .filter_map(|expectation| Row::of(results, expectation))
        .collect_vec();
    if rows.is_empty() {
        return note(plan, metrics).into_iter().collect();
    }

    let mut table = TableBuilder::new("Limits on parts of the cluster", rows);
    table
        .text("of", |row| row.subject)
        .text("metric", |row| row.quantity())
        .number("limit", |row| wording::limit(row.measurement).into());
    for cell in &results.cells {
        table.number(&cell.profile, |row| row.value(cell));
    }

    let mut text =
        "The first table covers the whole cluster, and the second only the parts that have a limit"
            .to_owned();
    if plan.seeds.count > 1 {
        text += &format!(", in the worst of {} seeds", count(plan.seeds.count));
    }
    vec![table.build(), Block::Note(text + ".")]
}

/// Warns that a table of `metrics` covers all producers, if an expectation limits one of them only for a subject.
pub(super) fn note(plan: &Plan, metrics: &[Statistic]) -> Option<Block> {
    let mut limits = Vec::new();
    for expectation in plan.scenario.expectations() {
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
