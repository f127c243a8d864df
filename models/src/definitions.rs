//! The user's own ISR rules, formulas and invariants, as the input of a check.
//!
//! They come from `--rule` and `--invariants`, and `--set` gives *overrides* of their parameters and of settings.
//! The scenario loader already validates and applies all that. So this file adds the rules to a scenario that never
//! runs, applies the overrides, and reads the result back.

use std::sync::Arc;

use isrlab_protocol::formula::{OwnFormula, ReaderKind};
use isrlab_scenarios::file::{self, Broker, Duration, ScenarioFile, Settings, TimerPhases, Topic};
use isrlab_scenarios::{InvariantFile, OwnRule, RuleFile, Scenario};
use isrlab_sim::spec::invariant::InvariantSpec;
use itertools::Itertools;

use crate::error::CheckError;

const LAG_TIME: &str = "replica.lag.time.max.ms";

/// The broker settings that rules and invariants can read in a model.
const SETTINGS: [&str; 2] = [LAG_TIME, "min.insync.replicas"];

/// Rules and invariants, each with the table that it was read from.
#[derive(Clone, Debug, Default)]
pub struct Definitions {
    pub(crate) rules: Vec<(file::Rule, OwnRule)>,
    /// The formulas for the lag of a mirror or a share group.
    pub(crate) formulas: Vec<Arc<OwnFormula>>,
    /// The invariants for all rules.
    pub(crate) invariants: Vec<(file::Invariant, InvariantSpec)>,
    /// The broker settings after `--set`.
    pub(crate) settings: Settings,
    /// Whether the user has given a rule, a formula or a file of invariants.
    pub(crate) has_own_work: bool,
    has_overrides: bool,
}

impl Definitions {
    /// Collects the files, and applies `overrides` as a scenario does.
    ///
    /// # Errors
    /// If two rules have the same name, or an override has a mistake or means nothing in a model.
    pub fn new(
        rules: &[RuleFile],
        invariants: Vec<InvariantFile>,
        overrides: &[(String, String)],
    ) -> Result<Self, CheckError> {
        let is_known = |key: &str| key.starts_with("rule.") || SETTINGS.contains(&key);
        if let Some((key, _)) = overrides.iter().find(|(key, _)| !is_known(key)) {
            return Err(CheckError::Invalid(format!(
                "--set {key}: the model has no such setting; accepted are rule.PARAMETER, rule.NAME.PARAMETER, {}",
                SETTINGS.join(" and ")
            )));
        }
        let has_own_work = !(rules.is_empty() && invariants.is_empty());
        if !has_own_work && let Some((key, _)) = overrides.iter().find(|(key, _)| key != LAG_TIME) {
            return Err(CheckError::Invalid(format!(
                "--set {key} needs your own --rule or --invariants, because no built-in profile reads it"
            )));
        }

        let mut scenario = Scenario::from_values(idle_cluster(), "the model")?;
        for rule in rules {
            scenario = scenario.with_rule(rule)?;
        }
        let scenario = scenario.with_overrides(overrides)?;

        // A table with the key `lag` is a formula, and the others are ISR rules.
        let tables = scenario
            .file()
            .rules
            .iter()
            .filter(|table| table.lag.is_none())
            .cloned();
        Ok(Definitions {
            rules: tables.zip(scenario.rules().iter().cloned()).collect(),
            formulas: scenario.formulas().to_vec(),
            invariants: invariants
                .into_iter()
                .flat_map(|file| file.tables.into_iter().zip(file.invariants))
                .collect(),
            settings: scenario.file().settings.clone().unwrap_or_default(),
            has_own_work,
            has_overrides: !overrides.is_empty(),
        })
    }

    /// Whether the user has defined and changed nothing.
    pub(crate) fn is_empty(&self) -> bool {
        !(self.has_own_work || self.has_overrides)
    }

    /// Returns the formulas for the model of one kind of reader.
    ///
    /// # Errors
    /// If there is an ISR rule, a broker setting, or a formula with the inputs of the other kind.
    pub fn formulas_for(&self, kind: ReaderKind) -> Result<Vec<Arc<OwnFormula>>, CheckError> {
        let problem = if let Some((rule, _)) = self.rules.first() {
            format!("--rule: {} is an ISR rule", rule.name())
        } else if let Some(formula) = self.formulas.iter().find(|formula| !formula.fits(kind)) {
            format!("--rule: {} is not a formula for a {kind}", formula.text)
        } else if let Some(key) = SETTINGS.iter().find(|key| self.settings.has(key)) {
            format!("--set {key}: the model has no such setting")
        } else {
            return Ok(self.formulas.clone());
        };

        let inputs = kind.inputs().iter().join(", ");
        Err(CheckError::Invalid(format!(
            "{problem}; this model takes a formula over {inputs}"
        )))
    }

    /// Returns the `replica.lag.time.max.ms` of `--set`, if it is given.
    pub(crate) fn lag_time_ms(&self) -> Option<i64> {
        let time = self.settings.get::<file::Millis<1, { i64::MAX }>>(LAG_TIME);
        time.map(|time| time.0 as i64)
    }

    /// Returns the `min.insync.replicas` of `--set`, if it is given.
    pub(crate) fn min_isr(&self) -> Option<u32> {
        self.settings.get("min.insync.replicas")
    }

    /// Whether there is an ISR rule of the user.
    pub fn has_isr_rules(&self) -> bool {
        !self.rules.is_empty()
    }

    /// Returns the names of the user's ISR rules.
    pub fn isr_rule_names(&self) -> impl Iterator<Item = &str> {
        self.rules.iter().map(|(table, _)| table.name())
    }

    /// Returns the names of the user's ISR rules, and then those of the formulas.
    pub fn rule_names(&self) -> impl Iterator<Item = &str> {
        let formulas = self.formulas.iter().map(|formula| formula.name.as_str());
        self.isr_rule_names().chain(formulas)
    }

    /// Whether there is an ISR rule or a formula of the user.
    pub fn has_rules(&self) -> bool {
        !(self.rules.is_empty() && self.formulas.is_empty())
    }
}

/// Returns a scenario that only exists to take the overrides.
fn idle_cluster() -> ScenarioFile {
    let broker = |id| Broker {
        id,
        ..Broker::default()
    };
    ScenarioFile {
        title: "An idle cluster".into(),
        duration: Duration::from_millis(1_000),
        timer_phases: Some(TimerPhases::Fixed),
        compare: vec!["equal-leo".into()],
        settings: Some(Settings::default().with("replica.fetch.wait.max.ms", "0s")),
        brokers: (1..=3).map(broker).collect(),
        topics: vec![Topic {
            name: "records".into(),
            replicas: vec![vec![1, 2, 3]],
            ..Topic::default()
        }],
        ..ScenarioFile::default()
    }
}
