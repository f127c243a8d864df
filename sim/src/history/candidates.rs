//! Checks `candidates-complete`: a serving replica that the controller could elect cleanly has every committed record.
//!
//! Such a replica is a *candidate*. If it lacks a record, one more election loses that record. That election is often
//! rare, so the checker asks what would happen if it took place now. `loss.rs` and `diagnosis.rs` then judge and
//! explain the imagined loss, as they do a real one.
//!
//! A copy that a fault has destroyed is exempt. A record that is already lost is left to `committed-is-kept`.

use super::diagnosis::cause_of_loss;
use super::loss::{Loss, allowance};
use super::records::PartitionHistory;
use super::replicas::Removed;
use super::{HistoryChecker, IncompleteCandidate};
use crate::engine::SimTime;
use crate::event::{Allowance, Cause, Evaluation, LeaderChange, PartitionIndex, Span};
use crate::suspects::{Clue, suspect_in_any_version};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Acks, ReplicaSlot};

impl HistoryChecker {
    /// Checks the partitions in which a candidate may have become incomplete.
    ///
    /// Call it after all events of an instant. For example, a leader reports a commit before the ISR change that
    /// allows it.
    #[cold]
    pub(super) fn check_candidates(&mut self) {
        self.partitions_to_check.sort_unstable();
        self.partitions_to_check.dedup();

        for index in 0..self.partitions_to_check.len() {
            let partition = self.partitions_to_check[index];
            let candidates = self.partitions[partition].replicas.candidates;
            for slot in candidates.serving.iter() {
                self.check_candidate(partition, slot);
            }
        }
        self.partitions_to_check.clear();
    }

    /// Reports a violation if electing this replica would lose records. A partition reports each cause once.
    fn check_candidate(&mut self, partition: PartitionIndex, slot: ReplicaSlot) {
        let broker = self.config.partitions[partition].brokers[slot];
        let history = &self.partitions[partition];
        let missing = history.missing_commits(broker);
        if missing.is_empty() {
            return;
        }

        let was_removed = history.replicas.candidates.removed.contains(slot);
        let defect = suspect_in_any_version(Clue::ElectedRemovedReplica).filter(|_| was_removed);
        for (span, cause) in history.losses_if_elected(broker, defect, &missing, self.now) {
            let reported = &mut self.partitions[partition].incomplete_by;
            if reported.contains(&cause) {
                continue;
            }

            reported.push(cause);
            self.record(
                Property::CandidatesComplete,
                Evaluation::Violated(cause),
                partition,
            );
            self.findings
                .incomplete_candidates
                .push(IncompleteCandidate {
                    at: self.now,
                    partition,
                    broker,
                    offset: span.start,
                    was_removed,
                });
        }
    }
}

impl PartitionHistory {
    /// Whether a record with `acks=all` was committed. Without one, `candidates-complete` has nothing to test.
    pub(super) fn has_promised_commit(&self) -> bool {
        self.replicas
            .committed()
            .any(|span| self.has_acks_all(span))
    }

    fn has_acks_all(&self, span: Span) -> bool {
        self.written.count(span).any(|(acks, _)| acks == Acks::All)
    }

    /// Returns the committed records that the partition still has, and that a broker lacks.
    fn missing_commits(&self, broker: i32) -> Vec<Span> {
        let log = self.replicas.log(broker);
        let commits = self.replicas.committed();
        let mut missing = Vec::new();
        for committed in commits.filter(|&span| !log.contains(span)) {
            for span in log.missing(committed) {
                for kept in span.without(self.replicas.lost(span)) {
                    missing.extend(kept.without(self.expired.spans()));
                }
            }
        }

        // A follower that failed to truncate lost records brings them back when it leads. They still count as lost.
        for kept in &self.replicas.kept_wrongly {
            let others = |span: &Span| span.without(span.intersect(kept.span));
            missing = missing.iter().flat_map(others).collect();
        }

        missing.sort_unstable();
        missing.dedup();
        missing
    }

    /// Whether a broker has other records at the offsets of `span`, and the settings allow the loss of those others
    /// because faults destroyed their copies. The settings then also allow its log to differ from the leader's.
    fn keeps_allowed_loss(&self, broker: i32, span: Span) -> bool {
        let replicas = &self.replicas;
        let others = replicas.log(broker).between(span.start, span.end);
        others
            .flat_map(|other| replicas.uniform_parts(other))
            .any(|part| {
                let loss = Loss::new(replicas, part, Acks::All);
                matches!(allowance(&loss), Some(Allowance::DestroyedCopies(_)))
            })
    }

    /// Imagines that a broker leads without the `missing` records. Returns each part whose loss is not allowed,
    /// with its cause.
    ///
    /// `defect` is the bug without which the broker would be no candidate.
    fn losses_if_elected(
        &self,
        broker: i32,
        defect: Option<Defect>,
        missing: &[Span],
        now: SimTime,
    ) -> Vec<(Span, Cause)> {
        let mut replicas = self.replicas.clone();
        let election = LeaderChange {
            to: Some(broker),
            // The imagined leader must replace every real one.
            leader_epoch: i32::MAX,
            defect,
            ..LeaderChange::default()
        };
        replicas.elect(now, election);
        replicas.lead(now, broker, election.leader_epoch);

        let mut losses = Vec::new();
        let parts = missing
            .iter()
            .flat_map(|&span| replicas.uniform_parts(span));
        for part in parts {
            let loss = Loss::new(&replicas, part, Acks::All);
            let is_promised = self.has_acks_all(part) && allowance(&loss).is_none();
            let is_destroyed = loss.final_removal(broker).is_some_and(Removed::is_by_fault);
            if is_promised && !is_destroyed && !self.keeps_allowed_loss(broker, part) {
                losses.push((part, cause_of_loss(&loss)));
            }
        }
        losses
    }
}
