//! Reports the abstract states of replicas, and the logs that differ from their leader's.
//!
//! An *abstract state* is the set of [`Condition`]s that hold for a replica, such as "in the ISR, fenced, and lacks
//! committed records". It has no offsets or times, so the states of different runs can be compared.

use smallvec::SmallVec;

use super::Tracker;
use crate::engine::{SimDuration, SimTime};
use crate::event::{AbstractState, Change, Condition, Event};
use crate::monitor::report::Reporter;
use crate::view::View;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::{Host, NodeEvent, REPLICAS_MAX};
use isrlab_protocol::{Offset, ReplicaSet, ReplicaSlot};

/// Metadata and responses that take less time than this are not late.
const DELAY_MIN: SimDuration = SimDuration::from_millis(200);

/// The facts about a partition's latest leader that the states of all its replicas depend on.
struct LeaderFacts {
    host: Host,
    /// Whether it leads in the controller's leader epoch. If not, `isr` and `proposal` say nothing.
    is_leading: bool,
    isr: ReplicaSet,
    /// The ISR that the leader has asked for; equal to `isr` without an open proposal.
    proposal: ReplicaSet,
    has_slow_proposal: bool,
    /// Whether the metadata with the partition's latest change are overdue at its broker.
    has_late_metadata: bool,
    /// Whether it has the controller's partition epoch.
    is_current: bool,
}

impl Tracker {
    /// Records the changes of abstract states that do not affect availability.
    pub(crate) fn record_state_change(&mut self, event: &NodeEvent<'_>, now: SimTime) {
        match *event {
            NodeEvent::PartitionChanged {
                partition,
                state,
                offset,
                ..
            } => {
                let record = &mut self.partitions[partition];
                record.partition_epoch = state.partition_epoch;
                record.changed_at = now;
                record.changed_offset = offset;
            }
            NodeEvent::Truncated { replica, .. }
            | NodeEvent::Deleted { replica, .. }
            | NodeEvent::IsrRefused(replica, _) => self.changed_states.push(replica.partition()),
            NodeEvent::IsrChecked(replica) if replica.state().proposed_isr().is_some() => {
                self.changed_states.push(replica.partition());
            }
            NodeEvent::FetchRead {
                partition,
                state,
                was_in_isr: false,
                ..
            } if state.proposed_isr().is_some() => self.changed_states.push(partition),
            _ => {}
        }
    }

    /// Returns the start and the end of a replica's records that the latest leader's log lacks.
    pub(super) fn diverged(
        &self,
        view: &View<'_>,
        partition: PartitionIndex,
        slot: usize,
    ) -> Option<(Offset, Offset)> {
        let record = &self.partitions[partition];
        if slot == record.latest {
            return None;
        }

        let replica = view.replica(partition, slot);
        let leader = view.replica(partition, record.latest);
        let end = replica.log().log_end_offset;
        let leader_end = leader.log().log_end_offset;
        // A former leader deletes its log when a reassignment removes it.
        let is_longer = end > leader_end && record.replicas.contains(record.latest);
        match view
            .history
            .difference(replica.stint(), leader.stint(), end)
        {
            Some(offsets) => Some((offsets.start, if is_longer { end } else { offsets.end })),
            None => is_longer.then_some((leader_end, end)),
        }
    }

    /// Reports each replica whose log has begun to differ from that of the latest leader.
    pub(super) fn compare_logs(
        &mut self,
        view: &View<'_>,
        partition: PartitionIndex,
        out: &mut Reporter<'_>,
    ) {
        let record = &mut self.partitions[partition];
        let history = view.history;
        let hosts = &view.config.partitions[partition].hosts;
        for (slot, &host) in hosts.iter().enumerate() {
            let leader_host = hosts[record.latest];
            let replica = view.replica_on(host);
            let leader = view.replica_on(leader_host);
            let end = replica
                .log()
                .log_end_offset
                .min(leader.log().log_end_offset);
            let difference = history.difference(replica.stint(), leader.stint(), end);
            let differs_at = difference.map(|offsets| offsets.start);

            let is_new = record.differs_at[slot] != differs_at;
            record.differs_at[slot] = differs_at;
            if is_new && let Some(offset) = differs_at {
                // The leader epoch in which a log's record at `offset` was written.
                let epoch_in = |log| history.epoch(history.written_as(history.at(log, offset + 1)));
                out.emit(Change::LogsDiffer {
                    partition,
                    broker: self.ids[host.broker],
                    leader: self.ids[leader_host.broker],
                    offset,
                    epoch: epoch_in(replica.stint()),
                    epoch_on_leader: epoch_in(leader.stint()),
                });
            }
        }
    }

    /// Passes the state of each replica of a partition to the observer.
    pub(super) fn report_states(
        &mut self,
        view: &View<'_>,
        partition: PartitionIndex,
        out: &mut Reporter<'_>,
    ) {
        let leader = self.observe_leader(view, partition, out.now);
        let slots = 0..view.config.partitions[partition].hosts.len();
        let states: SmallVec<[AbstractState; REPLICAS_MAX]> = slots
            .map(|slot| self.abstract_state(view, partition, slot, &leader))
            .collect();
        out.emit(Event::States {
            partition,
            replicas: &states,
        });
    }

    /// Returns the facts about a partition's latest leader, and notes since when its proposal has been open.
    fn observe_leader(
        &mut self,
        view: &View<'_>,
        partition: PartitionIndex,
        now: SimTime,
    ) -> LeaderFacts {
        let (host, _) = view.latest_leader(partition);
        let leader = view.replica_on(host);
        let record = &mut self.partitions[partition];
        let is_leading =
            leader.state().is_leading() && leader.leader_epoch() == record.leader_epoch;

        let isr = leader.state().isr();
        let proposal = leader.state().proposed_isr().unwrap_or(isr);
        if is_leading && proposal != isr {
            record.proposed_at.get_or_insert(now);
        } else {
            record.proposed_at = None;
        }

        let received = view.brokers[host.broker.index()].metadata_version();
        let lacks_change = Offset::from(received) < record.changed_offset;
        LeaderFacts {
            host,
            is_leading,
            isr,
            proposal,
            has_slow_proposal: record.proposed_at.is_some_and(|at| now - at > DELAY_MIN),
            has_late_metadata: is_leading && lacks_change && now - record.changed_at > DELAY_MIN,
            is_current: leader.partition_epoch() == record.partition_epoch,
        }
    }

    /// Returns the conditions that hold for the replica in `slot`.
    #[inline]
    fn abstract_state(
        &self,
        view: &View<'_>,
        partition: PartitionIndex,
        slot: ReplicaSlot,
        leader: &LeaderFacts,
    ) -> AbstractState {
        use Condition::*;
        let record = &self.partitions[partition];
        let host = view.config.partitions[partition].hosts[slot];
        let replica = view.replica_on(host);

        let broker = host.broker;
        let is_up = view.brokers[broker.index()].is_serving();
        let is_live = is_up && !self.is_fenced[broker];
        let is_unreachable = view.machines[broker.index()].is_paused()
            || (broker != leader.host.broker
                && view.network.cannot_fetch(broker, leader.host.broker));

        // `in_isr` is the controller's view, and `is_member` the leader's.
        let is_assigned = record.replicas.contains(slot);
        let in_isr = record.isr.contains(slot);
        let is_member = leader.is_leading && leader.isr.contains(slot);
        let is_proposed = leader.is_leading && leader.proposal.contains(slot);
        let is_out_at_leader = leader.is_leading && !is_proposed && !is_member;
        let is_candidate = in_isr || is_proposed || record.elr.contains(slot);

        let log = replica.log();
        let lacks_committed = log.log_end_offset < record.committed;
        let has_old_epoch = replica.leader_epoch() < record.leader_epoch;
        let has_missed_epoch = replica.leader_epoch() + 1 < record.leader_epoch;
        let has_old_fetch_offset = replica.state().is_leading()
            && replica.state().isr_followers().any(|follower| {
                let fetch_offset = replica.state().follower(follower).log_end_offset;
                fetch_offset > view.replica(partition, follower).log().log_end_offset
            });
        let has_old_high_watermark = log.high_watermark < log.log_end_offset.min(record.committed);
        let is_before_log_start =
            is_assigned && log.high_watermark < view.replica_on(leader.host).log_start_offset();

        AbstractState::from_iter([
            (Elected, record.leader == Some(slot)),
            (InIsr, in_isr),
            (OutOfIsr, is_assigned && !in_isr),
            (InElr, record.elr.contains(slot)),
            (Unassigned, !is_assigned),
            (Adding, record.adding.contains(slot)),
            (Removing, record.removing.contains(slot)),
            (Fenced, self.is_fenced[broker]),
            (Down, !is_up),
            (Unreachable, is_up && is_assigned && is_unreachable),
            (Leading, replica.state().is_leading()),
            (OldEpoch, is_up && is_assigned && has_old_epoch),
            (MissedEpoch, is_up && is_assigned && has_missed_epoch),
            (OldFetchOffset, is_up && has_old_fetch_offset),
            (Joining, is_proposed && !is_member),
            (Leaving, !is_proposed && is_member),
            (OnlyInLeadersIsr, is_proposed && is_member && !in_isr),
            (OnlyInControllersIsr, is_out_at_leader && in_isr),
            (LacksCommitted, lacks_committed),
            (
                IncompleteCandidate,
                is_live && is_candidate && lacks_committed,
            ),
            (Trimmed, replica.local_start_offset() > 0),
            (BeforeLogStart, is_before_log_start),
            (HasUncommitted, log.log_end_offset > record.committed),
            (OldHighWatermark, has_old_high_watermark),
            (Diverged, self.diverged(view, partition, slot).is_some()),
            (OldMetadata, leader.has_late_metadata && !leader.is_current),
            (
                AheadOfMetadata,
                leader.has_late_metadata && leader.is_current,
            ),
            (SlowProposal, leader.has_slow_proposal),
            (Offline, record.leader.is_none()),
            (UnderMinIsr, record.status.is_under_min_isr),
        ])
    }
}
