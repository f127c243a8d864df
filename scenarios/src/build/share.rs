//! The rules and settings of share groups under a profile.
//!
//! A setting can come from four places. From the highest precedence to the lowest, they are
//! `share.*` in `[[share-group]]`, `group.share.*` in `[[share-group]]`, `share.*` in `[settings]`,
//! and `group.share.*` in `[settings]`.

use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::client::OffsetReset;
use isrlab_sim::protocol::share::{ShareRules, ShareSettings};
use isrlab_sim::spec::{ClusterSpec, ShareGroupSpec};

use super::{Blueprint, set, settings};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{GroupSettings, Millis, ScenarioFile, Settings, ShareDefect, ShareGroup};
use crate::versions::versions_with;

/// The settings that have a range, without their prefix.
const LIMITS: [&str; 3] = [
    "delivery.count.limit",
    "partition.max.record.locks",
    "record.lock.duration.ms",
];

/// Sets the rules and settings of each share group in `spec`. `broker` is the table `[settings]`.
pub(super) fn apply_settings(
    blueprint: &Blueprint,
    broker: &Settings,
    spec: &mut ClusterSpec,
) -> Result<(), Problem> {
    let profile = &spec.profile;
    let broker_at = blueprint.root.entry("settings");
    let broker_keys = Vec::from_iter(broker.names());
    if spec.lag.share_groups.is_empty() {
        // Only checks the values.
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

fn set_defaults(group: &mut ShareGroupSpec, rules: ShareRules, table: &ShareGroup) {
    group.settings = rules.settings();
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
    let own = settings::apply(given, GroupSettings::default(), at)?;
    set(&mut settings.delivery_count_limit, own.delivery_count_limit);
    set(&mut settings.max_record_locks, own.max_record_locks);
    set(
        &mut settings.record_lock_duration_ms,
        own.record_lock_duration_ms,
    );
    set(&mut group.offset_reset, own.offset_reset);
    Ok(())
}

/// Returns a count, or a duration in milliseconds.
fn number(settings: &Settings, name: &str) -> Option<u64> {
    settings.get::<Millis>(name).map(|number| number.0)
}

/// Returns a note for each setting that Kafka refuses, whatever its other settings are
/// (`ShareGroupConfig`, 4.0 to 4.3).
pub(crate) fn range_notes(file: &ScenarioFile) -> Vec<String> {
    let mut notes = Vec::new();
    let groups = file.share_groups.iter().map(|table| &table.settings);
    for table in file.settings.iter().chain(groups) {
        // A group's own delivery limit may be higher than the broker's.
        for (prefix, limit_max) in [("group.share", 10), ("share", 25)] {
            let ranges = [(2, limit_max), (100, 10_000), (1_000, 3_600_000)];
            for (name, (min, max)) in LIMITS.into_iter().zip(ranges) {
                let key = format!("{prefix}.{name}");
                let value = number(table, &key).filter(|value| !(min..=max).contains(value));
                notes.extend(value.map(|value| {
                    format!("{key} is {value}; a real broker accepts only {min} to {max}")
                }));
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
        let [min, max] =
            ["min", "max"].map(|end| number(broker, &format!("group.share.{end}.{setting}")));
        let (key, bound, accepted) = match (min, max) {
            (Some(min), _) if value < min => ("min", min, "at most"),
            (_, Some(max)) if value > max => ("max", max, "at least"),
            _ => continue,
        };
        return at.refuse(
            &format!("group.share.{key}.{setting}"),
            format!("is {bound}, but share group \"{name}\" has {value}"),
            format!("{accepted} {value}"),
        );
    }
    Ok(())
}
