//! Passes the steps of faults to the parts of the monitor.

use super::Monitor;
use super::stats::Action;
use crate::engine::SimTime;
use crate::event::Event;
use crate::spec::Impairment;
use isrlab_protocol::controller::BrokerIndex;

impl Monitor {
    /// Removes and returns the events that the tracker has kept for the faults with a trigger.
    pub(crate) fn take_triggers(&mut self) -> impl Iterator<Item = Event<'static>> {
        self.tracker.for_triggers.drain(..)
    }

    /// Plans an extra reading of the replicas' backlog, because a fault begins or ends.
    pub(crate) fn expect_backlog_peak(&mut self) {
        self.tracker.backlog_timer.expect_peak();
    }

    /// Handles a fault that has begun, and has `stopped` these brokers.
    pub(crate) fn on_fault_started(&mut self, index: u32, stopped: &[BrokerIndex]) {
        if let Some(invariants) = &mut self.checks.invariants {
            invariants.on_fault_started(index, stopped);
        }
    }

    pub(crate) fn on_fault_ended(&mut self, index: u32) {
        if let Some(invariants) = &mut self.checks.invariants {
            invariants.on_fault_ended(index);
        }
    }

    /// A fault of the network begins or ends.
    pub(crate) fn on_network_fault(&mut self, how: Impairment) {
        self.tracker.on_network_fault(how);
    }

    /// A connection of this broker works again after its packets were dropped.
    pub(crate) fn on_retransmitted(&mut self, broker: BrokerIndex) {
        self.tracker.on_retransmitted(broker);
    }

    /// Starts to look for the records that meet an action.
    pub(crate) fn begin_action(&mut self, action: Action, now: SimTime) {
        self.stats.exposure.begin_action(action, now);
    }

    /// Looks at all waiting records again, because a fault has taken a step or is about to end.
    pub(crate) fn request_scan(&mut self) {
        self.stats.exposure.request_scan();
    }

    /// Handles the end of the operation of the fault with this index.
    pub(crate) fn on_operation_finished(&mut self, fault: usize) {
        self.stats.exposure.on_operation_finished(fault);
    }

    /// Drops the actions that have ended.
    pub(crate) fn end_actions(&mut self, now: SimTime) {
        self.stats.exposure.end_actions(&self.tracker, now);
    }
}
