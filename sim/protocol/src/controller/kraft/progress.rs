//! Checks `controller-acts`: the controller does each of three things at the event that makes it possible.
//!
//! It elects a leader for an offline partition, completes a reassignment, and lets a broker stop. The conditions here
//! restate Kafka's documents. They read the metadata, and use neither the controller's decisions nor its indexes.
//!
//! Each `judge` method stores its result in the same list, which the node reports after the event.

use super::partition::{BrokerList, LastKnownLeader, PartitionState};
use super::rules::ReassignmentRule;
use super::{BrokerHeartbeat, ControllerError, HeartbeatResponse, KraftController};
use crate::controller::{BrokerIndex, PartitionIndex};

/// The event after which an offline partition is judged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// A broker has registered, was fenced or unfenced, has begun to shut down, or has reported its directory.
    BrokerChange,
    /// Any other event. An unclean election may then wait for its periodic task.
    Other,
}

/// Something that the controller must do as soon as it can.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Duty {
    /// Elect a leader for this partition, or complete its reassignment.
    Change(PartitionIndex),
    /// Let this broker shut down.
    Shutdown(BrokerIndex),
}

impl KraftController {
    /// Returns the duties that were due since the last call, and for each whether the controller did it.
    pub(crate) fn take_duties(&mut self) -> Vec<(Duty, bool)> {
        std::mem::take(&mut self.duties)
    }

    fn record_duty(&mut self, duty: Duty, was_done: bool) {
        // The first result shows that the guarantee was tested. After that, only violations add information.
        if !was_done || self.duties.is_empty() {
            self.duties.push((duty, was_done));
        }
    }

    /// Judges a change of a partition to the state `new`, before it is stored.
    pub(super) fn judge_change(&mut self, partition: PartitionIndex, new: &PartitionState) {
        if let Some(was_done) = self.does_duty(partition, new) {
            self.record_duty(Duty::Change(partition), was_done);
        }
    }

    /// Judges whether a partition may still be offline after an event.
    pub(crate) fn judge_election(&mut self, partition: PartitionIndex, occasion: Occasion) {
        if self.misses_election(partition, occasion) {
            self.record_duty(Duty::Change(partition), false);
        }
    }

    /// Judges the `response` to a heartbeat for which [`Self::must_allow_shutdown`] was true.
    pub(crate) fn judge_shutdown(
        &mut self,
        broker: BrokerIndex,
        response: Result<HeartbeatResponse, ControllerError>,
    ) {
        let is_allowed = response.is_ok_and(|response| response.should_shut_down);
        self.record_duty(Duty::Shutdown(broker), is_allowed);
    }

    /// Returns `Some(false)` if the state `new` leaves a reassignment open that could complete. Returns `Some(true)` if
    /// it completes a reassignment that adds a replica, or elects a leader that was needed.
    pub(super) fn does_duty(
        &self,
        partition: PartitionIndex,
        new: &PartitionState,
    ) -> Option<bool> {
        let old = &self.partitions[partition].state;

        // Kafka looks at the reassignment before it elects. So a leader from outside the ISR counts only
        // from the next change on. The last member of an offline partition is not in sync.
        let is_led_from_isr = new.leader.is_some_and(|leader| old.isr.contains(&leader));
        if is_led_from_isr && self.may_complete(partition, new) {
            return Some(false);
        }

        let needed_leader = old.leader.is_none_or(|leader| !new.isr.contains(&leader));
        let has_elected = needed_leader && new.leader.is_some();
        let has_completed = new.completes_in_sync(old) == Some(true);
        (has_elected || has_completed).then_some(true)
    }

    /// Whether `state` has an open reassignment that meets its version's condition to complete (KIP-455).
    fn may_complete(&self, partition: PartitionIndex, state: &PartitionState) -> bool {
        if state.adding.is_empty() && state.removing.is_empty() {
            return false;
        }

        // No version waits for a replica that leaves.
        let mut target = state.replicas.clone();
        target.retain(|replica| !state.removing.contains(replica));
        let (in_sync, behind): (BrokerList, BrokerList) = target
            .iter()
            .copied()
            .partition(|replica| state.isr.contains(replica));

        let waits_for_all = match self.rules.reassignment {
            ReassignmentRule::Added => false,
            ReassignmentRule::AllThatStay => true,
            ReassignmentRule::AddedUnlessFewer => state.removing.len() > state.adding.len(),
        };
        let is_waiting = behind
            .iter()
            .any(|replica| waits_for_all || state.adding.contains(replica));

        let settings = self.topic(self.topic_of(partition)).settings;
        let min_isr = settings
            .min_insync_replicas
            .or(self.topic_defaults.min_insync_replicas);
        let members_needed = match min_isr {
            Some(min_isr) if self.rules.reassignment_awaits_min_isr => {
                target.len().min(min_isr as usize)
            }
            _ => 1,
        };
        !is_waiting && in_sync.len() >= members_needed
    }

    /// Whether a partition is offline although the controller may elect one of its replicas.
    ///
    /// A leader must be unfenced, and not shutting down (KIP-841). Its replica must be in a directory that its broker
    /// has registered (KIP-858). It comes from the ISR. If that is empty, it comes from the ELR. If that is empty too,
    /// it is the last known leader (KIP-966). An unclean election takes any replica.
    pub(crate) fn misses_election(&self, partition: PartitionIndex, occasion: Occasion) -> bool {
        let offline = self.partition(partition);
        let Some(state) = offline.filter(|state| state.leader.is_none()) else {
            return false;
        };

        let settings = self.topic(self.topic_of(partition)).settings;
        let allows_unclean = settings
            .unclean_leader_election
            .or(self.topic_defaults.unclean_leader_election);
        let takes_any = allows_unclean == Some(true)
            && self.rules.unclean_election_setting
            && occasion == Occasion::BrokerChange;

        let is_candidate = |replica: BrokerIndex| {
            if !state.isr.is_empty() {
                state.isr.contains(&replica)
            } else if !state.elr.is_empty() {
                state.elr.contains(&replica)
            } else {
                // A former leader that is added again has deleted its log.
                state.last_known_leader == LastKnownLeader::Broker(replica)
                    && !state.adding.contains(&replica)
            }
        };
        let is_available = |replica: BrokerIndex| {
            self.broker(replica).is_some_and(|broker| {
                let is_online = broker.directory == state.directories.of(replica);
                is_online && !broker.fenced && !broker.in_controlled_shutdown
            })
        };
        state
            .replicas
            .iter()
            .any(|&replica| is_available(replica) && (takes_any || is_candidate(replica)))
    }

    /// Whether the response to this heartbeat must let its broker stop. Call it before the heartbeat is handled.
    ///
    /// The broker must lead nothing (KIP-631). If it has handed over leaderships, each other broker that keeps running
    /// must also have reported those records (`BrokerHeartbeatManager` in Kafka 3.9).
    pub(crate) fn must_allow_shutdown(&self, heartbeat: &BrokerHeartbeat) -> bool {
        if !heartbeat.want_shut_down {
            return false;
        }
        let registered = self.broker(heartbeat.broker);
        let Some(stopping) = registered.filter(|broker| broker.epoch == heartbeat.epoch) else {
            return false;
        };

        let leads = self
            .partitions
            .iter()
            .any(|partition| partition.state.leader == Some(heartbeat.broker));
        let is_handover_known = stopping.shutdown_offset.is_none_or(|handover| {
            // Nobody can report a record that does not exist yet.
            let needed = handover.min(self.next_offset - 1);
            self.brokers
                .iter()
                .flatten()
                .filter(|other| !other.fenced && other.shutdown_offset.is_none())
                .all(|other| other.metadata_offset >= needed)
        });
        !leads && is_handover_known
    }
}
