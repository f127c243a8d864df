//! Passes the events of a run to the faults that wait for a trigger, or that must know the unflushed records.

use super::Faults;
use crate::environment::Environment;
use crate::event::{self, BrokerChangeKind, Change, Event, RecordEvent, Removal};
use crate::spec::{ClusterSpec, FaultTrigger};
use isrlab_protocol::Offset;
use isrlab_protocol::node::Config;

impl Faults {
    /// Passes the events that the last handler emitted to the faults that wait for a trigger.
    ///
    /// Triggers fire in the order of the variants of `FaultTrigger`, which matters only for faults that start at the
    /// same time. The sort is stable, so each fault still sees its earliest matching event first.
    #[cold]
    pub(crate) fn fire_triggers(
        &mut self,
        spec: &ClusterSpec,
        config: &Config,
        environment: &mut Environment,
    ) {
        let now = environment.scheduler.now();
        let monitor = &mut environment.monitor;
        let mut fired = smallvec::SmallVec::<[_; 4]>::new();
        for event in monitor.take_triggers() {
            find_triggers(&event, |trigger, subject| {
                fired.extend(subject.map(|id| (trigger, id)))
            });

            if let Some((event::PartitionReplica { partition, broker }, end)) = new_log_end(&event)
                && let Some(&host) = config.partitions[partition]
                    .hosts
                    .iter()
                    .find(|host| spec.brokers[host.broker].id == broker)
            {
                for fault in &mut self.all {
                    fault.on_log_end(now, host, end);
                }
                if let Some(flushes) = &mut self.flushes {
                    flushes.on_log_end(host, end, now);
                }
            }

            if let Some(flushes) = &mut self.flushes
                && let Event::Change(Change::Broker(change)) = &event
            {
                flushes.on_process(spec.broker_index(change.broker), change.kind, now);
            }
        }

        fired.sort_by_key(|&(trigger, _)| trigger);
        for (trigger, subject) in fired {
            let subject = spec.broker_index(subject);
            for (index, fault) in (0..).zip(&mut self.all) {
                fault.on_trigger(index, trigger, subject, &mut environment.scheduler);
            }
        }
    }
}

/// Calls `fire` with each trigger that an event may match, and the `broker.id` that the event is about. The id is
/// `None` if the trigger does not match after all, such as `IsrShrink` when no broker left the ISR.
fn find_triggers(event: &Event<'_>, mut fire: impl FnMut(FaultTrigger, Option<i32>)) {
    use FaultTrigger::*;
    let change = match event {
        Event::Record(RecordEvent::Appended { replica, .. }) => {
            return fire(Append, Some(replica.broker));
        }
        Event::Change(change) => change,
        _ => return,
    };

    let only_in = |one: &[i32], other: &[i32]| one.iter().copied().find(|id| !other.contains(id));
    match change {
        Change::IsrProposed { followers, .. } => fire(IsrProposal, followers.first().copied()),
        Change::Isr(isr) => {
            fire(IsrShrink, only_in(&isr.old_isr, &isr.new_isr));
            fire(IsrExpand, only_in(&isr.new_isr, &isr.old_isr));
        }
        Change::Election(election) => fire(Election, election.to),
        Change::Role(role) if role.leads => fire(BecomeLeader, Some(role.broker)),
        Change::Reassigned { added, removed, .. } => fire(
            ReassignmentCompleted,
            added.first().or(removed.first()).copied(),
        ),
        Change::Truncation(truncation)
            if matches!(truncation.reason, Removal::Truncation(_))
                && truncation.to < truncation.from =>
        {
            fire(Truncation, Some(truncation.broker))
        }
        Change::Broker(change) => match change.kind {
            BrokerChangeKind::Fenced => fire(BrokerFenced, Some(change.broker)),
            BrokerChangeKind::Unfenced => fire(BrokerUnfenced, Some(change.broker)),
            BrokerChangeKind::Registered => fire(BrokerRegistered, Some(change.broker)),
            _ => {}
        },
        _ => {}
    }
}

/// Returns the replica and its new end offset if an event changes a log.
fn new_log_end(event: &Event<'_>) -> Option<(event::PartitionReplica, Offset)> {
    match *event {
        Event::Record(
            RecordEvent::Appended { replica, span, .. } | RecordEvent::Replicated { replica, span },
        ) => Some((replica, span.end)),
        Event::Change(Change::Truncation(event::Truncation {
            partition,
            broker,
            to,
            ..
        })) => Some((event::PartitionReplica { partition, broker }, to)),
        Event::Change(Change::LogDeleted {
            partition, broker, ..
        }) => Some((event::PartitionReplica { partition, broker }, 0)),
        _ => None,
    }
}
