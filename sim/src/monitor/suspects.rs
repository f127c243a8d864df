//! Watches for the known defects of Kafka, and emits the evidence with which the history checker names a cause.
//!
//! Most of these defects concern the ELR: the eligible leader replicas (KIP-966), which can be elected although
//! they have left the ISR. For example, a change of `min.insync.replicas` clears the ELR. [`Suspects`] keeps its
//! former members. If an unclean election then passes over one of them, [`Defect::ClearedElr`] is the suspect.
//!
//! Two more sets of suspects are in the leader itself: [`Replica::forgotten`] and [`Replica::timed_out_joins`].
//! Its own checks read them, and those also run in models, which have no monitor.

use std::ops::Range;

use super::partition::{PartitionRecord, Transition};
use super::{Monitor, Reporter};
use crate::event::{Cause, Evidence, Span};
use isrlab_protocol::controller::kraft::{PartitionState, RestartRule};
use isrlab_protocol::controller::{BrokerIndex, ControllerRules, PartitionIndex};
use isrlab_protocol::node::{REPLICAS_MAX, Replica};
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
    /// The members of the ELR that a reassignment has removed. They may be replicas again.
    pub removed_elr: ReplicaSet,
    /// The members that a change of `min.insync.replicas` took from the ELR, while the ISR is too small.
    cleared_elr: ReplicaSet,
    /// The replicas that the ELR lacks because partition 0 has too few replicas.
    capped_elr: ReplicaSet,
    /// By slot: the partition epochs of its latest stay in the ELR.
    /// The range ends at `i32::MAX` while the replica is still a member.
    elr_epochs: [Range<i32>; REPLICAS_MAX],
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

    /// Notes which replicas join or leave the ELR in this partition epoch.
    fn track_elr_stays(&mut self, old_elr: ReplicaSet, new_elr: ReplicaSet, partition_epoch: i32) {
        for slot in new_elr.without(old_elr).iter() {
            self.elr_epochs[slot] = partition_epoch..i32::MAX;
        }
        for slot in old_elr.without(new_elr).iter() {
            self.elr_epochs[slot].end = partition_epoch;
        }
    }

    /// Returns the defect without which the replica in `slot` would not have been elected in `change`.
    fn defect_of_election(&self, slot: ReplicaSlot, change: &Transition) -> Option<Defect> {
        let passes_over = |former_elr: ReplicaSet| {
            change.is_unclean && !former_elr.is_subset_of(ReplicaSet::only(slot))
        };
        if self.removed_elr.contains(slot) {
            Some(Defect::RemovedReplicaElected)
        } else if passes_over(self.cleared_elr) {
            Some(Defect::ClearedElr)
        } else if passes_over(self.capped_elr) {
            Some(Defect::MinIsrOfPartition0)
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

impl Monitor {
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
        let defects = config.profile.defects;
        if defects.contains(Defect::ReassignedBelowMinIsr)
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
        if defects.contains(Defect::StuckReassignment) && is_contradictory && !was_contradictory {
            let cause = Cause::Defect(Defect::StuckReassignment);
            out.emit(Evidence::Stalled { partition, cause });
        }

        let defect = change
            .elected
            .and_then(|slot| suspects.defect_of_election(slot, change));

        // A correct ELR would be empty now, so no member is missing from it.
        if change.is_unclean || isr.len() as u32 >= min_isr {
            suspects.cleared_elr = ReplicaSet::EMPTY;
            suspects.capped_elr = ReplicaSet::EMPTY;
        } else if is_capped {
            suspects.capped_elr = suspects.capped_elr.union(record.isr).union(record.elr);
        }
        suspects.capped_elr = suspects.capped_elr.intersection(replicas).without(isr);

        suspects.track_elr_stays(record.elr, elr, state.partition_epoch);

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
                let cause = Cause::Defect(Defect::ClearedElr);
                out.emit(Evidence::Stalled { partition, cause });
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
        let span = Span {
            term: leader.term(),
            start: from,
            end: state.high_watermark(),
        };
        if state.isr() == state.replicas() || span.start >= span.end {
            return;
        }

        let mut report = |slot, defect| {
            out.emit(Evidence::AssumedReplicated {
                replica: self.id_of(config, leader.partition(), slot),
                span,
                cause: Cause::Defect(defect),
            });
        };
        let suspects = &self.suspects[leader.partition()];
        let settings = leader.settings(config);

        // The leader did not wait for these replicas, although the controller's ISR has them or can get them.
        for slot in state.isr().without(state.awaited_members(&settings)).iter() {
            report(slot, Defect::UnassignedIsrMember);
        }
        for slot in leader.forgotten().without(state.maximal_isr()).iter() {
            report(slot, Defect::ForgottenProposal);
        }
        for slot in leader.timed_out_joins().without(state.maximal_isr()).iter() {
            report(slot, Defect::LateProposal);
        }

        // The controller saw an ISR below a raised `min.insync.replicas`, and the leader did not.
        if suspects.has_raised_min_isr
            && config.profile.controller.allows_stale_min_isr()
            && !state.is_under_min_isr(&settings)
        {
            for slot in state.replicas().without(state.isr()).iter() {
                if suspects.elr_epochs[slot].contains(&leader.partition_epoch()) {
                    report(slot, Defect::StaleMinIsr);
                }
            }
        }
    }

    /// Handles a high watermark that begins to wait for the follower with this `broker.id`.
    /// Only two bugs make it wait for one outside the ISR.
    pub(super) fn suspect_wait(&mut self, partition: PartitionIndex, id: i32, out: &Reporter<'_>) {
        let isr = self.ids_of(out.config, partition, self.partitions[partition].isr);
        if !isr.contains(&id) {
            let bugs = &mut self.stats.reported_bugs;
            *bugs = bugs.with(&[Defect::Kafka15021, Defect::ProduceStall]);
        }
    }

    /// Handles an unclean stop of a broker. Its replicas may have lost records, so they are no longer intact.
    pub(super) fn on_unclean_stop(&mut self, broker: BrokerIndex, out: &mut Reporter<'_>) {
        for (partition, config) in PartitionIndex::enumerate(&out.config.partitions) {
            if let Some(slot) = config.slot_of(broker) {
                self.suspects[partition].unclean.insert(slot);
                self.update_intact(partition, self.partitions[partition].isr, out);
            }
        }
    }

    /// Handles the registration of a broker, after which its replicas can become intact again.
    pub(super) fn on_registered(&mut self, broker: BrokerIndex, out: &Reporter<'_>) {
        for (partition, config) in PartitionIndex::enumerate(&out.config.partitions) {
            if let Some(slot) = config.slot_of(broker) {
                self.suspects[partition].unclean.remove(slot);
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
