//! The `[settings]` table.

use isrlab_sim::protocol::profile::OffsetReset;
use isrlab_sim::protocol::share::AcquireMode;
use isrlab_sim::protocol::timestamp::{Compression, TimestampType};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Bytes, Duration, MILLIS_MAX, Millis, Named, NonZeroDuration, SocketBuffer, ThrottleRate,
};

/// Broker settings by Kafka's own names, the same on all brokers. A setting that is absent has the
/// default of the compared version.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "[settings]")]
pub struct Settings {
    /// A follower leaves the ISR if it has not been caught up for longer than this. At least
    /// `replica.fetch.wait.max.ms`. Default: 10 s; 30 s from Kafka 2.5 on.
    #[serde(rename = "replica.lag.time.max.ms")]
    pub replica_lag_time_max_ms: Option<Millis<1, MILLIS_MAX>>,
    /// A follower leaves the ISR if it is more than this many records behind. Only the ISR rule
    /// `max-messages` (Kafka 0.8.2 and earlier) uses it. Default: `4000`.
    #[serde(rename = "replica.lag.max.messages")]
    pub replica_lag_max_messages: Option<i64>,
    /// Longest time that the leader holds back a follower's fetch while there is too little to
    /// send. Kafka refuses to start if it is more than `replica.lag.time.max.ms`. Default: 500 ms.
    #[serde(rename = "replica.fetch.wait.max.ms")]
    pub replica_fetch_wait_max_ms: Option<Millis<0>>,
    /// The leader holds back a fetch until it has this many bytes to send, or until
    /// `replica.fetch.wait.max.ms` has passed. With 0 it responds immediately. Each partition adds
    /// at most `replica.fetch.max.bytes` to this. Default: `1`.
    #[serde(rename = "replica.fetch.min.bytes")]
    pub replica_fetch_min_bytes: Option<Bytes<0>>,
    /// Maximum size of one partition in a response. The first record (from Kafka 0.10.1 on) or the
    /// first batch (from 0.11 on) is sent even if it is larger. Before 0.10.1 a larger record stops
    /// replication permanently. Default: 1 MiB.
    #[serde(rename = "replica.fetch.max.bytes")]
    pub replica_fetch_max_bytes: Option<Bytes<0>>,
    /// Maximum size of a response with all its partitions. Default: no limit; 10 MiB from Kafka
    /// 0.10.1 on.
    #[serde(rename = "replica.fetch.response.max.bytes")]
    pub replica_fetch_response_max_bytes: Option<Bytes<0>>,
    /// How long a fetcher waits after an error. It waits twice if its whole fetch failed. Default:
    /// 1 s.
    #[serde(rename = "replica.fetch.backoff.ms")]
    pub replica_fetch_backoff_ms: Option<Millis>,
    /// How long a fetcher waits for a response. Then it closes its connection, and asks for the
    /// same records again. Default: 30 s.
    #[serde(rename = "request.timeout.ms")]
    pub request_timeout_ms: Option<Millis>,
    /// Number of fetchers from one broker to another. Each partition belongs to one of them.
    /// Default: `1`.
    #[serde(rename = "num.replica.fetchers")]
    #[schemars(range(min = 1, max = 1024))]
    pub num_replica_fetchers: Option<u32>,
    /// The receive buffer of a fetcher. A connection carries 1.25 times the smaller of its two buffers in
    /// each round trip. Default: 64 KiB.
    #[serde(rename = "replica.socket.receive.buffer.bytes")]
    pub replica_socket_receive_buffer_bytes: Option<SocketBuffer>,
    /// The send buffer for responses to followers and consumers. Default: 100 KiB.
    #[serde(rename = "socket.send.buffer.bytes")]
    pub socket_send_buffer_bytes: Option<SocketBuffer>,
    /// The receive buffer for requests of producers. Default: 100 KiB.
    #[serde(rename = "socket.receive.buffer.bytes")]
    pub socket_receive_buffer_bytes: Option<SocketBuffer>,
    /// Bytes per second that each broker sends to followers of throttled replicas (from Kafka 0.10.1
    /// on). Followers in the ISR count, but are not held back. If no topic has
    /// `leader.replication.throttled.replicas`, all replicas are throttled; Kafka then throttles
    /// none. Default: `"unlimited"`.
    #[serde(rename = "leader.replication.throttled.rate")]
    pub leader_throttled_rate: Option<ThrottleRate>,
    /// Bytes per second that each broker copies for its throttled replicas (from Kafka 0.10.1 on).
    /// Replicas without lag count, but are not held back. If no topic has
    /// `follower.replication.throttled.replicas`, all replicas are throttled; Kafka then throttles
    /// none. Default: `"unlimited"`.
    #[serde(rename = "follower.replication.throttled.rate")]
    pub follower_throttled_rate: Option<ThrottleRate>,
    /// Number of windows over which a throttle measures its rate. It forgets older bytes. Default:
    /// `11`.
    #[serde(rename = "replication.quota.window.num")]
    #[schemars(range(min = 1, max = 10_000))]
    pub quota_window_num: Option<u32>,
    /// Length of each of these windows. Default: `1`.
    #[serde(rename = "replication.quota.window.size.seconds")]
    #[schemars(range(min = 1))]
    pub quota_window_size_seconds: Option<u32>,
    /// Request handlers of each broker that has no value of its own. Default: `8`.
    #[serde(rename = "num.io.threads")]
    #[schemars(range(min = 1, max = 100_000))]
    pub num_io_threads: Option<u32>,
    /// The `retention.bytes` of each topic that has none of its own. Default: no limit.
    #[serde(rename = "log.retention.bytes")]
    pub log_retention_bytes: Option<Bytes<-1, { i64::MAX }>>,
    /// The `retention.ms` of each topic that has none of its own. Default:
    /// `log.retention.minutes`.
    #[serde(rename = "log.retention.ms")]
    pub log_retention_ms: Option<Millis<-1, { i64::MAX }>>,
    /// The same in minutes. Default: `log.retention.hours`.
    #[serde(rename = "log.retention.minutes")]
    #[schemars(range(min = -1))]
    pub log_retention_minutes: Option<i32>,
    /// The same in hours. Default: no limit, unlike Kafka's 168.
    #[serde(rename = "log.retention.hours")]
    #[schemars(range(min = -1))]
    pub log_retention_hours: Option<i32>,
    /// How often a broker deletes the segments that are past their retention. Default: 5 minutes.
    #[serde(rename = "log.retention.check.interval.ms")]
    pub log_retention_check_interval_ms: Option<Millis<1, MILLIS_MAX>>,
    /// The `segment.bytes` of each topic that has none of its own. Default: 1 GiB.
    #[serde(rename = "log.segment.bytes")]
    pub log_segment_bytes: Option<Bytes>,
    /// The codec of each topic that has none of its own. Here it only affects how timestamps are
    /// stored. Default: `"producer"`.
    #[serde(rename = "compression.type")]
    pub compression_type: Option<Named<Option<Compression>>>,
    /// The leader refuses produce requests with acks=all while the ISR is smaller than this.
    /// Default: `1`.
    #[serde(rename = "min.insync.replicas")]
    #[schemars(range(min = 1))]
    pub min_insync_replicas: Option<u32>,
    /// How often a broker saves its high watermarks. After a crash it starts with the saved ones.
    /// Default: 5 s.
    #[serde(rename = "replica.high.watermark.checkpoint.interval.ms")]
    pub replica_high_watermark_checkpoint_interval_ms: Option<Millis<1, MILLIS_MAX>>,
    /// Whose clock gives a record its time: the producer's, or the leader's, which overwrites it
    /// (from Kafka 0.10 on). Default: `"CreateTime"`.
    #[serde(rename = "log.message.timestamp.type")]
    pub log_message_timestamp_type: Option<Named<TimestampType>>,
    /// How far a CreateTime may be from the leader's clock, in both directions (Kafka 0.10 to 3.9).
    /// From 3.6 on it applies only to a direction without a limit of its own. Default: no limit.
    #[serde(rename = "log.message.timestamp.difference.max.ms")]
    pub log_message_timestamp_difference_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// How far a CreateTime may be behind the leader's clock (from Kafka 3.6 on). Default: no limit.
    #[serde(rename = "log.message.timestamp.before.max.ms")]
    pub log_message_timestamp_before_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// How far a CreateTime may be ahead of the leader's clock (from Kafka 3.6 on).
    /// 9223372036854775807 means no limit. Default: no limit; 1 hour from Kafka 4.0 on.
    #[serde(rename = "log.message.timestamp.after.max.ms")]
    pub log_message_timestamp_after_max_ms: Option<Millis<0, { i64::MAX }>>,
    /// Whether a replica that may lack committed records can become leader if no other replica can.
    /// Default: `false`; `true` before Kafka 0.11.
    #[serde(rename = "unclean.leader.election.enable")]
    pub unclean_leader_election_enable: Option<bool>,
    /// 1: replicas that left the ISR while it was below `min.insync.replicas` may still be elected
    /// (ELR, KIP-966). This is the feature level that `kafka-features.sh` sets. Kafka 3.9 has a
    /// preview. Default: `0`; `1` from Kafka 4.1 on, as in new clusters.
    #[serde(rename = "eligible.leader.replicas.version")]
    #[schemars(range(max = 1))]
    pub eligible_leader_replicas_version: Option<u32>,
    /// Whether the controller moves leadership back to the preferred replica, the first one of each
    /// partition. Default: `true`.
    #[serde(rename = "auto.leader.rebalance.enable")]
    pub auto_leader_rebalance_enable: Option<bool>,
    /// How often the controller looks for partitions that are not led by their preferred replica.
    /// Default: `300`.
    #[serde(rename = "leader.imbalance.check.interval.seconds")]
    #[schemars(range(min = 1))]
    pub leader_imbalance_check_interval_seconds: Option<u32>,
    /// How often a broker sends a heartbeat to the KRaft controller. Default: 2 s.
    #[serde(rename = "broker.heartbeat.interval.ms")]
    pub broker_heartbeat_interval_ms: Option<Millis<1, MILLIS_MAX>>,
    /// The controller fences a broker, and moves leadership of its partitions, if it gets no
    /// heartbeat for this long. Default: 9 s.
    #[serde(rename = "broker.session.timeout.ms")]
    pub broker_session_timeout_ms: Option<Millis<1, MILLIS_MAX>>,
    /// ZooKeeper ends the session of a broker that is silent for this long, rounded up to the next
    /// tick of 3 s. The controller then moves its leaderships. Brokers send a ping every third of
    /// it. Default: 6 s; 18 s from Kafka 2.5 on.
    #[serde(rename = "zookeeper.session.timeout.ms")]
    pub zookeeper_session_timeout_ms: Option<Millis<1, MILLIS_MAX>>,
    /// A share group archives a record after this many deliveries. Kafka accepts 2 to 10. Default:
    /// `5`.
    #[serde(rename = "group.share.delivery.count.limit")]
    #[schemars(range(min = 1, max = 1_000))]
    pub delivery_count_limit: Option<u16>,
    /// Maximum number of records in flight in a share partition. Kafka accepts 100 to 10,000.
    /// Default: 200; 2,000 from Kafka 4.1 on.
    #[serde(rename = "group.share.partition.max.record.locks")]
    #[schemars(range(min = 1))]
    pub max_record_locks: Option<u32>,
    /// How long a member of a share group may hold a record. Kafka accepts 1 s to 1 h. Default: 30
    /// s.
    #[serde(rename = "group.share.record.lock.duration.ms")]
    pub record_lock_duration_ms: Option<Millis>,
    /// The delivery limit as a setting of the group, from Kafka 4.3 on. Default:
    /// `group.share.delivery.count.limit`.
    #[serde(rename = "share.delivery.count.limit")]
    #[schemars(range(min = 1, max = 1_000))]
    pub group_delivery_count_limit: Option<u16>,
    /// The lock limit as a setting of the group, from Kafka 4.3 on. Default:
    /// `group.share.partition.max.record.locks`.
    #[serde(rename = "share.partition.max.record.locks")]
    #[schemars(range(min = 1))]
    pub group_max_record_locks: Option<u32>,
    /// The lock duration as a setting of the group. Default: `group.share.record.lock.duration.ms`.
    #[serde(rename = "share.record.lock.duration.ms")]
    pub group_record_lock_duration_ms: Option<Millis>,
    /// Makes a share group new, and selects where it starts. A new group has no start offset, and
    /// so no lag, until its first write. Default: `"latest"` for a group with `start`; any other
    /// group already has the start offset 0.
    #[serde(rename = "share.auto.offset.reset")]
    pub share_auto_offset_reset: Option<Named<OffsetReset>>,
    /// Whether members of a share group get whole batches (`batch_optimized`) or at most
    /// `max.poll.records` (`record_limit`), from Kafka 4.2 on. Default: `"batch_optimized"`.
    #[serde(rename = "share.acquire.mode")]
    pub share_acquire_mode: Option<Named<AcquireMode>>,
    /// Lowest delivery limit that a share group may have, from Kafka 4.3 on. Default: not checked.
    #[serde(rename = "group.share.min.delivery.count.limit")]
    #[schemars(range(min = 1, max = 1_000))]
    pub share_min_delivery_count_limit: Option<u16>,
    /// Highest delivery limit that a share group may have, from Kafka 4.3 on. Default: not checked.
    #[serde(rename = "group.share.max.delivery.count.limit")]
    #[schemars(range(min = 1, max = 1_000))]
    pub share_max_delivery_count_limit: Option<u16>,
    /// Lowest lock limit that a share group may have, from Kafka 4.3 on. Default: not checked.
    #[serde(rename = "group.share.min.partition.max.record.locks")]
    #[schemars(range(min = 1))]
    pub share_min_record_locks: Option<u32>,
    /// Highest lock limit that a share group may have, from Kafka 4.3 on. Default: not checked.
    #[serde(rename = "group.share.max.partition.max.record.locks")]
    #[schemars(range(min = 1))]
    pub share_max_record_locks: Option<u32>,
    /// Lowest lock duration that a share group may have. Default: not checked.
    #[serde(rename = "group.share.min.record.lock.duration.ms")]
    pub share_min_record_lock_duration_ms: Option<Millis>,
    /// Highest lock duration that a share group may have. Default: not checked.
    #[serde(rename = "group.share.max.record.lock.duration.ms")]
    pub share_max_record_lock_duration_ms: Option<Millis>,
    /// How often a broker looks for followers that are out of sync. Not a setting of Kafka.
    /// Default: `replica.lag.time.max.ms`; half of it from KAFKA-4485 (Kafka 0.10.2) on.
    #[serde(rename = "isr.check.period")]
    pub isr_check_period: Option<NonZeroDuration>,
    /// The time that each partition adds to each fetch of a follower, whether it has records or not.
    /// The first 50 partitions of a fetcher add none. Not a setting of Kafka. Default: 10 µs; 6 µs
    /// from Kafka 1.1 on.
    #[serde(rename = "fetch.partition.time")]
    pub fetch_partition_time: Option<Duration>,
}
