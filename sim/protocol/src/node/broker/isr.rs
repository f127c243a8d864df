//! A leader changes its ISR: by a write to ZooKeeper up to Kafka 2.6, and later by asking the controller (KIP-497).

use super::{Broker, BrokerTimer, Replica};
use crate::controller::kraft::ControllerError;
use crate::node::{AlteredPartition, Body, Context, Event, Proposal, ReplicaIndex};
use crate::profile::Defect;
use crate::time::SimDuration;
use crate::{ReplicaSet, ReplicaSlot, UNKNOWN_OFFSET};

/// The wait before a refused AlterPartition request is repeated.
const ALTER_RETRY: SimDuration = SimDuration::from_millis(50);

#[derive(Clone, Debug, Default)]
pub(super) struct Proposals {
    /// Leaders that want another ISR.
    unsent: Vec<ReplicaIndex>,
    is_in_flight: bool,
}

impl Replica {
    /// The follower that it proposes to add.
    pub(super) fn proposed_member(&self) -> Option<ReplicaSlot> {
        self.state.proposed_isr()?.without(self.state.isr()).iter().next()
    }

    fn proposal_of(&self, isr: ReplicaSet) -> Proposal {
        let Replica { partition, leader_epoch, partition_epoch, .. } = *self;
        Proposal { partition, leader_epoch, partition_epoch, isr, registrations: self.tenure.registrations }
    }

    /// What it wants now, if anything.
    fn proposal(&self, cx: &Context<'_>) -> Option<Proposal> {
        let mut proposal = self.proposal_of(self.state.proposed_isr()?);
        // The epoch under which the follower caught up. It may have restarted since.
        if let Some(slot) = self.proposed_member().filter(|_| !cx.has(Defect::Kafka15221)) {
            proposal.registrations[slot] = self.tenure.joining;
        }
        Some(proposal)
    }

    /// Returns whether ZooKeeper took the ISR. It does not if its state is newer, or if it is out of reach.
    pub(super) fn write_isr(&mut self, isr: ReplicaSet, cx: &mut Context<'_>) -> bool {
        let written = cx.effects.write_zookeeper(&self.proposal_of(isr));
        match written {
            Ok(altered) => self.partition_epoch = altered.partition_epoch,
            Err(error) => cx.emit(Event::IsrRefused(self, error)),
        }
        written.is_ok()
    }
}

impl Broker {
    /// The periodic check of all partitions that it leads (`ReplicaManager.maybeShrinkIsr`).
    pub fn check_isrs(&mut self, cx: &mut Context<'_>) {
        for index in self.indices() {
            let state = &self.replicas[index].state;
            if !state.is_leading() {
                continue;
            }
            if cx.has(Defect::Kafka9672) && !state.isr().is_subset_of(state.replicas()) {
                break;
            }
            self.record_unchanged_fetches(index, cx);
            let late = self.late_members(index, cx);
            cx.emit(Event::IsrChecking { replica: &self.replicas[index], late });
            if !late.is_empty() {
                self.shrink_isr(index, late, cx);
            }
            cx.emit(Event::IsrChecked(&self.replicas[index]));
        }
        self.take_next_requests(cx);
    }

    /// With KIP-501 a member is not late while the broker is busy with a fetch that shows it to be caught up.
    fn late_members(&self, index: ReplicaIndex, cx: &Context<'_>) -> ReplicaSet {
        let replica = &self.replicas[index];
        let is_excused = |&slot: &ReplicaSlot| {
            let leader_end = replica.state.follower(slot).last_fetch_leader_leo;
            let offset = self.pending_fetch_offset(index, slot);
            !cx.has(Defect::Kafka8733)
                && leader_end != UNKNOWN_OFFSET
                && offset.is_some_and(|own| own >= leader_end)
        };
        replica
            .state
            .out_of_sync(replica.settings(cx), cx.clock())
            .iter()
            .filter(|slot| !is_excused(slot))
            .collect()
    }

    fn shrink_isr(&mut self, index: ReplicaIndex, late: ReplicaSet, cx: &mut Context<'_>) {
        self.activate_readers(index, cx);
        let replica = &mut self.replicas[index];
        let (settings, from) = (replica.settings(cx), replica.state.high_watermark());
        let applies_now = if settings.asks_controller {
            let proposes = replica.state.propose_shrink(late);
            if proposes {
                self.propose(index, cx);
            }
            proposes && cx.has(Defect::ShrinkAtOnce)
        } else {
            replica.write_isr(replica.state.isr().without(late), cx)
        };
        if applies_now {
            let replica = &mut self.replicas[index];
            replica.state.remove_from_isr(settings, late, cx.clock());
            if !settings.asks_controller {
                cx.emit(Event::IsrWritten(replica));
            }
            if replica.state.high_watermark() > from {
                self.on_high_watermark(index, from, cx);
            }
            self.replicas[index].verify(cx);
        }
    }

    /// The controller has written this ISR.
    pub(super) fn commit_isr(&mut self, index: ReplicaIndex, isr: ReplicaSet, cx: &mut Context<'_>) {
        self.activate_readers(index, cx);
        let replica = &mut self.replicas[index];
        let from = replica.state.high_watermark();
        if replica.state.commit_isr(replica.settings(cx), isr, cx.clock()) {
            self.on_high_watermark(index, from, cx);
        }
        self.replicas[index].verify(cx);
        cx.emit(Event::RoleChanged(self.replicas[index].partition));
    }

    /// A replica may join the ISR if its broker is active, and has not restarted since it fetched (KIP-841, KIP-903).
    pub(super) fn update_eligible(&mut self, index: ReplicaIndex, cx: &Context<'_>) {
        let replica = &mut self.replicas[index];
        if replica.state.is_leading() && cx.config.profile.controller.checks_members() {
            let hosts =
                cx.config.partitions[replica.partition].hosts.iter().zip(replica.tenure.registrations);
            let eligible = hosts.enumerate().filter(|(_, (host, fetched_as))| {
                self.process.metadata.active[host.broker]
                    .is_some_and(|epoch| fetched_as.is_none_or(|own| own == epoch))
            });
            replica.state.set_eligible(eligible.map(|(slot, _)| slot).collect());
        }
    }

    /// Asks the controller for the ISR that a leader wants, together with all others that wait.
    pub(super) fn propose(&mut self, index: ReplicaIndex, cx: &mut Context<'_>) {
        let replica = &mut self.replicas[index];
        replica.tenure.joining =
            replica.proposed_member().and_then(|slot| replica.tenure.registrations[slot]);
        self.process.proposals.unsent.push(index);
        self.send_proposals(cx);
    }

    pub(super) fn send_proposals(&mut self, cx: &mut Context<'_>) {
        let Proposals { unsent, is_in_flight } = &mut self.process.proposals;
        let Some(epoch) = self.process.lifecycle.epoch.filter(|_| !*is_in_flight) else { return };
        let proposals: Vec<_> =
            unsent.drain(..).filter_map(|index| self.replicas[index].proposal(cx)).collect();
        if !proposals.is_empty() {
            *is_in_flight = true;
            self.send_to_controller(Body::AlterPartition { epoch, proposals }, cx);
        }
    }

    pub(super) fn on_altered(
        &mut self,
        results: Vec<(Proposal, Result<AlteredPartition, ControllerError>)>,
        cx: &mut Context<'_>,
    ) {
        self.process.proposals.is_in_flight = false;
        let mut backs_off = false;
        for (proposal, result) in results {
            let index = self.index_of(proposal.partition, cx);
            let replica = &mut self.replicas[index];
            // Newer metadata may have replaced the proposal.
            let key = |own: Proposal| (own.leader_epoch, own.partition_epoch, own.isr);
            match result {
                _ if replica.proposal(cx).map(key) != Some(key(proposal)) => {}
                Ok(altered)
                    if altered.partition_epoch == proposal.partition_epoch && cx.has(Defect::Kafka12751) =>
                {
                    cx.emit(Event::Stalled(proposal.partition, Defect::Kafka12751));
                }
                Ok(altered) if altered.leader_epoch == proposal.leader_epoch => {
                    replica.partition_epoch = altered.partition_epoch;
                    self.commit_isr(index, altered.isr, cx);
                }
                Ok(_) => {}
                Err(error) => backs_off |= self.on_refused(index, error, cx),
            }
        }
        if backs_off {
            self.set_timer(cx.now + ALTER_RETRY, BrokerTimer::AlterPartition, cx);
        } else {
            self.send_proposals(cx);
        }
    }

    /// Handles an error as `Partition.handleAlterPartitionError` does. Returns whether the next request must wait.
    fn on_refused(&mut self, index: ReplicaIndex, error: ControllerError, cx: &mut Context<'_>) -> bool {
        use ControllerError::*;
        let replica = &mut self.replicas[index];
        cx.emit(Event::IsrRefused(replica, error));
        match error {
            IneligibleReplica | OperationNotAttempted => replica.state.drop_proposal(),
            InvalidUpdateVersion if cx.has(Defect::Kafka14144) => {
                cx.emit(Event::Stalled(replica.partition, Defect::Kafka14144));
            }
            FencedLeaderEpoch if cx.has(Defect::Kafka14154) => {
                cx.emit(Event::Stalled(replica.partition, Defect::Kafka14154));
            }
            // The proposal stays until new metadata arrive.
            InvalidUpdateVersion
            | FencedLeaderEpoch
            | UnknownTopicOrPartition
            | UnknownTopicId
            | NewLeaderElected
            | InvalidRequest => {}
            _ => self.process.proposals.unsent.push(index),
        }
        matches!(error, StaleBrokerEpoch | NotController)
    }
}
