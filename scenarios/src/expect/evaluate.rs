//! Compares the results of a run with the expectations.

use std::fmt::Write;

use isrlab_sim::cluster::RunSummary;
use isrlab_sim::cluster::metric::{Metric, MetricValue, Premise, Unit};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::Cause;
use isrlab_sim::protocol::Profile;

use super::observer::{Reigns, Times, Track};
use super::{Bounds, Check, Expectation, ExpectationObserver, ShareRule, Subject, Value, state};
use crate::source::{Position, Sources};

/// Whether an expectation held in a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Verdict {
    /// The expectation as a sentence.
    pub expectation: String,
    /// Its number among the `[[expect]]` tables, from 0.
    pub index: usize,
    /// The share of runs in which it must hold; all if `None`.
    pub share: Option<ShareRule>,
    pub file: String,
    /// `None` if it is not in a file.
    pub position: Option<Position>,
    pub held: bool,
    /// Whether the check had something to test.
    pub premise_held: bool,
    /// What must have happened for the check to mean anything, as a sentence.
    pub premise: String,
    pub got: String,
    pub wanted: String,
}

/// The length of the run that the expectations were written for, and its real length.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Length {
    pub written: SimDuration,
    pub ran: SimDuration,
}

struct Comparison {
    outcome: Outcome,
    got: String,
    wanted: String,
}

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    Held,
    Broken,
    /// The run was shorter or longer than in the file, and that alone can explain the difference.
    /// Says what was missing.
    OtherLength(String),
}

impl Outcome {
    /// The outcome of two comparisons that both must hold.
    fn and(self, other: Outcome) -> Outcome {
        match (self, other) {
            (Outcome::Broken, _) | (_, Outcome::Broken) => Outcome::Broken,
            (Outcome::Held, other) => other,
            (outcome, _) => outcome,
        }
    }
}

impl Length {
    fn cut_short(self) -> bool {
        self.ran < self.written
    }

    fn drawn_out(self) -> bool {
        self.ran > self.written
    }

    fn as_written(self) -> Outcome {
        let Length { written, ran } = self;
        Outcome::OtherLength(format!("the run lasted {written}; it lasted {ran}"))
    }
}

/// Judges every expectation that applies to `profile`, in their order.
pub(crate) fn evaluate(
    expectations: &[Expectation],
    sources: &Sources,
    length: Length,
    profile: &Profile,
    observer: &ExpectationObserver,
    summary: &RunSummary,
) -> Vec<Verdict> {
    let applying = expectations.iter().enumerate().filter(|(_, expectation)| expectation.applies_to(profile));
    let judged = applying.map(|(index, expectation)| {
        let narrowed = match &expectation.check {
            Check::Metric { topic: Some((_, topic)), .. } => Some(summary.for_topic(*topic)),
            _ => None,
        };
        let summary = narrowed.as_ref().unwrap_or(summary);
        let Comparison { outcome, got, wanted } = match &expectation.check {
            Check::Unread => unreachable!("the check of an expectation that applies has been read"),
            Check::Metric { metric, topic, bounds } => {
                let of = topic.as_ref().map_or(String::new(), |(name, _)| format!(" of {name}"));
                of_metric(metric, &of, *bounds, summary, length)
            }
            Check::Violates { property, cause } => {
                let of_property =
                    summary.history.violations.iter().filter(|found| found.property == *property);
                let found = of_property.max_by_key(|found| expectation.expects(found));
                let words = |cause: Option<Cause>| {
                    let cause = cause.map_or_else(String::new, |cause| format!(" (cause: {})", cause.name()));
                    format!("{} is violated{cause}", property.name())
                };
                let outcome = match found {
                    Some(found) if expectation.expects(found) => Outcome::Held,
                    _ if length.cut_short() => length.as_written(),
                    _ => Outcome::Broken,
                };
                let got =
                    found.map_or_else(|| "no violation of it".to_owned(), |found| words(Some(found.cause)));
                Comparison { outcome, got, wanted: words(*cause) }
            }
            Check::State { subject, at, wanted } => {
                let look = observer.looks.iter().find(|look| look.index == index);
                let seen = look.and_then(|look| look.seen.clone());
                let seen = seen.map(|seen| state::with_claims(seen, wanted, (subject, *at), summary));
                of_state(&format!("{subject} at {at}:"), wanted, seen.as_deref(), length)
            }
            Check::Leaders { .. } => {
                let reigns = observer.reigns.iter().find(|reigns| reigns.index == index);
                of_leaders(&expectation.check, reigns, length)
            }
            Check::IsrTimes { .. } => {
                of_times(&expectation.check, observer.tracks.get(index).and_then(Option::as_ref), length)
            }
        };
        let held = outcome != Outcome::Broken;
        let (premise_held, premise) = match outcome {
            Outcome::OtherLength(sentence) => (false, sentence),
            _ => premise(expectation, summary),
        };
        Verdict {
            expectation: expectation.that.clone(),
            index: expectation.index,
            share: expectation.share,
            file: sources.get(expectation.span.source).name.clone(),
            position: sources.position(expectation.span),
            held,
            premise_held,
            premise,
            got,
            wanted,
        }
    });
    judged.collect()
}

/// Whether the premise of an expectation held, and what it is: all of it, or the part that did not
/// hold.
fn premise(expectation: &Expectation, summary: &RunSummary) -> (bool, String) {
    let mut parts: Vec<(bool, String)> = Vec::new();
    let mut ask = |premise: Premise| parts.push(((premise.holds)(summary), premise.sentence.to_owned()));
    match &expectation.check {
        Check::Unread => {}
        Check::Violates { .. } => ask(Premise::RAN),
        Check::Metric { metric, .. } => ask(metric.premise),
        Check::State { subject: Subject::Partition { .. }, .. } | Check::Leaders { .. } => ask(Premise::RAN),
        Check::State { subject: Subject::Lag { .. }, .. } => ask(Premise::LAG),
        Check::IsrTimes { shrinks, expands, .. } => {
            ask(Premise::ISR_CHECKED);
            // A replica that never leaves cannot rejoin.
            let leaves = shrinks.as_ref().is_none_or(|shrinks| !shrinks.is_empty());
            if expands.is_some() && leaves {
                ask(Premise::JOIN_ATTEMPTED);
            }
        }
    }
    for fault in &expectation.given_faults {
        let applied = summary.exercised.faults.iter().any(|(name, count)| name == fault && *count > 0);
        parts.push((applied, format!("the fault {fault} happened")));
    }
    let held = parts.iter().all(|(held, _)| *held);
    let sentences: Vec<&str> =
        parts.iter().filter(|(part, _)| held || !part).map(|(_, sentence)| sentence.as_str()).collect();
    (held, sentences.join("; "))
}

fn of_metric(metric: &Metric, of: &str, bounds: Bounds, summary: &RunSummary, length: Length) -> Comparison {
    let value = (metric.value)(summary);
    let unit = match metric.unit {
        Unit::Count => "",
        Unit::Milliseconds => " ms",
        Unit::PerSecond => " per second",
    };
    let too_small = |value: MetricValue| bounds.least.is_some_and(|least| compare(value, least).is_lt());
    let too_large = |value: MetricValue| bounds.most.is_some_and(|most| compare(most, value).is_lt());
    // If something must never happen, a longer run is no excuse.
    let never = bounds.most.is_some_and(|most| most.as_f64() <= 0.0);
    let outcome = match value {
        None if length.cut_short() => length.as_written(),
        None => Outcome::Broken,
        Some(value) if too_small(value) && metric.is_monotonic() && length.cut_short() => length.as_written(),
        Some(value) if too_large(value) && metric.is_monotonic() && length.drawn_out() && !never => {
            length.as_written()
        }
        Some(value) if too_small(value) || too_large(value) => Outcome::Broken,
        Some(_) => Outcome::Held,
    };
    let range = match (bounds.least, bounds.most) {
        (Some(least), Some(most)) if least == most => least.to_string(),
        (Some(least), Some(most)) => format!("{least} to {most}"),
        (Some(least), None) => format!("at least {least}"),
        (None, Some(most)) => format!("at most {most}"),
        (None, None) => "any value".to_owned(),
    };
    let name = metric.name;
    let got = value.map_or("no value".to_owned(), |value| format!("{value}{unit}"));
    Comparison { outcome, got: format!("{name}{of} = {got}"), wanted: format!("{name}{of} = {range}{unit}") }
}

/// Compares two values of one unit, whole numbers as such.
fn compare(a: MetricValue, b: MetricValue) -> std::cmp::Ordering {
    match (a, b) {
        (MetricValue::Count(a), MetricValue::Count(b)) => a.cmp(&b),
        (MetricValue::Nanos(a), MetricValue::Nanos(b)) => a.cmp(&b),
        (MetricValue::Millis(a), MetricValue::Millis(b)) => a.cmp(&b),
        (MetricValue::Millis(a), MetricValue::Nanos(b)) => (i128::from(a) * 1_000_000).cmp(&b.into()),
        (MetricValue::Nanos(a), MetricValue::Millis(b)) => i128::from(a).cmp(&(i128::from(b) * 1_000_000)),
        (a, b) => a.as_f64().total_cmp(&b.as_f64()),
    }
}

fn of_times(check: &Check, track: Option<&Track>, length: Length) -> Comparison {
    let (Check::IsrTimes { partition, broker, shrinks, expands, within, .. }, Some(track)) = (check, track)
    else {
        let got = "nothing, because the run was not observed".to_owned();
        return Comparison { outcome: Outcome::Broken, got, wanted: String::new() };
    };
    let who = broker.map_or("replicas".to_owned(), |broker| format!("broker {broker}"));
    let prefix = format!("{who} of {partition}:");
    let (mut outcome, mut got, mut want) = (Outcome::Held, prefix.clone(), prefix);
    let mut both = |verb: &str, wanted: &Option<Vec<SimTime>>, came: &Times| {
        let Some(wanted) = wanted else { return };
        let before = std::mem::replace(&mut outcome, Outcome::Held);
        outcome = before.and(agree(wanted, came, *within, length));
        let separator = if got.ends_with(':') { "" } else { "," };
        let more = came.count - came.kept.len() as u64;
        let _ = write!(got, "{separator} {}", in_words(verb, &came.kept, more));
        let _ = write!(want, "{separator} {}", in_words(verb, wanted, 0));
    };
    both("left", shrinks, &track.shrinks);
    both("joined", expands, &track.expands);
    if !within.is_zero() {
        let _ = write!(want, " (within {within})");
    }
    Comparison { outcome, got, wanted: want }
}

fn of_leaders(check: &Check, reigns: Option<&Reigns>, length: Length) -> Comparison {
    let (Check::Leaders { partition, leaders, changes, within, .. }, Some(reigns)) = (check, reigns) else {
        let got = "nothing, because the run was not observed".to_owned();
        return Comparison { outcome: Outcome::Broken, got, wanted: String::new() };
    };
    let (mut outcome, mut got, mut want) = (Outcome::Held, format!("{partition}:"), format!("{partition}:"));
    if let Some(leaders) = leaders {
        let seen = &reigns.leaders;
        outcome = match (leaders == seen, leaders.starts_with(seen), seen.starts_with(leaders)) {
            (true, ..) => Outcome::Held,
            (_, true, _) if length.cut_short() => length.as_written(),
            (_, _, true) if length.drawn_out() => length.as_written(),
            _ => Outcome::Broken,
        };
        let _ = write!(got, " led by {}", state::leaders_in_words(seen));
        let _ = write!(want, " led by {}", state::leaders_in_words(leaders));
    }
    if let Some(changes) = changes {
        outcome = outcome.and(agree(changes, &reigns.changes, *within, length));
        let separator = if leaders.is_some() { "," } else { " leader" };
        let more = reigns.changes.count - reigns.changes.kept.len() as u64;
        let _ = write!(got, "{separator} {}", in_words("changed", &reigns.changes.kept, more));
        let _ = write!(want, "{separator} {}", in_words("changed", changes, 0));
        if !within.is_zero() {
            let _ = write!(want, " (within {within})");
        }
    }
    Comparison { outcome, got, wanted: want }
}

/// Compares the wanted values with those that were observed.
fn of_state(
    place: &str,
    wanted: &[(&'static str, Value)],
    seen: Option<&[(&'static str, Value)]>,
    length: Length,
) -> Comparison {
    let want = format!("{place} {}", state::in_words(wanted));
    let Some(seen) = seen else {
        let outcome = if length.cut_short() { length.as_written() } else { Outcome::Broken };
        return Comparison { outcome, got: format!("{place} no sample"), wanted: want };
    };
    let is_wanted = |(key, _): &&(&str, Value)| wanted.iter().any(|(wanted, _)| wanted == key);
    let asked: Vec<(&'static str, Value)> = seen.iter().filter(is_wanted).cloned().collect();
    let outcome =
        if wanted.iter().all(|value| asked.contains(value)) { Outcome::Held } else { Outcome::Broken };
    Comparison { outcome, got: format!("{place} {}", state::in_words(&asked)), wanted: want }
}

fn agree(wanted: &[SimTime], came: &Times, within: SimDuration, length: Length) -> Outcome {
    let near = |(wanted, came): (&SimTime, &SimTime)| {
        let apart = if wanted > came { *wanted - *came } else { *came - *wanted };
        apart <= within
    };
    if !wanted.iter().zip(&came.kept).all(near) {
        return Outcome::Broken;
    }
    let (ran, written) = (SimTime::ZERO + length.ran, SimTime::ZERO + length.written);
    match (wanted.get(came.kept.len()), came.kept.get(wanted.len())) {
        (None, None) => Outcome::Held,
        (Some(next), _) if length.cut_short() && *next + within > ran => {
            Outcome::OtherLength(format!("the run reached {next}; it ended at {ran}"))
        }
        // An empty list means never, however long the run.
        (_, Some(next)) if length.drawn_out() && !wanted.is_empty() && *next > written => {
            Outcome::OtherLength(format!("the run ended at {written}; it ended at {ran}"))
        }
        _ => Outcome::Broken,
    }
}

/// `left at 20.000, 40.000 s`, `never left`; and how many more times there were.
fn in_words(verb: &str, times: &[SimTime], more: u64) -> String {
    if times.is_empty() && more == 0 {
        return format!("never {verb}");
    }
    let seconds: Vec<String> =
        times.iter().map(|at| at.to_string().trim_end_matches(" s").to_owned()).collect();
    let tail = if more > 0 { format!(" and {more} more times") } else { String::new() };
    format!("{verb} at {} s{tail}", seconds.join(", "))
}
