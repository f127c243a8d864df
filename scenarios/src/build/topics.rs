//! Builds the topics from the `[[topic]]` tables: their replicas, and their state at time 0.
//!
//! The *assignment* lists the broker ids of each partition, the leader first. It comes from `replicas`, or is
//! computed from `replication.factor`. For example, three brokers without racks and a factor of 2 give
//! `[1, 2]`, `[2, 3]` and `[3, 1]`. The next *round* of leaders shifts the followers: `[1, 3]`, `[2, 1]`, `[3, 2]`.

use std::collections::HashSet;

use isrlab_protocol::ReplicaSet;
use isrlab_sim::spec::{
    EarlierEpochs, EarlierFollower, PartitionSpec, PartitionStart, REPLICAS_MAX, TopicSpec,
};

use super::{Blueprint, claim_name, placement};
use crate::document::Location;
use crate::file::{Duration, PARTITIONS_MAX, Topic, TopicStart};
use crate::text::diagnostic::Problem;

/// The index of the leader among the replicas of a partition.
const LEADER_SLOT: usize = 0;

const NANOS_PER_MILLI: u64 = 1_000_000;

/// Returns the topics without their timestamp policies, which depend on the profile.
pub(super) fn build(blueprint: &Blueprint) -> Result<Vec<TopicSpec>, Problem> {
    let mut topics = Vec::new();
    let mut names = HashSet::new();
    let mut partition_count = 0;
    for (table, at) in blueprint.root.zip("topic", &blueprint.file.topics) {
        claim_name(&mut names, &table.name, "topic", at)?;
        at.require_one_of(
            ["replication.factor", "replicas"],
            "replicas = [1, 2, 3] or replication.factor = 3",
        )?;

        let assignment = match table.replication_factor {
            Some(factor) => spread(
                blueprint,
                partition_count,
                table.partitions.unwrap_or(1),
                factor,
                at,
            )?,
            None => explicit(blueprint, table, at)?,
        };
        partition_count += assignment.len();
        if partition_count > PARTITIONS_MAX {
            let accepted = format!("at most {PARTITIONS_MAX} in all topics together");
            return at.refuse("partitions", "makes too many partitions", accepted);
        }

        blueprint.check_brokers(
            table.earlier_isr.as_deref().unwrap_or_default(),
            at.entry("earlier.isr"),
        )?;
        let start = start(table, &assignment, at)?;
        let min_insync_replicas = table.min_insync_replicas;
        let partition = |replicas| PartitionSpec {
            replicas,
            start: start.clone(),
            min_insync_replicas,
            unclean_leader_election: table.unclean_leader_election,
        };
        topics.push(TopicSpec {
            name: table.name.clone(),
            partitions: assignment.into_iter().map(partition).collect(),
            timestamps: None,
            storage: Default::default(),
        });
    }
    Ok(topics)
}

/// Returns the replicas of each partition from `replicas`. A single list is rotated by one broker
/// for each further partition.
fn explicit(blueprint: &Blueprint, table: &Topic, at: &Location) -> Result<Vec<Vec<i32>>, Problem> {
    for (ids, at) in at.zip("replicas", &table.replicas) {
        blueprint.check_assignment(ids, at)?;
    }

    let partitions = table.partitions.unwrap_or(table.replicas.len());
    match &table.replicas[..] {
        [ids] => {
            let rotated = |by: usize| {
                let mut replicas = ids.clone();
                replicas.rotate_left(by % ids.len());
                replicas
            };
            Ok((0..partitions).map(rotated).collect())
        }
        lists if lists.len() == partitions => Ok(lists.to_vec()),
        lists => {
            let message = format!("has {} lists for {partitions} partitions", lists.len());
            at.refuse(
                "replicas",
                message,
                "one list for each partition, or one list for all, or no `partitions`",
            )
        }
    }
}

/// Spreads the partitions over the brokers as Kafka does. Without racks, each topic begins with the
/// first broker. `earlier` is the number of partitions of the topics before this one.
fn spread(
    blueprint: &Blueprint,
    earlier: usize,
    partitions: usize,
    factor: usize,
    at: &Location,
) -> Result<Vec<Vec<i32>>, Problem> {
    let mut hosts = blueprint.brokers.clone();
    for table in &blueprint.file.brokers {
        if table.empty == Some(true) {
            hosts.retain(|broker| broker.id != table.id);
        }
    }

    let brokers = hosts.len();
    if factor > brokers && brokers < blueprint.brokers.len() {
        let message = format!("is {factor}, but only {brokers} brokers are not empty");
        return at.refuse(
            "replication.factor",
            message,
            "at most the number of brokers without empty = true",
        );
    } else if factor > brokers {
        let message = format!("is {factor}, but there are {brokers} brokers");
        return at.refuse("replication.factor", message, format!("1 to {brokers}"));
    }

    if let Some(assignment) = placement::by_rack(&hosts, earlier..earlier + partitions, factor) {
        return Ok(assignment);
    }

    let replicas = |partition: usize| {
        let leader = partition % brokers;
        let round = partition / brokers;
        let followers = (0..factor - 1).map(|follower| {
            let distance_from_leader = 1 + (round + follower) % (brokers - 1);
            (leader + distance_from_leader) % brokers
        });
        std::iter::once(leader)
            .chain(followers)
            .map(|index| hosts[index].id)
            .collect()
    };
    Ok((0..partitions).map(replicas).collect())
}

/// Returns the state of the topic's partitions at time 0.
fn start(table: &Topic, assignment: &[Vec<i32>], at: &Location) -> Result<PartitionStart, Problem> {
    let is_elected = table.start == Some(TopicStart::Elected);
    let Some(earlier_key) = at
        .keys()
        .into_iter()
        .find(|key| key.starts_with("earlier."))
    else {
        return Ok(if is_elected {
            PartitionStart::Elected
        } else {
            PartitionStart::Established
        });
    };

    if is_elected && let [replicas] = assignment {
        let epochs = earlier_epochs(table, replicas, at)?;
        return Ok(PartitionStart::ElectedAfter(epochs.into()));
    }
    let accepted = "`start = \"elected\"` and one partition";
    at.refuse(earlier_key, "has no effect here", accepted)
}

/// Reads the `earlier.…` keys: the state that a leader finds when it is elected at time 0.
///
/// A slot is an index into `replicas`; slot 0 is the leader.
fn earlier_epochs(
    table: &Topic,
    replicas: &[i32],
    at: &Location,
) -> Result<EarlierEpochs, Problem> {
    let isr = earlier_isr(table, replicas, at)?;

    // The first list has a value for each replica, and the others have one for each follower.
    let count = replicas.len();
    for (key, length) in [
        ("earlier.log.ends", count),
        ("earlier.fetched.at.log.ends", count - 1),
        ("earlier.caught.up.before", count - 1),
    ] {
        if at.has(key) {
            at.require_length(key, length)?;
        }
    }

    let log_ends = table
        .earlier_log_ends
        .as_deref()
        .unwrap_or(&[0; REPLICAS_MAX]);
    let leader_end = log_ends[LEADER_SLOT];
    if log_ends.iter().any(|&end| end > leader_end) {
        let accepted = "no log end above the first, the leader's";
        return at.refuse(
            "earlier.log.ends",
            "has a replica with more than the leader",
            accepted,
        );
    }

    let lowest = isr
        .iter()
        .map(|slot| log_ends[slot])
        .fold(leader_end, i64::min);
    let high_watermark = table.earlier_high_watermark.unwrap_or(lowest);
    if high_watermark > lowest {
        let message =
            format!("is {high_watermark}, but the log of a member of the ISR ends at {lowest}");
        return at.refuse(
            "earlier.high.watermark",
            message,
            "at most the log end offset of each member of the ISR",
        );
    }

    // The array is indexed by slot, so the leader's element keeps its default.
    let mut followers = [EarlierFollower::default(); REPLICAS_MAX];
    for slot in 1..count {
        followers[slot] = earlier_follower(table, slot - 1, log_ends[slot], at)?;
    }
    Ok(EarlierEpochs {
        isr,
        log_end_offset: leader_end,
        high_watermark,
        followers,
    })
}

/// Returns the slots of the brokers in `earlier.isr`, which must include the leader; by default all slots.
fn earlier_isr(table: &Topic, replicas: &[i32], at: &Location) -> Result<ReplicaSet, Problem> {
    let mut isr = ReplicaSet::EMPTY;
    for id in table.earlier_isr.as_deref().unwrap_or(replicas) {
        let Some(slot) = replicas.iter().position(|replica| replica == id) else {
            return at.refuse(
                "earlier.isr",
                format!("names {id}"),
                "brokers with a replica",
            );
        };
        isr.insert(slot);
    }

    if !isr.contains(LEADER_SLOT) {
        return at.refuse(
            "earlier.isr",
            "does not contain the leader",
            format!("an ISR with the leader, {}", replicas[LEADER_SLOT]),
        );
    }
    Ok(isr)
}

/// Returns the state of one follower at the election. `index` counts only the followers, from 0.
fn earlier_follower(
    table: &Topic,
    index: usize,
    log_end_offset: i64,
    at: &Location,
) -> Result<EarlierFollower, Problem> {
    let Duration(caught_up_before) = table
        .earlier_caught_up_before
        .as_ref()
        .map(|times| times[index])
        .unwrap_or_default();
    if !caught_up_before.as_nanos().is_multiple_of(NANOS_PER_MILLI) {
        return at.refuse(
            "earlier.caught.up.before",
            format!("has {caught_up_before}"),
            "whole milliseconds",
        );
    }

    // The file has -1 for an unknown offset.
    let fetched_at_log_end = table
        .earlier_fetched_at_log_ends
        .as_ref()
        .map(|offsets| offsets[index])
        .filter(|&offset| offset >= 0);
    Ok(EarlierFollower {
        log_end_offset,
        caught_up_before,
        fetched_at_log_end,
    })
}
