//! The options that change a scenario. The commands and the Rust library share them.
//!
//! [`Changes::apply`] adds rules and invariants, selects the profiles that will run, and then applies
//! `--set` and `--properties`. Those two come last, because their values are checked under the selected profiles.
//!
//! An *added* rule comes from `--rule`, and not from the scenario's file. The options *request* these profiles:
//!
//! | `--profile` names | added rules | requested profiles |
//! | --- | --- | --- |
//! | nothing | none | none |
//! | nothing | some | the scenario's profiles with an added rule, unless its whole comparison runs |
//! | profiles | none | the named ones |
//! | profiles without custom rules | some | each added rule on top of each named profile |
//! | a profile with a custom rule | some | the named ones |
//!
//! Each rule in Rust requests one more profile. If no profile is requested, [`ByDefault`] selects among the scenario's.

use std::path::PathBuf;
use std::sync::Arc;

use isrlab_protocol::Profile;
use isrlab_protocol::formula::ReaderKind;
use isrlab_protocol::membership::IsrRule;
use isrlab_sim::spec::FaultSpec;
use itertools::Itertools;

use crate::build::rules::{OwnRule, ProfileError};
use crate::scenario::rule_file::{InvariantFile, RuleFile};
use crate::scenario::{Scenario, Selection};
use crate::text::diagnostic::LoadError;

/// The user's changes to a scenario, not yet checked.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// The names of `--profile`.
    pub profiles: Vec<String>,
    /// The names, files or expressions of `--rule`.
    pub rules: Vec<String>,
    /// More profiles: each is the name of its base, and a rule on top.
    pub rust_rules: Vec<(String, Arc<dyn IsrRule>)>,
    /// The files of `--invariants`.
    pub invariants: Vec<String>,
    /// The files of `--properties`.
    pub properties: Vec<PathBuf>,
    /// The keys and values of `--set`.
    pub overrides: Vec<(String, String)>,
}

/// The functions that read the files which [`Changes`] names. They come from the importer of settings, because only it
/// recognises a file of Kafka, also one that was given to the wrong option.
#[derive(Clone, Copy, Debug)]
pub struct Loaders {
    /// Stands for [`RuleFile::load`].
    pub rule: fn(&str) -> Result<RuleFile, LoadError>,
    /// Stands for [`InvariantFile::load`].
    pub invariants: fn(&str, &[FaultSpec]) -> Result<InvariantFile, LoadError>,
    /// Returns the scenario with the settings of these files.
    pub properties: fn(&Scenario, &[PathBuf]) -> Result<Scenario, LoadError>,
}

/// The profiles that a command runs if `--profile` names none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ByDefault {
    /// The profiles of the scenario, and the rules of `--rule`.
    Compared,
    /// The rules of `--rule`, or else the profiles of the scenario.
    Rules,
    /// The rules of `--rule`, or else the first profile of the scenario.
    First,
}

impl ByDefault {
    /// Returns the selection for options that request no profile.
    fn fallback(self) -> Selection {
        match self {
            ByDefault::Compared | ByDefault::Rules => Selection::ALL,
            ByDefault::First => Selection::First,
        }
    }
}

impl Changes {
    /// Returns the changed scenario, and notes about the profiles that an added rule does not reach.
    ///
    /// # Errors
    /// If a file cannot be read, or a change has a mistake under a profile that will run.
    pub fn apply(
        &self,
        mut scenario: Scenario,
        default: ByDefault,
        load: Loaders,
    ) -> Result<(Scenario, Vec<String>), LoadError> {
        let first_added = scenario.rules().len();
        for reference in &self.rules {
            scenario = scenario.with_rule(&(load.rule)(reference)?)?;
        }
        for path in &self.invariants {
            let file = (load.invariants)(path, &scenario.blueprint.faults)?;
            scenario = scenario.with_layers([file.layer])?;
        }

        // The rules of `--rule` follow those of the scenario's file.
        let added = &scenario.rules()[first_added..];
        let requested = self.requested_profiles(&scenario, added, default)?;
        let (selection, notes) = if requested.is_empty() {
            (default.fallback(), Vec::new())
        } else {
            let mut notes = unused_rule_notes(added, &requested);
            notes.extend(plain_profile_notes(added, &requested));
            (Selection::Given(requested), notes)
        };
        scenario = scenario.select(selection);

        scenario = self.with_settings(scenario, load)?;
        check_formulas_are_used(&scenario)?;
        scenario.check_formula_names()?;
        Ok((scenario, notes))
    }

    /// Applies `--set`, and then resolves the files of `--properties` against the result.
    fn with_settings(&self, mut scenario: Scenario, load: Loaders) -> Result<Scenario, LoadError> {
        // An override can need another one, or the files. For example, `controller.active` needs the voters.
        let mut waiting = Vec::new();
        if self.properties.is_empty() {
            waiting.clone_from(&self.overrides);
        } else {
            for pair in &self.overrides {
                waiting.push(pair.clone());
                let with_waiting = scenario.with_overrides(&waiting);
                if let Ok(changed) = with_waiting {
                    scenario = changed;
                    waiting.clear();
                } else if let Ok(changed) = scenario.with_overrides(std::slice::from_ref(pair)) {
                    scenario = changed;
                    waiting.pop();
                }
            }
            scenario = (load.properties)(&scenario, &self.properties)?;
        }

        if waiting.is_empty() {
            return Ok(scenario);
        }
        scenario.with_overrides(&waiting)
    }

    /// Returns the profiles that the options request, each once. The table at the top of this file has the cases.
    fn requested_profiles(
        &self,
        scenario: &Scenario,
        added: &[OwnRule],
        default: ByDefault,
    ) -> Result<Vec<Profile>, LoadError> {
        let runs_whole_comparison = default == ByDefault::Compared && self.rust_rules.is_empty();
        let profiles = if !self.profiles.is_empty() {
            self.named_profiles(scenario, added)?
        } else if runs_whole_comparison {
            // The scenario's profiles already include every added rule.
            Vec::new()
        } else {
            let has_added_rule = |profile: &&Profile| added.iter().any(|rule| rule.is_in(profile));
            scenario
                .profiles()
                .iter()
                .filter(has_added_rule)
                .cloned()
                .collect::<Vec<_>>()
        };

        let mut requested: Vec<Profile> = profiles
            .into_iter()
            .unique_by(|profile| profile.name().to_owned())
            .collect();
        self.add_rust_rules(scenario, &mut requested)?;
        Ok(requested)
    }

    /// Resolves the names of `--profile`. Unless one has a custom rule, each `added` rule runs on top of each.
    fn named_profiles(
        &self,
        scenario: &Scenario,
        added: &[OwnRule],
    ) -> Result<Vec<Profile>, LoadError> {
        let named: Vec<Profile> = self
            .profiles
            .iter()
            .map(|name| resolve(scenario, name))
            .try_collect()?;
        if added.is_empty() || named.iter().any(|profile| profile.custom.is_some()) {
            return Ok(named);
        }

        let pairs = named.iter().cartesian_product(added);
        pairs
            .map(|(profile, rule)| rule.on_named(profile).map_err(refused_profile))
            .collect()
    }

    /// Adds a profile `BASE+RULE` for each rule that is written in Rust.
    fn add_rust_rules(
        &self,
        scenario: &Scenario,
        profiles: &mut Vec<Profile>,
    ) -> Result<(), LoadError> {
        for (base, rule) in &self.rust_rules {
            let base = resolve(scenario, base)?;
            let name = format!("{}+{}", base.name(), rule.name());
            let refuse = |message| Err(LoadError::in_file(&name, message, None));
            if base.custom.is_some() {
                return refuse("a profile can have only one custom rule");
            }

            let profile = base.with_shared_rule(&name, rule.clone());
            // Scenarios and results identify a rule by its name.
            if scenario.rules().iter().any(|other| other.is_in(&profile))
                || profiles.iter().any(|other| other.name() == name)
            {
                return refuse("another rule has this name");
            }
            profiles.push(profile);
        }
        Ok(())
    }
}

/// Returns a note for each added rule that is in none of the `requested` profiles.
fn unused_rule_notes(added: &[OwnRule], requested: &[Profile]) -> Vec<String> {
    let is_unused = |rule: &&OwnRule| !requested.iter().any(|profile| rule.is_in(profile));
    added
        .iter()
        .filter(is_unused)
        .map(|unused| {
            let name = unused.rule.name();
            format!("the rule {name} does not run, because no --profile names it")
        })
        .collect()
}

/// Returns a note for each of the `requested` profiles that runs only without the `added` rules.
/// A profile that also runs with a rule is its baseline, and needs no note.
fn plain_profile_notes(added: &[OwnRule], requested: &[Profile]) -> Vec<String> {
    let runs_with_rule = |base: &Profile| {
        requested
            .iter()
            .any(|other| other.custom.is_some() && other.base_name() == base.base_name())
    };
    requested
        .iter()
        .filter(|profile| !added.is_empty() && !runs_with_rule(profile))
        .map(|profile| {
            let name = profile.name();
            format!("{name} runs without --rule, because another --profile names a rule")
        })
        .collect()
}

/// Refuses a formula that fits no reader of the scenario.
fn check_formulas_are_used(scenario: &Scenario) -> Result<(), LoadError> {
    let has_reader = |kind| match kind {
        ReaderKind::Mirror => !scenario.file().mirrors.is_empty(),
        ReaderKind::ShareGroup => !scenario.file().share_groups.is_empty(),
    };

    for formula in scenario.formulas() {
        let mut kinds = ReaderKind::ALL
            .into_iter()
            .filter(|&kind| formula.fits(kind));
        if !kinds.clone().any(has_reader) {
            let message = format!(
                "the formula {} ({}) is for a {}, but the scenario has none",
                formula.name,
                formula.text,
                kinds.join(" or ")
            );
            let help = "the scenario kafka-14112 has a mirror, and kip-1226 has a share group";
            return Err(LoadError::in_file(
                scenario.name(),
                message,
                Some(help.to_owned()),
            ));
        }
    }
    Ok(())
}

fn resolve(scenario: &Scenario, name: &str) -> Result<Profile, LoadError> {
    scenario.profile(name).map_err(refused_profile)
}

fn refused_profile(error: ProfileError) -> LoadError {
    LoadError::in_file("--profile", error.to_string(), None)
}

/// Splits the argument of `--set` at its first `=`, and trims both parts.
///
/// # Errors
/// If it has no `=` or no key.
pub fn key_value(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok((key.trim().to_owned(), value.trim().to_owned()))
        }
        _ => Err("expected KEY=VALUE, such as replica.lag.time.max.ms=5s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_value_needs_both() {
        assert_eq!(key_value("a.b=c=d"), Ok(("a.b".into(), "c=d".into())));
        assert_eq!(key_value("a ="), Ok(("a".into(), String::new())));
        assert!(key_value("a").is_err() && key_value("=5").is_err());
    }
}
