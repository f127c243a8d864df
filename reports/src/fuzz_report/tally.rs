//! Adds up the runs of a search. Its memory does not grow with their number.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_runner::evaluate::ViolationKind;
use isrlab_runner::fuzz::Generator;
use isrlab_runner::{CANNOT_RUN, Finding, FuzzRun, Plan, shrink};
use isrlab_scenarios::file::{FaultKind, ScenarioFile};
use isrlab_sim::cluster::{AbstractState, Condition};
use isrlab_sim::properties::Property;
use itertools::Itertools;

use super::{Example, Found, Occurrence, Reached, SavedScenario, SearchResults, Severity, Target};
use crate::story::Story;

/// The results do not depend on how the runs of different profiles are interleaved.
pub(crate) struct Tally<'a> {
    plan: &'a Plan,
    runs: u64,
    profiles: Vec<Counts>,
    groups: BTreeMap<Finding, Group>,
}

/// The coverage of one profile. The numbers count runs.
#[derive(Default)]
struct Counts {
    faults: Vec<(FaultKind, u64)>,
    acknowledged: u64,
    tested_recovery: u64,
    expectations: BTreeMap<String, u64>,
    invariants: BTreeMap<String, u64>,
    states: BTreeSet<AbstractState>,
}

/// The runs with one finding.
#[derive(Default)]
struct Group {
    /// By the index of the profile.
    occurrences: BTreeMap<usize, Occurrence>,
    /// The error of the first run under each profile, by its index.
    errors: BTreeMap<usize, String>,
    /// By seed and index of the profile.
    examples: BTreeMap<(u64, usize), ScenarioFile>,
}

impl<'a> Tally<'a> {
    pub fn new(plan: &'a Plan) -> Self {
        let profiles = plan.profiles.iter().map(|profile| {
            let kinds = Generator::new(&plan.scenario, profile).kinds();
            Counts {
                faults: kinds.into_iter().map(|kind| (kind, 0)).collect(),
                ..Counts::default()
            }
        });
        Tally {
            plan,
            runs: 0,
            profiles: profiles.collect(),
            groups: BTreeMap::new(),
        }
    }

    fn allowed_names(&self) -> impl Iterator<Item = &String> {
        let table = self.plan.scenario.file().fuzz.iter();
        (table.flat_map(|table| &table.allow)).chain(&self.plan.fuzz.allow)
    }

    pub fn severity(&self, finding: &Finding) -> Severity {
        match finding.kind {
            ViolationKind::SelfCheck if finding.property == CANNOT_RUN => Severity::NotTested,
            ViolationKind::SelfCheck => Severity::Bug,
            ViolationKind::AllowedLoss if !self.plan.strict => Severity::AllowedLoss,
            _ if self.allowed_names().any(|name| finding.is_named(name)) => Severity::Allowed,
            _ => Severity::Failure,
        }
    }

    /// Adds a run under the profile with the index `cell`. The seeds of a profile must ascend.
    pub fn add(&mut self, cell: usize, seed: u64, run: &FuzzRun) {
        self.runs += 1;
        let counts = &mut self.profiles[cell];
        for (kind, runs) in &mut counts.faults {
            *runs += u64::from(run.effective.contains(kind));
        }
        counts.acknowledged += u64::from(run.acknowledged);
        counts.tested_recovery += u64::from(run.tested_recovery);
        for sentence in &run.tested_expectations {
            *counts.expectations.entry(sentence.clone()).or_default() += 1;
        }
        for name in &run.tested_invariants {
            *counts.invariants.entry(name.clone()).or_default() += 1;
        }
        let visits = run.discoveries.iter();
        (counts.states).extend(visits.map(|visit| AbstractState(visit.state)));
        for finding in &run.findings {
            let group = self.groups.entry(finding.clone()).or_default();
            let occurrence = group.occurrences.entry(cell).or_insert_with(|| Occurrence {
                criterion: self.plan.profile(cell).name.to_owned(),
                runs: 0,
                first_seed: seed,
            });
            occurrence.runs += 1;
            if let Some(error) = &run.error {
                group.errors.entry(cell).or_insert_with(|| error.clone());
            }
            if let Some(file) = &run.file {
                group.examples.insert((seed, cell), file.clone());
                if group.examples.len() > self.plan.fuzz.examples_max(&finding.cause) {
                    group.examples.pop_last();
                }
            }
        }
    }

    /// Runs an example again, and returns the text for its `about`.
    fn story(&self, example: &ScenarioFile, finding: &Finding) -> Option<String> {
        let scenario = self.plan.scenario.with_file(example.clone()).ok()?;
        let profile = &scenario.variants()[0];
        let outcome = shrink::outcome(&scenario, profile).ok()?;
        let story = Story::of_run(&scenario, profile, finding, &outcome, false).ok()?;
        Some(story.text())
    }

    /// Returns the results, and the name and text of each example's file.
    pub fn finish(&self) -> (SearchResults, Vec<(String, String)>) {
        let groups = self.groups.iter();
        let groups = groups.sorted_by_key(|(finding, _)| self.severity(finding));
        let mut files: Vec<(String, String)> = Vec::new();
        let mut stem_counts: BTreeMap<String, usize> = BTreeMap::new();
        let mut found = Vec::new();
        for (finding, group) in groups {
            let examples = group.examples.iter().map(|(&(seed, cell), scenario)| {
                let criterion = self.plan.profile(cell).name.to_owned();
                let stem = file_stem(finding);
                let count = stem_counts.entry(stem.clone()).or_default();
                *count += 1;
                let file = match count {
                    1 => format!("{stem}.found.toml"),
                    _ => format!("{stem}-{count}.found.toml"),
                };
                let comment = format!("# isrlab fuzz drew this for seed {seed} under {criterion}.");
                // A run that did not reach its end has no story, and may panic again.
                let story = (group.errors.is_empty()).then(|| self.story(scenario, finding));
                let scenario = ScenarioFile {
                    about: story.flatten(),
                    ..scenario.clone()
                };
                files.push((file.clone(), format!("{comment}\n{}", scenario.to_toml())));
                let faults = scenario.faults.len();
                Example {
                    criterion,
                    seed,
                    as_found: SavedScenario { file, faults },
                    shrunk: None,
                    other_seeds: None,
                    fails_without_faults: false,
                }
            });
            found.push(Found {
                finding: finding.clone(),
                severity: self.severity(finding),
                error: group.errors.values().next().cloned(),
                occurrences: group.occurrences.values().cloned().collect(),
                examples: examples.collect(),
            });
        }
        let is_unused = |name: &&String| !self.groups.keys().any(|it| it.is_named(name));
        let states = self.profiles.iter().flat_map(|counts| &counts.states);
        let cells = 0..self.profiles.len();
        let file = self.plan.scenario.file();
        let is_random = (file.fuzz.iter()).any(|table| table.random_cluster == Some(true));
        let results = SearchResults {
            runs: self.runs,
            states: states.unique().count(),
            found,
            allowed_but_not_found: (self.allowed_names().filter(is_unused).unique().cloned())
                .collect(),
            faults_replaced: file.faults.len(),
            is_safe: (file.fuzz.as_ref()).is_none_or(|limits| limits.safe != Some(false)),
            lacks_producer: !is_random && file.producers.is_empty(),
            coverage: cells.flat_map(|cell| self.coverage(cell)).collect(),
        };
        (results, files)
    }

    fn coverage(&self, cell: usize) -> Vec<Reached> {
        let counts = &self.profiles[cell];
        let mut rows = Vec::new();
        let mut push = |kind, name: &str, count| {
            rows.push(Reached {
                criterion: self.plan.profile(cell).name.to_owned(),
                kind,
                name: name.to_owned(),
                count,
            });
        };
        for (kind, runs) in &counts.faults {
            push(Target::Fault, &kind.name(), *runs);
        }
        for (property, runs) in [
            (Property::AcknowledgedIsKept, counts.acknowledged),
            (Property::Recovers, counts.tested_recovery),
        ] {
            push(Target::Property, property.name(), runs);
        }
        for expectation in self.plan.scenario.expectations() {
            let runs = counts.expectations.get(expectation.that());
            push(Target::Expectation, expectation.that(), *runs.unwrap_or(&0));
        }
        for invariant in self.plan.scenario.invariants_under(self.plan.profile(cell)) {
            let runs = counts.invariants.get(&invariant.name);
            push(Target::Invariant, &invariant.name, *runs.unwrap_or(&0));
        }
        for &condition in Condition::ALL {
            let states = counts.states.iter().filter(|it| it.contains(condition));
            push(Target::Condition, condition.name(), states.count() as u64);
        }
        rows
    }
}

/// Returns the cause, or the property if the cause is empty, a sentence or a place in the source code.
fn file_stem(finding: &Finding) -> String {
    match finding.kind == ViolationKind::SelfCheck || finding.is_users() {
        true => finding.property.clone(),
        false => (finding.cause).replace(|c: char| !c.is_ascii_alphanumeric(), "-"),
    }
}
