//! Makes a failing scenario as small and plain as possible.
//!
//! Each pass in `PASSES` proposes changes to the file. A `ShrinkState` keeps a change if the scenario
//! still has the same [`Finding`], and repeats the passes until none succeeds. The result depends
//! only on the input. See docs/guides/fuzzing.md.

mod cluster;
mod faults;
mod keys;
mod oracle;
mod search;
mod times;

use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_protocol::Profile;
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::FaultKind;
use isrlab_scenarios::file::{Expect, ScenarioFile};
use isrlab_sim::spec::invariant::InvariantSpec;
use oracle::Oracle;
pub use oracle::checks;
use search::{SeedsRequired, ShrinkState};
use serde::Serialize;

pub use crate::execution::fuzz_results::SeedCount;
use crate::{Check, CheckId, Control, Finding, RunError};

/// The search ends after this many runs. The last steps add a few more.
const RUNS_MAX: usize = 4_000;

/// The search prefers scenarios that fail with these seeds too.
const SEARCH_SEEDS: Range<u64> = 2..8;

/// The seeds for [`Shrunk::other_seeds`]. The search does not use them, so the count is unbiased.
const TEST_SEEDS: Range<u64> = 11..21;

/// Proposes one kind of change to the best scenario so far.
type Pass = fn(&mut ShrinkState<'_>);

/// The passes that are repeated. Those that make runs cheaper come first.
const PASSES: [Pass; 15] = [
    cluster::reduce_load,
    faults::pin,
    faults::remove,
    cluster::isolate_partition,
    faults::make_plain,
    keys::remove,
    cluster::remove_resets,
    keys::reduce_counts,
    cluster::remove_brokers,
    faults::merge,
    faults::remove_pairs,
    times::end_earlier,
    times::round_steps,
    times::round_delays,
    times::widen,
];

/// The passes that tidy the result. Each runs once, after the search.
const LAST_PASSES: [Pass; 5] = [
    times::round_lengths,
    cluster::renumber,
    name_faults,
    times::cut,
    lower_seed,
];

/// The result of [`shrink`].
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The smallest scenario found. It compares only `profile`, and has `finding` with its own seed.
    pub scenario: Scenario,
    /// The profile of all runs.
    pub profile: Profile,
    /// The failure that every accepted change kept, as a run of `scenario` has it.
    pub finding: Finding,
    /// The result of running `scenario`.
    pub checks: Vec<Check>,
    /// The number of simulations that shrinking took.
    pub runs: usize,
    /// The size of the input.
    pub before: Size,
    /// The size of `scenario`.
    pub after: Size,
    /// How often `scenario` fails with seeds that the search did not use; `None` after an interrupt.
    pub other_seeds: Option<SeedCount>,
    /// Whether the finding is an expectation or invariant that the input also fails without its faults.
    pub fails_without_faults: bool,
    /// The faults of `scenario` that had another kind in the input.
    pub replaced_faults: Vec<ReplacedFault>,
    /// False if an interrupt or the limit of 4,000 runs ended the search.
    pub is_complete: bool,
}

/// A fault that was replaced by a plainer one with the same finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplacedFault {
    /// The kind in the input.
    pub from: FaultKind,
    /// The kind in the minimised scenario.
    pub to: FaultKind,
}

/// The size of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Size {
    /// `[[fault]]` tables. A fault that repeats counts once.
    pub faults: usize,
    /// The number of brokers, including those without a replica.
    pub brokers: usize,
    /// The number of partitions of all topics.
    pub partitions: usize,
    /// Producers, consumers, mirrors and share groups.
    pub clients: usize,
    /// Keys in `[settings]`.
    pub settings: usize,
    /// Records that applications and mirrors passed to producers.
    pub records: u64,
    /// The virtual length of the run.
    pub duration_ms: u64,
}

impl Shrunk {
    /// Returns the file with an `[[expect]]` table for each violation, so that its replay exits with 0.
    pub fn file_expecting_violations(&self) -> ScenarioFile {
        let mut file = self.scenario.file().clone();
        let mut findings = Finding::all_in(&self.checks);
        findings.retain(|finding| finding.id.expectation().is_none());

        let tables = findings.into_iter().map(|finding| {
            let cause = finding.cause.map(|cause| cause.name().to_owned());
            let because = cause
                .as_ref()
                .map_or(String::new(), |cause| format!(" ({cause})"));
            Expect {
                that: format!("the run violates {}{because}", finding.property),
                violates: Some(finding.property),
                cause,
                ..Expect::default()
            }
        });
        file.expectations.extend(tables);

        // The run has shown its violations, so it does not matter that real Kafka could do worse.
        for check in &self.checks {
            if let CheckId::NotSimulated(missing) = check.id {
                file.allow.push(missing.allowed_name().to_owned());
            }
        }
        file
    }
}

/// Returns the smallest scenario found that has `finding` under `profile`. After an interrupt, it
/// returns the best so far. Progress counts towards the limit of 4,000 runs.
///
/// `own` is the user's scenario: `scenario` itself, or the one from which the fuzzer has drawn it. The result keeps each
/// of its settings that protects records.
///
/// # Errors
/// If the scenario cannot be run, or does not have the finding.
pub fn shrink(
    scenario: &Scenario,
    own: &Scenario,
    profile: &Profile,
    finding: &Finding,
    control: Control<'_>,
) -> Result<Shrunk, RunError> {
    let start = prepare(scenario, profile, finding)?;
    // A failed expectation is now the only one.
    let mut finding = finding.clone();
    if let CheckId::Expectation(index) = &mut finding.id {
        *index = 0;
    }

    let oracle = Oracle::new(&start, profile, &finding, control)?;
    let fails = |candidate: &Scenario, seed| oracle.fails(candidate, seed);
    let mut search = ShrinkState::new(start, &fails, control.stop);
    // With weaker settings, a violation with an unknown cause could become one that Kafka allows.
    search.keeps_promises = oracle.has_unknown_cause();
    // An expectation or invariant is a statement about the user's own settings.
    search.keeps_settings = finding.kind.is_users();
    search.users_keys = keys::setting_names(own.file());

    if !finding.kind.is_users() {
        times::add_slack(&mut search);
    }
    search.repeat(&PASSES);
    let has_converged = !search.is_exhausted();

    search.extend_budget();
    for pass in LAST_PASSES {
        pass(&mut search);
    }

    // Without the key `seed`, a replay would try other seeds too.
    let scenario = search.best.with_file(ScenarioFile {
        seed: Some(search.best.seed()),
        ..search.best.file().clone()
    })?;
    let mut replaced_faults = search.replaced_faults;
    replaced_faults.dedup();
    replaced_faults.retain(|replaced| {
        let mut faults = scenario.file().faults.iter();
        faults.any(|fault| fault.kind == replaced.to)
    });

    let failed = TEST_SEEDS.filter(|&seed| fails(&scenario, seed)).count();
    let is_interrupted = control.is_stopped();
    let other_seeds = (!is_interrupted).then_some(SeedCount {
        failed,
        tried: TEST_SEEDS.count(),
    });

    let (checks, after) = oracle::measure(&scenario, profile)?;
    Ok(Shrunk {
        scenario,
        profile: profile.clone(),
        finding: finding.clone(),
        checks,
        runs: oracle.runs.get(),
        before: oracle.original_size,
        after,
        other_seeds,
        fails_without_faults: oracle.fails_without_faults,
        replaced_faults,
        is_complete: has_converged && !is_interrupted,
    })
}

/// Drops the texts, profiles, expectations and invariants that are not about the finding.
fn prepare(
    scenario: &Scenario,
    profile: &Profile,
    finding: &Finding,
) -> Result<Scenario, RunError> {
    let mut file = scenario.file_under(profile);
    let mut tables = std::mem::take(&mut file.expectations);
    let Finding {
        property, detail, ..
    } = finding;

    let failed = finding
        .id
        .expectation()
        .and_then(|index| scenario.expectations().get(index));
    if let Some(expectation) = failed {
        let table = tables.swap_remove(expectation.index());
        if table.violates.is_some() && table.at.is_none() {
            return Err(RunError::refused(format!(
                "\"{detail}\" expects a violation that does not happen, so there is no failure to shrink"
            )));
        }

        // Another operand of `&&` would be another failure.
        let (_, summary) = oracle::observe(scenario, profile)?;
        let clause = expectation.failed_clause(&summary);
        file.expectations.push(Expect {
            under: Vec::new(),
            given: table.given.filter(|_| expectation.is_conditional()),
            holds: clause.map(str::to_owned).or(table.holds),
            ..table
        });
    }

    file.title = match finding.id {
        CheckId::Expectation(_) => format!("An expectation fails: {detail}"),
        CheckId::Invariant(_) => format!("The invariant {property} is violated"),
        _ => format!("{property} is violated (cause: {detail})"),
    };
    file.compare_only(profile);
    file.retain_invariants(|name| finding.id == CheckId::Invariant(name.to_owned()));
    file.summary = None;
    file.about = None;
    file.sweep = None;
    file.fuzz = None;
    file.allow.clear();
    scenario.with_file(file).map_err(RunError::refused)
}

/// Sorts the faults by time, and numbers those of each kind: `crash-1`, `crash-2`.
fn name_faults(search: &mut ShrinkState<'_>) {
    // With other names an invariant could mean another fault.
    if search
        .spec()
        .invariants
        .iter()
        .any(InvariantSpec::names_a_fault)
    {
        return;
    }

    search.attempt_with_any_seed(|file| {
        file.faults.sort_by_key(|fault| fault.at);
        let mut counts = BTreeMap::new();
        for fault in &mut file.faults {
            let count = counts.entry(fault.kind.name()).or_insert(0);
            *count += 1;
            fault.name = format!("{}-{count}", fault.kind.name());
        }
    });
}

/// Drops the seed, or replaces it with a short one.
fn lower_seed(search: &mut ShrinkState<'_>) {
    let current = search.file().seed;
    // `None` leaves the key out of the file, and compares below every seed.
    let seeds = [None].into_iter().chain(SEARCH_SEEDS.map(Some));
    for seed in seeds.take_while(|&seed| seed < current) {
        if search.attempt(|file| file.seed = seed) {
            return;
        }
    }
}
