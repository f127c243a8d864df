//! `sweep --find`: the value of a key at which half of the seeds meet a condition.
//!
//! Each profile and each combination of the varied keys has a search of its own. A round has one batch of each search
//! that is not finished. Every run of a search has a new seed, so that its outcomes are independent.
//!
//! - `posterior` has the statistical model.
//! - `locate` chooses the values, and decides when the answer is known.
//! - `passing` then looks for a value that passes, if the condition is that a run fails.

mod locate;
mod passing;
mod posterior;

use std::collections::BTreeMap;

use itertools::Itertools;
use locate::{Locator, Step};
pub use passing::PASSING_SEEDS;
use passing::Walk;

pub use crate::execution::thresholds::{Answer, Direction, Tally, Threshold};
use crate::{
    Budget, Check, CheckTotal, Excuse, Fact, Find, Observation, Observed, Outcome, Plan,
    PlanResults, Records, Rounds, RunError, RunRecord, Seeds, Strategy,
};

/// The progress assumes that a search takes this many runs, or else [`LATER_RUNS_MIN`] more.
const USUAL_RUNS: usize = 100;
const LATER_RUNS_MIN: usize = 16;

enum Stage<'a> {
    Locating(Locator<'a>),
    Walking(Walk<'a>),
    Done,
}

/// One search in progress.
struct Search<'a> {
    result: Threshold,
    stage: Stage<'a>,
    next_seed: u64,
}

impl<'a> Search<'a> {
    /// Returns the value of each run in the next batch; none at the end.
    fn next_batch(&mut self, find: &Find, positions: &'a [f64]) -> Vec<usize> {
        if let Stage::Locating(locator) = &mut self.stage {
            let answer = match locator.next_step() {
                Step::Run(values) => return values,
                // The share of the seeds is unknown, and not 0, if the runs cannot decide the condition.
                Step::Done(Answer::Never) if self.result.is_mostly_undecided() => Answer::Unclear,
                Step::Done(answer) => answer,
            };
            self.result.answer = Some(answer);
            if answer == Answer::Several {
                self.result.changes = locator.changes();
            }
            let walk = Walk::start(answer, &self.result.tried, positions);
            self.stage = match walk.filter(|_| find.condition.is_none()) {
                Some(walk) => Stage::Walking(walk),
                None => Stage::Done,
            };
        }

        if let Stage::Walking(walk) = &mut self.stage {
            let batch = walk.next_batch();
            if !batch.is_empty() {
                return batch;
            }
            let seeds = || Seeds {
                first: self.next_seed - PASSING_SEEDS,
                count: PASSING_SEEDS,
            };
            self.result.passing = walk.value().map(|value| (value, seeds()));
            self.stage = Stage::Done;
        }
        Vec::new()
    }

    /// Adds the runs of a batch.
    fn add(&mut self, trials: &[Trial]) {
        let mut batch: BTreeMap<usize, Tally> = BTreeMap::new();
        for &Trial { value, is_met, .. } in trials {
            for tallies in [&mut batch, &mut self.result.tried] {
                let tally = tallies.entry(value).or_default();
                tally.runs += 1;
                tally.met += u32::from(is_met == Some(true));
            }
            self.result.undecided += u32::from(is_met.is_none());
        }

        match &mut self.stage {
            Stage::Locating(locator) => {
                locator.cost += trials.iter().map(|trial| trial.cost).sum::<u64>();
                for (value, tally) in batch {
                    locator.add(value, tally);
                }
            }
            Stage::Walking(walk) => {
                let has_passed = trials.iter().all(|trial| trial.is_met == Some(false));
                let is_tested = trials.iter().any(|trial| !trial.has_missed_fault);
                walk.add(has_passed && is_tested);
            }
            Stage::Done => {}
        }
    }
}

/// What one run adds to its search.
struct Trial {
    /// The index of its value of the searched key.
    value: usize,
    /// Whether it met the condition; `None` if the run does not show that.
    is_met: Option<bool>,
    /// Whether its seed missed a fault that a test needs. As in a sweep, another seed can make up for that.
    has_missed_fault: bool,
    cost: u64,
}

impl Trial {
    /// `gap` is the lowest outcome of a check that would make a replay incomplete.
    fn of(record: &RunRecord, value: usize, find: &Find, gap: Outcome) -> Self {
        let checks = &record.checks;
        let gaps = || checks.iter().filter(|check| check.outcome() >= gap);
        let is_sought = |check: &Check| check.excuse == Some(Excuse::Sought);
        let is_met = if find.condition.is_some() {
            record.meets_condition
        } else if checks.iter().any(is_sought) {
            Some(true)
        } else {
            gaps()
                .all(|check| check.was_missed_by_seed())
                .then_some(false)
        };
        Trial {
            value,
            is_met,
            cost: record.cost,
            has_missed_fault: gaps().any(|check| check.was_missed_by_seed()),
        }
    }
}

/// The strategy of a plan that [has a key to find](Plan::with_find). It finds a result for each search, in the order
/// of their cells.
#[derive(Default)]
pub struct FindThresholds(Vec<Threshold>);

impl Strategy for FindThresholds {
    type Findings = Vec<Threshold>;

    fn run(&mut self, rounds: &mut Rounds<'_>) -> Result<(), RunError> {
        self.0 = search(rounds.plan(), rounds)?;
        Ok(())
    }

    fn add_up(
        self,
        plan: &Plan,
        records: Records<'_>,
    ) -> Result<(PlanResults, Vec<Threshold>), RunError> {
        let mut results = PlanResults::of(plan, records)?;
        let policy = plan.policy();
        for threshold in &self.0 {
            let mut settings = plan.settings(threshold.cell);
            let searched = plan.axes.last().map(|axis| format!("{}=", axis.key()));
            settings.retain(|setting| !searched.iter().any(|key| setting.starts_with(key)));

            for observation in observations(plan, threshold, results.is_complete()) {
                results.checks.push(CheckTotal {
                    profile: plan.profile(threshold.cell).name().to_owned(),
                    settings: settings.join(", "),
                    ..CheckTotal::new(observation, &policy)
                });
            }
        }
        Ok((results, self.0))
    }

    /// Explains nothing, because the search provokes its failures.
    fn explain(
        _: &mut PlanResults,
        _: &Vec<Threshold>,
        _: &mut Budget<'_>,
    ) -> Result<(), RunError> {
        Ok(())
    }
}

fn search(plan: &Plan, rounds: &mut Rounds<'_>) -> Result<Vec<Threshold>, RunError> {
    let find = plan.find().expect("the plan has a key to find");
    let range = &find.range;
    let positions = range.numbers().map(|number| range.position(number));
    let positions = positions.collect_vec();

    let cells = plan.first_cells().filter(|&cell| plan.source(cell) == cell);
    let searches = cells.map(|cell| Search {
        result: Threshold {
            cell,
            ..Threshold::default()
        },
        stage: Stage::Locating(Locator::new(&positions)),
        next_seed: plan.seeds.first,
    });
    let mut searches = searches.collect_vec();

    // A search only skips what would make a test incomplete.
    let gap = if plan.strictness().is_test() {
        Outcome::Skipped
    } else {
        Outcome::Incomplete
    };

    loop {
        // The search and the value of each run, by its cell and seed.
        let mut runs = BTreeMap::new();
        let mut later_runs = 0;
        for (index, search) in searches.iter_mut().enumerate() {
            let batch = search.next_batch(find, &positions);
            if !batch.is_empty() {
                let so_far = search.result.runs() as usize + batch.len();
                later_runs += USUAL_RUNS.saturating_sub(so_far).max(LATER_RUNS_MIN);
            }
            for value in batch {
                let cell = plan.source(plan.cell_with_value(search.result.cell, value));
                runs.insert((cell, search.next_seed), (index, value));
                search.next_seed += 1;
            }
        }

        let mut trials: BTreeMap<usize, Vec<_>> = BTreeMap::new();
        let read = |record: RunRecord| {
            let (index, value) = runs[&(record.cell, record.seed)];
            let trial = Trial::of(&record, value, find, gap);
            trials.entry(index).or_default().push(trial);
        };
        if runs.is_empty() || !rounds.run(runs.keys().copied(), later_runs, read)? {
            return Ok(searches.into_iter().map(|search| search.result).collect());
        }
        for (index, trials) in trials {
            searches[index].add(&trials);
        }
    }
}

/// Observes whether a search has an answer, and what limits it.
fn observations(plan: &Plan, threshold: &Threshold, is_complete: bool) -> Vec<Observation> {
    let (Some(find), Some(answer)) = (plan.find(), threshold.answer) else {
        return Vec::new();
    };
    let axis = &find.range.axis;
    let text = |value: usize| axis.values()[value].text();
    let answered =
        |evidence: String| Observation::new(Fact::ThresholdKnown, Observed::Held, evidence);
    let unanswered = |fact, evidence: &str, advice: &str| Observation {
        advice: advice.to_owned(),
        ..Observation::not_tested(fact, evidence)
    };

    let runs = threshold.runs();
    let mut seen = vec![match answer {
        Answer::Found {
            value, low, high, ..
        } => answered(format!(
            "{}={} ({} to {})",
            axis.key(),
            text(value),
            text(low),
            text(high)
        )),
        Answer::Never => {
            answered("fewer than half of the seeds meet the condition at every value".into())
        }
        Answer::Always => {
            answered("more than half of the seeds meet the condition at every value".into())
        }
        Answer::Several => unanswered(
            Fact::SeveralThresholds,
            "the share of the seeds that meet the condition crosses one half more than once",
            "a range around each change; the report shows the runs",
        ),
        Answer::Unclear if threshold.is_mostly_undecided() => unanswered(
            Fact::ThresholdUnclear,
            "most runs could not decide the condition",
            "a longer --duration, or a condition on metrics that these runs have",
        ),
        Answer::Unclear => unanswered(
            Fact::ThresholdUnclear,
            "about half of the seeds meet the condition at an end of the range, or in a stretch within it",
            "a wider range, or a range around that stretch; the report shows the runs",
        ),
    }];

    if threshold.undecided > 0 {
        let evidence = format!("{} of {runs} runs", threshold.undecided);
        seen.push(Observation::new(
            Fact::ConditionUndecided,
            Observed::Noted,
            evidence,
        ));
    }
    let needs_passing = find.condition.is_none() && matches!(answer, Answer::Found { .. });
    if needs_passing && is_complete && threshold.passing.is_none() {
        seen.push(Observation::new(Fact::NoValuePasses, Observed::Noted, ""));
    }
    seen
}
