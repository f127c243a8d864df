//! Runs the campaigns of a search, and adds them up.
//!
//! A *campaign* is a range of seeds under one profile that share a corpus, and is saved as one part. A search has one
//! cell for each profile. It ends after a number of seeds, or after a *budget* of wall time.
//!
//! The campaigns with the same seeds take *turns*: each runs a few more seeds, and then waits for the others.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use isrlab_protocol::Profile;
use isrlab_protocol::properties::Property;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::{AbstractState, Condition};
use itertools::Itertools;

use super::campaign::{BATCH_SEEDS, CAMPAIGN_SEEDS, Campaign, check, generator};
use crate::execution::fuzz_results::FuzzFindings;
use crate::execution::parts::{Part, SAVE_INTERVAL};
use crate::execution::plan::{RUNS_MAX, Shrinking};
use crate::execution::results::CellTotals;
use crate::search::replaced::{untested_expectations, untested_invariants};
use crate::{
    CheckId, CheckKind, CheckTotal, Control, Fact, Finished, Mode, Observation, Parts, Plan,
    PlanResults, RunError, Stop, options,
};

/// With a budget, a turn adds one seed for this many finished ones. Short turns keep slow runs within the budget.
const TURN_DIVISOR: usize = 16;

/// A plan whose seeds draw random scenarios.
#[derive(Clone, Debug)]
pub struct Fuzzer {
    /// With a budget, its seeds are only an upper limit.
    pub plan: Plan,
    /// The wall time after which no new seed starts, and the classic sequences stop.
    pub budget: Option<Duration>,
}

impl Fuzzer {
    /// Turns a replay into a search. A budget replaces its number of seeds.
    pub fn new(mut plan: Plan, budget: Option<Duration>, shrinking: Shrinking) -> Self {
        plan.mode = Mode::Fuzz(shrinking);
        if budget.is_some() {
            let seeds_left = (u64::MAX - plan.seeds.first).saturating_add(1);
            plan.seeds.count = seeds_left.min((RUNS_MAX / plan.profiles.len()) as u64);
        }
        Fuzzer { plan, budget }
    }

    /// Returns the `isrlab fuzz` that repeats the search.
    pub fn command(&self) -> String {
        let plan = &self.plan;
        let command = plan.command(&[
            options("--seed", [plan.seeds.first]),
            match self.budget.map(|budget| budget.as_millis() as u64) {
                Some(ms) => options("--budget", [SimDuration::from_millis(ms)]),
                None => options("--seeds", [plan.seeds.count]),
            },
            plan.gate_options(),
            if plan.skips_shrinking() {
                " --no-shrink"
            } else {
                ""
            }
            .to_owned(),
        ]);

        if plan.profiles.iter().cloned().eq(Profile::all()) {
            let each = options("--profile", plan.profiles.iter().map(Profile::name));
            return command.replace(&each, " --all-profiles");
        }
        command
    }

    /// Like [`Plan::check`], with a few random scenarios for each profile.
    ///
    /// # Errors
    /// If an option is invalid, or the settings contradict the random ones.
    pub fn check(&self, control: Control<'_>) -> Result<(), RunError> {
        self.plan
            .check_with(control, |cell| check(&self.plan, cell))
    }

    /// Does the missing runs on this machine, until an interrupt or the end of the budget, and adds up all runs.
    ///
    /// The threads share one campaign at a time. The profiles take turns, so that all have the same seeds when a
    /// budget ends.
    ///
    /// # Errors
    /// If a scenario cannot be drawn, or a part cannot be read or saved.
    pub fn run(
        &self,
        parts: &Parts<'_, Campaign>,
    ) -> Result<(PlanResults, FuzzFindings), RunError> {
        let plan = &self.plan;
        let started = Instant::now();
        // The parts are numbered by profile first: all campaigns of cell 0, then those of cell 1, and so on.
        let campaigns_per_cell = parts.count() / plan.cells();

        for index in 0..campaigns_per_cell {
            if parts.control.is_stopped() {
                break;
            }
            let numbers = (0..plan.cells()).map(|cell| cell * campaigns_per_cell + index);
            let mut open: Vec<_> = numbers.map(|number| parts.load(number)).try_collect()?;

            // The first campaigns begin with the classic sequences, which can use up the whole budget.
            if index == 0
                && let Some(budget) = self.budget
            {
                for (cell, part) in open.iter_mut().enumerate() {
                    part.finished.run_classics(
                        plan,
                        cell,
                        parts.control,
                        started.checked_add(budget),
                    )?;
                }
                if !parts.control.is_stopped()
                    && !open.iter().all(|part| part.finished.has_classics)
                {
                    save_all(parts, &open)?;
                    let reason =
                        "the budget ended during the classic faults; use a longer --budget";
                    return self.results_after(Stop::Because(reason.to_owned()), parts);
                }
            }

            // The open campaigns have the same length, so that of cell 0 stands for all.
            let seeds_max = parts.runs(index).len();
            let end = self.take_turns(parts, &mut open, seeds_max, started)?;
            save_all(parts, &open)?;
            if let TurnsEnd::OutOfBudget { seeds } = end {
                // The results are those of a search with this number of seeds.
                let mut plan = plan.clone();
                plan.seeds.count = (index * CAMPAIGN_SEEDS + seeds) as u64;
                return Fuzzer { plan, budget: None }.results(parts);
            }
        }
        self.results(parts)
    }

    /// Advances the `open` campaigns, one of each profile, to `seeds_max` seeds each.
    /// The budget counts from `started`.
    fn take_turns(
        &self,
        parts: &Parts<'_, Campaign>,
        open: &mut [Part<Campaign>],
        seeds_max: usize,
        started: Instant,
    ) -> Result<TurnsEnd, RunError> {
        // The number of seeds that each campaign must reach in this turn.
        let mut seeds = 0;
        let mut next_save = Instant::now() + SAVE_INTERVAL;

        while !parts.control.is_stopped() {
            // A resumed campaign can be ahead of the turn.
            seeds = open
                .iter()
                .map(|part| part.finished.runs)
                .fold(seeds, Ord::max);

            if let Some(behind) = open.iter_mut().find(|part| part.finished.runs < seeds) {
                let first_run = parts.runs(behind.number).start;
                behind
                    .finished
                    .resume(parts, first_run..first_run + seeds, next_save)?;
            } else if seeds == seeds_max {
                break;
            } else if seeds > 0
                && self
                    .budget
                    .is_some_and(|budget| started.elapsed() >= budget)
            {
                return Ok(TurnsEnd::OutOfBudget { seeds });
            } else {
                let turn = match self.budget {
                    Some(_) => (seeds / TURN_DIVISOR).max(self.plan.threads),
                    None => BATCH_SEEDS,
                };
                let left_in_batch = BATCH_SEEDS - seeds % BATCH_SEEDS;
                seeds = seeds_max.min(seeds + turn.min(left_in_batch));
            }

            if Instant::now() >= next_save {
                save_all(parts, open)?;
                next_save = Instant::now() + SAVE_INTERVAL;
            }
        }
        Ok(TurnsEnd::DoneOrInterrupted)
    }

    /// Adds up the finished runs.
    ///
    /// # Errors
    /// If a part cannot be read.
    pub fn results(
        &self,
        parts: &Parts<'_, Campaign>,
    ) -> Result<(PlanResults, FuzzFindings), RunError> {
        self.results_after(Stop::Interrupt, parts)
    }

    /// Like [`Self::results`]. `stop` says why runs are missing.
    fn results_after(
        &self,
        stop: Stop,
        parts: &Parts<'_, Campaign>,
    ) -> Result<(PlanResults, FuzzFindings), RunError> {
        let campaigns = (0..parts.count()).map(|number| {
            let (cell, _) = parts.plan.run(parts.runs(number).start);
            Ok((cell, parts.load(number)?.finished))
        });
        self.add_up(campaigns, stop)
    }

    /// Adds up `campaigns`, which are in order, each with the number of its cell.
    pub(super) fn add_up(
        &self,
        campaigns: impl Iterator<Item = Result<(usize, Campaign), RunError>>,
        stop: Stop,
    ) -> Result<(PlanResults, FuzzFindings), RunError> {
        let plan = &self.plan;
        let mut cells = vec![CellTotals::default(); plan.cells()];
        let mut examples = Vec::new();
        let mut states = BTreeSet::new();
        let mut classics = Vec::new();
        let mut events = 0;
        let mut runs_with_findings = 0;

        for campaign in campaigns {
            let (number, campaign) = campaign?;
            let CellTotals {
                result: cell,
                checks: totals,
            } = &mut cells[number];
            cell.cell = number;
            cell.runs += campaign.runs as u64;
            cell.runs_failed += campaign.runs_failed;
            states.extend(campaign.states().map(AbstractState));
            classics.extend(campaign.classics);
            events += campaign.events;
            runs_with_findings += campaign.runs_with_findings;
            CheckTotal::add_all_to(campaign.checks, totals, |_| false);
            for example in campaign.examples {
                example.add_to(&mut examples);
            }
        }

        let mut results = PlanResults::new(plan, self.command(), stop);
        for mut sums in cells {
            let CellTotals {
                result: cell,
                checks: totals,
            } = &mut sums;
            // Unlike `max_by_key`, this returns the first of equal totals.
            let worst = totals
                .iter()
                .min_by_key(|total| std::cmp::Reverse(total.outcome));
            cell.worst_seed = worst
                .and_then(|total| total.seed)
                .unwrap_or(plan.seeds.first);
            if cell.runs > 0 {
                let gaps = gaps(plan, cell.cell, totals).into_iter();
                let gaps = gaps.map(|gap| CheckTotal::new(gap, &plan.policy()));
                CheckTotal::add_all_to(gaps.collect(), totals, |_| false);
            }
            results.add_cell(sums);
        }

        let never_reached = Condition::ALL
            .iter()
            .filter(|&&condition| !states.iter().any(|state| state.contains(condition)));
        let findings = FuzzFindings {
            runs_with_findings,
            classics,
            events,
            states: states.len(),
            conditions_never_reached: never_reached.map(|condition| condition.name()).collect(),
            examples,
            has_budget_left: self.budget.is_some(),
        };

        let untested = untested_expectations(&results);
        let planned_runs = self.budget.is_none().then(|| plan.runs());
        Ok((results.finish(planned_runs, untested), findings))
    }
}

/// Why the campaigns stopped taking turns.
enum TurnsEnd {
    DoneOrInterrupted,
    /// The budget ended when each campaign had this number of seeds.
    OutOfBudget {
        seeds: usize,
    },
}

fn save_all(parts: &Parts<'_, Campaign>, open: &[Part<Campaign>]) -> Result<(), RunError> {
    open.iter().try_for_each(|part| parts.save(part))
}

/// Observes everything that the runs of a cell should have reached, and did not.
fn gaps(plan: &Plan, cell: usize, totals: &[CheckTotal]) -> Vec<Observation> {
    let tested = || {
        totals
            .iter()
            .map(|total| &total.check)
            .filter(|check| check.is_tested())
    };
    let lacks = |property: Property| !tested().any(|check| check.is(property));

    // Every kind of fault is listed. In the totals, a run in which it had an effect outranks this check.
    let mut gaps: Vec<_> = generator(plan, cell)
        .kinds()
        .iter()
        .map(|kind| Observation::not_tested(CheckId::FaultKind(*kind), "it never had an effect"))
        .collect();
    gaps.extend(untested_invariants(&plan.scenario, plan.profile(cell)));

    if lacks(Property::CommittedIsKept) {
        gaps.push(Observation::not_tested(
            Fact::NothingAcknowledged,
            "the cluster needs a [[producer]] that can write",
        ));
    }
    // The probes of a search are its `CheckId::FaultKind` checks.
    if !tested().any(|check| check.kind == CheckKind::Probe) {
        gaps.push(Observation::not_tested(Fact::NoFaultHadEffect, ""));
    }
    if lacks(Property::Recovers) {
        gaps.push(Observation::not_tested(Fact::RecoveryUntested, ""));
    }
    gaps.extend(plan.gate.untested(totals.iter().map(|total| &*total.check)));
    gaps
}
