//! Starts, pauses and stops the members of the quorum, with their brokers or by the faults of their racks.

use super::Quorum;
use crate::engine::{SimDuration, SimTime};
use crate::event::{BrokerChangeKind, Change};
use crate::hardware::scheduled::NodeId;
use crate::spec::{BrokerFault, FaultEffect, FaultSpec, Stop};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::raft::{RaftId, RaftReplica};

impl Quorum<'_> {
    /// Starts the replica in a broker's process, unless that process has ended. `process` counts its starts.
    #[cold]
    pub(crate) fn start_replica(&mut self, broker: BrokerIndex, process: u32) {
        let is_current = self.environment.machines[broker].restarts.len() == process as usize;
        if is_current && self.brokers[broker].is_running() {
            let id = self.voters.channels[broker].member;
            self.voters.member(id).starts_at = Some(self.now);
            self.wake_member(id, false);
        }
    }

    pub(super) fn start_member(&mut self, id: RaftId) {
        // The previous process may still be shutting down.
        self.raft(id, RaftReplica::kill);
        let member = self.voters.member(id);
        (member.starts_at, member.is_powered_off) = (None, false);
        self.refuse_requests(id);
        self.raft(id, RaftReplica::start);
        self.environment.schedule_check();
    }

    /// Stops the replica of a broker whose process has ended. After a controlled shutdown, a voter resigns only now
    /// (`KafkaRaftServer.shutdown`).
    pub(crate) fn on_broker_stopped(&mut self, broker: BrokerIndex) {
        let channels = &mut self.voters.channels[broker];
        channels.close();
        let id = channels.member;
        let is_powered_off = self.environment.machines[broker].is_powered_off();
        let is_clean = !self.brokers[broker].may_be_unflushed();
        self.stop_member(id, is_clean, is_powered_off);
    }

    fn stop_member(&mut self, id: RaftId, is_clean: bool, is_powered_off: bool) {
        let member = self.voters.member(id);
        (member.starts_at, member.paused_until) = (None, None);
        member.is_powered_off = is_powered_off;
        if is_clean && member.replica.is_running() {
            self.raft(id, RaftReplica::shut_down);
        } else {
            self.raft(id, RaftReplica::kill);
        }
        self.environment.schedule_check();
    }

    /// Ends the process of a replica that has met a fatal error, if the version does that.
    pub(super) fn on_replica_stopped(&mut self, id: RaftId) {
        self.environment.schedule_check();
        if !(self.voters.replica(id).has_failed() && self.voters.config.rules.exits_on_error) {
            return;
        }
        match self.voters.member(id).broker {
            Some(broker) => {
                let effects =
                    self.environment
                        .effects(NodeId::Broker(broker), self.config, self.observer);
                effects.call(self.arena, |cx| {
                    self.brokers[broker].kill(BrokerChangeKind::RaftFailed, cx)
                });
            }
            None => {
                let voter = self.spec.quorum.voters[usize::from(id)].node.to_string();
                self.observer.emit(self.now, Change::VoterExit { voter });
            }
        }
    }

    /// Gives the replica of a stopped broker an empty disk.
    pub(crate) fn replace_raft_disk(&mut self, broker: BrokerIndex) {
        if self.voters.exist() {
            self.replace_member_disk(self.voters.channels[broker].member);
        }
    }

    /// In a dynamic quorum, the new disk has another directory id than the voter (`VoterSet.VoterNode.isVoter`).
    fn replace_member_disk(&mut self, id: RaftId) {
        self.raft(id, RaftReplica::kill);
        let config = &self.voters.config;
        let is_dynamic =
            config.rules.has_dynamic_quorums && self.spec.replication.kraft_version > 0;
        let is_voter = id < config.voters && !is_dynamic;
        self.voters.member(id).replica.replace_disk(is_voter);
    }

    /// Lets the replica and the channels of a broker continue after its pause.
    pub(crate) fn resume_replica(&mut self, broker: BrokerIndex) {
        if self.voters.exist() {
            self.wake_member(self.voters.channels[broker].member, true);
        }
    }

    /// Pauses the active voter, but not a broker in the same process. Returns whether a voter was active.
    pub(crate) fn pause_active_voter(&mut self, length: SimDuration) -> bool {
        let voter = self.voters.term.voter;
        let is_active = self.controller.is_active() && self.runs(voter);
        if is_active {
            self.pause_member(voter, self.now + length);
        }
        is_active
    }

    fn pause_member(&mut self, id: RaftId, until: SimTime) {
        let member = self.voters.member(id);
        member.paused_until = member.paused_until.max(Some(until));
        self.set_member_timer(id);
    }

    /// Applies the fault of a rack to its dedicated voters. They start as fast as its first broker.
    /// Returns whether that had an effect.
    pub(crate) fn apply_to_voters(&mut self, fault: &FaultSpec) -> bool {
        let now = self.now;
        let FaultEffect::Brokers(target, effect) = &fault.effect else {
            return false;
        };

        let mut has_effect = false;
        for id in 0..self.voters.config.voters {
            if !self.spec.quorum.voters[usize::from(id)]
                .faults
                .contains(&fault.name)
            {
                continue;
            }
            let broker = &self.spec.brokers[self.spec.broker_index(target.ids()[0])];
            let startup = broker.startup_time.mean();
            let member = self.voters.member(id);
            let has_process = match member.starts_at {
                Some(at) => at <= now + startup,
                None => member.replica.is_running(),
            };

            match *effect {
                BrokerFault::DiskDelay { extra, length } => {
                    member.disk_delays.push((now + length, extra))
                }
                BrokerFault::Pause(length) if has_process => self.pause_member(id, now + length),
                // A voter without a process can lose only its disk.
                BrokerFault::Stop(how, restart_after) if has_process || how == Stop::DiskLoss => {
                    let is_powered_off = matches!(how, Stop::PowerLoss(_));
                    self.stop_member(id, how == Stop::Shutdown, is_powered_off);
                    if how == Stop::DiskLoss {
                        self.replace_member_disk(id);
                    }
                    let restart_after = restart_after.or(self.spec.supervisor.restarts_after(how));
                    self.voters.member(id).starts_at =
                        restart_after.map(|after| now + after + startup);
                    self.set_member_timer(id);
                }
                _ => continue,
            }
            has_effect |= has_process || fault.effect.stop().is_some();
        }
        has_effect
    }
}
