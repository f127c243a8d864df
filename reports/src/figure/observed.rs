//! The ISR and the leaders of a real cluster over time.

use std::cmp::Reverse;

use isrlab_kafka::logs::{Logs, format_time};
use itertools::Itertools;

use super::lanes::{Lane, lanes};
use super::model::{Figure, Panel};
use super::replay::PANELS_MAX;
use crate::group::grouped;
use crate::human::counted;

/// Only this many partitions are compared.
const PARTITIONS_MAX: usize = 200;

/// Draws the partitions with the most changes. Returns `None` if none changed, or if the logs span no time.
pub fn observed(logs: &Logs) -> Option<Figure> {
    let history = &logs.history;
    let period = logs
        .input
        .period
        .filter(|period| period.first_ms < period.last_ms)?;
    let since_start = |ms: i64| (ms - period.first_ms).max(0) as f64;
    let end = since_start(period.last_ms);
    let applied = || {
        history
            .changes
            .iter()
            .filter(|change| change.status.is_applied())
    };
    let elected = history.elections.iter().map(|election| election.partition);
    let counts = applied()
        .map(|change| change.partition)
        .chain(elected)
        .counts();
    let panel = |(&index, _): (&usize, _)| {
        let partition = &history.partitions[index];
        let changes = applied().filter(|change| change.partition == index);
        let first = partition.first_isr.iter().map(|(at, isr)| (*at, isr));
        let isrs = first
            .chain(changes.filter_map(|change| Some((change.at?, &change.new_isr))))
            .collect_vec();
        let leaders = partition
            .leaders
            .iter()
            .map(|&(at, leader)| (since_start(at), leader))
            .collect_vec();
        let members = isrs
            .iter()
            .flat_map(|(_, isr)| *isr)
            .chain(leaders.iter().flat_map(|(_, leader)| leader));
        let brokers = members
            .copied()
            .filter(|&broker| broker >= 0)
            .sorted()
            .dedup()
            .collect_vec();
        let lane = |&broker: &i32| {
            let states = isrs
                .iter()
                .map(|(at, isr)| (since_start(*at), Some(isr.contains(&broker))));
            Lane {
                broker,
                isr: states.collect(),
                stale: Vec::new(),
            }
        };
        // Partitions are similar if the same changes came at about the same times.
        let rough = |at: f64| (at / end * 100.0) as i64;
        let history = (
            isrs.iter()
                .map(|(at, isr)| (rough(since_start(*at)), isr.iter().sorted().collect_vec()))
                .collect_vec(),
            leaders.iter().map(|it| (rough(it.0), it.1)).collect_vec(),
        );
        (!brokers.is_empty()).then(|| {
            (
                history,
                Panel {
                    title: partition.name.to_string(),
                    rows: vec![lanes(brokers.iter().map(lane), &leaders, Vec::new(), end)],
                    ..Panel::default()
                },
            )
        })
    };
    let ranked = counts
        .iter()
        .sorted_by_key(|&(&index, count)| (Reverse(count), &history.partitions[index].name, index));
    let groups = grouped(ranked.filter_map(panel).take(PARTITIONS_MAX))
        .into_iter()
        .take(PANELS_MAX);
    let panels = Vec::from_iter(groups.map(|(_, mut similar)| {
        let mut panel = similar.swap_remove(0);
        if !similar.is_empty() {
            panel.summary = format!(
                "similar: at least {}",
                counted(similar.len(), "more partition")
            );
        }
        panel
    }));
    (!panels.is_empty()).then(|| Figure {
        name: "timeline".into(),
        title: "Leaders and ISR in the logs".into(),
        x_title: format!("time since {}", format_time(period.first_ms)),
        x_range: (0.0, end),
        caption: vec![
            format!(
                "{} of {} with changes.",
                panels.len(),
                counted(counts.len(), "partition")
            ),
            "A lane shows the last logged state, without proposals.".into(),
        ],
        panels,
        ..Figure::default()
    })
}
