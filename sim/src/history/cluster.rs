//! Handles the events of the cluster: elections, truncations, faults, and the evidence of defects.
//!
//! A [`Change`] is a change of the cluster's state. [`Evidence`] is a detail that the checker needs to judge a run,
//! or to name the cause of a violation. This file passes each event to the part of the checker that stores it.

use super::HistoryChecker;
use super::PartitionViolation;
use super::gauges::Obstacles;
use super::records::PartitionHistory;
use crate::engine::SimTime;
use crate::event::{Cause, Change, Evidence, PartitionIndex, PartitionStatus, Removal, Stream};
use isrlab_protocol::Offset;
use isrlab_protocol::properties::Property;

impl HistoryChecker {
    #[inline(never)]
    pub(super) fn on_change(&mut self, at: SimTime, change: &Change) {
        let now = self.advance(at);
        // Retention also runs in a cluster that is at rest.
        if !matches!(change, Change::Retention { .. }) {
            self.changed_at = now;
        }

        match *change {
            Change::Election(election) => self.replicas(election.partition).elect(now, election),
            Change::Isr(ref change) => self.resyncs.on_isr_change(change, now),
            Change::Role(role) if !role.leads => self.replicas(role.partition).resign(role.broker),
            Change::Role(role) if role.is_starting => self
                .replicas(role.partition)
                .take_role(role.broker, role.leader_epoch),
            Change::Role(role) => self.lead(role.partition, role.broker, role.leader_epoch),

            Change::Truncation(truncation) => self.truncate(
                truncation.partition,
                truncation.broker,
                truncation.to,
                truncation.reason,
            ),
            Change::LogDeleted {
                partition,
                broker,
                reason,
            } => self.truncate(partition, broker, 0, reason),

            Change::MinIsr { partition, value } => {
                let PartitionHistory {
                    replicas, written, ..
                } = &mut self.partitions[partition];
                replicas.set_min_insync_replicas(value, written.spans());
            }
            Change::Unavailable(period) => {
                let committed_at = self.partitions[period.partition].commits.last_before(now);
                self.gauges.on_obstacle(period, committed_at, &self.waits);
            }

            // Kafka cannot recover until somebody starts this broker again.
            Change::Broker(change) if change.kind.is_exit() || change.kind.is_kill() => {
                self.recovery.broker_stopped(now, change.broker)
            }
            Change::FaultStarted {
                fault, ref scope, ..
            } => {
                if let crate::event::Scope::Reader(targets) = scope {
                    self.mirror_faults
                        .extend(targets.iter().map(|&target| (target, fault)));
                }
                self.recovery.fault_started(now)
            }
            Change::FaultEnded { .. } => self.recovery.fault_ended(now),
            _ => {}
        }
    }

    #[inline(never)]
    pub(super) fn on_evidence(&mut self, at: SimTime, evidence: &Evidence) {
        let now = self.advance(at);

        match *evidence {
            Evidence::LeaderEpochFell { stream } => self.stream(stream).mark_misrouted(),
            Evidence::Renumbered { batch } => self.stream(batch.stream).mark_renumbered(batch),
            Evidence::SequenceUnchecked { batch } => {
                self.stream(batch.stream).mark_unchecked(batch)
            }

            Evidence::StaleCheckpoint { replica, offset } => self
                .replicas(replica.partition)
                .restore_checkpoint(replica.broker, offset),
            Evidence::Reconciled {
                replica,
                leader,
                rule,
            } => {
                self.findings.records.diverged +=
                    self.replicas(replica.partition)
                        .reconcile(replica.broker, leader, rule);
            }

            Evidence::FetchedOutsideIsr {
                partition,
                is_behind,
            } => {
                self.recovery.fetched_outside_isr(now, partition, is_behind);
            }
            Evidence::Throttled { partition } => self.recovery.throttled(now, partition),

            Evidence::FinalLog { replica, last } => {
                // No later instant follows, so the checks that wait for one must run now.
                self.check_candidates();
                let is_same = self.replicas(replica.partition).log(replica.broker).last() == last;
                self.check_consistent(is_same, replica.partition);
            }

            Evidence::ReassignedBelowMinIsr { partition } => {
                self.replicas(partition).begin_shortage()
            }
            // Nobody leads yet, but the new ISR has decided who will. So it counts as the election.
            Evidence::UncleanIsr(election) => {
                self.replicas(election.partition).elect(now, election)
            }
            Evidence::IntactReplica { partition, exists } => {
                self.replicas(partition).has_intact = exists;
            }
            Evidence::CandidatesChanged {
                partition,
                candidates,
            } => {
                let replicas = self.replicas(partition);
                let former = replicas.candidates;
                replicas.candidates = candidates;
                // Only a new candidate needs a check.
                if !candidates.serving.is_subset_of(former.serving) {
                    self.partitions_to_check.push(partition);
                }
            }

            Evidence::StatusChanged { partition, status } => {
                self.set_status(now, partition, status)
            }
            Evidence::AssumedReplicated {
                replica,
                span,
                cause,
            } => {
                self.replicas(replica.partition)
                    .assume_replicated(replica.broker, span, cause);
            }
            Evidence::Stalled { partition, cause } => {
                let stalled_by = &mut self.partitions[partition].stalled_by;
                stalled_by.retain(|&earlier| earlier != cause);
                stalled_by.push(cause);
            }
            Evidence::Evaluated {
                partition,
                property,
                evaluation,
            } => self.record(property, evaluation, partition),
            Evidence::ShutdownMissed { broker } => self.findings.add(PartitionViolation {
                broker: Some(broker),
                ..PartitionViolation::new(
                    Property::ControllerActs,
                    Cause::Unknown,
                    now,
                    PartitionIndex(0),
                )
            }),

            Evidence::StoppedByFault { broker } => self.recovery.broker_stopped(now, broker),
            Evidence::LogsLoaded { broker } => self.recovery.broker_restarted(now, broker),
            Evidence::DisturbanceBegan => self.recovery.fault_started(now),
            Evidence::DisturbanceEnded => self.recovery.fault_ended(now),
            Evidence::LeaderServes { replica, epoch } => {
                self.lead(replica.partition, replica.broker, epoch)
            }
            Evidence::FaultApplied { .. } | Evidence::TimedOut { .. } => {}
        }
    }

    /// Removes a broker's records from offset `to` on. The broker may then lack committed records.
    fn truncate(&mut self, partition: PartitionIndex, broker: i32, to: Offset, reason: Removal) {
        self.partitions[partition]
            .replicas
            .truncate(self.now, broker, to, reason);
        self.partitions_to_check.push(partition);
    }

    /// Passes a partition's new status to every part that follows its health.
    fn set_status(&mut self, now: SimTime, partition: PartitionIndex, status: PartitionStatus) {
        let replicas = &mut self.partitions[partition].replicas;
        replicas.replication_factor = status.replication_factor.into();
        if !status.is_under_min_isr {
            replicas.end_shortages();
        }

        let members = status
            .replication_factor
            .saturating_sub(status.missing_replicas);
        replicas.has_last_without_elr = members <= 1 && !self.config.has_elr;

        // The status of a real cluster lacks `is_under_min_isr`.
        let is_short = status.is_under_min_isr || u32::from(members) < replicas.guaranteed_copies();
        let obstacles = Obstacles {
            is_leaderless: status.is_leaderless,
            is_under_min_isr: is_short,
        };
        self.gauges.set(now, partition, obstacles, &self.waits);

        let old = self.recovery.status(partition);
        self.findings.health.update(now, old, status);
        self.resyncs.on_status(partition, status, now);
        self.recovery.set_status(now, partition, status);

        self.findings
            .overview
            .add_counts(self.findings.health.counts);
    }

    /// Handles a broker that begins to serve as the leader. The uncommitted records that it lacks are dropped.
    fn lead(&mut self, partition: PartitionIndex, broker: i32, epoch: i32) {
        let replicas = &mut self.partitions[partition].replicas;
        replicas.lead(self.now, broker, epoch);

        let copies_of = |stream: Stream, record| {
            let producer = &self.producers[stream.producer as usize];
            producer.stream_of(partition).irregular_spans(record)
        };
        self.waits
            .on_leader(partition, replicas, copies_of, self.now);
        self.update_gaps(partition, 0);
    }
}
