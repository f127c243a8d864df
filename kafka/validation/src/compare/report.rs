//! A comparison as a table, with one row for each event.

use super::Comparison;
use super::recording::{BrokerStep, By, Story};
use std::fmt;

/// Smaller differences get no reason: real brokers need this long to act and to log it.
const NOISE_MS: i64 = 150;

const SESSION_TIMER: &str = "phase of heartbeats and of the session check";
const START_UP: &str = "start-up, phase of heartbeats";

/// What happened, its time or length in milliseconds, and what usually shifts it.
type Event = (String, i64, &'static str);

fn events(story: &Story) -> Vec<Event> {
    let mut events = Vec::new();
    for &(at_ms, broker, step) in &story.brokers {
        let (what, reason) = match step {
            BrokerStep::Fenced => ("is fenced", SESSION_TIMER),
            BrokerStep::Unfenced => ("is unfenced", START_UP),
            BrokerStep::Registered => ("registers", START_UP),
            BrokerStep::RegistrationRefused => ("may not register", START_UP),
            BrokerStep::ShuttingDown => ("shuts down", ""),
        };
        events.push((format!("broker {broker} {what}"), at_ms, reason));
    }
    // A change by the controller shifts with the broker's step that caused it.
    let steps = events.clone();
    let cause =
        |at_ms: i64| steps.iter().find(|step| (step.1 - at_ms).abs() < NOISE_MS).map_or("", |step| step.2);
    for (number, partition) in story.partitions.iter().enumerate() {
        let mut members = usize::MAX;
        for step in &partition.isr {
            let shrinks = std::mem::replace(&mut members, step.isr.len()) > step.isr.len();
            let reason = match step.by {
                By::Controller => cause(step.at_ms),
                By::Leader(_) if shrinks => "phase of the ISR check",
                By::Leader(_) => "time to start and to catch up",
            };
            events.push((format!("partition {number}: ISR {:?}", step.isr), step.at_ms, reason));
        }
        for step in &partition.leaders {
            let leader = step.leader.map_or("no leader".to_owned(), |id| format!("leader {id}"));
            events.push((format!("partition {number}: {leader}"), step.at_ms, cause(step.at_ms)));
        }
    }
    let lags = story.share_lags.chunk_by(|one, next| one.1 == next.1);
    events.extend(
        lags.map(|same| (format!("share group: lag {}", same[0].1), same[0].0, "phase of the tool's calls")),
    );
    events
}

fn row(f: &mut fmt::Formatter<'_>, what: &str, times: [Option<i64>; 2], reason: &str) -> fmt::Result {
    let difference = times[0].zip(times[1]).map(|(predicted, observed)| observed - predicted);
    let reason = if difference.is_some_and(|ms| ms.abs() > NOISE_MS) { reason } else { "" };
    let seconds = |ms: Option<i64>| ms.map_or("–".to_owned(), |ms| format!("{:.2} s", ms as f64 / 1_000.0));
    line(f, what, [times[0], times[1], difference].map(seconds), reason)
}

fn line(f: &mut fmt::Formatter<'_>, what: &str, cells: [impl fmt::Display; 3], reason: &str) -> fmt::Result {
    let [predicted, observed, difference] = cells;
    writeln!(f, "{}", format!("{what:<34}{predicted:>10}{observed:>10}{difference:>12}  {reason}").trim_end())
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.spread {
            Some(spread) => spread.rows.iter().try_for_each(|row| writeln!(f, "{row}"))?,
            None => self.write_events(f)?,
        }
        if self.differences.is_empty() {
            return writeln!(f, "\nThe run agrees with its simulation.");
        }
        writeln!(f, "\nThe run differs from its simulation:\n- {}", self.differences.join("\n- "))
    }
}

impl Comparison {
    fn write_events(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (predicted, observed) = (&self.simulated, &self.recording.story);
        let mut unmatched = events(predicted);
        let mut rows = Vec::new();
        for (what, at_ms, reason) in events(observed) {
            let same =
                unmatched.iter().position(|event| event.0 == what).map(|index| unmatched.remove(index).1);
            rows.push((what, [same, Some(at_ms)], reason));
        }
        rows.extend(unmatched.into_iter().map(|(what, at_ms, reason)| (what, [Some(at_ms), None], reason)));
        rows.sort_by_key(|(_, times, _)| times[1].or(times[0]));
        line(f, "event", ["predicted", "observed", "difference"], "usual reason")?;
        rows.iter().try_for_each(|(what, times, reason)| row(f, what, *times, reason))?;
        for (number, (predicted, observed)) in
            predicted.partitions.iter().zip(&observed.partitions).enumerate()
        {
            let reason = if observed.errors.is_empty() {
                "busy processor, garbage collection"
            } else {
                "the producer's random backoff"
            };
            let gaps = [predicted, observed].map(|partition| Some(partition.longest_gap_ms));
            row(f, &format!("partition {number}: longest produce gap"), gaps, reason)?;
        }
        if let (Some(predicted), Some(observed)) = (predicted.timestamps, observed.timestamps) {
            let accepted = [predicted.accepted, observed.accepted, observed.accepted - predicted.accepted];
            line(f, "records with accepted timestamps", accepted, "")?;
        }
        Ok(())
    }
}
