//! Replication throttles (KIP-73): their rates, and the replicas that they apply to.

use isrlab_sim::cluster::spec::{ClusterSpec, FaultKind, ThrottleSide, ThrottledReplica};
use isrlab_sim::protocol::Profile;

use super::{Blueprint, set};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{Settings, Topic};
use crate::suggest::excerpt;

/// Whether a key is a setting of replication throttles, and the profile has none.
pub(super) fn lacks_key(profile: &Profile, key: &str) -> bool {
    profile.throttle.is_none() && is_key(key)
}

fn is_key(key: &str) -> bool {
    key.contains(".replication.throttled.") || key.starts_with("replication.quota.")
}

/// Whether the scenario itself has a key of replication throttles.
pub(super) fn has_key(blueprint: &Blueprint) -> bool {
    first_key(blueprint).is_some()
}

/// Returns the first such key, and its table. Settings from `server.properties` do not count,
/// because a broker ignores those that it does not know.
fn first_key(blueprint: &Blueprint) -> Option<(&Location, &str)> {
    let (file, root) = (&blueprint.file, &blueprint.root);
    let topics = root.zip("topic", &file.topics).map(|(_, at)| at);
    let faults = root.zip("fault", &file.faults).map(|(_, at)| at);
    let tables = topics.chain(faults);
    let mut keys = tables.flat_map(|at| at.keys().into_iter().map(move |key| (at, key)));
    keys.find(|(_, key)| is_key(key)).or_else(|| {
        let at = root.entry("settings");
        let is_own = |key: &str| blueprint.properties.iter().all(|name| name != key);
        Some((
            at,
            at.keys()
                .into_iter()
                .find(|key| is_key(key) && is_own(key))?,
        ))
    })
}

/// Sets the rates and windows of `spec`, and the throttled replicas of its brokers.
pub(super) fn apply(
    blueprint: &Blueprint,
    settings: &Settings,
    spec: &mut ClusterSpec,
) -> Result<(), Problem> {
    if let (None, Some((at, key))) = (spec.profile.throttle, first_key(blueprint)) {
        let message = format!(
            "is given, but {} has no replication throttles",
            spec.profile.name()
        );
        return at.refuse(key, message, "kafka-0.10.1 and later");
    }
    let replication = &mut spec.replication;
    replication.leader_throttled_rate = settings.leader_throttled_rate.and_then(|rate| rate.0);
    replication.follower_throttled_rate = settings.follower_throttled_rate.and_then(|rate| rate.0);
    let windows = &mut replication.quota_windows;
    set(&mut windows.count, settings.quota_window_num);
    set(
        &mut windows.size_seconds,
        settings.quota_window_size_seconds,
    );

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
                Some("*") => (spec.brokers.iter_mut())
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
    let mut changes = spec.faults.iter().flat_map(|fault| match &fault.kind {
        FaultKind::ThrottleChange { rates, .. } => &rates[..],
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
    let numbers = (entry.trim().split_once(':'))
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
