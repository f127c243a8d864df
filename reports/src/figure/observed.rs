//! The ISR and the leaders of a real cluster over time.

use std::cmp::Reverse;

use isrlab_kafka::logs::{Logs, format_time};
use itertools::Itertools;

use super::lanes::{Lane, lane_legend, lanes};
use super::{Figure, Panel, Scale};
use crate::human::counted;

const PANELS_MAX: usize = 6;

/// Draws the partitions with the most changes. Returns `None` if none changed, or if the logs span no time.
pub fn observed(logs: &Logs) -> Option<Figure> {
    let history = &logs.history;
    let period = logs
        .input
        .period
        .filter(|period| period.first_ms < period.last_ms)?;
    let since_start_ns = |ms: i64| (ms - period.first_ms).max(0) as u64 * 1_000_000;
    let end_ns = since_start_ns(period.last_ms);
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
            .map(|&(at, leader)| (since_start_ns(at), leader))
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
                .map(|(at, isr)| (since_start_ns(*at), Some(isr.contains(&broker))));
            Lane {
                broker,
                isr: states.dedup_by(|a, b| a.1 == b.1).collect(),
            }
        };
        (!brokers.is_empty()).then(|| Panel {
            title: partition.name.to_string(),
            in_svg: true,
            subplots: vec![lanes(
                brokers.iter().map(lane),
                &leaders,
                Vec::new(),
                end_ns,
            )],
            ..Panel::default()
        })
    };
    let ranked = counts
        .iter()
        .sorted_by_key(|&(&index, count)| (Reverse(count), &history.partitions[index].name, index));
    let panels = ranked.filter_map(panel).take(PANELS_MAX).collect_vec();
    (!panels.is_empty()).then(|| Figure {
        name: "timeline".into(),
        title: "Leaders and ISR in the logs".into(),
        description: "For each partition: which broker led, and which replicas were in the in-sync replica set.".into(),
        x: Scale::virtual_time(end_ns).titled("time since the logs begin"),
        legend: lane_legend(),
        columns: 1,
        caption: format!(
            "{} of {} with changes. The logs begin at {}. A lane shows the last logged state, without proposals.",
            panels.len(),
            counted(counts.len(), "partition"),
            format_time(period.first_ms)
        ),
        panels,
    })
}
