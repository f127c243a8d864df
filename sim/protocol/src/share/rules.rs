//! The settings of share partitions, and their rules by Kafka version.
//!
//! [`ShareRules`] stands for a version. Each of its methods describes one difference between versions.
//! The rules follow the sources of 4.0.2, 4.1.2, 4.2.1 and 4.3.1, and recordings of 4.4.0.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::TimeMs;
use crate::client::ConsumerSettings;
use crate::value::{As, Millis};

/// Defects of released Kafka versions; a partition has none unless they are switched on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Deserialize, Serialize)]
pub struct ShareDefects {
    /// KAFKA-19859, fixed in 4.2: after the log start offset has passed acquired records, their
    /// release moves the start offset back, because the search begins at the oldest in-flight
    /// record.
    pub start_offset_moves_back: bool,
    /// KAFKA-18494, fixed in 4.1: a new leader skips the offsets that were acquired when the old one
    /// failed, because they were not persisted. They are never delivered again.
    pub loses_acquired_at_failover: bool,
    /// KAFKA-19476, fixed in 4.2: if a state write fails after the acquisition lock has expired,
    /// the record returns to Acquired without a lock. No other member ever gets it.
    pub keeps_expired_locks: bool,
    /// [`crate::profile::Defect::DeletedInFlight`], in every release: a deletion raises the start offset,
    /// but fetches, rollbacks and the search for gaps still use the offsets below it.
    pub keeps_deleted_records: bool,
}

/// The settings of a share partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize, Serialize, JsonSchema)]
pub struct ShareSettings {
    /// The behaviour of this version.
    #[schemars(skip)]
    pub rules: ShareRules,
    /// A share group archives a record after this many deliveries.
    ///
    /// Kafka accepts 2 to 10.
    #[serde(rename = "group.share.delivery.count.limit")]
    #[schemars(range(min = 1, max = 1_000))]
    pub delivery_count_limit: u16,
    /// Maximum number of records in flight in a share partition.
    ///
    /// Kafka accepts 100 to 10,000.
    #[serde(rename = "group.share.partition.max.record.locks")]
    #[schemars(range(min = 1))]
    pub max_record_locks: u32,
    /// How long a member of a share group may hold a record.
    ///
    /// Kafka accepts 1 s to 1 h.
    #[serde(rename = "group.share.record.lock.duration.ms", with = "As::<Millis>")]
    pub record_lock_duration_ms: TimeMs,
    /// Whether members get whole batches or at most `max.poll.records`, from Kafka 4.2 on.
    #[serde(rename = "share.acquire.mode")]
    pub acquire_mode: AcquireMode,
    /// The defects that are switched on.
    #[schemars(skip)]
    pub defects: ShareDefects,
}

impl Default for ShareSettings {
    /// The defaults of Kafka 4.4.
    fn default() -> Self {
        ShareRules::Kafka44.settings()
    }
}

named_enum! {
    /// The rules of share groups in one Kafka version. A later version compares as greater.
    pub enum ShareRules: "share rules" {
        /// Early access.
        Kafka40 = "4.0",
        /// Preview.
        Kafka41 = "4.1",
        /// Adds the lag (KIP-1226), acquire modes and throttled redeliveries.
        Kafka42 = "4.2",
        /// A group can have its own delivery limit and lock limit.
        Kafka43 = "4.3",
        /// A write cannot lower the persisted start offset.
        Kafka44 = "4.4",
    }
}

named_enum! {
    /// `share.acquire.mode` (KIP-1206): whether a fetch may exceed `max.poll.records`.
    pub enum AcquireMode: "acquire mode" {
        /// A member gets whole batches.
        BatchOptimized = "batch_optimized",
        /// A member gets at most `max.poll.records`.
        RecordLimit = "record_limit",
    }
}

impl ShareRules {
    /// Returns this version's default settings (`ShareGroupConfig`) and its defects, except those
    /// that the profile switches on through a [`Defect`](crate::profile::Defect).
    pub fn settings(self) -> ShareSettings {
        ShareSettings {
            rules: self,
            delivery_count_limit: 5,
            max_record_locks: if self < Self::Kafka41 { 200 } else { 2_000 },
            record_lock_duration_ms: TimeMs(30_000),
            acquire_mode: AcquireMode::BatchOptimized,
            defects: ShareDefects {
                start_offset_moves_back: matches!(self, Self::Kafka40 | Self::Kafka41),
                loses_acquired_at_failover: self == Self::Kafka40,
                ..ShareDefects::default()
            },
        }
    }

    /// Whether this version has the share group setting `name` (`ShareGroupConfig`, `GroupConfig`
    /// and `ConsumerConfig`). Does not validate the name: an unknown one returns `true`.
    pub fn has_setting(self, name: &str) -> bool {
        match name {
            "share.acquire.mode" => self >= Self::Kafka42,
            "share.delivery.count.limit"
            | "share.partition.max.record.locks"
            | "group.share.min.delivery.count.limit"
            | "group.share.max.delivery.count.limit"
            | "group.share.min.partition.max.record.locks"
            | "group.share.max.partition.max.record.locks" => self >= Self::Kafka43,
            _ => true,
        }
    }

    /// Whether the share coordinator stores the delivery complete count, so that the group
    /// coordinator can report a lag (KIP-1226, 4.2).
    pub fn reports_lag(self) -> bool {
        self >= Self::Kafka42
    }

    /// Whether a fetch tells the leader `max.poll.records`. In 4.0 only its size limits a fetch
    /// (`ShareSessionHandler.newShareFetchBuilder`).
    pub fn fetch_has_record_limit(self) -> bool {
        self != Self::Kafka40
    }

    /// Returns the most bytes that a fetch reads from each of its `partitions`; at least 1. From 4.1
    /// on they have equal parts of `fetch.max.bytes` (`PartitionMaxBytesStrategy`).
    pub fn partition_max_bytes(self, settings: &ConsumerSettings, partitions: usize) -> u64 {
        match self {
            Self::Kafka40 => settings.max_partition_fetch_bytes.max(1),
            _ => (settings.fetch_max_bytes / partitions.max(1) as u64).max(1),
        }
    }

    /// Returns how many members read each partition (`SimpleAssignor`). `None` for 4.1, where each
    /// member gets the partition that its id hashes to, and each other partition gets one member.
    pub fn members_per_partition(self, members: usize, partitions: usize) -> Option<usize> {
        match self {
            Self::Kafka40 => Some(members),
            Self::Kafka41 => None,
            _ => Some(members.div_ceil(partitions)),
        }
    }

    /// Whether a closed connection releases the member's records (`ShareSessionCache`, 4.1).
    pub fn releases_on_disconnect(self) -> bool {
        self >= Self::Kafka41
    }

    /// Whether waiting fetches are retried when a write moves the start offset
    /// (`SharePartition.rollbackOrProcessStateUpdates`, 4.1).
    pub fn retries_when_start_moves(self) -> bool {
        self >= Self::Kafka41
    }

    /// Whether a waiting member gets a released record as soon as the release is written. Before
    /// 4.2, `SharePartition.nextFetchOffset` returns that record during the write. Fetches then
    /// return nothing without waiting, and the member repeats them.
    pub fn redelivers_after_write(self) -> bool {
        self < Self::Kafka42
    }

    /// Whether a fetch acquires only as many records as there are free locks, rounded up to a whole
    /// batch (`SharePartition.lastOffsetAndMaxRecordsToAcquire`, 4.2). Before, one free lock is
    /// enough for a fetch of any size.
    pub(super) fn caps_fetch_by_locks(self) -> bool {
        self >= Self::Kafka42
    }

    /// Whether neighbouring records of a split batch are returned as one range
    /// (`ShareFetchUtils.accumulateAcquiredRecords`, 4.2).
    pub(super) fn merges_acquired_ranges(self) -> bool {
        self >= Self::Kafka42
    }

    /// Whether records near the delivery limit are delivered in smaller portions
    /// (`SharePartition.shouldThrottleRecordsDelivery`, 4.2).
    pub(super) fn throttles_redelivery(self) -> bool {
        self >= Self::Kafka42
    }

    /// Whether the share coordinator keeps its start offset and delivery complete count if a write
    /// has a lower start offset, or the same start offset and a lower count
    /// (`ShareCoordinatorShard.generateShareStateRecord`, 4.4).
    pub(super) fn keeps_persisted_progress(self) -> bool {
        self >= Self::Kafka44
    }
}
