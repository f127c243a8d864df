//! The keys of a `[[topic]]` table: its replicas, retention, throttles and timestamps.
//! The doc comments of the keys are the text of the scenario reference.
//!
//! The `earlier.` keys describe the state before time 0. An "earlier term" is an earlier leader
//! epoch in which the same broker was the leader.

use isrlab_protocol::named_enum;
use isrlab_protocol::timestamp::{TimestampRules, TimestampType};
use isrlab_sim::spec::REPLICAS_MAX;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Bytes, Duration, Millis, NAME_PATTERN, TopicCompression};

/// Maximum number of partitions in all topics together.
pub(crate) const PARTITIONS_MAX: usize = 100_000;

/// One topic. `replication.factor` spreads its partitions over all brokers as Kafka does, and
/// `replicas` places them explicitly; give one of the two.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[[topic]]")]
pub struct Topic {
    /// Unique name of the topic.
    #[schemars(pattern(NAME_PATTERN))]
    pub name: String,
    /// Number of partitions.
    ///
    /// All topics together have at most 100000. Default: 1, or as many as `replicas` has lists.
    #[schemars(range(min = 1, max = PARTITIONS_MAX))]
    pub partitions: Option<usize>,
    /// Number of replicas of each partition. Leaders are assigned round-robin by broker id.
    ///
    /// The followers are the brokers after the leader, shifted by one in each round. Default: set
    /// by `replicas`.
    #[serde(rename = "replication.factor")]
    #[schemars(range(min = 1, max = REPLICAS_MAX))]
    pub replication_factor: Option<usize>,
    /// Broker ids, the leader first. Give a list for each partition, or one whose brokers lead in
    /// turn. Default: set by `replication.factor`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-one-or-many" = true), inner(length(min = 1, max = REPLICAS_MAX)))]
    pub replicas: Vec<Vec<i32>>,
    /// The committed bytes at time 0, in one copy.
    ///
    /// They are spread evenly over the partitions, and are on every replica. They count as
    /// acknowledged with `acks=all`. Default: `0`.
    pub size: Option<Bytes<0, { i64::MAX }>>,
    /// With `size`: the size of a stored record.
    ///
    /// Stored batches have about 16 kB. Default: that of the topic's first producer, or else
    /// `1000`.
    #[serde(rename = "record.bytes")]
    pub record_bytes: Option<Bytes>,
    /// The size that retention keeps of each partition; -1 for no limit. Default: from
    /// `[settings]`.
    #[serde(rename = "retention.bytes")]
    pub retention_bytes: Option<Bytes<-1, { i64::MAX }>>,
    /// Retention deletes segments whose largest timestamp is older; -1 for no limit.
    ///
    /// Without
    /// timestamps, and before 0.10.1, its last append counts. If the scenario sets a retention
    /// time, the records of `size` are spread evenly over it; otherwise they are new at time 0.
    /// Default: from `[settings]`.
    #[serde(rename = "retention.ms")]
    pub retention_ms: Option<Millis<-1, { i64::MAX }>>,
    /// Retention deletes whole segments of this size.
    ///
    /// The leader refuses a larger batch. Default: from `[settings]`.
    #[serde(rename = "segment.bytes")]
    pub segment_bytes: Option<Bytes>,
    /// The leader refuses a larger batch. Default: the brokers' `message.max.bytes`.
    #[serde(rename = "max.message.bytes")]
    pub max_message_bytes: Option<Bytes<0>>,
    /// The longest span of timestamps in a segment.
    ///
    /// A batch begins a new segment if its timestamp is more than this after that of the segment's
    /// first batch. Default: from `[settings]`.
    #[serde(rename = "segment.ms")]
    pub segment_ms: Option<Millis<1, { i64::MAX }>>,
    /// A replica flushes its log once it has this many unflushed records.
    ///
    /// A `power-loss` keeps flushed records. A flush takes no time. Default: from `[settings]`.
    #[serde(rename = "flush.messages")]
    #[schemars(range(min = 1, max = i64::MAX))]
    pub flush_messages: Option<i64>,
    /// A replica flushes its log if its last flush is this old, but only if `log.flush.scheduler.interval.ms` is set too.
    ///
    /// Default: from `[settings]`.
    #[serde(rename = "flush.ms")]
    pub flush_ms: Option<Millis<0, { i64::MAX }>>,
    /// Whether the leader has long led at time 0, or was just elected.
    ///
    /// Every replica is in the ISR. An established leader's followers are caught up. An elected
    /// leader has the follower state that this Kafka version keeps after an election. Default:
    /// `"established"`.
    pub start: Option<TopicStart>,
    /// With `start = "elected"` and one partition: the ISR with which the leader is elected.
    /// Default: all replicas.
    #[serde(rename = "earlier.isr")]
    #[schemars(length(min = 1, max = REPLICAS_MAX))]
    pub earlier_isr: Option<Vec<i32>>,
    /// With `start = "elected"` and one partition: the log end offset of each replica, in the order
    /// of `replicas`; none above the leader's. These records have 1 byte each. Default: all logs
    /// are empty.
    #[serde(rename = "earlier.log.ends")]
    #[schemars(length(min = 1, max = REPLICAS_MAX))]
    pub earlier_log_ends: Option<Vec<i64>>,
    /// With `start = "elected"` and one partition: the new leader's high watermark. At most the
    /// lowest log end offset in the ISR. Default: the lowest log end in the ISR.
    #[serde(rename = "earlier.high.watermark")]
    pub earlier_high_watermark: Option<i64>,
    /// With `start = "elected"` and one partition: how long before the start each follower was last
    /// caught up, in whole milliseconds and in the order of `replicas`. The leader knows it from an
    /// earlier term; most versions forget it. Default: 0 s.
    #[serde(rename = "earlier.caught.up.before")]
    #[schemars(length(min = 1, max = REPLICAS_MAX))]
    pub earlier_caught_up_before: Option<Vec<Duration>>,
    /// With `start = "elected"` and one partition: for each follower, the leader's log end offset
    /// at its last fetch in an earlier term; -1 if unknown. Most versions forget it. Default:
    /// unknown.
    #[serde(rename = "earlier.fetched.at.log.ends")]
    #[schemars(length(min = 1, max = REPLICAS_MAX), inner(range(min = -1)))]
    pub earlier_fetched_at_log_ends: Option<Vec<i64>>,
    /// Replaces the brokers' setting for this topic. Default: from `[settings]`.
    #[serde(rename = "min.insync.replicas")]
    #[schemars(range(min = 1))]
    pub min_insync_replicas: Option<u32>,
    /// Replaces the brokers' setting for this topic. Default: from `[settings]`.
    #[serde(rename = "unclean.leader.election.enable")]
    pub unclean_leader_election: Option<bool>,
    /// The throttled leaders: `"*"`, `""`, or pairs such as `"0:1,1:2"`. Kafka's default for both
    /// lists is none. Default: all if no topic has this key, and otherwise none.
    #[serde(rename = "leader.replication.throttled.replicas")]
    #[schemars(length(min = 0))]
    pub leader_throttled_replicas: Option<String>,
    /// The throttled followers: `"*"`, `""`, or pairs of partition and broker such as `"0:1,1:2"`.
    /// Default: all if no topic has this key, and otherwise none.
    #[serde(rename = "follower.replication.throttled.replicas")]
    #[schemars(length(min = 0))]
    pub follower_throttled_replicas: Option<String>,
    /// Whether the producer's or the leader's clock dates a record. Default: from `[settings]`.
    #[serde(rename = "message.timestamp.type")]
    pub message_timestamp_type: Option<TimestampType>,
    /// Selects other [timestamp rules](../findings/timestamps.md). Only in isrlab.
    ///
    /// They come with their keys and defaults: from the text of KAFKA-3026, or the Kafka version that
    /// introduced them. Default: those of the compared profile.
    #[serde(rename = "timestamp.rules")]
    pub timestamp_rules: Option<TimestampRules>,
    /// How far a CreateTime may be from the leader's clock, in both directions (Kafka 0.10 to 3.9).
    ///
    /// From 3.6 on it applies only to a direction that has no limit from the topic or the brokers.
    /// Default: from `[settings]`.
    #[serde(rename = "message.timestamp.difference.max.ms")]
    pub message_timestamp_difference_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// `message.timestamp.difference.max.ms` under the rules `proposed-3026`. Default: no limit.
    #[serde(rename = "max.message.time.difference.ms")]
    pub max_message_time_difference_ms: Option<Millis<0, { i64::MAX }>>,
    /// How far a CreateTime may be behind the leader's clock (from Kafka 3.6 on). Default: from
    /// `[settings]`.
    #[serde(rename = "message.timestamp.before.max.ms")]
    pub message_timestamp_before_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// How far a CreateTime may be ahead of the leader's clock (from Kafka 3.6 on). Default: from
    /// `[settings]`.
    #[serde(rename = "message.timestamp.after.max.ms")]
    pub message_timestamp_after_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// The codec of stored batches. Here it only affects timestamps.
    ///
    /// If it is not the producer's, the leader rebuilds them. Default: from `[settings]`.
    #[serde(rename = "compression.type")]
    pub compression_type: Option<TopicCompression>,
}

named_enum! {
    /// The state of a topic at time 0.
    pub enum TopicStart: "start" {
        /// The leader has led for a long time, and every replica is caught up.
        Established = "established",
        /// The leader has just been elected. The `earlier.` keys describe what it finds.
        Elected = "elected",
    }
}
