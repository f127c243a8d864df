//! The event loop of the simulator.
//!
//! [`Cluster::run_until`] pops the earliest event from the scheduler, which advances the virtual clock.
//! [`Cluster::dispatch`] passes it to one node or fault. A node's handler changes only that node. It
//! can send messages and set timers, which the [`Environment`] schedules as later events.
//!
//! For example, a follower's fetch arrives as [`Scheduled::Deliver`]. The leader reads its log and
//! sends a response. The network computes when that arrives, and schedules another `Deliver`.
//!
//! A run has four stages: [`build`] creates the nodes, [`load`] runs this loop under load, [`settle`]
//! continues without load, and [`totals`] collects the results.
//!
//! The terms in this file:
//!
//! - A *node* is a broker, the controller or a client. A *handler* is its function for one message or timer.
//! - The *monitor* turns what the nodes do into statistics, and into the [`Event`](crate::event::Event)s that an
//!   [`Observer`] gets. The loop reads only its *tracker*, which has the state of the partitions and no check.
//! - A *sample* reports the state of the partitions or the hardware, at a fixed interval.
//! - An *invariant* is a condition that the user has written, and that the monitor checks.

mod build;
mod controller;
mod controls;
mod host;
mod lag;
mod load;
mod probe;
mod route;
mod sample;
mod settle;
mod stop;
mod throttle;
mod totals;
mod voters;

use self::host::Host;
use self::probe::Probe;
pub use self::sample::RunOptions;
use self::sample::SampleTimes;
pub use self::stop::{Overload, RunEnd};
use self::voters::Voters;
use crate::clients::producer::ProducerApplication;
use crate::clients::{MirrorTask, ShareGroup};
use crate::engine::SimTime;
use crate::environment::Environment;
use crate::event::Observer;
use crate::faults::Faults;
use crate::hardware::network::HoldOutcome;
use crate::hardware::scheduled::{Command, Scheduled};
use crate::spec::ClusterSpec;
use isrlab_protocol::node::{Arena, Broker, Config, Consumer, ControllerNode};

/// The number of events and partition samples between two checks for cancellation and overload.
/// A lower number stops a run sooner, but each check visits all brokers and producers.
pub const WORK_PER_CHECK: u64 = 1 << 15;

/// All nodes and their environment. A clone produces the same future events as the original.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub spec: ClusterSpec,
    /// The settings and the placement of replicas, which every node can read.
    config: Config,
    /// The records and metadata that logs and messages refer to by index.
    arena: Arena,
    brokers: Vec<Broker>,
    controller: ControllerNode,
    /// The replicas of KRaft's metadata log, if the scenario has voters.
    voters: Voters,
    /// The broker in which the controller of a cluster with ZooKeeper runs, if it runs in one.
    host: Option<Box<Host>>,
    producers: Vec<ProducerApplication>,
    consumers: Vec<Consumer>,
    /// The tasks of all mirrors. Each drives one of the consumers and one of the producers.
    mirrors: Vec<MirrorTask>,
    share_groups: Vec<ShareGroup>,
    /// The injected faults and operations. They reach the other fields only through [`controls`].
    faults: Faults,
    /// Whether a pause may defer events. A pause sets it, and `refresh_may_defer` clears it at a later ISR check.
    may_defer: bool,
    /// Whether the load has ended, so that the run only waits for its result.
    is_settling: bool,
    /// The scheduler, the network, the machines and the monitor.
    environment: Environment,
    /// Reads why clients wait. Only a repetition for that purpose has one.
    probe: Option<Box<Probe>>,
}

impl Cluster {
    /// Handles the events up to and including `end`. Returns how and when it stopped.
    ///
    /// A sample comes before the events of the same instant. The loop calls `keep_going` regularly with the
    /// virtual time, and stops if that returns `false`.
    fn run_until(
        &mut self,
        end: SimTime,
        samples: &mut SampleTimes,
        observer: &mut dyn Observer,
        keep_going: &mut dyn FnMut(SimTime) -> bool,
    ) -> (RunEnd, SimTime) {
        let mut work = 0;
        loop {
            let now = if let Some(limit) = samples.before_next()
                && let Some(&event) = self.environment.scheduler.pop_before(limit.min(end))
            {
                self.step(&event, observer);
                work += 1;
                self.now()
            } else if samples.is_due_by(end) {
                let (sampled_at, partition_count) = self.sample(samples, observer);
                work += partition_count;
                sampled_at
            } else {
                return (RunEnd::Finished, end);
            };

            if work >= WORK_PER_CHECK {
                work = 0;
                if let Some(reason) = self.early_end(now, keep_going) {
                    return (reason, now);
                }
            }
        }
    }

    /// Counts and handles the event that the scheduler has just returned.
    #[inline(always)]
    fn step(&mut self, event: &Scheduled, observer: &mut dyn Observer) {
        if self.probe.is_some() {
            return self.step_with_probe(event, observer);
        }

        let now = self.now();
        let monitor = &mut self.environment.monitor;
        monitor.on_scheduled(|| *view!(self), now, observer);

        let is_dropped = self.environment.network.may_drop() && self.try_drop(event);
        if !is_dropped {
            self.arrive(event, observer);
        }

        if self.environment.monitor.tracker().is_backlog_due(now) && !self.is_settling {
            self.read_backlog(now);
        }
    }

    /// Handles an event that is due, unless it is a message that a fault holds back.
    #[inline(always)]
    fn arrive(&mut self, event: &Scheduled, observer: &mut dyn Observer) {
        let now = self.now();
        let network = &mut self.environment.network;
        if network.has_holds()
            && let Scheduled::Deliver(message) = *event
        {
            match network.hold(message, now) {
                HoldOutcome::Passes => {}
                // A fault has waited for this message, and starts by holding it back.
                HoldOutcome::Taken(fault) => {
                    return self.dispatch(&Scheduled::FaultStarts(fault), observer);
                }
                HoldOutcome::Queued => return,
            }
        }

        self.dispatch(event, observer);
    }

    /// Passes an event to its node or fault. A paused broker gets its events, in order, when the pause ends.
    fn dispatch(&mut self, event: &Scheduled, observer: &mut dyn Observer) {
        // The period of the ISR check continues during a pause, so this comes before `defer`.
        if let Scheduled::IsrCheck(broker) = *event {
            let is_new_period = self.schedule_next_isr_check(broker);
            if is_new_period {
                self.refresh_may_defer();
            }
        }

        // `defer` also reports the arrival of a message, so an observer can need it without a pause.
        let needs_defer = self.may_defer || self.environment.monitor.tracker().interest.messages;
        if needs_defer && self.defer(*event, observer) {
            return;
        }

        match *event {
            Scheduled::Deliver(message) => self.receive(message, observer),
            Scheduled::Timer(node, timer) => self.fire_timer(node, timer, observer),
            Scheduled::Transfer => self.environment.advance_transfers(),
            Scheduled::Retransmit(link, channel) => self.retransmit(link, channel, observer),
            Scheduled::Arrival(index) => {
                self.producer(index, observer, ProducerApplication::on_arrival)
            }
            Scheduled::ProducerTimer(index, broker, timer) => {
                self.producer(index, observer, |producer, cx| {
                    producer.on_timer(broker, timer, cx)
                });
            }
            Scheduled::IsrCheck(broker) => {
                let all_replicas = 0..self.brokers[broker].replicas().len();
                self.check_isrs(broker, all_replicas, observer);
            }
            // After a pause, a broker's overdue ISR check races with its links. See `race_with_check`.
            Scheduled::LateCheck(broker, replica) => {
                let replica = replica as usize;
                self.check_isrs(broker, replica..replica + 1, observer);
            }
            Scheduled::Wake(broker, link) => {
                let waiting = self.environment.machines[broker].asleep.remove(&link);
                for event in waiting.unwrap_or_default() {
                    self.dispatch(&event, observer);
                }
            }
            Scheduled::FaultStarts(fault) => self.on_command(Command::Start(fault), observer),
            Scheduled::OperatorStep(fault) => self.on_command(Command::Step(fault), observer),
            Scheduled::Committed(command) => self.run_command(command, observer),
            Scheduled::FaultEnds(fault) => {
                self.environment.monitor.expect_backlog_peak();
                self.injector(observer).on_scheduled_end(fault);
            }
            Scheduled::Raft(member) => self.quorum(observer).on_member_timer(member),
            Scheduled::StartRaft(broker, process) => {
                self.quorum(observer).start_replica(broker, process)
            }
            Scheduled::Supervise(broker) => self.injector(observer).supervise(broker),
            Scheduled::CheckQuorum => self.check_quorum(observer),
            Scheduled::AwaitMessage(fault) => self.injector(observer).await_message(fault),
            Scheduled::Flush(fault) => self.faults.flush(fault, &self.brokers),
            Scheduled::MirrorStep(task) => self.mirror(task as usize, observer, MirrorTask::step),
            Scheduled::Share(group, event) => {
                let group = usize::from(group);
                self.share(observer, |groups, cx| groups[group].on_event(event, cx));
            }
            Scheduled::CheckLags => self.check_lags(observer),
            Scheduled::SampleLags => self.sample_lags(observer),
        }

        self.propagate(observer);
        self.check_invariants();
    }

    /// Follows up on the last handler: notifies the nodes that it affected, lets the monitor report
    /// its changes, and starts or ends the faults that waited for them.
    #[inline(always)]
    fn propagate(&mut self, observer: &mut dyn Observer) {
        if !self.environment.notifications.is_empty() {
            self.deliver_notifications(observer);
        }

        let now = self.now();
        let monitor = &mut self.environment.monitor;
        monitor.flush(|| *view!(self), now, observer);
        self.measure_lags();

        if self.environment.monitor.tracker().has_triggers() {
            self.faults
                .fire_triggers(&self.spec, &self.config, &mut self.environment);
        }
        if self.faults.has_stalls() {
            self.faults
                .end_cleared_stalls(&self.brokers, self.now(), observer);
        }
    }

    /// Evaluates the invariants of the partitions that have changed.
    #[inline(always)]
    fn check_invariants(&mut self) {
        let now = self.now();
        let monitor = &mut self.environment.monitor;
        monitor.check_invariants(|| *view!(self), now);
    }

    fn now(&self) -> SimTime {
        self.environment.scheduler.now()
    }
}

#[cfg(test)]
impl Cluster {
    /// Returns the state that the unit tests of the monitor read.
    pub(crate) fn inspect(&self) -> (crate::view::View<'_>, &ControllerNode) {
        (*view!(self), &self.controller)
    }
}

/// Borrows the fields of a [`View`](crate::view::View), so that the monitor stays
/// mutable.
macro_rules! view {
    ($cluster:expr) => {
        &$crate::view::View {
            config: &$cluster.config,
            history: &$cluster.arena.records.history,
            brokers: &$cluster.brokers,
            machines: &$cluster.environment.machines,
            network: &$cluster.environment.network,
            leaders: &$cluster.environment.leaders,
        }
    };
}
use view;
