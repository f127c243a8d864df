//! The static configuration that all nodes share.
//!
//! A *slot* is the index of a replica among the replicas of its partition.

use super::{ReplicaIndex, Retention};
use crate::controller::BrokerId;
use crate::profile::Defect;
use crate::quota::{QuotaWindows, ThrottleSide};
use crate::time::SimDuration;
use crate::{FollowerTruncation, LeaderSettings, Offset, Profile, ReplicaSet, ReplicaSlot};

/// The partitions of a fetch that take no time. A link's latency is taken to include their cost.
const FREE_PARTITIONS: usize = 50;

#[derive(Clone, Debug)]
pub struct Config {
    pub profile: Profile,
    pub settings: ReplicationSettings,
    /// The number of brokers.
    pub brokers: usize,
    /// Indexed by [`PartitionIndex`](crate::controller::PartitionIndex).
    pub partitions: Vec<PartitionConfig>,
}

/// The broker settings that replication depends on. Each field is named after its Kafka key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ReplicationSettings {
    /// Whole milliseconds.
    pub replica_lag_time_max: SimDuration,
    /// Only the ISR profile `max-messages` reads it.
    pub replica_lag_max_messages: Offset,
    pub replica_fetch_wait_max: SimDuration,
    /// With 0, the leader responds to every fetch immediately.
    pub replica_fetch_min_bytes: u64,
    /// Limit per partition and response. See [`FetchSizeRule`](crate::profile::FetchSizeRule).
    pub replica_fetch_max_bytes: u64,
    /// Limit per response.
    pub replica_fetch_response_max_bytes: u64,
    /// Wait of a fetcher after an error.
    pub replica_fetch_backoff: SimDuration,
    /// The broker's `request.timeout.ms`, which applies to its fetchers.
    pub request_timeout: SimDuration,
    /// The socket buffers in bytes: of the broker's server sockets, and of its fetchers.
    pub socket_send_buffer: u64,
    pub socket_receive_buffer: u64,
    pub replica_socket_receive_buffer: u64,
    /// Fetchers per source broker; at least 1.
    pub num_replica_fetchers: u32,
    /// `leader.replication.throttled.rate` at the start, in bytes per second; `None` for no limit.
    pub leader_throttled_rate: Option<u64>,
    /// `follower.replication.throttled.rate`, likewise.
    pub follower_throttled_rate: Option<u64>,
    pub quota_windows: QuotaWindows,
    /// The time that each partition adds to a follower's fetch; see [`Self::fetch_cost`]. Kafka has
    /// no such setting.
    pub fetch_partition_time: SimDuration,
    /// At least 1.
    pub min_insync_replicas: u32,
    /// Overrides the ISR profile's period of the ISR check. Kafka has no such setting.
    pub isr_check_period: Option<SimDuration>,
    /// `replica.high.watermark.checkpoint.interval.ms`.
    pub high_watermark_checkpoint_interval: SimDuration,
    pub log_retention_check_interval: SimDuration,
    pub unclean_leader_election: bool,
    /// `None` if `auto.leader.rebalance.enable` is false.
    pub leader_imbalance_check_interval: Option<SimDuration>,
    /// KRaft only.
    pub broker_heartbeat_interval: SimDuration,
    /// KRaft only; whole milliseconds.
    pub broker_session_timeout: SimDuration,
    /// Whole milliseconds.
    pub zookeeper_session_timeout: SimDuration,
}

impl ReplicationSettings {
    /// Returns the session timeout of the profile's controller: that of ZooKeeper or of KRaft.
    pub fn session_timeout(&self, profile: &Profile) -> SimDuration {
        match profile.controller.has_zookeeper() {
            true => self.zookeeper_session_timeout,
            false => self.broker_session_timeout,
        }
    }

    /// Returns the timeout of a fetcher's request. A fetch that only waits for data must not time out.
    pub fn fetch_timeout(&self) -> SimDuration {
        let (timeout, wait) = (self.request_timeout, self.replica_fetch_wait_max);
        if timeout > wait {
            timeout
        } else {
            timeout + wait
        }
    }

    /// Returns the time that both brokers need for one fetch of a follower with this many
    /// partitions. They visit all of them, even if the fetch is incremental.
    pub fn fetch_cost(&self, partitions: usize) -> SimDuration {
        self.fetch_partition_time * partitions.saturating_sub(FREE_PARTITIONS) as u64
    }

    /// Returns the rate with which the brokers start, in bytes per second; `None` for no limit.
    pub fn throttled_rate(&self, side: ThrottleSide) -> Option<u64> {
        match side {
            ThrottleSide::Leader => self.leader_throttled_rate,
            ThrottleSide::Follower => self.follower_throttled_rate,
        }
    }

    /// Returns the defaults of a profile.
    pub fn of_profile(profile: &Profile) -> Self {
        let defaults = &profile.defaults;
        let millis = |value: i64| SimDuration::from_millis(value as u64);
        ReplicationSettings {
            replica_lag_time_max: millis(defaults.replica_lag_time_max_ms),
            replica_lag_max_messages: defaults.replica_lag_max_messages,
            replica_fetch_wait_max: millis(defaults.replica_fetch_wait_max_ms),
            replica_fetch_min_bytes: defaults.replica_fetch_min_bytes,
            replica_fetch_max_bytes: defaults.replica_fetch_max_bytes,
            replica_fetch_response_max_bytes: defaults.replica_fetch_response_max_bytes,
            request_timeout: millis(defaults.request_timeout_ms),
            replica_fetch_backoff: millis(defaults.replica_fetch_backoff_ms),
            socket_send_buffer: 100 << 10,
            socket_receive_buffer: 100 << 10,
            replica_socket_receive_buffer: 64 << 10,
            num_replica_fetchers: defaults.num_replica_fetchers,
            leader_throttled_rate: None,
            follower_throttled_rate: None,
            quota_windows: QuotaWindows::default(),
            // Measured with 1,000 partitions on Kafka 4.4.0 and 0.10.1.1.
            fetch_partition_time: SimDuration::from_micros(if profile.has_fetch_sessions {
                6
            } else {
                10
            }),
            min_insync_replicas: defaults.min_insync_replicas,
            isr_check_period: None,
            high_watermark_checkpoint_interval: millis(
                defaults.replica_high_watermark_checkpoint_interval_ms,
            ),
            log_retention_check_interval: SimDuration::from_secs(300),
            unclean_leader_election: defaults.unclean_leader_election_enable,
            leader_imbalance_check_interval: defaults.auto_leader_rebalance_enable.then(|| {
                SimDuration::from_secs(defaults.leader_imbalance_check_interval_seconds.into())
            }),
            broker_heartbeat_interval: millis(defaults.broker_heartbeat_interval_ms),
            broker_session_timeout: millis(defaults.broker_session_timeout_ms),
            zookeeper_session_timeout: millis(defaults.zookeeper_session_timeout_ms),
        }
    }
}

#[derive(Clone, Debug)]
pub struct PartitionConfig {
    /// All brokers that have a replica at some time, indexed by slot.
    pub hosts: Vec<Host>,
    pub leader: LeaderSettings,
    /// `None` if it keeps every record.
    pub retention: Option<Retention>,
    /// The fetcher thread that replicates this partition; see [`fetcher_number`].
    pub fetcher: u32,
    /// The bytes at the end of its log that are in the page cache.
    pub cached_bytes: u64,
}

/// The location of a replica.
#[derive(Clone, Copy, Debug)]
pub struct Host {
    pub broker: BrokerId,
    pub replica: ReplicaIndex,
}

impl PartitionConfig {
    pub fn slot_of(&self, broker: BrokerId) -> Option<ReplicaSlot> {
        self.hosts.iter().position(|host| host.broker == broker)
    }

    pub(super) fn replica_on(&self, broker: BrokerId) -> Option<ReplicaIndex> {
        self.slot_of(broker).map(|slot| self.hosts[slot].replica)
    }

    pub fn slots(&self, brokers: &[BrokerId]) -> ReplicaSet {
        brokers
            .iter()
            .filter_map(|&broker| self.slot_of(broker))
            .collect()
    }
}

impl Config {
    /// Returns the timeout of a broker's session with the KRaft controller or with ZooKeeper.
    pub fn session_timeout(&self) -> SimDuration {
        self.settings.session_timeout(&self.profile)
    }

    /// Returns the time between two heartbeats. A ZooKeeper client pings three times per session timeout.
    pub fn heartbeat_interval(&self) -> SimDuration {
        match self.profile.controller.has_zookeeper() {
            true => self.settings.zookeeper_session_timeout / 3,
            false => self.settings.broker_heartbeat_interval,
        }
    }

    /// Whether the leader epoch fences requests of followers (KIP-320).
    pub(super) fn fences_followers(&self) -> bool {
        self.profile.follower_truncation >= FollowerTruncation::SharedEpochEndFenced
            && !self.profile.defects.contains(Defect::Kip320FirstTry)
    }
}

/// Returns which of `num.replica.fetchers` fetches a partition
/// (`AbstractFetcherManager.getFetcherId`).
pub fn fetcher_number(topic: &str, partition: u32, fetchers: u32) -> u32 {
    let hash = topic.encode_utf16().fold(0i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(unit.into())
    });
    let mixed = hash.wrapping_mul(31).wrapping_add(partition as i32);
    // Kafka's Utils.abs turns the smallest integer into 0.
    mixed.checked_abs().unwrap_or(0) as u32 % fetchers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fetcher_numbers_follow_java() {
        // "orders".hashCode() in Java is −1008770331.
        let hash = -1_008_770_331i32;
        for partition in 0..7 {
            let expected = hash.wrapping_mul(31).wrapping_add(partition).unsigned_abs() % 4;
            assert_eq!(fetcher_number("orders", partition as u32, 4), expected);
        }
        assert_eq!(fetcher_number("", 5, 4), 1);
    }
}
