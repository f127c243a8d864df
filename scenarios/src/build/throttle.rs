//! Replication throttles (KIP-73): the replicas that they apply to.

use isrlab_sim::protocol::Profile;
use isrlab_sim::spec::{BrokerFault, ClusterSpec, Effect, ThrottleSide, ThrottledReplica};

use super::Blueprint;
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{Settings, Topic};
use crate::suggest::excerpt;

/// Whether a key is a setting of replication throttles, and the profile has none.
pub(super) fn lacks_key(profile: &Profile, key: &str) -> bool {
    profile.throttle.is_none()
        && (key.contains(".replication.throttled.") || key.starts_with("replication.quota."))
}

/// Refuses the keys of throttles if the profile has none.
fn check_keys(root: &Location, settings: &Settings, profile: &Profile) -> Result<(), Problem> {
    let tables = ["topic", "fault"]
        .into_iter()
        .flat_map(|name| &root.entry(name).elements);
    let keys = tables.flat_map(|at| at.keys().into_iter().map(move |key| (at, key)));
    let mut keys = keys.chain(settings.names().map(|key| (root.entry("settings"), key)));
    keys.find(|(_, key)| lacks_key(profile, key))
        .map_or(Ok(()), |(at, key)| {
            let message = format!(
                "is given, but {} has no replication throttles",
                profile.name()
            );
            at.refuse(key, message, "kafka-0.10.1 and later")
        })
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
        let names_replicas = topics.iter().any(|it| replica_list(it, side).is_some());
        let default = (has_rate(spec, side) && !names_replicas).then_some("*");
        for (topic, (table, at)) in blueprint.root.zip("topic", topics).enumerate() {
            let replica = |partition| ThrottledReplica {
                side,
                topic,
                partition,
            };
            match replica_list(table, side).or(default).map(str::trim) {
                None | Some("") => {}
                Some("*") => spec
                    .brokers
                    .iter_mut()
                    .for_each(|broker| broker.throttled_replicas.push(replica(None))),
                Some(list) => {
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

fn replica_list(topic: &Topic, side: ThrottleSide) -> Option<&str> {
    match side {
        ThrottleSide::Leader => topic.leader_throttled_replicas.as_deref(),
        ThrottleSide::Follower => topic.follower_throttled_replicas.as_deref(),
    }
}

/// Whether any broker has a rate for this side at some time of the run.
fn has_rate(spec: &ClusterSpec, side: ThrottleSide) -> bool {
    let mut changes = spec.faults.iter().flat_map(|fault| match &fault.effect {
        Effect::Brokers(_, BrokerFault::Throttle(rates)) => &rates[..],
        _ => &[],
    });
    spec.replication.throttled_rate(side).is_some()
        || changes.any(|&(changed, rate)| changed == side && rate.is_some())
}

/// Parses `PARTITION:BROKER`.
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
        .and_then(|(partition, broker)| partition.parse().ok().zip(broker.parse().ok()));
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
