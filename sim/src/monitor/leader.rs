//! Reports what leaders do: they take over, serve fetches and change the ISR.
//!
//! These are the brokers' own views. A replaced leader can still act as one, so several replicas may lead at the
//! same time. The *latest* leader is the one with the highest epoch. [`super::partition`] has the controller's view.

use super::membership::Membership;
use super::partition::lag_ms;
use super::removal::Progress;
use super::{Monitor, Reporter};
use crate::event::{
    self, Change, Event, Evidence, IsrAuthor, LocalRoleChange, ObservedStep, StepKind,
    Unavailability,
};
use isrlab_protocol::controller::kraft::ControllerError;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{NodeEvent, Replica, clock_ms};
use isrlab_protocol::properties::Property;
use isrlab_protocol::{ReplicaSet, TimeMs};

impl Monitor {
    /// Handles a [`NodeEvent::FetchRead`].
    /// For a follower outside the ISR, reports whether it is too far behind to join.
    #[inline(always)]
    pub(super) fn on_fetch(&mut self, event: &NodeEvent<'_>, out: &mut Reporter<'_>) {
        let NodeEvent::FetchRead {
            partition,
            state,
            slot,
            offset,
            log,
            was_in_isr,
            ..
        } = *event
        else {
            return;
        };

        let progress = &mut self.partitions[partition].progress;
        progress.on_fetch(state.slot(), slot, offset);
        if was_in_isr {
            return;
        }

        self.stats.exercised.join_attempts += 1;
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
            self.backlog.on_catching_up(out.now);
        }
        out.emit(Evidence::FetchedOutsideIsr {
            partition,
            is_behind,
        });
    }

    /// Reports an ISR that a leader has written to ZooKeeper. The event has the leader's state, so this need not
    /// wait for [`Self::flush`].
    pub(super) fn on_isr_written(&mut self, replica: &Replica, out: &mut Reporter<'_>) {
        let isr = replica.state().isr();
        if let Some(update) = self.change_isr(replica.partition(), isr, IsrAuthor::Leader) {
            let follower_state = |slot| *replica.state().follower(slot);
            self.report_isr_change(update, replica.log(), follower_state, out);
        }
    }

    /// Reports that a leader's ISR change was refused.
    pub(super) fn on_isr_refused(
        &mut self,
        partition_replica: event::PartitionReplica,
        error: ControllerError,
        out: &mut Reporter<'_>,
    ) {
        if !error.fails_whole_request() {
            self.stats.isr_changes_refused += 1;
        }
        self.excuse_refused_removal(partition_replica.partition);
        out.emit(Change::IsrRefused {
            partition: partition_replica.partition,
            broker: partition_replica.broker,
            error,
        });
    }

    /// Handles a replica that starts or stops leading, and checks that no other one has led in its epoch.
    pub(super) fn on_role_changed(
        &mut self,
        replica: &Replica,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        let now = out.now;
        let partition = replica.partition();
        let slot = replica.slot();
        let leads = replica.state().is_leading();
        let record = &mut self.partitions[partition];

        if leads {
            let epoch = replica.leader_epoch();
            let is_shared = (0..)
                .zip(record.epochs)
                .any(|(other, other_epoch)| other_epoch == epoch && other != slot);

            let is_latest = record.epochs[record.latest] <= epoch || record.latest == slot;
            if is_latest {
                let is_reelected = record.latest == slot && !record.has_resigned;
                record.membership = if is_reelected {
                    record.membership.reelected(replica, now)
                } else {
                    Membership::new(replica, now)
                };
                record.latest = slot;
                record.has_resigned = false;
                record.progress = Progress::new(replica, now);
            }

            record.epochs[slot] = epoch;
            if replica.log().high_watermark < replica.log().log_end_offset {
                record.begin_stall(slot, now);
            }
            self.record(partition, Property::OneLeaderPerEpoch, !is_shared, out);
        } else {
            record.has_resigned |= record.latest == slot;
            self.end_stall(partition, slot, now);
        }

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
    pub(super) fn report_leader(&self, event: &NodeEvent<'_>, broker: i32, out: &mut Reporter<'_>) {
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
