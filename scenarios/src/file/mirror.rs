//! The keys of a `[[mirror]]` table.
//!
//! A mirror copies topics, as MirrorMaker 2 does. Its *tasks* share the partitions, and each has a consumer
//! and a producer. A task *flushes* its offsets to store how far it has copied.
//!
//! `build/mirror.rs` fills in the defaults. The doc comments of the keys are the text of the scenario reference.

use isrlab_protocol::client::{ConsumerSettings, ProducerSettings};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::{Bytes, Duration, Millis, NAME_PATTERN, NonZeroDuration, Settings};

/// A source connector of MirrorMaker 2: it copies each partition of its topics to the target's
/// partition with the same number. Its clients, `NAME.consumer` and `NAME.producer`, take Kafka's
/// settings with the prefixes `consumer.` and `producer.override.`. They have Connect's defaults:
/// `earliest`, `acks=all`, no idempotence, one request in flight, and practically endless retries
/// and blocking.
///
/// With several tasks they are `NAME.consumer-0` and so on. A task fails if the target refuses a
/// batch.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[schemars(deny_unknown_fields, title = "[[mirror]]")]
pub struct Mirror {
    /// Unique name of the mirror.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: String,
    /// The topics that it reads.
    #[schemars(extend("x-one-or-many" = true), length(min = 1))]
    pub source: Vec<String>,
    /// The only partition that it reads. Only in isrlab. Default: all.
    #[serde(rename = "source.partition")]
    pub source_partition: Option<usize>,
    /// The target of each source. A target with fewer partitions gets more, as in Kafka.
    #[schemars(extend("x-one-or-many" = true), length(min = 1))]
    pub target: Vec<String>,
    /// The target of its only partition. Default: the same number.
    #[serde(rename = "target.partition")]
    pub target_partition: Option<usize>,
    /// Maximum number of tasks.
    ///
    /// They get the partitions in turn. Default: `1`.
    #[serde(rename = "tasks.max")]
    #[schemars(range(min = 1, max = 1_000))]
    pub tasks_max: Option<u32>,
    /// One-way latency between the tasks and the source. Default: that of `[link.producer]`.
    #[serde(rename = "source.latency")]
    pub source_latency: Option<Duration>,
    /// One-way latency between the tasks and the target. Default: that of `[link.producer]`.
    #[serde(rename = "target.latency")]
    pub target_latency: Option<Duration>,
    /// Pause before each poll, including the first.
    ///
    /// A poll waits up to 500 ms for records. Default: `"0s"`, as in Connect.
    #[serde(rename = "poll.interval")]
    pub poll_interval: Option<Duration>,
    /// The keys of [`ConsumerSettings`] and [`ProducerSettings`], after their prefixes.
    #[serde(flatten)]
    #[schemars(schema_with = "client_keys")]
    pub settings: Settings,
    /// How often the offsets of the task are flushed.
    ///
    /// A restarted task continues from there. Default: `"1m"`.
    #[serde(rename = "offset.flush.interval.ms")]
    pub offset_flush_interval_ms: Option<Millis>,
    /// How long a flush waits for the records in flight.
    ///
    /// Before Kafka 3.0.1, it stores nothing if that takes longer (KAFKA-12226). Later versions
    /// wait only when the task stops. Default: `"5s"`.
    #[serde(rename = "offset.flush.timeout.ms")]
    pub offset_flush_timeout_ms: Option<Millis>,
    /// How often the formula `end-offsets` asks for the end offset (KIP-971). Default: `"15s"`.
    #[serde(rename = "replication.record.lag.metric.refresh.interval")]
    pub lag_refresh_interval: Option<NonZeroDuration>,
    /// How long the formula `end-offsets` keeps the last replicated offset (KIP-971). Default:
    /// forever, like -1 in Kafka.
    #[serde(rename = "replication.record.lag.metric.last-replicated-offset-ttl")]
    pub last_replicated_offset_ttl: Option<NonZeroDuration>,
    /// When the source topics are deleted and created again; their offsets start at 0. Default: never.
    #[serde(rename = "source.recreated")]
    pub source_recreated: Option<NonZeroDuration>,
    /// Every Nth offset of the source has no record, like a transaction marker or a compacted
    /// record. Default: every offset has a record.
    #[serde(rename = "gap.every")]
    #[schemars(range(min = 2))]
    pub gap_every: Option<u32>,
    /// Size of a record in the target. Default: its size in the source.
    #[serde(rename = "record.bytes")]
    pub record_bytes: Option<Bytes>,
}

impl Mirror {
    /// The prefix of the consumer's settings (`MirrorConnectorConfig`).
    pub const CONSUMER: &str = "consumer.";
    /// The prefix of the producer's settings (KIP-458).
    pub const PRODUCER: &str = "producer.override.";
}

/// Returns the schema of [`Mirror::settings`]: the settings of both clients, each with its prefix.
fn client_keys(generator: &mut SchemaGenerator) -> Schema {
    let mut keys = serde_json::Map::new();
    for (prefix, client) in [
        (Mirror::CONSUMER, ConsumerSettings::json_schema(generator)),
        (Mirror::PRODUCER, ProducerSettings::json_schema(generator)),
    ] {
        let properties = client.as_value()["properties"].as_object();
        for (name, schema) in properties.into_iter().flatten() {
            keys.insert(format!("{prefix}{name}"), schema.clone());
        }
    }
    json_schema!({ "type": "object", "properties": keys })
}
