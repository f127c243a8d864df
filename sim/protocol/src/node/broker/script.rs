//! Operator commands and scripted faults. A `bool` result says whether the command had an effect.
//!
//! A *scripted* fault forces one protocol step, such as an ISR check, at a chosen time.

use super::Broker;
use crate::controller::BrokerIndex;
use crate::node::{Context, NodeEvent, ReplicaIndex};
use crate::{FollowerState, LogOffsets, ReplicaSlot, TimeMs};

impl Broker {
    /// Moves the start of a leader's log to its high watermark (DeleteRecords). Its followers learn
    /// that from their fetches.
    pub fn delete_records(&mut self, index: ReplicaIndex, cx: &mut Context<'_>) {
        self.activate_readers(index, cx);
        let replica = &mut self.replicas[index];
        replica.log_start = replica.log_start.max(replica.state.high_watermark());
        cx.emit(NodeEvent::LogStartMoved(replica.partition));
        if let Some(segments) = cx.arena.segments.get_mut(&replica.partition) {
            segments.requested_start = replica.log_start;
        }
    }

    /// Moves the records up to the high watermark checkpoint to tiered storage.
    pub fn offload_records(&mut self, index: ReplicaIndex) -> bool {
        let is_serving = self.is_serving();
        let replica = &mut self.replicas[index];
        let start = replica.checkpoint.min(replica.state.high_watermark());
        let moves = is_serving && start > replica.local_start_offset;
        if moves {
            replica.local_start_offset = start;
        }
        moves
    }

    /// Deletes the high watermark checkpoints.
    pub fn delete_checkpoints(&mut self) -> bool {
        let had_any = self.replicas.iter().any(|replica| replica.checkpoint > 0);
        for replica in self.replicas.iter_mut() {
            replica.checkpoint = 0;
            // A process reads the checkpoint when the replica gets its first role.
            if !replica.has_role() {
                replica.state.set_log(LogOffsets {
                    high_watermark: 0,
                    ..replica.log()
                });
            }
        }
        had_any
    }

    /// Makes a leader propose its current ISR.
    pub fn propose_same_isr(&mut self, index: ReplicaIndex, cx: &mut Context<'_>) -> bool {
        let replica = &mut self.replicas[index];
        let proposes =
            replica.settings(cx.config).uses_alter_partition && replica.state.propose_same_isr();
        proposes && self.propose(index, cx)
    }

    /// Returns the replicas that this broker leads and that `follower` follows, each with the follower's slot.
    fn followed_by(
        &self,
        follower: BrokerIndex,
        cx: &Context<'_>,
    ) -> Vec<(ReplicaIndex, ReplicaSlot)> {
        let mut followed = Vec::new();
        for index in self.indices() {
            let replica = &self.replicas[index];
            if let Some(slot) = cx.config.partitions[replica.partition].slot_of(follower)
                && replica.state.is_leading()
                && replica.state.follower_slots().any(|other| other == slot)
            {
                followed.push((index, slot));
            }
        }
        followed
    }

    /// Sends the next heartbeat now. Returns whether the process has registered.
    pub fn heartbeat_now(&mut self, cx: &mut Context<'_>) -> bool {
        self.send_heartbeat(cx);
        self.process.lifecycle.epoch.is_some()
    }

    /// Makes a follower's lag time run out, and checks the ISRs.
    pub fn time_out(&mut self, follower: BrokerIndex, cx: &mut Context<'_>) -> bool {
        let followed = self.followed_by(follower, cx);
        for &(index, _) in &followed {
            self.activate_readers(index, cx);
        }

        // On a broker's clock, 0 is further in the past than any timeout.
        for &(index, slot) in &followed {
            let state = &mut self.replicas[index].state;
            state.set_follower(
                slot,
                FollowerState {
                    last_caught_up: TimeMs::ZERO,
                    last_fetch_time: TimeMs::ZERO,
                    ..*state.follower(slot)
                },
            );
            self.replicas[index].leadership.observed[slot].on_forced_timeout();
            cx.emit(NodeEvent::LagTimedOut(&self.replicas[index], slot));
        }

        self.check_isrs(0..self.replicas.len(), cx);
        !followed.is_empty()
    }
}
