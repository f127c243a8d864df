//! Routes to the controller, wherever it runs: on its own, in a quorum of [`voters`](super::voters), or in a broker that
//! is its [`host`](super::host). A controller on its own fails only in a `controller-failover`.

use super::Cluster;
use crate::engine::SimDuration;
use crate::event::Observer;
use crate::hardware::scheduled::Command;
use crate::spec::FailoverCause;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::{Body, ControllerNode, ControllerStop, Message};

impl Cluster {
    /// Handles a message on a broker's link to the controller.
    #[inline(never)]
    pub(super) fn on_controller_request(
        &mut self,
        broker: BrokerIndex,
        message: Message,
        observer: &mut dyn Observer,
    ) {
        let has_zookeeper = self.config.profile.controller.has_zookeeper();
        match &message.body {
            Body::Closed if self.voters.exist() => self.quorum(observer).on_broker_stopped(broker),
            Body::Closed if self.host.is_some() => self.environment.schedule_check(),
            Body::Closed | Body::FetchMetadata(_) => {}
            _ if self.voters.exist() => {
                return self.quorum(observer).send_to_voter(broker, message);
            }
            // A process that has exited no longer tries to connect.
            Body::Register(_)
                if has_zookeeper && message.generation != self.brokers[broker].incarnation() =>
            {
                return;
            }
            // A ping goes to ZooKeeper, but a request to shut down to the host.
            Body::Heartbeat { heartbeat, .. } if heartbeat.want_shut_down => {
                if let Some(wait) = self.wait_for_host((broker, message.generation)) {
                    self.controller(observer, |node, cx| {
                        node.on_unanswered_shutdown(broker, message, wait, cx)
                    });
                    return self.check_host(observer);
                }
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
            return self.quorum(observer).decide();
        }
        if self.host.is_some() {
            self.check_host(observer);
        }
        self.controller(observer, ControllerNode::on_timer);
    }

    /// Starts a fault or takes its next step. A command to voters first waits for its commit.
    #[cold]
    pub(super) fn on_command(&mut self, command: Command, observer: &mut dyn Observer) {
        let (Command::Start(fault) | Command::Step(fault)) = command;
        let needs_commit =
            self.voters.exist() && self.spec.faults[fault as usize].effect.needs_controller();
        if !(needs_commit && self.quorum(observer).submit_command(command)) {
            self.run_command(command, observer);
        }
    }

    #[cold]
    pub(super) fn run_command(&mut self, command: Command, observer: &mut dyn Observer) {
        match command {
            Command::Start(fault) => {
                self.environment.monitor.expect_backlog_peak();
                self.injector(observer).start_fault(fault);
            }
            Command::Step(fault) => self.injector(observer).on_operator_step(fault),
        }
        if self.voters.exist() {
            self.quorum(observer).record_commit();
        }
    }

    /// Follows up on a change of a process or of the network.
    #[cold]
    pub(super) fn check_quorum(&mut self, observer: &mut dyn Observer) {
        if self.voters.exist() {
            self.quorum(observer).report_quorum();
        } else {
            self.check_host(observer);
        }
    }

    /// Begins a `controller-failover`. Returns whether a controller was active.
    pub(super) fn stop_controller(
        &mut self,
        cause: FailoverCause,
        length: SimDuration,
        observer: &mut dyn Observer,
    ) -> bool {
        let how = match (cause, self.voters.exist()) {
            (FailoverCause::Pause, true) => {
                return self.quorum(observer).pause_active_voter(length);
            }
            (FailoverCause::Crash, true) => return self.quorum(observer).suspend_controller(),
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
            self.quorum(observer).resume_controller();
        } else if !has_stopped_host && !self.faults.suspends_controller(&self.spec) {
            self.controller(observer, |node, cx| {
                node.resume_replaced(cx);
                node.start(cx);
            });
        }
    }
}
