//! Compares a scenario's throttled replicas with those that `kafka-reassign-partitions --throttle` lists.
//!
//! For each moved partition, Kafka's tool lists the current replicas as throttled leaders, and the new ones as
//! throttled followers (`ReassignPartitionsCommand`). A scenario without lists throttles all replicas.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::spec::{ClusterSpec, FaultSpec, PartitionRef};
use isrlab_sim::summary::RunSummary;
use itertools::Itertools;

/// A note prints the lists of at most this many partitions. For more, it gives the rule.
const LISTED_PARTITIONS_MAX: usize = 12;

/// The brokers that Kafka's tool lists for one partition.
#[derive(Default)]
struct Listed {
    leaders: BTreeSet<i32>,
    followers: BTreeSet<i32>,
}

/// The partitions that get a new replica.
type Moves = BTreeMap<PartitionRef, Listed>;

/// Says how the throttled replicas of a run differ from those of Kafka's tool, and how to write the tool's lists.
///
/// `faults` are those that happened in the run. Returns `None` unless a throttle of all replicas held back a move,
/// or the scenario throttles some replicas and leaves out a moved partition.
pub(super) fn note<'a>(
    spec: &'a ClusterSpec,
    summary: &RunSummary,
    faults: impl Iterator<Item = &'a FaultSpec>,
) -> Option<String> {
    let throttled = spec
        .brokers
        .iter()
        .flat_map(|broker| &broker.throttled_replicas)
        .map(|replica| (replica.topic, replica.partition))
        .collect::<BTreeSet<_>>();
    if throttled.is_empty() {
        return None;
    }

    let moves = moves(spec, faults);
    let left_out = moves.keys().find(|&&(topic, number)| {
        !throttled.contains(&(topic, None)) && !throttled.contains(&(topic, Some(number)))
    });
    let has_lists = throttled.iter().any(|(_, partition)| partition.is_some());

    let difference = if let Some(&(topic, number)) = left_out {
        format!(
            "{}-{number} moves without a throttle",
            spec.topics[topic].name
        )
    } else if !has_lists && !moves.is_empty() && !summary.throttled.is_empty() {
        "all replicas are throttled".to_owned()
    } else {
        return None;
    };
    Some(format!(
        "the throttled replicas that kafka-reassign-partitions lists. Here {difference}, and a real move can take \
        much longer. To simulate the lists, give {}.",
        settings(spec, &moves)
    ))
}

/// Returns the brokers that the tool lists for the reassignments among `faults`, in the order of their times.
fn moves<'a>(spec: &'a ClusterSpec, faults: impl Iterator<Item = &'a FaultSpec>) -> Moves {
    let targets = faults
        .sorted_by_key(|fault| fault.schedule.at)
        .filter_map(|fault| fault.effect.reassignment())
        .flat_map(|reassignment| &reassignment.targets);

    let mut assignments = BTreeMap::new();
    let mut moves = Moves::new();
    for (&partition, target) in targets {
        let (topic, number) = partition;
        let initial = &spec.topics[topic].partitions[number].replicas;
        let current = assignments.insert(partition, target).unwrap_or(initial);

        for &added in target.iter().filter(|id| !current.contains(id)) {
            let listed = moves.entry(partition).or_default();
            listed.leaders.extend(current);
            listed.followers.insert(added);
        }
    }
    moves
}

/// Returns the topics and the settings that they need. An incomplete list would leave moves unthrottled.
fn settings(spec: &ClusterSpec, moves: &Moves) -> String {
    if moves.len() > LISTED_PARTITIONS_MAX {
        return "each topic leader.replication.throttled.replicas with the current replicas of all its moved \
            partitions, and follower.replication.throttled.replicas with the new ones. A list such as \"0:1,0:2\" \
            has pairs of a partition and a broker"
            .to_owned();
    }

    let by_topic = moves.iter().chunk_by(|((topic, _), _)| *topic);
    let mut topics = by_topic.into_iter().map(|(topic, partitions)| {
        let mut leaders = Vec::new();
        let mut followers = Vec::new();
        for ((_, number), listed) in partitions {
            let pair = |id: &i32| format!("{number}:{id}");
            leaders.extend(listed.leaders.iter().map(pair));
            followers.extend(listed.followers.iter().map(pair));
        }
        format!(
            "the topic {} leader.replication.throttled.replicas = \"{}\" and \
            follower.replication.throttled.replicas = \"{}\"",
            spec.topics[topic].name,
            leaders.join(","),
            followers.join(",")
        )
    });
    topics.join(", and ")
}
