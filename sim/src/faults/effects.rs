//! What each [`FaultEffect`] does when it starts and when it ends, and why it may have changed nothing.

use super::supervisor::Starter;
use super::world::State;
use super::{Injector, Stall, World};
use crate::clients::MirrorTask;
use crate::engine::SimDuration;
use crate::event::Evidence;
use crate::spec::{
    BrokerFault, FaultEffect, FaultSpec, Impairment, LinkSet, OperatorCommand, PartitionAction,
    Stop,
};
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::broker::Disk;
use isrlab_protocol::node::{Broker, Host};

/// The reason why a fault of a stopped broker had no effect.
pub(super) const NOT_RUNNING: &str = "the broker was not running";

impl<W: World> Injector<W> {
    /// Applies the fault with this `index`, which targets `brokers`. Returns whether the fault had an effect, and adds
    /// the brokers that it stops to `stopped`.
    pub(super) fn apply(
        &mut self,
        index: u32,
        spec: &FaultSpec,
        brokers: &[BrokerIndex],
        stopped: &mut Vec<BrokerIndex>,
    ) -> bool {
        let now = self.now();
        match spec.effect {
            FaultEffect::Brokers(_, ref fault) => {
                let mut has_effect = false;
                for &affected in brokers {
                    let had_process = self.state().view.broker(affected).has_process();
                    let applied = self.apply_to_broker(index, fault, affected);
                    self.world.propagate();
                    has_effect |= applied;
                    // A stopped broker that loses its disk counts as stopped by this fault from now on.
                    if let BrokerFault::Stop(how, restart_after) = *fault
                        && applied
                        && (had_process || how == Stop::DiskLoss)
                    {
                        self.on_stopped(index, affected, how, restart_after, had_process);
                        stopped.push(affected);
                    }
                }
                has_effect
            }

            FaultEffect::Restarts(_, restart) => {
                self.begin_restarts(index, restart, brokers);
                !brokers.is_empty()
            }

            FaultEffect::Links {
                ref links,
                how,
                length,
            } => {
                let environment = self.environment();
                environment.monitor.on_network_fault(how);
                let network = &mut environment.network;
                network.start_fault(&spec.name, links, how, now, now + length)
            }

            // The network has already caught the message, and keeps it until the fault ends.
            FaultEffect::Hold { .. } => true,
            FaultEffect::Controller(cause, length) => self.world.stop_controller(cause, length),
            FaultEffect::Admin(ref command) => self.send_command(index, command),
            FaultEffect::Partition(target, action) => {
                self.apply_to_partition(action, self.spec().partition_index(target))
            }

            FaultEffect::Mirror { mirror, how, .. } => {
                let mut has_effect = false;
                for task in self.spec().lag.tasks_of(mirror) {
                    has_effect |= self
                        .world
                        .mirror(task, |task, cx| task.start_fault(how, cx));
                }
                has_effect
            }
            FaultEffect::ShareWrites { group, fault, .. } => {
                self.world.share_group(group).start_write_fault(fault);
                true
            }
        }
    }

    /// Records that the fault with this `index` has stopped a broker, and who starts it again.
    ///
    /// The latest stop decides that. For example, a crash during a controlled shutdown cancels the restart that the
    /// shutdown had planned.
    fn on_stopped(
        &mut self,
        index: u32,
        stopped: BrokerIndex,
        how: Stop,
        restart_after: Option<SimDuration>,
        had_process: bool,
    ) {
        let broker = self.spec().brokers[stopped].id;
        self.emit(Evidence::StoppedByFault { broker });
        // The supervisor does not notice that a broker which was left down has lost its disk.
        let was_left_down = self.faults().never_restarted.remove(&stopped) && !had_process;
        let by_supervisor = self.spec().supervisor.restarts_after(how);

        match (restart_after, by_supervisor.filter(|_| !was_left_down)) {
            (None, Some(wait)) => {
                let end = self.now() + wait;
                let fault = self.fault(index as usize);
                if fault.applied == 0 {
                    fault.first_end = Some(end);
                }
                return self.report_stop(stopped, Starter::Supervisor);
            }
            (None, None) => _ = self.faults().never_restarted.insert(stopped),
            (Some(_), _) => {}
        }
        self.report_stop(stopped, Starter::Other);
    }

    /// Starts a fault on one broker. Returns whether it had an effect.
    fn apply_to_broker(&mut self, index: u32, fault: &BrokerFault, affected: BrokerIndex) -> bool {
        use BrokerFault::*;
        match *fault {
            Pause(_) if !self.state().view.broker(affected).has_process() => false,
            Pause(_) => {
                self.world.pause(index, affected);
                true
            }
            Stop(how, restart_after) => self.stop(index, how, restart_after, affected),

            DiskDelay { extra, .. } => {
                self.environment().machines[affected].disk_delay += extra;
                true
            }
            Limit { device, limit, .. } => {
                self.environment()
                    .network
                    .add_limit(affected, device, limit);
                self.environment().advance_transfers();
                true
            }
            MetadataDelay(_) => {
                self.world.hold_metadata(index, affected);
                true
            }
            Throttle(ref rates) => {
                for &(side, rate) in rates {
                    self.world
                        .broker(affected, |broker, _| broker.set_throttle_rate(side, rate));
                }
                true
            }

            FetcherStall(target, length) => {
                let partition = self.spec().partition_index(target);
                let Some(host) = self.state().view.host_on(affected, partition) else {
                    return false;
                };
                let is_stalled = self.world.broker(affected, |broker, cx| {
                    broker.stall_replica(host.replica, index, cx)
                });
                // Without a fixed length, the stall lasts until a restart or a new leader epoch clears it.
                if is_stalled && length.is_none() {
                    self.emit(Evidence::DisturbanceBegan);
                    self.faults().stalls.push(Stall { fault: index, host });
                }
                is_stalled
            }

            DeleteCheckpoints => self
                .world
                .broker(affected, |broker, _| broker.delete_checkpoints()),
            SessionExpiry => self
                .world
                .controller(|node, cx| node.expire_session(affected, cx)),
            Heartbeat if self.environment().machines[affected].is_paused() => false,
            Heartbeat => self.world.broker(affected, Broker::heartbeat_now),
            LagTimeout(_) | MetadataRefresh if !self.state().view.is_responsive(affected) => false,
            LagTimeout(follower) => {
                let follower = self.spec().broker_index(follower);
                self.world
                    .broker(affected, |broker, cx| broker.time_out(follower, cx))
            }
            MetadataRefresh => self.world.refresh_producers(affected),
        }
    }

    /// Applies an action to a partition. Returns whether it had an effect.
    fn apply_to_partition(&mut self, action: PartitionAction, partition: PartitionIndex) -> bool {
        use PartitionAction::*;
        match action {
            DeleteRecords => {
                let Some(leader) = self.state().serving_leader(partition) else {
                    return false;
                };
                self.world.broker(leader.broker, |broker, cx| {
                    broker.delete_records(leader.replica, cx)
                });
                true
            }

            OffloadRecords => {
                let mut has_effect = false;
                for host in self.state().view.config.partitions[partition].hosts.clone() {
                    has_effect |= self.world.broker(host.broker, |broker, _| {
                        broker.offload_records(host.replica)
                    });
                }
                has_effect
            }

            EmptyIsrChange => {
                let Some(leader) = self.state().serving_leader(partition) else {
                    return false;
                };
                self.world.broker(leader.broker, |broker, cx| {
                    broker.propose_same_isr(leader.replica, cx)
                })
            }
        }
    }

    /// Ends a broker's process. Returns whether that had an effect.
    fn stop(
        &mut self,
        index: u32,
        how: Stop,
        restart_after: Option<SimDuration>,
        affected: BrokerIndex,
    ) -> bool {
        let mut surviving_ends;
        let disk = match how {
            Stop::Shutdown => {
                return self
                    .world
                    .broker(affected, |broker, cx| broker.shut_down(restart_after, cx));
            }
            Stop::PowerLoss(unflushed_time) => {
                let now = self.now();
                let last_flush = now - unflushed_time;
                let fault = self.fault(index as usize);
                fault.flush_before(last_flush);
                surviving_ends = fault.ends_on_disk(affected);
                if let Some(flushes) = &mut self.faults().flushes {
                    let flushed_ends = flushes.recovery_points(affected, now);
                    for (end, flushed) in surviving_ends.iter_mut().zip(flushed_ends) {
                        *end = flushed.max(*end);
                    }
                }
                Disk::Flushed(&surviving_ends)
            }
            Stop::DiskLoss => Disk::Empty,
            Stop::Crash => Disk::Kept,
        };

        self.world.crash(affected, how, disk, restart_after)
    }

    /// Undoes [`Self::apply`].
    pub(super) fn revert(&mut self, index: u32, spec: &FaultSpec, brokers: &[BrokerIndex]) {
        match spec.effect {
            FaultEffect::Brokers(_, ref fault) => {
                for &affected in brokers {
                    self.revert_on_broker(index, fault, affected);
                }
            }
            FaultEffect::Links { ref links, how, .. } => {
                self.environment().monitor.on_network_fault(how);
                self.environment().network.end_fault(&spec.name);
                if let (LinkSet::Between { .. }, Impairment::Stall) = (links, how) {
                    self.world.retry_controller();
                }
            }
            FaultEffect::Hold { .. } => {
                for message in self.environment().network.release(index) {
                    self.world.arrive(message);
                }
            }
            FaultEffect::Controller(..) => self.world.start_controller(),
            FaultEffect::Mirror { mirror, .. } => {
                for task in self.spec().lag.tasks_of(mirror) {
                    self.world.mirror(task, MirrorTask::end_fault);
                }
            }
            FaultEffect::ShareWrites { group, fault, .. } => {
                self.world.share_group(group).end_write_fault(fault)
            }
            FaultEffect::Restarts(..) | FaultEffect::Admin(_) | FaultEffect::Partition(..) => {}
        }
    }

    /// Undoes [`Self::apply_to_broker`].
    fn revert_on_broker(&mut self, index: u32, fault: &BrokerFault, affected: BrokerIndex) {
        use BrokerFault::*;
        match *fault {
            Pause(_) => self.world.resume(index, affected),
            DiskDelay { extra, .. } => self.environment().machines[affected].disk_delay -= extra,
            Limit { device, limit, .. } => {
                self.environment()
                    .network
                    .remove_limit(affected, device, limit);
                self.environment().advance_transfers();
            }
            MetadataDelay(_) => self.world.release_metadata(index, affected),
            FetcherStall(target, Some(_)) => {
                let partition = self.spec().partition_index(target);
                if let Some(host) = self.state().view.host_on(affected, partition) {
                    self.world.broker(affected, |broker, cx| {
                        broker.resume_replica(host.replica, index, cx)
                    });
                }
            }
            // The broker ends these faults itself, when it restarts or gets a new leader epoch.
            Stop(..) | FetcherStall(_, None) => {}
            Throttle(_) | LagTimeout(_) | DeleteCheckpoints | MetadataRefresh | SessionExpiry
            | Heartbeat => {}
        }
    }
}

impl State<'_> {
    /// Whether `brokers` is not empty, and none of them is running.
    pub(super) fn are_stopped(&self, brokers: &[BrokerIndex]) -> bool {
        let is_down = |&broker: &BrokerIndex| !self.view.broker(broker).is_running();
        !brokers.is_empty() && brokers.iter().all(is_down)
    }

    /// Explains why an `effect` on these `brokers` has just changed nothing. The text is a clause, for use in a longer
    /// message.
    pub(super) fn obstacle(&self, effect: &FaultEffect, brokers: &[BrokerIndex]) -> &'static str {
        use BrokerFault::*;
        let is_down = |&broker: &BrokerIndex| !self.view.broker(broker).has_process();

        match effect {
            FaultEffect::Controller(..)
            | FaultEffect::Admin(_)
            | FaultEffect::Brokers(_, SessionExpiry)
                if !self.controller.is_active() =>
            {
                "no controller was active"
            }
            FaultEffect::Admin(OperatorCommand::CancelReassignment(_)) => {
                "the controller found no reassignment that it could cancel"
            }
            FaultEffect::Admin(OperatorCommand::Elect(..) | OperatorCommand::PreferLeader(..)) => {
                "the command elected no other leader"
            }
            FaultEffect::Admin(OperatorCommand::Reassign(moves)) if self.moves_nothing(moves) => {
                "the partitions already had those replicas"
            }
            FaultEffect::Admin(_) => "the controller refused the request",

            FaultEffect::Brokers(_, DeleteCheckpoints) if brokers.iter().all(is_down) => {
                "the broker had no checkpoints"
            }
            FaultEffect::Brokers(_, DeleteCheckpoints) => "the broker was running",
            FaultEffect::Brokers(..) if brokers.iter().all(is_down) => NOT_RUNNING,
            FaultEffect::Brokers(_, Stop(..)) => "the broker was already shutting down",
            FaultEffect::Brokers(_, FetcherStall(..)) => {
                "the broker was no follower of that partition"
            }
            FaultEffect::Brokers(_, SessionExpiry) => "the broker had no session",
            FaultEffect::Brokers(..) => "the broker was not in a state to do that",

            FaultEffect::Partition(_, PartitionAction::OffloadRecords) => {
                "no replica had records to offload"
            }
            FaultEffect::Partition(..) => "no leader carried out the request",
            FaultEffect::Links { .. } => "those nodes had no connection while it lasted",
            FaultEffect::Mirror { .. } => "no task of the mirror was running",
            FaultEffect::Controller(..)
            | FaultEffect::Restarts(..)
            | FaultEffect::Hold { .. }
            | FaultEffect::ShareWrites { .. } => "it changed nothing",
        }
    }

    /// Returns the leader according to the controller's metadata, if that broker can handle an admin request now.
    fn serving_leader(&self, partition: PartitionIndex) -> Option<Host> {
        self.view
            .acting_leader(self.controller, partition)
            .filter(|leader| self.view.is_responsive(leader.broker))
    }
}
