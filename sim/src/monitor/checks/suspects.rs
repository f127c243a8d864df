//! Finds the [`Clue`]s that no single node can see, and emits the suspects of all clues as evidence.
//!
//! Most of these clues concern the ELR: the eligible leader replicas (KIP-966), which can be elected although
//! they have left the ISR. For example, a change of `min.insync.replicas` clears the ELR. [`Suspects`] keeps its
//! former members. If an unclean election then passes over one of them, that is [`Clue::ElrCleared`].
//!
//! Two more sets of suspects are in the leader itself: [`Replica::forgotten`] and [`Replica::timed_out_joins`].
//! Its own checks read them, and those also run in models, which have no monitor.

use std::ops::Range;

use crate::event::{Cause, Evidence, IsrAuthor, Span};
use crate::monitor::report::Reporter;
use crate::monitor::tracker::{PartitionRecord, Tracker, Transition};
use crate::suspects::{Clue, suspect};
use isrlab_protocol::controller::kraft::{PartitionState, RestartRule};
use isrlab_protocol::controller::{
    BrokerIndex, ControllerOperation, ControllerRules, PartitionIndex,
};
use isrlab_protocol::node::{Config, Replica, Symptom};
use isrlab_protocol::profile::{Defect, Defects};
use isrlab_protocol::{Offset, ReplicaSet, ReplicaSlot};

/// The state of one partition that only serves to name a cause.
#[derive(Clone, Debug, Default)]
struct PartitionSuspects {
    /// The members of the ISR that have not stopped uncleanly. With ELR they can also have left an ISR that is
    /// still below `min.insync.replicas` (KIP-966). This ignores the controller's ELR, which may be wrong.
    intact: ReplicaSet,
    /// Whether `intact` had a member when it was last reported.
    has_intact: bool,
    /// The replicas whose brokers have not registered since an unclean stop.
    unclean: ReplicaSet,
    /// The replicas that no leader has proposed for the ISR since their unclean stop.
    unproposed: ReplicaSet,
    /// The members of the ISR that joined it while they were in `unproposed`, and have not stopped since.
    stale_members: ReplicaSet,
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

impl PartitionSuspects {
    /// Returns the clue that a node's `symptom` gives, in view of the partition's history.
    ///
    /// A partition with an ELR would not wait for a new disk. So if a report has cleared the ELR, that comes first.
    fn clue_of(&self, symptom: Symptom) -> Clue {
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
    fn clue_of_election(
        &self,
        slot: ReplicaSlot,
        old: &PartitionRecord,
        change: &Transition,
    ) -> Option<Clue> {
        let passes_over = |former_elr: ReplicaSet| {
            change.is_unclean && !former_elr.is_subset_of(ReplicaSet::only(slot))
        };
        if old.removed_elr.contains(slot) {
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

/// Whether a change to `replicas` completes a reassignment, and reduces the replicas that can be
/// elected to fewer than `min.insync.replicas`. `eligible` holds the new ISR and ELR.
fn completes_below_min_isr(
    old: &PartitionRecord,
    replicas: ReplicaSet,
    eligible: ReplicaSet,
) -> bool {
    // A cancellation removes only added replicas.
    let is_completion = !old.replicas.without(replicas).is_subset_of(old.adding);
    let before = old.isr.union(old.elr).intersection(old.replicas).len();
    let required = replicas.len().min(old.min_isr as usize);
    is_completion && eligible.intersection(replicas).len() < before.min(required)
}

/// Reports that `leader` assumes the follower in `slot` to have these `offsets`. `clue` says why that can be wrong.
pub(crate) fn report_assumption(
    tracker: &Tracker,
    leader: &Replica,
    slot: ReplicaSlot,
    offsets: Range<Offset>,
    clue: Clue,
    out: &mut Reporter<'_>,
) {
    let is_removed = !tracker.partitions[leader.partition()]
        .replicas
        .contains(slot);
    let mut defect = out.suspect(clue);
    if is_removed && clue == Symptom::CountedUnfencedFetch.into() {
        defect = out.suspect(Clue::CountedRemovedReplica).or(defect);
    }

    if let Some(defect) = defect {
        out.emit(Evidence::AssumedReplicated {
            replica: tracker.id_of(out.config, leader.partition(), slot),
            span: Span {
                stint: leader.stint(),
                start: offsets.start,
                end: offsets.end,
            },
            cause: Cause::Defect(defect),
        });
    }
}

/// Names the bugs that can explain the violations and stalls of a run.
#[derive(Clone, Debug)]
pub(crate) struct Suspects {
    partitions: Vec<PartitionSuspects>,
    /// The bugs that the brokers' state has shown, although they violate no guarantee.
    pub reported_bugs: Defects,
}

impl Suspects {
    pub(crate) fn new(tracker: &Tracker) -> Self {
        let partitions = tracker.partitions.iter().map(|initial| PartitionSuspects {
            intact: initial.isr,
            ..PartitionSuspects::default()
        });
        Suspects {
            partitions: partitions.collect(),
            reported_bugs: Defects::default(),
        }
    }

    /// Notes that a leader has proposed to add these `followers` to the ISR, or to remove them.
    pub(crate) fn on_proposal(&mut self, partition: PartitionIndex, followers: ReplicaSet) {
        let suspects = &mut self.partitions[partition];
        suspects.unproposed = suspects.unproposed.without(followers);
    }

    /// Reports the bug that keeps a partition from recovering, if `symptom` points to one.
    pub(crate) fn on_stalled(
        &self,
        partition: PartitionIndex,
        symptom: Symptom,
        out: &mut Reporter<'_>,
    ) {
        out.stalled(partition, self.partitions[partition].clue_of(symptom));
    }

    /// Returns the cause of a violation that a node has found: the first bug that one of the `symptoms` points to.
    pub(crate) fn cause_of(
        &self,
        partition: PartitionIndex,
        symptoms: &[Symptom],
        out: &Reporter<'_>,
    ) -> Cause {
        let suspects = &self.partitions[partition];
        symptoms
            .iter()
            .find_map(|&symptom| out.suspect(suspects.clue_of(symptom)))
            .map_or(Cause::Unknown, Cause::Defect)
    }

    /// Handles the controller's new `state`, before the partition's record has it. Returns the defect
    /// without which the new leader would not have been elected.
    pub(crate) fn before_transition(
        &mut self,
        tracker: &Tracker,
        partition: PartitionIndex,
        state: &PartitionState,
        change: &Transition,
        out: &mut Reporter<'_>,
    ) -> Option<Defect> {
        let config = out.config;
        let min_isr = tracker.min_insync_replicas(config, partition);
        let has_elr = config.profile.has_elr();
        // With `MinIsrOfPartition0`, an ISR as large as the replicas of partition 0 counts as large enough.
        let capped_by = config.partitions[partition].min_isr_capped_by;
        let is_capped = has_elr
            && capped_by
                .is_some_and(|first| tracker.partitions[first].replicas.len() <= state.isr.len());

        let record = &tracker.partitions[partition];
        let suspects = &mut self.partitions[partition];
        let Transition {
            isr, elr, replicas, ..
        } = *change;
        if out.suspect(Clue::CompletedBelowMinIsr).is_some()
            && completes_below_min_isr(record, replicas, isr.union(elr))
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
            .and_then(|slot| suspects.clue_of_election(slot, record, change))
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
        defect
    }

    /// Handles the same change once the tracker has applied it.
    pub(crate) fn after_transition(
        &mut self,
        tracker: &Tracker,
        partition: PartitionIndex,
        change: &Transition,
        out: &mut Reporter<'_>,
    ) {
        // The user has accepted a loss, so the replicas that were intact no longer rule it out.
        if change.is_unclean
            && change
                .allowance(&out.config.partitions[partition])
                .is_some()
        {
            self.partitions[partition].intact = ReplicaSet::EMPTY;
        }
        self.update_intact(tracker, partition, change.isr, out);
    }

    /// Handles a change of the controller's `min.insync.replicas` from `old`.
    pub(crate) fn on_min_isr_changed(
        &mut self,
        tracker: &Tracker,
        partition: PartitionIndex,
        old: u32,
        out: &mut Reporter<'_>,
    ) {
        let min_isr = tracker.min_insync_replicas(out.config, partition);
        let record = &tracker.partitions[partition];
        let suspects = &mut self.partitions[partition];
        suspects.has_raised_min_isr |= record.min_isr > old;

        let rules = &out.config.profile.controller;
        if rules.clears_elr_below_min_isr() && (record.isr.len() as u32) < min_isr {
            suspects.cleared_elr = suspects.cleared_elr.union(record.elr);
            suspects.intact = suspects.intact.intersection(record.isr);
            if record.isr.is_empty() {
                out.stalled(partition, Clue::ElrCleared);
            }
        }
        self.update_intact(tracker, partition, record.isr, out);
    }

    /// Reports the records from offset `from` on that a leader has committed without a replica that
    /// the controller can elect.
    pub(crate) fn report_commit_without_candidates(
        &self,
        tracker: &Tracker,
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
            |slot, clue| report_assumption(tracker, leader, slot, committed.clone(), clue, out);
        let suspects = &self.partitions[leader.partition()];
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

    /// Handles a high watermark that begins to wait for a follower outside the ISR. Only two bugs cause that.
    pub(crate) fn on_wait_outside_isr(&mut self, config: &Config) {
        for clue in [
            Clue::WaitsForIneligibleFollower,
            Clue::WaitsForRemovedFollower,
        ] {
            if let Some(bug) = suspect(clue, config.profile.defects) {
                self.reported_bugs = self.reported_bugs.with(&[bug]);
            }
        }
    }

    /// Handles an unclean stop of a broker. Its replicas may have lost records, so they are no longer intact.
    pub(crate) fn on_unclean_stop(
        &mut self,
        tracker: &Tracker,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        for (partition, config) in PartitionIndex::enumerate(&out.config.partitions) {
            if let Some(slot) = config.slot_of(broker) {
                let suspects = &mut self.partitions[partition];
                suspects.unclean.insert(slot);
                suspects.unproposed.insert(slot);
                suspects.stale_members.remove(slot);
                self.update_intact(tracker, partition, tracker.partitions[partition].isr, out);
            }
        }
    }

    /// Handles the registration of a broker, after which its replicas can become intact again.
    pub(crate) fn on_registered(&mut self, broker: BrokerIndex, out: &Reporter<'_>) {
        for (partition, config) in PartitionIndex::enumerate(&out.config.partitions) {
            if let Some(slot) = config.slot_of(broker) {
                let suspects = &mut self.partitions[partition];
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
    fn update_intact(
        &mut self,
        tracker: &Tracker,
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

        let min_isr = tracker.min_insync_replicas(out.config, partition);
        let record = &tracker.partitions[partition];
        let suspects = &mut self.partitions[partition];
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::SimTime;
    use crate::monitor::fixture::{Fixture, PARTITION};

    #[test]
    fn no_replica_is_intact_after_the_unclean_stop_of_the_last_one() {
        let fixture = Fixture::new();
        let tracker = fixture.tracker();
        let mut suspects = Suspects::new(&tracker);
        let mut stop = |broker| {
            fixture.evidence(SimTime::ZERO, |out| {
                suspects.on_unclean_stop(&tracker, BrokerIndex(broker), out)
            })
        };
        let intact = |exists| Evidence::IntactReplica {
            partition: PARTITION,
            exists,
        };

        assert_eq!(stop(0), [intact(true)]);
        assert_eq!(stop(1), []);
        assert_eq!(stop(2), [intact(false)]);
    }
}
