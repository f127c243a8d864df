//! The settings of brokers.
//!
//! A field declares a setting: its attributes give Kafka's name and the accepted values, and its
//! comment is the text of the reference page. Scenario files accept every field. The settings of
//! clients ([`crate::client`]) and share groups ([`crate::share`]) work in the same way.
//!
//! For example, `with = "As::<Millis<0>>"` accepts whole milliseconds from 0 on; see [`crate::value`].
//! A *fitted* default was chosen to match recordings of real Kafka.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::quota::{QuotaWindows, ThrottleSide};
use crate::time::{SimDuration, millis};
use crate::value::{
    As, Bytes, Duration, INT_MAX, LONG_MAX, MILLIS_MAX, Millis, NonZeroDuration, Pause,
    SocketBuffer, ThrottleRate,
};

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;

/// The partitions of a fetch that take no time. A link's latency is taken to include their cost.
const FREE_PARTITIONS: usize = 50;

/// The broker settings that replication depends on. Sizes are in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub struct ReplicationSettings {
    /// A follower leaves the ISR if it has not been caught up for longer than this.
    ///
    /// At least `replica.fetch.wait.max.ms`.
    #[serde(rename = "replica.lag.time.max.ms", with = "As::<Millis<1, LONG_MAX>>")]
    pub replica_lag_time_max: SimDuration,
    /// The most records that an ISR member may lack, up to Kafka 0.8.2.
    ///
    /// Only the ISR profile `max-messages` uses it.
    #[serde(rename = "replica.lag.max.messages")]
    pub replica_lag_max_messages: i64,
    /// Longest time that a follower's fetch waits for data.
    ///
    /// Kafka refuses to start if it is more than `replica.lag.time.max.ms`.
    #[serde(rename = "replica.fetch.wait.max.ms", with = "As::<Millis<0>>")]
    pub replica_fetch_wait_max: SimDuration,
    /// A follower's fetch waits for this many bytes.
    ///
    /// With 0 it responds immediately. Each partition adds at most `replica.fetch.max.bytes` to
    /// this.
    #[serde(rename = "replica.fetch.min.bytes", with = "As::<Bytes<0>>")]
    pub replica_fetch_min_bytes: u64,
    /// Maximum size of one partition in a response.
    ///
    /// The first record (from Kafka 0.10.1 on) or the first batch (from 0.11 on) is sent even if it
    /// is larger. Before 0.10.1 a larger record stops replication permanently.
    #[serde(rename = "replica.fetch.max.bytes", with = "As::<Bytes<0>>")]
    pub replica_fetch_max_bytes: u64,
    /// Maximum size of a response with all its partitions, from Kafka 0.10.1 on.
    #[serde(rename = "replica.fetch.response.max.bytes", with = "As::<Bytes<0>>")]
    pub replica_fetch_response_max_bytes: u64,
    /// How long a fetcher waits after an error; 0 counts as 1 ms.
    ///
    /// It waits twice if its whole fetch failed.
    #[serde(rename = "replica.fetch.backoff.ms", with = "As::<Pause<INT_MAX>>")]
    pub replica_fetch_backoff: SimDuration,
    /// How long a fetcher waits for a response.
    ///
    /// Then it closes its connection, and asks for the same records again.
    #[serde(rename = "request.timeout.ms", with = "As::<Millis>")]
    pub request_timeout: SimDuration,
    /// How long a fetcher tries to connect; at most 30 s.
    ///
    /// Before Kafka 2.7 it always tries for 30 s.
    #[serde(
        rename = "socket.connection.setup.timeout.ms",
        with = "As::<Millis<1, LONG_MAX>>"
    )]
    pub setup_timeout: SimDuration,
    /// The connection setup timeout doubles after each failure, up to this.
    #[serde(
        rename = "socket.connection.setup.timeout.max.ms",
        with = "As::<Millis<1, LONG_MAX>>"
    )]
    pub setup_timeout_max: SimDuration,
    /// Number of fetchers from one broker to another.
    ///
    /// Each partition belongs to one of them.
    #[serde(rename = "num.replica.fetchers")]
    #[schemars(range(min = 1, max = 1024))]
    pub num_replica_fetchers: u32,
    /// The receive buffer of a fetcher. A connection carries 1.25 times the smaller of its two
    /// buffers in each round trip.
    #[serde(
        rename = "replica.socket.receive.buffer.bytes",
        with = "As::<SocketBuffer>"
    )]
    pub replica_socket_receive_buffer: u64,
    /// The send buffer for responses to followers and consumers.
    #[serde(rename = "socket.send.buffer.bytes", with = "As::<SocketBuffer>")]
    pub socket_send_buffer: u64,
    /// The receive buffer for requests of producers.
    #[serde(rename = "socket.receive.buffer.bytes", with = "As::<SocketBuffer>")]
    pub socket_receive_buffer: u64,
    /// A broker closes the connection of a larger produce request.
    #[serde(rename = "socket.request.max.bytes", with = "As::<Bytes>")]
    pub socket_request_max_bytes: u64,
    /// The leader refuses a larger batch, or before Kafka 0.11 a larger record.
    #[serde(rename = "message.max.bytes", with = "As::<Bytes<0>>")]
    pub message_max_bytes: u32,
    /// Each broker's limit for sending throttled replicas.
    ///
    /// From Kafka 0.10.1 on. Followers in the ISR count, but are not held back. If no topic has
    /// `leader.replication.throttled.replicas`, all replicas are throttled; Kafka then throttles
    /// none.
    #[serde(rename = "leader.replication.throttled.rate")]
    pub leader_throttled_rate: ThrottleRate,
    /// Each broker's limit for copying throttled replicas.
    ///
    /// From Kafka 0.10.1 on. Replicas without lag count, but are not held back. If no topic has
    /// `follower.replication.throttled.replicas`, all replicas are throttled; Kafka then throttles
    /// none.
    #[serde(rename = "follower.replication.throttled.rate")]
    pub follower_throttled_rate: ThrottleRate,
    /// Number of windows over which a throttle measures its rate.
    ///
    /// It forgets older bytes.
    #[serde(rename = "replication.quota.window.num")]
    #[schemars(range(min = 1, max = 10_000))]
    pub quota_window_num: u32,
    /// Length of each of these windows.
    #[serde(rename = "replication.quota.window.size.seconds")]
    #[schemars(range(min = 1))]
    pub quota_window_size_seconds: u32,
    /// Time between deletions of old segments.
    #[serde(
        rename = "log.retention.check.interval.ms",
        with = "As::<Millis<1, LONG_MAX>>"
    )]
    pub log_retention_check_interval: SimDuration,
    /// The smallest ISR that accepts writes with `acks=all`.
    #[serde(rename = "min.insync.replicas")]
    #[schemars(range(min = 1))]
    pub min_insync_replicas: u32,
    /// How often a broker saves its high watermarks.
    ///
    /// After a crash it starts with the saved ones.
    #[serde(
        rename = "replica.high.watermark.checkpoint.interval.ms",
        with = "As::<Millis<1, LONG_MAX>>"
    )]
    pub high_watermark_checkpoint_interval: SimDuration,
    /// Whether a replica that may lack committed records can be elected.
    ///
    /// KRaft ignores it before Kafka 3.9.
    #[serde(rename = "unclean.leader.election.enable")]
    pub unclean_leader_election: bool,
    /// Whether leadership returns to the preferred replica.
    #[serde(rename = "auto.leader.rebalance.enable")]
    pub auto_leader_rebalance: bool,
    /// Time between automatic preferred elections.
    #[serde(rename = "leader.imbalance.check.interval.seconds")]
    #[schemars(range(min = 1))]
    pub leader_imbalance_check_interval_seconds: u32,
    /// How often a broker sends a heartbeat to the KRaft controller.
    #[serde(
        rename = "broker.heartbeat.interval.ms",
        with = "As::<Millis<1, MILLIS_MAX>>"
    )]
    pub broker_heartbeat_interval: SimDuration,
    /// The KRaft controller fences a broker that is silent for this long.
    #[serde(
        rename = "broker.session.timeout.ms",
        with = "As::<Millis<1, MILLIS_MAX>>"
    )]
    pub broker_session_timeout: SimDuration,
    /// A starting KRaft broker exits if it cannot register for this long.
    ///
    /// It then stays down, unless a `[supervisor]` starts it again.
    #[serde(
        rename = "initial.broker.registration.timeout.ms",
        with = "As::<Millis>"
    )]
    pub registration_timeout: SimDuration,
    /// How long a leader waits for the controller's response to an ISR change.
    ///
    /// Then it sends the request again, on a new connection. From Kafka 2.7 on.
    #[serde(rename = "controller.socket.timeout.ms", with = "As::<Millis>")]
    pub controller_socket_timeout: SimDuration,
    /// The `controller.voters` replace an active controller that is silent for this long.
    #[serde(
        rename = "controller.quorum.fetch.timeout.ms",
        with = "As::<Millis<1>>"
    )]
    pub quorum_fetch_timeout: SimDuration,
    /// Voters repeat a failed election after one to two times this.
    #[serde(
        rename = "controller.quorum.election.timeout.ms",
        with = "As::<Millis<1>>"
    )]
    pub quorum_election_timeout: SimDuration,
    /// 1 makes the quorum dynamic (KIP-853), so that a node with a new disk is no voter.
    ///
    /// This is the feature level of a cluster with `controller.quorum.bootstrap.servers`, from Kafka 3.9 on.
    #[serde(rename = "kraft.version")]
    #[schemars(range(max = 1))]
    pub kraft_version: u32,
    /// ZooKeeper ends a session that is silent for this long.
    ///
    /// It keeps the time between 6 and 60 s, and rounds up to the next tick of 3 s. The controller then moves its
    /// leaderships. Brokers send a ping every third of it. A starting broker exits if it cannot connect for this long.
    #[serde(
        rename = "zookeeper.session.timeout.ms",
        with = "As::<Millis<1, MILLIS_MAX>>"
    )]
    pub zookeeper_session_timeout: SimDuration,
    /// How often a leader looks for slow followers. Only in isrlab. Default: `replica.lag.time.max.ms`; half of it from
    /// KAFKA-4485 (Kafka 0.10.2) on.
    #[serde(rename = "isr.check.period")]
    pub isr_check_period: Option<NonZeroDuration>,
    /// The time that each partition beyond 50 adds to a follower's fetch. Only in isrlab.
    #[serde(rename = "fetch.partition.time", with = "As::<Duration>")]
    pub fetch_partition_time: SimDuration,
    /// Longest random delay before a broker applies metadata. Only in isrlab; fitted.
    #[serde(rename = "metadata.time", with = "As::<Duration>")]
    pub metadata_time: SimDuration,
    /// A broker's time to apply one new leader epoch. Only in isrlab; fitted.
    ///
    /// Other changes take a tenth of it.
    #[serde(rename = "metadata.partition.time", with = "As::<Duration>")]
    pub metadata_partition_time: SimDuration,
    /// A ZooKeeper controller's time to change one partition. Only in isrlab.
    ///
    /// From a published test.
    #[serde(rename = "controller.partition.time", with = "As::<Duration>")]
    pub controller_partition_time: SimDuration,
    /// After a pause, the longest step of a leader's threads. Only in isrlab; fitted.
    ///
    /// The threads race with an overdue check. With 0 the check wins, also in a controller. It also bounds how late a
    /// voter notices a timeout, and so decides how often votes split.
    #[serde(rename = "wake.time", with = "As::<Duration>")]
    pub wake_time: SimDuration,
    /// Random variation of constant fetch latencies and throttle backoffs. Only in isrlab; fitted.
    #[serde(rename = "fetch.jitter.percent")]
    #[schemars(range(max = 50))]
    pub fetch_jitter_percent: u32,
}

impl ReplicationSettings {
    /// The defaults of Kafka 0.8.2, or of the version that added the setting. The table of versions has later changes.
    pub(crate) const OLDEST: Self = Self {
        replica_lag_time_max: millis(10_000),
        replica_lag_max_messages: 4_000,
        replica_fetch_wait_max: millis(500),
        replica_fetch_min_bytes: 1,
        replica_fetch_max_bytes: MIB,
        replica_fetch_response_max_bytes: u64::MAX,
        replica_fetch_backoff: millis(1_000),
        request_timeout: millis(30_000),
        setup_timeout: millis(10_000),
        setup_timeout_max: millis(30_000),
        num_replica_fetchers: 1,
        replica_socket_receive_buffer: 64 * KIB,
        socket_send_buffer: 100 * KIB,
        socket_receive_buffer: 100 * KIB,
        socket_request_max_bytes: 100 * MIB,
        message_max_bytes: 1_000_012,
        leader_throttled_rate: ThrottleRate(None),
        follower_throttled_rate: ThrottleRate(None),
        quota_window_num: 11,
        quota_window_size_seconds: 1,
        log_retention_check_interval: millis(300_000),
        min_insync_replicas: 1,
        high_watermark_checkpoint_interval: millis(5_000),
        unclean_leader_election: true,
        auto_leader_rebalance: true,
        leader_imbalance_check_interval_seconds: 300,
        broker_heartbeat_interval: millis(2_000),
        broker_session_timeout: millis(9_000),
        registration_timeout: millis(60_000),
        controller_socket_timeout: millis(30_000),
        quorum_fetch_timeout: millis(2_000),
        quorum_election_timeout: millis(1_000),
        kraft_version: 0,
        zookeeper_session_timeout: millis(6_000),
        isr_check_period: None,
        // Measured with 1,000 partitions on Kafka 0.10.1.1.
        fetch_partition_time: SimDuration::from_micros(10),
        // See kafka/validation/races.
        metadata_time: millis(10),
        metadata_partition_time: SimDuration::from_micros(500),
        controller_partition_time: millis(3),
        wake_time: millis(10),
        fetch_jitter_percent: 3,
    };

    /// Returns these settings for nodes whose threads take no time, and so do not race.
    pub fn without_races(self) -> Self {
        Self {
            metadata_time: SimDuration::ZERO,
            metadata_partition_time: SimDuration::ZERO,
            controller_partition_time: SimDuration::ZERO,
            wake_time: SimDuration::ZERO,
            fetch_jitter_percent: 0,
            ..self
        }
    }

    /// Returns the timeout of a fetcher's request. A fetch that only waits for data must not time out.
    pub fn fetch_timeout(&self) -> SimDuration {
        let timeout = self.request_timeout;
        let wait = self.replica_fetch_wait_max;
        if timeout > wait {
            timeout
        } else {
            timeout + wait
        }
    }

    /// Returns the time that both brokers need for one fetch of a follower with this many
    /// partitions. They visit all of them, even if the fetch is incremental.
    pub(crate) fn fetch_cost(&self, partitions: usize) -> SimDuration {
        self.fetch_partition_time * partitions.saturating_sub(FREE_PARTITIONS) as u64
    }

    /// Returns the rate with which the brokers start, in bytes per second; `None` for no limit.
    pub fn throttled_rate(&self, side: ThrottleSide) -> Option<u64> {
        match side {
            ThrottleSide::Leader => self.leader_throttled_rate.0,
            ThrottleSide::Follower => self.follower_throttled_rate.0,
        }
    }

    /// Returns the windows over which both throttles measure their rates.
    pub fn quota_windows(&self) -> QuotaWindows {
        QuotaWindows {
            count: self.quota_window_num,
            size_seconds: self.quota_window_size_seconds,
        }
    }

    /// Returns the time between two checks for preferred leaders; `None` if they are switched off.
    pub fn leader_imbalance_check_interval(&self) -> Option<SimDuration> {
        let interval = SimDuration::from_secs(self.leader_imbalance_check_interval_seconds.into());
        self.auto_leader_rebalance.then_some(interval)
    }
}
