//! The values that Kafka's brokers have for the settings that nobody has written.

use isrlab_protocol::Profile;
use isrlab_protocol::share::ShareRules;
use isrlab_protocol::timestamp::{TimestampPolicy, TimestampRules};

use crate::file::schema::{SchemaNode, literal_default};
use crate::file::{Settings, property_value};

/// The defaults of `KafkaConfig` that the description of their key does not give as a number.
const OTHER_BROKER_DEFAULTS: [(&str, i64); 13] = [
    ("group.share.max.delivery.count.limit", 10),
    ("group.share.max.partition.max.record.locks", 4_000),
    ("group.share.max.record.lock.duration.ms", 60_000),
    ("group.share.min.delivery.count.limit", 2),
    ("group.share.min.partition.max.record.locks", 100),
    ("group.share.min.record.lock.duration.ms", 15_000),
    ("log.flush.interval.messages", i64::MAX),
    ("log.flush.interval.ms", i64::MAX),
    ("log.flush.scheduler.interval.ms", i64::MAX),
    ("log.message.timestamp.before.max.ms", i64::MAX),
    ("log.message.timestamp.difference.max.ms", i64::MAX),
    ("log.retention.bytes", -1),
    ("log.segment.bytes", 1 << 30),
];

/// Returns the default of each key of `[settings]` that has one. A key that the profile lacks has the default of
/// the first version with that key.
pub fn broker_defaults(profile: &Profile) -> Settings {
    let mut defaults = Settings::default();
    for (name, key) in SchemaNode::section("settings").keys() {
        defaults.set(name, literal_default(key.text("description")));
    }
    for (name, value) in OTHER_BROKER_DEFAULTS {
        defaults.set(name, value);
    }

    let timestamp_rules = profile.timestamp_rules.unwrap_or(TimestampRules::V0_10);
    let after_max = TimestampPolicy::new(timestamp_rules).limits.after_max;
    defaults.set("log.message.timestamp.after.max.ms", after_max.0);

    let share_rules = profile.share.unwrap_or(ShareRules::Kafka40);
    defaults.0.extend(Settings::of(&share_rules.settings()).0);
    defaults.0.extend(Settings::of(&profile.defaults).0);
    defaults
}

/// Whether `value` is the one that a table of defaults has for this setting.
pub fn has_value(defaults: &Settings, name: &str, value: &str) -> bool {
    let default = defaults.0.get(name);
    default.is_some_and(|default| property_value(name, default).eq_ignore_ascii_case(value))
}
