//! Finds the [`Clue`]s that no single node can see, and emits the suspects of all clues as evidence.
//!
//! Most of these clues concern the ELR: the eligible leader replicas (KIP-966), which can be elected although
//! they have left the ISR. For example, a change of `min.insync.replicas` clears the ELR. [`Suspects`] keeps its
//! former members. If an unclean election then passes over one of them, that is [`Clue::ElrCleared`].
//!
//! Two more sets of suspects are in the leader itself: [`Replica::forgotten`] and [`Replica::timed_out_joins`].
//! Its own checks read them, and those also run in models, which have no monitor.

use std::ops::Range;

use super::partition::{PartitionRecord, Transition};
use super::{Monitor, Reporter};
use crate::event::{Cause, Evidence, IsrAuthor, Removal, Span};
use crate::suspects::{Clue, suspect};
use isrlab_protocol::controller::kraft::{PartitionState, RestartRule};
use isrlab_protocol::controller::{
    BrokerIndex, ControllerOperation, ControllerRules, PartitionIndex,
};
use isrlab_protocol::node::{LogShortening, Replica, Symptom};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::{Offset, ReplicaSet, ReplicaSlot};

/// The state of one partition that only serves to name a cause.
#[derive(Clone, Debug, Default)]
pub(super) struct Suspects {
    /// The members of the ISR that have not stopped uncleanly. With ELR they can also have left an ISR that is
    /// still below `min.insync.replicas` (KIP-966). This ignores the controller's ELR, which may be wrong.
    pub intact: ReplicaSet,
    /// Whether `intact` had a member when it was last reported.
    has_intact: bool,
    /// The replicas whose brokers have not registered since an unclean stop.
    unclean: ReplicaSet,
    /// The replicas that no leader has proposed for the ISR since their unclean stop.
    unproposed: ReplicaSet,
    /// The members of the ISR that joined it while they were in `unproposed`, and have not stopped since.
    stale_members: ReplicaSet,
    /// The members of the ELR that a reassignment has removed. They may be replicas again.
    pub removed_elr: ReplicaSet,
    /// The members that a change of `min.insync.replicas` took from the ELR, while the ISR is too small.
    cleared_elr: ReplicaSet,
    /// The members that the report of a new disk took from the ELR, while the ISR is too small.
    cleared_by_new_disk: ReplicaSet,
    /// The replicas that the ELR lacks because partition 0 has too few replicas.
    capped_elr: ReplicaSet,
    /// Each new ELR with its partition epoch, oldest first. A leader can act on an epoch long after it has ended.
    elr_changes: Vec<(i32, ReplicaSet)>,
    /// The controller has raised `min.insync.replicas` in this run.
    has_raised_min_isr: bool,
}

impl Suspects {
    pub(super) fn new(initial: &PartitionRecord) -> Self {
        Suspects {
            intact: initial.isr,
            ..Self::default()
        }
    }

    /// Notes that a leader has proposed to add these `followers` to the ISR, or to remove them.
    pub(super) fn on_proposal(&mut self, followers: ReplicaSet) {
        self.unproposed = self.unproposed.without(followers);
    }

    /// Returns the clue that a node's `symptom` gives, in view of the partition's history.
    ///
    /// A partition with an ELR would not wait for a new disk. So if a report has cleared the ELR, that comes first.
    pub(super) fn clue_of(&self, symptom: Symptom) -> Clue {
        if symptom == Symptom::OfflineWithNewDisk && !self.cleared_by_new_disk.is_empty() {
            Clue::ElrClearedByNewDisk
        } else {
            symptom.into()
        }
    }

    /// Returns the ELR that the controller had in this partition epoch.
    fn elr_in(&self, partition_epoch: i32) -> ReplicaSet {
        let mut changes = self.elr_changes.iter();
        let latest = changes.rfind(|&&(epoch, _)| epoch <= partition_epoch);
        latest.map_or(ReplicaSet::EMPTY, |&(_, elr)| elr)
    }

    /// Returns the fact without which the replica in `slot` would not have been elected in `change`.
    fn clue_of_election(&self, slot: ReplicaSlot, change: &Transition) -> Option<Clue> {
        let passes_over = |former_elr: ReplicaSet| {
            change.is_unclean && !former_elr.is_subset_of(ReplicaSet::only(slot))
        };
        if self.removed_elr.contains(slot) {
            Some(Clue::ElectedRemovedReplica)
        } else if passes_over(self.cleared_elr) {
            Some(Clue::ElrCleared)
        } else if passes_over(self.cleared_by_new_disk) {
            Some(Clue::ElrClearedByNewDisk)
        } else if passes_over(self.capped_elr) {
            Some(Clue::ElrCappedByPartition0)
        } else if self.stale_members.contains(slot) {
            Some(Clue::ElectedAfterStaleProposal)
        } else {
            None
        }
    }
}

impl PartitionRecord {
    /// Whether a change to `replicas` completes a reassignment, and reduces the replicas that can be
    /// elected to fewer than `min.insync.replicas`. `eligible` holds the new ISR and ELR.
    fn completes_below_min_isr(&self, replicas: ReplicaSet, eligible: ReplicaSet) -> bool {
        // A cancellation removes only added replicas.
        let is_completion = !self.replicas.without(replicas).is_subset_of(self.adding);
        let before = self.isr.union(self.elr).intersection(self.replicas).len();
        let required = replicas.len().min(self.min_isr as usize);
        is_completion && eligible.intersection(replicas).len() < before.min(required)
    }
}

impl Reporter<'_> {
    /// Returns the bug that can explain `clue` in the simulated version.
    pub(super) fn suspect(&self, clue: impl Into<Clue>) -> Option<Defect> {
        suspect(clue, self.config.profile.defects)
    }

    /// Reports the bug that can keep a partition from recovering, if `clue` points to a bug.
    pub(super) fn stalled(&mut self, partition: PartitionIndex, clue: impl Into<Clue>) {
        if let Some(defect) = self.suspect(clue) {
            let cause = Cause::Defect(defect);
            self.emit(Evidence::Stalled { partition, cause });
        }
    }

    /// Adds the suspect to a node's reason for shortening a log.
    pub(super) fn removal(&self, reason: LogShortening) -> Removal {
        match reason {
            LogShortening::Truncation(symptom) => {
                Removal::Truncation(symptom.and_then(|symptom| self.suspect(symptom)))
            }
            LogShortening::Reassignment => Removal::Reassignment,
            LogShortening::LastIsrMember => Removal::LastIsrMember,
            LogShortening::PowerLoss => Removal::PowerLoss,
            LogShortening::DiskLoss => Removal::DiskLoss,
        }
    }
}

impl Monitor {
    /// Reports that `leader` assumes the follower in `slot` to have these `offsets`. `clue` says why that can be wrong.
    pub(super) fn report_assumption(
        &self,
        leader: &Replica,
        slot: ReplicaSlot,
        offsets: Range<Offset>,
        clue: Clue,
        out: &mut Reporter<'_>,
    ) {
        let is_removed = !self.partitions[leader.partition()].replicas.contains(slot);
        let mut defect = out.suspect(clue);
        if is_removed && clue == Symptom::CountedUnfencedFetch.into() {
            defect = out.suspect(Clue::CountedRemovedReplica).or(defect);
        }

        if let Some(defect) = defect {
            out.emit(Evidence::AssumedReplicated {
                replica: self.id_of(out.config, leader.partition(), slot),
                span: Span {
                    stint: leader.stint(),
                    start: offsets.start,
                    end: offsets.end,
                },
                cause: Cause::Defect(defect),
            });
        }
    }

    /// Handles the controller's new `state`, before the partition's record has it. Returns the defect
    /// without which the new leader would not have been elected.
    pub(super) fn suspect_change(
        &mut self,
        partition: PartitionIndex,
        state: &PartitionState,
        change: &Transition,
        out: &mut Reporter<'_>,
    ) -> Option<Defect> {
        let config = out.config;
        let min_isr = self.min_insync_replicas(config, partition);
        let has_elr = config.profile.has_elr();
        // With `MinIsrOfPartition0`, an ISR as large as the replicas of partition 0 counts as large enough.
        let capped_by = config.partitions[partition].min_isr_capped_by;
        let is_capped = has_elr
            && capped_by
                .is_some_and(|first| self.partitions[first].replicas.len() <= state.isr.len());

        let record = &self.partitions[partition];
        let suspects = &mut self.suspects[partition];
        let Transition {
            isr, elr, replicas, ..
        } = *change;
        if out.suspect(Clue::CompletedBelowMinIsr).is_some()
            && record.completes_below_min_isr(replicas, isr.union(elr))
        {
            out.emit(Evidence::ReassignedBelowMinIsr { partition });
        }

        // A reassignment that both adds and removes a replica never completes.
        let was_contradictory = !record.adding.intersection(record.removing).is_empty();
        let is_contradictory = state
            .adding
            .iter()
            .any(|added| state.removing.contains(added));
        if is_contradictory && !was_contradictory {
            out.stalled(partition, Symptom::ReplicaAddedAndRemoved);
        }

        let defect = change
            .elected
            .and_then(|slot| suspects.clue_of_election(slot, change))
            .and_then(|clue| out.suspect(clue));

        // An election can add its winner to the ISR without any proposal.
        if change.elected.is_none() {
            let stale = isr.without(record.isr).intersection(suspects.unproposed);
            suspects.stale_members = suspects.stale_members.union(stale);
        }
        suspects.stale_members = suspects.stale_members.intersection(isr);

        // A later record of the same report can restore the ELR.
        let dropped = record.elr.without(elr).without(isr);
        if change.author == IsrAuthor::Controller(ControllerOperation::AssignDirectory)
            && !dropped.is_empty()
        {
            suspects.cleared_by_new_disk = suspects.cleared_by_new_disk.union(dropped);
            if isr.is_empty() {
                out.stalled(partition, Clue::ElrClearedByNewDisk);
            }
        }
        suspects.cleared_by_new_disk = suspects.cleared_by_new_disk.without(isr.union(elr));

        // A correct ELR would be empty now, so no member is missing from it.
        if change.is_unclean || isr.len() as u32 >= min_isr {
            suspects.cleared_elr = ReplicaSet::EMPTY;
            suspects.cleared_by_new_disk = ReplicaSet::EMPTY;
            suspects.capped_elr = ReplicaSet::EMPTY;
        } else if is_capped {
            suspects.capped_elr = suspects.capped_elr.union(record.isr).union(record.elr);
        }
        suspects.capped_elr = suspects.capped_elr.intersection(replicas).without(isr);

        if elr != record.elr {
            suspects.elr_changes.push((state.partition_epoch, elr));
        }

        let still_in_elr = suspects.removed_elr.intersection(elr);
        let unassigned = elr.without(replicas);
        suspects.removed_elr = still_in_elr.union(unassigned);
        defect
    }

    /// Handles a change of the controller's `min.insync.replicas` from `old`.
    pub(super) fn suspect_min_isr(
        &mut self,
        partition: PartitionIndex,
        old: u32,
        out: &mut Reporter<'_>,
    ) {
        let min_isr = self.min_insync_replicas(out.config, partition);
        let record = &self.partitions[partition];
        let suspects = &mut self.suspects[partition];
        suspects.has_raised_min_isr |= record.min_isr > old;

        let rules = &out.config.profile.controller;
        if rules.clears_elr_below_min_isr() && (record.isr.len() as u32) < min_isr {
            suspects.cleared_elr = suspects.cleared_elr.union(record.elr);
            suspects.intact = suspects.intact.intersection(record.isr);
            if record.isr.is_empty() {
                out.stalled(partition, Clue::ElrCleared);
            }
        }
        self.update_intact(partition, record.isr, out);
    }

    /// Reports the records from offset `from` on that a leader has committed without a replica that
    /// the controller can elect.
    pub(super) fn report_commit_without_candidates(
        &self,
        leader: &Replica,
        from: Offset,
        out: &mut Reporter<'_>,
    ) {
        let config = out.config;
        let state = leader.state();
        let committed = from..state.high_watermark();
        if state.isr() == state.replicas() || committed.is_empty() {
            return;
        }

        let mut report =
            |slot, clue| self.report_assumption(leader, slot, committed.clone(), clue, out);
        let suspects = &self.suspects[leader.partition()];
        let settings = leader.settings(config);

        // The leader did not wait for these replicas, although the controller's ISR has them or can get them.
        for slot in state.isr().without(state.awaited_members(&settings)).iter() {
            report(slot, Clue::CommittedWithoutMember);
        }
        for slot in leader.forgotten().without(state.maximal_isr()).iter() {
            report(slot, Symptom::DroppedOpenProposal.into());
        }
        for slot in leader.timed_out_joins().without(state.maximal_isr()).iter() {
            report(slot, Symptom::ProposalTimedOut.into());
        }

        // The controller saw an ISR below a raised `min.insync.replicas`, and the leader did not.
        if suspects.has_raised_min_isr
            && config.profile.controller.allows_stale_min_isr()
            && !state.is_under_min_isr(&settings)
        {
            let elr = suspects.elr_in(leader.partition_epoch());
            for slot in state
                .replicas()
                .without(state.isr())
                .intersection(elr)
                .iter()
            {
                report(slot, Clue::CommittedWithOldMinIsr);
            }
        }
    }

    /// Handles a high watermark that begins to wait for the follower with this `broker.id`.
    /// Only two bugs make it wait for one outside the ISR.
    pub(super) fn suspect_wait(&mut self, partition: PartitionIndex, id: i32, out: &Reporter<'_>) {
        let isr = self.ids_of(out.config, partition, self.partitions[partition].isr);
        if !isr.contains(&id) {
            let clues = [
                Clue::WaitsForIneligibleFollower,
                Clue::WaitsForRemovedFollower,
            ];
            for bug in clues.into_iter().filter_map(|clue| out.suspect(clue)) {
                self.stats.reported_bugs = self.stats.reported_bugs.with(&[bug]);
            }
        }
    }

    /// Handles an unclean stop of a broker. Its replicas may have lost records, so they are no longer intact.
    pub(super) fn on_unclean_stop(&mut self, broker: BrokerIndex, out: &mut Reporter<'_>) {
        for (partition, config) in PartitionIndex::enumerate(&out.config.partitions) {
            if let Some(slot) = config.slot_of(broker) {
                let suspects = &mut self.suspects[partition];
                suspects.unclean.insert(slot);
                suspects.unproposed.insert(slot);
                suspects.stale_members.remove(slot);
                self.update_intact(partition, self.partitions[partition].isr, out);
            }
        }
    }

    /// Handles the registration of a broker, after which its replicas can become intact again.
    pub(super) fn on_registered(&mut self, broker: BrokerIndex, out: &Reporter<'_>) {
        for (partition, config) in PartitionIndex::enumerate(&out.config.partitions) {
            if let Some(slot) = config.slot_of(broker) {
                let suspects = &mut self.suspects[partition];
                // An unclean restart would have removed the replica from a correct ELR too.
                if suspects.unclean.contains(slot) {
                    suspects.cleared_by_new_disk.remove(slot);
                }
                suspects.unclean.remove(slot);
            }
        }
    }

    /// Updates the intact replicas for the controller's `isr`, and reports whether one is left.
    ///
    /// From Kafka 4.0 on, the controller notices every restart, and elects an intact replica if there is one.
    /// A lost disk or a power loss then explains no loss.
    pub(super) fn update_intact(
        &mut self,
        partition: PartitionIndex,
        isr: ReplicaSet,
        out: &mut Reporter<'_>,
    ) {
        let profile = &out.config.profile;
        let ControllerRules::Kraft(rules) = profile.controller else {
            return;
        };
        let has_elr = rules.eligible_leader_replicas;
        // With `NoUncleanCheck` the controller misses restarts, but its version still promises to notice them.
        let is_broken = has_elr && profile.defects.contains(Defect::NoUncleanCheck);
        if rules.restart != RestartRule::ByPreviousEpoch && !is_broken {
            return;
        }

        let min_isr = self.min_insync_replicas(out.config, partition);
        let record = &self.partitions[partition];
        let suspects = &mut self.suspects[partition];
        // A single member may have been elected as the last resort.
        if isr.len() > 1 {
            suspects.intact = suspects.intact.union(isr);
        }
        let keeps_former = has_elr && (isr.len() as u32) < min_isr;
        let eligible = if keeps_former {
            record.replicas.without(suspects.capped_elr)
        } else {
            isr
        };
        suspects.intact = suspects
            .intact
            .intersection(eligible)
            .without(suspects.unclean);

        let exists = !suspects.intact.is_empty();
        if suspects.has_intact != exists {
            suspects.has_intact = exists;
            out.emit(Evidence::IntactReplica { partition, exists });
        }
    }
}
