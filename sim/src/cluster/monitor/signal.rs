//! The events that faults with a trigger need. Runs without such faults collect none.

use super::Monitor;
use crate::cluster::spec::FaultTrigger;
use crate::protocol::controller::{BrokerId, PartitionIndex};
use crate::protocol::node::{BrokerChangeKind, Config, Event, Host, Removal};
use crate::protocol::{Offset, ReplicaSet};

#[derive(Clone, Copy, Debug)]
pub(in crate::cluster) enum Signal {
    /// An event and its subject.
    Trigger(FaultTrigger, BrokerId),
    /// A log has a new end offset.
    LogEnd(Host, Offset),
}

impl Monitor {
    /// Collects the signals of an event of `broker`. Call it before the monitor applies the event.
    #[cold]
    pub(super) fn collect_signals(&mut self, event: Event<'_>, broker: BrokerId, config: &Config) {
        if let Event::Appended { replica, .. }
        | Event::Replicated(replica, _)
        | Event::Truncated { replica, .. }
        | Event::Deleted(replica, _) = event
        {
            let host = config.partitions[replica.partition()].hosts[replica.slot()];
            self.signals
                .push(Signal::LogEnd(host, replica.log().log_end_offset));
        }
        let first = |partition: PartitionIndex, slots: ReplicaSet| {
            Some(config.partitions[partition].hosts[slots.iter().next()?].broker)
        };
        let mut fire = |trigger, subject: Option<BrokerId>| {
            self.signals
                .extend(subject.map(|subject| Signal::Trigger(trigger, subject)))
        };
        let isr_change = |partition: PartitionIndex, old: ReplicaSet, new: ReplicaSet| {
            [
                (FaultTrigger::IsrShrink, first(partition, old.without(new))),
                (FaultTrigger::IsrExpand, first(partition, new.without(old))),
            ]
        };
        match event {
            Event::IsrProposed(partition, followers) => {
                fire(FaultTrigger::IsrProposal, first(partition, followers))
            }
            Event::IsrWritten(replica) => {
                let partition = replica.partition();
                for (trigger, subject) in isr_change(
                    partition,
                    self.partitions[partition].isr,
                    replica.state().isr(),
                ) {
                    fire(trigger, subject);
                }
            }
            Event::PartitionChanged {
                partition, state, ..
            } => {
                let (layout, record) = (
                    &config.partitions[partition],
                    &mut self.partitions[partition],
                );
                for (trigger, subject) in
                    isr_change(partition, record.isr, layout.slots(&state.isr))
                {
                    fire(trigger, subject);
                }
                fire(
                    FaultTrigger::Election,
                    state
                        .leader
                        .filter(|&leader| layout.slot_of(leader) != record.leader),
                );
                if !state.is_reassigning() {
                    let new = layout.slots(&state.replicas);
                    let old = std::mem::replace(&mut record.original_replicas, new);
                    fire(
                        FaultTrigger::ReassignmentCompleted,
                        first(partition, new.without(old)).or(first(partition, old.without(new))),
                    );
                }
            }
            Event::BecameLeader(_) => fire(FaultTrigger::BecomeLeader, Some(broker)),
            Event::Appended { .. } => fire(FaultTrigger::Append, Some(broker)),
            Event::Truncated {
                replica,
                before,
                reason: Removal::Truncation(_),
            } if replica.log().log_end_offset < before.log_end_offset => {
                fire(FaultTrigger::Truncation, Some(broker))
            }
            Event::Process(subject, BrokerChangeKind::Fenced) => {
                fire(FaultTrigger::BrokerFenced, Some(subject))
            }
            Event::Process(subject, BrokerChangeKind::Unfenced) => {
                fire(FaultTrigger::BrokerUnfenced, Some(subject))
            }
            Event::Process(subject, BrokerChangeKind::Registered) => {
                fire(FaultTrigger::BrokerRegistered, Some(subject))
            }
            _ => {}
        }
    }
}
