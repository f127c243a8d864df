//! Reports the abstract states of replicas.

use smallvec::SmallVec;

use super::{Monitor, Reporter, View};
use crate::engine::{SimDuration, SimTime};
use crate::event::{AbstractState, Change, Condition, Event};
use crate::protocol::Offset;
use crate::protocol::controller::PartitionIndex;
use crate::protocol::node::{NodeEvent, REPLICAS_MAX};

/// Metadata and responses that take less time than this are not late.
const DELAY_MIN: SimDuration = SimDuration::from_millis(200);

impl Monitor {
    /// Records the changes of abstract states that do not affect availability.
    pub(super) fn record_state_change(&mut self, event: &NodeEvent<'_>, now: SimTime) {
        match *event {
            NodeEvent::PartitionChanged {
                partition,
                state,
                offset,
                ..
            } => {
                let record = &mut self.partitions[partition];
                record.partition_epoch = state.partition_epoch;
                record.last_change = (now, offset);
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
        let [replica, leader] = [slot, record.latest].map(|slot| view.replica(partition, slot));
        let [end, leader_end] = [replica, leader].map(|it| it.log().log_end_offset);
        // A former leader deletes its log when a reassignment removes it.
        let is_longer = end > leader_end && record.replicas.contains(record.latest);
        match view.history.difference(replica.term(), leader.term(), end) {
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
        let (record, history) = (&mut self.partitions[partition], view.history);
        let hosts = &view.config.partitions[partition].hosts;
        for (slot, &host) in hosts.iter().enumerate() {
            let pair = [host, hosts[record.latest]];
            let [own, other] = pair.map(|host| view.replica_on(host));
            let end = own.log().log_end_offset.min(other.log().log_end_offset);
            let first = history
                .difference(own.term(), other.term(), end)
                .map(|offsets| offsets.start);
            if std::mem::replace(&mut record.differs_at[slot], first) != first
                && let Some(offset) = first
            {
                let [broker, leader] = pair.map(|host| self.ids[host.broker]);
                let [epoch, epoch_on_leader] = [own, other].map(|log| {
                    history.epoch(history.written_as(history.at(log.term(), offset + 1)))
                });
                out.emit(Change::LogsDiffer {
                    partition,
                    broker,
                    leader,
                    offset,
                    epoch,
                    epoch_on_leader,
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
        let (leader_host, _) = view.latest_leader(partition);
        let leader = view.replica_on(leader_host);
        let record = &mut self.partitions[partition];
        // The ISR of a replaced leader says nothing about the current one.
        let is_leading =
            leader.state().is_leading() && leader.leader_epoch() == record.leader_epoch;
        let leaders_isr = leader.state().isr();
        let proposal = leader.state().proposed_isr().unwrap_or(leaders_isr);
        let proposed_at = record.proposed_at.or(Some(out.now));
        record.proposed_at = proposed_at.filter(|_| is_leading && proposal != leaders_isr);
        let has_slow_proposal = record
            .proposed_at
            .is_some_and(|at| out.now - at > DELAY_MIN);
        let record = &self.partitions[partition];
        let is_current = leader.partition_epoch() == record.partition_epoch;
        let received = view.brokers[leader_host.broker.index()].metadata_version();
        let (changed_at, changed_offset) = record.last_change;
        let has_late_metadata = is_leading
            && Offset::from(received) < changed_offset
            && out.now - changed_at > DELAY_MIN;
        let hosts = view.config.partitions[partition].hosts.iter().enumerate();
        let states = hosts.map(|(slot, &host)| {
            let (replica, broker) = (view.replica_on(host), host.broker);
            let log = replica.log();
            let is_up = view.brokers[broker.index()].is_serving();
            let is_unreachable = view.machines[broker.index()].is_paused()
                || broker != leader_host.broker
                    && view.network.cannot_fetch(broker, leader_host.broker);
            let is_assigned = record.replicas.contains(slot);
            let in_isr = record.isr.contains(slot);
            let [is_member, is_proposed] =
                [leaders_isr, proposal].map(|isr| is_leading && isr.contains(slot));
            let lacks_committed = log.log_end_offset < record.committed;
            let is_candidate = in_isr || is_proposed || record.elr.contains(slot);
            let is_live = is_up && !self.is_fenced[broker];
            use Condition::*;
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
                (
                    OldEpoch,
                    is_up && is_assigned && replica.leader_epoch() < record.leader_epoch,
                ),
                (Joining, is_proposed && !is_member),
                (Leaving, !is_proposed && is_member),
                (OnlyInLeadersIsr, is_proposed && is_member && !in_isr),
                (
                    OnlyInControllersIsr,
                    is_leading && !is_proposed && !is_member && in_isr,
                ),
                (LacksCommitted, lacks_committed),
                (
                    IncompleteCandidate,
                    is_live && is_candidate && lacks_committed,
                ),
                (Trimmed, replica.local_start_offset() > 0),
                (
                    BeforeLogStart,
                    is_assigned && log.high_watermark < leader.log_start_offset(),
                ),
                (HasUncommitted, log.log_end_offset > record.committed),
                (
                    OldHighWatermark,
                    log.high_watermark < log.log_end_offset.min(record.committed),
                ),
                (Diverged, self.diverged(view, partition, slot).is_some()),
                (OldMetadata, has_late_metadata && !is_current),
                (AheadOfMetadata, has_late_metadata && is_current),
                (SlowProposal, has_slow_proposal),
                (Offline, record.leader.is_none()),
                (UnderMinIsr, record.status.is_under_min_isr),
            ])
        });
        let states: SmallVec<[AbstractState; REPLICAS_MAX]> = states.collect();
        out.emit(Event::States {
            partition,
            replicas: &states,
        });
    }
}
