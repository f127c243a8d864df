//! Kafka's settings in `[settings]` and in the tables of clients.
//!
//! A setting that the protocol reads is declared there, for example in [`ReplicationSettings`]. This
//! module declares only those that the loader reads.
//!
//! [`Settings`] keeps the values by name, because their defaults depend on the profile. `build/settings.rs`
//! converts them to typed structs. `BrokerKeys` and `ShareKeys` are never constructed: they only combine
//! the schemas of those structs.

use std::collections::BTreeMap;

use isrlab_protocol::client::OffsetReset;
use isrlab_protocol::profile::MetadataVersion;
use isrlab_protocol::settings::ReplicationSettings;
use isrlab_protocol::share::ShareSettings;
use isrlab_protocol::timestamp::TimestampType;
use isrlab_sim::engine::SimDuration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::{Bytes, Millis, TopicCompression, parse_size};

/// Settings by Kafka's names, with their values as a file has them. The loader checks both.
///
/// ```
/// use isrlab_scenarios::file::Settings;
///
/// let settings = Settings::default().with("linger.ms", "2s").with("batch.size", "1KiB");
/// assert_eq!(settings.to_properties()["linger.ms"], "2000");
/// ```
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(transparent)]
pub struct Settings(pub(crate) Table);

impl Settings {
    /// Returns the fields of a struct such as [`ReplicationSettings`]; nothing if it is not a table in TOML.
    pub fn of(values: &impl Serialize) -> Self {
        Self(Table::try_from(values).unwrap_or_default())
    }

    /// Adds or replaces a value. `None` removes the setting. Another value that TOML cannot hold
    /// becomes a text, which the loader refuses.
    pub fn set(&mut self, name: &str, value: impl Serialize) {
        // JSON accepts more types, such as the `u128` of `Duration::as_millis`.
        let value = match serde_json::to_value(&value) {
            // JSON has `null` both for `None` and for floats that are not finite. TOML accepts only the floats.
            Ok(serde_json::Value::Null) => match Value::try_from(value) {
                Ok(infinite_or_nan) => Ok(infinite_or_nan),
                Err(_) => {
                    self.0.remove(name);
                    return;
                }
            },
            Ok(json) => Value::try_from(json).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        self.0
            .insert(name.to_owned(), value.unwrap_or_else(Value::String));
    }

    /// Like [`Settings::set`], for a chain of calls.
    pub fn with(mut self, name: &str, value: impl Serialize) -> Self {
        self.set(name, value);
        self
    }

    /// Keeps only the settings whose names `is_kept` accepts.
    pub fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.0.retain(|name, _| is_kept(name));
    }

    /// Returns the settings that start with `prefix`, without it.
    pub(crate) fn strip_prefix(&self, prefix: &str) -> Self {
        let strip = |(name, value): (&String, &Value)| {
            Some((name.strip_prefix(prefix)?.to_owned(), value.clone()))
        };
        Self(self.0.iter().filter_map(strip).collect())
    }

    /// Returns the names in the order in which they were added.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Returns the values as Kafka reads them, with plain numbers of milliseconds and bytes.
    pub fn to_properties(&self) -> BTreeMap<String, String> {
        self.0
            .iter()
            .map(|(name, value)| (name.clone(), property_value(name, value)))
            .collect()
    }
}

/// Returns the value of the setting `name` without a unit: `"2s"` becomes `2000`, and `"1KiB"` becomes `1024`.
pub(crate) fn property_value(name: &str, value: &Value) -> String {
    let Value::String(text) = value else {
        return serde_json::json!(value).to_string();
    };

    if name.ends_with(".ms") {
        text.parse::<SimDuration>()
            .map_or(text.clone(), |time| time.as_millis().to_string())
    } else {
        parse_size(text.trim_end_matches("/s")).map_or(text.clone(), |bytes| bytes.to_string())
    }
}

/// Broker settings, the same on all brokers.
#[derive(JsonSchema)]
#[schemars(rename = "Settings", title = "[settings]", deny_unknown_fields)]
pub(crate) struct BrokerKeys {
    #[schemars(flatten)]
    _replication: Option<ReplicationSettings>,
    #[schemars(flatten)]
    _cluster: ClusterSettings,
    #[schemars(flatten)]
    _share: ShareKeys,
}

/// The schema of the keys that both `[settings]` and `[[share-group]]` have.
#[derive(JsonSchema)]
pub(crate) struct ShareKeys {
    #[schemars(flatten)]
    _broker: Option<ShareSettings>,
    #[schemars(flatten)]
    _group: GroupSettings,
}

/// The settings that Kafka stores for one group (`GroupConfig`).
#[derive(Default, Deserialize, Serialize, JsonSchema)]
pub(crate) struct GroupSettings {
    /// The group's own delivery limit, from Kafka 4.3 on. Default:
    /// `group.share.delivery.count.limit`.
    #[serde(rename = "share.delivery.count.limit")]
    #[schemars(range(min = 1, max = 1_000))]
    pub delivery_count_limit: Option<u16>,
    /// The group's own lock limit, from Kafka 4.3 on. Default:
    /// `group.share.partition.max.record.locks`.
    #[serde(rename = "share.partition.max.record.locks")]
    #[schemars(range(min = 1))]
    pub max_record_locks: Option<u32>,
    /// The group's own lock duration. Default: `group.share.record.lock.duration.ms`.
    #[serde(rename = "share.record.lock.duration.ms")]
    pub record_lock_duration_ms: Option<Millis>,
    /// Makes a share group new, and selects where it starts.
    ///
    /// A new group has no start offset, and so no lag, until its first write. Default: `"latest"`
    /// with `start`, otherwise offset 0.
    #[serde(rename = "share.auto.offset.reset")]
    pub offset_reset: Option<OffsetReset>,
}

/// The broker settings that are defaults or limits for other tables, or that change the profile.
#[derive(Default, Deserialize, Serialize, JsonSchema)]
pub(crate) struct ClusterSettings {
    /// Request handlers of each broker. Default: `8`.
    #[serde(rename = "num.io.threads")]
    #[schemars(range(min = 1, max = 100_000))]
    pub num_io_threads: Option<u32>,
    /// The default of `retention.bytes`. Default: no limit.
    #[serde(rename = "log.retention.bytes")]
    pub log_retention_bytes: Option<Bytes<-1, { i64::MAX }>>,
    /// The default of `retention.ms`. Default: `log.retention.minutes`.
    #[serde(rename = "log.retention.ms")]
    pub log_retention_ms: Option<Millis<-1, { i64::MAX }>>,
    /// The retention time in minutes. Default: `log.retention.hours`.
    #[serde(rename = "log.retention.minutes")]
    #[schemars(range(min = -1))]
    pub log_retention_minutes: Option<i32>,
    /// `log.retention.ms` in hours. Default: `168`.
    #[serde(rename = "log.retention.hours")]
    #[schemars(range(min = -1))]
    pub log_retention_hours: Option<i32>,
    /// The default of `segment.bytes`. Default: 1 GiB.
    #[serde(rename = "log.segment.bytes")]
    pub log_segment_bytes: Option<Bytes>,
    /// The default of `segment.ms`. Default: `log.roll.hours`.
    #[serde(rename = "log.roll.ms")]
    pub log_roll_ms: Option<Millis<1, { i64::MAX }>>,
    /// `log.roll.ms` in hours. Default: `168`.
    #[serde(rename = "log.roll.hours")]
    #[schemars(range(min = 1))]
    pub log_roll_hours: Option<i32>,
    /// The default of `flush.messages`. Default: no limit.
    #[serde(rename = "log.flush.interval.messages")]
    #[schemars(range(min = 1, max = i64::MAX))]
    pub log_flush_interval_messages: Option<i64>,
    /// The default of `flush.ms`. Default: `log.flush.scheduler.interval.ms`.
    #[serde(rename = "log.flush.interval.ms")]
    pub log_flush_interval_ms: Option<Millis<0, { i64::MAX }>>,
    /// How often a broker checks `flush.ms`.
    ///
    /// Without this setting, `flush.ms` and `log.flush.interval.ms` have no effect. Default: never.
    #[serde(rename = "log.flush.scheduler.interval.ms")]
    pub log_flush_scheduler_interval_ms: Option<Millis<1, { i64::MAX }>>,
    /// The default codec of topics. Here it only affects timestamps. Default: `"producer"`.
    #[serde(rename = "compression.type")]
    pub compression_type: Option<TopicCompression>,
    /// The default of `message.timestamp.type`.
    ///
    /// Whose clock gives a record its time: the producer's, or the leader's, which overwrites it
    /// (from Kafka 0.10 on). Default: `"CreateTime"`.
    #[serde(rename = "log.message.timestamp.type")]
    pub log_message_timestamp_type: Option<TimestampType>,
    /// The default of `message.timestamp.difference.max.ms`.
    ///
    /// How far a CreateTime may be from the leader's clock, in both directions (Kafka 0.10 to 3.9).
    /// From 3.6 on it applies only to a direction without a limit of its own. Default: no limit.
    #[serde(rename = "log.message.timestamp.difference.max.ms")]
    pub log_message_timestamp_difference_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// The default of `message.timestamp.before.max.ms`.
    ///
    /// How far a CreateTime may be behind the leader's clock (from Kafka 3.6 on). Default: no
    /// limit.
    #[serde(rename = "log.message.timestamp.before.max.ms")]
    pub log_message_timestamp_before_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// The default of `message.timestamp.after.max.ms`.
    ///
    /// How far a CreateTime may be ahead of the leader's clock (from Kafka 3.6 on).
    /// 9223372036854775807 means no limit. Default: no limit; 1 hour from Kafka 4.0 on.
    #[serde(rename = "log.message.timestamp.after.max.ms")]
    pub log_message_timestamp_after_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// The feature level of a KRaft cluster whose [upgrade](versions.md#upgrades) is not finalised, such as `"3.9"`.
    /// Default: that of a new cluster.
    #[serde(rename = "metadata.version")]
    pub metadata_version: Option<MetadataVersion>,
    /// 1 enables eligible leader replicas (ELR, KIP-966).
    ///
    /// Replicas that left the ISR while it was below `min.insync.replicas` may then be elected.
    /// This is the feature level that `kafka-features.sh` sets. Kafka 3.9 has a preview. Default:
    /// `0`; `1` from `metadata.version` 4.1 on, as in new clusters.
    #[serde(rename = "eligible.leader.replicas.version")]
    #[schemars(range(max = 1))]
    pub eligible_leader_replicas_version: Option<u32>,
    /// Bounds for a group's own settings.
    ///
    /// Lowest delivery limit that a share group may have, from Kafka 4.3 on. Default: not checked.
    #[serde(rename = "group.share.min.delivery.count.limit")]
    #[schemars(range(min = 1, max = 1_000))]
    pub min_delivery_count_limit: Option<u16>,
    /// Bounds for a group's own settings.
    ///
    /// Highest delivery limit that a share group may have, from Kafka 4.3 on. Default: not checked.
    #[serde(rename = "group.share.max.delivery.count.limit")]
    #[schemars(range(min = 1, max = 1_000))]
    pub max_delivery_count_limit: Option<u16>,
    /// Bounds for a group's own settings.
    ///
    /// Lowest lock limit that a share group may have, from Kafka 4.3 on. Default: not checked.
    #[serde(rename = "group.share.min.partition.max.record.locks")]
    #[schemars(range(min = 1))]
    pub min_record_locks: Option<u32>,
    /// Bounds for a group's own settings.
    ///
    /// Highest lock limit that a share group may have, from Kafka 4.3 on. Default: not checked.
    #[serde(rename = "group.share.max.partition.max.record.locks")]
    #[schemars(range(min = 1))]
    pub max_record_locks: Option<u32>,
    /// Bounds for a group's own settings.
    ///
    /// Lowest lock duration that a share group may have. Default: not checked.
    #[serde(rename = "group.share.min.record.lock.duration.ms")]
    pub min_record_lock_duration_ms: Option<Millis>,
    /// Bounds for a group's own settings.
    ///
    /// Highest lock duration that a share group may have. Default: not checked.
    #[serde(rename = "group.share.max.record.lock.duration.ms")]
    pub max_record_lock_duration_ms: Option<Millis>,
}
