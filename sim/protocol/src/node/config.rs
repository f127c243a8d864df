//! The static configuration that all nodes share.
//!
//! A *slot* is the index of a replica among the replicas of its partition.

use smallvec::SmallVec;

use super::ReplicaIndex;
use crate::controller::zookeeper::TICK_MS;
use crate::controller::{BrokerIndex, ControllerRules, PartitionIndex};
use crate::profile::Defect;
use crate::settings::ReplicationSettings;
use crate::time::{SimDuration, SimTime};
use crate::{FollowerTruncation, LeaderSettings, Offset, Profile, ReplicaSet, ReplicaSlot};

/// The number of pings that a ZooKeeper client sends within one session timeout.
const PINGS_PER_SESSION_TIMEOUT: u64 = 3;
/// ZooKeeper keeps a session timeout between these numbers of ticks (`minSessionTimeout`, `maxSessionTimeout`).
const SESSION_TICKS_MIN: u64 = 2;
const SESSION_TICKS_MAX: u64 = 20;
/// The factor in Java's `String.hashCode`. Kafka also uses it to mix in the partition.
const JAVA_HASH_FACTOR: i32 = 31;

/// The layout and settings of a cluster. No node can change them.
#[derive(Clone, Debug)]
pub struct Config {
    /// The Kafka version of all brokers and the controller.
    pub profile: Profile,
    /// The settings that all brokers share.
    pub settings: ReplicationSettings,
    /// The settings that the leaders of all partitions share. [`Self::leader_settings`] adds the rest.
    pub leader: LeaderSettings<'static>,
    /// The number of brokers.
    pub brokers: usize,
    /// The partitions of all topics, indexed by [`PartitionIndex`].
    pub partitions: Vec<PartitionConfig>,
    /// The scripted limits of each follower, in the order of their times. Usually empty.
    pub read_limits: Vec<ReadLimit>,
}

/// A scripted limit on a follower's fetches. It replays a slow follower of the ISR model, and is no rule of Kafka.
#[derive(Clone, Copy, Debug)]
pub struct ReadLimit {
    /// The broker that fetches.
    pub follower: BrokerIndex,
    /// The limit applies from this time until the follower's next one.
    pub from: SimTime,
    /// The most records that a fetch reads from one partition.
    pub records: u32,
}

impl ReplicationSettings {
    /// Returns the session timeout of the profile's controller: the one that ZooKeeper grants, or that of KRaft.
    pub fn session_timeout(&self, profile: &Profile) -> SimDuration {
        if profile.controller.has_zookeeper() {
            let tick = TICK_MS.to_duration();
            (self.zookeeper_session_timeout)
                .clamp(tick * SESSION_TICKS_MIN, tick * SESSION_TICKS_MAX)
        } else {
            self.broker_session_timeout
        }
    }

    /// Returns how long a killed broker must stay down, so that its next process does not meet its ZooKeeper session
    /// and exit. That is the session timeout and one tick of ZooKeeper, or 0 if the profile's brokers wait instead.
    pub fn restart_after_min(&self, profile: &Profile) -> SimDuration {
        match profile.controller {
            ControllerRules::ZooKeeper(rules) if !rules.waits_for_old_session => {
                self.session_timeout(profile) + TICK_MS.to_duration()
            }
            _ => SimDuration::ZERO,
        }
    }
}

/// The placement of a partition, and the settings of its topic.
#[derive(Clone, Debug)]
pub struct PartitionConfig {
    /// All brokers that have a replica at some time, indexed by slot.
    pub hosts: SmallVec<[Host; 3]>,
    /// `min.insync.replicas` at the start.
    pub min_insync_replicas: u32,
    /// Partition 0 of its topic under [`Defect::MinIsrOfPartition0`], and `None` otherwise.
    pub min_isr_capped_by: Option<PartitionIndex>,
    /// `unclean.leader.election.enable` of its topic, or else of the brokers.
    pub unclean_leader_election: bool,
    /// The fetcher thread that replicates this partition; see [`fetcher_number`].
    pub fetcher: u32,
    /// The bytes at the end of its log that are in the page cache.
    pub cached_bytes: u64,
    /// `max.message.bytes`.
    pub max_message_bytes: u32,
    /// `segment.bytes`, which also limits a batch.
    pub segment_bytes: u32,
}

/// The location of a replica.
#[derive(Clone, Copy, Debug)]
pub struct Host {
    /// The broker that stores the replica.
    pub broker: BrokerIndex,
    /// The replica's index among those of its broker.
    pub replica: ReplicaIndex,
}

impl PartitionConfig {
    /// Returns the slot of a broker's replica; `None` if the broker never hosts this partition.
    pub fn slot_of(&self, broker: BrokerIndex) -> Option<ReplicaSlot> {
        self.hosts.iter().position(|host| host.broker == broker)
    }

    /// Returns the index of this partition's replica on a broker; `None` if the broker never hosts it.
    #[inline]
    pub(super) fn replica_on(&self, broker: BrokerIndex) -> Option<ReplicaIndex> {
        let host = self.hosts.iter().find(|host| host.broker == broker)?;
        Some(host.replica)
    }

    /// Returns the slots of these brokers, and skips any that never host this partition.
    pub fn slots(&self, brokers: &[BrokerIndex]) -> ReplicaSet {
        brokers
            .iter()
            .filter_map(|&broker| self.slot_of(broker))
            .collect()
    }
}

impl Config {
    /// Returns the most records that a fetch of `follower` may read from one partition.
    #[inline]
    pub(super) fn read_limit(&self, follower: BrokerIndex, now: SimTime) -> Offset {
        let current = self
            .read_limits
            .iter()
            .rfind(|limit| limit.follower == follower && limit.from <= now);
        current.map_or(Offset::MAX, |limit| limit.records.into())
    }

    /// Returns the settings of a leader with this `min.insync.replicas` and the profile's custom rule.
    #[inline]
    pub fn leader_settings(&self, min_insync_replicas: u32) -> LeaderSettings<'_> {
        LeaderSettings {
            min_insync_replicas,
            ..self.leader
        }
        .with_rule(self.profile.custom_rule())
    }

    /// Returns the timeout of a broker's session with the KRaft controller or with ZooKeeper.
    pub fn session_timeout(&self) -> SimDuration {
        self.settings.session_timeout(&self.profile)
    }

    /// Returns the time between two heartbeats, or between two pings to ZooKeeper.
    pub fn heartbeat_interval(&self) -> SimDuration {
        if self.profile.controller.has_zookeeper() {
            self.session_timeout() / PINGS_PER_SESSION_TIMEOUT
        } else {
            self.settings.broker_heartbeat_interval
        }
    }

    /// Returns how long a broker waits for the response to a heartbeat or a registration. `BrokerServer.startup` gives
    /// their channel this timeout.
    pub fn heartbeat_timeout(&self) -> SimDuration {
        if self.profile.retries_at_heartbeat_interval {
            self.heartbeat_interval()
        } else {
            self.session_timeout() / 2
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
        hash.wrapping_mul(JAVA_HASH_FACTOR)
            .wrapping_add(unit.into())
    });
    let mixed = hash
        .wrapping_mul(JAVA_HASH_FACTOR)
        .wrapping_add(partition as i32);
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
