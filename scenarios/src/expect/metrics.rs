//! Conditions on the metrics of a run.
//!
//! A condition fails if it is false for the measured values. It holds only if it is true for all
//! values that are still possible. So neither `!` nor arithmetic can turn an open wait into a pass.

use isrlab_sim::cluster::RunSummary;
use isrlab_sim::cluster::metric::{self, Metric, MetricValue};
use isrlab_sim::protocol::expression::{Expression, Operator, Quantity, Unit};
use itertools::Itertools;

use super::interval::{INFINITY, Interval, scaled};
use super::{Condition, Run, Status, failure, never_happened};

/// A name in `given`, or in `holds` without `at`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RunQuantity {
    Metric(&'static Metric),
    /// Whether the fault with this index happened.
    Fault(usize),
}

impl Quantity for RunQuantity {
    const TICK_NS: u64 = 1;

    fn unit(self) -> Unit {
        match self.metric().map(|metric| metric.unit) {
            Some(metric::Unit::Count) => Unit::Count,
            Some(metric::Unit::Milliseconds) => Unit::Time,
            Some(metric::Unit::PerSecond) => Unit::Rate,
            None => Unit::Condition,
        }
    }
}

impl RunQuantity {
    pub(crate) fn metric(self) -> Option<&'static Metric> {
        match self {
            RunQuantity::Metric(metric) => Some(metric),
            RunQuantity::Fault(_) => None,
        }
    }
}

impl Condition<RunQuantity> {
    /// Returns the metrics that it reads, each once.
    pub(crate) fn metrics(&self) -> Vec<&'static Metric> {
        let metrics = self.expression.quantities().filter_map(RunQuantity::metric);
        metrics.unique_by(|it| it.name).collect()
    }

    /// Returns a metric whose limits leave no value.
    pub(crate) fn contradiction(&self) -> Option<&'static str> {
        self.metrics().iter().map(|it| it.name).find(|name| {
            let (low, high) = limits(&self.expression, name);
            low > high
        })
    }

    /// Whether it is true however the open waits end.
    pub(crate) fn is_certain(&self, summary: &RunSummary) -> bool {
        truth(&self.expression, summary, possible) == Interval::TRUE
    }

    /// Whether it is false for the measured values.
    pub(super) fn is_false(&self, summary: &RunSummary) -> bool {
        truth(&self.expression, summary, measured) == Interval::FALSE
    }

    /// Whether it is false in every run that loses no record.
    pub(super) fn requires_loss(&self) -> bool {
        let read = |metric: &Metric, _: &_| match metric.name {
            "records_lost" => Interval::exactly(0),
            _ => Interval::UNKNOWN,
        };
        truth(&self.expression, &RunSummary::default(), read) == Interval::FALSE
    }

    pub(super) fn evaluate(&self, run: Run<'_>) -> (Status, String) {
        let summary = run.summary;
        let metrics = self.metrics();
        let values = || metrics.iter().map(|it| describe(it, summary)).join(", ");
        if self.is_false(summary) {
            let fails = |part: &_| fails_at_written_duration(part, run);
            if fails(&self.expression) {
                failure(&values(), self.failed_clause(fails))
            } else {
                run.undecided()
            }
        } else if self.is_certain(summary) {
            (Status::Held, values())
        } else if truth(&self.expression, summary, measured) != Interval::TRUE {
            (Status::NotTested, values())
        } else if truth(&self.expression, summary, with_open_wait) == Interval::TRUE
            && let Some(metric) = metrics.iter().find(|it| !(it.premise.holds)(summary))
        {
            never_happened(metric.premise.sentence)
        } else {
            let mut values = metrics.iter().map(|it| describe_with_wait(it, summary));
            (Status::Undecided, values.join(", "))
        }
    }
}

/// Evaluates a condition. `read` returns the range of values of a metric.
fn truth(
    condition: &Expression<RunQuantity>,
    summary: &RunSummary,
    read: impl Fn(&Metric, &RunSummary) -> Interval,
) -> Interval {
    let faults = &summary.exercised.faults;
    Interval::of(condition, &|quantity| match quantity {
        RunQuantity::Metric(metric) => read(metric, summary),
        RunQuantity::Fault(index) => {
            Interval::exactly(faults.get(index).is_some_and(|(_, count)| *count > 0))
        }
    })
}

/// The time of an event that never happened is infinite.
fn measured(metric: &Metric, summary: &RunSummary) -> Interval {
    let is_late =
        || metric.time_so_far(summary).is_some() || is_latency_of_failures(metric, summary);
    match (metric.value)(summary) {
        Some(value) => Interval::exactly(scaled(value)),
        None if is_late() => Interval::exactly(INFINITY),
        None => Interval::UNKNOWN,
    }
}

/// For a metric without a value: whether it awaits the acknowledgement of records that failed.
fn is_latency_of_failures(metric: &Metric, summary: &RunSummary) -> bool {
    metric.name.starts_with("produce_latency_") && summary.history.records.failed > 0
}

fn with_open_wait(metric: &Metric, summary: &RunSummary) -> Interval {
    let Some(value) = (metric.value)(summary).map(scaled) else {
        let so_far = metric.time_so_far(summary);
        return so_far.map_or(Interval::UNKNOWN, |it| Interval(scaled(it) + 1, INFINITY));
    };
    let worst = metric
        .open_wait(summary)
        .map(|it| it.worst.map_or(INFINITY, scaled));
    Interval(value, worst.unwrap_or(value))
}

/// A metric whose premise did not hold proves nothing.
fn possible(metric: &Metric, summary: &RunSummary) -> Interval {
    if (metric.premise.holds)(summary) {
        with_open_wait(metric, summary)
    } else {
        Interval::UNKNOWN
    }
}

fn fails_at_written_duration(condition: &Expression<RunQuantity>, run: Run<'_>) -> bool {
    let fails = |clause| fails_at_written_duration(clause, run);
    let read = |metric: &Metric, _: &_| {
        at_written_duration(metric, run, is_relative(condition, metric.name))
    };
    match condition {
        Expression::Binary(Operator::And, clauses) => clauses.iter().any(fails),
        Expression::Binary(Operator::Or, clauses) => clauses.iter().all(fails),
        _ => truth(condition, run.summary, read) == Interval::FALSE,
    }
}

/// Returns the values that can excuse a failure after an override of the duration. A shorter run
/// excuses only an event that has not come yet, and a total that has not reached a constant.
fn at_written_duration(metric: &Metric, run: Run<'_>, is_relative: bool) -> Interval {
    match ((metric.value)(run.summary), metric.is_monotonic()) {
        (None, _) if run.is_shorter() && metric.time_so_far(run.summary).is_some() => {
            with_open_wait(metric, run.summary)
        }
        (Some(value), true) if run.is_shorter() && !is_relative => {
            Interval(scaled(value), INFINITY)
        }
        // A limit of 0 means "never", so it also applies to a longer run.
        (Some(value), true) if run.is_longer() => Interval(scaled(value).min(1), scaled(value)),
        _ => measured(metric, run.summary),
    }
}

/// Whether a metric is measured against another. Both grow, so a longer run need not close the gap.
fn is_relative(condition: &Expression<RunQuantity>, name: &str) -> bool {
    use Operator::*;
    match condition {
        Expression::Not(operand) => is_relative(operand, name),
        Expression::Binary(operator, operands) => {
            let relates = !matches!(operator, And | Or | Add | Min | Max)
                && operands.iter().all(|it| it.quantities().next().is_some());
            let mut metrics = condition.quantities().filter_map(RunQuantity::metric);
            (relates && metrics.any(|it| it.name == name))
                || operands.iter().any(|it| is_relative(it, name))
        }
        _ => false,
    }
}

/// Returns the inclusive limits that comparisons with constants, joined by `&&`, put on a metric.
/// They are in the metric's unit. An open end is infinite.
pub(super) fn limits(condition: &Expression<RunQuantity>, name: &str) -> (f64, f64) {
    use {Expression::*, Operator::*};
    let open = (f64::NEG_INFINITY, f64::INFINITY);
    let Binary(operator, operands) = condition else {
        return open;
    };
    let (metric, limit, is_mirrored) = match &**operands {
        [left, right] if *operator == And => {
            let (left, right) = (limits(left, name), limits(right, name));
            return (left.0.max(right.0), left.1.min(right.1));
        }
        [Quantity(RunQuantity::Metric(metric)), Constant(limit, _)] => (metric, *limit, false),
        [Constant(limit, _), Quantity(RunQuantity::Metric(metric))] => (metric, *limit, true),
        _ => return open,
    };
    let scale = if metric.unit == metric::Unit::Count {
        1.0
    } else {
        1e6
    };
    let margin = f64::from(matches!(operator, Less | Greater));
    let low = (limit as f64 + margin) / scale;
    let high = (limit as f64 - margin) / scale;
    match (operator, is_mirrored) {
        _ if metric.name != name => open,
        (Equal, _) => (low, high),
        (NotEqual, _) => open,
        (Less | AtMost, false) | (Greater | AtLeast, true) => (open.0, high),
        _ => (low, open.1),
    }
}

fn describe_with_wait(metric: &Metric, summary: &RunSummary) -> String {
    let text = describe(metric, summary);
    match (metric.value)(summary).and(metric.open_wait(summary)) {
        Some(wait) => format!("{text}, but {}", wait.reason),
        None => text,
    }
}

fn describe(metric: &Metric, summary: &RunSummary) -> String {
    let name = metric.name;
    let value = (metric.value)(summary).map(with_unit);
    match (value, metric.time_so_far(summary).map(with_unit)) {
        (Some(value), _) => format!("{name} = {value}"),
        (_, Some(so_far)) => format!("{name} > {so_far} (the run ended first)"),
        _ if is_latency_of_failures(metric, summary) => {
            format!("no {name} (records failed, and none was acknowledged)")
        }
        _ => format!("{name} has no value"),
    }
}

/// Returns a text such as `8.606 s`. It has every digit that is compared, so a value never looks
/// equal to a limit that it exceeds.
fn with_unit(value: MetricValue) -> String {
    match (value, scaled(value) as f64) {
        (MetricValue::Count(count), _) => count.to_string(),
        (MetricValue::PerSecond(_), millionths) => format!("{}/s", millionths / 1e6),
        (_, nanos @ 1e9..9e15) => format!("{} s", nanos / 1e9),
        _ => format!("{value} ms"),
    }
}
