//! Builds the timestamp policy of each topic from the profile, `[settings]` and `[[topic]]`.
//!
//! A *policy* says which timestamps a leader accepts or overwrites. It combines the settings with the *rules* of
//! a Kafka version, which also decide which settings exist. Topics get a policy only if timestamps can matter
//! in the scenario.

use isrlab_protocol::timestamp::{TimestampConfig, TimestampKey, TimestampPolicy, TimestampRules};
use isrlab_protocol::{Profile, TimeMs};
use isrlab_sim::spec::clock::ClockSpec;
use isrlab_sim::spec::{SETTLING_MAX, TopicSpec};
use isrlab_sim::summary::metric::{Component, Metric};
use itertools::Itertools;

use super::Blueprint;
use super::storage::retention;
use crate::document::Location;
use crate::document::expression::words;
use crate::file::{ClusterSettings, Millis, Settings, Topic};
use crate::kafka::versions::versions_with;
use crate::text::diagnostic::Problem;

/// A broker setting has the name of the topic's setting with this prefix.
const BROKER_PREFIX: &str = "log.";

/// Whether the file has a key about timestamps, a clock or a unit. Without any, no version rejects
/// or changes a timestamp, so the run skips that work.
fn are_configured(blueprint: &Blueprint, settings: &Settings) -> bool {
    let file = &blueprint.file;
    let unset = TimestampConfig::default();
    let in_settings = settings
        .names()
        .any(|name| name.starts_with("log.message.timestamp."));
    let in_topics = file
        .topics
        .iter()
        .any(|table| table.timestamp_rules.is_some() || topic_config(table) != unset);
    let in_brokers = blueprint
        .brokers
        .iter()
        .any(|broker| broker.clock != ClockSpec::default());
    let in_producers = file.producers.iter().any(|table| {
        table.timestamp_unit.is_some()
            || table.clock_offset.is_some()
            || table.clock_drift_ppm.is_some()
    });

    in_settings || in_topics || in_brokers || in_producers
}

/// Whether an expectation reads a metric that only a run with timestamps has.
fn are_measured(Blueprint { file, .. }: &Blueprint) -> bool {
    let conditions = file
        .expectations
        .iter()
        .flat_map(|table| table.holds.iter().chain(&table.given));
    let names = conditions.flat_map(|condition| words(condition));
    names
        .filter_map(Metric::find)
        .any(|metric| metric.needs == Component::Timestamps)
}

/// Whether retention may delete mirrored records, which keep the timestamps of their source.
fn can_copies_expire(Blueprint { file, .. }: &Blueprint, cluster: &ClusterSettings) -> bool {
    let mut limits = file
        .topics
        .iter()
        .filter_map(|topic| retention(topic, cluster));
    let oldest = limits.clone().map(|limit| limit.stored_age).max();
    // The oldest stored record ages during the load, and while the run settles after it.
    let age_max = oldest.unwrap_or_default() + (file.duration.0 + SETTLING_MAX).into();
    !file.mirrors.is_empty() && limits.any(|limit| limit.time < age_max)
}

/// Returns the topics with their timestamp policies under a profile.
pub(super) fn topics_under(
    blueprint: &Blueprint,
    settings: &Settings,
    cluster: &ClusterSettings,
    profile: &Profile,
) -> Result<Vec<TopicSpec>, Problem> {
    let mut topics = blueprint.topics.clone();
    let timestamps_matter = are_configured(blueprint, settings)
        || are_measured(blueprint)
        || can_copies_expire(blueprint, cluster);
    if !timestamps_matter {
        return Ok(topics);
    }

    let Blueprint { file, root, .. } = blueprint;
    let broker_defaults = broker_config(cluster);
    let codec = cluster.compression_type;
    let keys = settings.names().collect();
    check_keys(keys, root.entry("settings"), BROKER_PREFIX, profile, None)?;

    for (topic, (table, at)) in topics.iter_mut().zip(root.zip("topic", &file.topics)) {
        let topic_rules = table.timestamp_rules;
        check_keys(at.keys(), at, "", profile, topic_rules)?;
        topic.timestamps = topic_rules
            .or(profile.timestamp_rules)
            .map(|rules| TimestampPolicy {
                compression: table.compression_type.or(codec).and_then(|codec| codec.0),
                ..TimestampPolicy::configured(rules, &broker_defaults, &topic_config(table))
            });
    }
    Ok(topics)
}

/// Whether `name` is a broker setting about timestamps that the profile lacks.
pub(super) fn lacks_broker_key(profile: &Profile, name: &str) -> bool {
    let key = name
        .strip_prefix(BROKER_PREFIX)
        .and_then(|key| key.parse().ok());
    key.is_some_and(|key| !has_key(profile.timestamp_rules, key))
}

/// Whether the rules know a setting. `None` stands for a version without timestamps.
fn has_key(rules: Option<TimestampRules>, key: TimestampKey) -> bool {
    rules.is_some_and(|rules| rules.has(key))
}

/// Refuses the first timestamp key that the rules lack. `topic_rules` is the value of `timestamp.rules`; if it
/// is `None`, the profile's rules apply. `prefix` is `log.` for brokers and empty for topics.
fn check_keys(
    keys: Vec<&str>,
    at: &Location,
    prefix: &str,
    profile: &Profile,
    topic_rules: Option<TimestampRules>,
) -> Result<(), Problem> {
    let rules = topic_rules.or(profile.timestamp_rules);
    let Some((name, key)) = keys
        .into_iter()
        .filter_map(|name| Some((name, name.strip_prefix(prefix)?.parse().ok()?)))
        .find(|&(_, key)| !has_key(rules, key))
    else {
        return Ok(());
    };

    let under = topic_rules.map_or(profile.name().to_owned(), |rules| {
        format!("the timestamp rules \"{rules}\"")
    });
    let versions_with_key = versions_with(|version| has_key(version.timestamp_rules, key))
        .unwrap_or_else(|| format!("timestamp.rules = \"{}\"", TimestampRules::Proposed3026));
    let valid = TimestampKey::ALL
        .into_iter()
        .filter(|&key| has_key(rules, key))
        .map(|key| format!("{prefix}{key}"))
        .join(", ");
    let accepted = if valid.is_empty() {
        "a later version; the records of this one have no timestamps".to_owned()
    } else {
        valid
    };
    let message = format!("does not exist under {under}; it exists under {versions_with_key}");
    at.refuse(name, message, accepted)
}

fn limit(value: Option<Millis<0, { i64::MAX }>>) -> Option<TimeMs> {
    value.map(|millis| TimeMs(millis.0 as i64))
}

/// Returns the timestamp settings in `[settings]`.
fn broker_config(table: &ClusterSettings) -> TimestampConfig {
    TimestampConfig {
        timestamp_type: table.log_message_timestamp_type,
        difference_max: limit(table.log_message_timestamp_difference_max_ms),
        before_max: limit(table.log_message_timestamp_before_max_ms),
        after_max: limit(table.log_message_timestamp_after_max_ms),
    }
}

/// Returns the timestamp settings in one `[[topic]]` table.
fn topic_config(table: &Topic) -> TimestampConfig {
    TimestampConfig {
        timestamp_type: table.message_timestamp_type,
        difference_max: limit(table.message_timestamp_difference_max_ms)
            .or(limit(table.max_message_time_difference_ms)),
        before_max: limit(table.message_timestamp_before_max_ms),
        after_max: limit(table.message_timestamp_after_max_ms),
    }
}
