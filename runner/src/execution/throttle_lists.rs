//! Compares a scenario's throttled replicas with those that `kafka-reassign-partitions --throttle` lists.
//!
//! For each moved partition, Kafka's tool lists the current replicas as throttled leaders, and the new ones as
//! throttled followers (`ReassignPartitionsCommand`). A scenario without lists throttles all replicas.
//!
//! A move can take longer with the tool's lists: for example 20 s instead of 12 s for 20 MB at 1 MB/s. Usually no limit is
//! that close. So the run is repeated with those lists, and depends on them only if an expectation then fails.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_scenarios::Simplification;
use isrlab_sim::spec::{
    BrokerSpec, ClusterSpec, FaultSpec, PartitionRef, ThrottleSide, ThrottledReplica,
};
use isrlab_sim::summary::RunSummary;
use itertools::Itertools;

use super::not_simulated;
use crate::{Cell, Check, Observation, Observed};

/// The advice has the lists of at most this many partitions. For more, it gives the rule.
const LISTED_PARTITIONS_MAX: usize = 12;

/// The brokers that Kafka's tool lists for one partition.
#[derive(Default)]
struct Listed {
    leaders: BTreeSet<i32>,
    followers: BTreeSet<i32>,
}

/// The partitions that get a new replica.
type Moves = BTreeMap<PartitionRef, Listed>;

/// A run with the throttled replicas of Kafka's tool.
pub(super) struct WithLists {
    /// The cell to repeat.
    pub cell: Cell,
    moves: Moves,
}

impl WithLists {
    /// Returns `None` unless an expectation is among the `checks` that held, and the run has a throttled move for which
    /// the scenario has no lists, or incomplete ones.
    pub(super) fn of(cell: &Cell, summary: &RunSummary, checks: &[Check]) -> Option<Self> {
        let spec = &cell.spec;
        let mut throttled = spec
            .brokers
            .iter()
            .flat_map(|broker| &broker.throttled_replicas);
        let has_throttle = throttled.any(|replica| spec.has_throttle_rate(replica.side));
        if !has_throttle || !checks.iter().any(is_met_expectation) {
            return None;
        }

        let has_lists = cell.scenario.file().topics.iter().any(|topic| {
            topic.leader_throttled_replicas.is_some() || topic.follower_throttled_replicas.is_some()
        });
        let moves = moves(spec, summary.started_faults(spec));
        let is_stated = |(&partition, listed)| has_lists && is_covered(spec, partition, listed);
        if moves.iter().all(is_stated) {
            return None;
        }

        let mut cell = cell.clone();
        for broker in &mut cell.spec.brokers {
            if !has_lists {
                broker.throttled_replicas.clear();
            }
            broker
                .throttled_replicas
                .extend(entries_of(broker.id, &moves));
        }
        Some(WithLists { cell, moves })
    }

    /// Observes the missing lists, if an expectation that held in the `original` run fails in the `repeated` one.
    pub(super) fn compare(&self, original: &[Check], repeated: &[Check]) -> Option<Observation> {
        let has_held = |check: &Check| {
            let mut met = original.iter().filter(|other| is_met_expectation(other));
            met.any(|other| other.id == check.id)
        };
        let broken = repeated
            .iter()
            .find(|check| check.is_violated() && has_held(check))?;
        let reason = format!(
            "With those lists, the expectation \"{}\" fails: {}.",
            broken.name, broken.evidence
        );
        Some(not_simulated::observation(
            Simplification::ThrottleLists,
            "the throttled replicas that kafka-reassign-partitions lists",
            &reason,
            Some(&format!(
                "giving {}",
                settings(&self.cell.spec, &self.moves)
            )),
        ))
    }
}

fn is_met_expectation(check: &Check) -> bool {
    check.id.expectation().is_some() && check.result == Observed::Held
}

/// Returns the entries of the tool's lists for the broker with this `id`.
fn entries_of(id: i32, moves: &Moves) -> impl Iterator<Item = ThrottledReplica> {
    moves.iter().flat_map(move |(&(topic, number), listed)| {
        let sides = [
            (ThrottleSide::Leader, &listed.leaders),
            (ThrottleSide::Follower, &listed.followers),
        ];
        let own = sides.into_iter().filter(move |(_, ids)| ids.contains(&id));
        own.map(move |(side, _)| ThrottledReplica {
            side,
            topic,
            partition: Some(number),
        })
    })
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
