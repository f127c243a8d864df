//! The table of incidents: when clients were affected, in which partitions, and why.
//!
//! An incident consists of *episodes*: uninterrupted periods of trouble in one partition.

use itertools::Itertools;

use crate::document::{Block, Cell, TableBuilder};
use crate::group::grouped;
use crate::human::{self, ms};
use crate::recording::{Episode, Impact, Incident};
use crate::results::Report;

/// The maximum number of partitions that a row names.
const NAMES_MAX: usize = 2;
/// Episodes are grouped until the table has at most this many rows.
const ROWS_MAX: usize = 8;
/// The maximum number of brokers whose events the terminal lists, over all incidents.
const BROKERS_MAX: usize = 4;

/// Returns a summary and a table for each group of profiles that have the same incidents.
pub fn blocks(report: &Report) -> Vec<Block> {
    let mut blocks = Vec::new();
    let cells = report
        .cells
        .iter()
        .filter(|cell| !cell.incidents.is_empty());
    for (incidents, profiles) in grouped(cells.map(|cell| (&cell.incidents, cell.name.as_str()))) {
        let (names, events) = (profiles.join(", "), broker_events(incidents));
        if (1..=BROKERS_MAX).contains(&events.len()) {
            blocks.push(Block::Text(format!("{names}: {}.", events.join("; "))));
        } else {
            blocks.push(Block::Text(format!(
                "{names}: {}.",
                human::counted(incidents.len(), "incident")
            )));
            blocks.push(Block::collapsed(
                "Broker events",
                events.into_iter().map(Block::Text),
            ));
        }
        blocks.push(table(incidents));
        let errors = Impact::of(incidents.iter().flat_map(|incident| &incident.episodes)).errors;
        let errors = errors
            .iter()
            .map(|(name, count)| format!("{} {name}", human::count(*count)))
            .join(", ");
        blocks.extend((!errors.is_empty()).then(|| Block::Note(format!("Errors: {errors}."))));
    }
    let seeds = report.manifest.seeds;
    if seeds.count > 1 && !blocks.is_empty() {
        blocks.insert(0, Block::Note(format!("Shown for seed {}.", seeds.first)));
    }
    blocks
}

/// Returns a line for each broker in each incident: `broker 1 stopped at 20.000 s, fenced at 29.512 s`.
fn broker_events(incidents: &[Incident]) -> Vec<String> {
    let by_broker = incidents.iter().flat_map(|incident| {
        grouped(incident.events.iter().map(|(at, broker, change)| {
            (
                *broker,
                format!("{} at {}", change.replace('-', " "), human::moment(ms(*at))),
            )
        }))
    });
    by_broker
        .map(|(broker, events)| format!("broker {broker} {}", events.join(", ")))
        .collect()
}

/// Groups episodes into at most [`ROWS_MAX`] rows. It first groups by leaders, incident and
/// reasons. While there are too many rows, it drops these keys in that order.
fn rows(incidents: &[Incident]) -> Vec<Vec<&Episode>> {
    let mut groupings = (0..4).map(|level| {
        let keyed = incidents.iter().enumerate().flat_map(|(index, incident)| {
            incident.episodes.iter().map(move |episode| {
                let key = (
                    (level < 1).then_some(&episode.leaders),
                    (level < 2).then_some(index),
                    (level < 3).then_some(&episode.impact.reasons),
                    episode.impact.wait_ns > 0,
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
    groupings
        .find(|groups| groups.len() <= ROWS_MAX)
        .expect("the last level has four groups")
}

fn table(incidents: &[Incident]) -> Block {
    let duration = |ns: u64| Cell::number((ns > 0).then(|| ms(ns)), human::duration);
    let rows = rows(incidents)
        .into_iter()
        .map(|episodes| (Impact::of(episodes.iter().copied()), episodes));
    let mut table = TableBuilder::new("Incidents", rows);
    table
        .text("time", |(Impact { time, .. }, _)| {
            let seconds = [time.start, time.end].map(|ns| human::trimmed(ns as f64 / 1e9, 1));
            Cell {
                value: Some(time.start as f64),
                ..format!("{} s", seconds.iter().dedup().join("–")).into()
            }
        })
        .text("partitions", |(_, episodes)| partitions(episodes))
        .text("leader", |(_, episodes)| leaders(episodes))
        .number("lost records", |(impact, _)| {
            Cell::count(impact.lost.values().sum::<u64>())
        })
        .help("Acknowledged records that are not in the final log")
        .number("duplicates", |(impact, _)| Cell::count(impact.duplicated))
        .help("Records that a producer sent again although they were in the log")
        .number("longest wait", |(impact, _)| duration(impact.wait_ns))
        .help("From send to the outcome, if that took more than a second")
        .number("not writable", |(impact, _)| {
            duration(impact.unavailable_ns)
        })
        .help("The longest time in which one partition could not commit")
        .text(
            "reason",
            |(
                Impact {
                    reasons, errors, ..
                },
                _,
            )| {
                if reasons.is_empty() && !errors.is_empty() {
                    "produce errors".into()
                } else {
                    reasons.join(", ")
                }
            },
        )
        .remove_zero_columns();
    table.build()
}

/// Returns `orders-0, orders-3`, or `orders-0 and 166 more`.
fn partitions(episodes: &[&Episode]) -> String {
    let names = episodes.iter().map(|episode| episode.partition.as_str());
    let names = names
        .sorted_by_key(|name| (name.len(), *name))
        .dedup()
        .collect_vec();
    match names.len() {
        0..=NAMES_MAX => names.join(", "),
        count => format!("{} and {} more", names[0], human::count(count - 1)),
    }
}

/// Returns `1 → none → 2` if all episodes have the same leaders, and `various` otherwise.
fn leaders(episodes: &[&Episode]) -> String {
    let leaders = &episodes[0].leaders;
    if episodes.iter().any(|episode| episode.leaders != *leaders) {
        return "various".to_owned();
    }
    let name = |leader: &Option<i32>| leader.map_or("none".into(), |broker| broker.to_string());
    match leaders.as_slice() {
        [first, _, _, .., last] => format!("{} → … → {}", name(first), name(last)),
        leaders => leaders.iter().map(name).join(" → "),
    }
}
