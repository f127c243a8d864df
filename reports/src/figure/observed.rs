//! The ISR and the leaders of a real cluster over time.

use isrlab_kafka::logs::Logs;
use itertools::Itertools;

use super::lanes::{Lane, lane_legend, lanes};
use super::{Figure, Panel, Scale};

/// Builds a figure with a panel for each of `partitions`, which index `logs.history.partitions`.
pub fn observed(logs: &Logs, partitions: &[usize]) -> Figure {
    let (history, (start, end)) = (&logs.history, logs.span());
    let since_start_ns = |ms: i64| (ms - start).max(0) as u64 * 1_000_000;
    let panel = |&index: &usize| {
        let partition = &history.partitions[index];
        let elections = history
            .elections
            .iter()
            .filter(|election| election.partition == index)
            .collect_vec();
        let mut leaders = vec![(
            0,
            elections
                .first()
                .map_or(partition.leader, |election| election.from),
        )];
        leaders.extend(
            elections
                .iter()
                .map(|election| (since_start_ns(election.at), election.to)),
        );
        let replicas = partition.replicas.iter().map(|&broker| {
            let mut isr = vec![(
                0,
                Some(partition.first_isr.iter().flatten().contains(&broker)),
            )];
            let changes = history
                .changes
                .iter()
                .filter(|change| change.partition == index && change.replica == broker);
            isr.extend(changes.map(|change| (since_start_ns(change.at), Some(change.joined))));
            Lane { broker, isr }
        });
        let subplots = vec![lanes(replicas, &leaders, Vec::new(), since_start_ns(end))];
        Panel {
            title: partition.to_string(),
            in_svg: true,
            subplots,
            ..Panel::default()
        }
    };
    Figure {
        name: "timeline".into(),
        title: "Leaders and ISR in the logs".into(),
        description: "For each partition: which broker led, and which replicas were in the in-sync replica set.".into(),
        x: Scale::virtual_time(since_start_ns(end)).titled("time since the logs begin"),
        legend: lane_legend(),
        columns: 1,
        panels: partitions.iter().map(panel).collect(),
        caption: String::new(),
    }
}
