//! Resolves the arguments that refer to something else: files of rules, and releases of Kafka.

use std::fmt::Debug;
use std::str::FromStr;

use isrlab_models::{CheckError, Definitions};
use isrlab_protocol::Profile;
use isrlab_scenarios::key_value;
use isrlab_settings::LOADERS;
use itertools::Itertools;

/// Gets a name of `--profile`, and the name of the profile that it selects.
pub(super) type Report = fn(&str, &str);

/// Reads the files of `--rule` and `--invariants`, and applies `--set`.
pub(super) fn definitions(
    rules: &[String],
    invariants: &[String],
    set: &[String],
) -> Result<Definitions, CheckError> {
    let rules: Vec<_> = rules
        .iter()
        .map(|rule| (LOADERS.rule)(rule))
        .try_collect()?;
    let load = |path| (LOADERS.invariants)(path, &[]);
    let invariants = invariants
        .iter()
        .map(String::as_str)
        .map(load)
        .try_collect()?;
    let split = |text| {
        key_value(text).map_err(|error| CheckError::Invalid(format!("--set {text}: {error}")))
    };
    let overrides: Vec<_> = set.iter().map(String::as_str).map(split).try_collect()?;

    Definitions::new(&rules, invariants, &overrides)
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
