//! The `[settings]` table.

use isrlab_sim::cluster::spec::ReplicationSettings;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::{IsrProfile, Profile};

use super::{Blueprint, set, share, throttle, timestamps};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::Settings;

/// Returns false for a broker setting that the profile ignores, and true for all other keys.
pub fn has_effect(key: &str, profile: &Profile) -> bool {
    match key.strip_prefix("settings.").unwrap_or(key) {
        "replica.lag.max.messages" => {
            profile.isr_profile == IsrProfile::MaxMessages || profile.custom.is_some()
        }
        "broker.heartbeat.interval.ms" | "broker.session.timeout.ms" => {
            !profile.controller.has_zookeeper()
        }
        "zookeeper.session.timeout.ms" => profile.controller.has_zookeeper(),
        _ => true,
    }
}

/// Whether the brokers of a profile know a key of `[settings]`. Others are an error in a scenario.
pub(crate) fn has_setting(name: &str, profile: &Profile) -> bool {
    !timestamps::lacks_broker_key(profile, name)
        && !share::lacks_key(profile.share, name)
        && !throttle::lacks_key(profile, name)
        && (name != "eligible.leader.replicas.version" || profile.with_elr(true).is_some())
}

/// Returns the keys of `[settings]`, without those from `server.properties` that the profile lacks.
pub(super) fn keys_under<'a>(blueprint: &'a Blueprint, profile: &Profile) -> Vec<&'a str> {
    let mut keys = blueprint.root.entry("settings").keys();
    keys.retain(|key| {
        has_setting(key, profile) || !blueprint.properties.iter().any(|name| name == key)
    });
    keys
}

/// Returns `[settings]` with only the [`keys_under`] the profile.
pub(super) fn under(blueprint: &Blueprint, profile: &Profile) -> Settings {
    let settings = blueprint.file.settings.clone().unwrap_or_default();
    if blueprint.properties.is_empty() {
        return settings;
    }
    let keys = keys_under(blueprint, profile);
    let mut table = toml::Table::try_from(settings).expect("settings are a table");
    table.retain(|key, _| keys.contains(&key));
    table.try_into().expect("each key is optional")
}

/// Applies the table to the profile's defaults.
/// `eligible.leader.replicas.version` changes `profile` itself.
pub(super) fn build(
    table: &Settings,
    at: &Location,
    profile: &mut Profile,
) -> Result<ReplicationSettings, Problem> {
    let mut settings = ReplicationSettings::of_profile(profile);
    set(
        &mut settings.replica_lag_time_max,
        table.replica_lag_time_max_ms,
    );
    set(
        &mut settings.replica_lag_max_messages,
        table.replica_lag_max_messages,
    );
    set(
        &mut settings.replica_fetch_wait_max,
        table.replica_fetch_wait_max_ms,
    );
    set(
        &mut settings.replica_fetch_min_bytes,
        table.replica_fetch_min_bytes,
    );
    set(
        &mut settings.replica_fetch_max_bytes,
        table.replica_fetch_max_bytes,
    );
    set(
        &mut settings.replica_fetch_response_max_bytes,
        table.replica_fetch_response_max_bytes,
    );
    set(
        &mut settings.replica_fetch_backoff,
        table.replica_fetch_backoff_ms,
    );
    set(
        &mut settings.socket_send_buffer,
        table.socket_send_buffer_bytes,
    );
    set(
        &mut settings.socket_receive_buffer,
        table.socket_receive_buffer_bytes,
    );
    set(
        &mut settings.replica_socket_receive_buffer,
        table.replica_socket_receive_buffer_bytes,
    );
    set(&mut settings.request_timeout, table.request_timeout_ms);
    set(
        &mut settings.num_replica_fetchers,
        table.num_replica_fetchers,
    );
    set(&mut settings.min_insync_replicas, table.min_insync_replicas);
    set(
        &mut settings.high_watermark_checkpoint_interval,
        table.replica_high_watermark_checkpoint_interval_ms,
    );
    set(
        &mut settings.unclean_leader_election,
        table.unclean_leader_election_enable,
    );
    set(
        &mut settings.broker_heartbeat_interval,
        table.broker_heartbeat_interval_ms,
    );
    set(
        &mut settings.broker_session_timeout,
        table.broker_session_timeout_ms,
    );
    set(
        &mut settings.zookeeper_session_timeout,
        table.zookeeper_session_timeout_ms,
    );
    set(
        &mut settings.fetch_partition_time,
        table.fetch_partition_time,
    );
    settings.isr_check_period = table.isr_check_period.map(Into::into);

    let default = settings.leader_imbalance_check_interval;
    let interval = table
        .leader_imbalance_check_interval_seconds
        .map(|seconds| SimDuration::from_secs(seconds.into()));
    let rebalances = table
        .auto_leader_rebalance_enable
        .unwrap_or(default.is_some());
    settings.leader_imbalance_check_interval =
        rebalances.then(|| interval.or(default).unwrap_or(SimDuration::from_secs(300)));

    if let Some(version) = table.eligible_leader_replicas_version {
        let Some(changed) = profile.with_elr(version == 1) else {
            let message = format!("is 1, but {} has no eligible leader replicas", profile.name);
            return at.refuse(
                "eligible.leader.replicas.version",
                message,
                "0, or kafka-3.9 and later",
            );
        };
        *profile = changed;
    }

    let (wait, lag) = (
        settings.replica_fetch_wait_max,
        settings.replica_lag_time_max,
    );
    if wait > lag {
        let mut keys = at.keys();
        keys.retain(|key| ["replica.fetch.wait.max.ms", "replica.lag.time.max.ms"].contains(key));
        let under = if keys.len() < 2 {
            format!(" under {}", profile.name)
        } else {
            String::new()
        };
        let message = format!(
            "makes replica.fetch.wait.max.ms ({wait}) longer than replica.lag.time.max.ms ({lag}){under}"
        );
        // Report the key that was set last, so that a `--set` is blamed rather than the file.
        let key = keys.pop().unwrap_or_default();
        return at.refuse(
            key,
            message,
            "a wait of at most the lag time; Kafka refuses to start with more",
        );
    }
    Ok(settings)
}
