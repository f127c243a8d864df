//! The controller's view of each partition: leader changes, ISR changes and samples.
//!
//! A slot is the index of a replica in its partition's assignment. The first leader has slot 0.

use super::availability::Obstacle;
use super::membership::Membership;
use super::removal::Progress;
use super::{Monitor, Reporter, View};
use crate::engine::{SimDuration, SimTime};
use crate::event::{
    Allowance, Candidates, Change, Event, Evidence, IsrAuthor, IsrCause, IsrChange, IsrChangeKind,
    IsrChangeReplica, LeaderChange, Observer, ReplicaSample, Sample, Status,
};
use crate::properties::partition::PartitionView;
use crate::protocol::controller::kraft::{LeaderRecovery, PartitionState};
use crate::protocol::controller::{BrokerIndex, PartitionIndex};
use crate::protocol::node::{Config, REPLICAS_MAX, Replica, clock_ms};
use crate::protocol::{FollowerState, LogOffsets, Offset, ReplicaSet, ReplicaSlot, TimeMs};
use crate::summary::RunSummary;

/// A high watermark has stalled if it stays below the log end offset for longer than this.
const HW_STALL_THRESHOLD: SimDuration = SimDuration::from_secs(1);

/// The monitor's state of one partition. The fields that each batch changes come first.
#[derive(Clone, Debug, Default)]
#[repr(C, align(64))]
pub(super) struct PartitionRecord {
    /// The highest high watermark of any leader.
    pub committed: Offset,
    /// By slot of the leader: the time since which its high watermark has been below its log end
    /// offset without advancing. `SimTime::MAX` if it is not below.
    pub behind_since: [SimTime; REPLICAS_MAX],
    pub progress: Progress,
    pub membership: Membership,
    /// By slot: the latest epoch in which that replica led, or -1 if it never did.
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
    pub replication_factor: u32,
    /// `min.insync.replicas` at the controller.
    pub min_isr: u32,
    /// The lowest `min.insync.replicas` of the controller and of the brokers that act as leader.
    lowest_min_isr: u32,
    pub isr: ReplicaSet,
    /// The eligible leader replicas (KIP-966).
    pub elr: ReplicaSet,
    /// The replicas that a reassignment adds and removes.
    pub adding: ReplicaSet,
    pub removing: ReplicaSet,
    /// The time and the metadata offset of its latest change.
    pub last_change: (SimTime, Offset),
    pub partition_epoch: i32,
    /// When the leader's open proposal was first reported.
    pub proposed_at: Option<SimTime>,
    /// Replicas that have left the ISR and have not come back.
    pub removed: ReplicaSet,
    /// By slot: when that replica last left the ISR.
    pub removed_at: [SimTime; REPLICAS_MAX],
    /// It has had an unclean election, and no leader has changed its ISR since.
    is_recovering: bool,
    /// A cancelled reassignment has replaced the ISR with a replica that was not eligible, and no
    /// leader has been elected since. That needs `unclean.leader.election.enable`.
    has_unclean_isr: bool,
    /// A role or the ISR has changed since its logs were last compared.
    pub needs_comparison: bool,
    /// The last status that was reported to the history.
    pub status: Status,
    /// The last candidates that were reported to the history.
    candidates: Candidates,
    /// A broker that takes more than a second for a produce request, and when it is done.
    pub slow_leader: Option<(BrokerIndex, SimTime)>,
    pub obstacle: Option<Obstacle>,
}

/// An ISR change that has not been reported yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct IsrUpdate {
    pub partition: PartitionIndex,
    old_isr: ReplicaSet,
    new_isr: ReplicaSet,
    by: IsrAuthor,
}

impl PartitionRecord {
    pub(crate) fn new(leader: &Replica, config: &Config) -> Self {
        let (state, min_isr) = (leader.state(), leader.settings(config).min_insync_replicas);
        let mut record = PartitionRecord {
            behind_since: [SimTime::MAX; REPLICAS_MAX],
            progress: Progress::new(state, SimTime::ZERO),
            membership: Membership::initial(state),
            epochs: [-1; REPLICAS_MAX],
            leader: Some(0),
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
        record.epochs[0] = record.leader_epoch;
        if state.high_watermark() < state.log_end_offset() {
            record.behind_since[0] = SimTime::ZERO;
        }
        record
    }

    /// Counts a stall of a leader's high watermark, if it lasted long enough.
    pub(crate) fn end_stall(&mut self, slot: ReplicaSlot, now: SimTime, stats: &mut RunSummary) {
        let since = std::mem::replace(&mut self.behind_since[slot], SimTime::MAX);
        let length = (now - since).as_nanos();
        stats.hw_pause_max_ns = stats.hw_pause_max_ns.max(length);
        if length > HW_STALL_THRESHOLD.as_nanos() {
            stats.hw_stalls += 1;
            stats.hw_stalled_ns += length;
        }
    }
}

/// Milliseconds since a follower was caught up. Kafka writes 0 and −1 for "never".
pub(super) fn lag_ms(follower: FollowerState, now: SimTime) -> Option<TimeMs> {
    (follower.last_caught_up > TimeMs::ZERO).then(|| clock_ms(now) - follower.last_caught_up)
}

impl Monitor {
    /// Whether any leader of the partition has committed a record.
    pub(crate) fn has_committed(&self, partition: PartitionIndex) -> bool {
        self.partitions[partition].committed > 0
    }

    pub(super) fn on_partition_changed(
        &mut self,
        partition: PartitionIndex,
        state: &PartitionState,
        author: IsrAuthor,
        out: &mut Reporter<'_>,
    ) {
        let config = out.config;
        let assignment = &config.partitions[partition];
        let record = &mut self.partitions[partition];
        let [isr, elr, replicas] =
            [&state.isr, &state.elr, &state.replicas].map(|list| assignment.slots(list));
        let is_reassigning = replicas != record.replicas || !record.isr.is_subset_of(replicas);
        let by = if is_reassigning {
            IsrAuthor::REASSIGNMENT
        } else {
            author
        };
        let leader = state.leader.and_then(|leader| assignment.slot_of(leader));
        let old_leader = record.leader;
        let old_isr = record.isr;
        let elected = leader.filter(|_| leader != old_leader);
        let is_recovering = state.recovery == LeaderRecovery::Recovering;
        let is_new = |slot| !record.is_recovering || !old_isr.union(record.elr).contains(slot);
        let mut unclean = is_recovering && elected.is_some_and(is_new);
        let replaces_isr = author == IsrAuthor::REASSIGNMENT
            && !isr.is_empty()
            && isr.intersection(old_isr.union(record.elr)).is_empty();
        record.has_unclean_isr |= replaces_isr;
        unclean |= elected.is_some() && std::mem::take(&mut record.has_unclean_isr);
        let defect = self.suspect_change(partition, state, elected, unclean, out);
        let record = &mut self.partitions[partition];
        record.leader = leader;
        record.leader_epoch = state.leader_epoch;
        record.replicas = replicas;
        let old_elr = std::mem::replace(&mut record.elr, elr);
        record.is_recovering = is_recovering;
        [record.adding, record.removing] =
            [&state.adding, &state.removing].map(|list| assignment.slots(list));
        record.replication_factor = (state.replicas.len() - state.adding.len()) as u32;
        let original = record.original_replicas;
        if !state.is_reassigning() && replicas != original {
            record.original_replicas = replicas;
            let [added, removed] = [replicas.without(original), original.without(replicas)]
                .map(|slots| self.ids_of(config, partition, slots));
            self.publish(
                Change::Reassigned {
                    partition,
                    added,
                    removed,
                },
                out,
            );
        }
        // Without an eligible replica, the controller elects the last known leader even if
        // unclean elections are disabled.
        let allowance = if author == IsrAuthor::UNCLEAN_ELECTION {
            Some(Allowance::RequestedUncleanElection)
        } else {
            config.partitions[partition]
                .unclean_leader_election
                .then_some(Allowance::UncleanElection)
        };
        let allowed_by = allowance.filter(|_| unclean);
        if allowed_by.is_some() {
            self.suspects[partition].intact = ReplicaSet::EMPTY;
        }
        self.update_intact(partition, isr, out);
        let [from, to] = [old_leader, leader]
            .map(|slot| slot.map(|slot| self.id_of(config, partition, slot).broker));
        let election = LeaderChange {
            partition,
            from,
            to,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            unclean,
            by: Some(by),
            allowed_by,
            defect,
        };
        if leader != old_leader {
            self.stats.leader_changes += 1;
            self.publish(Change::Election(election), out);
        }
        if replaces_isr && leader.is_none() {
            let member = isr.iter().next();
            out.emit(Evidence::UncleanIsr(LeaderChange {
                to: member.map(|slot| self.id_of(config, partition, slot).broker),
                unclean: true,
                allowed_by: allowance,
                ..election
            }));
        }
        if elr != old_elr {
            let [old_elr, new_elr] =
                [old_elr, elr].map(|slots| self.ids_of(config, partition, slots));
            out.emit(Change::Elr {
                partition,
                old_elr,
                new_elr,
            });
        }
        if is_reassigning {
            // The leader has added the last new replica, and the controller then removes the old ones.
            self.change_isr(partition, old_isr.union(isr), IsrAuthor::Leader);
        }
        self.change_isr(partition, isr, by);
    }

    /// Handles a new value at the controller, before the partition changes that follow from it.
    pub(super) fn on_min_isr_changed(
        &mut self,
        partition: PartitionIndex,
        value: u32,
        out: &mut Reporter<'_>,
    ) {
        let old = std::mem::replace(&mut self.partitions[partition].min_isr, value);
        self.changed_partitions.push(partition);
        self.suspect_min_isr(partition, old, out);
    }

    pub(super) fn change_isr(
        &mut self,
        partition: PartitionIndex,
        new_isr: ReplicaSet,
        by: IsrAuthor,
    ) {
        let old_isr = std::mem::replace(&mut self.partitions[partition].isr, new_isr);
        if old_isr != new_isr {
            self.isr_updates.push(IsrUpdate {
                partition,
                old_isr,
                new_isr,
                by,
            });
        }
        self.recheck(partition);
    }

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
        let record = &mut self.partitions[partition];
        let stats = &mut self.stats;
        let removed = old_isr.without(new_isr);
        let (kind, slots) = if removed.is_empty() {
            let added = new_isr.without(old_isr);
            stats.isr_expands += added.len() as u64;
            stats.flaps += added.intersection(record.removed).len() as u64;
            record.removed = record.removed.without(added);
            (IsrChangeKind::Expand, added)
        } else {
            stats.isr_shrinks += removed.len() as u64;
            stats.isr_shrinks_by_leader += u64::from(by == IsrAuthor::Leader);
            stats.first_shrink.get_or_insert(now);
            record.removed = record.removed.union(removed).without(new_isr);
            removed
                .iter()
                .for_each(|slot| record.removed_at[slot] = now);
            (IsrChangeKind::Shrink, removed)
        };
        stats.last_isr_change = Some(now);
        // A leader keeps no follower state for itself.
        let leader = (by != IsrAuthor::Leader).then_some(record.latest);
        let describe = |slot| {
            let follower = follower_state(slot);
            let since_caught_up_ms = lag_ms(follower, now).filter(|_| leader != Some(slot));
            let limit = config.leader.lag.time_max;
            let cause = match (by, kind) {
                (IsrAuthor::Controller(_), _) => IsrCause::Controller,
                (_, IsrChangeKind::Expand) => IsrCause::Fetch,
                _ if config.profile.custom.is_some() => IsrCause::Rule,
                _ if since_caught_up_ms.is_none_or(|age| age > limit) => IsrCause::LagTime,
                _ => IsrCause::LagMessages,
            };
            let broker = self.id_of(config, partition, slot).broker;
            IsrChangeReplica {
                broker,
                cause,
                known_leo: Some(follower.log_end_offset).filter(|&offset| offset >= 0),
                since_caught_up_ms,
            }
        };
        let change = IsrChange {
            leader: self
                .id_of(config, partition, self.partitions[partition].latest)
                .broker,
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
    pub(super) fn min_insync_replicas(&self, config: &Config, partition: PartitionIndex) -> u32 {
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
        if std::mem::replace(&mut record.lowest_min_isr, value) != value {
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
            removed: self.suspects[partition].removed_elr,
        };

        if std::mem::replace(&mut record.candidates, candidates) != candidates {
            out.emit(Evidence::CandidatesChanged {
                partition,
                candidates,
            });
        }
    }

    fn check_properties(&mut self, view: &View<'_>, partition: PartitionIndex, at: SimTime) {
        let record = &self.partitions[partition];
        let hosts = view.config.partitions[partition].hosts.iter();
        let state = PartitionView {
            history: view.history,
            replicas: hosts
                .map(|host| view.brokers[host.broker.index()].view(host.replica))
                .collect(),
            leader_epoch: record.leader_epoch,
            candidates: record.isr.union(record.elr),
        };
        self.stats
            .properties
            .resize_with(self.partitions.len(), Default::default);
        self.stats.properties[partition].record(at, &state);
    }

    pub(crate) fn sample(&mut self, view: &View<'_>, at: SimTime, observer: &mut dyn Observer) {
        let mut replicas = smallvec::SmallVec::<[ReplicaSample; REPLICAS_MAX]>::new();
        for partition in view.partitions() {
            if self.checks_properties {
                self.check_properties(view, partition, at);
            }
            let record = &self.partitions[partition];
            let (leader, log) = view.latest_leader(partition);
            let (leo, high_watermark) = (log.log_end_offset, log.high_watermark);
            replicas.clear();
            replicas.extend(
                (0..view.config.partitions[partition].hosts.len()).map(|slot| {
                    let replica_log = view.replica(partition, slot).log();
                    let leads = slot == record.latest;
                    let is_assigned = record.replicas.contains(slot);
                    let follower = view.follower(leader, slot);
                    let diverged = self.diverged(view, partition, slot);
                    ReplicaSample {
                        broker: self.id_of(view.config, partition, slot).broker,
                        leo: replica_log.log_end_offset,
                        high_watermark: replica_log.high_watermark,
                        diverged,
                        known_leo: if leads { leo } else { follower.log_end_offset },
                        lag_messages: if is_assigned && !leads {
                            view.follower_lag(
                                view.latest_log(partition),
                                view.replica(partition, slot),
                            )
                        } else {
                            0
                        },
                        lag_ms: if leads {
                            Some(TimeMs::ZERO)
                        } else {
                            lag_ms(follower, at).filter(|_| is_assigned && !record.has_resigned)
                        },
                        in_isr: record.isr.contains(slot),
                        is_assigned,
                        is_adding: record.adding.contains(slot),
                        is_removing: record.removing.contains(slot),
                    }
                }),
            );
            let leader = record.leader.map_or(-1, |slot| replicas[slot].broker);
            let leads = |slot| view.replica(partition, slot).state().is_leading();
            let is_led = record.leader.is_some_and(leads);
            let isr_size = record.isr.len();
            observer.emit(
                at,
                Event::Sample(Sample {
                    partition,
                    leader,
                    is_led,
                    leo,
                    high_watermark,
                    isr_size,
                    replicas: &replicas,
                }),
            );
        }
    }
}
