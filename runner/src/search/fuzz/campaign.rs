//! Runs the scenarios of `isrlab fuzz`, and adds up their results in a [`Campaign`].
//!
//! A run that shows a [`Finding`] can be kept as an [`Example`], so that the user can replay it.

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;

use isrlab_protocol::properties::Property;
use isrlab_scenarios::ScenarioPart;
use isrlab_scenarios::file::Fault;
use isrlab_scenarios::{Layer, LoadError, Scenario};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{
    Cause, Change, Event, Interest, IsrChangeKind, Observer, PartitionIndex, RecordEvent, Tee,
};
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::generate::{AimedPartitions, Sequence};
use super::{Corpus, Coverage, Generator, Visit};
use crate::execution::fuzz_results::{ClassicResult, Example};
use crate::execution::panic::{Panic, catch_panic};
use crate::execution::run::length::{Extension, shorten};
use crate::faults::template::{has_steady_load, kept_expectations};
use crate::search::replaced::as_written;
use crate::{
    Cell, Check, CheckId, CheckKind, CheckTotal, ClassicsProgress, Control, Excuse, Fact, Finding,
    Finished, FinishedRun, Observation, Observed, Outcome, PartSizes, Parts, Plan, PlanProgress,
    Policy, RunError, Sampling, Status, Void, parallel,
};

/// The number of seeds in a batch. The [`Corpus`] is updated only between batches.
pub const BATCH_SEEDS: usize = 128;
/// The number of seeds in a [`Campaign`], which share one [`Corpus`]; a multiple of [`BATCH_SEEDS`].
///
/// A corpus soon has most of the reachable protocol states, and then keeps mutating the same few clusters. Starting
/// again with an empty corpus finds rare bugs sooner.
pub const CAMPAIGN_SEEDS: usize = 8_192;
/// The number of classic runs for each thread whose results are in memory together.
const CLASSICS_PER_THREAD: usize = 16;
/// The number of scenarios that [`check`] draws for each profile.
const CHECKED_SEEDS: u64 = 16;
/// The number of scenarios from which [`typical_run`] chooses.
const TYPICAL_AMONG_SEEDS: u64 = 5;
/// The number of examples to keep of a finding with an unknown cause. Several different bugs can share such a finding.
const UNKNOWN_CAUSE_EXAMPLES_MAX: u64 = 3;

/// Returns the generator of random scenarios for `cell`. `isrlab fuzz` has one cell for each profile (Kafka version).
pub(super) fn generator(plan: &Plan, cell: usize) -> Generator {
    Generator::new(&plan.scenario, plan.profile(cell)).strict(plan.strictness().is_test())
}

/// Checks that valid random scenarios can be generated with the user's settings, under the profile of `cell`.
pub(crate) fn check(plan: &Plan, cell: usize) -> Result<(), RunError> {
    let profile = plan.profile(cell);
    let generator = generator(plan, cell);
    if generator.has_random_cluster() {
        plan.scenario.refuse_overrides_of_drawn_tables()?;
    }

    (0..CHECKED_SEEDS).filter_map(|seed| generator.scenario(seed, &Corpus::default()).err()).next().map_or(Ok(()), |error| {
        Err(RunError::refused(format!(
            "random scenarios cannot be drawn under {}, because the settings contradict the random \
             ones or the profile\n  {}",
            profile.name(),
            describe(&error)
        )))
    })
}

/// Returns the random run of `cell` with the median length among a few, and counts the classic and the random runs.
pub(crate) fn typical_run(plan: &Plan, cell: usize) -> Result<(Cell, f64), LoadError> {
    let generator = generator(plan, cell);
    let drawn = (0..TYPICAL_AMONG_SEEDS).map(|seed| {
        let mut drawn = drawn_cell(plan, cell, generator.scenario(seed, &Corpus::default())?)?;
        drawn.spec.ends_after_recovery =
            generator.has_random_cluster() || has_steady_load(&drawn.spec);
        Ok::<_, LoadError>(drawn)
    });
    let mut drawn: Vec<Cell> = drawn.try_collect()?;
    drawn.sort_by_key(|cell| cell.spec.duration);
    let cell = drawn.swap_remove(drawn.len() / 2);
    let runs = generator.classic_count()? as f64 + plan.seeds.count as f64;
    Ok((cell, runs * plan.cells() as f64))
}

/// Builds the cell of a drawn scenario. It allows what the user's scenario does, and what the generator has added.
fn drawn_cell(plan: &Plan, number: usize, scenario: Scenario) -> Result<Cell, LoadError> {
    let mut cell = plan.cell_with(number, scenario)?;
    cell.policy.gate = cell.policy.gate.with_scenario(&plan.scenario);
    Ok(cell)
}

/// Describes an error without its position, because the user does not have the text of a random scenario.
fn describe(error: &LoadError) -> String {
    let accepted = error.accepted.as_ref();
    let accepted = accepted.map_or(String::new(), |accepted| format!("; accepted: {accepted}"));
    format!("{}: {}{accepted}", error.key, error.message)
}

/// Returns the number of examples to keep of a finding with this cause.
fn examples_max(cause: Option<Cause>) -> u64 {
    if cause == Some(Cause::Unknown) {
        UNKNOWN_CAUSE_EXAMPLES_MAX
    } else {
        1
    }
}

impl Example {
    /// Returns where the example comes from: its seed, as in `seed 7`, or the quoted name of its classic fault
    /// sequence.
    pub fn origin(&self) -> String {
        match &self.classic {
            Some(name) => format!("\"{name}\""),
            None => format!("seed {}", self.seed),
        }
    }

    /// Parses the example's text into a scenario. If the example was saved, the scenario is named after its last file.
    ///
    /// # Errors
    /// If the example is a panic of the simulator, so that its run cannot finish, or if its text does not load.
    pub fn scenario(&self, plan: &Plan) -> Result<Scenario, RunError> {
        if let CheckId::Panic(_) = self.finding.id {
            return Err(RunError::refused("its run does not reach the end"));
        }
        let origin = self.files.last().map_or("example.toml", String::as_str);
        let layers = [Layer::scenario(origin, &self.text)];
        Scenario::from_layers(&layers, plan.scenario.inputs().to_vec(), &[])
            .map_err(RunError::refused)
    }

    /// Returns the example's finding as a replay of the example's `text` would report it. That text omits some
    /// expectations of the user's scenario, so the index of a violated expectation can differ.
    pub fn finding_in_text(&self, plan: &Plan) -> Finding {
        let profile = plan
            .profiles
            .iter()
            .find(|profile| profile.name() == self.profile);
        let mut kept = profile
            .into_iter()
            .flat_map(|profile| kept_expectations(&plan.scenario, profile));
        let index = kept.position(|kept| self.finding.id == CheckId::Expectation(kept.index()));
        Finding {
            id: index.map_or(self.finding.id.clone(), CheckId::Expectation),
            ..self.finding.clone()
        }
    }

    /// Inserts the example into a list that is sorted by finding and seed. If the finding then has more examples than
    /// [`examples_max`] allows, the examples with the highest seeds are dropped.
    pub(super) fn add_to(self, examples: &mut Vec<Example>) {
        let finding = self.finding.clone();
        let index =
            examples.partition_point(|other| (&other.finding, other.seed) <= (&finding, self.seed));
        examples.insert(index, self);

        let mut count = 0;
        examples.retain(|example| {
            if example.finding != finding {
                return true;
            }
            count += 1;
            count <= examples_max(finding.cause)
        });
    }
}

/// Observes whether records were sent before and during the faults of a run, and when each ISR first shrank. These
/// times show whether the faults tested anything.
#[derive(Default)]
struct Exposure {
    active_faults: u32,
    /// Indexed by partition. It ends at the last partition that had an event.
    partitions: Vec<PartitionTimes>,
}

/// The times of one partition in an [`Exposure`].
#[derive(Clone, Default)]
struct PartitionTimes {
    first_sent: Option<SimTime>,
    last_sent: Option<SimTime>,
    first_sent_in_fault: Option<SimTime>,
    first_shrunk: Option<SimTime>,
}

impl Exposure {
    fn times_of(&mut self, partition: PartitionIndex) -> &mut PartitionTimes {
        if partition.index() >= self.partitions.len() {
            self.partitions
                .resize(partition.index() + 1, PartitionTimes::default());
        }
        &mut self.partitions[partition.index()]
    }

    /// Returns why the `faults` of a classic sequence tested none of the `partitions`, for example because no record
    /// was sent during the first fault. Returns `None` if the faults were a real test.
    fn gap(&self, faults: &[Fault], partitions: &[PartitionIndex]) -> Option<&'static str> {
        // Whether none of the partitions has this `time`. If `before` is set, only earlier times count.
        let lacks = |time: fn(&PartitionTimes) -> Option<SimTime>, before: Option<SimTime>| {
            !partitions
                .iter()
                .filter_map(|partition| time(self.partitions.get(partition.index())?))
                .any(|time| before.is_none_or(|end| time < end))
        };

        // Faults with the same start form one step. The first step must have had its effect before the second begins.
        let first = faults.first()?;
        let second_step = faults.iter().map(|fault| fault.at.time()).dedup().nth(1);

        if first.kind.loses_data() {
            lacks(|times| times.first_sent, Some(first.at.time()))
                .then_some("no record was sent before the fault")
        } else if lacks(|times| times.first_sent_in_fault, second_step) {
            Some("no record was sent during the first fault")
        } else {
            (second_step.is_some() && lacks(|times| times.first_shrunk, second_step))
                .then_some("no follower left the ISR during the first fault")
        }
    }
}

impl Observer for Exposure {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::FaultStarted { .. }) => {
                self.active_faults += 1;
                // A record that was sent at the instant when the fault starts is still in flight, so it counts as sent
                // during the fault.
                for times in &mut self.partitions {
                    if times.last_sent == Some(at) {
                        times.first_sent_in_fault.get_or_insert(at);
                    }
                }
            }
            Event::Change(Change::FaultEnded { .. }) => self.active_faults -= 1,
            Event::Change(Change::Isr(change)) if change.kind == IsrChangeKind::Shrink => {
                self.times_of(change.partition)
                    .first_shrunk
                    .get_or_insert(at);
            }
            Event::Record(RecordEvent::Sent { stream, .. }) => {
                let is_in_fault = self.active_faults > 0;
                let times = self.times_of(stream.partition);
                times.first_sent.get_or_insert(at);
                times.last_sent = Some(at);
                if is_in_fault {
                    times.first_sent_in_fault.get_or_insert(at);
                }
            }
            _ => {}
        }
    }
}

/// The result of one simulation.
#[derive(Default)]
struct Attempt {
    /// The protocol states that this run reached and the [`Corpus`] lacks, or that it reached with fewer faults.
    visits: Vec<Visit>,
    checks: Vec<Check>,
    events: u64,
    duration_ns: u64,
    records_failed: u64,
    /// The full result of the run. It is dropped once [`Attempt::new`] has decided not to extend the run, because
    /// keeping it for a whole batch would take too much memory.
    run: Option<FinishedRun>,
    exposure: Exposure,
    /// The scenario of the run; `None` if it could not be drawn.
    scenario: Option<Scenario>,
}

impl Attempt {
    /// Generates a scenario with `draw` and simulates it. Shortens or extends the run to the time that the cluster
    /// needs to recover. `index` is the position of the seed in the campaign; [`shorten`] uses it to pick a few runs
    /// that never end early.
    ///
    /// An error or a panic is recorded in `checks`. Returns `None` after an interrupt.
    fn new(
        generator: &Generator,
        policy: &Policy,
        draw: impl Fn() -> Result<Cell, LoadError>,
        simulate: impl Fn(&Cell) -> Result<Option<Attempt>, RunError>,
        index: u64,
    ) -> Option<Self> {
        // A run of a random cluster is never extended, because the generator has fitted the cluster and its load to the
        // duration.
        let has_random_cluster = generator.has_random_cluster();

        // Store the scenario before each run, so that it can be saved as an example even if the run panics.
        let mut attempt = Attempt::default();
        let result = catch_panic(|| -> Result<_, RunError> {
            let mut cell = draw().map_err(|error| RunError::refused(describe(&error)))?;
            let mut extension = Extension::default();
            let mut shorter = None;
            loop {
                attempt.scenario = Some(cell.scenario.clone());
                if has_random_cluster || has_steady_load(&cell.spec) {
                    shorten(&mut cell, index);
                }
                let Some(latest) = simulate(&cell)? else {
                    return Ok(None);
                };

                // Do not extend a failed run, because the longer run could hide the violation. A loss that the settings
                // allow does not count as a failure here: it is an expected effect of the faults.
                let fails = |check: &Check| {
                    check.outcome().is_failure()
                        && (check.kind != CheckKind::AllowedLoss || cell.policy.gate.demands(check))
                };
                if has_random_cluster || latest.checks.iter().any(fails) {
                    return Ok(Some(latest));
                }

                let longer = latest
                    .run
                    .as_ref()
                    .and_then(|run| extension.next(&cell, run, shorter.as_ref()));
                let Some(longer) = longer else {
                    return Ok(Some(latest));
                };
                // A drawn scenario has exactly one profile.
                let profile = longer.profiles()[0].clone();
                cell = Cell {
                    policy: cell.policy,
                    ..Cell::new(cell.number, longer, &profile)?
                };
                shorter = latest.run;
            }
        });

        match result {
            Ok(Ok(None)) => return None,
            Ok(Ok(Some(latest))) => {
                attempt = Attempt {
                    scenario: attempt.scenario,
                    run: None,
                    ..latest
                }
            }
            Ok(Err(reason)) => {
                let refused = Observation::not_tested(Fact::ScenarioRefused, reason.to_string());
                attempt.checks.push(Check::new(refused, policy));
            }
            Err(Panic { location, message }) => {
                let evidence = format!("{message} (at {location})");
                let panic = Observation::violated(CheckId::Panic(location), evidence);
                attempt.checks.push(Check::new(panic, policy));
            }
        }
        Some(attempt)
    }

    /// Returns the run's gap: a reason why the run proves little even if it found no violation, such as a fault during
    /// which no record was sent. It comes with the index of the first of the `aims` that has it.
    fn gap(&self, plan: &Plan, aims: &[AimedPartitions]) -> Option<(usize, String)> {
        let faults = self
            .scenario
            .as_ref()
            .map_or(&[][..], |scenario| &scenario.file().faults);
        let has_faults = !faults.is_empty();
        if !has_faults && self.records_failed > 0 {
            return Some((
                aims.first()?.index,
                "records failed even without a fault".into(),
            ));
        }

        let untested = self.checks.iter().find_map(|check| {
            if check.is(Fact::RunsCutShort) {
                return Some(check.evidence.clone());
            }
            // The user's expectations and invariants may stay untested in a sequence without faults, or if they are
            // conditional. Only the search as a whole must test them.
            if check.kind.is_users() && (!has_faults || has_own_premise(check, plan)) {
                return None;
            }

            // A topic without records has its own entry, and does not weaken the test of the other topics.
            if matches!(check.id, CheckId::Part(ScenarioPart::Topic(_))) {
                return None;
            }

            // Here a check of the kind `Probe` says whether a kind of fault had any effect; see `counted_facts`.
            let is_needed = matches!(check.outcome(), Outcome::Skipped | Outcome::Incomplete)
                || check.kind == CheckKind::Probe
                || (has_faults && check.is(Property::Recovers))
                || check.is(Property::CommittedIsKept);
            let reason = check.void().map_or(&*check.evidence, |void| void.clause());
            (check.status == Status::NotTested && is_needed)
                .then(|| format!("{} ({reason})", check.name))
        });
        aims.iter().find_map(|aim| {
            let unexposed = || self.exposure.gap(faults, &aim.partitions).map(String::from);
            Some((aim.index, untested.clone().or_else(unexposed)?))
        })
    }
}

/// Whether `check` is an expectation or invariant of the user that applies only under a condition.
fn has_own_premise(check: &Check, plan: &Plan) -> bool {
    match &check.id {
        CheckId::Expectation(index) => plan.scenario.expectations()[*index].is_conditional(),
        CheckId::Invariant(name) => plan
            .profiles
            .iter()
            .flat_map(|profile| plan.scenario.invariants_under(profile))
            .any(|invariant| invariant.name == *name && invariant.premise.is_some()),
        _ => false,
    }
}

/// The results so far of a campaign: up to [`CAMPAIGN_SEEDS`] consecutive seeds of one profile.
///
/// Each campaign starts with an empty [`Corpus`], so campaigns can run on different machines. Its seeds run in batches
/// of [`BATCH_SEEDS`]. All runs of a batch see the corpus as it was at the end of the previous batch, so the results do
/// not depend on the number of threads.
///
/// The first campaign of a profile begins with the classic fault sequences, which are predefined instead of random, and
/// use up no seeds.
///
/// The size of this struct is bounded, because the number of abstract protocol states is finite.
#[derive(Default, Serialize, Deserialize)]
pub struct Campaign {
    /// The number of finished seeds. The classic sequences do not count.
    pub(super) runs: usize,
    pub(super) runs_failed: u64,
    /// The number of seeds with a finding, even an allowed one.
    pub(super) runs_with_findings: u64,
    pub(super) events: u64,
    pub(super) classics: Vec<ClassicResult>,
    /// Whether all classic sequences have run. Otherwise a resumed campaign repeats them.
    pub(super) has_classics: bool,
    pub(super) checks: Vec<CheckTotal>,
    pub(super) examples: Vec<Example>,
    /// The index of each run that improved the corpus, and the states that the run reached. A resumed campaign rebuilds
    /// `corpus` from this list.
    discoveries: Vec<(usize, Vec<Visit>)>,
    #[serde(skip)]
    corpus: Corpus,
    /// The number of batches that `corpus` includes.
    #[serde(skip)]
    batches_in_corpus: usize,
}

impl Finished for Campaign {
    fn sizes(plan: &Plan) -> PartSizes {
        PartSizes {
            part_size: CAMPAIGN_SEEDS,
            group_size: plan.seeds.count as usize,
        }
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
            let report = &|virtual_ns| parts.report(0, virtual_ns);
            self.advance(
                parts.plan,
                &runs,
                parts.control,
                report,
                deadline,
                Self::simulate,
            )?;
            parts.report(self.runs - before, 0);
        }
        Ok(())
    }
}

impl Campaign {
    /// Returns the abstract protocol states that the runs have discovered, each as a bit set of conditions.
    pub(super) fn states(&self) -> impl Iterator<Item = u32> {
        self.discoveries
            .iter()
            .flat_map(|(_, visits)| visits)
            .map(|visit| visit.state)
    }

    /// Runs the next seeds, until the end of the current batch, the end of `runs`, or the deadline. `runs` has the
    /// indexes of all runs of this campaign in the plan, including the finished runs. `report` gets each step of virtual time.
    fn advance(
        &mut self,
        plan: &Plan,
        runs: &Range<usize>,
        control: Control<'_>,
        report: &(dyn Fn(u64) + Sync),
        deadline: Instant,
        simulate: Simulate,
    ) -> Result<(), RunError> {
        let (number, first_seed) = plan.run(runs.start);
        let generator = generator(plan, number);
        let policy = plan.policy();
        self.update_corpus(&generator, first_seed)
            .map_err(|error| RunError::refused(describe(&error)))?;

        // Only the first campaign of a profile has the classic sequences.
        if first_seed == plan.seeds.first {
            self.run_classics(plan, number, control, None)?;
            if !self.has_classics {
                return Ok(());
            }
        }

        let batch_end = (self.batches_in_corpus + 1) * BATCH_SEEDS;
        let count = runs.len().min(batch_end) - self.runs;
        let attempts = parallel(plan.threads, count, |offset| {
            // The first run ignores the deadline, so that each call makes progress.
            if control.is_stopped() || (offset > 0 && Instant::now() >= deadline) {
                return Ok(None);
            }
            let index = (self.runs + offset) as u64;
            let draw = || {
                let scenario = generator.scenario(first_seed + index, &self.corpus)?;
                drawn_cell(plan, number, scenario)
            };
            let keep_going = |virtual_ns| {
                report(virtual_ns);
                !control.is_stopped()
            };
            let simulate = |cell: &Cell| simulate(self, plan, cell, &keep_going);
            Ok(Attempt::new(&generator, &policy, draw, simulate, index))
        })?;

        for mut run in attempts {
            let fails = |check: &Check| check.outcome().is_failure();
            if run.checks.iter().any(fails) {
                self.runs_failed += 1;
            }
            if run
                .checks
                .iter()
                .any(|check| fails(check) || Finding::of(check).is_some())
            {
                self.runs_with_findings += 1;
            }
            if !run.visits.is_empty() {
                self.discoveries
                    .push((self.runs, std::mem::take(&mut run.visits)));
            }
            self.add(run, plan, number, first_seed + self.runs as u64, None);
            self.runs += 1;
        }
        Ok(())
    }

    /// Runs the classic fault sequences of `cell`, unless they have all run already. Stops early at an interrupt or at
    /// the wall-clock time `end`.
    pub(super) fn run_classics(
        &mut self,
        plan: &Plan,
        cell: usize,
        control: Control<'_>,
        end: Option<Instant>,
    ) -> Result<(), RunError> {
        if self.has_classics {
            return Ok(());
        }

        // Drop the results of an earlier, unfinished try. No seed has run yet, because the sequences come first.
        *self = Campaign::default();

        let has_time = || !control.is_stopped() && end.is_none_or(|end| Instant::now() < end);
        let generator = generator(plan, cell);
        let policy = plan.policy();
        let sequences = generator
            .classics(plan.seeds.first, &has_time)
            .map_err(|error| RunError::refused(describe(&error)))?;
        let scenarios: Vec<_> = sequences
            .iter()
            .flat_map(|sequence| &sequence.scenarios)
            .collect();

        let finished = AtomicUsize::new(0);
        let virtual_ns_done = AtomicU64::new(0);
        let keep_going = |virtual_ns| {
            (control.progress)(&PlanProgress {
                runs: plan.runs(),
                virtual_ns_done: virtual_ns_done.fetch_add(virtual_ns, Ordering::Relaxed),
                classics: Some(ClassicsProgress {
                    done: finished.load(Ordering::Relaxed),
                    total: scenarios.len(),
                }),
                ..PlanProgress::default()
            });
            has_time()
        };
        let run = |classic| {
            if !keep_going(0) {
                return Ok(None);
            }
            let scenario = generator
                .classic_scenario(classic, plan.seeds.first)
                .map_err(|error| RunError::refused(describe(&error)))?;
            let draw = || drawn_cell(plan, cell, scenario.clone());
            // The corpus is empty until the first seed.
            let simulate = |cell: &Cell| Campaign::default().simulate(plan, cell, &keep_going);
            // All classic sequences run with the first seed.
            let seed_index = 0;
            let attempt = Attempt::new(&generator, &policy, draw, simulate, seed_index);
            if attempt.is_some() {
                finished.fetch_add(1, Ordering::Relaxed);
            }
            Ok(attempt)
        };

        // Both the number of runs and the size of each grow with the topics, so only a batch is kept in memory.
        // `keep_going` never turns true again, so no batch after an unfinished one has a run.
        let batches = scenarios.chunks(plan.threads.max(1) * CLASSICS_PER_THREAD);
        let mut runs = batches
            .map(|batch| parallel(plan.threads, batch.len(), |index| run(batch[index])))
            .flatten_ok();
        for sequence in &sequences {
            self.add_classic(sequence, &mut runs, plan, cell)?;
        }

        let added: u64 = self.classics.iter().map(|classic| classic.runs).sum();
        self.has_classics = added == scenarios.len() as u64;
        Ok(())
    }

    /// Adds the result of a classic sequence, and the checks and examples of its runs.
    ///
    /// It takes one of the `remaining_runs` for each scenario. They end early if the search was stopped.
    fn add_classic(
        &mut self,
        sequence: &Sequence,
        remaining_runs: impl Iterator<Item = Result<Attempt, RunError>>,
        plan: &Plan,
        cell: usize,
    ) -> Result<(), RunError> {
        let earlier_checks = self.checks.len();
        let mut runs = 0;
        let mut findings = BTreeSet::new();
        let mut gaps = Vec::new();
        for (scenario, run) in sequence.scenarios.iter().zip(remaining_runs) {
            let run = run?;
            runs += 1;
            findings.extend(
                run.checks
                    .iter()
                    .filter_map(|check| Finding::shown_by(check)),
            );
            gaps.extend(run.gap(plan, &scenario.aims));
            self.add(run, plan, cell, plan.seeds.first, Some(&sequence.name));
        }

        let gap = gaps.into_iter().min().map(|(_, gap)| gap);
        let missing =
            (runs < sequence.scenarios.len()).then(|| "the search ended early".to_owned());
        let obstacle = sequence.obstacle.as_ref();
        let too_short = obstacle
            .filter(|obstacle| obstacle.is_inconclusive())
            .map(ToString::to_string);

        // A sequence that found a violation is conclusive, even if it left something else untested.
        let inconclusive = gap.clone().filter(|_| findings.is_empty());
        if let Some(reason) = too_short.or(inconclusive) {
            let gap = Observation::not_tested(Fact::ClassicUntested, reason.as_str());
            let count = self.checks.len();
            CheckTotal::add_all_to(
                vec![CheckTotal::new(gap, &plan.policy())],
                &mut self.checks,
                |_| false,
            );
            // A new gap is listed before the checks of its sequence.
            let added = self.checks.len() - count;
            self.checks[earlier_checks..].rotate_right(added);
        }

        // Show only the most basic reason why the sequence proves little. In order: the user's scenario rules the
        // sequence out, a run left something untested, or some runs are missing.
        self.classics.push(ClassicResult {
            name: sequence.name.clone(),
            profile: plan.profile(cell).name().to_owned(),
            runs: runs as u64,
            findings: findings.into_iter().collect(),
            gap: obstacle.map(ToString::to_string).or(gap).or(missing),
        });
        Ok(())
    }

    /// Adds the checks and the examples of a run. `classic` names its sequence, and is `None` for a random run.
    fn add(&mut self, run: Attempt, plan: &Plan, cell: usize, seed: u64, classic: Option<&String>) {
        for finding in Finding::all_in(&run.checks) {
            let Some(scenario) = &run.scenario else {
                break;
            };
            let example = Example {
                finding,
                profile: plan.profile(cell).name().to_owned(),
                seed,
                classic: classic.cloned(),
                text: String::new(),
                duration_ns: run.duration_ns,
                files: Vec::new(),
                story: Vec::new(),
                other_seeds: None,
                fails_without_faults: false,
            };
            example.add_to(&mut self.examples);

            // Copy the scenario's text only if `add_to` kept the new example, which is rare. All older examples already
            // have their text.
            for kept in self
                .examples
                .iter_mut()
                .filter(|example| example.text.is_empty())
            {
                kept.text = scenario.source_text().to_owned();
            }
        }

        self.events += run.events;
        let totals = run
            .checks
            .into_iter()
            .map(|check| CheckTotal::of_searched_run(check, seed));
        CheckTotal::add_all_to(totals.collect(), &mut self.checks, |_| false);
    }

    /// Adds the `discoveries` of all complete batches to the corpus. It generates their scenarios again from the seeds,
    /// so it also rebuilds the corpus of a resumed campaign.
    fn update_corpus(&mut self, generator: &Generator, first_seed: u64) -> Result<(), LoadError> {
        while self.batches_in_corpus < self.runs / BATCH_SEEDS {
            // A seed gives the same scenario only with the corpus that its batch saw.
            let before = self.corpus.clone();
            for (index, visits) in self
                .discoveries
                .iter_mut()
                .filter(|(index, _)| index / BATCH_SEEDS == self.batches_in_corpus)
            {
                visits.retain(|visit| self.corpus.is_improved_by(visit));
                if !visits.is_empty() {
                    let file = generator.file(first_seed + *index as u64, &before)?;
                    self.corpus.add(file, visits);
                }
            }
            self.batches_in_corpus += 1;
        }
        Ok(())
    }

    /// Runs one scenario. `keep_going` gets the virtual nanoseconds since its last call. Returns `None` after an interrupt.
    fn simulate(
        &self,
        plan: &Plan,
        cell: &Cell,
        keep_going: &dyn Fn(u64) -> bool,
    ) -> Result<Option<Attempt>, RunError> {
        let scenario = &cell.scenario;
        let mut coverage = Coverage::default();
        let mut exposure = Exposure::default();
        let mut reported = SimTime::ZERO;
        let run = crate::run(
            cell,
            scenario.seed(),
            Sampling::ForChecks,
            &mut Tee::new(&mut coverage, &mut exposure),
            &mut |now| {
                let before = reported;
                reported = reported.max(now);
                keep_going((reported - before).as_nanos())
            },
        )?;
        let Some(mut run) = run else {
            return Ok(None);
        };

        let checks = for_search(std::mem::take(&mut run.record.checks), plan, cell);
        Ok(Some(Attempt {
            checks,
            visits: self.corpus.discoveries(&coverage),
            events: run.summary.events,
            duration_ns: run.record.duration_ns,
            records_failed: run.summary.history.records.failed,
            exposure,
            scenario: None,
            run: Some(run),
        }))
    }
}

/// [`Campaign::simulate`], or its replacement in a test.
type Simulate =
    fn(&Campaign, &Plan, &Cell, &dyn Fn(u64) -> bool) -> Result<Option<Attempt>, RunError>;

/// Returns the `checks` of a `drawn` scenario as checks of the user's, which can be added up across the whole search.
fn for_search(checks: Vec<Check>, plan: &Plan, drawn: &Cell) -> Vec<Check> {
    // A loss that only Kafka's settings allow voids nothing, because expectations exist to find such losses.
    let has_allowed_violation = checks.iter().any(|check| {
        check.excuse == Some(Excuse::AllowedByName)
            && matches!(check.kind, CheckKind::Guarantee | CheckKind::Invariant)
    });
    let own_parts: HashSet<_> = plan.scenario.file().parts().collect();
    let void_of = |check: &Check| match &check.id {
        CheckId::Expectation(_) => has_allowed_violation.then_some(Void::AllowedViolation),
        // It explains why a run cannot test the recovery.
        CheckId::Fact(Fact::RestartLoop) => None,
        _ if check.kind.is_harm() || check.kind == CheckKind::Start => Some(Void::SearchedFaults),
        // The search counts these instead. The property `recovers` decides whether a run that was cut short fails.
        CheckId::Fault(_) | CheckId::Fact(Fact::LongEnough) => Some(Void::SearchedFaults),
        // The fuzzer adds parts of its own.
        CheckId::Part(part) => (!own_parts.contains(part)).then_some(Void::SearchedFaults),
        _ => None,
    };

    let counted = counted_facts(&checks, drawn);
    let counted = counted
        .into_iter()
        .map(|fact| Check::new(fact, &drawn.policy));
    let profile = plan.profile(drawn.number);
    let written = as_written(checks, &plan.scenario, profile, &drawn.policy, void_of);
    written.chain(counted).collect()
}

/// Observes what the search counts about a run: whether each kind of fault had an effect, and whether it was cut short.
fn counted_facts(checks: &[Check], drawn: &Cell) -> Vec<Observation> {
    let faults = &drawn.scenario.file().faults;
    let mut facts = Vec::new();
    for check in checks {
        let fact = match &check.id {
            CheckId::Fact(Fact::LongEnough) if !check.is_tested() => {
                Observation::new(Fact::RunsCutShort, Observed::Held, &check.evidence)
            }
            CheckId::Fault(name) => match faults.iter().find(|fault| fault.name == *name) {
                Some(fault) if check.is_tested() => {
                    Observation::held(CheckId::FaultKind(fault.kind))
                }
                Some(fault) => {
                    Observation::not_tested(CheckId::FaultKind(fault.kind), &check.evidence)
                }
                None => continue,
            },
            _ => continue,
        };
        // Two faults of the same kind can give equal facts, but the run counts once.
        if !facts.contains(&fact) {
            facts.push(fact);
        }
    }
    facts
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::search::fuzz::{FuzzFindings, Fuzzer, Shrinking};
    use crate::{Mode, PlanResults, Seeds, Stop};

    const TEXT: &str = "title = 't'\nduration = '20s'\nbrokers = 3\ncompare = ['kafka-4.4']
topic = [{ name = 't', replicas = [1, 2, 3] }]
producer = [{ name = 'p', rate = '1/s' }]
fuzz.kinds = ['crash', 'pause']";

    fn search(simulate: Simulate) -> (PlanResults, FuzzFindings) {
        let plan = Plan {
            seeds: Seeds { first: 5, count: 5 },
            threads: 2,
            strict: true,
            mode: Mode::Fuzz(Shrinking::On),
            ..Plan::replay(Scenario::parse(TEXT, "t").unwrap(), "t")
        };
        let control = Control::default();
        let mut campaign = Campaign {
            has_classics: true,
            ..Campaign::default()
        };
        let deadline = Instant::now() + Duration::from_secs(600);
        campaign
            .advance(&plan, &(0..5), control, &|_| {}, deadline, simulate)
            .unwrap();
        let fuzzer = Fuzzer::new(plan, None, Shrinking::On);
        fuzzer
            .add_up([Ok((0, campaign))].into_iter(), Stop::Interrupt)
            .unwrap()
    }

    fn has(results: &PlanResults, fact: Fact) -> bool {
        results.about(fact).next().is_some()
    }

    #[test]
    fn a_panic_and_an_overload_do_not_end_the_search() {
        let (results, findings) =
            search(
                |campaign, plan, cell, keep_going| match cell.scenario.seed() {
                    6 | 8 => panic!("as planned"),
                    7 => Err(RunError::refused("too many messages")),
                    _ => campaign.simulate(plan, cell, keep_going),
                },
            );
        assert_eq!(
            (results.runs_finished, results.outcome()),
            (5, Outcome::Bug)
        );
        assert!(has(&results, Fact::ScenarioRefused));
        let example = &findings.examples[0];
        assert_eq!(
            (example.finding.property.as_str(), example.seed),
            ("panic", 6)
        );
    }

    #[test]
    fn a_stopped_search_prepares_only_one_scenario_of_each_classic_sequence() {
        let text = "title = 't'\nduration = '20s'\nbrokers = 3
topic = [{ name = 'a', replicas = [1, 2, 3] }, { name = 'b', replicas = [2, 3, 1] }]
producer = [{ name = 'p', topic = 'a', rate = '1/s' }, { name = 'q', topic = 'b', rate = '1/s' }]";
        let generator = generator(&Plan::replay(Scenario::parse(text, "t").unwrap(), "t"), 0);
        let most_scenarios = |keep_going: bool| {
            let sequences = generator.classics(1, &|| keep_going).unwrap();
            sequences
                .iter()
                .map(|sequence| sequence.scenarios.len())
                .max()
        };
        assert_eq!(
            (most_scenarios(true), most_scenarios(false)),
            (Some(2), Some(1))
        );
    }

    #[test]
    fn a_scenario_of_the_longest_duration_can_be_searched() {
        let scenario = Scenario::parse(&TEXT.replace("20s", "1000d"), "t").unwrap();
        check(&Plan::replay(scenario, "t"), 0).unwrap();
    }

    #[test]
    fn a_search_says_if_no_run_tested_recovery() {
        let gap = Fact::RecoveryUntested;
        assert!(!has(&search(Campaign::simulate).0, gap));
        let (results, _) = search(|campaign, plan, cell, keep_going| {
            let mut run = campaign.simulate(plan, cell, keep_going)?.unwrap();
            run.checks.retain(|check| !check.is(Property::Recovers));
            Ok(Some(run))
        });
        assert!(has(&results, gap));
        assert_eq!(results.outcome(), Outcome::Incomplete);
    }
}
