//! The input of the history checker, apart from the events.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::engine::{SimDuration, SimTime};
use crate::event::PartitionIndex;
use isrlab_protocol::Acks;

/// The settings that decide which guarantees Kafka gives.
#[derive(Clone, Debug, Default)]
pub struct CheckerConfig {
    /// The time after which the load stops.
    pub duration: SimDuration,
    /// The time without faults after which the cluster must be healthy.
    pub quiet_time: SimDuration,
    /// A record is late if it waits for longer than this plus `linger.ms`.
    pub outage_threshold: SimDuration,
    /// Whether appends and high watermarks are reported when they happen.
    ///
    /// If not, a broker's acknowledgement counts as the commit. Outages then count as measured only if all producers
    /// have `acks=all`.
    pub observes_commits: bool,
    /// Whether the controller keeps eligible leader replicas (KIP-966). This only serves to name a cause.
    pub has_elr: bool,
    /// All partitions. Events identify a partition by its index here.
    pub partitions: Vec<PartitionInfo>,
    /// All producers. Events identify a producer by its index here.
    pub producers: Vec<ProducerInfo>,
    /// The consumers of applications. Events identify a consumer by its index here.
    pub consumers: Vec<ConsumerInfo>,
}

/// What the checker must know of a consumer before the first event.
#[derive(Clone, Debug)]
pub struct ConsumerInfo {
    /// The indices of the partitions that it reads.
    pub partitions: Range<u32>,
    /// When it sends its first fetch.
    pub start: SimTime,
    /// `fetch.max.wait.ms`.
    pub fetch_max_wait: SimDuration,
}

/// What the checker must know of a partition before the first event.
#[derive(Clone, Debug)]
pub struct PartitionInfo {
    /// The ids of all brokers that have a replica at some time.
    pub brokers: Vec<i32>,
    /// `min.insync.replicas` at time 0. Events report later changes.
    pub min_insync_replicas: u32,
}

/// The settings that limit how long a record waits for its outcome.
#[derive(Clone, Copy, Debug)]
pub struct DeliveryLimits {
    /// `delivery.timeout.ms`.
    pub delivery_timeout: SimDuration,
    /// `max.block.ms`.
    pub max_block: SimDuration,
    /// The time between the client's checks for expired requests; zero if it checks continuously.
    pub scan_interval: SimDuration,
}

/// What the checker must know of a producer before the first event.
#[derive(Clone, Debug)]
pub struct ProducerInfo {
    /// The indices of the partitions that the producer writes to.
    pub partitions: Range<u32>,
    /// The `acks` setting. Only `all` promises that acknowledged records are kept.
    pub acks: Acks,
    /// `enable.idempotence`. With it, duplicates and reordering are violations.
    pub is_idempotent: bool,
    /// `linger.ms`. This part of a wait does not count as a delay.
    pub linger: SimDuration,
    /// For how long the producer keeps trying to send a record. A longer problem can make records fail.
    pub retry_time: SimDuration,
    /// `None` if the client has no delivery timeout, or the events lack the exact times of its outcomes.
    pub deadline: Option<DeliveryLimits>,
    /// For the producer of a mirror: the source of each target partition.
    pub mirror_sources: BTreeMap<PartitionIndex, PartitionIndex>,
}
