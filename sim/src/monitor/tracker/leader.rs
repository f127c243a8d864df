//! Reports what leaders do: they take over, serve fetches and change the ISR.
//!
//! These are the brokers' own views. A replaced leader can still act as one, so several replicas may lead at the
//! same time. The *latest* leader is the one with the highest epoch. [`super::partition`] has the controller's view.

use super::Tracker;
use super::partition::{IsrUpdate, lag_ms};
use crate::event::{
    Change, Event, Evidence, IsrAuthor, LocalRoleChange, ObservedStep, StepKind, Unavailability,
};
use crate::monitor::report::Reporter;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{NodeEvent, REPLICAS_MAX, Replica, clock_ms};
use isrlab_protocol::{LogOffsets, Offset, PartitionLeader, ReplicaSet, ReplicaSlot, TimeMs};

/// How a replica has become the latest leader of its partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Succession {
    /// It was the latest leader, and has not resigned.
    Reelected,
    TookOver,
}

impl Tracker {
    /// Reports whether a follower outside the ISR, which fetches at `offset`, is too far behind to join.
    /// `state` and `log` are the leader's.
    #[inline(always)]
    pub(crate) fn on_fetch_outside_isr(
        &mut self,
        partition: PartitionIndex,
        state: &PartitionLeader<REPLICAS_MAX>,
        slot: ReplicaSlot,
        offset: Offset,
        log: LogOffsets,
        out: &mut Reporter<'_>,
    ) {
        // The leader may begin or cease to wait for this follower.
        let follower = self.id_of(out.config, partition, slot).broker;
        let is_obstacle = self.partitions[partition]
            .obstacle
            .is_some_and(|obstacle| obstacle.reason == Unavailability::WaitsForFollower(follower));
        let is_recent = lag_ms(*state.follower(slot), out.now)
            .is_some_and(|age| age <= out.config.leader.lag.time_max);
        let holds_back_commits = is_recent && offset < log.high_watermark;
        if is_obstacle != holds_back_commits {
            self.changed_partitions.push(partition);
        }

        // With the fix for KAFKA-19996, reaching a frozen high watermark is not enough.
        let rules = &out.config.leader;
        let needs_log_end = rules.joins_caught_up_below_min_isr
            && (state.isr().len() as u32) < self.min_insync_replicas(out.config, partition);
        let is_behind = offset < log.high_watermark.max(state.epoch_start_offset())
            || (needs_log_end && offset < log.log_end_offset);
        if is_behind {
            self.backlog_timer.on_catching_up(out.now);
        }
        out.emit(Evidence::FetchedOutsideIsr {
            partition,
            is_behind,
        });
    }

    /// Reports and returns the change by an ISR that a leader has written to ZooKeeper. The event has the leader's
    /// state, so this need not wait for [`Self::flush`].
    pub(crate) fn on_isr_written(
        &mut self,
        replica: &Replica,
        out: &mut Reporter<'_>,
    ) -> Option<IsrUpdate> {
        let isr = replica.state().isr();
        let update = self.change_isr(replica.partition(), isr, IsrAuthor::Leader)?;
        let follower_state = |slot| *replica.state().follower(slot);
        self.report_isr_change(update, replica.log(), follower_state, out);
        Some(update)
    }

    /// Stores that a replica starts or stops leading. Returns `None` unless it becomes the latest leader.
    /// Call [`Self::report_role`] next.
    pub(crate) fn apply_role(&mut self, replica: &Replica) -> Option<Succession> {
        let slot = replica.slot();
        let record = &mut self.partitions[replica.partition()];
        if !replica.state().is_leading() {
            record.has_resigned |= record.latest == slot;
            return None;
        }

        let epoch = replica.leader_epoch();
        let is_latest = record.epochs[record.latest] <= epoch || record.latest == slot;
        record.epochs[slot] = epoch;
        if !is_latest {
            return None;
        }

        let is_reelected = record.latest == slot && !record.has_resigned;
        record.latest = slot;
        record.has_resigned = false;
        Some(if is_reelected {
            Succession::Reelected
        } else {
            Succession::TookOver
        })
    }

    /// Reports that a replica starts or stops leading.
    pub(crate) fn report_role(
        &mut self,
        replica: &Replica,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        let partition = replica.partition();
        let slot = replica.slot();
        let leads = replica.state().is_leading();
        let leader_epoch = self.partitions[partition].epochs[slot];
        let role = LocalRoleChange {
            partition,
            broker: self.ids[broker],
            leads,
            leader_epoch,
            leo: replica.log().log_end_offset,
            is_starting: !self.is_serving[broker],
        };
        self.publish(Change::Role(role), out);
        self.recheck(partition);
    }

    /// Reports the steps and the decisions of the leader `broker`.
    #[inline(never)]
    pub(crate) fn report_leader(&self, event: &NodeEvent<'_>, broker: i32, out: &mut Reporter<'_>) {
        let Reporter { config, now, .. } = *out;
        let (leader, kind) = match *event {
            NodeEvent::Appended {
                replica, records, ..
            } => (replica.state(), StepKind::Appended { records }),
            NodeEvent::IsrChecked(replica) => (replica.state(), StepKind::Checked),

            NodeEvent::FetchRead {
                partition,
                state,
                slot,
                offset,
                records,
                log,
                before,
                ..
            } => {
                let after = *state.follower(slot);
                let lag_ms = lag_ms(after, now);
                let kind = StepKind::Fetched {
                    slot,
                    partition,
                    broker,
                    follower: self.id_of(config, partition, slot).broker,
                    offset,
                    records,
                    leo: log.log_end_offset,
                    hw: log.high_watermark,
                    // A second fetch in the same millisecond cannot advance the time, but has no lag.
                    caught_up: after.last_caught_up > before.last_caught_up
                        || lag_ms == Some(TimeMs::ZERO),
                    lag_ms,
                };
                (state, kind)
            }

            NodeEvent::IsrChecking { replica, late } => {
                return self.report_isr_check(replica, late, broker, out);
            }
            _ => return,
        };

        out.emit(Event::Step(ObservedStep {
            clock_ms: clock_ms(now),
            kind,
            leader,
        }));
    }

    /// Reports the lag of each follower in the ISR of the leader `broker`. The check has found `late` out of sync.
    fn report_isr_check(
        &self,
        replica: &Replica,
        late: ReplicaSet,
        broker: i32,
        out: &mut Reporter<'_>,
    ) {
        let Reporter { config, now, .. } = *out;
        let partition = replica.partition();
        let state = replica.state();
        let settings = replica.settings(config);
        // A custom rule need not use the lag time.
        let has_time_limit = settings.rules.custom.is_none();

        for slot in state.isr_followers() {
            let known = *state.follower(slot);
            out.emit(Event::IsrCheck {
                partition,
                broker,
                follower: self.id_of(config, partition, slot).broker,
                lag_messages: state.log_end_offset() - known.log_end_offset,
                lag_ms: lag_ms(known, now),
                limit_ms: has_time_limit.then_some(settings.lag.time_max),
                out_of_sync: late.contains(slot),
            });
        }
    }

    /// Makes the next [`Self::flush`] compare the logs of a partition, and check its availability.
    pub(super) fn recheck(&mut self, partition: PartitionIndex) {
        self.partitions[partition].needs_comparison = true;
        self.changed_partitions.push(partition);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::monitor::fixture::{Fixture, PARTITION};

    #[test]
    fn a_leader_of_an_older_epoch_does_not_become_the_latest() {
        let fixture = Fixture::new();
        let mut tracker = fixture.tracker();
        let mut lead =
            |slot, epoch| tracker.apply_role(&fixture.leader(slot, epoch, &[0, 1, 2], 0));

        assert_eq!(lead(0, 5), Some(Succession::Reelected));
        assert_eq!(lead(1, 7), Some(Succession::TookOver));
        assert_eq!(lead(2, 6), None);
        assert_eq!(tracker.partitions[PARTITION].latest, 1);
    }
}
