//! A broker's checks of Kafka's guarantees.
//!
//! The other modules of the broker call a `verify` method after each step that can violate a guarantee. The method
//! emits the result as an event. No decision of the broker depends on a check.

use super::{Replica, Replicas};
use crate::leader::checks::{check_step, has_min_isr, high_watermark_advances};
use crate::log::StintId;
use crate::node::{ConnectionId, Context, ReplicaIndex, Symptom};
use crate::properties::{Checked, Property};
use crate::quota::ThrottleSide;
use crate::{Acks, Offset, ReplicaSet, ReplicaSlot, TimeMs};

/// The kind of a leader's step. It decides which properties are checked in addition to the usual ones.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LeaderStep {
    /// The leader has appended a batch with these `acks`.
    Append(Acks),
    /// A follower has fetched at a higher offset than before.
    FollowerAdvanced,
    /// The leader has begun an epoch.
    Election,
    /// No log has grown, so the high watermark need not move.
    Other,
}

impl Replica {
    /// Checks the properties of a leader after a step.
    pub(super) fn verify(&mut self, cx: &mut Context<'_>) {
        self.verify_step(LeaderStep::Other, cx);
    }

    /// Checks a leader's properties after a fetch. If the follower `has_advanced`, the high watermark must follow.
    pub(super) fn verify_fetch(&mut self, has_advanced: bool, cx: &mut Context<'_>) {
        let step = if has_advanced {
            LeaderStep::FollowerAdvanced
        } else {
            LeaderStep::Other
        };
        self.verify_step(step, cx);
    }

    /// Checks a leader's properties at the start of its epoch.
    pub(super) fn verify_election(&mut self, cx: &mut Context<'_>) {
        self.verify_step(LeaderStep::Election, cx);
    }

    /// Checks a leader's properties after an append with these `acks`.
    pub(super) fn verify_append(&mut self, acks: Acks, cx: &mut Context<'_>) {
        self.verify_step(LeaderStep::Append(acks), cx);
    }

    fn verify_step(&mut self, step: LeaderStep, cx: &mut Context<'_>) {
        let previous_members = self.leadership.previous.members;
        let mut checked = check_step(&self.state, &mut self.leadership.previous);
        let observed = |slot: ReplicaSlot| self.leadership.observed[slot];
        if step != LeaderStep::Other
            && cx.promises(Property::HighWatermarkAdvances)
            && let Some(holds) = high_watermark_advances(
                &self.state,
                &self.settings(cx.config),
                observed,
                cx.clock(),
            )
        {
            checked.record(Property::HighWatermarkAdvances, holds);
        }
        if step == LeaderStep::Append(Acks::All) {
            let holds = has_min_isr(&self.state, &self.settings(cx.config));
            checked.record(Property::AppendNeedsMinIsr, holds);
        }

        cx.report_with(self.partition, checked, |property| {
            let joined = self.state.maximal_isr().without(previous_members);
            let has_joined = |slots: ReplicaSet| !joined.intersection(slots).is_empty();

            // A follower that joins through a dropped or timed-out proposal can be below the high watermark.
            let mut symptoms = Vec::new();
            if property == Property::HighWatermarkWithinIsr {
                if has_joined(self.leadership.forgotten) {
                    symptoms.push(Symptom::DroppedOpenProposal);
                }
                if has_joined(self.leadership.timed_out_joins) {
                    symptoms.push(Symptom::ProposalTimedOut);
                }
            }
            symptoms
        });
        self.leadership.forgotten = self.leadership.forgotten.without(self.state.isr());
    }

    /// Checks `current-partition-epoch` after ZooKeeper has accepted this leader's ISR with the version `written`.
    pub(super) fn verify_written_epoch(&self, written: i32, cx: &mut Context<'_>) {
        // Each write raises the version of the znode by 1.
        let was_current = written == self.partition_epoch + 1;
        let checked = Checked::of(Property::CurrentPartitionEpoch, was_current);
        cx.report(self.partition, checked);
    }

    /// Checks `truncation-keeps-prefix` after a follower has truncated: it must keep the records that the leader has too.
    ///
    /// The follower's log before the truncation and the leader's log are each given by their last stint and their end
    /// offset. `symptom` says why the truncation can be wrong.
    pub(super) fn verify_truncation(
        &self,
        (old_stint, old_end): (StintId, Offset),
        (leader_stint, leader_end): (StintId, Offset),
        symptom: Option<Symptom>,
        cx: &mut Context<'_>,
    ) {
        let new_end = self.state.log_end_offset();
        if new_end >= old_end || !cx.promises(Property::TruncationKeepsPrefix) {
            return;
        }

        let common_end = old_end.min(leader_end);
        let history = &cx.arena.records.history;
        let difference = history.difference(old_stint, leader_stint, common_end);
        let shared_end = difference.map_or(common_end, |offsets| offsets.start);

        let checked = Checked::of(Property::TruncationKeepsPrefix, new_end >= shared_end);
        cx.report_with(self.partition, checked, |_| Vec::from_iter(symptom));
    }

    /// Checks `retention-keeps-recent` before retention moves the log start offset to `new_start`.
    pub(super) fn verify_recent_kept(
        &self,
        new_start: Offset,
        clock: TimeMs,
        cx: &mut Context<'_>,
    ) {
        let segments = &cx.arena.segments[&self.partition];
        let records = &cx.arena.records;

        // Records that a leader has deleted were judged by that leader's clock.
        let old_start = self.log_start.max(segments.actual.start(self, records));
        if new_start <= old_start {
            return;
        }

        let end = self.state.log_end_offset();
        if let Some(holds) =
            segments.keeps_recent(self.stint, end, old_start..new_start, clock, records)
        {
            let checked = Checked::of(Property::RetentionKeepsRecent, holds);
            cx.report(self.partition, checked);
        }
    }

    /// Checks `follows-log-start` after a follower has applied a response with the log start offset `leader_start`.
    #[inline]
    pub(super) fn verify_log_start(&self, leader_start: Offset, cx: &mut Context<'_>) {
        if leader_start > 0 && cx.config.profile.sends_log_start {
            let checked =
                check_log_start(self.log_start, self.state.high_watermark(), leader_start);
            cx.report(self.partition, checked);
        }
    }

    /// Checks `retention-keeps-uncommitted` after retention has moved the log start offset (KAFKA-5634).
    pub(super) fn verify_retention(&self, cx: &mut Context<'_>) {
        if self.state.is_leading() && cx.config.profile.retention_keeps_uncommitted {
            let holds = self.log_start <= self.state.high_watermark();
            let checked = Checked::of(Property::RetentionKeepsUncommitted, holds);
            cx.report(self.partition, checked);
        }
    }
}

impl Replicas {
    /// Checks that the throttle `withholds` no records from a member of the ISR (KIP-73).
    #[cold]
    pub(super) fn verify_throttle(
        &self,
        index: ReplicaIndex,
        connection: ConnectionId,
        withholds: bool,
        cx: &mut Context<'_>,
    ) {
        let replica = &self[index];
        let reader = replica.reader(connection);
        let is_member = reader
            .slot()
            .is_some_and(|slot| replica.state.isr().contains(slot));
        if !is_member || reader.position.offset >= replica.state.log_end_offset() {
            return;
        }

        // A test of the quota changes its windows, so the premise uses a copy.
        let throttle = &self.throttles[ThrottleSide::Leader as usize];
        let limit = throttle.rate.zip(cx.config.profile.throttle);
        let is_exceeded = limit.is_some_and(|(rate, rules)| {
            let windows = cx.config.settings.quota_windows();
            let mut meter = throttle.meter.clone();
            meter.exceeds(rate, cx.clock(), windows, rules)
        });
        if is_exceeded || withholds {
            let checked = Checked::of(Property::IsrNotThrottled, !withholds);
            cx.report(replica.partition, checked);
        }
    }
}

/// Checks `follows-log-start` for a follower that has applied a response with the log start offset `leader_start`.
fn check_log_start(log_start: Offset, high_watermark: Offset, leader_start: Offset) -> Checked {
    let holds = log_start >= leader_start || log_start >= high_watermark;
    Checked::of(Property::FollowsLogStart, holds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_high_watermark_may_keep_a_follower_below_the_log_start_of_its_leader() {
        let leader_start = 10;
        for (log_start, high_watermark, holds) in [
            (10, 20, true),
            (15, 20, true),
            (5, 5, true),
            (9, 20, false),
            (0, 5, false),
        ] {
            let checked = check_log_start(log_start, high_watermark, leader_start);
            assert_eq!(checked, Checked::of(Property::FollowsLogStart, holds));
        }
    }
}
