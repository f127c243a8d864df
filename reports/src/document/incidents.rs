//! The table of incidents: when clients were harmed, in which partitions, and why.

use super::replay::{Replay, grouped};
use super::{Block, Cell, Head, Place, Section, Table, human};
use crate::recording::{Episode, Impact, Incident};
use std::collections::BTreeSet;

/// Partitions that are named in a row.
const NAMES_MAX: usize = 2;
/// Episodes are grouped until the table has no more rows than this, or cannot be grouped further.
const ROWS_MAX: usize = 8;
/// Brokers whose events a terminal lists, over all incidents.
const BROKERS_MAX: usize = 4;

pub fn section(replay: &Replay<'_>) -> Option<Section> {
    let mut blocks = Vec::new();
    let cells = replay.report.cells.iter().filter(|cell| !cell.incidents.is_empty());
    for (incidents, criteria) in grouped(cells.map(|cell| (&cell.incidents, cell.name.as_str()))) {
        let (names, events) = (criteria.join(", "), broker_events(incidents));
        if (1..=BROKERS_MAX).contains(&events.len()) {
            blocks.push(Block::Text(format!("{names}: {}.", events.join("; "))));
        } else {
            let count = human::plural(incidents.len() as f64, "incident", "incidents");
            blocks.push(Block::Text(format!("{names}: {count}.")));
            let lines = events.into_iter().map(Block::Text).collect::<Vec<_>>();
            blocks
                .extend((!lines.is_empty()).then(|| Block::Fold("Events of the brokers".to_owned(), lines)));
        }
        blocks.push(Block::Table(table(incidents)));
        let errors = Impact::of(incidents.iter().flat_map(|incident| &incident.episodes)).errors;
        let errors: Vec<_> =
            errors.iter().map(|(name, count)| format!("{} {name}", human::count(*count as f64))).collect();
        blocks.extend((!errors.is_empty()).then(|| Block::Note(format!("Errors: {}.", errors.join(", ")))));
    }
    let seeds = replay.report.manifest.seeds;
    if seeds.count > 1 && !blocks.is_empty() {
        blocks.insert(0, Block::Note(format!("Of seed {}.", seeds.first)));
    }
    Section::of("incidents", "Incidents", Place::Everywhere, blocks)
}

fn time(ns: u64) -> String {
    human::time(ns as f64 / 1e6)
}

/// For each broker in each incident: `broker 1 stopped at 20.000 s, fenced at 29.512 s`.
fn broker_events(incidents: &[Incident]) -> Vec<String> {
    let by_broker = incidents.iter().flat_map(|incident| {
        let events = incident.events.iter();
        grouped(
            events
                .map(|(at, broker, what)| (*broker, format!("{} at {}", what.replace('-', " "), time(*at)))),
        )
    });
    by_broker.map(|(broker, events)| format!("broker {broker} {}", events.join(", "))).collect()
}

/// Groups episodes as finely as fits: by incident, reasons and leaders; then without the leaders, and so on.
fn groups(incidents: &[Incident]) -> Vec<Vec<&Episode>> {
    let episodes =
        || incidents.iter().enumerate().flat_map(|(at, own)| own.episodes.iter().map(move |one| (at, one)));
    let by_level = (0..4).map(|level| {
        let keyed = episodes().map(|(incident, episode)| {
            let has_delay = episode.impact.wait_ns > 0;
            let key = (
                (level < 1).then_some(&episode.leaders),
                (level < 2).then_some(incident),
                (level < 3).then_some(&episode.impact.reasons),
                has_delay,
            );
            (key, episode)
        });
        grouped(keyed).into_iter().map(|(_, episodes)| episodes).collect::<Vec<_>>()
    });
    by_level.into_iter().find(|groups| groups.len() <= ROWS_MAX).expect("the last level has two groups")
}

fn table(incidents: &[Incident]) -> Table {
    let count = |count: u64| Cell::number(Some(count as f64), human::count);
    let duration = |ns: u64| Cell::number((ns > 0).then(|| ns as f64 / 1e6), human::duration);
    let rows = groups(incidents).into_iter().map(|episodes| {
        let impact = Impact::of(episodes.iter().copied());
        let seconds = |ns: u64| human::trimmed(ns as f64 / 1e9, 1);
        let (from, until) = (seconds(impact.time.start), seconds(impact.time.end));
        let time = if from == until { format!("{from} s") } else { format!("{from}–{until} s") };
        vec![
            Cell { sort: Some(impact.time.start as f64), ..Cell::text(time) },
            Cell::text(partitions(&episodes)),
            Cell::text(leaders(&episodes)),
            count(impact.lost.values().sum()),
            count(impact.duplicated),
            duration(impact.wait_ns),
            duration(impact.unavailable_ns),
            Cell::text(if impact.reasons.is_empty() && !impact.errors.is_empty() {
                "produce errors".to_owned()
            } else {
                impact.reasons.join(", ")
            }),
        ]
    });
    let heads = vec![
        Head::text("time"),
        Head::text("partitions"),
        Head::text("leader"),
        Head::number("lost records", "Acknowledged records that are not in the final log"),
        Head::number("duplicates", "Records that a producer sent again although they were in the log"),
        Head::number("longest wait", "From send to the outcome, if that took more than a second"),
        Head::number("not writable", "The longest time in which one partition could not commit"),
        Head::text("reason"),
    ];
    let mut table = Table { caption: "Incidents".to_owned(), rows: rows.collect(), heads };
    table.take_zeros();
    table
}

/// `orders-0, orders-3`, or `orders-0 and 166 more`.
fn partitions(episodes: &[&Episode]) -> String {
    let names: BTreeSet<_> =
        episodes.iter().map(|episode| (episode.partition.len(), episode.partition.as_str())).collect();
    let names: Vec<&str> = names.into_iter().map(|(_, name)| name).collect();
    match names.len() {
        0..=NAMES_MAX => names.join(", "),
        count => format!("{} and {} more", names[0], human::count((count - 1) as f64)),
    }
}

/// `1 → none → 2`, if all episodes have the same leaders.
fn leaders(episodes: &[&Episode]) -> String {
    let leaders = &episodes[0].leaders;
    if episodes.iter().any(|episode| episode.leaders != *leaders) {
        return "various".to_owned();
    }
    let name = |leader: &Option<i32>| leader.map_or_else(|| "none".to_owned(), |broker| broker.to_string());
    match leaders.as_slice() {
        [first, _, _, .., last] => format!("{} → … → {}", name(first), name(last)),
        leaders => leaders.iter().map(name).collect::<Vec<_>>().join(" → "),
    }
}
