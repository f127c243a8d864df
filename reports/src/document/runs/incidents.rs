//! The table of incidents: when clients were affected, in which partitions, and why.
//!
//! An incident consists of *episodes*: uninterrupted periods of trouble in one partition.

use std::cmp::Reverse;

use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::{BrokerChangeKind, Change};
use isrlab_sim::summary::MetricId;
use isrlab_sim::wait::WaitKind;
use itertools::Itertools;

use crate::document::{Block, TableCell};
use crate::group::grouped;
use crate::human::{self, ms};
use crate::narrator::explain_timeout;
use crate::run_log::{BrokerEvent, Details, Episode, Impact, Incident, RunDetails};
use crate::wait::{Account, summary};
use crate::wording;

/// The maximum number of partitions that a row names.
const NAMES_MAX: usize = 2;
/// A table with more rows merges those of one incident.
const UNMERGED_ROWS_MAX: usize = 8;
/// The maximum number of brokers whose events the terminal lists, over all incidents.
const BROKERS_MAX: usize = 4;
/// A consumer's gap gets its own lines if it is this much longer than the longest outage.
const GAP_EXCESS_MIN: SimDuration = SimDuration::from_secs(1);

/// Explains the longest outage in `details`, and a consumer's gap that is clearly longer.
///
/// `which_run` names the run, such as ` with seed 7`. It may be empty.
/// `longest_ms` is the longest outage of all runs. Another seed can have it, if this one was chosen for a failure.
/// If a failed limit `has_spans` below, the outage gets only one line.
pub(crate) fn longest_waits(
    details: &Details,
    which_run: &str,
    longest_ms: f64,
    has_spans: bool,
) -> Vec<Block> {
    let longest = |kind| {
        let waits = details
            .runs
            .iter()
            .filter_map(|run| Some((run, run.longest(kind)?)));
        let of_applications = waits.filter(|(run, wait)| {
            let mut consumers = run.spec.application_consumers().iter();
            kind == WaitKind::Outage
                || consumers.any(|consumer| wait.clients.contains(&consumer.name))
        });
        of_applications.max_by_key(|(_, wait)| wait.length())
    };
    let under = |run: &RunDetails| match details.runs.len() {
        1 => which_run.to_owned(),
        _ => format!("{which_run} under {}", run.spec.profile.name()),
    };

    let mut blocks = Vec::new();
    let outage = longest(WaitKind::Outage);
    if let Some((run, wait)) = outage {
        let shown_ms = run.record.value(MetricId::UnavailableMsMax).unwrap_or(0.0);
        let noun = if shown_ms < longest_ms {
            "Outage"
        } else {
            "Longest outage"
        };
        let title = format!(
            "{noun}{} (writes waited above {})",
            under(run),
            human::length(run.spec.outage_threshold)
        );
        blocks.push(if has_spans {
            let length = wording::measured(MetricId::UnavailableMsMax.into(), shown_ms);
            Block::Note(format!(
                "{title}: {length} in {} ({}).",
                wait.partition,
                summary(wait)
            ))
        } else {
            Block::wait(&title, Account::of(wait))
        });
    }

    let outage_length = outage.map_or(SimDuration::ZERO, |(_, wait)| wait.length());
    let gap = longest(WaitKind::Consumer)
        .filter(|(_, gap)| !has_spans && gap.length() > outage_length + GAP_EXCESS_MIN);
    blocks.extend(gap.map(|(run, wait)| {
        Block::wait(
            &format!("Longest pause of a consumer{}", under(run)),
            Account::of(wait),
        )
    }));
    blocks
}

/// Says when and why the first broker of a run gave up, without the final full stop.
pub(crate) fn broker_timeout(details: &Details) -> Option<String> {
    details.runs.iter().find_map(|run| {
        let (event, reason) = run
            .log
            .broker_events()
            .into_iter()
            .find_map(|event| Some((event, explain_timeout(event.kind, &run.spec)?)))?;
        let at = human::moment(ms(event.at_ns));
        let mut text = format!("broker {} gave up and exited at {at}", event.broker);
        if details.runs.len() > 1 {
            text += &format!(" under {}", run.spec.profile.name());
        }
        Some(format!("{text}. {reason}"))
    })
}

/// Says when the supervisor first killed a broker for each reason, and how often it did so again.
pub(crate) fn supervisor_kills(run: &RunDetails) -> Vec<String> {
    let events = run.log.broker_events().into_iter();
    let kills = grouped(
        events
            .filter(|event| event.kind.is_kill())
            .map(|event| (event.kind, event)),
    );
    let clauses = kills.into_iter().map(|(kind, kills)| {
        let killer = match kind {
            BrokerChangeKind::KilledByProbe => "the liveness probe",
            _ => "the end of its grace period",
        };
        let (broker, at) = (kills[0].broker, human::moment(ms(kills[0].at_ns)));
        let count = (kills.len() > 1).then(|| format!("the first of {} such kills", kills.len()));
        let count = human::in_brackets("", count.into_iter());
        format!("broker {broker} was killed by {killer} at {at}{count}")
    });
    clauses.collect()
}

/// Names the brokers that each fault with `broker = "random"` has picked in a run.
pub(crate) fn random_brokers(run: &RunDetails) -> Vec<String> {
    let picks = run
        .log
        .changes
        .iter()
        .filter_map(|(_, change)| match *change {
            Change::FaultStarted { fault, broker, .. } => Some((fault, broker?)),
            _ => None,
        });
    let random = picks.filter(|&(fault, _)| run.spec.faults[fault].effect.has_random_broker());

    let clauses = grouped(random).into_iter().map(|(fault, picked)| {
        let name = &run.spec.faults[fault].name;
        let ids = picked.into_iter().unique().collect_vec();
        let noun = if ids.len() == 1 { "broker" } else { "brokers" };
        format!("the fault \"{name}\" picked {noun} {}", human::listed(ids))
    });
    clauses.collect()
}

/// Says that running brokers were fenced, if their heartbeats are too rare to keep a session alive.
pub(crate) fn rare_heartbeats(details: &Details) -> Option<String> {
    details.runs.iter().find_map(|run| {
        let interval = run.spec.replication.broker_heartbeat_interval;
        let timeout = run.spec.replication.broker_session_timeout;
        if interval < timeout || run.spec.profile.controller.has_zookeeper() {
            return None;
        }

        let fencings = run.log.fencings_of_running_brokers();
        (!fencings.is_empty()).then(|| {
            format!(
                "running brokers were fenced {}, because broker.heartbeat.interval.ms ({}) is not below \
                 broker.session.timeout.ms ({})",
                human::counted(fencings.len(), "time"),
                human::length(interval),
                human::length(timeout)
            )
        })
    })
}

/// Returns the table of incidents and its notes for `--verbose`, and a warning if events are missing.
pub(crate) fn blocks(details: &Details) -> Vec<Block> {
    let titles = [
        "time",
        "partitions",
        "leader",
        "records lost",
        "written twice",
        "longest wait",
        "longest outage",
        "reason",
    ];
    // The rows of several runs share the table, so each run gets fewer.
    let finest = if details.runs.len() > 1 {
        Grouping::Reasons
    } else {
        Grouping::LeadersAndReasons
    };
    let mut blocks = details.table(titles, |run| {
        rows(&run.incidents, finest)
            .iter()
            .map(|episodes| row(episodes))
            .collect()
    });
    blocks.extend(details.notes(|run| note(run).into_iter().collect::<Vec<_>>()));

    let mut blocks = vec![Block::verbose(blocks)];
    blocks.extend(details.cut_at().map(|at| {
        Block::Note(format!(
            "The limit of events in memory was reached at {}. Later changes are missing from incidents and \
             figures. Metrics, checks, events.csv and isr_changes.csv are complete.",
            human::moment(ms(at.as_nanos()))
        ))
    }));
    blocks
}

/// Returns the note below the table: the events of brokers, the errors, and the partitions that did not recover.
fn note(run: &RunDetails) -> Option<String> {
    let mut clauses = broker_events(run);
    if clauses.len() > BROKERS_MAX {
        clauses.clear();
    }
    for event in run.log.broker_events() {
        if event.kind == BrokerChangeKind::Halted {
            let broker = event.broker;
            let at = human::moment(ms(event.at_ns));
            clauses.push(format!("broker {broker} halted at {at} (KAFKA-3410)"));
        }
    }

    let impact = Impact::of(run.incidents.iter().flat_map(|incident| &incident.episodes));
    for (name, &count) in &impact.errors {
        clauses.push(format!("{} {name}", human::count(count)));
    }
    for (setting, &count) in &run.summary.too_large {
        let attempts = human::counted(count, "attempt");
        clauses.push(format!("{attempts} exceeded {setting}"));
    }

    let unhealthy = run.end_of_load().history.health.unhealthy;
    if unhealthy > 0 && !run.incidents.is_empty() {
        clauses.push(human::counted(unhealthy, "partition") + " not healthy at the end");
    }
    (!clauses.is_empty()).then(|| clauses.join("; "))
}

/// Returns a line for each broker in each incident: `broker 1 stopped at 20.00 s, fenced at 29.51 s`.
fn broker_events(run: &RunDetails) -> Vec<String> {
    let all = run
        .log
        .broker_events()
        .into_iter()
        .into_group_map_by(|event| (event.broker, event.kind.name()));

    // A broker can go on trying to register after clients have recovered. Its next start begins a new series.
    let end_of_attempts = |first: &BrokerEvent| {
        let starts = all.get(&(first.broker, BrokerChangeKind::Started.name()));
        let mut times = starts.into_iter().flatten().map(|start| start.at_ns);
        times.find(|&at_ns| at_ns > first.at_ns).unwrap_or(u64::MAX)
    };

    let by_broker = run.incidents.iter().flat_map(|incident| {
        let end_ns = Impact::of(&incident.episodes).time.end;
        grouped(incident.events.iter().map(|event| {
            let verb = event.kind.name().replace('-', " ");
            let at = human::moment(ms(event.at_ns));

            // An incident has only the first event of each kind.
            let until_ns = match event.kind {
                BrokerChangeKind::RegistrationRefused => end_of_attempts(event).max(end_ns),
                _ => end_ns,
            };
            let same = all[&(event.broker, event.kind.name())].iter();
            let times = same
                .filter(|other| (event.at_ns..=until_ns).contains(&other.at_ns))
                .count();
            let text = match times {
                0 | 1 => format!("{verb} at {at}"),
                _ => format!("{verb} {times} times from {at} on"),
            };
            (event.broker, text)
        }))
    });
    by_broker
        .map(|(broker, events)| format!("broker {broker} {}", events.join(", ")))
        .collect()
}

/// What the episodes of an incident must have in common to share a row. Each variant merges more than the one before.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Grouping {
    LeadersAndReasons,
    Reasons,
    IncidentOnly,
}

/// Episodes with equal keys share a row. A field that the [`Grouping`] ignores is `None`.
#[derive(PartialEq)]
struct RowKey<'a> {
    leaders: Option<&'a [Option<i32>]>,
    incident_index: usize,
    reasons: Option<Vec<String>>,
    has_wait: bool,
    is_open: bool,
    /// A row with a loss must not name partitions that lost nothing.
    has_loss: bool,
}

/// Returns the episodes of each row under one grouping.
fn group_episodes(incidents: &[Incident], grouping: Grouping) -> Vec<Vec<&Episode>> {
    let by_leaders = grouping == Grouping::LeadersAndReasons;
    let by_reasons = grouping != Grouping::IncidentOnly;

    let mut keyed = Vec::new();
    for (incident_index, incident) in incidents.iter().enumerate() {
        for episode in &incident.episodes {
            let impact = &episode.impact;
            let key = RowKey {
                leaders: by_leaders.then_some(episode.leaders.as_slice()),
                incident_index,
                reasons: by_reasons.then(|| impact.reasons()),
                has_wait: impact.wait_ns > 0,
                is_open: impact.is_open,
                has_loss: !impact.lost.is_empty(),
            };
            keyed.push((key, episode));
        }
    }
    grouped(keyed)
        .into_iter()
        .map(|(_, episodes)| episodes)
        .collect()
}

/// Returns the episodes of each row.
/// The grouping starts with the `finest`, and merges more while there are too many rows.
fn rows(incidents: &[Incident], finest: Grouping) -> Vec<Vec<&Episode>> {
    let mut rows = group_episodes(incidents, finest);
    for coarser in [Grouping::Reasons, Grouping::IncidentOnly] {
        if coarser > finest && rows.len() > UNMERGED_ROWS_MAX {
            rows = group_episodes(incidents, coarser);
        }
    }

    // If the table will be cut off, the worst rows must come first.
    if rows.len() > super::ROWS_MAX {
        rows.sort_by_cached_key(|episodes| {
            let impact = Impact::of(episodes.iter().copied());
            Reverse((impact.lost.values().sum::<u64>(), impact.unavailable_ns))
        });
    }
    rows
}

/// Adds up the episodes of one row. A number that is 0 stays empty.
fn row(episodes: &[&Episode]) -> [TableCell; 8] {
    let impact = Impact::of(episodes.iter().copied());
    let reasons = impact.reasons();
    let number = |value: f64, format: human::FormatFn| {
        if value > 0.0 {
            TableCell::number(Some(value), format)
        } else {
            "".into()
        }
    };
    let wait = |ns: u64| {
        let mut cell = number(ms(ns), human::measured);
        if impact.is_open && ns > 0 {
            cell.text.insert_str(0, "at least ");
        }
        cell
    };

    [
        period(episodes, &impact).into(),
        partitions(episodes.iter().map(|episode| &episode.partition)).into(),
        leaders(episodes).into(),
        number(impact.lost.values().sum::<u64>() as f64, human::count),
        number(impact.duplicated as f64, human::count),
        wait(impact.wait_ns),
        wait(impact.unavailable_ns),
        if reasons.is_empty() {
            let resent = (impact.duplicated > 0).then_some(&"records sent again");
            impact.errors.keys().chain(resent).join(", ").into()
        } else {
            reasons.join(", ").into()
        },
    ]
}

/// Says when the episodes happened, and how often in one partition: `20–31.5 s, 3 times`. `impact` is their sum.
fn period(episodes: &[&Episode], impact: &Impact) -> String {
    let seconds = |ns: u64| human::trimmed(ns as f64 / 1e9, 1);
    let start = seconds(impact.time.start);
    let end = seconds(impact.time.end);
    let mut text = if impact.is_open {
        format!("from {start} s, not ended")
    } else if start == end {
        format!("{start} s")
    } else {
        format!("{start}–{end} s")
    };

    let by_partition = episodes.iter().counts_by(|episode| &episode.partition);
    match by_partition.into_values().minmax().into_option() {
        None | Some((_, 1)) => {}
        Some((fewest, most)) if fewest == most => text += &format!(", {most} times"),
        Some((_, most)) => text += &format!(", up to {most} times"),
    }
    text
}

/// Returns `orders-0, orders-3`, or `orders-0 and 166 more`.
pub(crate) fn partitions<'a>(names: impl Iterator<Item = &'a String>) -> String {
    // Sorting by length first puts `orders-9` before `orders-10`.
    let names = names
        .map(String::as_str)
        .sorted_by_key(|name| (name.len(), *name))
        .dedup()
        .collect_vec();
    match names.len() {
        0..=NAMES_MAX => names.join(", "),
        count => format!("{} and {} more", names[0], human::count(count - 1)),
    }
}

/// Returns `1 → none → 2` if all episodes have the same leaders; otherwise whether they changed.
fn leaders(episodes: &[&Episode]) -> String {
    let leaders = &episodes[0].leaders;
    if episodes.iter().any(|episode| episode.leaders != *leaders) {
        let mut has_changed = episodes.iter().map(|episode| episode.has_leader_change());
        let summary = match has_changed.all_equal_value() {
            Ok(true) => "changed",
            Ok(false) => "same",
            Err(_) => "various",
        };
        return summary.to_owned();
    }

    let name = |leader: &Option<i32>| leader.map_or("none".into(), |broker| broker.to_string());
    match leaders.as_slice() {
        [first, _, _, .., last] => format!("{} → … → {}", name(first), name(last)),
        leaders => leaders.iter().map(name).join(" → "),
    }
}
