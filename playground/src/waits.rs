//! Turns the explained waits of a run into events of the page, whose "Why?" has the spans.

use isrlab_reports::grouped;
use isrlab_reports::human::{capitalized, counted, listed, ms};
use isrlab_reports::narrator::Tone;
use isrlab_reports::run_log::RunDetails;
use isrlab_reports::wait::{Account, summary};
use isrlab_sim::wait::{Wait, WaitCause, WaitKind};
use itertools::Itertools;

use crate::event::Event;

/// Waits of one kind with the same causes share an event if they begin and end in the same period of this length.
const MERGE_NS: u64 = 1_000_000_000;

/// The most partitions that one event names.
const NAMES_MAX: usize = 4;

/// Returns an event for the start of each outage and of each consumer's gap, and for the end of each outage, in order.
pub(crate) fn events(run: &RunDetails) -> Vec<Event> {
    let waits = run
        .waits
        .iter()
        .filter(|wait| matches!(wait.kind, WaitKind::Outage | WaitKind::Consumer));
    let key = |wait: &Wait| {
        (
            wait.kind,
            summary(wait),
            [wait.from, wait.until].map(|at| at.as_nanos() / MERGE_NS),
        )
    };

    let mut events = Vec::new();
    for ((kind, causes, _), waits) in grouped(waits.map(|wait| (key(wait), wait))) {
        let names = waits
            .iter()
            .map(|wait| wait.partition.clone())
            .unique()
            .sorted()
            .collect_vec();
        let others = (names.len() > NAMES_MAX).then(|| counted(names.len() - NAMES_MAX, "other"));
        let names = listed(names.into_iter().take(NAMES_MAX).chain(others));

        // The longest wait comes first.
        let wait = waits[0];
        let sentences = Account::of(wait).sentences();
        let subject = if kind == WaitKind::Outage {
            "Writes wait"
        } else {
            "A consumer gets no records"
        };
        events.push(Event {
            at: ms(blocked_at_ns(run, wait)),
            summary: format!("{subject}: {causes} ({names})"),
            causes: sentences
                .iter()
                .map(|sentence| capitalized(sentence))
                .collect(),
            tone: Tone::Bad,
        });

        events.extend((kind == WaitKind::Outage && !wait.is_open).then(|| Event {
            at: ms(wait.until.as_nanos()),
            summary: format!("The outage ends ({names})"),
            causes: Vec::new(),
            tone: Tone::Good,
        }));
    }
    events.sort_by(|one, other| one.at.total_cmp(&other.at));
    events
}

/// Returns when a wait met its first obstacle. A wait can begin before its fault: with a consumer's last records, or
/// with a record that was on its way.
fn blocked_at_ns(run: &RunDetails, wait: &Wait) -> u64 {
    let mut spans = wait.spans.iter();
    let Some(span) = spans.find(|span| span.blocker.cause != WaitCause::NoNewRecords) else {
        return wait.from.as_nanos();
    };
    let faults = run.spec.faults.iter().zip(&run.faults);
    let own = faults.filter(|(fault, _)| span.blocker.fault.as_ref() == Some(&fault.name));
    let periods = own
        .flat_map(|(_, occurrences)| occurrences)
        .map(|occurrence| occurrence.period);
    let (from, until) = (span.from.as_nanos(), span.until.as_nanos());
    let first = periods
        .filter(|&(start, end)| start < until && end > from)
        .min();
    first.map_or(from, |(start, _)| start.max(from))
}
