//! The runs of `isrlab fuzz`.
//!
//! The seeds of each profile form *campaigns*. A campaign starts with an empty [`Corpus`], so
//! campaigns can run on different machines. Its seeds form *batches*. All runs of a batch see the
//! corpus as it was at the end of the previous batch, so results do not depend on threads.

use std::time::Instant;

use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::history::Cause;
use serde::{Deserialize, Serialize};

use super::{Corpus, Coverage, Generator, Visit};
use crate::panic::{Panic, catch_panic};
use crate::shrink::SeedCount;
use crate::{
    Cell, Check, CheckKind, CheckTotal, Control, Finding, Outcome, Plan, RunError, Status,
    parallel, run,
};

/// The number of seeds between two updates of the corpus.
pub const BATCH_SEEDS: usize = 128;
/// The number of seeds that share a corpus; a multiple of [`BATCH_SEEDS`].
pub const CAMPAIGN_SEEDS: usize = 32_768;
/// The number of scenarios that [`check`] draws for each profile.
const CHECKED_SEEDS: u64 = 16;

/// The name of the check of a run in which isrlab panicked. The cause is the place in the source code.
pub const PANIC: &str = "panic";

pub(super) fn generator(plan: &Plan, cell: usize) -> Generator {
    Generator::new(&plan.scenario, plan.profile(cell)).strict(plan.strict)
}

/// Checks that the settings allow random scenarios under the profile of `cell`.
pub(crate) fn check(plan: &Plan, cell: usize) -> Result<(), RunError> {
    let profile = plan.profile(cell);
    let generator = generator(plan, cell);
    let mut errors =
        (0..CHECKED_SEEDS).filter_map(|seed| generator.scenario(seed, &Corpus::default()).err());
    errors.next().map_or(Ok(()), |error| {
        Err(RunError::refused(format!(
            "random scenarios cannot be drawn under {}, because the settings contradict the random \
             ones or the profile\n  {}",
            profile.name(),
            describe(&error)
        )))
    })
}

/// Omits the position, because the user does not have the text of a random scenario.
fn describe(error: &LoadError) -> String {
    let accepted = error.accepted.as_ref();
    let accepted = accepted.map_or(String::new(), |accepted| format!("; accepted: {accepted}"));
    format!("{}: {}{accepted}", error.key, error.message)
}

/// A run with a finding.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Example {
    /// A run with several findings is an example of each.
    pub finding: Finding,
    /// The name of the profile under which it ran.
    pub profile: String,
    /// The seed of the search. A mutated scenario has another seed for its simulation.
    pub seed: u64,
    /// The scenario as it was drawn, in TOML.
    pub text: String,
    /// The files in which it was saved, the smallest scenario first.
    pub files: Vec<String>,
    /// How often the shrunk scenario fails with other seeds of the simulation.
    pub other_seeds: Option<SeedCount>,
    /// Whether shrinking showed that the expectation or invariant also fails without faults.
    pub fails_without_faults: bool,
}

impl Example {
    /// Keeps the lowest seed of a finding. An unknown cause can hide several, so it keeps three.
    pub(super) fn add_to(self, examples: &mut Vec<Example>) {
        let (finding, mut count) = (self.finding.clone(), 0);
        let count_max = if finding.cause == Cause::Unknown.name() {
            3
        } else {
            1
        };
        let index =
            examples.partition_point(|other| (&other.finding, other.seed) <= (&finding, self.seed));
        examples.insert(index, self);
        examples.retain(|example| {
            count += usize::from(example.finding == finding);
            example.finding != finding || count <= count_max
        });
    }
}

/// The first runs of a campaign, added up. Its size is bounded, because the number of states is.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Campaign {
    pub runs: usize,
    pub(super) runs_failed: u64,
    pub(super) checks: Vec<CheckTotal>,
    pub(super) examples: Vec<Example>,
    /// The saved form of the corpus: the index of each run that improved it, and its visits.
    discoveries: Vec<(usize, Vec<Visit>)>,
    #[serde(skip)]
    corpus: Corpus,
    /// The number of batches that `corpus` includes.
    #[serde(skip)]
    batches: usize,
}

impl Campaign {
    pub(super) fn states(&self) -> impl Iterator<Item = u32> {
        self.discoveries
            .iter()
            .flat_map(|(_, visits)| visits)
            .map(|visit| visit.state)
    }

    /// Continues to the end of the batch, to `runs_max` runs, or to the deadline. `first_run` is the campaign's first run in the plan.
    pub(crate) fn advance(
        &mut self,
        plan: &Plan,
        first_run: usize,
        runs_max: usize,
        control: Control<'_>,
        deadline: Instant,
        simulate: Simulate,
    ) -> Result<(), RunError> {
        let (number, first_seed) = plan.run(first_run);
        let generator = generator(plan, number);
        let draw = |index: usize, corpus: &Corpus| {
            let scenario = generator.scenario(first_seed + index as u64, corpus);
            scenario.map_err(|error| RunError::refused(describe(&error)))
        };
        self.update_corpus(draw)?;
        let count = runs_max.min((self.batches + 1) * BATCH_SEEDS) - self.runs;
        let runs = parallel(plan.threads, count, |offset| {
            if control.is_stopped() || (offset > 0 && Instant::now() >= deadline) {
                return Ok(None);
            }
            let mut drawn = None;
            let result = catch_panic(|| {
                let scenario = drawn.insert(draw(self.runs + offset, &self.corpus)?);
                simulate(self, plan, number, scenario, control)
            });
            let aborted = match result {
                Ok(Ok(run)) => return Ok(run.map(|(checks, visits)| (checks, visits, drawn))),
                Ok(Err(reason)) => Check::new(
                    CheckKind::Premise,
                    "a scenario could not be simulated",
                    Status::NotTested,
                    reason.to_string(),
                ),
                Err(Panic { location, message }) => Check {
                    cause: location,
                    ..Check::new(CheckKind::SelfCheck, PANIC, Status::Violated, message)
                },
            };
            Ok(Some((vec![aborted], Vec::new(), drawn)))
        })?;
        for (checks, visits, scenario) in runs {
            let seed = first_seed + self.runs as u64;
            for (finding, scenario) in Finding::all_in(&checks)
                .into_iter()
                .zip(scenario.iter().cycle())
            {
                let example = Example {
                    finding,
                    profile: plan.profile(number).name().to_owned(),
                    seed,
                    text: scenario.file().to_toml(),
                    files: Vec::new(),
                    other_seeds: None,
                    fails_without_faults: false,
                };
                example.add_to(&mut self.examples);
            }
            self.runs_failed += u64::from(
                checks
                    .iter()
                    .any(|check| check.outcome(plan.strict) >= Outcome::Failed),
            );
            for check in checks {
                CheckTotal::of_run(check, seed, plan.strict).add_to(&mut self.checks);
            }
            self.discoveries
                .extend((!visits.is_empty()).then_some((self.runs, visits)));
            self.runs += 1;
        }
        Ok(())
    }

    /// Adds the discoveries of all complete batches. It draws their scenarios again, so it also restores a saved corpus.
    fn update_corpus(
        &mut self,
        draw: impl Fn(usize, &Corpus) -> Result<Scenario, RunError>,
    ) -> Result<(), RunError> {
        while self.batches < self.runs / BATCH_SEEDS {
            let before = self.corpus.clone();
            for (index, visits) in self
                .discoveries
                .iter_mut()
                .filter(|(index, _)| index / BATCH_SEEDS == self.batches)
            {
                visits.retain(|visit| self.corpus.is_improved_by(visit));
                if !visits.is_empty() {
                    self.corpus
                        .add(draw(*index, &before)?.file().clone(), visits);
                }
            }
            self.batches += 1;
        }
        Ok(())
    }

    /// Returns the checks and the discoveries of one scenario; `None` after an interrupt.
    pub(crate) fn simulate(
        &self,
        plan: &Plan,
        number: usize,
        scenario: &Scenario,
        control: Control<'_>,
    ) -> Result<Option<Simulated>, RunError> {
        let cell = Cell::new(number, scenario.clone(), plan.profile(number))
            .map_err(|error| RunError::refused(describe(&error)))?;
        let mut coverage = Coverage::default();
        let run = run(&cell, scenario.seed(), false, &mut coverage, &mut |_| {
            !control.is_stopped()
        })?;
        Ok(run.map(|run| {
            let mut checks = Vec::new();
            for check in run
                .record
                .checks
                .into_iter()
                .filter_map(|check| for_search(check, plan, scenario))
            {
                if !checks.contains(&check) {
                    checks.push(check);
                }
            }
            (checks, self.corpus.discoveries(&coverage))
        }))
    }
}

type Simulated = (Vec<Check>, Vec<Visit>);
/// [`Campaign::simulate`], or its replacement in a test.
type Simulate =
    fn(&Campaign, &Plan, usize, &Scenario, Control<'_>) -> Result<Option<Simulated>, RunError>;

/// Adapts the check of a random scenario to the plan. Random faults do harm, and some have no effect.
fn for_search(mut check: Check, plan: &Plan, drawn: &Scenario) -> Option<Check> {
    match check.kind {
        CheckKind::Harm | CheckKind::Start => return None,
        CheckKind::Fault => {
            let fault = drawn
                .file()
                .faults
                .iter()
                .find(|fault| fault.name == check.name)?;
            (check.kind, check.name) = (CheckKind::Probe, fault.kind.name());
        }
        CheckKind::Expectation => {
            let written = plan
                .scenario
                .expectations()
                .iter()
                .find(|it| it.that() == check.name);
            check.place = written.map_or(String::new(), |it| plan.scenario.location_of(it));
        }
        _ => {}
    }
    if Finding::of(&check)
        .is_some_and(|finding| plan.allowed_names().any(|name| finding.is_named(name)))
    {
        check.status = Status::Allowed;
    }
    Some(check)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use isrlab_sim::properties::Property;

    use super::*;
    use crate::folder::FolderKind;
    use crate::{Results, Seeds};

    const TEXT: &str = "title = 't'\nduration = '20s'\nbrokers = 3\ncompare = ['kafka-4.4']
topic = [{ name = 't', replicas = [1, 2, 3] }]
producer = [{ name = 'p', rate = '1/s' }]
fuzz.kinds = ['crash', 'pause']";

    fn search(simulate: Simulate) -> Results {
        let plan = Plan {
            kind: FolderKind::Fuzz,
            seeds: Seeds { first: 5, count: 5 },
            threads: 2,
            strict: true,
            ..Plan::replay(Scenario::parse(TEXT, "t").unwrap(), "t")
        };
        let control = Control {
            stop: &false.into(),
            progress: &|_| {},
        };
        let (mut campaign, deadline) = (
            Campaign::default(),
            Instant::now() + Duration::from_secs(600),
        );
        campaign
            .advance(&plan, 0, 5, control, deadline, simulate)
            .unwrap();
        crate::fuzz::results(&plan, [Ok((0, campaign))].into_iter()).unwrap()
    }

    fn has(results: &Results, name: &str) -> bool {
        results.checks.iter().any(|it| it.check.name == name)
    }

    #[test]
    fn a_panic_and_an_overload_do_not_end_the_search() {
        let results = search(
            |campaign, plan, cell, scenario, control| match scenario.seed() {
                6 | 8 => panic!("as planned"),
                7 => Err(RunError::refused("too many messages")),
                _ => campaign.simulate(plan, cell, scenario, control),
            },
        );
        assert_eq!(
            (results.runs_finished, results.outcome()),
            (5, Outcome::Bug)
        );
        assert!(has(&results, "a scenario could not be simulated"));
        let example = &results.search.unwrap().examples[0];
        assert_eq!(
            (example.finding.property.as_str(), example.seed),
            (PANIC, 6)
        );
    }

    #[test]
    fn a_search_says_if_no_run_tested_recovery() {
        let gap = "no run tested recovery";
        assert!(!has(&search(Campaign::simulate), gap));
        let results = search(|campaign, plan, cell, scenario, control| {
            let (mut checks, visits) = campaign.simulate(plan, cell, scenario, control)?.unwrap();
            checks.retain(|check| check.name != Property::Recovers.name());
            Ok(Some((checks, visits)))
        });
        assert!(has(&results, gap));
        assert_eq!(results.outcome(), Outcome::Incomplete);
    }
}
