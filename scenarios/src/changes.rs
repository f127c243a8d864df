//! The options that change a scenario. The commands and the Rust library share them.
//!
//! [`Changes::apply`] adds rules and invariants, selects the profiles that will run, and then applies
//! `--properties` and `--set`. Those two come last, because their values are checked under the selected profiles.

use std::path::PathBuf;
use std::sync::Arc;

use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::formula::ReaderKind;
use isrlab_sim::protocol::membership::IsrRule;
use itertools::Itertools;

use crate::build::rules::OwnRule;
use crate::diagnostic::LoadError;
use crate::rule_file::RuleFile;
use crate::scenario::{Scenario, Selection};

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

impl Changes {
    /// Returns the changed scenario, and a note for each added rule that does not run.
    ///
    /// # Errors
    /// If a file cannot be read, or a change has a mistake under a profile that will run.
    pub fn apply(
        &self,
        mut scenario: Scenario,
        default: ByDefault,
    ) -> Result<(Scenario, Vec<String>), LoadError> {
        let own_rule_count = scenario.rules().len();
        for reference in &self.rules {
            scenario = scenario.with_rule(&RuleFile::load(reference)?)?;
        }
        for path in &self.invariants {
            scenario = scenario.with_invariants(path)?;
        }

        // The version comes before the selection, because rules run on top of it.
        let properties = scenario.read_properties(&self.properties)?;
        if self.profiles.is_empty() && !self.overrides.iter().any(|(key, _)| key == "compare") {
            scenario = scenario.with_version_of(&properties)?;
        }

        // The rules of `--rule` follow the scenario's own.
        let added = &scenario.rules()[own_rule_count..];
        let mut profiles = self.select(&scenario, added, default)?;
        self.add_rust_rules(&scenario, &mut profiles)?;

        // Without a selection, the scenario's profiles apply, and they include every rule.
        let is_unused = |own: &&OwnRule| {
            !profiles.is_empty() && !profiles.iter().any(|profile| own.is_in(profile))
        };
        let notes = Vec::from_iter(added.iter().filter(is_unused).map(|own| {
            let name = own.rule.name();
            format!("the rule {name} does not run, because no --profile names it")
        }));
        scenario = scenario.select(match default {
            ByDefault::First if profiles.is_empty() => Selection::First,
            _ => Selection::Given(profiles),
        });

        if !self.properties.is_empty() {
            scenario = scenario.with_settings_of(properties)?;
        }
        if !self.overrides.is_empty() {
            scenario = scenario.with_overrides(&self.overrides)?;
        }
        check_formulas_are_used(&scenario)?;
        Ok((scenario, notes))
    }

    /// Resolves the names of `--profile`, and combines them with the `rules` of `--rule`.
    /// An empty result leaves the choice to the scenario.
    fn select(
        &self,
        scenario: &Scenario,
        rules: &[OwnRule],
        default: ByDefault,
    ) -> Result<Vec<Profile>, LoadError> {
        let has_rule = |profile: &&Profile| rules.iter().any(|own| own.is_in(profile));
        let named = self.profiles.iter().map(|name| resolve(scenario, name));
        let mut profiles: Vec<Profile> = named.try_collect()?;

        let keeps_compared = default == ByDefault::Compared && self.rust_rules.is_empty();
        if profiles.is_empty() && !keeps_compared {
            profiles.extend(scenario.profiles().iter().filter(has_rule).cloned());
        } else if !rules.is_empty() && profiles.iter().all(|profile| profile.custom.is_none()) {
            // No named profile has a custom rule, so each rule runs on top of each profile.
            let on_top = |profile| rules.iter().map(move |own| own.on(profile));
            profiles = profiles.iter().flat_map(on_top).collect();
        }

        Ok(profiles
            .into_iter()
            .unique_by(|profile| profile.name().to_owned())
            .collect())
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
            if scenario.rules().iter().any(|own| own.is_in(&profile))
                || profiles.iter().any(|other| other.name() == name)
            {
                return refuse("another rule has this name");
            }
            profiles.push(profile);
        }
        Ok(())
    }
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
    let profile = scenario.profile(name);
    profile.map_err(|error| LoadError::in_file("--profile", error.to_string(), None))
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
