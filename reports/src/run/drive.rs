//! Runs a plan on all cores and hands over the runs in order.
//!
//! The first run that has not ended is *live*: its rows go straight to the files. The rows of later
//! runs wait in their spools. A run starts only within a window after the live one, so that the
//! number of waiting runs stays small.

use super::journal::Journal;
use super::plan::{self, Plan};
use super::record::{RunOutcome, RunRecord};
use super::simulate::{RunStop, Simulator};
use super::spool::Spool;
use super::watch::Watch;
use crate::error::ReportError;
use crate::folder::FolderKind;
use crate::judge::{verdicts, violations};
use crate::recording::{IncidentRecorder, RunRecorder, RunRecording, SEEDS_MAX};
use crate::table::{CsvFile, EventTable, RunResults};
use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::engine::SimTime;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How far a plan is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Progress {
    pub runs: usize,
    pub runs_done: usize,
    /// Virtual time of all runs together, nanoseconds.
    pub virtual_ns: u64,
    pub virtual_ns_done: u64,
}

#[derive(Clone, Copy)]
pub struct Control<'a> {
    /// Interrupts the runs when set. Rows stay whole.
    pub stop: &'a AtomicBool,
    /// Called often and from any thread, so it must be quick.
    pub progress: &'a (dyn Fn(&Progress) + Sync),
}

/// A run that has ended.
pub struct Ended {
    pub record: RunRecord,
    pub rows: Vec<Spool>,
    pub recording: Option<RunRecording>,
}

impl From<RunRecord> for Ended {
    fn from(record: RunRecord) -> Self {
        Ended { record, rows: Vec::new(), recording: None }
    }
}

/// Takes the runs in order.
pub trait Output: Send {
    /// The files for rows about what happens in a run.
    fn event_files(&mut self) -> &mut [CsvFile] {
        &mut []
    }

    fn add(&mut self, ended: Ended) -> Result<(), ReportError>;
}

/// Threads use memory, and no machine has more cores.
const THREADS_MAX: usize = 1_024;
/// How often rows are written even if there are few, so that a file can be watched.
const FLUSH_EVERY: Duration = Duration::from_secs(1);

pub fn pool(plan: &Plan) -> Result<rayon::ThreadPool, ReportError> {
    let threads = plan.threads.clamp(1, plan.runs().clamp(1, THREADS_MAX));
    rayon::ThreadPoolBuilder::new()
        .num_threads(threads)
        .build()
        .map_err(|error| ReportError::refused(format!("{threads} threads: {error}")))
}

/// What the threads share under a lock.
pub struct State<O> {
    pub output: O,
    /// The next run to start.
    next: usize,
    /// No run starts from this one on.
    end: usize,
    /// The first run that has not ended.
    live: usize,
    /// Runs that ended before an earlier one.
    waiting: BTreeMap<usize, Ended>,
    error: Option<ReportError>,
    is_abandoned: bool,
}

impl<O: Output> State<O> {
    pub fn new(output: O) -> Self {
        State::of_runs(output, 0..usize::MAX)
    }

    pub fn of_runs(output: O, std::ops::Range { start, end }: std::ops::Range<usize>) -> Self {
        State {
            output,
            next: start,
            end,
            live: start,
            waiting: BTreeMap::new(),
            error: None,
            is_abandoned: false,
        }
    }

    pub fn runs_ended(&self) -> usize {
        self.live + self.waiting.len()
    }

    pub fn has(&self, run: usize) -> bool {
        run < self.live || self.waiting.contains_key(&run)
    }

    /// Takes a run that has ended, and hands over all runs whose turn it is.
    pub fn take(&mut self, ended: Ended) {
        self.waiting.insert(ended.record.run, ended);
        while self.error.is_none()
            && let Some(ended) = self.waiting.remove(&self.live)
        {
            self.error = self.output.add(ended).err();
            self.live += 1;
        }
    }

    /// Hands over what ended behind runs that never started.
    pub fn hand_over_rest(&mut self) -> Result<(), ReportError> {
        std::mem::take(&mut self.waiting).into_values().try_for_each(|ended| self.output.add(ended))
    }

    pub fn into_result(mut self) -> Result<Self, ReportError> {
        match self.error.take() {
            Some(error) => Err(error),
            None => Ok(self),
        }
    }
}

/// What is kept of a run beside its metrics.
#[derive(Default)]
pub struct Watched {
    pub tables: Vec<&'static EventTable>,
    /// Whether the first seeds are recorded for figures and documents.
    pub is_recorded: bool,
    /// Where rows wait.
    pub folder: PathBuf,
}

struct Driver<'a, O> {
    plan: &'a Plan,
    simulator: &'a dyn Simulator,
    control: Control<'a>,
    journal: Option<&'a Journal>,
    watched: &'a Watched,
    state: Mutex<State<O>>,
    moved: Condvar,
    runs_known: usize,
    runs_done: AtomicU64,
    virtual_ns_done: AtomicU64,
}

/// Runs everything that is missing in `state`.
pub fn drive<O: Output>(
    plan: &Plan,
    simulator: &dyn Simulator,
    control: Control<'_>,
    journal: Option<&Journal>,
    watched: &Watched,
    state: State<O>,
) -> Result<State<O>, ReportError> {
    let driver = Driver {
        plan,
        simulator,
        control,
        journal,
        watched,
        runs_known: state.runs_ended(),
        state: Mutex::new(state),
        moved: Condvar::new(),
        runs_done: AtomicU64::new(0),
        virtual_ns_done: AtomicU64::new(0),
    };
    // One thread needs no pool: a browser has none.
    match plan.threads {
        0 | 1 => driver.work(),
        _ => {
            pool(plan)?.broadcast(|_| driver.work());
        }
    }
    driver.state.into_inner().unwrap_or_else(PoisonError::into_inner).into_result()
}

impl<'a, O: Output> Driver<'a, O> {
    fn work(&self) {
        // If a thread panics, the others must not wait for its run.
        struct AbandonOnPanic<'a, 'b, O: Output>(&'a Driver<'b, O>);
        impl<O: Output> Drop for AbandonOnPanic<'_, '_, O> {
            fn drop(&mut self) {
                if std::thread::panicking() {
                    self.0.lock().is_abandoned = true;
                    self.0.moved.notify_all();
                }
            }
        }
        let _guard = AbandonOnPanic(self);
        let mut cell: Option<plan::Cell> = None;
        while let Some(run) = self.claim() {
            let (number, seed) = self.plan.run(run);
            let ended = match cell.take().filter(|cell| cell.number == number) {
                Some(known) => Ok(known),
                None => self.plan.prepare(number),
            };
            let ended = ended.and_then(|known| self.run(run, seed, cell.insert(known)));
            match ended {
                Ok(Some(ended)) => self.lock().take(ended),
                Ok(None) => return,
                Err(error) => {
                    self.lock().error.get_or_insert(error);
                }
            }
            self.moved.notify_all();
        }
    }

    fn lock(&self) -> MutexGuard<'_, State<O>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_stopped(&self) -> bool {
        self.control.stop.load(Ordering::Relaxed)
    }

    /// Waits for the next run that may start; `None` if there is none any more.
    fn claim(&self) -> Option<usize> {
        let window = 16 + 16 * self.plan.threads.clamp(1, THREADS_MAX);
        let mut state = self.lock();
        loop {
            if state.error.is_some() || state.is_abandoned || self.is_stopped() {
                return None;
            }
            while state.has(state.next) {
                state.next += 1;
            }
            if state.next >= self.plan.runs().min(state.end) {
                return None;
            }
            if state.next < state.live + window {
                state.next += 1;
                return Some(state.next - 1);
            }
            let pause = Duration::from_millis(100);
            state = self.moved.wait_timeout(state, pause).unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    /// Writes the rows of a run if it is live; `false` means that the plan has been given up.
    fn offer(&self, run: usize, spools: &mut [Spool]) -> bool {
        let mut state = self.lock();
        if state.error.is_some() || state.is_abandoned {
            return false;
        }
        if run == state.live {
            let files = state.output.event_files().iter_mut();
            let written = spools.iter_mut().zip(files).try_for_each(|(spool, file)| spool.drain_to(file));
            if let Err(error) = written {
                state.error = Some(error);
                return false;
            }
        }
        true
    }

    /// Does one run; `None` if a sweep was interrupted, which repeats the run later.
    fn run(&self, run: usize, seed: u64, cell: &plan::Cell) -> Result<Option<Ended>, ReportError> {
        let (flush, is_closed) = (Cell::new(false), Cell::new(false));
        let identity = self.plan.identity(cell.number, Some(seed));
        let is_replay = self.plan.kind == FolderKind::Replay;
        let profile = &cell.spec.profile;
        let recorded = (self.plan.seeds.count as usize).min(SEEDS_MAX);
        let is_recorded = self.watched.is_recorded && seed - self.plan.seeds.first < recorded as u64;
        let tables = self.watched.tables.iter();
        let tables: Vec<_> = tables.map(|table| (table.start)(&identity, &cell.layout)).collect();
        let mut watch = Watch {
            judge: ExpectationObserver::new(&cell.scenario, profile),
            spools: tables.iter().map(|_| Spool::default()).collect(),
            tables,
            incidents: is_replay.then(|| IncidentRecorder::new(&cell.spec, &cell.layout)),
            recorder: is_recorded
                .then(|| RunRecorder::new(&cell.spec, &cell.layout, recorded * self.plan.profiles.len())),
            folder: &self.watched.folder,
            offer: &|spools| self.offer(run, spools),
            flush: &flush,
            is_closed: &is_closed,
            error: None,
        };
        let mut told_ns = 0;
        let mut flushed = self.plan.out.is_some().then(Instant::now);
        let mut keep_going = |now: SimTime| {
            self.tell(now.as_nanos(), &mut told_ns);
            if flushed.is_some_and(|before| before.elapsed() >= FLUSH_EVERY) {
                flushed = Some(Instant::now());
                flush.set(true);
            }
            !is_closed.get() && !self.is_stopped()
        };
        let expectations = cell.scenario.expectations().iter();
        let is_sampled =
            is_replay || expectations.clone().any(|known| known.applies_to(profile) && known.needs_samples());
        let sample_every = is_sampled.then(|| cell.scenario.sample_every());
        let stop = self.simulator.run(&cell.spec, seed, sample_every, &mut watch, &mut keep_going);
        let (summary, is_finished) = match stop {
            RunStop::Finished(summary) => (summary, true),
            RunStop::Interrupted(summary) if is_replay => (summary, false),
            RunStop::Interrupted(_) => return Ok(None),
            RunStop::Refused(reason) => return Err(self.plan.cannot_run(cell.number, &reason)),
        };
        let incidents =
            watch.incidents.take().map(|recorder| recorder.finish(&cell.layout, &summary.history));
        let incidents = incidents.unwrap_or_default();
        let outcome = if is_finished {
            let violations = violations(cell, &summary.history);
            let results =
                RunResults { summary: &summary, violations: &violations, incidents: &incidents.incidents };
            watch.tables.iter_mut().for_each(|table| table.at_end(&results));
            RunOutcome::finished(&summary, verdicts(cell, &watch.judge, &summary), violations)
        } else {
            RunOutcome::Cut { reached_ns: summary.duration_ns }
        };
        watch.spool();
        if let Some(error) = watch.error {
            return Err(error);
        }
        let record = RunRecord { run, outcome };
        self.journal.map_or(Ok(()), |journal| journal.append(&record))?;
        self.runs_done.fetch_add(1, Ordering::Relaxed);
        self.tell(cell.spec.duration.as_nanos(), &mut told_ns);
        let recording = watch.recorder.map(|recorder| recorder.finish(summary, incidents));
        Ok(Some(Ended { record, rows: watch.spools, recording }))
    }

    /// Reports progress; `told_ns` is the virtual time of this run that was reported before.
    fn tell(&self, now_ns: u64, told_ns: &mut u64) {
        self.virtual_ns_done.fetch_add(now_ns.saturating_sub(*told_ns), Ordering::Relaxed);
        *told_ns = now_ns.max(*told_ns);
        let runs = self.plan.runs();
        (self.control.progress)(&Progress {
            runs,
            runs_done: self.runs_known + self.runs_done.load(Ordering::Relaxed) as usize,
            virtual_ns: self
                .plan
                .scenario
                .duration()
                .as_nanos()
                .saturating_mul((runs - self.runs_known) as u64),
            virtual_ns_done: self.virtual_ns_done.load(Ordering::Relaxed),
        });
    }
}
