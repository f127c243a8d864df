//! Passes the events of brokers, controllers and consumers to the parts of the monitor.
//!
//! The tracker and the checkers emit to the same observer, so the order of the calls is the order of its events.

use super::Monitor;
use super::checks::{acks, epochs, suspects};
use super::report::Reporter;
use super::tracker::Transition;
use crate::engine::SimTime;
use crate::event::{BrokerChangeKind, Evaluation, IsrAuthor};
use isrlab_protocol::controller::kraft::PartitionState;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Broker, Config, ControllerNode, LogShortening, NodeEvent, Replica};

impl Monitor {
    /// Counts the frequent events that no observer gets. Returns whether [`Self::on_event`]
    /// must get the event.
    #[inline(always)]
    pub(crate) fn tally(&mut self, event: &NodeEvent<'_>) -> bool {
        match event {
            NodeEvent::FetchServed => self.stats.on_fetch_served(),
            NodeEvent::Held(_, properties) => {
                // The history checker needs only the first time that a property holds.
                return !properties.is_subset_of(self.checks.reported.ever_held());
            }
            NodeEvent::BatchCommitted(leader, _) => return acks::has_few_members(leader),
            _ => return true,
        }
        false
    }

    /// Whether a trace or an invariant reads the single fetches.
    pub(crate) fn watches_fetches(&self) -> bool {
        self.tracker.interest.leaders || self.checks.invariants.is_some()
    }

    /// Passes an event to each part that needs it. Call [`Self::tally`] first.
    /// `broker` is the node that emits it, if that is a broker.
    #[inline(always)]
    pub(crate) fn on_event(
        &mut self,
        event: &NodeEvent<'_>,
        broker: BrokerIndex,
        out: &mut Reporter<'_>,
    ) {
        // These come first, because some compare the event with the state that `route` updates.
        let Monitor {
            tracker,
            stats,
            checks,
        } = self;
        if tracker.interest.states {
            tracker.record_state_change(event, out.now);
        }
        if tracker.interest.leaders {
            tracker.report_leader(event, tracker.ids[broker], out);
        }
        // Only a traced run has these events, so no check or metric may see them.
        if let NodeEvent::FetchRead {
            is_unchanged: true, ..
        } = event
        {
            return;
        }

        if let Some(invariants) = &mut checks.invariants {
            invariants.on_event(tracker, *event, broker, out.config);
        }
        checks.membership.on_event(event, &mut checks.reported, out);
        stats.lags.on_event(event);
        self.route(event, broker, out);
    }

    /// Calls the handlers of one kind of event. The tracker then translates it, unless the arm returns.
    #[inline(always)]
    #[expect(clippy::too_many_lines, reason = "one arm for each kind of event")]
    fn route(&mut self, event: &NodeEvent<'_>, broker: BrokerIndex, out: &mut Reporter<'_>) {
        let Monitor {
            tracker,
            stats,
            checks,
        } = self;
        let reported = &mut checks.reported;
        match *event {
            NodeEvent::Appended {
                replica,
                records,
                bytes,
                batch,
            } => {
                stats.on_appended(replica, records, bytes, out.now);
                checks.removals.on_append(replica, out.now);
                checks.retries.on_appended(replica, batch, reported, out);
                return tracker.on_appended(replica, records, batch, broker, out);
            }
            NodeEvent::HighWatermark { replica, from } => {
                stats.on_high_watermark(replica, from, out.now);
                tracker.on_high_watermark(replica, from, broker, out);
                return checks
                    .suspects
                    .report_commit_without_candidates(tracker, replica, from, out);
            }
            NodeEvent::FetchRead {
                partition,
                state,
                slot,
                offset,
                log,
                was_in_isr,
                ..
            } => {
                checks
                    .removals
                    .on_fetch(partition, state.slot(), slot, offset);
                if !was_in_isr {
                    stats.on_fetch_outside_isr();
                    tracker.on_fetch_outside_isr(partition, state, slot, offset, log, out);
                }
                return;
            }
            NodeEvent::Truncated {
                replica,
                before,
                reason,
            } => {
                stats.on_truncated(before, replica.log().log_end_offset);
                tracker.on_truncated(replica, before, out.removal(reason), broker, out);
            }
            NodeEvent::Deleted {
                replica,
                reason,
                is_change,
            } => {
                // A new disk makes a broker replay old assignments, and so delete logs that it does not have.
                if is_change && matches!(reason, LogShortening::Reassignment) {
                    stats.on_unassigned(replica);
                }
            }

            NodeEvent::BecameLeader(replica) | NodeEvent::Resigned(replica) => {
                self.on_role_changed(replica, broker, out)
            }
            NodeEvent::PartitionChanged {
                partition,
                state,
                author,
                ..
            } => self.on_partition_changed(partition, state, author, out),
            NodeEvent::MinIsrChanged(partition, value) => {
                let old = tracker.set_min_isr(partition, value);
                checks
                    .suspects
                    .on_min_isr_changed(tracker, partition, old, out);
            }

            NodeEvent::IsrChecking { replica, .. } => stats.on_isr_check(replica),
            NodeEvent::IsrProposed(partition, slots) => {
                checks.suspects.on_proposal(partition, slots)
            }
            NodeEvent::IsrWritten(replica) => {
                if let Some(update) = tracker.on_isr_written(replica, out) {
                    stats.on_isr_changed(update, out.now);
                }
            }
            NodeEvent::IsrRefused(replica, error) => {
                stats.on_isr_refused(error);
                checks.removals.excuse_refused_removal(replica.partition());
            }

            NodeEvent::Process(broker, kind) => self.on_process(broker, kind, out),
            NodeEvent::Heartbeat(broker, at) => checks.silences.on_heartbeat(broker, at),
            NodeEvent::FenceRequested(broker) => checks.silences.on_fence_requested(broker),
            NodeEvent::FailedOver => checks.silences.on_failover(out.config, out.now),
            NodeEvent::StoppedUncleanly(broker) => {
                checks.suspects.on_unclean_stop(tracker, broker, out)
            }

            NodeEvent::Retried {
                replica,
                history,
                batch,
            } => checks
                .retries
                .on_retried(replica, history, batch, reported, out),
            NodeEvent::BatchRejected(batch) => checks.retries.on_rejected(batch, reported, out),
            NodeEvent::BatchCommitted(leader, _) => acks::check(leader, reported, out),
            NodeEvent::TooLarge(limit) => stats.on_too_large(limit),

            NodeEvent::Read {
                consumer,
                partition,
                span,
            } => stats.lags.on_read(consumer, partition, span, out.now),
            NodeEvent::ConsumerMoved { from, to, .. } => stats.on_consumer_moved(from, to),

            NodeEvent::AssumedReplicated {
                replica,
                slot,
                from,
                to,
                symptom,
            } => suspects::report_assumption(tracker, replica, slot, from..to, symptom.into(), out),
            NodeEvent::Stalled(partition, symptom) => {
                checks.suspects.on_stalled(partition, symptom, out)
            }
            NodeEvent::Violated {
                partition,
                property,
                symptoms,
            } => {
                let cause = checks.suspects.cause_of(partition, symptoms, out);
                checks.membership.on_violation(partition, property, cause);
                self.record(partition, property, Evaluation::Violated(cause), out);
            }
            NodeEvent::Held(partition, properties) => {
                for property in properties.iter() {
                    self.record(partition, property, Evaluation::Held, out);
                }
            }

            NodeEvent::Replicated(..)
            | NodeEvent::StaleCheckpoint(_)
            | NodeEvent::FollowerLog { .. }
            | NodeEvent::Expired(..)
            | NodeEvent::Reconciled { .. }
            | NodeEvent::RoleChanged(_)
            | NodeEvent::FollowerChanged(_)
            | NodeEvent::LogsLoaded(_)
            | NodeEvent::PortsOpened(_)
            | NodeEvent::Checkpointed(_)
            | NodeEvent::ShutdownMissed(_)
            | NodeEvent::ProduceHandling { .. }
            | NodeEvent::ProduceHandled(_)
            | NodeEvent::ProduceDropped(_)
            | NodeEvent::ConsumerTimedOut { .. }
            | NodeEvent::SequenceUnchecked(_) => {}

            NodeEvent::IsrChecked(_)
            | NodeEvent::RetentionSkewed { .. }
            | NodeEvent::LagTimedOut(..)
            | NodeEvent::LogStartMoved(_)
            | NodeEvent::FetchServed => return,
        }
        self.tracker.translate(event, broker, out);
    }

    /// Handles a replica that starts or stops leading.
    fn on_role_changed(&mut self, replica: &Replica, broker: BrokerIndex, out: &mut Reporter<'_>) {
        let Monitor {
            tracker,
            stats,
            checks,
        } = self;
        stats.on_role_changed(replica, out.now);
        if let Some(succession) = tracker.apply_role(replica) {
            checks.membership.on_elected(replica, succession, out.now);
            checks.removals.on_elected(replica, out.now);
        }
        if replica.state().is_leading() {
            epochs::check(tracker, replica, &mut checks.reported, out);
        }
        tracker.report_role(replica, broker, out);
    }

    /// Handles the controller's new `state` of a partition.
    fn on_partition_changed(
        &mut self,
        partition: PartitionIndex,
        state: &PartitionState,
        author: IsrAuthor,
        out: &mut Reporter<'_>,
    ) {
        let Monitor {
            tracker,
            stats,
            checks,
        } = self;
        let assignment = &out.config.partitions[partition];
        let change = &Transition::new(&tracker.partitions[partition], state, author, assignment);
        stats.on_transition(partition, change);

        // The search for a defect needs the old state, so it comes first.
        let defect = checks
            .suspects
            .before_transition(tracker, partition, state, change, out);
        tracker.apply_transition(partition, state, change, out);
        checks
            .suspects
            .after_transition(tracker, partition, change, out);
        tracker.report_transition(partition, state, change, defect, out);
    }

    /// Handles a broker whose process has changed its state.
    fn on_process(&mut self, broker: BrokerIndex, kind: BrokerChangeKind, out: &mut Reporter<'_>) {
        let Monitor {
            tracker,
            stats,
            checks,
        } = self;
        match kind {
            // Kafka 4 fences a stopped broker again when its session ends.
            BrokerChangeKind::Fenced if !tracker.is_fenced[broker] => {
                stats.on_fenced();
                checks
                    .silences
                    .check_session_expired(broker, &mut checks.reported, out);
            }
            BrokerChangeKind::Unfenced => checks.silences.on_unfenced(broker),
            BrokerChangeKind::Registered => {
                checks.silences.on_contact(broker);
                checks.suspects.on_registered(broker, out);
            }
            _ => {}
        }
        stats.on_process(broker, kind, out.now);
        tracker.on_process(broker, kind, out);
    }

    /// Call it before each handler of the controller.
    #[inline(always)]
    pub(crate) fn before_controller(
        &mut self,
        controller: &ControllerNode,
        out: &mut Reporter<'_>,
    ) {
        let checks = &mut self.checks;
        checks
            .silences
            .check_fencing(controller, &mut checks.reported, out);
    }

    /// Call it before a broker checks the ISRs of these `replicas`.
    pub(crate) fn before_isr_check(&mut self, replicas: &[Replica], config: &Config, now: SimTime) {
        self.checks.removals.before_isr_check(replicas, config, now);
    }

    /// Call it after that check.
    pub(crate) fn after_isr_check(&mut self, broker: &Broker, out: &mut Reporter<'_>) {
        let checks = &mut self.checks;
        checks
            .removals
            .after_isr_check(broker, &mut checks.reported, out);
    }
}
