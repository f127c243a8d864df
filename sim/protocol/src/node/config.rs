//! What every node knows from the start.

use super::ReplicaIndex;
use crate::controller::BrokerId;
use crate::profile::Defect;
use crate::time::SimDuration;
use crate::{FollowerTruncation, LeaderSettings, Profile, ReplicaSet, ReplicaSlot};

#[derive(Clone, Debug)]
pub struct Config {
    pub profile: Profile,
    pub settings: Settings,
    pub brokers: usize,
    /// By [`PartitionIndex`](crate::controller::PartitionIndex).
    pub partitions: Vec<PartitionConfig>,
}

/// The settings of all brokers, named after Kafka's keys. Sizes are bytes.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    pub replica_fetch_wait_max: SimDuration,
    pub replica_fetch_min_bytes: u64,
    pub replica_fetch_max_bytes: u64,
    pub replica_fetch_response_max_bytes: u64,
    pub replica_fetch_backoff: SimDuration,
    pub request_timeout: SimDuration,
    pub high_watermark_checkpoint_interval: SimDuration,
    pub unclean_leader_election: bool,
    /// With ZooKeeper: the time between two pings.
    pub heartbeat_interval: SimDuration,
    /// The session with the KRaft controller, or with ZooKeeper.
    pub session_timeout: SimDuration,
}

#[derive(Clone, Debug)]
pub struct PartitionConfig {
    /// By slot: all brokers that have a replica at some time.
    pub hosts: Vec<Host>,
    pub leader: LeaderSettings,
    /// See [`fetcher_number`].
    pub fetcher: u32,
}

/// Where a replica is.
#[derive(Clone, Copy, Debug)]
pub struct Host {
    pub broker: BrokerId,
    pub replica: ReplicaIndex,
}

impl PartitionConfig {
    pub fn slot_of(&self, broker: BrokerId) -> Option<ReplicaSlot> {
        self.hosts.iter().position(|host| host.broker == broker)
    }

    pub fn replica_on(&self, broker: BrokerId) -> Option<ReplicaIndex> {
        self.slot_of(broker).map(|slot| self.hosts[slot].replica)
    }

    pub fn slots(&self, brokers: &[BrokerId]) -> ReplicaSet {
        brokers.iter().filter_map(|&broker| self.slot_of(broker)).collect()
    }
}

impl Config {
    /// Whether the leader epoch fences requests of followers (KIP-320).
    pub(super) fn fences_followers(&self) -> bool {
        self.profile.follower_truncation >= FollowerTruncation::SharedEpochEndFenced
            && !self.profile.defects.contains(Defect::Kip320FirstTry)
    }
}

/// Which of `num.replica.fetchers` fetches a partition (`AbstractFetcherManager.getFetcherId`).
pub fn fetcher_number(topic: &str, partition: u32, fetchers: u32) -> u32 {
    let hash = topic.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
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
