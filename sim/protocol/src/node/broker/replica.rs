//! A broker's copy of a partition.

use super::fetcher::Following;
use super::produce::Waiter;
use super::session::Reader;
use crate::controller::PartitionIndex;
use crate::controller::kraft::BrokerEpoch;
use crate::log::NO_EPOCH;
use crate::node::{Config, Context, Event, REPLICAS_MAX, Registrations, KnownCause};
use crate::profile::Defect;
use crate::properties::{Property, InvariantState, check_step};
use crate::records::{BatchSize, Records};
use crate::truncation::{EndOfEpoch, LogView, offset_for_leader_epoch};
use crate::{
    FollowerLog, History, LeaderSettings, Offset, PartitionLeader, ReplicaSet, ReplicaSlot, TermId, TimeMs,
};
use std::collections::VecDeque;

/// The epochs of a partition of which the process has not heard yet.
const UNKNOWN_EPOCH: i32 = -1;

#[derive(Clone, Debug)]
pub struct Replica {
    pub(super) partition: PartitionIndex,
    /// The term of its last record. A leader's is the one that it writes in.
    pub(super) term: TermId,
    pub(super) leader_epoch: i32,
    pub(super) partition_epoch: i32,
    /// The size of all batches in a leader's log, if they are equal.
    pub(super) batches: BatchSize,
    /// The high watermark on the disk.
    pub(super) checkpoint: Offset,
    /// The records below were deleted.
    pub(super) deleted_below: Offset,
    /// The records below are only in tiered storage.
    pub(super) local_start_offset: Offset,
    pub(super) following: Option<Following>,
    /// The fetch sessions that include it: followers by slot, then consumers.
    pub(super) readers: Vec<Reader>,
    /// Batches with `acks=all` that wait for the high watermark.
    pub(super) waiters: VecDeque<Waiter>,
    /// The ends of the log in any role, and what it knows as a leader.
    pub(super) state: PartitionLeader<REPLICAS_MAX>,
    pub(super) tenure: Tenure,
}

/// What a leader forgets when it resigns.
#[derive(Clone, Debug, Default)]
pub(super) struct Tenure {
    pub memory: InvariantState,
    /// Followers whose proposal it has forgotten.
    pub forgotten: ReplicaSet,
    /// The high watermark at each follower's latest read. A response after a wait does not move it.
    pub read_high_watermarks: [Offset; REPLICAS_MAX],
    /// The registration under which each follower fetches (KIP-903).
    pub registrations: Registrations,
    /// That of the follower that it last proposed to add, at that time.
    pub joining: Option<BrokerEpoch>,
}

impl Replica {
    /// An empty replica without a role.
    pub fn new(partition: PartitionIndex, slot: ReplicaSlot, config: &Config, clock: TimeMs) -> Self {
        Replica {
            partition,
            term: TermId::EMPTY,
            leader_epoch: UNKNOWN_EPOCH,
            partition_epoch: UNKNOWN_EPOCH,
            batches: BatchSize::MIXED,
            checkpoint: 0,
            deleted_below: 0,
            local_start_offset: 0,
            following: None,
            readers: Vec::new(),
            waiters: VecDeque::new(),
            state: PartitionLeader::new(config.partitions[partition].hosts.len(), slot, clock),
            tenure: Tenure::default(),
        }
    }

    /// A replica at the start of a run. `state` has its log, whose last record is of `term`, and says whether it leads.
    pub fn with_state(
        self,
        (state, term): (PartitionLeader<REPLICAS_MAX>, TermId),
        [leader_epoch, partition_epoch]: [i32; 2],
        records: &mut Records,
    ) -> Self {
        let mut replica = Replica { state, term, leader_epoch, partition_epoch, ..self };
        if state.is_leading() {
            replica.begin_term(0, records);
        }
        replica
    }

    pub fn partition(&self) -> PartitionIndex {
        self.partition
    }

    pub fn slot(&self) -> ReplicaSlot {
        self.state.slot()
    }

    pub fn log(&self) -> FollowerLog {
        self.state.log()
    }

    pub fn term(&self) -> TermId {
        self.term
    }

    /// The latest leader epoch that the process knows; −1 for none.
    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// The times of followers can be out of date; [`super::Broker::follower`] has the current ones.
    pub fn state(&self) -> &PartitionLeader<REPLICAS_MAX> {
        &self.state
    }

    /// Whether a fetcher works for it.
    pub fn is_following(&self) -> bool {
        self.following.is_some()
    }

    pub(super) fn has_role(&self) -> bool {
        self.leader_epoch != UNKNOWN_EPOCH
    }

    pub(super) fn settings<'a>(&self, cx: &Context<'a>) -> &'a LeaderSettings {
        &cx.config.partitions[self.partition].leader
    }

    pub(super) fn epochs<'a>(&self, history: &'a History) -> LogView<'a> {
        LogView { history, term: self.term, end: self.state.log_end_offset() }
    }

    /// A log that ends before the deleted records never heard of the deletion.
    pub(super) fn log_start_offset(&self) -> Offset {
        if self.state.log_end_offset() < self.deleted_below { 0 } else { self.deleted_below }
    }

    /// Where an epoch ends, as a leader of this version says.
    pub(super) fn end_of_epoch(&self, epoch: i32, cx: &Context<'_>) -> Option<EndOfEpoch> {
        let mut log = self.epochs(&cx.arena.records.history);
        if !cx.has(Defect::Kafka7415) {
            return offset_for_leader_epoch(&log, self.leader_epoch, epoch);
        }
        log.term = log.history.at(log.term, log.end);
        offset_for_leader_epoch(&log, NO_EPOCH, epoch).filter(|known| known.epoch != NO_EPOCH)
    }

    pub(super) fn begin_term(&mut self, epoch: i32, records: &mut Records) {
        let end = self.state.log_end_offset();
        self.term = records.begin(self.term, end, epoch);
        self.batches = records.uniform(self.term, end);
    }

    /// Checks the properties of a leader after a step.
    pub(super) fn verify(&mut self, cx: &mut Context<'_>) {
        cx.emit(Event::Verified);
        let members = self.tenure.memory.members;
        if let Err(property) = check_step(&self.state, &mut self.tenure.memory) {
            let joined = self.state.maximal_isr().without(members);
            let was_forgotten = !joined.intersection(self.tenure.forgotten).is_empty();
            let is_explained = was_forgotten && property == Property::HighWatermarkWithinIsr;
            let known_cause = is_explained.then_some(KnownCause::ForgottenProposal);
            cx.emit(Event::Violated { partition: self.partition, property, known_cause });
        }
    }
}
