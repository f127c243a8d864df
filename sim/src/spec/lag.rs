//! The specification of mirrors and share groups.
//!
//! A mirror is a source connector of MirrorMaker 2. In a share group, a "write" sends
//! the state of records from the leader to the share coordinator.
//!
//! Both are *readers*. A reader's *backlog* is the true number of records that it still has to process,
//! and its *lag* is the estimate of that number that a formula reports.

use std::sync::Arc;

use crate::engine::{SimDuration, SimTime};
use isrlab_protocol::Offset;
use isrlab_protocol::client::OffsetReset;
use isrlab_protocol::formula::{Formula, OwnFormula, ReaderKind};
use isrlab_protocol::profile::ClientProfile;
use isrlab_protocol::share::ShareSettings;

/// The mirrors and share groups of a cluster.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct LagSpec {
    /// The interval at which the metrics compare reported lags with backlogs; above 0 if there is a
    /// mirror or share group.
    pub check_interval: SimDuration,
    /// The interval at which observers get lags; also above 0. It changes no metric of lag.
    pub sample_interval: SimDuration,
    /// Observers get the lags of single partitions at most this often. They get every total.
    pub partition_interval: SimDuration,
    /// The time of one more sample: the end of the scenario. A trace that stops earlier has none.
    pub last_sample: SimTime,
    /// A reported lag is *wrong* while it differs from the backlog by more than this many records.
    pub tolerance: u64,
    /// MirrorMaker 2's source connectors.
    pub mirrors: Vec<MirrorSpec>,
    /// The share groups (KIP-932).
    pub share_groups: Vec<ShareGroupSpec>,
    /// The user's formulas. Each applies to all readers that it fits.
    pub own_formulas: Vec<Arc<OwnFormula>>,
}

impl LagSpec {
    /// Whether the cluster has neither a mirror nor a share group.
    pub(crate) fn is_empty(&self) -> bool {
        self.mirrors.is_empty() && self.share_groups.is_empty()
    }

    /// Returns the formulas that compute the lag of each reader of this kind.
    pub fn formulas(&self, kind: ReaderKind) -> Vec<Formula> {
        Formula::all(kind, &self.own_formulas)
    }

    /// Returns each formula that a mirror or share group of the cluster computes, once.
    pub fn formulas_in_use(&self) -> Vec<Formula> {
        let mut formulas = Vec::new();
        if !self.mirrors.is_empty() {
            formulas = self.formulas(ReaderKind::Mirror);
        }
        if !self.share_groups.is_empty() {
            // A formula of the user can fit both kinds.
            let mut others = self.formulas(ReaderKind::ShareGroup);
            others.retain(|formula| !formulas.contains(formula));
            formulas.extend(others);
        }
        formulas
    }

    /// Returns the indices of a mirror's tasks, counted across all mirrors.
    pub(crate) fn tasks_of(&self, mirror: usize) -> std::ops::Range<usize> {
        // Each task has one producer, and the producers of all tasks are consecutive.
        let first = (self.mirrors[mirror].producer - self.mirrors[0].producer) as usize;
        first..first + self.mirrors[mirror].tasks as usize
    }

    /// Returns the number of tasks of all mirrors.
    pub fn tasks(&self) -> usize {
        match self.mirrors.len() {
            0 => 0,
            count => self.tasks_of(count - 1).end,
        }
    }

    /// Returns the index of the task that owns a producer, if any.
    pub(crate) fn task_of_producer(&self, producer: u32) -> Option<usize> {
        let first_producer = self.mirrors.first()?.producer;
        Some(producer.checked_sub(first_producer)? as usize)
    }

    /// Returns the index of the task that owns a consumer, if any.
    pub(crate) fn task_of_consumer(&self, consumer: u32) -> Option<usize> {
        let first_consumer = self.mirrors.first()?.consumer;
        let task = consumer.checked_sub(first_consumer)? as usize;
        (task < self.tasks()).then_some(task)
    }

    /// Returns the sources and targets of the task that owns a producer; none for other producers.
    ///
    /// The tasks get the partitions in turn (`MirrorSourceConnector.taskConfigs`).
    pub fn copied_by(&self, producer: u32) -> impl Iterator<Item = &(PartitionRef, PartitionRef)> {
        let owner = self
            .mirrors
            .iter()
            .rfind(|mirror| mirror.producer <= producer);
        owner.into_iter().flat_map(move |mirror| {
            let task = (producer - mirror.producer) as usize;
            mirror
                .partitions
                .iter()
                .skip(task)
                .step_by(mirror.tasks as usize)
        })
    }
}

/// A partition: the index of its topic in [`ClusterSpec::topics`](super::ClusterSpec::topics), and
/// its number within that topic.
pub type PartitionRef = (usize, usize);

/// One source connector. Each of its tasks has a consumer and a producer.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MirrorSpec {
    /// The mirror's name in the scenario and in reports.
    pub name: String,
    /// Each source with its target, in ascending order. No source or target occurs twice.
    pub partitions: Vec<(PartitionRef, PartitionRef)>,
    /// The number of tasks, from 1 to the number of `partitions`.
    pub tasks: u32,
    /// The index of its first task's consumer in [`ClusterSpec::consumers`](super::ClusterSpec::consumers).
    /// Those of later tasks and mirrors follow. `partitions` overrides their topics.
    pub consumer: u32,
    /// The index of its first task's producer. The producers of tasks follow all others, and have no arrivals.
    pub producer: u32,
    /// The one-way latency of a request for the source's end offset.
    pub source_latency: SimDuration,
    /// The pause before each poll, including the first.
    pub poll_interval: SimDuration,
    /// `offset.flush.interval.ms`; above 0.
    pub flush_interval: SimDuration,
    /// `offset.flush.timeout.ms`; above 0.
    pub flush_timeout: SimDuration,
    /// `replication.record.lag.metric.refresh.interval` of `end-offsets`; above 0.
    pub sample_interval: SimDuration,
    /// The time to live of the last replicated offset (LRO) under the formula `end-offsets`; `None`
    /// for no limit.
    pub lro_time_to_live: Option<SimDuration>,
    /// When the source topics are deleted and recreated. Their offsets then restart at 0.
    pub source_recreated: Option<SimTime>,
    /// Every Nth offset of the source holds no record; at least 2.
    pub gap_every: Option<u32>,
    /// Bytes of a record in the target; at least 1. `None` keeps the size that it has in the source.
    pub record_bytes: Option<u32>,
}

/// The offsets of a mirror's source that hold no record; see [`MirrorSpec::gap_every`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gaps(pub Option<u32>);

impl Gaps {
    pub(crate) fn contains(self, offset: Offset) -> bool {
        is_every_nth(self.0, offset)
    }

    /// Counts the offsets that hold a record. A reversed range has none.
    pub(crate) fn records_in(self, offsets: std::ops::Range<Offset>) -> i64 {
        let Gaps(every) = self;
        let records_below = |end: Offset| match every {
            Some(every) => end - end / Offset::from(every),
            None => end,
        };
        records_below(offsets.end) - records_below(offsets.start.min(offsets.end))
    }
}

/// Whether `offset` is the last of a block of `every` offsets. Always false if `every` is `None`.
pub(crate) fn is_every_nth(every: Option<u32>, offset: Offset) -> bool {
    every.is_some_and(|every| offset % Offset::from(every) == Offset::from(every) - 1)
}

/// A share group on all partitions of a topic.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareGroupSpec {
    /// The group's name in the scenario and in reports.
    pub name: String,
    /// Index into [`ClusterSpec::topics`](super::ClusterSpec::topics).
    pub topic: usize,
    /// The client settings of each member.
    pub client: ClientProfile,
    /// The number of members; at least 1.
    pub members: u32,
    /// The pause after each `commitSync`. With 0 a member does not commit, and polls immediately.
    pub fetch_interval: SimDuration,
    /// `max.poll.records`; at least 1.
    pub max_records: u32,
    /// The time that each member needs for a poll of any size. It has `members` elements.
    pub process_times: Vec<SimDuration>,
    /// The further time that each member needs for each record. It has `members` elements.
    pub record_process_times: Vec<SimDuration>,
    /// When the members first fetch.
    pub start: SimTime,
    /// `share.auto.offset.reset` of a new group, which has no start offset until its first write.
    /// `None` for a group whose start offset is 0.
    pub offset_reset: Option<OffsetReset>,
    /// Every Nth offset is released on its first `release_times` deliveries.
    pub release_every: Option<u32>,
    /// How often each record of `release_every` is released; at least 1. From the delivery limit on, these
    /// records are archived and never accepted.
    pub release_times: u32,
    /// Every Nth offset is rejected.
    pub reject_every: Option<u32>,
    /// Every Nth offset is never acknowledged, so its lock expires.
    pub forget_every: Option<u32>,
    /// The share partition's settings.
    pub settings: ShareSettings,
    /// The one-way latency to the share coordinator.
    pub write_latency: SimDuration,
    /// The interval at which the group coordinator computes the lag; above 0.
    pub describe_interval: SimDuration,
    /// The time between the group coordinator's two reads.
    pub describe_gap: SimDuration,
    /// Whether the initial persisted state lacks the delivery-complete count, as before KIP-1226.
    pub written_before_upgrade: bool,
    /// When the share-partition leader fails over, in ascending order.
    pub fail_overs: Vec<SimTime>,
    /// When the log start offset moves, and its new value, in ascending order.
    pub log_starts: Vec<(SimTime, Offset)>,
    /// When the group's offset is altered, and its new value, in ascending order.
    pub alterations: Vec<(SimTime, Offset)>,
}

impl ShareGroupSpec {
    /// Returns the time that a member, counted from 1, needs for a poll with this many records.
    pub fn poll_time(&self, member: u32, records: u64) -> SimDuration {
        let index = member as usize - 1;
        self.process_times[index] + self.record_process_times[index] * records
    }
}
