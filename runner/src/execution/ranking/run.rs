//! The results of one run that `isrlab worst` keeps, and their order.

use std::cmp::Ordering;

use isrlab_protocol::properties::Property;
use isrlab_sim::event::Cause;
use isrlab_sim::summary::MetricId;
use itertools::{Itertools, chain};

use super::RunId;
use super::column::{Column, HARMS, Reading};
use crate::faults::FaultId;
use crate::{Check, CheckId, CheckKind, Fact, Outcome, Plan, RunRecord};

/// A failed check with its cause.
pub type Failure = (CheckId, Option<Cause>);

/// The violation that explains the damage of a run.
#[derive(Clone, Debug)]
pub struct MainViolation {
    /// The bug, setting or fault behind it.
    pub cause: Cause,
    /// The setting that allows it, such as `acks=1`.
    pub allowed_by: Option<String>,
    /// The name of the first partition that has it.
    pub partition: String,
}

/// The results of one run that the ranking needs.
#[derive(Clone, Debug)]
pub struct RankedRun {
    /// The number of the cell in its plan.
    pub cell: usize,
    /// The seed of the simulation.
    pub seed: u64,
    /// The fault of the cell.
    pub fault: FaultId,
    /// The length of its load.
    pub duration_ns: u64,
    /// The value of each column.
    pub values: Vec<Option<Reading>>,
    /// The value of each column that a baseline compares.
    pub compared: Vec<Option<Reading>>,
    /// The indexes of the columns that show harm: that of a broken limit, and then the others as they rank the run.
    pub harms: Vec<usize>,
    /// `None` unless records were lost, or a partition did not recover.
    pub violation: Option<MainViolation>,
    /// The causes of its violations that Kafka does not promise to prevent, and that fail nothing.
    pub excused: Vec<Cause>,
    /// Whether it has an unavoidable loss, and so tests no expectation or invariant.
    pub has_unavoidable_loss: bool,
    /// Whether the supervisor killed a starting broker again and again.
    pub has_restart_loop: bool,
    pub(crate) failures: Vec<Failure>,
    pub(super) lacks_simulation: bool,
    pub(super) has_shrunk: bool,
    /// Higher for a worse run, from first to last.
    rank: Vec<f64>,
}

impl RankedRun {
    pub(super) fn of(
        record: &RunRecord,
        plan: &Plan,
        columns: &[Column],
        compared: &[Column],
    ) -> Self {
        let checks = record.checks.iter();
        let failed = checks
            .clone()
            .filter(|check| check.outcome() == Outcome::Failed);
        let is_tolerated = |cause: &Cause| failed.clone().all(|check| check.cause != Some(*cause));
        let excused = checks.clone().filter(|check| is_unpromised(check));
        let excused = excused.filter_map(|check| check.cause).filter(is_tolerated);

        let violation = main_violation(&record.checks);
        let read = |column: &Column| {
            let (value, is_lower_bound) = column.read(record)?;
            Some(Reading {
                value: value.as_f64(),
                is_lower_bound,
                is_unpromised: column.metric == MetricId::RecordsLost
                    && value.as_f64() > 0.0
                    && violation.is_some_and(is_unpromised),
            })
        };
        let values = columns.iter().map(read).collect_vec();

        // The scenario's first broken limit counts most, then any other failure, and then the columns.
        let broken = failed
            .clone()
            .filter_map(|check| Some((check.id.expectation()?, check)));
        let broken = broken.min_by_key(|&(index, _)| index);
        let of_limit = broken.map_or([0.0; 4], |(index, check)| {
            let [clause, distance] = excess(check, columns);
            [1.0, -(index as f64), clause, distance]
        });
        let by_rank = (0..columns.len()).sorted_by_key(|&index| {
            let harm = HARMS
                .iter()
                .position(|&metric| metric == columns[index].metric);
            harm.filter(|_| columns[index].limits.is_empty())
        });
        let severity = |index: usize| columns[index].severity(values[index]);
        let has_failed = f64::from(failed.clone().next().is_some());
        let rank = chain!(of_limit, [has_failed], by_rank.clone().map(severity)).collect();
        let first_harm = broken.and_then(|(_, check)| broken_column(check, columns));
        let harms = chain!(first_harm, by_rank.filter(|&index| severity(index) > 0.0));

        RankedRun {
            cell: record.cell,
            seed: record.seed,
            fault: plan.case(record.cell).id(),
            duration_ns: record.duration_ns,
            compared: compared.iter().map(read).collect(),
            harms: harms.unique().collect(),
            violation: violation.and_then(|check| {
                let details = check.violation.as_ref()?;
                Some(MainViolation {
                    cause: check.cause?,
                    allowed_by: details.allowed_by.clone(),
                    partition: details.partition.clone(),
                })
            }),
            excused: excused.unique_by(|cause| cause.name()).collect(),
            has_unavoidable_loss: checks.clone().any(Check::is_unavoidable),
            has_restart_loop: checks.clone().any(|check| check.is(Fact::RestartLoop)),
            failures: failed
                .clone()
                .map(|check| (check.id.clone(), check.cause))
                .collect(),
            lacks_simulation: checks
                .clone()
                .any(|check| check.kind == CheckKind::NotSimulated),
            has_shrunk: record.value(MetricId::IsrShrinks) > Some(0.0),
            values,
            rank,
        }
    }

    /// Returns its cell and its seed.
    pub fn id(&self) -> RunId {
        (self.cell, self.seed)
    }

    /// Returns the value of a compared column in the `old` run of a baseline, and in this one. A wait that never ended
    /// in the baseline has only the length of that run, so it gives none if this one is longer.
    pub fn compared_with(&self, old: &RankedRun, column: usize) -> Option<[f64; 2]> {
        let (from, to) = old.compared[column].zip(self.compared[column])?;
        (!from.is_lower_bound || to.value <= from.value).then_some([from.value, to.value])
    }

    /// Orders the worse run first.
    pub fn by_rank(&self, other: &RankedRun) -> Ordering {
        other
            .rank
            .partial_cmp(&self.rank)
            .unwrap_or(Ordering::Equal)
    }
}

/// Returns the column of the first metric whose limit a failed expectation has broken.
fn broken_column(check: &Check, columns: &[Column]) -> Option<usize> {
    let index = check.id.expectation()?;
    columns.iter().position(|column| {
        let is_measured = check.measurement.as_ref().is_none_or(|measured| {
            let mut words = measured
                .quantity
                .split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
            words.contains(column.metric.metric().name)
        });
        column.limits.contains(&index) && is_measured
    })
}

/// Orders the runs that fail one expectation: by the first of its limits that they break, and then by how much.
/// So the highest has the maximum of its column.
pub(crate) fn excess(check: &Check, columns: &[Column]) -> [f64; 2] {
    let column = broken_column(check, columns).unwrap_or(0);
    let distance = match (&check.measurement, check.margins.first()) {
        (Some(measured), _) => measured.distance(),
        (None, Some(margin)) => margin.distance_ppb as f64,
        // A time that never ended has neither.
        (None, None) => f64::INFINITY,
    };
    [-(column as f64), distance]
}

/// Whether a check shows a loss that Kafka does not promise to prevent, and that fails nothing.
fn is_unpromised(check: &Check) -> bool {
    check.is_unavoidable() || (check.kind == CheckKind::AllowedLoss && check.excuse.is_some())
}

/// Returns the most serious loss, or else the reason why a partition did not recover.
fn main_violation(checks: &[Check]) -> Option<&Check> {
    let violation_of = |property: Property| {
        let violated = checks
            .iter()
            .filter(|check| check.is(property) && check.is_violated());
        violated.min_by_key(|check| (is_unpromised(check), check.is_unavoidable(), check.kind))
    };
    violation_of(Property::CommittedIsKept).or_else(|| violation_of(Property::Recovers))
}
