//! Does the runs that a strategy chooses.
//!
//! A *round* is the command's plan, usually with [a list of runs](Plan::with_runs). It has its own [`Parts`].

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use isrlab_sim::engine::SimTime;
use itertools::Itertools;

use super::Driver;
use crate::{
    Cell, Control, Parts, Plan, PlanProgress, Repeating, RunError, RunRecord, Sampling, Seeds,
    parallel, run, run_unobserved,
};

/// The rounds of one command.
pub struct Rounds<'a> {
    driver: Driver<'a>,
    plan: &'a Plan,
    rounds: Vec<Round<'a>>,
}

#[derive(Clone)]
struct Round<'a> {
    plan: Plan,
    runs: Finished<'a>,
}

/// Where the finished runs of a round are.
#[derive(Clone)]
enum Finished<'a> {
    InMemory(Vec<RunRecord>),
    /// The numbers of its files follow those of the earlier rounds.
    Saved {
        folder: &'a Path,
        files: Range<usize>,
    },
}

impl<'a> Round<'a> {
    /// Reads its runs, one part at a time.
    fn into_records(self) -> Box<dyn Iterator<Item = Result<RunRecord, RunError>> + 'a> {
        match self.runs {
            Finished::InMemory(records) => Box::new(records.into_iter().map(Ok)),
            Finished::Saved { folder, files } => {
                Box::new((0..files.len()).flat_map(move |number| {
                    let parts: Parts<'_> = Parts::new(&self.plan, folder, Control::default());
                    parts.with_first_file(files.start).records_of(number)
                }))
            }
        }
    }
}

impl<'a> Rounds<'a> {
    pub(super) fn new(driver: Driver<'a>, plan: &'a Plan) -> Self {
        Rounds {
            driver,
            plan,
            rounds: Vec::new(),
        }
    }

    /// Returns the plan of the command.
    pub fn plan(&self) -> &'a Plan {
        self.plan
    }

    /// Does all runs of the plan as one round. Returns `false` after an interrupt.
    ///
    /// # Errors
    /// If a cell cannot be simulated, a part cannot be saved, or Dask fails.
    pub fn run_all(&mut self) -> Result<bool, RunError> {
        self.finish(self.plan.clone(), self.driver.control)
    }

    /// Does one round, and passes its records to `read` in the order of their cells and seeds.
    ///
    /// Each of `runs` is a cell and a seed that no earlier round had. `later_runs` estimates the runs of all later
    /// rounds, for the progress. Returns `false` after an interrupt, and `read` then gets nothing.
    ///
    /// # Errors
    /// As for [`Self::run_all`].
    pub fn run(
        &mut self,
        runs: impl IntoIterator<Item = (usize, u64)>,
        later_runs: usize,
        read: impl FnMut(RunRecord),
    ) -> Result<bool, RunError> {
        let plan = self.plan.with_runs(runs);
        if plan.runs() == 0 {
            return Ok(true);
        }

        let earlier_runs = self.runs();
        let Control { stop, progress } = self.driver.control;
        let progress = &|of_round: &PlanProgress| {
            progress(&PlanProgress {
                runs: earlier_runs + of_round.runs + later_runs,
                runs_done: earlier_runs + of_round.runs_done,
                virtual_ns_done: of_round.virtual_ns_done,
                ..PlanProgress::default()
            });
        };
        let is_complete = self.finish(plan, Control { stop, progress })?;
        if is_complete {
            self.read_latest(read)?;
        }
        Ok(is_complete)
    }

    /// Passes the records of the latest round to `read`.
    pub(crate) fn read_latest(&self, mut read: impl FnMut(RunRecord)) -> Result<(), RunError> {
        let Some(round) = self.rounds.last().cloned() else {
            return Ok(());
        };
        round
            .into_records()
            .try_for_each(|record| record.map(&mut read))
    }

    /// Runs all cells with each of `seeds` after the first, up to an interrupt or the first seed that `is_last`.
    /// Returns the runs of each seed. They are no round: nothing saves or observes them.
    pub(crate) fn try_seeds(
        &self,
        seeds: Seeds,
        is_last: fn(&[RunRecord]) -> bool,
    ) -> Result<Vec<Vec<RunRecord>>, RunError> {
        let (plan, control) = (self.plan, self.driver.control);
        let cells = (0..plan.cells()).map(|number| plan.prepare(number));
        let cells: Vec<Cell> = cells.try_collect()?;
        let further = seeds.iter().skip(1).collect_vec();

        // The last seed or an error cancels only the later seeds, so the earliest is found on any number of threads.
        let last_needed = AtomicUsize::new(further.len());
        let seeds_done = AtomicUsize::new(1);
        let mut results = parallel(plan.threads, further.len(), |index| {
            let keep_going = || {
                (control.progress)(&PlanProgress {
                    runs: seeds.count as usize,
                    runs_done: seeds_done.load(Ordering::Relaxed),
                    repeating: Some(Repeating::Seeds),
                    ..PlanProgress::default()
                });
                index <= last_needed.load(Ordering::Relaxed) && !control.is_stopped()
            };
            if !keep_going() {
                return Ok(None);
            }

            let runs = cells.iter().map(|cell| {
                let run = run_unobserved(cell, further[index], &mut |_| keep_going());
                run.map_err(|error| plan.in_cell(cell.number, error))
            });
            let runs: Result<Option<Vec<_>>, _> = runs.collect();
            let runs = runs.transpose();

            seeds_done.fetch_add(usize::from(runs.is_some()), Ordering::Relaxed);
            if runs
                .as_ref()
                .is_some_and(|runs| runs.as_deref().map_or(true, is_last))
            {
                last_needed.fetch_min(index, Ordering::Relaxed);
            }
            Ok(runs)
        })?;

        // Other threads may have finished later seeds, which one thread would not have started.
        results.truncate(last_needed.into_inner() + 1);
        results.into_iter().collect()
    }

    /// Replaces all rounds with `records`, which are the run of each cell with one seed. A recorder sees them run again.
    ///
    /// # Errors
    /// As for [`Self::run_all`].
    pub fn replace(&mut self, records: Vec<RunRecord>) -> Result<(), RunError> {
        let mut plan = self.plan.clone();
        plan.seeds.first = records[0].seed;
        self.rounds.clear();
        if self.driver.recorder.is_some() {
            return self.finish(plan, self.driver.control).map(drop);
        }

        let runs = Finished::InMemory(records);
        self.rounds.push(Round { plan, runs });
        Ok(())
    }

    /// Counts the runs of all rounds so far.
    fn runs(&self) -> usize {
        self.rounds.iter().map(|round| round.plan.runs()).sum()
    }

    /// Adds a round, and does its missing runs. Returns whether all have finished.
    fn finish(&mut self, plan: Plan, control: Control<'_>) -> Result<bool, RunError> {
        let recorder = self.driver.recorder;
        let run_one = |cell: &Cell, seed, keep_going: &mut dyn FnMut(SimTime) -> bool| {
            let Some(record) = recorder else {
                return run_unobserved(cell, seed, keep_going);
            };
            record(cell, seed, &mut |observer, is_wanted| {
                let keep_going = &mut |now| is_wanted() && keep_going(now);
                run(cell, seed, Sampling::Always, observer, keep_going)
            })
        };

        let Some(folder) = self.driver.parts else {
            let records = parallel(plan.threads, plan.runs(), |number| {
                let (cell, seed) = plan.run(number);
                run_one(&plan.prepare(cell)?, seed, &mut |_| !control.is_stopped())
                    .map_err(|error| plan.in_cell(cell, error))
            })?;
            let is_complete = records.len() == plan.runs();
            let runs = Finished::InMemory(records);
            self.rounds.push(Round { plan, runs });
            return Ok(is_complete);
        };

        let first_file = match self.rounds.last() {
            Some(Round {
                runs: Finished::Saved { files, .. },
                ..
            }) => files.end,
            _ => 0,
        };
        let parts: Parts<'_> = Parts::new(&plan, folder, control)
            .with_first_file(first_file)
            .count_resumed()?;

        // The finished runs end in the first unfinished round, or else in the only one.
        let has_missing_runs = parts.runs_resumed < plan.runs();
        if has_missing_runs || plan.listed.is_none() {
            let resumed = self.runs() + parts.runs_resumed;
            if let Some(on_resume) = self.driver.on_resume.take().filter(|_| resumed > 0) {
                on_resume(resumed);
            }
        }
        if has_missing_runs {
            match self.driver.remote {
                Some(run_remotely) => run_remotely(&parts)?,
                None => parts.run(&run_one)?,
            }
        }

        let is_complete = parts.runs_finished() == plan.runs();
        let files = first_file..first_file + parts.count();
        let runs = Finished::Saved { folder, files };
        self.rounds.push(Round { plan, runs });
        Ok(is_complete)
    }

    /// Returns the plan with the runs of all rounds, including those that an interrupt has prevented.
    pub(super) fn chosen_runs(&self) -> Plan {
        if let [only] = &self.rounds[..] {
            return only.plan.clone();
        }
        let plans = self.rounds.iter().map(|round| &round.plan);
        self.plan
            .with_runs(plans.flat_map(|plan| (0..plan.runs()).map(|run| plan.run(run))))
    }

    /// Reads the finished runs in the order of [`Self::chosen_runs`]. It holds one part of each round in memory.
    pub(super) fn into_records(self) -> impl Iterator<Item = Result<RunRecord, RunError>> {
        // An error has no position, and so comes first.
        let position = |record: &Result<RunRecord, RunError>| {
            let record = record.as_ref().ok()?;
            Some((record.cell, record.seed))
        };
        let rounds = self.rounds.into_iter().map(Round::into_records);
        rounds.kmerge_by(move |left, right| position(left) < position(right))
    }
}
