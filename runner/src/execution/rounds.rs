//! Does the runs of a command that chooses them in rounds, each from the results of the earlier ones.
//!
//! A *round* is the command's plan with [a list of runs](Plan::with_runs). It has its own [`Parts`]. The choice of a
//! round may depend only on the plan and on earlier records. A repeated command then chooses the same rounds, and
//! finds their saved parts.

use std::path::Path;

use itertools::Itertools;

use crate::{Control, Parts, Plan, PlanProgress, RunError, RunRecord, run_unobserved};

/// Finishes the parts of a round on other machines.
type RunRemotely<'a> = Box<dyn FnMut(&Parts<'_>) -> Result<(), RunError> + 'a>;

/// The rounds of one command.
pub struct Rounds<'a> {
    plan: &'a Plan,
    folder: &'a Path,
    control: Control<'a>,
    /// `None` if the runs use the threads of this process.
    remote: Option<RunRemotely<'a>>,
    /// Gets the number of runs that an earlier command has finished, before the first new run.
    on_resume: Option<Box<dyn FnOnce(usize) + 'a>>,
    rounds: Vec<Round>,
}

struct Round {
    plan: Plan,
    /// The number of parts in all earlier rounds.
    first_file: usize,
    parts: usize,
}

impl<'a> Rounds<'a> {
    /// Starts with no round. `folder` is as for [`Parts::open`].
    ///
    /// `on_resume` gets the number of runs that an earlier command has finished, if this one continues it.
    pub fn new(
        plan: &'a Plan,
        folder: &'a Path,
        control: Control<'a>,
        remote: Option<RunRemotely<'a>>,
        on_resume: impl FnOnce(usize) + 'a,
    ) -> Self {
        Rounds {
            plan,
            folder,
            control,
            remote,
            on_resume: Some(Box::new(on_resume)),
            rounds: Vec::new(),
        }
    }

    /// Does one round, and passes its records to `read` in the order of their cells and seeds.
    ///
    /// Each of `runs` is a cell and a seed that no earlier round had. `later_runs` estimates the runs of all later
    /// rounds, for the progress. Returns `false` after an interrupt, and `read` then gets nothing.
    ///
    /// # Errors
    /// If a cell cannot be simulated, a part cannot be saved, or Dask fails.
    pub fn run(
        &mut self,
        runs: impl IntoIterator<Item = (usize, u64)>,
        later_runs: usize,
        mut read: impl FnMut(RunRecord),
    ) -> Result<bool, RunError> {
        let plan = self.plan.with_runs(runs);
        if plan.runs() == 0 {
            return Ok(true);
        }

        let earlier_runs: usize = self.rounds.iter().map(|round| round.plan.runs()).sum();
        let report = self.control.progress;
        let progress = &|of_round: &PlanProgress| {
            report(&PlanProgress {
                runs: earlier_runs + of_round.runs + later_runs,
                runs_done: earlier_runs + of_round.runs_done,
                ..PlanProgress::default()
            });
        };
        let control = Control {
            progress,
            ..self.control
        };

        let last = self.rounds.last();
        let first_file = last.map_or(0, |round| round.first_file + round.parts);
        let parts: Parts<'_> = Parts::new(&plan, self.folder, control)
            .with_first_file(first_file)
            .count_resumed()?;
        if parts.runs_resumed < plan.runs() {
            let resumed = earlier_runs + parts.runs_resumed;
            if let Some(on_resume) = self.on_resume.take().filter(|_| resumed > 0) {
                on_resume(resumed);
            }
            match &mut self.remote {
                Some(run_remotely) => run_remotely(&parts)?,
                None => parts.run(&run_unobserved)?,
            }
        }

        let is_complete = parts.runs_finished() == plan.runs();
        if is_complete {
            for record in parts.records() {
                read(record?);
            }
        }
        let parts = parts.count();
        self.rounds.push(Round {
            plan,
            first_file,
            parts,
        });
        Ok(is_complete)
    }

    /// Returns the plan with the runs of all rounds so far, including those that an interrupt has prevented.
    pub fn plan(&self) -> Plan {
        let rounds = self.rounds.iter().map(|round| &round.plan);
        self.plan
            .with_runs(rounds.flat_map(|plan| (0..plan.runs()).map(|run| plan.run(run))))
    }

    /// Reads the finished runs in the order of [`Self::plan`]. It holds one part of each round in memory.
    pub fn records(&self) -> impl Iterator<Item = Result<RunRecord, RunError>> {
        let of_rounds = self.rounds.iter().map(|round| {
            let parts: Parts<'_> = Parts::new(&round.plan, self.folder, Control::default())
                .with_first_file(round.first_file);
            (0..round.parts).flat_map(move |number| parts.records_of(number))
        });

        // An error has no position, and so comes first.
        let position = |record: &Result<RunRecord, RunError>| {
            let record = record.as_ref().ok()?;
            Some((record.cell, record.seed))
        };
        of_rounds.kmerge_by(move |left, right| position(left) < position(right))
    }
}
