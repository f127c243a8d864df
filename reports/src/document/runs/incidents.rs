//! The table of incidents: when clients were affected, in which partitions, and why.
//!
//! An incident consists of *episodes*: uninterrupted periods of trouble in one partition.

use std::cmp::Reverse;

use isrlab_sim::event::BrokerChangeKind;
use itertools::Itertools;

use crate::document::{Block, Cell};
use crate::group::grouped;
use crate::human::{self, ms};
use crate::narrator::explain_timeout;
use crate::run_log::{Details, Episode, Impact, Incident, Reason, Role, RunDetails};

/// The maximum number of partitions that a row names.
const NAMES_MAX: usize = 2;
/// A table with more rows merges those of one incident.
const ROWS_MAX: usize = 8;
/// The maximum number of brokers whose events the terminal lists, over all incidents.
const BROKERS_MAX: usize = 4;

/// Says where and why the longest outage of all runs happened, without the final full stop.
pub(crate) fn answer(details: &Details) -> Option<String> {
    let incidents = details
        .runs
        .iter()
        .flat_map(|run| run.incidents.iter().map(move |it| (run, it)));
    let (run, incident, episode) = incidents
        .flat_map(|(run, incident)| incident.episodes.iter().map(move |it| (run, incident, it)))
        .filter(|(.., it)| it.impact.unavailable_ns > 0)
        .max_by_key(|(.., it)| it.impact.unavailable_ns)?;
    let mut text = format!(
        "a partition has an outage while its writes wait for more than {}. The longest outage was in partition {}",
        human::length(run.spec.outage_threshold),
        episode.partition
    );
    if details.runs.len() > 1 {
        text += &format!(" under {}", run.spec.profile.name());
    }
    let (faults, others): (Vec<_>, Vec<_>) =
        (episode.impact.reasons.iter().cloned()).partition(|reason| reason.role() == Role::Fault);
    match &faults[..] {
        [] => {}
        [only] => text += &format!(", {only}"),
        all => text += &format!(", during {} faults", all.len()),
    }
    let sentences = others
        .iter()
        .map(|reason| human::capitalized(&reason.clause(&incident.events)));
    Some([text].into_iter().chain(sentences).join(". "))
}

/// Says when and why the first broker of a run gave up, without the final full stop.
pub(crate) fn broker_timeout(details: &Details) -> Option<String> {
    details.runs.iter().find_map(|run| {
        let (event, reason) = (run.log.broker_events().into_iter())
            .find_map(|it| Some((it, explain_timeout(it.kind, &run.spec)?)))?;
        let at = human::moment(ms(event.at_ns));
        let mut text = format!("broker {} gave up and exited at {at}", event.broker);
        if details.runs.len() > 1 {
            text += &format!(" under {}", run.spec.profile.name());
        }
        Some(format!("{text}. {reason}"))
    })
}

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
    let mut blocks = details.table(titles, |run| {
        rows(&run.incidents, details.runs.len() > 1)
            .iter()
            .map(|episodes| row(episodes))
            .collect()
    });
    blocks.extend(details.notes(|run| {
        let mut clauses = broker_events(run);
        if clauses.len() > BROKERS_MAX {
            clauses.clear();
        }
        let halted = run
            .log
            .broker_events()
            .into_iter()
            .filter(|it| it.kind == BrokerChangeKind::Halted);
        clauses.extend(halted.map(|it| {
            let broker = it.broker;
            let at = human::moment(ms(it.at_ns));
            format!("broker {broker} halted at {at} and stayed down (KAFKA-3410)")
        }));
        let errors =
            Impact::of(run.incidents.iter().flat_map(|incident| &incident.episodes)).errors;
        clauses.extend(
            errors
                .iter()
                .map(|(name, count)| format!("{} {name}", human::count(*count))),
        );
        clauses.extend(run.summary.too_large.iter().map(|(setting, &count)| {
            format!("{} exceeded {setting}", human::counted(count, "attempt"))
        }));
        let unhealthy = run.end_of_load().history.health.unhealthy;
        if unhealthy > 0 && !run.incidents.is_empty() {
            clauses.push(human::counted(unhealthy, "partition") + " not healthy at the end");
        }
        Vec::from_iter((!clauses.is_empty()).then(|| clauses.join("; ")))
    }));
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

/// Returns a line for each broker in each incident: `broker 1 stopped at 20.000 s, fenced at 29.512 s`.
fn broker_events(run: &RunDetails) -> Vec<String> {
    let all = run
        .log
        .broker_events()
        .into_iter()
        .into_group_map_by(|event| (event.broker, event.kind.name()));
    let by_broker = run.incidents.iter().flat_map(|incident| {
        let end_ns = Impact::of(&incident.episodes).time.end;
        grouped(incident.events.iter().map(|event| {
            let verb = event.kind.name().replace('-', " ");
            let at = human::moment(ms(event.at_ns));

            // An incident has only the first event of each kind.
            let same = all[&(event.broker, event.kind.name())].iter();
            let times = same
                .filter(|other| (event.at_ns..=end_ns).contains(&other.at_ns))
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

/// Groups the episodes of each incident by their leaders and reasons. While there are more than [`ROWS_MAX`]
/// rows, it drops these keys in that order. `is_brief` drops the first. If not all rows fit, the worst come first.
fn rows(incidents: &[Incident], is_brief: bool) -> Vec<Vec<&Episode>> {
    let groupings = (usize::from(is_brief)..3).map(|level| {
        let keyed = incidents.iter().enumerate().flat_map(|(index, incident)| {
            incident.episodes.iter().map(move |episode| {
                let key = (
                    (level < 1).then_some(&episode.leaders),
                    index,
                    (level < 2).then_some(&episode.impact.reasons),
                    episode.impact.wait_ns > 0,
                    episode.impact.is_open,
                    // A row with a loss must not name partitions that lost nothing.
                    episode.impact.lost.is_empty(),
                );
                (key, episode)
            })
        });
        grouped(keyed)
            .into_iter()
            .map(|(_, episodes)| episodes)
            .collect_vec()
    });
    let mut rows = groupings
        .find_or_last(|groups| groups.len() <= ROWS_MAX)
        .unwrap_or_default();
    if rows.len() > super::ROWS_MAX {
        rows.sort_by_cached_key(|episodes| {
            let impact = Impact::of(episodes.iter().copied());
            Reverse((impact.lost.values().sum::<u64>(), impact.unavailable_ns))
        });
    }
    rows
}

fn row(episodes: &[&Episode]) -> [Cell; 8] {
    let impact = Impact::of(episodes.iter().copied());
    let number = |value: f64, format: human::Format| {
        if value > 0.0 {
            Cell::number(Some(value), format)
        } else {
            "".into()
        }
    };
    let seconds = [impact.time.start, impact.time.end].map(|ns| human::trimmed(ns as f64 / 1e9, 1));

    let mut time = if impact.is_open {
        format!("from {} s, not ended", seconds[0])
    } else {
        format!("{} s", seconds.iter().dedup().join("–"))
    };
    let by_partition = episodes.iter().counts_by(|episode| &episode.partition);
    match by_partition.into_values().minmax().into_option() {
        None | Some((_, 1)) => {}
        Some((fewest, most)) if fewest == most => time += &format!(", {most} times"),
        Some((_, most)) => time += &format!(", up to {most} times"),
    }

    [
        time.into(),
        partitions(episodes.iter().map(|episode| &episode.partition)).into(),
        leaders(episodes).into(),
        number(impact.lost.values().sum::<u64>() as f64, human::count),
        number(impact.duplicated as f64, human::count),
        number(ms(impact.wait_ns), human::duration),
        number(ms(impact.unavailable_ns), human::duration),
        if impact.reasons.is_empty() {
            let resent = (impact.duplicated > 0).then_some(&"records sent again");
            impact.errors.keys().chain(resent).join(", ").into()
        } else {
            reasons(&impact.reasons).into()
        },
    ]
}

/// Joins the reasons, and consecutive faults as `during fault a, b`.
fn reasons(reasons: &[Reason]) -> String {
    let text = |index: usize| match &reasons[..=index] {
        [.., Reason::DuringFault(_), Reason::DuringFault(name)] => name.clone(),
        _ => reasons[index].to_string(),
    };
    (0..reasons.len()).map(text).join(", ")
}

/// Returns `orders-0, orders-3`, or `orders-0 and 166 more`.
pub(crate) fn partitions<'a>(names: impl Iterator<Item = &'a String>) -> String {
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
        return match episodes
            .iter()
            .map(|episode| episode.leaders.len() > 1)
            .all_equal_value()
        {
            Ok(true) => "changed",
            Ok(false) => "same",
            Err(_) => "various",
        }
        .to_owned();
    }
    let name = |leader: &Option<i32>| leader.map_or("none".into(), |broker| broker.to_string());
    match leaders.as_slice() {
        [first, _, _, .., last] => format!("{} → … → {}", name(first), name(last)),
        leaders => leaders.iter().map(name).join(" → "),
    }
}
