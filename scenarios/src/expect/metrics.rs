//! Evaluates conditions on the metrics of a run, such as `recovery_ms <= 10s`.
//!
//! A run does not always give a metric an exact value. If it ends 3 s into a recovery, it shows only that
//! `recovery_ms` is at least 3 s. So each metric is read as an [`Interval`] of possible values, and a condition
//! is true, false or unknown. Here `recovery_ms <= 2s` fails, and `recovery_ms <= 10s` is not tested.
//!
//! There are six ways to read a metric:
//!
//! - [`range`] has the values that fit the run's measurement. A time that has not ended has no upper end.
//! - [`counted`] has the values that count against a limit. A condition *fails* if it is false for them.
//! - [`with_late_changes`] also counts what happened while the run settled. A condition fails if it is false then too.
//! - [`proven`] also allows for what the run did not test. A condition *holds* only if it is true for them.
//! - [`so_far`] takes an unfinished wait or a rising gauge at its last value. It decides no result.
//! - [`eventual`] lets that value rise for ever if it still rose when the run ended.
//!
//! Failing and holding both need evidence, so neither `!` nor arithmetic can turn a missing value into a pass.

use isrlab_protocol::expression::{Expression, Operator, Quantity, Unit};
use isrlab_sim::history::Outages;
use isrlab_sim::interval::{INFINITY, Interval, is_always_true};
use isrlab_sim::summary::RunSummary;
use isrlab_sim::summary::metric::{self, Metric, MetricId, MetricReading, MetricValue};
use itertools::Itertools;

use super::margin::{Margin, margins};
use super::measurement::{Measurement, measurement};
use super::{ExpectationStatus, ParsedCondition, failure, never_happened};

/// Expressions hold times and rates as whole millionths of their metric's unit, which is ms or 1/s.
const SCALE: f64 = 1e6;
const NANOS_PER_MILLI: i128 = 1_000_000;
const NANOS_PER_SECOND: f64 = 1e9;
/// An `f64` holds each whole number of nanoseconds up to here, which is just below 2<sup>53</sup>.
const EXACT_NANOS_MAX: f64 = 9e15;

/// A name in `given`, or in `holds` without `at`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RunQuantity {
    Metric(&'static Metric),
    /// Whether the fault with this index happened.
    Fault(usize),
}

impl PartialEq for RunQuantity {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Metric(one), Self::Metric(other)) => one.id == other.id,
            (Self::Fault(one), Self::Fault(other)) => one == other,
            _ => false,
        }
    }
}

impl Quantity for RunQuantity {
    const TICK_NS: u64 = 1;

    fn unit(self) -> Unit {
        match self.metric().map(|metric| metric.unit) {
            Some(metric::MetricUnit::Count | metric::MetricUnit::Bytes) => Unit::Count,
            Some(metric::MetricUnit::Milliseconds | metric::MetricUnit::Moment) => Unit::Time,
            Some(metric::MetricUnit::PerSecond) => Unit::Rate,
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

impl ParsedCondition<RunQuantity> {
    /// Returns the metrics that the condition reads, each once.
    pub(crate) fn metrics(&self) -> Vec<&'static Metric> {
        let metrics = self.expression.quantities().filter_map(RunQuantity::metric);
        metrics.unique_by(|metric| metric.id).collect()
    }

    /// Returns the name of a metric whose limits leave no value, as in `isr_shrinks > 5 && isr_shrinks < 3`.
    pub(crate) fn contradiction(&self) -> Option<&'static str> {
        let metric = self.metrics().into_iter().find(|metric| {
            let (low, high) = limits(&self.expression, metric.id);
            low > high
        });
        Some(metric?.name)
    }

    /// Whether the condition is true for every value that its metrics can have under `given`.
    pub(crate) fn is_always_true(&self, given: Option<&Self>) -> bool {
        let premise = given.map(|given| &given.expression);
        is_always_true(&self.expression, premise, |quantity| {
            match quantity.metric() {
                Some(metric) if MetricId::SIGNED.contains(&metric.id) => Interval::UNKNOWN,
                Some(_) => Interval::NON_NEGATIVE,
                None => Interval::UNDECIDED,
            }
        })
    }

    /// Returns the first operand of `&&` that fails as an expectation, with its text; `None` if the condition does not.
    fn failure(&self, summary: &RunSummary) -> Option<(&str, &Expression<RunQuantity>)> {
        [counted, with_late_changes].into_iter().find_map(|read| {
            let fails = |part: &_| truth(part, summary, read) == Interval::FALSE;
            fails(&self.expression).then(|| self.first_failing_clause(fails))
        })
    }

    /// Whether the run proves the condition. A condition can be neither proven nor [refuted](Self::is_refuted).
    pub(crate) fn is_proven(&self, summary: &RunSummary) -> bool {
        truth(&self.expression, summary, proven) == Interval::TRUE && !self.is_too_fine(summary)
    }

    /// Returns a metric that still rose after the load, if the condition is true only for its value before.
    pub(crate) fn rising_metric(&self, summary: &RunSummary) -> Option<MetricId> {
        let is_true = |read: fn(&Metric, &RunSummary) -> Interval| {
            truth(&self.expression, summary, read) == Interval::TRUE
        };
        if !is_true(so_far) || is_true(eventual) {
            return None;
        }

        let rising = self.metrics().into_iter().find(|metric| {
            let is_tested = metric.unmet_premise(summary).is_none();
            is_tested && eventual(metric, summary) != so_far(metric, summary)
        });
        rising.map(|metric| metric.id)
    }

    /// Whether the condition is false for the values that count.
    pub(super) fn is_refuted(&self, summary: &RunSummary) -> bool {
        truth(&self.expression, summary, counted) == Interval::FALSE
    }

    /// Returns the distances from the condition's limits, the smallest first.
    pub(super) fn margins(&self, summary: &RunSummary) -> Vec<Margin> {
        let read = |quantity| truth(&Expression::Quantity(quantity), summary, so_far);
        margins(&self.expression, &read)
    }

    /// Returns the text of the first operand of `&&` that fails; `None` unless the condition fails.
    pub(super) fn failed_clause(&self, summary: &RunSummary) -> Option<&str> {
        self.failure(summary).map(|(text, _)| text)
    }

    /// Returns the metrics in the first operand of `&&` that fails; none unless the condition fails.
    pub(super) fn failed_metrics(&self, summary: &RunSummary) -> Vec<MetricId> {
        let clause = self.failure(summary).map(|(_, clause)| clause);
        let quantities = clause.into_iter().flat_map(Expression::quantities);
        let metrics = quantities.filter_map(RunQuantity::metric);
        metrics.map(|metric| metric.id).collect()
    }

    /// Returns the value that the condition limits. If the condition fails, that is the value of the operand that fails.
    pub(super) fn measurement(&self, summary: &RunSummary) -> Option<Measurement> {
        let read = |quantity| truth(&Expression::Quantity(quantity), summary, counted);
        let Some((text, clause)) = self.failure(summary) else {
            return measurement(&self.text, &self.expression, &read);
        };

        // Such a value means little without the remark in the evidence, for example that a broker never returns.
        let needs_remark = |metric: &Metric| {
            matches!(
                metric.reading(summary),
                Some(MetricReading::Unfinished { .. } | MetricReading::Unacknowledged { .. })
            )
        };
        let mut metrics = clause.quantities().filter_map(RunQuantity::metric);
        if metrics.any(needs_remark) || !self.is_refuted(summary) {
            return None;
        }
        measurement(text, clause, &read)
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
        // `read` ignores the summary. The empty one only says that no fault happened.
        truth(&self.expression, &RunSummary::default(), read) == Interval::FALSE
    }

    /// Whether the condition has a limit that is finer than its metric can measure.
    ///
    /// Metrics of outages ignore waits below `outage.threshold`. After an ignored wait of 800 ms, such a metric
    /// is still 0, but that does not prove a limit of 500 ms. A limit of 0 is never too fine: it only says that
    /// the metric counted nothing.
    fn is_too_fine(&self, summary: &RunSummary) -> bool {
        const SHORTEST_PERIOD_NS: u64 = 1;

        // Evaluates the condition as if the `raised` metrics counted their ignored periods, up to a length.
        let holds_with = |raised: &[&Metric], period_max_ns: u64| {
            let read = |metric: &Metric, summary: &_| match metric.reading(summary) {
                Some(MetricReading::Observed {
                    value, ignored_ns, ..
                }) if raised.iter().any(|other| other.id == metric.id) => {
                    Interval::exactly(scaled(value).max(ignored_ns.min(period_max_ns).into()))
                }
                _ => counted(metric, summary),
            };
            truth(&self.expression, summary, read) == Interval::TRUE
        };

        // Even the shortest period breaks a limit of 0, so this leaves out the metrics with that limit.
        let mut with_positive_limit = self.metrics();
        with_positive_limit.retain(|&metric| holds_with(&[metric], SHORTEST_PERIOD_NS));
        holds_with(&with_positive_limit, SHORTEST_PERIOD_NS)
            && !holds_with(&with_positive_limit, u64::MAX)
    }

    /// Returns the status of the condition in a run, and the evidence for it.
    pub(super) fn evaluate(&self, summary: &RunSummary) -> (ExpectationStatus, String) {
        let metrics = self.metrics();
        let values = metrics
            .iter()
            .map(|metric| describe(metric, summary))
            .join(", ");
        let late_values = || {
            metrics
                .iter()
                .map(|metric| describe_late(metric, summary))
                .join(", ")
        };

        if let Some((clause, _)) = self.failure(summary) {
            if self.is_refuted(summary) {
                return failure(&values, clause);
            }
            failure(&late_values(), clause)
        } else if self.is_too_fine(summary) {
            (
                ExpectationStatus::NotTested,
                format!("{values}, but {}", Outages::BELOW_THRESHOLD),
            )
        } else if self.is_proven(summary) {
            (ExpectationStatus::Held, values)
        } else if truth(&self.expression, summary, range) == Interval::TRUE {
            // The measured values meet the condition, but prove nothing. The evidence says why.
            match metrics
                .iter()
                .find_map(|metric| metric.unmet_premise(summary))
            {
                Some(premise) => never_happened(premise),
                None if truth(&self.expression, summary, with_late_changes) != Interval::TRUE => {
                    (ExpectationStatus::NotTested, late_values())
                }
                None => (
                    ExpectationStatus::NotTested,
                    format!("{values}, but {}", Outages::MISSED),
                ),
            }
        } else {
            (ExpectationStatus::NotTested, values)
        }
    }
}

/// Converts a value to a whole number: times to nanoseconds, and rates to millionths.
fn scaled(value: MetricValue) -> i128 {
    match value {
        MetricValue::Count(count) => count.into(),
        MetricValue::Nanos(nanos) => nanos.into(),
        MetricValue::Millis(millis) => i128::from(millis) * NANOS_PER_MILLI,
        MetricValue::PerSecond(rate) => (rate * SCALE).round() as i128,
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
        Some(
            MetricReading::Exact(value)
            | MetricReading::Rising(value)
            | MetricReading::Observed { value, .. },
        ) => Interval(
            scaled(value),
            final_value(metric, summary).map_or(scaled(value), |last| last.max(scaled(value))),
        ),
        Some(MetricReading::Partial {
            value,
            with_unreported,
        }) => Interval(scaled(value), scaled(with_unreported)),
        Some(MetricReading::Unfinished { so_far_ns, .. }) => Interval(so_far_ns.into(), INFINITY),
        Some(MetricReading::Unacknowledged {
            measured_ns,
            counted_ns,
            ..
        }) => Interval(
            measured_ns.map_or(0, i128::from),
            counted_ns.map_or(INFINITY, i128::from),
        ),
    }
}

/// Like [`range`], but a record that was never acknowledged certainly waits forever.
fn counted(metric: &Metric, summary: &RunSummary) -> Interval {
    let Interval(low, high) = range(metric, summary);
    match metric.reading(summary) {
        Some(MetricReading::Unacknowledged { .. }) => Interval::exactly(high),
        _ => Interval(low, high),
    }
}

/// Returns the values that a metric of the end of the load can have after the run has settled.
fn after_load(metric: &Metric, summary: &RunSummary) -> Option<Interval> {
    Some(match metric.reading_after_load(summary)? {
        MetricReading::Exact(value) | MetricReading::Observed { value, .. } => {
            Interval::exactly(scaled(value))
        }
        MetricReading::Rising(value) => Interval(scaled(value), INFINITY),
        MetricReading::Unfinished { so_far_ns, .. } => Interval(so_far_ns.into(), INFINITY),
        MetricReading::Partial {
            value,
            with_unreported,
        } => Interval(scaled(value), scaled(with_unreported)),
        // Latencies are read only once, when the run has settled.
        MetricReading::Unacknowledged { .. } => return None,
    })
}

/// Like [`counted`], but raised by what happened while the run settled.
fn with_late_changes(metric: &Metric, summary: &RunSummary) -> Interval {
    let Interval(low, high) = counted(metric, summary);
    match after_load(metric, summary) {
        Some(Interval(late_low, late_high)) => Interval(low.max(late_low), high.max(late_high)),
        None => Interval(low, high),
    }
}

/// Returns the value at which an unfinished wait or a rising gauge ends: [`INFINITY`], unless that happened while the
/// run settled. It is `None` for any other reading.
fn final_value(metric: &Metric, summary: &RunSummary) -> Option<i128> {
    use MetricReading::{Exact, Rising};
    match (metric.reading(summary), metric.reading_after_load(summary)) {
        _ if metric.has_open_wait(summary) => Some(INFINITY),
        (Some(Rising(_)), Some(Exact(value))) => Some(scaled(value)),
        (Some(Rising(_)), _) | (_, Some(Rising(_))) => Some(INFINITY),
        _ => None,
    }
}

/// Like [`counted`], but as if every wait and every gauge had ended when it was read.
fn so_far(metric: &Metric, summary: &RunSummary) -> Interval {
    match metric.reading(summary) {
        Some(
            MetricReading::Exact(value)
            | MetricReading::Rising(value)
            | MetricReading::Observed { value, .. },
        ) => Interval::exactly(scaled(value)),
        _ => counted(metric, summary),
    }
}

/// Like [`so_far`], but without an upper end if the metric had not come to rest when the run ended.
fn eventual(metric: &Metric, summary: &RunSummary) -> Interval {
    let Interval(low, high) = so_far(metric, summary);
    match metric.reading_after_load(summary) {
        Some(MetricReading::Rising(_) | MetricReading::Unfinished { .. }) => {
            Interval(low, INFINITY)
        }
        _ => Interval(low, high),
    }
}

/// Like [`range`], but widened by late changes, and by the outages that the load missed. A metric whose premise did not
/// hold is unknown.
fn proven(metric: &Metric, summary: &RunSummary) -> Interval {
    if metric.unmet_premise(summary).is_some() {
        return Interval::UNKNOWN;
    }

    let Interval(low, _) = range(metric, summary);
    let Interval(_, high) = with_late_changes(metric, summary);
    let with_missed = match metric.reading(summary) {
        Some(MetricReading::Observed { with_missed, .. }) => scaled(with_missed),
        Some(MetricReading::Unacknowledged { missed_ns, .. }) => missed_ns.into(),
        _ => high,
    };
    Interval(low, high.max(with_missed))
}

/// Returns the inclusive limits that comparisons with constants, joined by `&&`, put on a metric.
/// They are in the metric's unit. An open end is infinite.
pub(super) fn limits(condition: &Expression<RunQuantity>, id: MetricId) -> (f64, f64) {
    use {Expression::*, Operator::*};
    let open = (f64::NEG_INFINITY, f64::INFINITY);
    let Binary(operator, operands) = condition else {
        return open;
    };

    let (metric, limit) = match &**operands {
        [left, right] if *operator == And => {
            let (left_low, left_high) = limits(left, id);
            let (right_low, right_high) = limits(right, id);
            return (left_low.max(right_low), left_high.min(right_high));
        }
        [Quantity(RunQuantity::Metric(metric)), Constant(limit, _)]
        | [Constant(limit, _), Quantity(RunQuantity::Metric(metric))] => (metric, *limit),
        _ => return open,
    };
    if metric.id != id {
        return open;
    }

    let scale = if RunQuantity::Metric(metric).unit() == Unit::Count {
        1.0
    } else {
        SCALE
    };
    // Scaled values are whole numbers, so `< 5` means `<= 4`.
    let step = if matches!(operator, Less | Greater) {
        1.0
    } else {
        0.0
    };
    let low = (limit as f64 + step) / scale;
    let high = (limit as f64 - step) / scale;

    let is_metric_first = matches!(operands[0], Quantity(_));
    match operator {
        Equal => (low, high),
        NotEqual => open,
        Less | AtMost if is_metric_first => (f64::NEG_INFINITY, high),
        Greater | AtLeast if !is_metric_first => (f64::NEG_INFINITY, high),
        _ => (low, f64::INFINITY),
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
            let limits_a_maximum = is_maximum && high.is_finite();
            low <= 0.0 && (high == 0.0 || limits_a_maximum)
        })
    })
}

/// Says why a time has no end.
fn why_unfinished(missing_broker: Option<i32>) -> String {
    match missing_broker {
        Some(id) => format!("broker {id} never returns"),
        None => "it had not finished when the run ended".to_owned(),
    }
}

/// Returns a metric's value as evidence, such as `recovery_ms = 8.606 s`.
fn describe(metric: &Metric, summary: &RunSummary) -> String {
    let name = metric.name;
    let time = |nanos| with_unit(MetricValue::Nanos(nanos));
    match metric.reading(summary) {
        None if summary.history.has_unknown_losses => format!(
            "{name} is only known for the topic, because the loss began too far back in a shared partition"
        ),
        None => format!("{name} has no value"),
        Some(
            MetricReading::Exact(value)
            | MetricReading::Rising(value)
            | MetricReading::Observed { value, .. },
        ) => {
            let Interval(low, high) = range(metric, summary);
            if low < high {
                format!("{name} >= {} (the run ended first)", with_unit(value))
            } else {
                format!("{name} = {}", with_unit(value))
            }
        }
        Some(MetricReading::Partial {
            value,
            with_unreported,
        }) => {
            format!(
                "{name} >= {value} (a backlog had no report; with that it is {with_unreported})"
            )
        }
        Some(MetricReading::Unfinished {
            so_far_ns,
            missing_broker,
        }) => format!(
            "{name} >= {} ({})",
            time(so_far_ns),
            why_unfinished(missing_broker)
        ),
        Some(MetricReading::Unacknowledged { counted_ns, .. }) => {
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

/// Like [`describe`], with what happened while the run settled.
fn describe_late(metric: &Metric, summary: &RunSummary) -> String {
    use MetricReading::{Exact, Observed, Partial, Rising, Unfinished};
    let name = metric.name;
    let has_risen = with_late_changes(metric, summary) != counted(metric, summary);
    let early = metric
        .value(summary)
        .map_or("no value".to_owned(), with_unit);

    match metric.reading_after_load(summary).filter(|_| has_risen) {
        Some(Exact(late) | Observed { value: late, .. }) => {
            format!("{name} = {} ({early} when the load ended)", with_unit(late))
        }
        Some(Rising(late) | Partial { value: late, .. }) => {
            format!(
                "{name} >= {} ({early} when the load ended)",
                with_unit(late)
            )
        }
        Some(Unfinished {
            so_far_ns,
            missing_broker,
        }) => {
            let late = with_unit(MetricValue::Nanos(so_far_ns));
            format!(
                "{name} >= {late} ({early} when the load ended; {})",
                why_unfinished(missing_broker)
            )
        }
        _ => describe(metric, summary),
    }
}

/// Returns a text such as `8.606 s`. It has every digit that is compared, so a value never looks
/// equal to a limit that it exceeds.
fn with_unit(value: MetricValue) -> String {
    match (value, scaled(value) as f64) {
        (MetricValue::Count(count), _) => count.to_string(),
        (MetricValue::PerSecond(_), millionths) => format!("{}/s", millionths / SCALE),
        (_, nanos) if (NANOS_PER_SECOND..EXACT_NANOS_MAX).contains(&nanos) => {
            format!("{} s", nanos / NANOS_PER_SECOND)
        }
        _ => format!("{value} ms"),
    }
}
