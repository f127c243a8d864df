//! The `[[mirror]]` tables.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Bytes, Duration, Millis, NAME_PATTERN, NonZeroDuration};

/// A source task of MirrorMaker 2: it reads one partition and writes to another. Its replication
/// offset lag is computed by five rules side by side. Its clients are named `NAME.consumer` and
/// `NAME.producer`, and have the defaults of Kafka Connect. The task fails if the target refuses a
/// batch.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[mirror]]")]
pub struct Mirror {
    /// Unique name of the mirror.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: String,
    /// The topic that it reads.
    pub source: String,
    /// The partition that it reads. Default: `0`.
    #[serde(rename = "source.partition")]
    pub source_partition: Option<usize>,
    /// The topic that it writes to.
    pub target: String,
    /// The partition that it writes to. Default: `0`.
    #[serde(rename = "target.partition")]
    pub target_partition: Option<usize>,
    /// One-way latency between the task and the source. Default: that of `[link.producer]`.
    #[serde(rename = "source.latency")]
    pub source_latency: Option<Duration>,
    /// One-way latency between the task and the target. Default: that of `[link.producer]`.
    #[serde(rename = "target.latency")]
    pub target_latency: Option<Duration>,
    /// Pause before each poll, including the first. A poll waits up to 500 ms for records. Default:
    /// `"0s"`, as in Connect.
    #[serde(rename = "poll.interval")]
    pub poll_interval: Option<Duration>,
    /// Maximum size of the records of one poll. Default: 1 MiB.
    #[serde(rename = "consumer.max.partition.fetch.bytes")]
    pub max_partition_fetch_bytes: Option<Bytes>,
    /// Maximum size of a batch. The task sends one batch for each round trip to the target and
    /// request in flight, which limits its throughput. Default: 16 KiB.
    #[serde(rename = "producer.override.batch.size")]
    pub batch_size: Option<Bytes>,
    /// Maximum number of requests to the target without a response. Default: `1`.
    #[serde(rename = "producer.override.max.in.flight.requests.per.connection")]
    #[schemars(range(min = 1, max = 1_000))]
    pub max_in_flight: Option<u32>,
    /// Time that a batch waits for more records. Default: 0 ms; 5 ms from Kafka 4.0 on.
    #[serde(rename = "producer.override.linger.ms")]
    pub linger_ms: Option<Millis<0>>,
    /// Memory for records that are not acknowledged yet. The task stops polling while it is full.
    /// Default: 32 MiB.
    #[serde(rename = "producer.override.buffer.memory")]
    pub buffer_memory: Option<Bytes<1, { i64::MAX }>>,
    /// Whether the target drops a retried batch that it already has. Default: `false`.
    #[serde(rename = "producer.override.enable.idempotence")]
    pub enable_idempotence: Option<bool>,
    /// How often the offsets of the task are flushed. A restarted task continues from there.
    /// Default: `"1m"`.
    #[serde(rename = "offset.flush.interval.ms")]
    pub offset_flush_interval_ms: Option<Millis>,
    /// How often the rule `end-offsets` asks for the end offset (KIP-971). Default: `"15s"`.
    #[serde(rename = "replication.record.lag.metric.refresh.interval")]
    pub lag_refresh_interval: Option<NonZeroDuration>,
    /// How long the rule `end-offsets` keeps the last replicated offset (KIP-971). Default:
    /// forever, like -1 in Kafka.
    #[serde(rename = "replication.record.lag.metric.last-replicated-offset-ttl")]
    pub last_replicated_offset_ttl: Option<NonZeroDuration>,
    /// When the source topic is deleted and created again; its offsets start at 0. Default: never.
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
