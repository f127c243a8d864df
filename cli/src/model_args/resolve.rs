//! Resolves the arguments that refer to something else: files of rules, and releases of Kafka.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::str::FromStr;

use isrlab_models::{CheckError, Definitions};
use isrlab_protocol::Profile;
use isrlab_scenarios::{InvariantFile, LoadError, RuleFile, key_value};
use isrlab_settings::LOADERS;
use itertools::Itertools;
use serde::{Deserialize, Serialize};

/// Gets a name of `--profile`, and the name of the profile that it selects.
pub(super) type Report = fn(&str, &str);

/// The text of each file that a check reads, by its name on the command line.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct InputFiles(BTreeMap<String, String>);

impl InputFiles {
    /// The names of the files, as they were on the command line.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    /// Reads the files of `--rule` and `--invariants`, and applies `--set`.
    pub(super) fn definitions(
        &mut self,
        rules: &[String],
        invariants: &[String],
        set: &[String],
    ) -> Result<Definitions, CheckError> {
        let rules: Vec<_> = rules.iter().map(|name| self.rule(name)).try_collect()?;
        let invariants = invariants
            .iter()
            .map(|name| self.invariants(name))
            .try_collect()?;
        let split = |text| {
            key_value(text).map_err(|error| CheckError::Invalid(format!("--set {text}: {error}")))
        };
        let overrides: Vec<_> = set.iter().map(String::as_str).map(split).try_collect()?;

        Definitions::new(&rules, invariants, &overrides)
    }

    fn rule(&mut self, name: &str) -> Result<RuleFile, LoadError> {
        if let Some(text) = self.0.get(name) {
            return RuleFile::parse(text, name);
        }
        let rule = (LOADERS.rule)(name)?;
        self.0
            .extend(rule.text().map(|text| (name.to_owned(), text.to_owned())));
        Ok(rule)
    }

    fn invariants(&mut self, name: &str) -> Result<InvariantFile, LoadError> {
        if let Some(text) = self.0.get(name) {
            return InvariantFile::parse(text, name, &[]);
        }
        let file = (LOADERS.invariants)(name, &[])?;
        self.0.insert(name.to_owned(), file.text().to_owned());
        Ok(file)
    }
}

/// The names that a model takes in `--profile`.
pub(super) struct ProfileNames<'a> {
    pub built_in: &'a [&'static str],
    /// Maps a profile of the simulator to the name of the model's profile with the same rules, if there is one.
    pub covering: fn(Profile) -> Option<&'static str>,
}

impl ProfileNames<'_> {
    /// Replaces each release with the profile that covers it. Fails if the model has no such profile or rule.
    pub(super) fn resolve(
        &self,
        names: &[String],
        definitions: &Definitions,
        report: Report,
    ) -> Result<Vec<String>, CheckError> {
        let rules = definitions.rule_names().collect_vec();
        let find = |name: &str| {
            let same = self.built_in.iter().copied().find(|known| *known == name);
            same.or_else(|| (self.covering)(name.parse().ok()?))
        };

        let mut profiles = Vec::new();
        for name in names {
            // A name is a profile with the user's rule (`kafka-3.9.1+hybrid`), only such a rule, or only a profile.
            let profile = match name.split_once('+') {
                Some((base, rule)) if rules.contains(&rule) => {
                    find(base).map(|base| format!("{base}+{rule}"))
                }
                _ if rules.contains(&name.as_str()) => Some(name.clone()),
                _ => find(name).map(str::to_owned),
            };

            let profile = profile.ok_or_else(|| {
                let accepted = self.built_in.iter().chain(&rules).join(", ");
                CheckError::Invalid(format!(
                    "--profile {name}: no profile of this model covers it; accepted are {accepted}"
                ))
            })?;
            report(name, &profile);
            profiles.push(profile);
        }
        Ok(profiles)
    }

    /// As [`Self::resolve`], for a model that takes no rules. So each name is that of a built-in profile.
    pub(super) fn parse<P: FromStr<Err: Debug>>(
        &self,
        names: &[String],
        report: Report,
    ) -> Result<Vec<P>, CheckError> {
        let names = self.resolve(names, &Definitions::default(), report)?;
        let parse = |name: &String| name.parse().expect("a built-in profile");
        Ok(names.iter().map(parse).collect())
    }
}
