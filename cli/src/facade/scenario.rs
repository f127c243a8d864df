//! The library's counterpart of `isrlab replay` and `isrlab sweep`. It turns a scenario and its options into a
//! [`Plan`], which lists the runs, and does them in memory.

use std::path::PathBuf;
use std::sync::Arc;

use isrlab_protocol::membership::IsrRule;
use isrlab_runner::{
    AllRuns, FurtherSeeds, Gate, Plan, PlanResults, Records, Repeat, Rounds, RunError, Strategy,
    cores,
};
use isrlab_scenarios::file::ScenarioFile;
use isrlab_scenarios::{ByDefault, Changes, OutsideFiles};
use isrlab_settings::{FileKind, LOADERS};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::Observer;

use super::error::Error;
use super::results::Results;

/// The name in messages about a scenario that has no file.
const UNNAMED: &str = "scenario.toml";

/// A cluster with its faults and expectations, and the options of its runs.
///
/// The options are checked when it runs. They apply in this order: rules, properties,
/// [`set`](Self::set), sweep.
#[derive(Clone, Debug)]
#[must_use]
pub struct Scenario {
    /// The scenario before `changes` are applied.
    written: isrlab_scenarios::Scenario,
    /// The scenario's name or path on a command line.
    reference: String,
    changes: Changes,
    seeds: Option<u64>,
    threads: usize,
    strict: bool,
    gate: Gate,
}

impl Scenario {
    /// Reads a built-in scenario (see `isrlab list`), or a scenario file.
    ///
    /// The expectations of a file apply to every run. A built-in scenario drops its own if an option changes it.
    ///
    /// # Errors
    /// If it cannot be read, has a mistake, or names a recorded file outside its folder.
    pub fn load(name_or_path: &str) -> Result<Self, Error> {
        let written = isrlab_scenarios::Scenario::load(name_or_path, OutsideFiles::Refuse)
            .map_err(|error| FileKind::Scenario.explain(name_or_path.as_ref(), error))?;
        Ok(Self::new(written, name_or_path))
    }

    /// Reads the text of a scenario file. Messages call it `scenario.toml`.
    ///
    /// # Errors
    /// If it has a mistake.
    pub fn parse(toml: &str) -> Result<Self, Error> {
        let written = isrlab_scenarios::Scenario::parse(toml, UNNAMED)?;
        Ok(Self::new(written, UNNAMED))
    }

    /// Builds a scenario from the types in [`file`](mod@crate::file).
    ///
    /// ```
    /// use isrlab::file::{Duration, ScenarioFile, Topic};
    ///
    /// let scenario = isrlab::Scenario::build(&ScenarioFile {
    ///     title: "Three idle brokers".into(),
    ///     duration: Duration::from_millis(5_000),
    ///     broker_count: Some(3),
    ///     topics: vec![Topic { name: "orders".into(), replication_factor: Some(3), ..Topic::default() }],
    ///     ..ScenarioFile::default()
    /// })?;
    /// assert_eq!(scenario.replay()?.runs[0].count("isr_shrinks")?, 0);
    /// # Ok::<(), isrlab::Error>(())
    /// ```
    ///
    /// # Errors
    /// If it has a mistake. Lines refer to [`ScenarioFile::to_toml`].
    pub fn build(file: &ScenarioFile) -> Result<Self, Error> {
        let written = isrlab_scenarios::Scenario::from_values(file.clone(), UNNAMED)?;
        Ok(Self::new(written, UNNAMED))
    }

    fn new(written: isrlab_scenarios::Scenario, reference: &str) -> Self {
        Scenario {
            written,
            reference: reference.into(),
            changes: Changes::default(),
            seeds: None,
            threads: cores(),
            strict: false,
            gate: Gate::default(),
        }
    }

    /// Adds a profile, such as `kafka-3.9.1` or `pre-4485`. Added profiles replace the scenario's.
    pub fn profile(mut self, name: &str) -> Self {
        self.changes.profiles.push(name.into());
        self
    }

    /// Adds the profile `base` with an ISR rule in Rust on top, after those of
    /// [`profile`](Self::profile). Results call it `BASE+RULE`, and that name must be unique.
    /// Only expectations without `under` apply to it.
    pub fn profile_with_rule(mut self, base: &str, rule: impl IsrRule) -> Self {
        self.changes.rust_rules.push((base.into(), Arc::new(rule)));
        self
    }

    /// Adds a rule file, or a rule of `isrlab list --rules`. It runs on top of each
    /// [`profile`](Self::profile), unless one of them names a rule, as in `kafka-4.4+hybrid`.
    ///
    /// It also takes a formula for a lag, as a file or as an expression such as `end_offset - lro - 1`.
    pub fn rule(mut self, name_or_path: &str) -> Self {
        self.changes.rules.push(name_or_path.into());
        self
    }

    /// Adds the `[[invariant]]` tables of a file.
    pub fn invariants(mut self, path: &str) -> Self {
        self.changes.invariants.push(path.into());
        self
    }

    /// Applies the settings of real brokers or clients, such as `server.properties`.
    pub fn properties(mut self, path: impl Into<PathBuf>) -> Self {
        self.changes.properties.push(path.into());
        self
    }

    /// Replaces a value, as in `set("replica.lag.time.max.ms", "5s")` or `set("seed", 7)`.
    pub fn set(mut self, key: &str, value: impl ToString) -> Self {
        self.changes.overrides.push((key.into(), value.to_string()));
        self
    }

    /// Sets the number of consecutive seeds; at least 1. [`replay`](Self::replay) has the default. In a sweep it is the
    /// scenario's, or 20 if it has expectations.
    pub fn seeds(mut self, count: u64) -> Self {
        self.seeds = Some(count);
        self
    }

    /// Limits the parallel runs, which does not affect results. The default is all cores.
    pub fn threads(mut self, count: usize) -> Self {
        self.threads = count;
        self
    }

    /// Makes it a test, as an expectation, an invariant or [`require`](Self::require) does. A loss that the settings
    /// allow then fails, and an untested expectation, fault or setting makes the results incomplete.
    pub fn strict(mut self) -> Self {
        self.strict = true;
        self
    }

    /// Demands that each run tests this guarantee or invariant, and that it holds, whatever is expected or allowed.
    pub fn require(mut self, property: &str) -> Self {
        self.gate.require.push(property.into());
        self
    }

    /// Tolerates violations by their property, their cause or `PROPERTY:CAUSE`.
    /// `all` stands for each one that is not required.
    pub fn allow(mut self, name: &str) -> Self {
        self.gate.allow.push(name.into());
        self
    }

    /// Runs each profile with each seed, like `isrlab replay`.
    ///
    /// Without [`seeds`](Self::seeds) or the key `seed`, your own test tries 20 seeds until one fails. All of them decide
    /// the outcome, but [`Results::runs`] has only one: the seed that failed, or else the first incomplete one, or
    /// else the first.
    ///
    /// # Errors
    /// If an option has a mistake, or a run overloads the simulator.
    pub fn replay(&self) -> Result<Results, Error> {
        let (plan, notes) = self.plan()?;
        match self.seeds {
            Some(_) => Results::of(&plan, AllRuns, notes),
            None => Results::of(&plan.with_further_seeds(), FurtherSeeds::default(), notes),
        }
    }

    /// Runs all combinations of values, like `isrlab sweep`. Each of `vary` is a list such as
    /// `replica.lag.time.max.ms=5s,10s`, or a range such as `link.follower.latency=1ms..50ms/8`.
    /// Without any, it runs the scenario's `[sweep]`.
    ///
    /// # Errors
    /// As for [`replay`](Self::replay). All combinations are checked before the first run.
    pub fn sweep(&self, vary: &[&str]) -> Result<Results, Error> {
        let (plan, notes) = self.plan()?;
        Results::of(&plan.into_sweep(vary, self.seeds)?, AllRuns, notes)
    }

    /// Replays one run, and passes its events to `observer`.
    ///
    /// # Errors
    /// As for [`replay`](Self::replay), if there are several profiles or seeds, or if the observer
    /// sets `samples_from`.
    pub fn observe(&self, observer: &mut dyn Observer) -> Result<Results, Error> {
        let (plan, notes) = self.plan()?;
        if observer.interest().samples_from != SimTime::ZERO {
            return Err(Error::invalid(
                "samples_from must be 0, because the checks need every sample",
            ));
        }
        if plan.runs() > 1 {
            return Err(Error::Invalid(format!(
                "an observer gets one run, but there are {}; choose one profile and one seed",
                plan.runs()
            )));
        }
        Results::of(&plan, Observed(observer), notes)
    }

    /// Returns the plan of a replay, and the notes about its options.
    fn plan(&self) -> Result<(Plan, Vec<String>), Error> {
        if self.seeds == Some(0) {
            return Err(Error::invalid("the number of seeds must be at least 1"));
        }

        let (scenario, notes) =
            self.changes
                .apply(self.written.clone(), ByDefault::Compared, LOADERS)?;
        let mut plan = Plan::replay(scenario, &self.reference);
        plan.seeds.count = self.seeds.unwrap_or(1);
        plan.threads = self.threads;
        plan.strict = self.strict;
        plan.gate = self.gate.clone();
        Ok((plan, notes))
    }
}

/// Does the only run of a plan on this thread, because the user's observer may not move to another.
struct Observed<'a>(&'a mut dyn Observer);

impl Strategy for Observed<'_> {
    type Findings = ();

    fn run(&mut self, rounds: &mut Rounds<'_>) -> Result<(), RunError> {
        let plan = rounds.plan();
        let repeat = Repeat::of(plan, 0, plan.seeds.first)?.with_samples();
        let run = repeat.run(self.0, &mut |_| true)?;
        rounds.replace(vec![run.ok_or(RunError::Interrupted)?.record])
    }

    fn add_up(self, plan: &Plan, records: Records<'_>) -> Result<(PlanResults, ()), RunError> {
        AllRuns.add_up(plan, records)
    }
}
