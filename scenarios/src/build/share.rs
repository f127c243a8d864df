//! The rules and settings of share groups under a profile.
//!
//! A setting can come from four places. From the highest precedence to the lowest, they are
//! `share.*` in `[[share-group]]`, `group.share.*` in `[[share-group]]`, `share.*` in `[settings]`,
//! and `group.share.*` in `[settings]`.

use std::ops::RangeInclusive;

use isrlab_protocol::Profile;
use isrlab_protocol::client::OffsetReset;
use isrlab_protocol::share::{ShareRules, ShareSettings};
use isrlab_sim::spec::{ClusterSpec, ShareGroupSpec};

use super::{Blueprint, set, settings};
use crate::document::Location;
use crate::file::{GroupSettings, Millis, ScenarioFile, Settings, ShareDefect, ShareGroup};
use crate::kafka::versions::versions_with;
use crate::text::diagnostic::Problem;

/// The settings that have a range, without their prefix.
const LIMITS: [&str; 3] = [
    "delivery.count.limit",
    "partition.max.record.locks",
    "record.lock.duration.ms",
];

/// The values of [`LIMITS`] that Kafka accepts with the prefix `group.share`, in the same order.
const BROKER_RANGES: [RangeInclusive<u64>; 3] = [2..=10, 100..=10_000, 1_000..=3_600_000];
/// The values that Kafka accepts with the prefix `share`. A group's own delivery limit may be higher than the broker's.
const GROUP_RANGES: [RangeInclusive<u64>; 3] = [2..=25, 100..=10_000, 1_000..=3_600_000];

/// Sets the rules and settings of each share group in `spec`. `broker` is the table `[settings]`.
pub(super) fn apply_settings(
    blueprint: &Blueprint,
    broker: &Settings,
    spec: &mut ClusterSpec,
) -> Result<(), Problem> {
    let profile = &spec.profile;
    let broker_at = blueprint.root.entry("settings");
    let broker_keys: Vec<_> = broker.names().collect();
    if spec.lag.share_groups.is_empty() {
        // The values must be valid although no group uses them.
        apply(broker, &mut ShareGroupSpec::default(), broker_at)?;
        return check_keys(&broker_keys, broker_at, profile);
    }

    let tables = blueprint
        .root
        .zip("share-group", &blueprint.file.share_groups);
    for ((table, at), group) in tables.zip(&mut spec.lag.share_groups) {
        let rules = profile.share.ok_or_else(|| {
            let accepted = versions_with(|version| version.share.is_some()).unwrap_or_default();
            at.problem(format!("{} has no share groups", profile.name()))
                .accepted(accepted)
        })?;
        check_keys(&at.keys(), at, profile)?;
        check_keys(&broker_keys, broker_at, profile)?;

        set_defaults(group, rules, table);
        apply(broker, group, broker_at)?;
        apply(&table.settings, group, at)?;
        group.client.consumer = settings::apply(&table.settings, group.client.consumer, at)?;
        check_bounds(&group.settings, &table.name, broker, broker_at)?;
    }
    Ok(())
}

/// Whether `key` is a setting of share groups that `rules` lack.
pub(super) fn lacks_key(rules: Option<ShareRules>, key: &str) -> bool {
    (key.starts_with("share.") || key.starts_with("group.share."))
        && !rules.is_some_and(|rules| rules.has_setting(key))
}

/// Refuses the settings of share groups among `keys` that the profile lacks.
fn check_keys(keys: &[&str], at: &Location, profile: &Profile) -> Result<(), Problem> {
    let Some(key) = keys.iter().find(|key| lacks_key(profile.share, key)) else {
        return Ok(());
    };
    let versions = versions_with(|version| !lacks_key(version.share, key)).unwrap_or_default();
    at.refuse(
        key,
        format!("is not a setting of {}", profile.name()),
        versions,
    )
}

/// Gives the group the profile's settings, and applies the keys `start` and `defect`.
fn set_defaults(group: &mut ShareGroupSpec, rules: ShareRules, table: &ShareGroup) {
    group.settings = rules.settings();
    // A group with a `start` is new, and by default begins at the log end. Other groups begin at offset 0.
    group.offset_reset = table.start.map(|_| OffsetReset::Latest);
    if let Some(defect) = table.defect {
        let defects = &mut group.settings.defects;
        defects.start_offset_moves_back = defect == ShareDefect::StartOffsetMovesBack;
        defects.loses_acquired_at_failover = defect == ShareDefect::LosesAcquired;
    }
}

/// Applies the keys of one table: first `group.share.*`, and then `share.*`.
pub(super) fn apply(
    given: &Settings,
    group: &mut ShareGroupSpec,
    at: &Location,
) -> Result<(), Problem> {
    if !given.names().any(|name| name.contains("share.")) {
        return Ok(());
    }

    let settings = &mut group.settings;
    *settings = settings::apply(given, *settings, at)?;

    let of_group = settings::apply(given, GroupSettings::default(), at)?;
    set(
        &mut settings.delivery_count_limit,
        of_group.delivery_count_limit,
    );
    set(&mut settings.max_record_locks, of_group.max_record_locks);
    set(
        &mut settings.record_lock_duration_ms,
        of_group.record_lock_duration_ms,
    );
    set(&mut group.offset_reset, of_group.offset_reset);
    Ok(())
}

/// Returns a count, or a duration in milliseconds.
fn number(settings: &Settings, name: &str) -> Option<u64> {
    // `Millis` reads both a plain integer and a text such as "30s".
    settings.get::<Millis>(name).map(|number| number.0)
}

/// Returns a note for each setting that Kafka refuses, whatever its other settings are
/// (`ShareGroupConfig`, 4.0 to 4.3).
pub(crate) fn range_notes(file: &ScenarioFile) -> Vec<String> {
    let mut notes = Vec::new();
    let groups = file.share_groups.iter().map(|table| &table.settings);
    for table in file.settings.iter().chain(groups) {
        for (prefix, ranges) in [("group.share", BROKER_RANGES), ("share", GROUP_RANGES)] {
            for (name, range) in LIMITS.into_iter().zip(ranges) {
                let key = format!("{prefix}.{name}");
                if let Some(value) = number(table, &key)
                    && !range.contains(&value)
                {
                    let (min, max) = range.into_inner();
                    notes.push(format!(
                        "{key} is {value}; a real broker accepts only {min} to {max}"
                    ));
                }
            }
        }
    }
    notes
}

/// Checks the settings of the group `name` against `group.share.min.*` and `group.share.max.*`.
fn check_bounds(
    settings: &ShareSettings,
    name: &str,
    broker: &Settings,
    at: &Location,
) -> Result<(), Problem> {
    let settings = Settings::of(settings);
    for setting in LIMITS {
        let value = number(&settings, &format!("group.share.{setting}")).expect("it is a field");
        let message = |bound: u64| format!("is {bound}, but share group \"{name}\" has {value}");

        let min_key = format!("group.share.min.{setting}");
        if let Some(min) = number(broker, &min_key)
            && value < min
        {
            return at.refuse(&min_key, message(min), format!("at most {value}"));
        }

        let max_key = format!("group.share.max.{setting}");
        if let Some(max) = number(broker, &max_key)
            && value > max
        {
            return at.refuse(&max_key, message(max), format!("at least {value}"));
        }
    }
    Ok(())
}
