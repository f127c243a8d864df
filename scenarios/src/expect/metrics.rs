//! Conditions on the metrics of a run.
//!
//! A condition fails if it is false for the values that count. It holds only if the run proves it.
//! So neither `!` nor arithmetic can turn a missing value into a pass.

use isrlab_sim::history::Outages;
use isrlab_sim::interval::{INFINITY, Interval};
use isrlab_sim::protocol::expression::{Expression, Operator, Quantity, Unit};
use isrlab_sim::summary::RunSummary;
use isrlab_sim::summary::metric::{self, Metric, MetricId, MetricValue, Reading};
use itertools::Itertools;

use super::margin::{Margin, margins};
use super::{Condition, Status, failure, never_happened};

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
            Some(metric::Unit::Count | metric::Unit::Bytes) => Unit::Count,
            Some(metric::Unit::Milliseconds | metric::Unit::Moment) => Unit::Time,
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
        metrics.unique_by(|it| it.id).collect()
    }

    /// Returns a metric whose limits leave no value.
    pub(crate) fn contradiction(&self) -> Option<&'static str> {
        let metric = self.metrics().into_iter().find(|metric| {
            let (low, high) = limits(&self.expression, metric.id);
            low > high
        });
        Some(metric?.name)
    }

    /// Whether the run proves it.
    pub(crate) fn is_certain(&self, summary: &RunSummary) -> bool {
        truth(&self.expression, summary, proven) == Interval::TRUE && !self.is_too_fine(summary)
    }

    /// Returns a metric that still rose after the load, if the condition holds only because it was read before.
    pub(crate) fn rising_metric(&self, summary: &RunSummary) -> Option<MetricId> {
        let is_broken_later = self.is_certain(summary)
            && truth(&self.expression, summary, eventual) != Interval::TRUE;
        let mut metrics = self.metrics().into_iter();
        let rising =
            metrics.find(|it| is_broken_later && eventual(it, summary) != counted(it, summary));
        rising.map(|it| it.id)
    }

    /// Whether it is false for the values that count.
    pub(super) fn is_false(&self, summary: &RunSummary) -> bool {
        truth(&self.expression, summary, counted) == Interval::FALSE
    }

    /// Returns the distances from its limits, the smallest first.
    pub(super) fn margins(&self, summary: &RunSummary) -> Vec<Margin> {
        let read = |quantity| truth(&Expression::Quantity(quantity), summary, counted);
        margins(&self.expression, &read)
    }

    /// Whether the condition is false in every run in which all these metrics are 0.
    pub(crate) fn requires_any(&self, ids: &[MetricId]) -> bool {
        let read = |metric: &Metric, _: &_| {
            if ids.contains(&metric.id) {
                Interval::exactly(0)
            } else {
                Interval::UNKNOWN
            }
        };
        truth(&self.expression, &RunSummary::default(), read) == Interval::FALSE
    }

    /// Whether the periods that its metrics ignore would make it false, although shorter ones would not.
    /// So a limit of 0 only says that a metric counted nothing.
    fn is_too_fine(&self, summary: &RunSummary) -> bool {
        let holds_with = |raised: &[&Metric], period_max_ns: u64| {
            let read = |metric: &Metric, summary: &_| match metric.reading(summary) {
                Some(Reading::Observed {
                    value, ignored_ns, ..
                }) if raised.iter().any(|it| it.id == metric.id) => {
                    Interval::exactly(scaled(value).max(ignored_ns.min(period_max_ns).into()))
                }
                _ => counted(metric, summary),
            };
            truth(&self.expression, summary, read) == Interval::TRUE
        };
        let mut limited = self.metrics();
        limited.retain(|&metric| holds_with(&[metric], 1));
        holds_with(&limited, 1) && !holds_with(&limited, u64::MAX)
    }

    pub(super) fn evaluate(&self, summary: &RunSummary) -> (Status, String) {
        let metrics = self.metrics();
        let values = metrics.iter().map(|it| describe(it, summary)).join(", ");
        let fails = |part: &_| truth(part, summary, counted) == Interval::FALSE;
        if fails(&self.expression) {
            failure(&values, self.failed_clause(fails))
        } else if self.is_too_fine(summary) {
            (
                Status::NotTested,
                format!("{values}, but {}", Outages::BELOW_THRESHOLD),
            )
        } else if self.is_certain(summary) {
            (Status::Held, values)
        } else if truth(&self.expression, summary, range) == Interval::TRUE {
            match metrics.iter().find_map(|it| it.unmet_premise(summary)) {
                Some(premise) => never_happened(premise),
                None => (
                    Status::NotTested,
                    format!("{values}, but {}", Outages::MISSED),
                ),
            }
        } else {
            (Status::NotTested, values)
        }
    }
}

/// Converts a value to a whole number: times to nanoseconds, and rates to millionths.
fn scaled(value: MetricValue) -> i128 {
    match value {
        MetricValue::Count(count) => count.into(),
        MetricValue::Nanos(nanos) => nanos.into(),
        MetricValue::Millis(millis) => i128::from(millis) * 1_000_000,
        MetricValue::PerSecond(rate) => (rate * 1e6).round() as i128,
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

/// Returns the range from the value that the run has seen to the one that counts against a limit.
fn range(metric: &Metric, summary: &RunSummary) -> Interval {
    match metric.reading(summary) {
        None => Interval::UNKNOWN,
        Some(Reading::Exact(value) | Reading::Rising(value) | Reading::Observed { value, .. }) => {
            Interval::exactly(scaled(value))
        }
        Some(Reading::Unfinished { so_far_ns }) => Interval(so_far_ns.into(), INFINITY),
        Some(Reading::Unacknowledged {
            measured_ns,
            counted_ns,
        }) => Interval(
            measured_ns.map_or(0, i128::from),
            counted_ns.map_or(INFINITY, i128::from),
        ),
    }
}

/// Like [`range`], but a record that was never acknowledged certainly waits forever.
fn counted(metric: &Metric, summary: &RunSummary) -> Interval {
    let range = range(metric, summary);
    match metric.reading(summary) {
        Some(Reading::Unacknowledged { .. }) => Interval::exactly(range.1),
        _ => range,
    }
}

/// Like [`counted`], with any rise after the load.
fn eventual(metric: &Metric, summary: &RunSummary) -> Interval {
    let so_far = counted(metric, summary);
    match metric.reading_after_load(summary) {
        Some(Reading::Rising(_)) => Interval(so_far.0, INFINITY),
        Some(Reading::Exact(value) | Reading::Observed { value, .. })
            if scaled(value) > so_far.1 =>
        {
            Interval::exactly(scaled(value))
        }
        _ => so_far,
    }
}

/// A metric whose premise did not hold proves nothing.
fn proven(metric: &Metric, summary: &RunSummary) -> Interval {
    match (metric.unmet_premise(summary), metric.reading(summary)) {
        (Some(_), _) => Interval::UNKNOWN,
        (
            _,
            Some(Reading::Observed {
                value, with_missed, ..
            }),
        ) => Interval(scaled(value), scaled(with_missed)),
        _ => range(metric, summary),
    }
}

/// Returns the inclusive limits that comparisons with constants, joined by `&&`, put on a metric.
/// They are in the metric's unit. An open end is infinite.
pub(super) fn limits(condition: &Expression<RunQuantity>, id: MetricId) -> (f64, f64) {
    use {Expression::*, Operator::*};
    let open = (f64::NEG_INFINITY, f64::INFINITY);
    let Binary(operator, operands) = condition else {
        return open;
    };
    let (metric, limit, is_mirrored) = match &**operands {
        [left, right] if *operator == And => {
            let (left, right) = (limits(left, id), limits(right, id));
            return (left.0.max(right.0), left.1.min(right.1));
        }
        [Quantity(RunQuantity::Metric(metric)), Constant(limit, _)] => (metric, *limit, false),
        [Constant(limit, _), Quantity(RunQuantity::Metric(metric))] => (metric, *limit, true),
        _ => return open,
    };
    let scale = if RunQuantity::Metric(metric).unit() == Unit::Count {
        1.0
    } else {
        1e6
    };
    let margin = f64::from(matches!(operator, Less | Greater));
    let low = (limit as f64 + margin) / scale;
    let high = (limit as f64 - margin) / scale;
    match (operator, is_mirrored) {
        _ if metric.id != id => open,
        (Equal, _) => (low, high),
        (NotEqual, _) => open,
        (Less | AtMost, false) | (Greater | AtLeast, true) => (open.0, high),
        _ => (low, open.1),
    }
}

/// Whether each operand of `&&` is an upper limit on a maximum, or requires a metric to be 0.
pub(super) fn limits_only_extremes(condition: &Expression<RunQuantity>) -> bool {
    if let Expression::Binary(Operator::And, operands) = condition {
        return operands.iter().all(limits_only_extremes);
    }
    condition.quantities().all(|quantity| {
        quantity.metric().is_some_and(|metric| {
            let (low, high) = limits(condition, metric.id);
            let is_maximum = metric.over_seeds == metric::OverSeeds::Max;
            low <= 0.0 && (high == 0.0 || is_maximum && high.is_finite())
        })
    })
}

fn describe(metric: &Metric, summary: &RunSummary) -> String {
    let name = metric.name;
    let time = |nanos| with_unit(MetricValue::Nanos(nanos));
    match metric.reading(summary) {
        None if summary.history.has_unknown_losses => format!(
            "{name} is only known for the topic, because the loss began too far back in a shared partition"
        ),
        None => format!("{name} has no value"),
        Some(Reading::Exact(value) | Reading::Rising(value) | Reading::Observed { value, .. }) => {
            format!("{name} = {}", with_unit(value))
        }
        Some(Reading::Unfinished { so_far_ns }) => {
            format!("{name} >= {} (the run ended first)", time(so_far_ns))
        }
        Some(Reading::Unacknowledged { counted_ns, .. }) => {
            let records = summary.history.records;
            format!(
                "{name} = {} (counting {} of {} records that were never acknowledged)",
                counted_ns.map_or("forever".to_owned(), time),
                records.failed + records.pending,
                records.offered
            )
        }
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
