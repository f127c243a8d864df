//! Emits the events that explain the state of the quorum. They look at the whole cluster, so no member reads them.

use super::{Quorum, Voters};
use crate::event::{Change, Evidence, QuorumState};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::raft::RaftId;

impl Voters {
    /// Whether the voters have no majority, or an ISR change waits for an old voter.
    pub(crate) fn are_awaited(&self) -> bool {
        let mut channels = self.channels.iter();
        self.lacks_majority() || channels.any(|channels| channels.reported_wait.is_some())
    }

    pub(crate) fn lacks_majority(&self) -> bool {
        matches!(self.reported, Some((QuorumState::NoMajority, _)))
    }
}

impl Quorum<'_> {
    /// Whether a voter has started, and is not paused.
    pub(super) fn runs(&self, voter: RaftId) -> bool {
        let member = &self.voters.members[usize::from(voter)];
        member.replica.is_running() && !self.is_paused(member)
    }

    /// Whether a voter runs, and reaches enough running voters to form a majority with them.
    fn reaches_majority(&self, voter: RaftId) -> bool {
        let votes = |voter| self.runs(voter) && self.voters.replica(voter).disk().is_voter;
        let network = &self.environment.network;
        let is_reached = |other| {
            !network
                .link(network.raft_link(voter, other))
                .is_blocked(self.now)
        };
        let quorum = &self.spec.quorum;
        votes(voter)
            && quorum.has_majority(|other, _| votes(other as RaftId) && is_reached(other as RaftId))
    }

    /// Records that a leader lacks a committed entry. Kafka promises no recovery after that.
    pub(super) fn report_metadata_loss(&mut self) {
        if !std::mem::replace(&mut self.voters.has_lost_metadata, true) {
            self.observer.emit(self.now, Evidence::DisturbanceBegan);
        }
    }

    /// Reports the state of the quorum if it has changed. "No majority" lasts until a controller is active.
    pub(crate) fn report_quorum(&mut self) {
        for broker in (0..self.brokers.len() as u16).map(BrokerIndex) {
            self.report_wait(broker);
        }

        let term = &self.voters.term;
        let replica = self.voters.replica(term.voter);
        let leads = replica.is_leader() && replica.disk().epoch == term.committed.epoch;
        let has_majority = (0..self.voters.config.voters).any(|voter| self.reaches_majority(voter));
        let state = if leads && self.reaches_majority(term.voter) {
            QuorumState::Active
        } else if has_majority && !self.voters.lacks_majority() {
            QuorumState::Lost
        } else {
            QuorumState::NoMajority
        };

        // Kafka does not promise to recover without a majority.
        let (now, voter) = (self.now, term.voter);
        match (
            self.voters.lacks_majority(),
            state == QuorumState::NoMajority,
        ) {
            (false, true) => self.observer.emit(now, Evidence::DisturbanceBegan),
            (true, false) => self.observer.emit(now, Evidence::DisturbanceEnded),
            (true, true) => return,
            (false, false) => {}
        }
        if self.voters.reported.replace((state, voter)) != Some((state, voter)) {
            let voter = self.spec.quorum.voters[usize::from(voter)].node.to_string();
            self.observer.emit(now, Change::Controller { state, voter });
        }
    }

    /// Reports that a broker's ISR change begins or ceases to wait for a silent voter that is no longer active.
    /// Kafka promises no recovery meanwhile.
    pub(super) fn report_wait(&mut self, broker: BrokerIndex) {
        let now = self.now;
        let channels = &self.voters.channels[broker];
        let reported = channels.reported_wait;
        let is_silent = |&voter: &RaftId| {
            let member = &self.voters.members[usize::from(voter)];
            let network = &self.environment.network;
            let is_cut = network
                .link(network.voter_link(broker, voter))
                .is_blocked(now);
            is_cut || member.is_powered_off || self.is_paused(member) || member.replica.is_leader()
        };
        let waits_for = channels
            .voter_of_isr_change()
            .filter(|&voter| voter != self.voters.term.voter)
            .filter(|voter| reported == Some(*voter) || is_silent(voter));
        if waits_for == reported {
            return;
        }

        self.voters.channels[broker].reported_wait = waits_for;
        for (voter, waits) in [(reported, false), (waits_for, true)] {
            let Some(voter) = voter else { continue };
            let evidence = if waits {
                Evidence::DisturbanceBegan
            } else {
                Evidence::DisturbanceEnded
            };
            self.observer.emit(now, evidence);

            let change = Change::OldController {
                broker: self.spec.brokers[broker].id,
                voter: self.spec.quorum.voters[usize::from(voter)].node.to_string(),
                waits,
            };
            self.observer.emit(now, change);
        }
    }
}
