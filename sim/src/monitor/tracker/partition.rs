//! The controller's view of each partition: leader changes and ISR changes.
//!
//! A slot is the index of a replica in its partition's assignment. The first leader has slot 0.
//! The ELR holds the eligible leader replicas (KIP-966), which can be elected although they have left the ISR.
//! The *candidates* are the members of the ISR and the ELR. An election is *unclean* if the new leader may lack
//! committed records.
//!
//! An ISR change is reported with the leader's state of each follower. The controller's events lack that state,
//! so the change waits as an [`IsrUpdate`] until [`Tracker::flush`].

use super::availability::{Obstacle, SlowLeader};
use super::{FIRST_LEADER, Tracker};
use crate::engine::SimTime;
use crate::event::{
    Allowance, Candidates, Change, Evidence, IsrAuthor, IsrCause, IsrChange, IsrChangeKind,
    IsrChangeReplica, LeaderChange, PartitionStatus,
};
use crate::monitor::report::Reporter;
use crate::view::View;
use isrlab_protocol::controller::kraft::{LeaderRecovery, PartitionState};
use isrlab_protocol::controller::{ControllerOperation, PartitionIndex};
use isrlab_protocol::node::{Config, PartitionConfig, REPLICAS_MAX, Replica, clock_ms};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::{FollowerState, LogOffsets, Offset, ReplicaSet, ReplicaSlot, TimeMs};

/// The epoch of a replica that has not led yet. It is below every real epoch.
const NEVER_LED: i32 = -1;

/// The tracker's state of one partition. The fields that each batch changes come first.
#[derive(Clone, Debug, Default)]
#[repr(C, align(64))]
pub(crate) struct PartitionRecord {
    /// The highest high watermark of any leader.
    pub committed: Offset,
    pub(super) obstacle: Option<Obstacle>,

    /// By slot: the latest epoch in which that replica led, or [`NEVER_LED`].
    pub epochs: [i32; REPLICAS_MAX],
    /// The replica that began to lead in the highest epoch.
    pub latest: ReplicaSlot,
    /// `latest` no longer leads.
    pub has_resigned: bool,

    /// The leader that the controller has chosen. It may not be leading yet.
    pub leader: Option<ReplicaSlot>,
    pub leader_epoch: i32,
    pub replicas: ReplicaSet,
    /// The replicas before the current reassignment.
    pub original_replicas: ReplicaSet,
    /// By slot: the first offset at which its log differed from the leader's when last compared.
    pub differs_at: [Option<Offset>; REPLICAS_MAX],
    /// The number of replicas, without those that a reassignment adds.
    pub replication_factor: u32,
    /// `min.insync.replicas` at the controller.
    pub min_isr: u32,
    /// The lowest `min.insync.replicas` of the controller and of the brokers that act as leader.
    lowest_min_isr: u32,
    pub isr: ReplicaSet,
    /// The eligible leader replicas (KIP-966).
    pub elr: ReplicaSet,
    /// The members of the ELR that a reassignment has removed. They may be replicas again.
    pub removed_elr: ReplicaSet,
    /// The replicas that a reassignment adds and removes.
    pub adding: ReplicaSet,
    pub removing: ReplicaSet,
    /// When the controller last changed the partition.
    pub changed_at: SimTime,
    /// The metadata offset of that change.
    pub changed_offset: Offset,
    pub partition_epoch: i32,
    /// When the leader's open proposal was first reported.
    pub proposed_at: Option<SimTime>,

    /// The partition has had an unclean election, and no leader has changed its ISR since.
    is_recovering: bool,
    /// A cancelled reassignment has replaced the ISR with a replica that was not eligible, and no
    /// leader has been elected since. That needs `unclean.leader.election.enable`.
    has_unclean_isr: bool,
    /// A role or the ISR has changed since its logs were last compared.
    pub needs_comparison: bool,

    /// The last status that was reported to the history.
    pub status: PartitionStatus,
    /// The last candidates that were reported to the history.
    candidates: Candidates,
    pub(super) slow_leader: Option<SlowLeader>,
}

/// A change of the controller's ISR, in slots.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IsrUpdate {
    pub partition: PartitionIndex,
    pub old_isr: ReplicaSet,
    pub new_isr: ReplicaSet,
    pub by: IsrAuthor,
}

impl IsrUpdate {
    /// Returns its kind, and the replicas that have left, or else joined. One that removes any member is a shrink.
    pub(crate) fn difference(&self) -> (IsrChangeKind, ReplicaSet) {
        let removed = self.old_isr.without(self.new_isr);
        if removed.is_empty() {
            (IsrChangeKind::Expand, self.new_isr.without(self.old_isr))
        } else {
            (IsrChangeKind::Shrink, removed)
        }
    }
}

/// A change of a partition at the controller, in slots. Fields without `old_` have the new values.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transition {
    pub isr: ReplicaSet,
    pub elr: ReplicaSet,
    pub replicas: ReplicaSet,
    leader: Option<ReplicaSlot>,
    old_isr: ReplicaSet,
    old_elr: ReplicaSet,
    old_leader: Option<ReplicaSlot>,
    /// The new leader, if there is one and it differs from the old one.
    pub elected: Option<ReplicaSlot>,
    /// Whether a leader was elected that may lack committed records.
    pub is_unclean: bool,
    /// The author that the controller has named.
    pub author: IsrAuthor,
    /// The replicas have changed, or the old ISR has a member that is no replica.
    is_reassigning: bool,
    /// A reassignment has replaced the whole ISR with replicas that were no candidates.
    replaces_isr: bool,
}

impl Transition {
    /// Whether the new leader was an eligible leader replica.
    pub(crate) fn elects_from_elr(&self) -> bool {
        self.elected.is_some_and(|slot| self.old_elr.contains(slot))
    }

    /// Compares the controller's new `state` with the `old` one.
    pub(crate) fn new(
        old: &PartitionRecord,
        state: &PartitionState,
        author: IsrAuthor,
        assignment: &PartitionConfig,
    ) -> Self {
        let isr = assignment.slots(&state.isr);
        let elr = assignment.slots(&state.elr);
        let replicas = assignment.slots(&state.replicas);
        let leader = state.leader.and_then(|leader| assignment.slot_of(leader));
        let elected = if leader == old.leader { None } else { leader };

        let old_candidates = old.isr.union(old.elr);
        let replaces_isr = author == IsrAuthor::REASSIGNMENT
            && !isr.is_empty()
            && isr.intersection(old_candidates).is_empty();
        let is_unclean = elected.is_some_and(|slot| {
            // A partition can still be recovering from an earlier election. Electing a candidate is then clean.
            let continues_recovery = old.is_recovering && old_candidates.contains(slot);
            let begins_recovery =
                state.recovery == LeaderRecovery::Recovering && !continues_recovery;
            begins_recovery || replaces_isr || old.has_unclean_isr
        });

        Transition {
            isr,
            elr,
            replicas,
            leader,
            old_isr: old.isr,
            old_elr: old.elr,
            old_leader: old.leader,
            elected,
            is_unclean,
            author,
            is_reassigning: replicas != old.replicas || !old.isr.is_subset_of(replicas),
            replaces_isr,
        }
    }

    /// Whether the partition has got another leader, or has lost its leader.
    pub(crate) fn changes_leader(&self) -> bool {
        self.leader != self.old_leader
    }

    /// Returns the author that events name. A step of a reassignment counts as such, whoever has caused it.
    fn reported_author(&self) -> IsrAuthor {
        if self.is_reassigning {
            IsrAuthor::REASSIGNMENT
        } else {
            self.author
        }
    }

    /// Returns the user's choice that allows an unclean election, if there is one.
    ///
    /// Without an eligible replica, the controller elects the last known leader even if unclean elections are
    /// disabled.
    pub(crate) fn allowance(&self, assignment: &PartitionConfig) -> Option<Allowance> {
        if self.author == IsrAuthor::UNCLEAN_ELECTION {
            Some(Allowance::RequestedUncleanElection)
        } else if assignment.unclean_leader_election {
            Some(Allowance::UncleanElection)
        } else {
            None
        }
    }
}

impl PartitionRecord {
    /// Returns the state at time 0, when `leader` leads from slot 0.
    pub(crate) fn new(leader: &Replica, config: &Config) -> Self {
        let state = leader.state();
        let min_isr = leader.settings(config).min_insync_replicas;
        let mut record = PartitionRecord {
            epochs: [NEVER_LED; REPLICAS_MAX],
            leader: Some(FIRST_LEADER),
            leader_epoch: leader.leader_epoch(),
            replicas: state.replicas(),
            original_replicas: state.replicas(),
            min_isr,
            lowest_min_isr: min_isr,
            replication_factor: state.replicas().len() as u32,
            isr: state.isr(),
            committed: state.high_watermark(),
            ..Self::default()
        };

        record.epochs[FIRST_LEADER] = record.leader_epoch;
        record
    }

    /// Stores the controller's new `state`, except for the ISR. [`Tracker::change_isr`] stores that.
    fn apply(&mut self, change: &Transition, state: &PartitionState, assignment: &PartitionConfig) {
        self.leader = change.leader;
        self.leader_epoch = state.leader_epoch;
        self.elr = change.elr;
        let still_in_elr = self.removed_elr.intersection(change.elr);
        let unassigned = change.elr.without(change.replicas);
        self.removed_elr = still_in_elr.union(unassigned);
        self.is_recovering = state.recovery == LeaderRecovery::Recovering;
        if change.elected.is_some() {
            self.has_unclean_isr = false;
        } else if change.replaces_isr {
            self.has_unclean_isr = true;
        }

        self.replicas = change.replicas;
        self.adding = assignment.slots(&state.adding);
        self.removing = assignment.slots(&state.removing);
        self.replication_factor = (state.replicas.len() - state.adding.len()) as u32;
    }
}

/// Milliseconds since a follower was caught up. Kafka writes 0 and −1 for "never".
pub(super) fn lag_ms(follower: FollowerState, now: SimTime) -> Option<TimeMs> {
    (follower.last_caught_up > TimeMs::ZERO).then(|| clock_ms(now) - follower.last_caught_up)
}

impl Tracker {
    /// Stores the controller's new `state` of a partition, and reports a completed reassignment.
    /// Call [`Self::report_transition`] next.
    pub(crate) fn apply_transition(
        &mut self,
        partition: PartitionIndex,
        state: &PartitionState,
        change: &Transition,
        out: &mut Reporter<'_>,
    ) {
        self.partitions[partition].apply(change, state, &out.config.partitions[partition]);
        if !state.is_reassigning() {
            self.report_reassignment(partition, out);
        }
    }

    /// Reports the new leader and ELR, and stores the new ISR. `defect` is the bug that made the new leader eligible.
    pub(crate) fn report_transition(
        &mut self,
        partition: PartitionIndex,
        state: &PartitionState,
        change: &Transition,
        defect: Option<Defect>,
        out: &mut Reporter<'_>,
    ) {
        let config = out.config;
        self.report_election(partition, state, change, defect, out);
        if change.elr != change.old_elr {
            out.emit(Change::Elr {
                partition,
                old_elr: self.ids_of(config, partition, change.old_elr),
                new_elr: self.ids_of(config, partition, change.elr),
                by_new_disk: change.author
                    == IsrAuthor::Controller(ControllerOperation::AssignDirectory),
            });
        }

        if change.is_reassigning && change.author == IsrAuthor::Leader {
            // The leader has added the last new replica, and the controller then removes the old ones.
            let both = change.old_isr.union(change.isr);
            let expansion = self.change_isr(partition, both, IsrAuthor::Leader);
            self.isr_updates.extend(expansion);
        }

        // The next `flush` reports the changes, because only it can read the leader's state.
        let update = self.change_isr(partition, change.isr, change.reported_author());
        self.isr_updates.extend(update);
    }

    /// Reports a completed reassignment if the replicas have changed. Call it while none is under way.
    fn report_reassignment(&mut self, partition: PartitionIndex, out: &mut Reporter<'_>) {
        let record = &mut self.partitions[partition];
        let original = record.original_replicas;
        let replicas = record.replicas;
        if replicas == original {
            return;
        }

        record.original_replicas = replicas;
        let reassigned = Change::Reassigned {
            partition,
            added: self.ids_of(out.config, partition, replicas.without(original)),
            removed: self.ids_of(out.config, partition, original.without(replicas)),
        };
        self.publish(reassigned, out);
    }

    /// Reports a change of the leader, if there is one. `defect` is the bug that made the new leader eligible.
    fn report_election(
        &mut self,
        partition: PartitionIndex,
        state: &PartitionState,
        change: &Transition,
        defect: Option<Defect>,
        out: &mut Reporter<'_>,
    ) {
        let config = out.config;
        let allowance = change.allowance(&config.partitions[partition]);
        let broker_id = |slot| self.id_of(config, partition, slot).broker;
        let election = LeaderChange {
            partition,
            from: change.old_leader.map(broker_id),
            to: change.leader.map(broker_id),
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            unclean: change.is_unclean,
            by: Some(change.reported_author()),
            allowed_by: if change.is_unclean { allowance } else { None },
            defect,
        };
        if change.changes_leader() {
            self.publish(Change::Election(election), out);
        }

        // Nobody leads yet, but the new ISR already makes the next election unclean.
        if change.replaces_isr && change.leader.is_none() {
            let member = change.isr.iter().next();
            out.emit(Evidence::UncleanIsr(LeaderChange {
                to: member.map(|slot| self.id_of(config, partition, slot).broker),
                unclean: true,
                allowed_by: allowance,
                ..election
            }));
        }
    }

    /// Stores a new value at the controller, before the partition changes that follow from it. Returns the old one.
    pub(crate) fn set_min_isr(&mut self, partition: PartitionIndex, value: u32) -> u32 {
        self.changed_partitions.push(partition);
        std::mem::replace(&mut self.partitions[partition].min_isr, value)
    }

    /// Stores an ISR, and returns the change to report; `None` if the ISR is the same.
    #[must_use]
    pub(super) fn change_isr(
        &mut self,
        partition: PartitionIndex,
        new_isr: ReplicaSet,
        by: IsrAuthor,
    ) -> Option<IsrUpdate> {
        let old_isr = std::mem::replace(&mut self.partitions[partition].isr, new_isr);
        self.recheck(partition);

        (old_isr != new_isr).then_some(IsrUpdate {
            partition,
            old_isr,
            new_isr,
            by,
        })
    }

    /// Reports an ISR change.
    ///
    /// `log` is the leader's log, and `follower_state` returns its state of a follower.
    pub(super) fn report_isr_change(
        &mut self,
        update: IsrUpdate,
        log: LogOffsets,
        follower_state: impl Fn(ReplicaSlot) -> FollowerState,
        out: &mut Reporter<'_>,
    ) {
        let Reporter { config, now, .. } = *out;
        let IsrUpdate {
            partition,
            old_isr,
            new_isr,
            by,
        } = update;

        let (kind, slots) = update.difference();
        let latest = self.partitions[partition].latest;

        // A follower can catch up while the proposal to remove it is on its way, so its state no longer shows the cause.
        // The versions that count messages change the ISR without such a delay.
        let counts_messages = config.profile.rules().counts_messages();

        let describe = |slot| {
            let follower = follower_state(slot);
            // A leader keeps no follower state for itself.
            let is_leader = by != IsrAuthor::Leader && slot == latest;
            let since_caught_up_ms = if is_leader {
                None
            } else {
                lag_ms(follower, now)
            };
            let limit = config.leader.lag.time_max;
            let cause = match (by, kind) {
                (IsrAuthor::Controller(_), _) => IsrCause::Controller,
                (_, IsrChangeKind::Expand) => IsrCause::Fetch,
                _ if config.profile.custom.is_some() => IsrCause::Rule,
                _ if counts_messages && since_caught_up_ms.is_some_and(|age| age <= limit) => {
                    IsrCause::LagMessages
                }
                _ => IsrCause::LagTime,
            };
            let broker = self.id_of(config, partition, slot).broker;
            IsrChangeReplica {
                broker,
                cause,
                // Kafka writes −1 for an unknown offset.
                known_leo: Some(follower.log_end_offset).filter(|&offset| offset >= 0),
                since_caught_up_ms,
            }
        };

        let change = IsrChange {
            leader: self.id_of(config, partition, latest).broker,
            partition,
            kind,
            replicas: slots.iter().map(describe).collect(),
            old_isr: self.ids_of(config, partition, old_isr),
            new_isr: self.ids_of(config, partition, new_isr),
            leo: log.log_end_offset,
            high_watermark: log.high_watermark,
            by,
        };
        self.publish(Change::Isr(change), out);
    }

    /// Returns the effective `min.insync.replicas`. From Kafka 3.7 on it is at most the number of
    /// replicas.
    pub(crate) fn min_insync_replicas(&self, config: &Config, partition: PartitionIndex) -> u32 {
        let settings = &config.leader;
        let cap = if settings.min_isr_capped_by_replicas {
            self.partitions[partition].replicas.len() as u32
        } else {
            u32::MAX
        };
        self.partitions[partition].min_isr.min(cap)
    }

    /// Reports a change of the lowest `min.insync.replicas` in use. A leader uses the old value
    /// until it has the metadata.
    pub(super) fn emit_min_isr(
        &mut self,
        view: &View<'_>,
        partition: PartitionIndex,
        out: &mut Reporter<'_>,
    ) {
        let hosts = &view.config.partitions[partition].hosts;
        let record = &mut self.partitions[partition];
        let replicas = hosts.iter().map(|&host| view.replica_on(host));
        let value = replicas
            .filter(|replica| replica.state().is_leading())
            .map(|leader| leader.settings(view.config).min_insync_replicas)
            .fold(record.min_isr, u32::min);
        if record.lowest_min_isr != value {
            record.lowest_min_isr = value;
            out.emit(Change::MinIsr { partition, value });
        }
    }

    /// Emits `CandidatesChanged` if the partition's candidates differ from the last ones emitted.
    pub(super) fn emit_candidates(
        &mut self,
        view: &View<'_>,
        partition: PartitionIndex,
        out: &mut Reporter<'_>,
    ) {
        let hosts = &view.config.partitions[partition].hosts;
        let record = &mut self.partitions[partition];
        let is_serving =
            |&slot: &ReplicaSlot| view.brokers[hosts[slot].broker.index()].is_serving();
        let candidates = Candidates {
            serving: record
                .isr
                .union(record.elr)
                .iter()
                .filter(is_serving)
                .collect(),
            removed: record.removed_elr,
        };

        if record.candidates != candidates {
            record.candidates = candidates;
            out.emit(Evidence::CandidatesChanged {
                partition,
                candidates,
            });
        }
    }
}
