//! Routes to the controller, wherever it runs: on its own, in a quorum of [`voters`](super::voters), or in a broker that
//! is its [`host`](super::host). A controller on its own fails only in a `controller-failover`.

use super::Cluster;
use crate::engine::SimDuration;
use crate::event::Observer;
use crate::hardware::scheduled::Scheduled;
use crate::spec::FailoverCause;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, ControllerNode, ControllerStop, Message};

impl Cluster {
    /// Handles a message on a broker's link to the controller.
    #[inline(never)]
    pub(super) fn on_controller_request(
        &mut self,
        broker: BrokerIndex,
        mut message: Message,
        observer: &mut dyn Observer,
    ) {
        let has_zookeeper = self.config.profile.controller.has_zookeeper();
        match &mut message.body {
            Body::Closed if self.voters.exist() => self.on_broker_stopped(broker, observer),
            Body::Closed if self.host.is_some() => self.schedule_check(),
            Body::Closed | Body::FetchMetadata(_) => {}
            _ if self.voters.exist() => return self.send_to_voter(broker, message, observer),
            // A process that has exited no longer tries to connect.
            Body::Register(_)
                if has_zookeeper && message.generation != self.brokers[broker].incarnation() =>
            {
                return;
            }
            // A ping goes to ZooKeeper, but a request to shut down to the host.
            Body::Heartbeat { heartbeat, .. } if heartbeat.want_shut_down => {
                heartbeat.want_shut_down =
                    self.environment.network.cut_from_host(broker) <= self.now();
            }
            _ => {}
        }

        let may_change_session = !matches!(message.body, Body::Closed);
        self.controller(observer, |node, cx| node.on_message(broker, message, cx));
        if self.host.is_some() && may_change_session {
            self.check_host(observer);
        }
    }

    #[inline(never)]
    pub(super) fn on_controller_timer(&mut self, observer: &mut dyn Observer) {
        if self.voters.exist() {
            return self.decide(observer);
        }
        if self.host.is_some() {
            self.check_host(observer);
        }
        self.controller(observer, ControllerNode::on_timer);
    }

    /// Handles an event in which an operator sends a command, or in which another fault starts.
    pub(super) fn send_command(&mut self, event: Scheduled, observer: &mut dyn Observer) {
        match event {
            Scheduled::FaultStarts(fault) => {
                self.environment.monitor.expect_backlog_peak();
                self.injector(observer).start_fault(fault);
            }
            Scheduled::OperatorStep(fault) => self.injector(observer).on_operator_step(fault),
            _ => unreachable!("no other event has a command"),
        }
    }

    /// Follows up on a change of a process or of the network.
    #[cold]
    pub(super) fn check_quorum(&mut self, observer: &mut dyn Observer) {
        if self.voters.exist() {
            self.report_quorum(observer);
        } else {
            self.check_host(observer);
        }
    }

    /// Calls [`Self::check_quorum`] after the current event.
    pub(super) fn schedule_check(&mut self) {
        self.environment
            .scheduler
            .schedule(self.now(), Scheduled::CheckQuorum);
    }

    /// Begins a `controller-failover`. Returns whether a controller was active.
    pub(super) fn stop_controller(
        &mut self,
        cause: FailoverCause,
        length: SimDuration,
        observer: &mut dyn Observer,
    ) -> bool {
        let how = match (cause, self.voters.exist()) {
            (FailoverCause::Pause, true) => return self.pause_active_voter(self.now() + length),
            (FailoverCause::Crash, true) => return self.suspend_controller(observer),
            (FailoverCause::Pause, false) => ControllerStop::Pause,
            (FailoverCause::Crash, false) => ControllerStop::Kill,
        };
        let was_active = self.controller(observer, |node, cx| node.stop(how, cx));
        if was_active
            && how == ControllerStop::Kill
            && self.config.profile.controller.has_zookeeper()
        {
            self.revoke_messages();
        }
        was_active
    }

    /// Starts the controller, unless a `controller-failover` or its host still keeps it from working.
    pub(super) fn start_controller(&mut self, observer: &mut dyn Observer) {
        let has_stopped_host = self.host.as_ref().is_some_and(|host| host.stop.is_some());
        if self.voters.exist() {
            self.resume_controller(observer);
        } else if !has_stopped_host && !self.faults.suspends_controller(&self.spec) {
            self.controller(observer, |node, cx| {
                node.resume_replaced(cx);
                node.start(cx);
            });
        }
    }
}
