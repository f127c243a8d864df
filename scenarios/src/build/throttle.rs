//! Decides which replicas the replication throttles (KIP-73) apply to.
//!
//! A throttle has two *sides*: the leader that sends, and the follower that fetches. For each side, a topic
//! lists its throttled replicas as `"*"` for all, `""` for none, or pairs of a partition and a broker such as
//! `"0:1,1:2"`. If a side has a rate and no topic has a list for it, all replicas are throttled.

use isrlab_protocol::Profile;
use isrlab_sim::spec::{ClusterSpec, ThrottleSide, ThrottledReplica};

use super::Blueprint;
use crate::document::Location;
use crate::file::{Settings, Topic};
use crate::text::diagnostic::Problem;
use crate::text::suggest::excerpt;

/// Whether a key is a setting of replication throttles, and the profile has none.
pub(super) fn lacks_key(profile: &Profile, key: &str) -> bool {
    profile.throttle.is_none()
        && (key.contains(".replication.throttled.") || key.starts_with("replication.quota."))
}

/// Refuses the keys of throttles if the profile has none.
fn check_keys(root: &Location, settings: &Settings, profile: &Profile) -> Result<(), Problem> {
    let check = |at: &Location, key: &str| -> Result<(), Problem> {
        if !lacks_key(profile, key) {
            return Ok(());
        }
        let message = format!(
            "is given, but {} has no replication throttles",
            profile.name()
        );
        at.refuse(key, message, "kafka-0.10.1 and later")
    };

    for section in ["topic", "fault"] {
        for at in &root.entry(section).elements {
            for key in at.keys() {
                check(at, key)?;
            }
        }
    }
    for key in settings.names() {
        check(root.entry("settings"), key)?;
    }
    Ok(())
}

/// Sets the throttled replicas of each broker.
pub(super) fn apply(
    blueprint: &Blueprint,
    settings: &Settings,
    spec: &mut ClusterSpec,
) -> Result<(), Problem> {
    if spec.profile.throttle.is_none() {
        check_keys(&blueprint.root, settings, &spec.profile)?;
    }

    for side in ThrottleSide::ALL {
        let key = format!("{side}.replication.throttled.replicas");
        let topics = &blueprint.file.topics;
        let names_replicas = topics
            .iter()
            .any(|topic| replica_list(topic, side).is_some());
        let throttles_all = spec.has_throttle_rate(side) && !names_replicas;
        let default_list = if throttles_all { "*" } else { "" };

        for (topic, (table, at)) in blueprint.root.zip("topic", topics).enumerate() {
            let replica = |partition| ThrottledReplica {
                side,
                topic,
                partition,
            };
            match replica_list(table, side).unwrap_or(default_list).trim() {
                "" => {}
                "*" => {
                    for broker in &mut spec.brokers {
                        broker.throttled_replicas.push(replica(None));
                    }
                }
                list => {
                    for entry in list.split(',') {
                        let (partition, id) = parse_replica(blueprint, topic, entry, at, &key)?;
                        let broker = spec.brokers.iter_mut().find(|broker| broker.id == id);
                        let broker = broker.expect("the id was checked");
                        broker.throttled_replicas.push(replica(Some(partition)));
                    }
                }
            }
        }
    }
    Ok(())
}

/// Returns the topic's list of throttled replicas for one side, as the file has it.
fn replica_list(topic: &Topic, side: ThrottleSide) -> Option<&str> {
    match side {
        ThrottleSide::Leader => topic.leader_throttled_replicas.as_deref(),
        ThrottleSide::Follower => topic.follower_throttled_replicas.as_deref(),
    }
}

/// Parses `PARTITION:BROKER` into a partition's number and a broker's id, and checks that both exist.
fn parse_replica(
    blueprint: &Blueprint,
    topic: usize,
    entry: &str,
    at: &Location,
    key: &str,
) -> Result<(usize, i32), Problem> {
    let numbers = entry
        .trim()
        .split_once(':')
        .and_then(|(partition, broker)| Some((partition.parse().ok()?, broker.parse().ok()?)));
    let Some((partition, broker)) = numbers else {
        return at.refuse(
            key,
            format!("has the entry \"{}\"", excerpt(entry)),
            "\"*\", \"\", or pairs of a partition and a broker such as \"0:1,1:2\"",
        );
    };

    let count = blueprint.topics[topic].partitions.len();
    if partition >= count {
        let accepted = format!("partitions from 0 to {}", count - 1);
        return at.refuse(key, format!("names partition {partition}"), accepted);
    }
    blueprint.check_brokers(&[broker], at.entry(key))?;
    Ok((partition, broker))
}
