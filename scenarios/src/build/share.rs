//! The rules and settings of share groups under a profile.
//!
//! A setting can come from four places. From the highest precedence to the lowest, they are
//! `share.*` in `[[share-group]]`, `group.share.*` in `[[share-group]]`, `share.*` in `[settings]`,
//! and `group.share.*` in `[settings]`.

use isrlab_sim::cluster::spec::{ClusterSpec, ShareGroupSpec};
use isrlab_sim::protocol::profile::OffsetReset;
use isrlab_sim::protocol::share::{ShareRules, ShareSettings};
use isrlab_sim::protocol::{Profile, TimeMs};

use super::{Blueprint, set, settings};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{Millis, ScenarioFile, Settings, ShareDefect, ShareGroup};
use crate::versions::versions_with;

/// Sets the rules and settings of each share group in `spec`. `broker` is the table `[settings]`.
pub(super) fn apply_settings(
    blueprint: &Blueprint,
    broker: &Settings,
    spec: &mut ClusterSpec,
) -> Result<(), Problem> {
    let (profile, broker_at) = (&spec.profile, blueprint.root.entry("settings"));
    let broker_keys = settings::keys_under(blueprint, profile);
    if spec.lag.share_groups.is_empty() {
        return check_keys(&broker_keys, broker_at, profile.share, profile);
    }
    let tables = blueprint
        .root
        .zip("share-group", &blueprint.file.share_groups);
    for ((table, at), group) in tables.zip(&mut spec.lag.share_groups) {
        let rules = rules_of(table, at, profile)?;
        check_keys(&at.keys(), at, Some(rules), profile)?;
        check_keys(&broker_keys, broker_at, Some(rules), profile)?;
        configure(group, rules, table, broker);
        check_bounds(&group.settings, &table.name, broker, broker_at)?;
    }
    Ok(())
}

/// Returns the rules that the table selects, or else those of the profile. Fails if neither has
/// any.
fn rules_of(table: &ShareGroup, at: &Location, profile: &Profile) -> Result<ShareRules, Problem> {
    let selected = table.rules.and_then(|rules| rules.0);
    selected.or(profile.share).ok_or_else(|| {
        let accepted = format!(
            "{}, or `rules = \"2024\"` in this table",
            versions_with(|version| version.share.is_some()).unwrap_or_default()
        );
        at.problem(format!("{} has no share groups", profile.name()))
            .accepted(accepted)
    })
}

/// Whether `key` is a setting of share groups that `rules` lack.
pub(super) fn lacks_key(rules: Option<ShareRules>, key: &str) -> bool {
    (key.starts_with("share.") || key.starts_with("group.share."))
        && !rules.is_some_and(|rules| rules.has_setting(key))
}

/// Refuses the settings of share groups among `keys` that `rules` lack.
fn check_keys(
    keys: &[&str],
    at: &Location,
    rules: Option<ShareRules>,
    profile: &Profile,
) -> Result<(), Problem> {
    let Some(key) = keys.iter().find(|key| lacks_key(rules, key)) else {
        return Ok(());
    };
    let versions =
        versions_with(|version| version.share.is_some_and(|rules| rules.has_setting(key)))
            .unwrap_or_default();
    if rules == profile.share {
        at.refuse(
            key,
            format!("is not a setting of {}", profile.name()),
            versions,
        )
    } else {
        let accepted = format!("`rules = \"profile\"` under {versions}");
        at.refuse(key, "is not a setting of the rules \"2024\"", accepted)
    }
}

/// Sets the group's settings: the defaults of `rules`, overridden by `broker` and then by `table`.
fn configure(group: &mut ShareGroupSpec, rules: ShareRules, table: &ShareGroup, broker: &Settings) {
    let mut settings = rules.settings();
    // The two tables have the same keys.
    macro_rules! apply {
        ($table:ident) => {
            let limit = $table.group_delivery_count_limit;
            set(
                &mut settings.delivery_count_limit,
                limit.or($table.delivery_count_limit),
            );
            let locks = $table.group_max_record_locks;
            set(
                &mut settings.max_record_locks,
                locks.or($table.max_record_locks),
            );
            let duration = $table.group_record_lock_duration_ms;
            let duration = duration.or($table.record_lock_duration_ms);
            set(
                &mut settings.record_lock_duration_ms,
                duration.map(millis).map(TimeMs),
            );
            set(
                &mut settings.acquire_mode,
                $table.share_acquire_mode.map(|mode| mode.0),
            );
        };
    }
    apply!(broker);
    apply!(table);
    if let Some(defect) = table.defect {
        settings.defects.start_offset_moves_back = defect == ShareDefect::StartOffsetMovesBack;
        settings.defects.loses_acquired_at_failover = defect == ShareDefect::LosesAcquired;
    }
    group.settings = settings;
    let reset = table
        .share_auto_offset_reset
        .or(broker.share_auto_offset_reset);
    group.offset_reset = reset
        .map(|reset| reset.0)
        .or(table.start.map(|_| OffsetReset::Latest));
}

fn millis(duration: Millis) -> i64 {
    duration.0 as i64
}

/// Returns a note for each setting that Kafka refuses, whatever its other settings are
/// (`ShareGroupConfig`, 4.0 to 4.3).
pub(crate) fn range_notes(file: &ScenarioFile) -> Vec<String> {
    let mut notes = Vec::new();
    macro_rules! check {
        ($table:ident) => {
            let (limit, locks, duration) = (
                [$table.delivery_count_limit, $table.group_delivery_count_limit],
                [$table.max_record_locks, $table.group_max_record_locks],
                [$table.record_lock_duration_ms, $table.group_record_lock_duration_ms],
            );
            for (index, prefix) in ["group.share", "share"].into_iter().enumerate() {
                // A group's own delivery limit may be higher than the broker's.
                let limit_max = [10, 25][index];
                for (key, value, min, max) in [
                    ("delivery.count.limit", limit[index].map(i64::from), 2, limit_max),
                    ("partition.max.record.locks", locks[index].map(i64::from), 100, 10_000),
                    ("record.lock.duration.ms", duration[index].map(millis), 1_000, 3_600_000),
                ] {
                    notes.extend(value.filter(|value| !(min..=max).contains(value)).map(|value| {
                        format!("{prefix}.{key} is {value}; a real broker accepts only {min} to {max}")
                    }));
                }
            }
        };
    }
    if let Some(broker) = &file.settings {
        check!(broker);
    }
    for table in &file.share_groups {
        check!(table);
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
    let bounded = [
        (
            "delivery.count.limit",
            i64::from(settings.delivery_count_limit),
            broker.share_min_delivery_count_limit.map(i64::from),
            broker.share_max_delivery_count_limit.map(i64::from),
        ),
        (
            "partition.max.record.locks",
            i64::from(settings.max_record_locks),
            broker.share_min_record_locks.map(i64::from),
            broker.share_max_record_locks.map(i64::from),
        ),
        (
            "record.lock.duration.ms",
            settings.record_lock_duration_ms.as_millis(),
            broker.share_min_record_lock_duration_ms.map(millis),
            broker.share_max_record_lock_duration_ms.map(millis),
        ),
    ];
    for (setting, value, min, max) in bounded {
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
