//! The samples of the lags of mirrors and share groups.
//!
//! A *reader* is a mirror or a share group. Its *backlog* is the true number of records that it still has to
//! process. A *formula* estimates that number from the values that Kafka has, and its result is the
//! *reported lag*. A [`LagSample`] holds both, so that observers can compare them.

use serde::Serialize;

use crate::engine::SimTime;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::formula::{Formula, LagInputs};
use isrlab_protocol::share::{ShareOffset, SharePartition, StateSummary};
use isrlab_protocol::{Offset, ProduceError, TimeMs};

/// The lag of a mirror or share group at a sampling time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct LagSample<'a> {
    /// The partition that the mirror or share group reads; `None` for the sum of several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partition: Option<PartitionIndex>,
    /// Whether the sample covers the whole reader: it is the sum of all partitions, or there is only one.
    #[serde(skip)]
    pub is_total: bool,
    /// The mirror's or group's name.
    pub actor: &'a str,
    /// The formula that computed the lag.
    pub formula: &'a Formula,
    /// The reported lag in records; `None` if it is unknown. A sum omits the unknown ones.
    pub reported: Option<i64>,
    /// The committed records that the reader has to process, or to process again.
    pub backlog: i64,
    /// The values from which the reported lag was computed. A sum has none.
    #[serde(skip)]
    pub inputs: LagInputs,
    /// The records that the mirror has copied, or that the group's members have accepted or
    /// rejected, since time 0. A repeated record counts again, and a deleted one does not count.
    pub processed: u64,
    /// The age of the end offset that the formula uses, in milliseconds.
    pub end_age_ms: Option<TimeMs>,
    /// The age of the mirror's last replicated offset (LRO) or of the share group's state summary,
    /// in milliseconds.
    pub progress_age_ms: Option<TimeMs>,
    /// The rises of the reported lag beyond the new records, counted since time 0.
    #[serde(skip)]
    pub rises: ExcessRises,
    /// The reports for an empty backlog since time 0.
    #[serde(skip)]
    pub drained: Drained,
    /// The reader's state at the sampling time.
    #[serde(skip)]
    pub parts: LagParts<'a>,
}

/// The times that a partition's reported lag rose by more than the new records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExcessRises {
    /// Whether any report had an earlier one to compare with.
    pub is_tested: bool,
    /// The reports with such a rise, including those between two samples.
    pub count: u64,
    /// The rises during which only new records raised the backlog.
    pub alone: u64,
    /// The largest rise beyond the new records, in records.
    pub max: i64,
}

impl ExcessRises {
    /// Adds the rises of another partition.
    pub(crate) fn plus(self, other: Self) -> Self {
        ExcessRises {
            is_tested: self.is_tested || other.is_tested,
            count: self.count + other.count,
            alone: self.alone + other.alone,
            max: self.max.max(other.max),
        }
    }
}

/// The lag that a formula reports for a partition whose backlog is gone, once it has read its inputs again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Drained {
    /// The formula never had to report on an empty backlog.
    #[default]
    NotTested,
    /// The formula always reported 0.
    Zero,
    /// The formula reported another lag or none, but has reached 0 since.
    Late,
    /// The latest such lag was unknown, and the formula has not reported 0 since.
    Unknown,
    /// The latest such lag in records. The formula has not reported 0 since.
    Stays(i64),
}

impl Drained {
    /// Returns the worse of two results: the later variant, or the lag that is farther from 0.
    pub(crate) fn worse(self, other: Self) -> Self {
        std::cmp::max_by_key(self, other, |result| match result {
            Drained::NotTested => (0, 0),
            Drained::Zero => (1, 0),
            Drained::Late => (2, 0),
            Drained::Unknown => (3, 0),
            Drained::Stays(lag) => (4, lag.unsigned_abs()),
        })
    }
}

impl LagSample<'_> {
    /// Returns the reported lag minus the backlog, in records; `None` if the lag is unknown.
    pub fn error(&self) -> Option<i64> {
        Some(self.reported?.saturating_sub(self.backlog))
    }
}

/// One formula's samples of one or more partitions, added up. The fields are those of [`LagSample`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LagSum {
    pub reported: Option<i64>,
    /// The number of partitions whose lag is unknown.
    pub unknown: u64,
    /// Whether one of those has a backlog.
    pub is_partial: bool,
    backlog: i64,
    processed: u64,
    /// When the oldest end offset was read.
    pub end_read_at: Option<SimTime>,
    /// When the oldest progress was read.
    pub progress_read_at: Option<SimTime>,
    pub rises: ExcessRises,
    pub drained: Drained,
}

/// Combines two values, either of which can be missing.
fn combine<T>(one: Option<T>, other: Option<T>, merge: impl Fn(T, T) -> T) -> Option<T> {
    match (one, other) {
        (Some(one), Some(other)) => Some(merge(one, other)),
        (one, other) => one.or(other),
    }
}

impl LagSum {
    /// Returns the values of one partition. A sum outlasts its samples, so it has times in place of their ages.
    pub(crate) fn of(
        sample: &LagSample<'_>,
        end_read_at: Option<SimTime>,
        progress_read_at: Option<SimTime>,
    ) -> Self {
        let is_unknown = sample.reported.is_none();
        LagSum {
            reported: sample.reported,
            unknown: is_unknown.into(),
            is_partial: is_unknown && sample.backlog > 0,
            backlog: sample.backlog,
            processed: sample.processed,
            end_read_at,
            progress_read_at,
            rises: sample.rises,
            drained: sample.drained,
        }
    }

    #[inline]
    pub(crate) fn plus(self, other: &Self) -> Self {
        LagSum {
            reported: combine(self.reported, other.reported, i64::saturating_add),
            unknown: self.unknown + other.unknown,
            is_partial: self.is_partial || other.is_partial,
            backlog: self.backlog + other.backlog,
            processed: self.processed + other.processed,
            end_read_at: combine(self.end_read_at, other.end_read_at, SimTime::min),
            progress_read_at: combine(self.progress_read_at, other.progress_read_at, SimTime::min),
            rises: self.rises.plus(other.rises),
            drained: self.drained.worse(other.drained),
        }
    }

    /// Returns the total of a reader with several partitions, as a sample at the time `at`.
    pub(crate) fn sample<'a>(
        &self,
        actor: &'a str,
        formula: &'a Formula,
        at: SimTime,
    ) -> LagSample<'a> {
        let age = |read_at: Option<SimTime>| read_at.map(|read_at| (at - read_at).into());
        LagSample {
            partition: None,
            is_total: true,
            actor,
            formula,
            reported: self.reported,
            backlog: self.backlog,
            inputs: LagInputs::default(),
            processed: self.processed,
            end_age_ms: age(self.end_read_at),
            progress_age_ms: age(self.progress_read_at),
            rises: self.rises,
            drained: self.drained,
            parts: LagParts::Sum,
        }
    }
}

/// The state of a reader in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LagParts<'a> {
    /// Several partitions have no common offsets.
    Sum,
    /// A mirror.
    Mirror {
        /// The number of the partition's task.
        task: u32,
        /// The state of the partition's task.
        state: TaskState,
    },
    /// A share group.
    Share {
        /// The share partition on its leader.
        leader: &'a SharePartition,
        /// The state that the share coordinator has persisted.
        persisted: StateSummary,
        /// The partition's high watermark.
        high_watermark: Offset,
        /// The records that members have accepted or rejected, or that reached the delivery limit.
        finished: u64,
        /// The group coordinator's latest `DescribeShareGroupOffsets` response, if any.
        described: Option<ShareOffset>,
        /// The records that left the backlog although no member ever accepted or rejected them.
        unprocessed: i64,
        /// Whether records were deleted while they were waiting for a member.
        has_deleted: bool,
    },
}

/// The state of a mirror's Connect task.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TaskState {
    /// The task polls, waits for its producer, or is stopping in an orderly way.
    #[default]
    Running,
    /// A fault has stopped the task.
    Stopped,
    /// The target refused a record. Connect does not restart a failed task.
    Failed(ProduceError),
}
