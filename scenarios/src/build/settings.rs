//! Applies Kafka's settings from a file to their defaults, for `[settings]` and for the tables of clients.
//!
//! The defaults are a struct whose fields have Kafka's names in serde. [`apply`] converts it to a TOML table,
//! overwrites the keys that the file gives, and converts it back. So a new setting needs no code here.

use isrlab_protocol::Profile;
use isrlab_protocol::profile::MetadataVersion;
use isrlab_sim::spec::ReplicationSettings;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::document::Location;
use crate::file::{ClusterSettings, Settings};
use crate::text::diagnostic::Problem;

/// Replaces the fields of `defaults` that `given` names, and ignores its other keys. `at` is their table.
pub(super) fn apply<T: Serialize + DeserializeOwned>(
    given: &Settings,
    defaults: T,
    at: &Location,
) -> Result<T, Problem> {
    apply_with_prefix("", given, defaults, at)
}

/// Like [`apply`], for a table whose keys have a `prefix` before the names of the fields.
pub(super) fn apply_with_prefix<T: Serialize + DeserializeOwned>(
    prefix: &str,
    given: &Settings,
    defaults: T,
    at: &Location,
) -> Result<T, Problem> {
    if given.0.is_empty() {
        return Ok(defaults);
    }

    let merged = || {
        let Settings(mut all) = Settings::of(&defaults);
        all.extend(given.strip_prefix(prefix).0);
        toml::Value::Table(all)
    };

    // Tracking the path is slow, and only an error needs it.
    let result = T::deserialize(merged()).or_else(|_| serde_path_to_error::deserialize(merged()));
    result.map_err(|error| {
        at.entry(&format!("{prefix}{}", error.path()))
            .invalid(error.inner().message())
    })
}

/// Applies the table to the profile's defaults.
/// `metadata.version` and `eligible.leader.replicas.version` change `profile` itself.
pub(super) fn build(
    given: &Settings,
    at: &Location,
    profile: &mut Profile,
) -> Result<(ReplicationSettings, ClusterSettings), Problem> {
    let settings = apply(given, profile.defaults, at)?;
    let cluster = apply(given, ClusterSettings::default(), at)?;

    if let Some(level) = cluster.metadata_version {
        apply_metadata_version(level, &cluster, at, profile)?;
    }
    if let Some(version) = cluster.eligible_leader_replicas_version {
        let Some(changed) = profile.with_elr(version == 1) else {
            let message = format!(
                "is 1, but {} has no eligible leader replicas",
                profile.name()
            );
            return at.refuse(
                "eligible.leader.replicas.version",
                message,
                "0, or kafka-3.9 and later",
            );
        };
        *profile = changed;
    }

    check_fetch_wait(&settings, at, profile)?;
    Ok((settings, cluster))
}

/// Removes the rules from `profile` that a cluster with this `level` lacks.
fn apply_metadata_version(
    level: MetadataVersion,
    cluster: &ClusterSettings,
    at: &Location,
    profile: &mut Profile,
) -> Result<(), Problem> {
    let key = MetadataVersion::KEY;
    let Some(changed) = profile.with_metadata_version(level) else {
        let message = format!("is {level}, with which {} does not start", profile.name());
        let accepted = "at most the version of the brokers; with Kafka 4, at least 3.3-IV3";
        return at.refuse(key, message, accepted);
    };

    let lacks_elr = level < MetadataVersion::ELR_POSSIBLE && !profile.controller.has_zookeeper();
    if lacks_elr && cluster.eligible_leader_replicas_version == Some(1) {
        let message = format!("is {level}, which has no eligible leader replicas");
        let accepted = "at least 4.0-IV1, or eligible.leader.replicas.version = 0";
        return at.refuse(key, message, accepted);
    }
    *profile = changed;
    Ok(())
}

/// Refuses a `replica.fetch.wait.max.ms` above `replica.lag.time.max.ms`, as a Kafka broker does when it starts.
fn check_fetch_wait(
    settings: &ReplicationSettings,
    at: &Location,
    profile: &Profile,
) -> Result<(), Problem> {
    let wait = settings.replica_fetch_wait_max;
    let lag = settings.replica_lag_time_max;
    if wait <= lag {
        return Ok(());
    }

    let mut keys = at.keys();
    keys.retain(|key| ["replica.fetch.wait.max.ms", "replica.lag.time.max.ms"].contains(key));
    let uses_a_default = keys.len() < 2;
    let under = if uses_a_default {
        format!(" under {}", profile.name())
    } else {
        String::new()
    };
    let message = format!(
        "makes replica.fetch.wait.max.ms ({wait}) longer than replica.lag.time.max.ms ({lag}){under}"
    );

    // Report the key that was set last, so that a `--set` is blamed rather than the file.
    let key = keys.pop().unwrap_or_default();
    at.refuse(
        key,
        message,
        "a wait of at most replica.lag.time.max.ms; Kafka refuses to start with more",
    )
}
