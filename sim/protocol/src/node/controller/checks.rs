//! The controller node's checks of Kafka's guarantees.
//!
//! The node calls [`verify`] whenever it publishes metadata records. No decision of the controller depends on a check.

use crate::controller::kraft::{
    BrokerHeartbeat, Duty, LastKnownLeader, LeaderRecovery, MetadataChange, Occasion,
    PartitionState,
};
use crate::controller::{BrokerIndex, Controller, ControllerOperation, PartitionIndex};
use crate::node::{Context, IsrAuthor, NodeEvent, Proposal, Symptom};
use crate::properties::{Checked, Property};

/// A summary of the metadata records that the controller has written since the previous check.
#[derive(Default)]
pub(super) struct Changes {
    /// The partition of each PartitionChangeRecord, with its recovery state in that record.
    partitions: Vec<(PartitionIndex, LeaderRecovery)>,
    /// The number of records that fence a broker.
    fenced_brokers: usize,
    /// Whether a record unfences a broker.
    has_unfenced: bool,
    /// The partition of each record without a leader, with the kind of event that wrote that record.
    offline: Vec<(PartitionIndex, Occasion)>,
}

impl Changes {
    /// Adds a record that `author` has caused.
    pub(super) fn add(&mut self, change: &MetadataChange, author: IsrAuthor) {
        match *change {
            MetadataChange::PartitionChanged(partition, ref state) => {
                self.partitions.push((partition, state.recovery));
                if state.leader.is_none() {
                    self.offline.push((partition, occasion_of(author)));
                }
            }
            MetadataChange::BrokerUnfenced(_) => self.has_unfenced = true,
            MetadataChange::BrokerFenced(_) => self.fenced_brokers += 1,
            _ => {}
        }
    }
}

/// Returns the kind of event in which `author` has changed a partition.
fn occasion_of(author: IsrAuthor) -> Occasion {
    use ControllerOperation::{AssignDirectory, Fence, Register, Shutdown, Unfence};
    match author {
        IsrAuthor::Controller(AssignDirectory | Fence | Register | Shutdown | Unfence) => {
            Occasion::BrokerChange
        }
        _ => Occasion::Other,
    }
}

/// Checks the controller's guarantees after it has made these `changes`.
pub(super) fn verify(controller: &mut Controller, changes: &Changes, cx: &mut Context<'_>) {
    verify_reassignments(controller, changes, cx);
    verify_partitions(controller, changes, cx);
    verify_no_exception(controller, changes, cx);
    verify_duties(controller, changes, cx);
}

/// Whether `controller-acts` requires that the response to this heartbeat lets its broker shut down.
pub(super) fn must_allow_shutdown(controller: &Controller, heartbeat: &BrokerHeartbeat) -> bool {
    matches!(controller, Controller::Kraft(kraft) if kraft.must_allow_shutdown(heartbeat))
}

/// Checks `current-partition-epoch`, if a leader's `proposal` has changed a partition that had the state `before`.
pub(super) fn verify_proposal(
    controller: &Controller,
    proposal: &Proposal,
    before: Option<PartitionState>,
    cx: &mut Context<'_>,
) {
    if let Some(before) = before
        && controller.partition(proposal.partition) != Some(&before)
    {
        let was_current = proposal.partition_epoch == before.partition_epoch;
        let checked = Checked::of(Property::CurrentPartitionEpoch, was_current);
        cx.report(proposal.partition, checked);
    }
}

/// Checks the reassignments that have completed or were cancelled.
fn verify_reassignments(controller: &mut Controller, changes: &Changes, cx: &mut Context<'_>) {
    for &(partition, _) in &changes.partitions {
        controller.judge_reassignment(partition);
    }

    for (partition, is_in_sync) in controller.take_completed() {
        let checked = Checked::of(Property::ReassignedInSync, is_in_sync);
        cx.report(partition, checked);
    }

    for ended in controller.requested().take_ended() {
        let checked = Checked::of(Property::ReassignedToTarget, ended.has_target);
        cx.report_with(ended.partition, checked, |_| {
            present([(ended.was_replaced, Symptom::ReassignmentReplaced)])
        });
    }
}

/// Checks the leader, the ISR and the ELR of each changed partition.
fn verify_partitions(controller: &Controller, changes: &Changes, cx: &mut Context<'_>) {
    for &(partition, recovery) in &changes.partitions {
        let has_removed_leader = has_removed_leader(controller, partition);
        if has_removed_leader {
            cx.emit(NodeEvent::Stalled(partition, Symptom::LeaderRemoved));
        }

        let is_unclean = recovery == LeaderRecovery::Recovering;
        cx.report_with(partition, controller.check(partition), |property| {
            let is_fenced = property == Property::FencedNotInIsr;
            let is_no_replica = property == Property::IsrWithinReplicas;
            present([
                (is_fenced && is_unclean, Symptom::UncleanLeaderIsFenced),
                (
                    is_fenced && changes.fenced_brokers > 1,
                    Symptom::FencedTogether,
                ),
                (has_removed_leader, Symptom::LeaderRemoved),
                (
                    is_no_replica && is_unclean,
                    Symptom::UncleanLeaderIsNoReplica,
                ),
            ])
        });
    }
}

/// Whether a reassignment has removed the whole ISR, or has removed the leader and now waits for replicas that have no
/// leader to fetch from.
fn has_removed_leader(controller: &Controller, partition: PartitionIndex) -> bool {
    let Some(state) = controller.partition(partition) else {
        return false;
    };
    let is_active = |&member: &BrokerIndex| controller.active_epoch(member).is_some();
    let is_waiting = state.leader.is_none() && state.is_reassigning();
    state.has_removed_last_member() || (is_waiting && state.isr.iter().any(is_active))
}

/// Checks `no-controller-fault`. It holds for an event that changes a partition, and fails for an event that throws.
fn verify_no_exception(controller: &mut Controller, changes: &Changes, cx: &mut Context<'_>) {
    if let Some(&(partition, _)) = changes.partitions.first()
        && !cx.has_zookeeper()
    {
        cx.report(partition, Checked::of(Property::NoControllerFault, true));
    }

    for partition in controller.take_faults() {
        let has_removed_last_leader = controller.partition(partition).is_some_and(|state| {
            matches!(state.last_known_leader, LastKnownLeader::Broker(last) if !state.replicas.contains(&last))
        });
        let symptoms = present([(has_removed_last_leader, Symptom::LastKnownLeaderRemoved)]);
        let checked = Checked::of(Property::NoControllerFault, false);
        cx.report_with(partition, checked, |_| symptoms.clone());

        // The failed event can be the registration of a broker, whose absence then affects every partition.
        for &symptom in &symptoms {
            for (other, _) in PartitionIndex::enumerate(&cx.config.partitions) {
                cx.emit(NodeEvent::Stalled(other, symptom));
            }
        }
    }
}

/// Checks `controller-acts`: the controller has done each [`Duty`] that was due.
fn verify_duties(controller: &mut Controller, changes: &Changes, cx: &mut Context<'_>) {
    let Controller::Kraft(controller) = controller else {
        return;
    };

    if changes.has_unfenced {
        // A missed election writes no PartitionChangeRecord, so check every partition.
        for (partition, _) in PartitionIndex::enumerate(&cx.config.partitions) {
            controller.judge_election(partition, Occasion::BrokerChange);
        }
    } else {
        for &(partition, occasion) in &changes.offline {
            controller.judge_election(partition, occasion);
        }
    }

    for (duty, was_done) in controller.take_duties() {
        let checked = Checked::of(Property::ControllerActs, was_done);
        match duty {
            Duty::Change(partition) => {
                let state = controller.partition(partition);
                cx.report_with(partition, checked, |_| {
                    state.map_or_else(Vec::new, symptoms_of_missed_change)
                });
                if !was_done && state.is_some_and(is_offline_with_new_disk) {
                    cx.emit(NodeEvent::Stalled(partition, Symptom::OfflineWithNewDisk));
                }
            }
            // A guarantee holds for the whole cluster, so any partition can carry that result.
            Duty::Shutdown(_) if was_done => cx.report(PartitionIndex(0), checked),
            Duty::Shutdown(broker) => cx.emit(NodeEvent::ShutdownMissed(broker)),
        }
    }
}

/// Returns the facts that can explain why a partition has no leader, or why its reassignment is still open.
fn symptoms_of_missed_change(state: &PartitionState) -> Vec<Symptom> {
    let has_no_last_leader = state.last_known_leader == LastKnownLeader::Nobody;
    let is_removed = |added| state.removing.contains(added);
    present([
        (has_no_last_leader, Symptom::LastKnownLeaderIsNobody),
        (
            state.adding.iter().any(is_removed),
            Symptom::ReplicaAddedAndRemoved,
        ),
        (is_offline_with_new_disk(state), Symptom::OfflineWithNewDisk),
    ])
}

fn is_offline_with_new_disk(state: &PartitionState) -> bool {
    state.leader.is_none() && state.directories.has_new_disk()
}

/// Returns the symptoms whose conditions are true, in the same order.
fn present(candidates: impl IntoIterator<Item = (bool, Symptom)>) -> Vec<Symptom> {
    candidates
        .into_iter()
        .filter_map(|(is_present, symptom)| is_present.then_some(symptom))
        .collect()
}
