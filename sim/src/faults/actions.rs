//! Says what each fault acts on, and for how long. The monitor then finds the records that meet it.
//!
//! An operation acts until it has finished, and a stopped broker until it has restarted. Any other fault acts for its
//! length, or until the end of the load if it has none.

use super::world::State;
use super::{Injector, World};
use crate::monitor::{Action, ActionTarget, Awaited};
use crate::spec::{
    self, BrokerFault, FaultEffect, FaultSpec, ManualElection, OperatorCommand, PartitionAction,
    Reassignment,
};
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};

/// What one occurrence of a fault has just done.
pub(super) struct Applied<'a> {
    /// The index of the fault in the specification.
    pub fault: usize,
    /// The fault, with the roles in its links resolved.
    pub spec: &'a FaultSpec,
    /// The brokers that it names.
    pub brokers: &'a [BrokerIndex],
    /// The brokers that it has stopped.
    pub stopped: Vec<BrokerIndex>,
    /// Whether it has removed records from a log.
    pub has_truncated: bool,
}

impl<W: World> Injector<W> {
    /// Starts the actions of a fault that has had an effect, or that can have one when a broker restarts.
    pub(super) fn begin_actions(&mut self, applied: &Applied<'_>) {
        let now = self.now();
        let effect = &applied.spec.effect;
        let length = effect.length();
        let timed = Action {
            fault: applied.fault,
            target: ActionTarget::Controller,
            until: if length.is_zero() {
                self.spec().end_of_load()
            } else {
                now + length
            },
            awaits: None,
            handles_stored: false,
        };

        let mut actions = self.state().actions_of(applied, &timed);
        let mut voters = self.spec().quorum.voters.iter();
        if voters.any(|voter| voter.faults.contains(&applied.spec.name)) {
            actions.push(timed);
        }

        for action in actions {
            self.environment().monitor.begin_action(action, now);
        }
    }
}

impl State<'_> {
    /// Returns the actions of an occurrence. `timed` acts on the controller for the length of the fault.
    fn actions_of(&self, applied: &Applied<'_>, timed: &Action) -> Vec<Action> {
        use {BrokerFault::*, OperatorCommand::*};
        let on = |target| Action {
            target,
            ..timed.clone()
        };
        let on_brokers = |target: fn(BrokerIndex) -> ActionTarget| {
            let brokers = applied.brokers.iter();
            brokers.map(|&broker| on(target(broker))).collect()
        };
        let on_partitions = |targets: &[_]| {
            let indexes = targets
                .iter()
                .map(|&target| self.spec.partition_index(target));
            let mut partitions: Vec<_> = indexes.collect();
            partitions.sort_unstable();
            on(ActionTarget::Partitions(partitions))
        };

        match applied.spec.effect {
            FaultEffect::Brokers(_, Stop(how, _)) => {
                let destroys = how == spec::Stop::DiskLoss || applied.has_truncated;
                // A power loss can destroy records on a broker that has crashed before.
                let brokers = if applied.has_truncated && applied.stopped.is_empty() {
                    applied.brokers
                } else {
                    &applied.stopped
                };
                let stop = |&broker| self.stop_action(applied.fault, broker, destroys);
                brokers.iter().map(stop).collect()
            }
            FaultEffect::Brokers(_, Pause(_) | DiskDelay { .. }) => {
                on_brokers(ActionTarget::PausedBroker)
            }
            // The operator begins an action when it reaches a broker.
            FaultEffect::Restarts(..) => Vec::new(),

            FaultEffect::Brokers(_, FetcherStall(partition, _))
            | FaultEffect::Admin(PreferLeader(partition, _) | CancelReassignment(partition)) => {
                vec![on_partitions(&[partition])]
            }
            FaultEffect::Partition(partition, action) => vec![Action {
                handles_stored: action != PartitionAction::EmptyIsrChange,
                ..on_partitions(&[partition])
            }],
            FaultEffect::Admin(Elect(ref partitions, election)) => vec![Action {
                handles_stored: election == ManualElection::Unclean,
                ..on_partitions(partitions)
            }],
            FaultEffect::Admin(SetMinIsr(topic, _)) => {
                let partitions = self.spec.partitions_of(topic).map(PartitionIndex);
                vec![on(ActionTarget::Partitions(partitions.collect()))]
            }
            FaultEffect::Admin(Reassign(ref moves)) => self.actions_of_moves(moves, timed),

            FaultEffect::Controller(..) => vec![timed.clone()],
            FaultEffect::Hold { broker: None, .. } => {
                let network = self.view.network;
                let broker = network.broker_of_held(applied.fault as u32);
                Vec::from_iter(broker.map(|broker| on(ActionTarget::RunningBroker(broker))))
            }
            FaultEffect::Brokers(
                _,
                Limit { .. }
                | MetadataDelay(_)
                | Throttle(_)
                | LagTimeout(_)
                | DeleteCheckpoints
                | MetadataRefresh
                | SessionExpiry
                | Heartbeat,
            )
            | FaultEffect::Hold { .. } => on_brokers(ActionTarget::RunningBroker),
            FaultEffect::Links { ref links, .. } => vec![on(ActionTarget::Links(links.clone()))],
            FaultEffect::Mirror { mirror, .. } => vec![on(ActionTarget::Mirror(mirror))],
            FaultEffect::ShareWrites { group, .. } => vec![on(ActionTarget::ShareGroup(group))],
        }
    }

    /// Returns the action of a fault that stops a broker now, and possibly `destroys` its records.
    pub(super) fn stop_action(&self, fault: usize, broker: BrokerIndex, destroys: bool) -> Action {
        Action {
            fault,
            target: ActionTarget::StoppedBroker(broker),
            until: self.now,
            awaits: Some(Awaited::Restart),
            handles_stored: destroys,
        }
    }

    /// Returns the actions on the partitions that move, and on the brokers that send or receive their copies.
    fn actions_of_moves(&self, moves: &Reassignment, timed: &Action) -> Vec<Action> {
        let mut partitions = Vec::new();
        let mut brokers = Vec::new();
        for (&target, ids) in &moves.targets {
            let partition = self.spec.partition_index(target);
            partitions.push(partition);

            let Some(state) = self.controller.state().partition(partition) else {
                continue;
            };
            let replicas = ids.iter().map(|&id| self.spec.broker_index(id));
            for receiver in replicas.filter(|broker| !state.isr.contains(broker)) {
                brokers.push(receiver);
                brokers.extend(state.leader);
            }
        }
        brokers.sort_unstable();
        brokers.dedup();

        // A small partition moves within milliseconds, but clients find its new leader only with their next records.
        let during_moves = Action {
            until: self.now + self.spec.outage_threshold,
            awaits: Some(match moves.concurrency {
                Some(_) => Awaited::Operator,
                None => Awaited::Moves(partitions.clone()),
            }),
            ..timed.clone()
        };

        let on_broker = |broker| Action {
            target: ActionTarget::RunningBroker(broker),
            ..during_moves.clone()
        };
        let mut actions: Vec<_> = brokers.into_iter().map(on_broker).collect();
        actions.push(Action {
            target: ActionTarget::Partitions(partitions),
            handles_stored: true,
            ..during_moves
        });
        actions
    }
}
