//! The supervisor, which kills and starts brokers as systemd, Kubernetes or Docker does.
//!
//! Each change of a process schedules a [`Scheduled::Supervise`]. The supervisor then reads the broker's
//! [`Condition`], and acts once that has lasted for its time.

use super::world::State;
use super::{Injector, World};
use crate::engine::{SimDuration, SimTime};
use crate::event::BrokerChangeKind;
use crate::hardware::scheduled::Scheduled;
use crate::spec::SupervisorSpec;
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::node::NodeEvent;

/// A broker is in a *restart loop* if the probe kills this many of its starts in a row.
pub(super) const LOOP_KILLS_MIN: u32 = 2;

/// What the supervisor sees of a broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Condition {
    /// The broker serves requests, or somebody else has stopped it.
    #[default]
    Fine,
    /// The process is paused or still starting.
    Unresponsive,
    ShuttingDown,
    /// The process has crashed or exited.
    Down,
}

impl Condition {
    /// Returns the time after which the supervisor ends it; `None` for never.
    fn limit(self, spec: SupervisorSpec) -> Option<SimDuration> {
        match self {
            Condition::Fine => None,
            Condition::Unresponsive => spec.liveness_timeout,
            Condition::ShuttingDown => spec.grace_period,
            Condition::Down => spec.restart_after,
        }
    }
}

/// The supervisor's state of one broker. A process is identified by the number of restarts before it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Supervised {
    condition: Condition,
    /// The process that has the `condition`.
    process: usize,
    /// When the condition reaches its limit.
    deadline: Option<SimTime>,
    /// The process after whose end a fault or an operator decides when the broker starts.
    released: Option<usize>,
    /// The starts that the probe has killed since the broker last served requests.
    killed_starts: u32,
    /// The highest value of `killed_starts`.
    pub killed_starts_max: u32,
}

/// Who starts a broker again after a fault has stopped it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Starter {
    Supervisor,
    /// The fault's `restart.after`, an operator, or after a shutdown possibly nobody.
    Other,
}

impl State<'_> {
    fn process_of(&self, broker: BrokerIndex) -> usize {
        self.view.machines[broker.index()].restarts.len()
    }

    fn condition_of(&self, broker: BrokerIndex, is_released: bool) -> Condition {
        let node = self.view.broker(broker);
        let is_paused = self.view.machines[broker.index()].is_paused();
        let is_shutting_down = node.is_stopping() || node.is_closing();

        // Without a grace period, the probe also ends a shutdown that hangs in a pause.
        if is_shutting_down && (self.spec.supervisor.grace_period.is_some() || !is_paused) {
            Condition::ShuttingDown
        } else if node.has_process() && !self.view.is_responsive(broker) {
            Condition::Unresponsive
        } else if node.has_process() || is_released {
            Condition::Fine
        } else {
            Condition::Down
        }
    }
}

impl<W: World> Injector<W> {
    /// Tells the supervisor that a fault has stopped a broker, or begun its shutdown.
    pub(super) fn report_stop(&mut self, broker: BrokerIndex, starter: Starter) {
        let process = self.state().process_of(broker);
        self.faults().supervised[broker].released = (starter == Starter::Other).then_some(process);
        self.environment().supervise(broker);
    }

    /// Follows a change of a broker's process, and acts if its condition has reached the limit.
    #[cold]
    pub(crate) fn supervise(&mut self, broker: BrokerIndex) {
        let now = self.now();
        let mut state = self.faults().supervised[broker];
        let process = self.state().process_of(broker);
        let is_released = state.released == Some(process);
        let condition = self.state().condition_of(broker, is_released);

        if (condition, process) != (state.condition, state.process) {
            let limit = condition.limit(self.spec().supervisor);
            (state.condition, state.process) = (condition, process);
            state.deadline = limit.map(|limit| now + limit);
            if let Some(deadline) = state.deadline {
                let scheduler = &mut self.environment().scheduler;
                scheduler.schedule(deadline, Scheduled::Supervise(broker));
            }
        }

        let is_due = state.deadline.take_if(|&mut due| due <= now).is_some();
        if self.state().view.broker(broker).is_serving() {
            state.killed_starts = 0;
        } else if is_due && condition == Condition::Unresponsive {
            state.killed_starts += 1;
            state.killed_starts_max = state.killed_starts_max.max(state.killed_starts);
        }
        self.faults().supervised[broker] = state;

        match condition {
            Condition::Unresponsive if is_due => self.kill(broker, BrokerChangeKind::KilledByProbe),
            Condition::ShuttingDown if is_due => {
                self.kill(broker, BrokerChangeKind::KilledAfterGracePeriod)
            }
            Condition::Down if is_due => self.world.broker(broker, |node, cx| {
                let restart = BrokerChangeKind::RestartedBySupervisor;
                cx.effects.emit(NodeEvent::Process(broker, restart));
                node.start(cx);
            }),
            _ => {}
        }
    }

    fn kill(&mut self, broker: BrokerIndex, reason: BrokerChangeKind) {
        self.world.broker(broker, |node, cx| node.kill(reason, cx));
        self.world.propagate();
        self.end_killed_pauses(&[broker]);
        self.world.check_quorum();
        if !self.state().is_settling {
            self.faults().last_fault = Some(self.now());
        }
    }
}
