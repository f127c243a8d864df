//! Observes a run: turns the events of the nodes into the observer's events, statistics and the results of checks.
//!
//! The [`Monitor`] only passes each input to its three parts, in the order that the observer expects:
//!
//! | part | task | reads |
//! |---|---|---|
//! | [`Tracker`] | keeps the state of partitions, brokers and readers, and translates events | a [`View`] |
//! | [`Stats`] | counts, and times open periods | the tracker, a [`View`], and the lags of two checkers |
//! | [`Checks`] | one checker for each group of properties, with its own state | the tracker |
//!
//! The event loop reads only [`Monitor::tracker`], and the results in `results.rs`. The other two parts get a shared
//! reference to the tracker, and a [`View`] changes no broker. So a check cannot change a run.
//!
//! [`Monitor::on_event`] gets each event while a node's handler runs. [`Monitor::flush`] runs after the
//! handler, and reports the changes that need the state of other brokers.
//!
//! The terms in these files:
//!
//! - A *slot* is the index of a replica in its partition's assignment. The first leader has slot 0.
//! - The *latest leader* of a partition is the replica that began to lead in the highest epoch.
//! - A broker is *serving* while it accepts connections.
//! - An *excuse* says why Kafka does not promise a property in some situation. A failure is then no violation.

mod checks;
mod clients;
mod faults;
#[cfg(test)]
mod fixture;
mod nodes;
mod report;
mod results;
mod stats;
mod tracker;

use checks::Checks;
pub(crate) use clients::{LagSources, LagTimer, ReaderState};
pub(crate) use report::Reporter;
pub(crate) use stats::{Action, ActionTarget, Awaited, ClusterState, Stats};
pub(crate) use tracker::Readers;
use tracker::{Notice, Tracker};

use crate::engine::SimTime;
use crate::event::reader::{ReaderPartition, ShareView};
use crate::event::{Evaluation, Evaluations, Event, Observer};
use crate::history::Outages;
use crate::spec::ClusterSpec;
use crate::view::View;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::{Broker, Config, Consumer};
use isrlab_protocol::properties::Property;

/// The methods that run for each event take a function that returns the [`View`], because most calls need none.
#[derive(Clone, Debug)]
pub(crate) struct Monitor {
    tracker: Tracker,
    /// Clients and links count their own work here. They cannot read it.
    pub stats: Stats,
    checks: Checks,
}

impl Monitor {
    pub(crate) fn new(spec: &ClusterSpec, config: &Config, brokers: &[Broker]) -> Self {
        let tracker = Tracker::new(spec, config, brokers);
        Monitor {
            stats: Stats::new(spec, config, brokers, &tracker),
            checks: Checks::new(spec, config, brokers, &tracker),
            tracker,
        }
    }

    #[inline(always)]
    pub(crate) fn tracker(&self) -> &Tracker {
        &self.tracker
    }

    /// Sets the times at which `writable` is false in the user's invariants. Call it before the first event.
    pub(crate) fn set_outages(&mut self, outages: &Outages) {
        if let Some(invariants) = &mut self.checks.invariants {
            invariants.set_outages(outages);
        }
    }

    /// Reports the logs, the leader and the status of each partition at time 0.
    pub(crate) fn emit_initial_state(&mut self, view: &View<'_>, observer: &mut dyn Observer) {
        let config = view.config;
        let now = SimTime::ZERO;
        let out = &mut Reporter {
            config,
            now,
            observer,
        };
        let notify = &mut |notice| pass_on(notice, &mut self.stats, &mut self.checks, config, now);
        self.tracker.emit_initial_state(view, out, notify);
    }

    /// Prepares for a run with this observer, which has not seen any result yet.
    pub(crate) fn begin(&mut self, observer: &dyn Observer) {
        self.stats.begin();
        self.checks.reported = Evaluations::default();
        self.tracker.interest = observer.interest();
    }

    /// Handles an event that the scheduler has just returned, before it reaches its node.
    #[inline(always)]
    pub(crate) fn on_scheduled<'a>(
        &mut self,
        view: impl FnOnce() -> View<'a>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let number = self.stats.count_event();
        if self.tracker.interest.scheduler {
            observer.emit(now, Event::Scheduled { number });
        }

        // An invariant can become false just because time has passed since the previous event.
        if let Some(invariants) = &mut self.checks.invariants {
            invariants.check_due(&self.tracker, &view(), now);
        }
    }

    /// Reports the changes that need the state of the brokers. Call it after each handler.
    #[inline(always)]
    pub(crate) fn flush<'a>(
        &mut self,
        view: impl FnOnce() -> View<'a>,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        if self.tracker.has_changes() {
            self.report_changes(&view(), now, observer);
        }
    }

    #[cold]
    fn report_changes(&mut self, view: &View<'_>, now: SimTime, observer: &mut dyn Observer) {
        let config = view.config;
        let out = &mut Reporter {
            config,
            now,
            observer,
        };
        let notify = &mut |notice| pass_on(notice, &mut self.stats, &mut self.checks, config, now);
        self.tracker.flush(view, out, notify);
    }

    /// Measures the lags that the last handler may have changed, and finds the records that now meet a fault.
    /// `share` returns the state of one partition of a share group.
    #[inline(always)]
    pub(crate) fn measure_lags<'a>(
        &mut self,
        view: impl FnOnce() -> View<'a>,
        consumers: &'a [Consumer],
        share: impl Fn(ReaderPartition) -> ShareView<'a>,
        now: SimTime,
    ) {
        if self.stats.has_stale_lags() {
            let readers = &Readers {
                consumers,
                share: &share,
            };
            self.stats
                .measure_lags(&self.tracker, &view(), readers, now);
        }
    }

    /// Evaluates the user's invariants for the partitions that have changed. Call it after each event.
    #[inline(always)]
    pub(crate) fn check_invariants<'a>(&mut self, view: impl FnOnce() -> View<'a>, now: SimTime) {
        if let Some(invariants) = &mut self.checks.invariants {
            invariants.check_touched(&self.tracker, &view(), self.stats.fetches(), now);
        }
    }

    /// Measures how far replicas and consumers are behind.
    pub(crate) fn read_backlogs(&mut self, cluster: &ClusterState<'_>, now: SimTime) {
        let has_read_to_end =
            |partition, slot| self.checks.membership.has_read_to_end(partition, slot);
        self.stats
            .read_backlogs(&self.tracker, cluster, has_read_to_end, now);

        let has_pending_moves = !cluster.pending_moves.is_empty();
        self.tracker.backlog_timer.on_read(has_pending_moves, now);
    }

    /// Emits a sample of each partition and its replicas.
    pub(crate) fn sample(&mut self, view: &View<'_>, at: SimTime, observer: &mut dyn Observer) {
        if let Some(logs) = &mut self.checks.logs {
            logs.check(&self.tracker, view, at);
        }
        self.tracker.sample(view, at, observer);
    }

    /// Reports the result of a check to the history checker.
    /// A `bool` is the value of a statement whose premise is true.
    #[inline]
    pub(crate) fn record(
        &mut self,
        partition: PartitionIndex,
        property: Property,
        evaluation: impl Into<Evaluation>,
        out: &mut Reporter<'_>,
    ) {
        out.judge(&mut self.checks.reported, partition)
            .record(property, evaluation.into());
    }
}

/// Passes a change that the tracker has found to the part that needs it.
fn pass_on(notice: Notice, stats: &mut Stats, checks: &mut Checks, config: &Config, now: SimTime) {
    match notice {
        Notice::Restarted(broker) => stats.exposure.on_restarted(broker),
        Notice::IsrChanged(update) => stats.on_isr_changed(update, now),
        Notice::OutOfSync(partition) => stats.on_out_of_sync(partition),
        Notice::WaitsOutsideIsr => checks.suspects.on_wait_outside_isr(config),
    }
}
