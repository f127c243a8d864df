//! The injected faults and the operations of a scenario.
//!
//! A fault starts at a planned time, or after a trigger event such as an ISR shrink. It can repeat, and each start is
//! an *occurrence*. [`Faults`] has the state of all faults, and an [`Injector`] starts or ends one of them.
//! It reaches the nodes only through the trait [`World`].
//!
//! [`effects`] says what each kind of fault does. A parameter called `index` is the position of the fault in
//! `ClusterSpec::faults`.

mod actions;
mod effects;
mod fault;
mod flush;
mod occurrence;
mod operator;
mod scope;
mod supervisor;
mod triggers;
mod world;

use std::collections::{BTreeMap, BTreeSet};

use self::fault::Fault;
use self::flush::Flushes;
use self::operator::Operator;
use self::supervisor::{LOOP_KILLS_MIN, Supervised};
pub(crate) use self::world::{State, World};
use crate::engine::{Scheduler, SimTime, Streams};
use crate::environment::Environment;
use crate::event::{Event, Evidence, Observer};
use crate::hardware::scheduled::Scheduled;
use crate::spec::OperatorCommand::CancelReassignment;
use crate::spec::{ClusterSpec, FailoverCause, FaultEffect};
use crate::summary::{CutShort, RestartLoop, RunSummary};
use crate::view::View;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Broker, Host};

/// The state of all faults and operations of a run.
#[derive(Clone)]
pub(crate) struct Faults {
    all: Vec<Fault>,
    /// Operations of several steps, such as rolling restarts, by the index of their faults.
    operators: BTreeMap<u32, Operator>,
    /// The replicas that a `fetcher-stall` without an end still stops.
    stalls: Vec<Stall>,
    last_fault: Option<SimTime>,
    never_restarted: BTreeSet<BrokerIndex>,
    /// The supervisor's state of each broker.
    supervised: Vec<Supervised>,
    /// The flushes that the topics' settings demand; `None` if they cannot matter in this run.
    flushes: Option<Flushes>,
}

/// A follower that has stopped fetching a partition, because of a `fetcher-stall` fault that has no fixed length.
#[derive(Clone, Copy, Debug)]
struct Stall {
    /// The index of the fault.
    fault: u32,
    host: Host,
}

impl Faults {
    /// Plans the first occurrence of each fault. `brokers` have their logs of time 0.
    pub(crate) fn new(spec: &ClusterSpec, brokers: &[Broker], streams: &Streams) -> Self {
        let faults = spec.faults.iter();
        Faults {
            all: faults.map(|fault| Fault::new(fault, streams)).collect(),
            operators: BTreeMap::new(),
            stalls: Vec::new(),
            last_fault: None,
            never_restarted: BTreeSet::new(),
            supervised: vec![Supervised::default(); brokers.len()],
            flushes: spec
                .has_relevant_flushes()
                .then(|| Flushes::new(spec, brokers, streams)),
        }
    }

    /// Schedules the first occurrence of each fault that has no trigger.
    pub(crate) fn schedule(&self, scheduler: &mut Scheduler<Scheduled>) {
        for (index, fault) in (0..).zip(&self.all) {
            fault.schedule(index, scheduler);
        }
    }

    /// Handles the last flush before a power loss.
    pub(crate) fn flush(&mut self, index: u32, brokers: &[Broker]) {
        self.all[index as usize].flush(brokers);
    }

    #[inline(always)]
    pub(crate) fn has_stalls(&self) -> bool {
        !self.stalls.is_empty()
    }

    /// Ends each [`Stall`] that a restart or a new leader epoch has cleared.
    #[cold]
    pub(crate) fn end_cleared_stalls(
        &mut self,
        brokers: &[Broker],
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let cleared = self.stalls.extract_if(.., |Stall { fault, host }| {
            !brokers[host.broker.index()].is_stalled(host.replica, *fault)
        });
        cleared.for_each(|_| observer.emit(now, Evidence::DisturbanceEnded));
    }

    /// Whether an active fault keeps the controller from starting.
    pub(crate) fn suspends_controller(&self, spec: &ClusterSpec) -> bool {
        let mut active = self.all.iter().filter(|fault| !fault.active.is_empty());
        active.any(|fault| spec.suspends_controller(&fault.spec.effect))
    }

    /// Whether an active fault keeps any broker from becoming the controller. A pause affects only one process.
    pub(crate) fn prevents_election(&self) -> bool {
        let mut active = self.all.iter().filter(|fault| !fault.active.is_empty());
        active.any(|fault| {
            matches!(
                fault.spec.effect,
                FaultEffect::Controller(FailoverCause::Crash, _)
            )
        })
    }

    /// Whether an active occurrence of a fault on this broker ends at `now`.
    pub(crate) fn ends_at(&self, index: u32, broker: BrokerIndex, now: SimTime) -> bool {
        let mut active = self.all[index as usize].active.iter();
        active.any(|occurrence| occurrence.end == now && occurrence.brokers.contains(&broker))
    }

    /// Returns when the latest fault or step of an operation began.
    pub(crate) fn last_fault(&self) -> Option<SimTime> {
        self.last_fault
    }

    /// Returns the brokers whose latest stop by a fault has no restart.
    pub(crate) fn never_restarted(&self) -> &BTreeSet<BrokerIndex> {
        &self.never_restarted
    }

    /// Whether no fault or step of an operation is still to come.
    pub(crate) fn are_over(&self, now: SimTime) -> bool {
        !self.all.iter().any(|fault| fault.can_start_after(now))
            && !self.operators.values().any(Operator::is_unfinished)
    }

    /// Whether a step of an operation is under way.
    pub(crate) fn is_operating(&self) -> bool {
        self.operators
            .values()
            .any(|operator| operator.has_next_poll)
    }

    /// Returns the moves that operators have not begun, with their new replicas.
    pub(crate) fn pending_moves(&self) -> impl Iterator<Item = (PartitionIndex, &[BrokerIndex])> {
        let moves = self.operators.values().flat_map(Operator::pending_moves);
        moves.map(|(partition, target)| (*partition, target.as_slice()))
    }

    pub(crate) fn unfinished_operations(&self) -> impl Iterator<Item = CutShort> {
        self.operators
            .values()
            .filter(|operator| operator.is_unfinished())
            .map(|operator| CutShort::Operation(operator.summary.name.clone()))
    }

    /// Returns the faults whose first occurrence ends after this time.
    pub(crate) fn outlasting(&self, time: SimTime) -> impl Iterator<Item = CutShort> {
        self.all.iter().filter_map(move |fault| {
            let end = fault.first_end?;
            (end > time).then(|| CutShort::Fault(fault.spec.name.clone(), end))
        })
    }

    /// Returns the brokers that have been in a restart loop.
    pub(crate) fn restart_loops(&self, spec: &ClusterSpec) -> Vec<RestartLoop> {
        let brokers = spec.brokers.iter().zip(&self.supervised);
        let all = brokers.map(|(broker, state)| RestartLoop {
            broker: broker.id,
            kills: state.killed_starts_max,
        });
        all.filter(|of_broker| of_broker.kills >= LOOP_KILLS_MIN)
            .collect()
    }

    /// Adds the operations to a summary, and how often each fault had an effect.
    pub(crate) fn add_totals(&self, summary: &mut RunSummary, view: &View<'_>) {
        summary.last_fault = self.last_fault;
        let operators = self.operators.values();
        summary.operations = operators.map(|operator| operator.summary.clone()).collect();

        let exercised = &mut summary.exercised;
        let applied = self.all.iter().filter(|fault| fault.applied > 0);
        let effects = || applied.clone().map(|fault| &fault.spec.effect);
        exercised.has_reassigned = effects().any(|effect| effect.reassignment().is_some());
        exercised.has_cancelled_reassignment =
            effects().any(|effect| matches!(effect, FaultEffect::Admin(CancelReassignment(_))));

        let count = |fault: &Fault| {
            let late = view.network.late_occurrences(&fault.spec.name);
            fault.applied + late + fault.occurrences_after_restart(view.machines)
        };
        let faults = self.all.iter();
        let idle = faults.clone().filter(|fault| count(fault) == 0);
        exercised.faults = faults
            .map(|fault| (fault.spec.name.clone(), count(fault)))
            .collect();
        exercised.idle_faults = idle
            .map(|fault| (fault.spec.name.clone(), fault.why_idle()))
            .collect();
    }
}

/// Handles one scheduled event of a fault.
///
/// A step can run the event loop, which can start another fault. So an injector keeps no reference to [`Faults`],
/// and borrows it from the world for each access.
pub(crate) struct Injector<W> {
    world: W,
}

impl<W: World> Injector<W> {
    pub(crate) fn new(world: W) -> Self {
        Injector { world }
    }

    fn state(&self) -> State<'_> {
        self.world.state()
    }

    fn now(&self) -> SimTime {
        self.state().now
    }

    fn spec(&self) -> &ClusterSpec {
        self.state().spec
    }

    fn faults(&mut self) -> &mut Faults {
        self.world.parts().0
    }

    fn fault(&mut self, index: usize) -> &mut Fault {
        &mut self.faults().all[index]
    }

    fn environment(&mut self) -> &mut Environment {
        self.world.parts().1
    }

    fn emit<'a>(&mut self, event: impl Into<Event<'a>>) {
        let now = self.now();
        self.world.observer().emit(now, event);
    }
}
