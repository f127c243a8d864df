//! The runs of `isrlab fuzz`.
//!
//! The seeds of each profile form *campaigns*. A campaign starts with an empty [`Corpus`], so
//! campaigns can run on different machines. Its seeds form *batches*. All runs of a batch see the
//! corpus as it was at the end of the previous batch, so results do not depend on threads.
//!
//! Most seeds of a user's cluster run [thin](super::thin), and at full load only if that could change the result.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Instant;

use isrlab_scenarios::file::Fuzz;
use isrlab_scenarios::{LoadError, Scenario};
use isrlab_sim::event::Cause;
use isrlab_sim::properties::Property;
use serde::{Deserialize, Serialize};

use super::thin::thin;
use super::{Corpus, Coverage, Generator, Visit};
use crate::panic::{Panic, catch_panic};
use crate::shrink::SeedCount;
use crate::{
    Cell, Check, CheckKind, CheckTotal, Control, Finding, Finished, Outcome, Parts, Plan, RunError,
    Sampling, Status, parallel, run,
};

/// The number of seeds between two updates of the corpus.
pub const BATCH_SEEDS: usize = 128;
/// The number of seeds that share a corpus; a multiple of [`BATCH_SEEDS`].
pub const CAMPAIGN_SEEDS: usize = 32_768;
/// The number of scenarios that [`check`] draws for each profile.
const CHECKED_SEEDS: u64 = 16;
/// One in this many seeds always runs at full load, beginning with the first.
const AS_WRITTEN_ONE_IN: usize = 32;

/// The name of the check that counts the runs with the user's own load. Its evidence says why they cannot be thin.
pub const AS_WRITTEN: &str = "runs at full load";
/// The name of the check that counts the seeds that only ran thin.
pub(super) const THIN: &str = "thin runs";
/// The name of the checks that count the thin runs with a finding, confirmed or not. The cause is the finding.
pub const THIN_FINDING: &str = "thin runs with a finding";
/// The evidence of such a check, unless the finding is allowed.
pub(super) const FAILS: &str = "it fails the search if it is confirmed";
/// The name of the check that counts the thin runs that ended in an error. Its evidence is the first error.
pub const THIN_REFUSED: &str = "thin runs that could not be simulated";
/// The name of the check that counts the runs that were cut short. `recovers` judges them.
pub const CUT_SHORT: &str = "runs that were cut short";
/// The name of the check of a run that ended in an error.
const REFUSED: &str = "a scenario could not be simulated";
/// Begins the evidence of a bug of isrlab that only a thin run had.
const IN_THIN_RUN: &str = "in a thin run: ";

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
    /// What happens in the first of `files`, with one paragraph for each step. Empty until it is saved.
    pub story: Vec<String>,
    /// How often the shrunk scenario fails with other seeds of the simulation.
    pub other_seeds: Option<SeedCount>,
    /// Whether shrinking showed that the expectation or invariant also fails without faults.
    pub fails_without_faults: bool,
}

/// Returns the number of examples to keep. An unknown cause can hide several bugs.
fn examples_max(cause: &str) -> u64 {
    if cause == Cause::Unknown.name() { 3 } else { 1 }
}

impl Example {
    /// Keeps the lowest seeds of a finding.
    pub(super) fn add_to(self, examples: &mut Vec<Example>) {
        let (finding, mut count) = (self.finding.clone(), 0);
        let index =
            examples.partition_point(|other| (&other.finding, other.seed) <= (&finding, self.seed));
        examples.insert(index, self);
        examples.retain(|example| {
            count += u64::from(example.finding == finding);
            example.finding != finding || count <= examples_max(&finding.cause)
        });
    }
}

/// The result of one simulation of a seed.
#[derive(Default)]
struct Attempt {
    checks: Vec<Check>,
    visits: Vec<Visit>,
    /// The full scenario; `None` if it could not be drawn.
    scenario: Option<Scenario>,
    is_thin: bool,
    /// Bugs of isrlab that only the thin run had. They get no example, because no file describes that run.
    thin_bugs: Vec<Check>,
}

impl Attempt {
    /// An error or a panic becomes a check. Returns `None` after an interrupt.
    fn new(
        draw: impl Fn() -> Result<Cell, LoadError>,
        simulate: impl Fn(&Cell) -> Result<Option<Simulated>, RunError>,
        limits: &Fuzz,
        wants_thin: bool,
    ) -> Option<Self> {
        let mut attempt = Attempt::default();
        let result = catch_panic(|| {
            let mut cell = draw().map_err(|error| RunError::refused(describe(&error)))?;
            attempt.scenario = Some(cell.scenario.clone());
            let mut indexes = Vec::new();
            match (limits.random_cluster != Some(true)).then(|| thin(&cell, limits)) {
                Some(Ok(thin)) if wants_thin => {
                    (cell, indexes) = thin;
                    attempt.is_thin = true;
                }
                Some(thin) => attempt
                    .checks
                    .push(counter(AS_WRITTEN, &thin.err().unwrap_or_default())),
                None => {}
            }
            let mut run = simulate(&cell)?;
            for visit in run.iter_mut().flat_map(|(_, visits)| visits) {
                visit.partition = *indexes.get(visit.partition).unwrap_or(&visit.partition);
            }
            Ok::<_, RunError>(run)
        });
        match result {
            Ok(Ok(run)) => {
                let (checks, visits) = run?;
                attempt.checks.extend(checks);
                attempt.visits = visits;
            }
            Ok(Err(reason)) => attempt.checks.push(Check::not_tested(
                CheckKind::Premise,
                REFUSED,
                reason.to_string(),
            )),
            Err(Panic { location, message }) => attempt.checks.push(Check {
                cause: location,
                ..Check::new(CheckKind::SelfCheck, PANIC, Status::Violated, message)
            }),
        }
        Some(attempt)
    }
}

/// Returns a check that only counts runs.
fn counter(name: &str, evidence: &str) -> Check {
    Check::new(CheckKind::Premise, name, Status::Held, evidence)
}

/// Whether a check only counts the runs of a search, and so tests nothing.
pub fn is_counter(check: &Check) -> bool {
    check.kind == CheckKind::Premise
        && [AS_WRITTEN, CUT_SHORT, THIN, THIN_FINDING, THIN_REFUSED].contains(&check.name.as_str())
}

/// The first runs of a campaign, added up. Its size is bounded, because the number of states is.
#[derive(Default, Serialize, Deserialize)]
pub struct Campaign {
    pub(super) runs: usize,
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

impl Finished for Campaign {
    fn sizes(plan: &Plan) -> (usize, usize) {
        (CAMPAIGN_SEEDS, plan.seeds.count as usize)
    }

    fn count(&self) -> usize {
        self.runs
    }

    fn resume(
        &mut self,
        parts: &Parts<'_, Self>,
        runs: Range<usize>,
        deadline: Instant,
    ) -> Result<(), RunError> {
        while self.runs < runs.len() && parts.may_start(deadline) {
            let before = self.runs;
            self.advance(parts.plan, &runs, parts.control, deadline, Self::simulate)?;
            parts.report(self.runs - before, 0);
        }
        Ok(())
    }
}

impl Campaign {
    pub(super) fn states(&self) -> impl Iterator<Item = u32> {
        self.discoveries
            .iter()
            .flat_map(|(_, visits)| visits)
            .map(|visit| visit.state)
    }

    /// Continues to the end of the batch, to the end of `runs`, or to the deadline. `runs` starts with the campaign.
    fn advance(
        &mut self,
        plan: &Plan,
        runs: &Range<usize>,
        control: Control<'_>,
        deadline: Instant,
        simulate: Simulate,
    ) -> Result<(), RunError> {
        let (number, first_seed) = plan.run(runs.start);
        let generator = generator(plan, number);
        self.update_corpus(&generator, first_seed)
            .map_err(|error| RunError::refused(describe(&error)))?;
        let limits = plan.scenario.file().fuzz.clone().unwrap_or_default();
        let attempt = |campaign: &Self, index: usize, wants_thin: bool| {
            let draw = || {
                let scenario = generator.scenario(first_seed + index as u64, &campaign.corpus)?;
                Cell::new(number, scenario, plan.profile(number))
            };
            let simulate = |cell: &Cell| simulate(campaign, plan, cell, control);
            Attempt::new(draw, simulate, &limits, wants_thin)
        };
        let count = runs.len().min((self.batches + 1) * BATCH_SEEDS) - self.runs;
        let runs = parallel(plan.threads, count, |offset| {
            if control.is_stopped() || (offset > 0 && Instant::now() >= deadline) {
                return Ok(None);
            }
            let index = self.runs + offset;
            let wants_thin = !index.is_multiple_of(AS_WRITTEN_ONE_IN);
            Ok(attempt(self, index, wants_thin))
        })?;
        let mut runs = runs.into_iter();
        let mut repeats = BTreeMap::new();
        while let Some(mut run) = runs.next() {
            let needs_repeat = self.needs_repeat(&run);
            if needs_repeat && !repeats.contains_key(&self.runs) {
                // The other threads work ahead. Their results count only if they are still needed in their turn.
                let rest = (self.runs..).zip([&run].into_iter().chain(runs.as_slice()));
                let needed = rest.filter(|(_, run)| self.needs_repeat(run));
                let next = Vec::from_iter(needed.map(|it| it.0).take(plan.threads.max(1)));
                let done = parallel(plan.threads, next.len(), |it| {
                    Ok(attempt(self, next[it], false))
                })?;
                repeats.extend(next.into_iter().zip(done));
            }
            let repeat = repeats.remove(&self.runs).filter(|_| needs_repeat);
            if needs_repeat && repeat.is_none() {
                // The repetition was interrupted.
                break;
            }
            if run.is_thin {
                self.replace_thin_checks(&mut run, repeat, plan.strict);
            }
            self.add(run, plan, number, first_seed + self.runs as u64);
        }
        Ok(())
    }

    /// Gives a thin run the checks of its `repeat` at full load, if it has one, and counts its own results.
    fn replace_thin_checks(&self, run: &mut Attempt, repeat: Option<Attempt>, strict: bool) {
        let thin = std::mem::take(&mut run.checks);
        let mut failures = thin.clone();
        failures.retain(|check| check.outcome(strict) >= Outcome::Failed);
        let findings = Finding::all_in(&thin);
        let failing = Finding::all_in(&failures);
        if let Some(repeat) = repeat {
            run.checks = repeat.checks;
            if let Some(refusal) = thin.iter().find(|it| it.name == REFUSED) {
                run.checks.push(counter(THIN_REFUSED, &refusal.evidence));
            }
            // A bug of isrlab needs no confirmation.
            for mut check in failures {
                if check.kind == CheckKind::SelfCheck
                    && run.checks.iter().all(|it| it.key() != check.key())
                {
                    check.evidence.insert_str(0, IN_THIN_RUN);
                    run.thin_bugs.push(check);
                }
            }
        } else {
            run.checks = Vec::from_iter(thin.into_iter().filter_map(|it| self.of_thin_run(it)));
            run.checks.push(counter(THIN, ""));
        }
        for finding in findings {
            let evidence = if failing.contains(&finding) {
                FAILS
            } else {
                ""
            };
            run.checks.push(Check {
                cause: finding.to_string(),
                ..counter(THIN_FINDING, evidence)
            });
        }
    }

    /// Returns what remains of a check of a seed that only ran thin.
    fn of_thin_run(&self, check: Check) -> Option<Check> {
        match check.kind {
            CheckKind::Probe => Some(check),
            CheckKind::Guarantee if self.checks.iter().all(|it| it.check.name != check.name) => {
                let reason = "no run at full load reached it";
                Some(Check::not_tested(check.kind, check.name, reason))
            }
            _ => None,
        }
    }

    /// Whether a thin run shows something that can change the result, and that no run at full load has shown.
    fn needs_repeat(&self, run: &Attempt) -> bool {
        let is_new = |check: &Check| {
            let must_be_tested = check.kind.is_users()
                || check.is_required()
                || [Property::Recovers, Property::AcknowledgedIsKept]
                    .map(Property::name)
                    .contains(&&*check.name);
            let known = self.checks.iter().find(|it| it.check.key() == check.key());
            let known = known.filter(|it| !it.check.evidence.starts_with(IN_THIN_RUN));
            match check.status {
                // It could not be simulated.
                Status::NotTested if !check.is_required_but_false() => {
                    check.kind == CheckKind::Premise
                }
                Status::Held if !must_be_tested => false,
                _ => known.is_none_or(|it| {
                    (it.check.rank(), it.runs) < (check.rank(), examples_max(&check.cause))
                }),
            }
        };
        run.is_thin && run.checks.iter().any(is_new)
    }

    /// Counts the next run.
    fn add(&mut self, mut run: Attempt, plan: &Plan, cell: usize, seed: u64) {
        let findings = Finding::all_in(&run.checks).into_iter();
        for (finding, scenario) in findings.zip(run.scenario.iter().cycle()) {
            let example = Example {
                finding,
                profile: plan.profile(cell).name().to_owned(),
                seed,
                text: String::new(),
                files: Vec::new(),
                story: Vec::new(),
                other_seeds: None,
                fails_without_faults: false,
            };
            example.add_to(&mut self.examples);
            // Few examples are kept, and only those need a text.
            for kept in self.examples.iter_mut().filter(|it| it.text.is_empty()) {
                kept.text = scenario.source_text().to_owned();
            }
        }
        run.checks.append(&mut run.thin_bugs);
        let fails = |check: &Check| check.outcome(plan.strict) >= Outcome::Failed;
        self.runs_failed += u64::from(run.checks.iter().any(fails));
        for check in run.checks {
            CheckTotal::of_run(check, seed, plan.strict).add_to(&mut self.checks);
        }
        if !run.visits.is_empty() {
            self.discoveries.push((self.runs, run.visits));
        }
        self.runs += 1;
    }

    /// Adds the discoveries of all complete batches. It draws their scenarios again, so it also restores a saved corpus.
    fn update_corpus(&mut self, generator: &Generator, first_seed: u64) -> Result<(), LoadError> {
        while self.batches < self.runs / BATCH_SEEDS {
            let before = self.corpus.clone();
            for (index, visits) in self
                .discoveries
                .iter_mut()
                .filter(|(index, _)| index / BATCH_SEEDS == self.batches)
            {
                visits.retain(|visit| self.corpus.is_improved_by(visit));
                if !visits.is_empty() {
                    let file = generator.file(first_seed + *index as u64, &before)?;
                    self.corpus.add(file, visits);
                }
            }
            self.batches += 1;
        }
        Ok(())
    }

    /// Returns the checks and the discoveries of one scenario; `None` after an interrupt.
    fn simulate(
        &self,
        plan: &Plan,
        cell: &Cell,
        control: Control<'_>,
    ) -> Result<Option<Simulated>, RunError> {
        let scenario = &cell.scenario;
        let mut coverage = Coverage::default();
        let run = run(
            cell,
            scenario.seed(),
            Sampling::ForChecks,
            &mut coverage,
            &mut |_| !control.is_stopped(),
        )?;
        Ok(run.map(|run| {
            let mut checks = Vec::new();
            let gate = plan.gate.with_scenario(&plan.scenario);
            for mut check in run
                .record
                .checks
                .into_iter()
                .filter_map(|check| for_search(check, plan, scenario))
            {
                gate.apply(&mut check);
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
type Simulate = fn(&Campaign, &Plan, &Cell, Control<'_>) -> Result<Option<Simulated>, RunError>;

/// Adapts the check of a random scenario to the plan. Random faults do harm, and some have no effect.
fn for_search(mut check: Check, plan: &Plan, drawn: &Scenario) -> Option<Check> {
    match check.kind {
        CheckKind::Harm | CheckKind::Start => return None,
        CheckKind::Settling => {
            return (check.status != Status::Held).then(|| counter(CUT_SHORT, ""));
        }
        CheckKind::Fault => {
            let fault = drawn
                .file()
                .faults
                .iter()
                .find(|fault| fault.name == check.name)?;
            check.kind = CheckKind::Probe;
            check.name = fault.kind.name();
        }
        CheckKind::Expectation => {
            let written = plan
                .scenario
                .expectations()
                .iter()
                .find(|it| it.sentence() == check.name);
            check.place = written.map_or(String::new(), |it| plan.scenario.location_of(it));
        }
        _ => {}
    }
    Some(check)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use isrlab_sim::properties::Property;

    use super::*;
    use crate::fuzz::Fuzzer;
    use crate::{Results, Seeds};

    const TEXT: &str = "title = 't'\nduration = '20s'\nbrokers = 3\ncompare = ['kafka-4.4']
topic = [{ name = 't', replicas = [1, 2, 3] }]
producer = [{ name = 'p', rate = '1/s' }]
fuzz.kinds = ['crash', 'pause']";

    fn search(simulate: Simulate) -> Results {
        search_in(TEXT, simulate)
    }

    fn search_in(text: &str, simulate: Simulate) -> Results {
        let plan = Plan {
            seeds: Seeds { first: 5, count: 5 },
            threads: 2,
            strict: true,
            ..Plan::replay(Scenario::parse(text, "t").unwrap(), "t")
        };
        let control = Control::default();
        let mut campaign = Campaign::default();
        let deadline = Instant::now() + Duration::from_secs(600);
        campaign
            .advance(&plan, &(0..5), control, deadline, simulate)
            .unwrap();
        let fuzzer = Fuzzer::new(plan, None, true);
        fuzzer.add_up([Ok((0, campaign))].into_iter()).unwrap()
    }

    fn has(results: &Results, name: &str) -> bool {
        results.checks.iter().any(|it| it.check.name == name)
    }

    #[test]
    fn a_panic_and_an_overload_do_not_end_the_search() {
        let results = search(|campaign, plan, cell, control| match cell.scenario.seed() {
            6 | 8 => panic!("as planned"),
            7 => Err(RunError::refused("too many messages")),
            _ => campaign.simulate(plan, cell, control),
        });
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
    fn only_runs_as_written_decide() {
        // Seed 5 runs at full load, and 6 to 9 begin thin.
        let results = search_in(&TEXT.replace("1/s", "50/s"), |_, _, cell, _| {
            let is_thin = cell.spec.producers[0].arrivals.rate() < 50.0;
            let name = match (cell.scenario.seed(), is_thin) {
                (5, false) => "full load",
                (6, true) => "thin load",
                (7.., _) => "any load",
                _ => return Ok(Some(Default::default())),
            };
            let check = Check::new(CheckKind::Invariant, name, Status::Violated, "");
            Ok(Some((vec![check], Vec::new())))
        });
        assert!(!has(&results, "thin load"));
        assert_eq!(results.cells[0].runs_failed, 2);
        let search = results.search.unwrap();
        assert_eq!((search.runs_as_written, search.runs_thin), (3, 2));
        let examples = search
            .examples
            .iter()
            .map(|it| (&*it.finding.property, it.seed));
        assert_eq!(
            Vec::from_iter(examples),
            [("any load", 7), ("full load", 5)]
        );
    }

    #[test]
    fn a_failure_of_thin_runs_alone_is_no_pass() {
        fn is_thin(cell: &Cell) -> bool {
            cell.spec.producers[0].arrivals.rate() < 50.0
        }
        let search = |simulate| search_in(&TEXT.replace("1/s", "50/s"), simulate);
        let violates: Simulate = |campaign, plan, cell, control| {
            let (mut checks, visits) = campaign.simulate(plan, cell, control)?.unwrap();
            let check = Check::new(CheckKind::Invariant, "i", Status::Violated, "");
            checks.extend(is_thin(cell).then_some(check));
            Ok(Some((checks, visits)))
        };
        let panics: Simulate = |campaign, plan, cell, control| {
            assert!(!is_thin(cell), "as planned");
            campaign.simulate(plan, cell, control)
        };
        let without_strict = |results: Results| {
            results
                .checks
                .iter()
                .map(|it| it.check.outcome(false))
                .max()
        };
        assert_eq!(without_strict(search(violates)), Some(Outcome::Incomplete));
        assert!(search(Campaign::simulate).outcome() < Outcome::Incomplete);
        let results = search(panics);
        assert_eq!(results.outcome(), Outcome::Bug);
        assert_eq!(results.cells[0].runs_failed, 4);
    }

    #[test]
    fn a_thin_run_that_cannot_be_simulated_is_reported() {
        let results = search_in(&TEXT.replace("1/s", "50/s"), |_, _, cell, _| {
            if cell.spec.producers[0].arrivals.rate() < 50.0 {
                return Err(RunError::refused("as planned"));
            }
            Ok(Some(Default::default()))
        });
        let total = results
            .checks
            .iter()
            .find(|it| it.check.name == THIN_REFUSED)
            .unwrap();
        assert_eq!((total.runs, &*total.check.evidence), (4, "as planned"));
        assert!(!has(&results, REFUSED));
        assert_eq!(results.search.unwrap().runs_as_written, 5);
    }

    #[test]
    fn a_guarantee_of_thin_runs_alone_is_listed_as_not_tested() {
        let results = search_in(&TEXT.replace("1/s", "50/s"), |_, _, cell, _| {
            let check = Check::new(CheckKind::Guarantee, "g", Status::Held, "");
            let checks = (cell.scenario.seed() == 6).then_some(check);
            Ok(Some((Vec::from_iter(checks), Vec::new())))
        });
        let total = results.checks.iter().find(|it| it.check.name == "g");
        assert_eq!(total.unwrap().check.status, Status::NotTested);
    }

    #[test]
    fn a_search_says_if_no_run_tested_recovery() {
        let gap = "no run tested recovery";
        assert!(!has(&search(Campaign::simulate), gap));
        let results = search(|campaign, plan, cell, control| {
            let (mut checks, visits) = campaign.simulate(plan, cell, control)?.unwrap();
            checks.retain(|check| check.name != Property::Recovers.name());
            Ok(Some((checks, visits)))
        });
        assert!(has(&results, gap));
        assert_eq!(results.outcome(), Outcome::Incomplete);
    }
}
