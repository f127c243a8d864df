//! Repeats the runs of one cell with one thing changed, within the limits of the command.
//!
//! The limits count runs and events. So a result depends neither on the machine nor on the threads.

use std::collections::BTreeMap;

use isrlab_protocol::properties::Property;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::{Retest, WORK_PER_CHECK, retest_and_lengthen};
use itertools::Itertools;

use crate::execution::panic::catch_panic;
use crate::verdicts::check::RunDigest;
use crate::verdicts::explanation::{Change, Remedy};
use crate::verdicts::harm::DROPPED_RECORDS;
use crate::{Cell, Check, CheckId, Control, Fact, RunRecord, Status, parallel, run_unobserved};

/// The most repetitions of one command.
pub(super) const REPETITIONS_MAX: usize = 200;
/// The most events in all repetitions of one command.
const EVENTS_MAX: u64 = 400_000_000;
/// A repetition starts only if this multiple of its run's events is left, because a change can add events.
const EVENTS_RESERVE_FACTOR: u64 = 2;

/// A limit or an interrupt has prevented a repetition.
pub(super) struct LeftOut;

/// The repetitions and events that a command has left.
pub(super) struct Budget<'a> {
    threads: usize,
    pub control: Control<'a>,
    repetitions_left: usize,
    events_left: u64,
}

impl<'a> Budget<'a> {
    pub(super) fn new(threads: usize, control: Control<'a>) -> Self {
        Budget {
            threads,
            control,
            repetitions_left: REPETITIONS_MAX,
            events_left: EVENTS_MAX,
        }
    }

    /// Returns how many runs may start now, if each takes about `events`.
    pub(super) fn room_for(&self, events: u64) -> usize {
        if self.control.is_stopped() {
            return 0;
        }
        let reserve = (events + WORK_PER_CHECK) * EVENTS_RESERVE_FACTOR;
        self.repetitions_left
            .min((self.events_left / reserve) as usize)
    }

    /// Runs each cell with its seed, and returns the results in the same order. `events` estimates the size of one run.
    ///
    /// A result is `Ok(None)` if the run cannot be simulated.
    pub(super) fn run(
        &mut self,
        runs: &[(Cell, u64)],
        events: u64,
    ) -> Vec<Result<Option<RunRecord>, LeftOut>> {
        let mut results = Vec::new();
        while results.len() < runs.len() && self.room_for(events) > 0 {
            // The runs of a round share the remaining events equally, so that none depends on another.
            let waiting = &runs[results.len()..];
            let count = waiting.len().min(self.room_for(events));
            let events_max = self.events_left / count as u64;
            let round = parallel(self.threads, count, |position| {
                let (cell, seed) = &waiting[position];
                Ok(Some(simulate(cell, *seed, events_max, self.control)))
            });

            self.repetitions_left -= count;
            for (events, result) in round.unwrap_or_default() {
                self.events_left = self.events_left.saturating_sub(events);
                results.push(result);
            }
        }
        results.resize_with(runs.len(), || Err(LeftOut));
        results
    }
}

/// Runs a cell. Returns about how many events that took, and the result as in [`Budget::run`].
fn simulate(
    cell: &Cell,
    seed: u64,
    events_max: u64,
    control: Control<'_>,
) -> (u64, Result<Option<RunRecord>, LeftOut>) {
    let mut events = 0;
    let mut keep_going = |_| {
        events += WORK_PER_CHECK;
        events <= events_max && !control.is_stopped()
    };
    let result = match catch_panic(|| run_unobserved(cell, seed, &mut keep_going)) {
        Ok(Ok(record)) => record.map(Some).ok_or(LeftOut),
        Ok(Err(_)) | Err(_) => Ok(None),
    };
    (events, result)
}

/// A cell with one change.
pub(super) struct Variant {
    pub change: Change,
    pub cell: Cell,
}

/// One run of a variant.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Repetition {
    /// The index of the variant.
    pub variant: usize,
    pub seed: u64,
    /// The length of the load.
    pub duration: SimDuration,
}

/// The variants of one cell, and their repetitions so far. The failed checks of the cell share them.
pub(super) struct Experiment<'a, 'b> {
    pub budget: &'a mut Budget<'b>,
    pub original: Cell,
    pub variants: Vec<Variant>,
    /// The checks of each repetition. Empty if it could not be simulated.
    checks: BTreeMap<Repetition, Vec<Check>>,
}

impl<'a, 'b> Experiment<'a, 'b> {
    pub(super) fn new(budget: &'a mut Budget<'b>, original: Cell) -> Self {
        Experiment {
            budget,
            original,
            variants: Vec::new(),
            checks: BTreeMap::new(),
        }
    }

    /// Returns the index of the variant with this change. If it is new, `build` makes its cell from the original one.
    pub(super) fn variant(&mut self, change: Change, build: impl FnOnce(&Cell) -> Cell) -> usize {
        let mut variants = self.variants.iter();
        let existing = variants.position(|variant| variant.change == change);
        existing.unwrap_or_else(|| {
            let cell = build(&self.original);
            self.variants.push(Variant { change, cell });
            self.variants.len() - 1
        })
    }

    /// Returns the repetition of a seed under a variant, with a load of the original length.
    pub(super) fn repetition(&self, variant: usize, seed: u64) -> Repetition {
        Repetition {
            variant,
            seed,
            duration: self.original.spec.duration,
        }
    }

    /// Does the missing `repetitions` in parallel, as far as the budget allows. `events` estimates the size of one.
    pub(super) fn repeat(&mut self, repetitions: &[Repetition], events: u64) {
        let is_missing = |repetition: &&Repetition| !self.checks.contains_key(repetition);
        let missing = repetitions.iter().filter(is_missing).collect_vec();
        let runs = missing.iter().map(|repetition| {
            let mut cell = self.variants[repetition.variant].cell.clone();
            cell.end_load_at(repetition.duration.as_nanos());
            (cell, repetition.seed)
        });

        let results = self.budget.run(&runs.collect_vec(), events);
        for (&repetition, result) in missing.into_iter().zip(results) {
            if let Ok(record) = result {
                let checks = record.map(|record| record.checks);
                self.checks.insert(repetition, checks.unwrap_or_default());
            }
        }
    }

    /// Tests the check `id` in one repetition of `run`, and does that first if it is missing.
    fn retest_once(
        &mut self,
        repetition: Repetition,
        id: &CheckId,
        run: &RunDigest,
    ) -> Result<Retest, LeftOut> {
        self.repeat(&[repetition], run.events);
        let checks = self.checks.get(&repetition).ok_or(LeftOut)?;
        let status_of = |id: &CheckId| {
            let same = checks.iter().filter(|check| check.id == *id);
            same.map(|check| check.status).max()
        };

        let long_enough = Fact::LongEnough.into();
        let is_cut_short = status_of(&long_enough) == Some(Status::NotTested);
        let is_newly_cut_short =
            is_cut_short && !run.untested.contains(&long_enough) && !self.original.is_fuzzed;
        // `recovers` needs a quiet time, even if the cluster has come to rest.
        let can_time_help = *id == Property::Recovers.into() || is_cut_short;

        Ok(match status_of(id) {
            Some(Status::Held) if is_newly_cut_short => Retest::TooShort,
            Some(Status::Held) => Retest::Gone,
            Some(Status::NotTested) if can_time_help => Retest::TooShort,
            Some(Status::NotTested) => Retest::Untested,
            Some(Status::Allowed | Status::Violated) | None => Retest::Failed,
        })
    }

    /// Tests the check `id` of a `run` under a variant. Also returns the repetition that decided.
    pub(super) fn retest(
        &mut self,
        variant: usize,
        id: &CheckId,
        run: &RunDigest,
    ) -> Result<(Retest, Repetition), LeftOut> {
        let first = self.repetition(variant, run.seed);
        let quiet_time = self.original.spec.quiet_time();
        let (retest, duration) = retest_and_lengthen(first.duration, quiet_time, |duration| {
            self.retest_once(Repetition { duration, ..first }, id, run)
        })?;
        Ok((retest, Repetition { duration, ..first }))
    }

    /// Returns the remedy of a variant, without any evidence yet.
    pub(super) fn remedy(&self, variant: usize) -> Remedy {
        Remedy {
            change: self.variants[variant].change.clone(),
            seeds: Vec::new(),
            unconfirmed_by: None,
            breaks: Vec::new(),
            longer_duration_ns: None,
        }
    }

    /// Adds a `repetition` in which a remedy worked, and the problems that the `original` run did not have.
    pub(super) fn add_evidence(
        &self,
        remedy: &mut Remedy,
        repetition: Repetition,
        original: &RunDigest,
    ) {
        remedy.seeds.push(repetition.seed);
        if repetition.duration > self.original.spec.duration {
            remedy.longer_duration_ns = Some(repetition.duration.as_nanos());
        }

        for check in &self.checks[&repetition] {
            if let Some(name) = self.new_problem(check, original)
                && !remedy.breaks.contains(&name)
            {
                remedy.breaks.push(name);
            }
        }
    }

    /// Names a `check` of a repetition if it shows a problem that the `original` run did not have.
    fn new_problem(&self, check: &Check, original: &RunDigest) -> Option<String> {
        let name = &check.name;
        // A search accepts faults without an effect, and runs that are cut short.
        let has_lost_test = check.lacks_test()
            && !original.untested.contains(&check.id)
            && !self.original.is_fuzzed;

        match check.id {
            _ if original.violates(&check.id) => None,
            CheckId::Harm(metric) => DROPPED_RECORDS
                .contains(&metric)
                .then(|| format!("{name} == 0")),
            CheckId::Fault(_) => has_lost_test.then(|| format!("the fault {name} happens")),
            _ => (check.status == Status::Violated || has_lost_test).then(|| name.clone()),
        }
    }

    /// Tries a variant in each of the failed `runs`. Returns its remedy if the check `id` holds in any of them.
    pub(super) fn try_in(
        &mut self,
        variant: usize,
        id: &CheckId,
        runs: &[&RunDigest],
    ) -> Result<Option<Remedy>, LeftOut> {
        let mut remedy = self.remedy(variant);
        for run in runs {
            match self.retest(variant, id, run)? {
                (Retest::Gone, repetition) => self.add_evidence(&mut remedy, repetition, run),
                _ => remedy.unconfirmed_by = Some(run.seed),
            }
        }
        Ok((!remedy.seeds.is_empty()).then_some(remedy))
    }
}
