//! Compares a scenario's throttled replicas with those that `kafka-reassign-partitions --throttle` lists.
//!
//! For each moved partition, Kafka's tool lists the current replicas as throttled leaders, and the new ones as
//! throttled followers (`ReassignPartitionsCommand`). A scenario without lists throttles all replicas.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::spec::{BrokerSpec, ClusterSpec, FaultSpec, PartitionRef, ThrottleSide};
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
/// or the scenario throttles some replicas, and its lists do not cover a move.
pub(super) fn note<'a>(
    spec: &'a ClusterSpec,
    summary: &RunSummary,
    faults: impl Iterator<Item = &'a FaultSpec>,
) -> Option<String> {
    let throttled = spec
        .brokers
        .iter()
        .flat_map(|broker| &broker.throttled_replicas)
        .collect_vec();
    let has_throttle = throttled
        .iter()
        .any(|replica| spec.has_throttle_rate(replica.side));
    if !has_throttle {
        return None;
    }

    let has_lists = throttled.iter().any(|replica| replica.partition.is_some());
    let moves = moves(spec, faults);
    let uncovered = moves
        .iter()
        .find(|&(&partition, listed)| !is_covered(spec, partition, listed));

    let difference = if let Some((&(topic, number), _)) = uncovered {
        format!(
            "{}-{number} can move without a throttle",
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

/// Whether the scenario throttles the move of a partition under any leader. That needs a side with a rate, whose list
/// has all the brokers that are `listed` for that side.
fn is_covered(spec: &ClusterSpec, (topic, number): PartitionRef, listed: &Listed) -> bool {
    let is_throttled = |broker: &BrokerSpec, side: ThrottleSide| {
        broker.throttled_replicas.iter().any(|replica| {
            replica.side == side
                && replica.topic == topic
                && replica.partition.is_none_or(|only| only == number)
        })
    };
    let covers = |side: ThrottleSide, ids: &BTreeSet<i32>| {
        let mut brokers = spec
            .brokers
            .iter()
            .filter(|broker| ids.contains(&broker.id));
        spec.has_throttle_rate(side) && brokers.all(|broker| is_throttled(broker, side))
    };

    covers(ThrottleSide::Leader, &listed.leaders)
        || covers(ThrottleSide::Follower, &listed.followers)
}

/// Returns the brokers that the tool lists for the reassignments among `faults`.
fn moves<'a>(spec: &'a ClusterSpec, faults: impl Iterator<Item = &'a FaultSpec>) -> Moves {
    let mut moves = Moves::new();
    for change in spec.assignment_changes(faults) {
        for &added in change.after.iter().filter(|id| !change.before.contains(id)) {
            let listed = moves.entry(change.partition).or_default();
            listed.leaders.extend(change.before);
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
