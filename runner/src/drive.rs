//! Runs a plan on a thread pool and delivers the runs in order.
//!
//! A run that finishes early waits in a reorder buffer. A run may start only a limited number of
//! runs ahead of the oldest unfinished one, so the buffer stays small.
//!
//! A cell is one combination of varied values under one profile. A run is a cell with one seed.
//! To deliver a run is to pass it to the [`Output`].

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::engine::SimTime;

use crate::RunError;
use crate::evaluate::{verdicts, violations};
use crate::folder::FolderKind;
use crate::journal::Journal;
use crate::output::{Output, RunContext, RunObserver, RunOutput};
use crate::plan::{self, Plan};
use crate::record::{RunOutcome, RunRecord};
use crate::simulate::{RunStop, Simulator};

/// Limits the memory that a mistyped `--threads` takes.
const THREADS_MAX: usize = 1_024;
const FLUSH_INTERVAL: Duration = Duration::from_secs(1);
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The progress of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Progress {
    pub runs: usize,
    /// Includes the runs that were finished before a resume.
    pub runs_done: usize,
    /// Total virtual time of the runs that this process has to do.
    pub virtual_ns: u64,
    pub virtual_ns_done: u64,
}

/// Cancellation and progress reporting.
#[derive(Clone, Copy)]
pub struct Control<'a> {
    /// Interrupts the runs when set.
    pub stop: &'a AtomicBool,
    /// Called often and from any thread, so it must be quick.
    pub progress: &'a (dyn Fn(&Progress) + Sync),
}

/// Creates the observer of a run.
type Observe<'a, O> =
    dyn for<'r> Fn(RunContext<'r, O>) -> Box<dyn RunObserver<<O as Output>::Data> + 'r> + Sync + 'a;

/// Runs the whole plan without a journal. After an interrupt, `output` gets the runs that had started.
///
/// # Errors
/// If a cell cannot be simulated, or if `output` or an observer fails.
pub fn run_all<O: Output>(
    plan: &Plan,
    simulator: &dyn Simulator,
    control: Control<'_>,
    output: O,
    observe: &Observe<'_, O>,
) -> Result<O, RunError> {
    let driver = Driver {
        plan,
        simulator,
        control,
        journal: None,
        observe: Some(observe),
    };
    driver
        .run(RunQueue::new(output, 0..plan.runs()))?
        .deliver_rest()
}

pub fn thread_pool(plan: &Plan) -> Result<rayon::ThreadPool, RunError> {
    let threads = plan.threads.clamp(1, plan.runs().clamp(1, THREADS_MAX));
    rayon::ThreadPoolBuilder::new()
        .num_threads(threads)
        .build()
        .map_err(|error| RunError::refused(format!("{threads} threads: {error}")))
}

/// The runs that have yet to start, and the reorder buffer.
pub struct RunQueue<O: Output> {
    pub output: O,
    unstarted: Range<usize>,
    /// The number of the run that `output` gets next.
    next_delivery: usize,
    buffer: BTreeMap<usize, (RunRecord, O::Data)>,
    error: Option<RunError>,
    has_panicked: bool,
}

impl<O: Output> RunQueue<O> {
    pub fn new(output: O, runs: Range<usize>) -> Self {
        RunQueue {
            output,
            next_delivery: runs.start,
            unstarted: runs,
            buffer: BTreeMap::new(),
            error: None,
            has_panicked: false,
        }
    }

    pub fn runs_finished(&self) -> usize {
        self.next_delivery + self.buffer.len()
    }

    pub fn is_finished(&self, run: usize) -> bool {
        run < self.next_delivery || self.buffer.contains_key(&run)
    }

    fn has_failed(&self) -> bool {
        self.error.is_some() || self.has_panicked
    }

    /// Adds a finished run, and delivers all runs that are now in order.
    pub fn push(&mut self, record: RunRecord, data: O::Data) {
        self.buffer.insert(record.run, (record, data));
        while self.error.is_none()
            && let Some((record, data)) = self.buffer.remove(&self.next_delivery)
        {
            self.error = self.output.add(record, data).err();
            self.next_delivery += 1;
        }
    }

    /// Delivers the buffered runs in order, although some earlier runs are missing.
    pub fn deliver_rest(mut self) -> Result<O, RunError> {
        self.buffer
            .into_values()
            .try_for_each(|(record, data)| self.output.add(record, data))?;
        Ok(self.output)
    }

    pub fn into_result(mut self) -> Result<Self, RunError> {
        self.error.take().map_or(Ok(self), Err)
    }
}

/// Everything that the runs of a plan have in common.
pub struct Driver<'a, O: Output> {
    pub plan: &'a Plan,
    pub simulator: &'a dyn Simulator,
    pub control: Control<'a>,
    pub journal: Option<&'a Journal>,
    /// `None` observes only the expectations.
    pub observe: Option<&'a Observe<'a, O>>,
}

impl<O: Output> Driver<'_, O> {
    /// Simulates the runs of `queue` that are not finished yet.
    pub fn run(&self, queue: RunQueue<O>) -> Result<RunQueue<O>, RunError> {
        let shared = Shared {
            driver: self,
            runs_done_before: queue.runs_finished(),
            queue: Mutex::new(queue),
            queue_changed: Condvar::new(),
            runs_done: AtomicUsize::new(0),
            virtual_ns_done: AtomicU64::new(0),
        };
        // A browser cannot create a pool, not even of one thread.
        if self.plan.threads <= 1 {
            shared.work();
        } else {
            thread_pool(self.plan)?.broadcast(|_| shared.work());
        }
        shared
            .queue
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner)
            .into_result()
    }
}

/// The state that the threads share.
struct Shared<'a, O: Output> {
    driver: &'a Driver<'a, O>,
    queue: Mutex<RunQueue<O>>,
    queue_changed: Condvar,
    /// The runs that were finished before a resume. `runs_done` does not include them.
    runs_done_before: usize,
    runs_done: AtomicUsize,
    virtual_ns_done: AtomicU64,
}

/// Keeps the other threads from waiting for the run of a thread that panicked.
struct PanicGuard<'a, O: Output>(&'a Shared<'a, O>);

impl<O: Output> Drop for PanicGuard<'_, O> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.lock().has_panicked = true;
            self.0.queue_changed.notify_all();
        }
    }
}

impl<O: Output> Shared<'_, O> {
    fn work(&self) {
        let _guard = PanicGuard(self);
        let plan = self.driver.plan;
        // Consecutive runs usually share their cell.
        let mut cached: Option<plan::Cell> = None;
        while let Some(run) = self.claim() {
            let (number, seed) = plan.run(run);
            let cell = cached.take().filter(|cell| cell.number == number);
            let cell = cell.map_or_else(|| plan.prepare(number), Ok);
            if let Err(error) = cell.and_then(|cell| self.simulate(run, seed, cached.insert(cell)))
            {
                self.lock().error.get_or_insert(error);
            }
            self.queue_changed.notify_all();
        }
    }

    fn lock(&self) -> MutexGuard<'_, RunQueue<O>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_stopped(&self) -> bool {
        self.driver.control.stop.load(Ordering::Relaxed)
    }

    /// Waits until a run may start and returns its number; `None` if no more will start.
    fn claim(&self) -> Option<usize> {
        let runs_ahead_max = 16 + 16 * self.driver.plan.threads.clamp(1, THREADS_MAX);
        let mut queue = self.lock();
        while !queue.has_failed() && !self.is_stopped() {
            while queue.is_finished(queue.unstarted.start) {
                queue.unstarted.start += 1;
            }
            if queue.unstarted.is_empty()
                || queue.unstarted.start < queue.next_delivery + runs_ahead_max
            {
                return queue.unstarted.next();
            }
            let woken = self
                .queue_changed
                .wait_timeout(queue, CANCEL_CHECK_INTERVAL);
            queue = woken.unwrap_or_else(PoisonError::into_inner).0;
        }
        None
    }

    /// Does one run and adds it to the queue. An interrupted run of a sweep is dropped: a resume repeats it.
    fn simulate(&self, run: usize, seed: u64, cell: &plan::Cell) -> Result<(), RunError> {
        let Driver {
            plan,
            simulator,
            journal,
            observe,
            ..
        } = *self.driver;
        let is_replay = plan.kind == FolderKind::Replay;
        let profile = &cell.spec.profile;
        let active = ActiveRun {
            shared: self,
            run,
            wants_flush: Cell::new(false),
            has_failed: Cell::new(false),
        };
        let expectations = ExpectationObserver::new(&cell.scenario, profile);
        let mut observer = match observe {
            Some(observe) => observe(RunContext {
                cell,
                seed,
                expectations,
                output: &active,
            }),
            None => Box::new(expectations),
        };
        let mut reported_ns = 0;
        // A browser has no clock, and no files to flush.
        let mut flushed_at = plan.out.is_some().then(Instant::now);
        let mut keep_going = |now: SimTime| {
            self.report_progress(now.as_nanos(), &mut reported_ns);
            if flushed_at.is_some_and(|at| at.elapsed() >= FLUSH_INTERVAL) {
                flushed_at = Some(Instant::now());
                active.wants_flush.set(true);
            }
            !active.has_failed.get() && !self.is_stopped()
        };
        let mut expectations = cell.scenario.expectations().iter();
        let is_sampled = is_replay
            || expectations
                .any(|expectation| expectation.applies_to(profile) && expectation.needs_samples());
        let sample_every = is_sampled.then(|| cell.scenario.sample_every());
        let stop = simulator.run(
            &cell.spec,
            seed,
            sample_every,
            observer.as_mut(),
            &mut keep_going,
        );
        let (outcome, summary) = match stop {
            RunStop::Finished(summary) => {
                let verdicts = verdicts(cell, observer.expectations(), &summary);
                (
                    RunOutcome::finished(&summary, verdicts, violations(cell, &summary.history)),
                    summary,
                )
            }
            RunStop::Interrupted(summary) if is_replay => (
                RunOutcome::Interrupted {
                    reached_ns: summary.duration_ns,
                },
                summary,
            ),
            RunStop::Interrupted(_) => return Ok(()),
            RunStop::Refused(reason) => return Err(plan.cannot_run(cell.number, &reason)),
        };
        let data = observer.finish(summary, &outcome)?;
        let record = RunRecord { run, outcome };
        journal.map_or(Ok(()), |journal| journal.append(&record))?;
        self.runs_done.fetch_add(1, Ordering::Relaxed);
        self.report_progress(cell.spec.duration.as_nanos(), &mut reported_ns);
        self.lock().push(record, data);
        Ok(())
    }

    /// `reported_ns` is the virtual time of this run at its previous report.
    fn report_progress(&self, now_ns: u64, reported_ns: &mut u64) {
        self.virtual_ns_done
            .fetch_add(now_ns.saturating_sub(*reported_ns), Ordering::Relaxed);
        *reported_ns = now_ns.max(*reported_ns);
        let Driver { plan, control, .. } = self.driver;
        (control.progress)(&Progress {
            runs: plan.runs(),
            runs_done: self.runs_done_before + self.runs_done.load(Ordering::Relaxed),
            virtual_ns: plan.virtual_ns(plan.runs() - self.runs_done_before),
            virtual_ns_done: self.virtual_ns_done.load(Ordering::Relaxed),
        });
    }
}

/// The handle through which a run's observer reaches the output during the run.
struct ActiveRun<'a, O: Output> {
    shared: &'a Shared<'a, O>,
    run: usize,
    wants_flush: Cell<bool>,
    /// Set when the observer sees that the plan has failed. It stops this run.
    has_failed: Cell<bool>,
}

impl<O: Output> RunOutput<O> for ActiveRun<'_, O> {
    fn write_if_next(&self, write: &mut dyn FnMut(&mut O) -> Result<(), RunError>) {
        let mut queue = self.shared.lock();
        if !queue.has_failed() && self.run == queue.next_delivery {
            queue.error = write(&mut queue.output).err();
        }
        self.has_failed.set(queue.has_failed());
    }

    fn fail(&self, error: RunError) {
        self.shared.lock().error.get_or_insert(error);
        self.has_failed.set(true);
    }

    fn take_flush_request(&self) -> bool {
        self.wants_flush.replace(false)
    }
}
