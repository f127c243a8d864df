//! Compares the results of a run with the expectations.
//!
//! A premise is an event that must happen for a check to test anything.

use std::cmp::Ordering;

use isrlab_sim::cluster::RunSummary;
use isrlab_sim::cluster::metric::{MetricValue, Premise};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::Cause;

use super::observer::{EventTimes, IsrHistory, LeaderHistory};
use super::{
    Check, Expectation, ExpectationObserver, IsrCheck, LeaderCheck, MetricCheck, State, StateCheck,
    Subject, state,
};
use crate::sweep::Cells;

/// The result of one expectation in one run.
#[derive(Clone, Debug, PartialEq)]
pub struct Verdict {
    /// The expectation as a sentence.
    pub expectation: String,
    /// Its index among the `[[expect]]` tables, from 0.
    pub index: usize,
    /// False only if it was violated.
    pub held: bool,
    /// Whether a wait that has not ended leaves it undecided. Then `held` is true, and `got` says why.
    pub is_open: bool,
    /// Whether the check had something to test.
    pub premise_held: bool,
    /// The events that must happen for the check to test anything, as a sentence.
    pub premise: String,
    /// The observed values, as a phrase.
    pub got: String,
    /// The expected values, as a phrase.
    pub wanted: String,
}

/// The planned and the actual virtual duration of a run. An override can make them differ.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RunLength {
    /// The duration in the scenario file, which the expectations assume.
    pub written: SimDuration,
    pub actual: SimDuration,
}

struct Comparison {
    outcome: Outcome,
    got: String,
    wanted: String,
}

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    Held,
    Failed,
    /// The result depends on a wait that has not ended.
    Open,
    /// An override changed the duration, and that alone can explain the difference. Holds the
    /// premise that was not met.
    DurationChanged(String),
}

impl Outcome {
    /// Combines two comparisons that must both hold.
    fn and(self, other: Outcome) -> Outcome {
        match (self, other) {
            (Outcome::Failed, _) | (_, Outcome::Failed) => Outcome::Failed,
            (Outcome::Held, other) => other,
            (outcome, _) => outcome,
        }
    }
}

impl RunLength {
    fn is_shorter(self) -> bool {
        self.actual < self.written
    }

    fn is_longer(self) -> bool {
        self.actual > self.written
    }

    /// Returns the outcome of a mismatch: `Failed`, unless the changed duration explains it.
    fn mismatch(self, is_explained: bool) -> Outcome {
        if is_explained {
            Outcome::DurationChanged(format!(
                "the run lasted {}; it lasted {}",
                self.written, self.actual
            ))
        } else {
            Outcome::Failed
        }
    }
}

pub(crate) fn evaluate(
    expectation: &Expectation,
    length: RunLength,
    observer: &ExpectationObserver,
    summary: &RunSummary,
) -> Verdict {
    let index = expectation.index;
    let of_topic = match &expectation.check {
        Check::Metric(MetricCheck {
            topic: Some((_, topic)),
            ..
        }) => Some(summary.for_topic(*topic)),
        _ => None,
    };
    let summary = of_topic.as_ref().unwrap_or(summary);
    let comparison = match &expectation.check {
        Check::OutOfScope => None,
        Check::Metric(check) => Some(compare_metric(check, &expectation.cells, summary, length)),
        Check::Violates { property, cause } => {
            let violations = summary
                .history
                .violations
                .iter()
                .filter(|violation| violation.property == *property);
            // Prefer a violation with the expected cause.
            let best_match = violations.max_by_key(|violation| expectation.expects(violation));
            let describe = |cause: Option<Cause>| {
                let cause =
                    cause.map_or_else(String::new, |cause| format!(" (cause: {})", cause.name()));
                format!("{} is violated{cause}", property.name())
            };
            let held = best_match.is_some_and(|best_match| expectation.expects(best_match));
            Some(Comparison {
                outcome: if held {
                    Outcome::Held
                } else {
                    length.mismatch(length.is_shorter())
                },
                got: best_match.map_or_else(
                    || "no violation of it".to_owned(),
                    |best_match| describe(Some(best_match.cause)),
                ),
                wanted: describe(*cause),
            })
        }
        Check::ViolatesInvariant(name) => {
            let result = summary.invariants.iter().find(|it| it.name == *name);
            let wanted = format!("{name} is violated");
            let (outcome, got) = match result.and_then(|it| it.violation.as_ref()) {
                Some(violation) => (Outcome::Held, format!("{wanted} at {}", violation.at)),
                None => (
                    length.mismatch(length.is_shorter()),
                    "no violation of it".to_owned(),
                ),
            };
            Some(Comparison {
                outcome,
                got,
                wanted,
            })
        }
        Check::State(check) => Some(compare_state(
            check,
            observer.states.get(&index),
            summary,
            length,
        )),
        Check::Leaders(check) => observer
            .leader_histories
            .get(&index)
            .map(|observed| compare_leaders(check, observed, length)),
        Check::Isr(check) => observer
            .isr_histories
            .get(&index)
            .map(|observed| compare_isr(check, observed, length)),
    };
    let Comparison {
        outcome,
        got,
        wanted,
    } = comparison.unwrap_or_else(|| Comparison {
        outcome: Outcome::Failed,
        got: "nothing, because the run was not observed".to_owned(),
        wanted: String::new(),
    });
    let (held, is_open) = (outcome != Outcome::Failed, outcome == Outcome::Open);
    let (premise_held, premise) = match outcome {
        Outcome::DurationChanged(sentence) => (false, sentence),
        _ => premise(expectation, summary),
    };
    Verdict {
        expectation: expectation.that.clone(),
        index,
        held,
        is_open,
        premise_held,
        premise,
        got,
        wanted,
    }
}

/// Returns whether the premise held, and its text: all of it, or only the parts that did not hold.
fn premise(expectation: &Expectation, summary: &RunSummary) -> (bool, String) {
    let premises = match &expectation.check {
        Check::Metric(check) => vec![check.metric.premise],
        Check::State(StateCheck {
            subject: Subject::Lag { .. },
            ..
        }) => vec![Premise::LAG],
        // A replica that never leaves cannot rejoin.
        Check::Isr(check) if check.expands.is_some() && check.shrinks != Some(vec![]) => {
            vec![Premise::ISR_CHECKED, Premise::JOIN_ATTEMPTED]
        }
        Check::Isr(_) => vec![Premise::ISR_CHECKED],
        _ => vec![Premise::RAN],
    };
    let premises = premises
        .into_iter()
        .map(|premise| ((premise.holds)(summary), premise.sentence.to_owned()));
    let faults = expectation.given_faults.iter().map(|fault| {
        let happened = summary
            .exercised
            .faults
            .iter()
            .any(|(name, count)| name == fault && *count > 0);
        (happened, format!("the fault {fault} happened"))
    });
    let (met, unmet): (Vec<_>, Vec<_>) = premises.chain(faults).partition(|(held, _)| *held);
    let held = unmet.is_empty();
    let sentences: Vec<String> = if held { met } else { unmet }
        .into_iter()
        .map(|(_, sentence)| sentence)
        .collect();
    (held, sentences.join("; "))
}

fn compare_metric(
    check: &MetricCheck,
    cells: &Cells,
    summary: &RunSummary,
    length: RunLength,
) -> Comparison {
    let MetricCheck {
        metric, min, max, ..
    } = *check;
    let value = (metric.value)(summary);
    let so_far = metric.time_so_far(summary);
    // An exact value above 0 is a count for the written duration.
    let is_gate = *cells != Cells::AsWritten && min != max;
    let open_wait = max.and_then(|max| metric.open_wait(summary, max));
    let outcome = match value {
        None if max.is_none() && so_far.is_some() => match so_far.zip(min) {
            Some((so_far, min)) if order(so_far, min).is_lt() => Outcome::Open,
            _ => Outcome::Held,
        },
        None if so_far
            .zip(max)
            .is_some_and(|(so_far, max)| order(so_far, max).is_gt()) =>
        {
            Outcome::Failed
        }
        None => length.mismatch(length.is_shorter()),
        Some(value) if min.is_some_and(|min| order(value, min).is_lt()) => {
            length.mismatch(metric.is_monotonic() && length.is_shorter())
        }
        Some(value) if max.is_some_and(|max| order(value, max).is_gt()) => {
            // An upper bound of 0 means "never", so it also applies to a longer run.
            let may_happen = max.is_some_and(|max| max.as_f64() > 0.0);
            length.mismatch(metric.is_monotonic() && length.is_longer() && may_happen && !is_gate)
        }
        Some(_) if open_wait.is_some() => Outcome::Open,
        Some(_) => Outcome::Held,
    };
    let wanted = match (min.map(with_unit), max.map(with_unit)) {
        (Some(min), Some(max)) if min == max => format!("exactly {min}"),
        (Some(min), Some(max)) => format!("{min} to {max}"),
        (Some(min), None) => format!("at least {min}"),
        (None, Some(max)) => format!("at most {max}"),
        (None, None) => "any value".to_owned(),
    };
    let name = check
        .topic
        .as_ref()
        .map_or(metric.name.to_owned(), |(topic, _)| {
            format!("{} of {topic}", metric.name)
        });
    let got = match (value.map(with_unit), open_wait, so_far.map(with_unit)) {
        (Some(value), Some(wait), _) if outcome == Outcome::Open => {
            format!("{name} = {value}, but {wait}")
        }
        (Some(value), ..) => format!("{name} = {value}"),
        (None, _, Some(so_far)) => format!("{name} is more than {so_far}: the run ended first"),
        (None, _, None) => format!("{name} has no value"),
    };
    Comparison {
        outcome,
        got,
        wanted,
    }
}

/// Returns a text such as `8.606 s`. Times are not rounded, so a value never looks equal to a limit that it exceeds.
fn with_unit(value: MetricValue) -> String {
    match value {
        MetricValue::Count(_) => value.to_string(),
        MetricValue::PerSecond(_) => format!("{value} per second"),
        MetricValue::Nanos(nanos @ 1_000_000_000..) => format!("{} s", nanos as f64 / 1e9),
        MetricValue::Millis(millis @ 1_000..) => format!("{} s", millis as f64 / 1e3),
        _ => format!("{value} ms"),
    }
}

/// Compares two values of one metric. Integers are compared exactly.
fn order(a: MetricValue, b: MetricValue) -> Ordering {
    let exact = |value| match value {
        MetricValue::Count(count) => Some(i128::from(count)),
        MetricValue::Nanos(nanos) => Some(nanos.into()),
        MetricValue::Millis(millis) => Some(i128::from(millis) * 1_000_000),
        MetricValue::PerSecond(_) => None,
    };
    exact(a)
        .zip(exact(b))
        .map_or(a.as_f64().total_cmp(&b.as_f64()), |(a, b)| a.cmp(&b))
}

fn compare_isr(check: &IsrCheck, observed: &IsrHistory, length: RunLength) -> Comparison {
    let replica = check
        .broker
        .map_or("replicas".to_owned(), |broker| format!("broker {broker}"));
    let parts = [
        ("left", &check.shrinks, &observed.shrinks),
        ("joined", &check.expands, &observed.expands),
    ]
    .map(|(verb, expected, observed)| {
        Some(compare_times(
            verb,
            expected.as_ref()?,
            observed,
            check.within,
            length,
        ))
    });
    combine(
        &format!("{replica} of {}", check.partition.name),
        parts,
        check.within,
    )
}

fn compare_leaders(check: &LeaderCheck, observed: &LeaderHistory, length: RunLength) -> Comparison {
    let describe = |leaders: &[Option<i32>]| {
        let names: Vec<String> = leaders
            .iter()
            .map(|leader| leader.map_or("none".into(), |id| id.to_string()))
            .collect();
        format!("led by {}", names.join(", "))
    };
    let leaders = check.leaders.as_ref().map(|expected| {
        let is_explained = length.is_shorter() && expected.starts_with(&observed.leaders)
            || length.is_longer() && observed.leaders.starts_with(expected);
        let outcome = if *expected == observed.leaders {
            Outcome::Held
        } else {
            length.mismatch(is_explained)
        };
        Comparison {
            outcome,
            got: describe(&observed.leaders),
            wanted: describe(expected),
        }
    });
    let changes = check.changes.as_ref().map(|expected| {
        let times = compare_times("changed", expected, &observed.changes, check.within, length);
        let subject = if leaders.is_some() { "" } else { "leader " };
        Comparison {
            got: format!("{subject}{}", times.got),
            wanted: format!("{subject}{}", times.wanted),
            ..times
        }
    });
    let within = if changes.is_some() {
        check.within
    } else {
        SimDuration::ZERO
    };
    combine(&check.partition.name, [leaders, changes], within)
}

/// Joins comparisons into one of the form `subject: first, second (within 1s)`.
fn combine(subject: &str, parts: [Option<Comparison>; 2], within: SimDuration) -> Comparison {
    let (mut outcome, mut got, mut wanted) = (Outcome::Held, Vec::new(), Vec::new());
    for part in parts.into_iter().flatten() {
        outcome = outcome.and(part.outcome);
        got.push(part.got);
        wanted.push(part.wanted);
    }
    let tolerance = if within.is_zero() {
        String::new()
    } else {
        format!(" (within {within})")
    };
    Comparison {
        outcome,
        got: format!("{subject}: {}", got.join(", ")),
        wanted: format!("{subject}: {}{tolerance}", wanted.join(", ")),
    }
}

fn compare_times(
    verb: &str,
    expected: &[SimTime],
    observed: &EventTimes,
    within: SimDuration,
    length: RunLength,
) -> Comparison {
    let is_near = |(&a, &b): (&SimTime, &SimTime)| a.max(b) - a.min(b) <= within;
    let (end, written_end) = (
        SimTime::ZERO + length.actual,
        SimTime::ZERO + length.written,
    );
    let (missing, surplus) = (
        expected.get(observed.first.len()),
        observed.first.get(expected.len()),
    );
    let outcome = match (missing, surplus) {
        _ if !expected.iter().zip(&observed.first).all(is_near) => Outcome::Failed,
        (None, None) => Outcome::Held,
        (Some(next), _) if length.is_shorter() && *next + within > end => {
            Outcome::DurationChanged(format!("the run reached {next}; it ended at {end}"))
        }
        // An empty list means never, however long the run.
        (_, Some(next)) if length.is_longer() && !expected.is_empty() && *next > written_end => {
            Outcome::DurationChanged(format!("the run ended at {written_end}; it ended at {end}"))
        }
        _ => Outcome::Failed,
    };
    Comparison {
        outcome,
        got: describe_times(verb, &observed.first, observed.omitted),
        wanted: describe_times(verb, expected, 0),
    }
}

/// Returns a phrase such as `left at 20.000, 40.000 s` or `never left`.
fn describe_times(verb: &str, times: &[SimTime], omitted: u64) -> String {
    if times.is_empty() {
        return format!("never {verb}");
    }
    let seconds: Vec<String> = times
        .iter()
        .map(|at| at.to_string().trim_end_matches(" s").to_owned())
        .collect();
    let tail = if omitted > 0 {
        format!(" and {omitted} more times")
    } else {
        String::new()
    };
    format!("{verb} at {} s{tail}", seconds.join(", "))
}

fn compare_state(
    check: &StateCheck,
    observed: Option<&State>,
    summary: &RunSummary,
    length: RunLength,
) -> Comparison {
    let StateCheck {
        subject,
        at,
        expected,
    } = check;
    let wanted = format!("{subject} at {at}: {}", state::describe(expected));
    let Some(mut observed) = observed.cloned() else {
        return Comparison {
            outcome: length.mismatch(length.is_shorter()),
            got: format!("{subject} at {at}: no sample"),
            wanted,
        };
    };
    observed.extend(state::violated_properties(check, summary));
    observed.retain(|(key, _)| expected.iter().any(|(expected, _)| expected == key));
    let outcome = if expected.iter().all(|value| observed.contains(value)) {
        Outcome::Held
    } else {
        Outcome::Failed
    };
    Comparison {
        outcome,
        got: format!("{subject} at {at}: {}", state::describe(&observed)),
        wanted,
    }
}
