//! `--require` and `--allow`, for runs and models alike.
//!
//! The two options form a *gate*, which changes the status of checks before they decide the exit code.
//! `--allow` turns a violation into a tolerated one. `--require` does the opposite, and also demands that the
//! property was tested.

use isrlab_protocol::properties::Property;
use isrlab_scenarios::{ALLOW_ALL, CheckNames, Scenario, UnknownCheckName};
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use crate::{Check, CheckId, CheckKind, Finding, Policy, RunError, Status};

/// The properties that must hold, and the violations that are excused. A requirement takes precedence.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gate {
    /// The properties and invariants that must be tested and hold, whatever is expected or allowed.
    pub require: Vec<String>,
    /// The violations that do not fail: a name for [`Finding::is_named`], or `all`.
    /// The name of an unused setting or part excuses only that.
    pub allow: Vec<String>,
}

impl Gate {
    /// Checks its names against those of a scenario or a model.
    ///
    /// # Errors
    /// If a name is unknown, or both required and allowed.
    pub fn validate(&self, names: &CheckNames<'_>) -> Result<(), RunError> {
        let refuse = |option: &str, error: UnknownCheckName| {
            let help = error.help.map_or(String::new(), |help| format!("; {help}"));
            RunError::refused(format!(
                "{option}: {}{help}\n  accepted: {}",
                error.message, error.accepted
            ))
        };

        for name in &self.require {
            let result = names.check_property(name);
            result.map_err(|error| refuse("--require", error))?;
        }
        for name in &self.allow {
            let result = names.check_allowed(name);
            result.map_err(|error| refuse("--allow", error))?;
            if self.requires(name) {
                return Err(RunError::refused(format!(
                    "--require {name} contradicts --allow {name}; give only one of them"
                )));
            }
        }
        Ok(())
    }

    /// Returns a gate that also allows the names in the scenario's key `allow`.
    #[must_use]
    pub fn with_scenario(&self, scenario: &Scenario) -> Gate {
        Gate {
            require: self.require.clone(),
            allow: [&scenario.file().allow[..], &self.allow].concat(),
        }
    }

    /// Whether `--require` names the property or invariant.
    pub fn requires(&self, property: &str) -> bool {
        self.require.iter().any(|name| name == property)
    }

    /// Whether the gate excuses a violation, or an unused setting or part.
    ///
    /// Nothing excuses a failed self-check, and `all` covers no setting or part.
    /// A name that allows a loss also allows its [risk](Finding::is_risk).
    pub fn allows(&self, check: &Check) -> bool {
        let accepts_unused =
            |name: &String| check.status == Status::NotTested && self.allow.contains(name);
        match &check.id {
            CheckId::Setting(name) => accepts_unused(name),
            CheckId::Part(part) => accepts_unused(&part.allowed_name()),
            _ => check.status == Status::Violated && self.names(check),
        }
    }

    /// Whether a name in `allow` covers the violation of `check`, even if that is already excused.
    pub fn names(&self, check: &Check) -> bool {
        let Some(finding) = Finding::shown_by(check) else {
            return false;
        };

        let loss = finding.is_risk().then(|| Finding {
            property: Property::CommittedIsKept.name().to_owned(),
            ..finding.clone()
        });
        let matches = |name: &String| {
            name == ALLOW_ALL
                || finding.is_named(name)
                || loss.as_ref().is_some_and(|loss| loss.is_named(name))
        };
        finding.kind != CheckKind::SelfCheck
            && !self.requires(&finding.property)
            && self.allow.iter().any(matches)
    }

    /// Makes a violation of a required property fail, and excuses an allowed one.
    pub fn apply(&self, check: &mut Check) {
        if check.kind.is_property() && self.requires(&check.name) {
            check.policy = Some(Policy::Required);
            if check.status == Status::Allowed {
                check.status = Status::Violated;
            } else if check.was_false {
                check.evidence.insert_str(0, "it was false, but ");
            }
        } else if self.allows(check) {
            check.policy = Some(Policy::Allowed);
            check.status = Status::Allowed;
        }
    }

    /// Returns a check that makes the command incomplete, for each required property that none of `checks` decides.
    ///
    /// `checks` are those of one run, or of a search under one profile.
    pub fn untested<'a>(&self, checks: impl Iterator<Item = &'a Check> + Clone) -> Vec<Check> {
        let mut gaps = Vec::new();
        for name in self.require.iter().unique() {
            let same = checks
                .clone()
                .filter(|check| check.kind.is_property() && check.name == *name);
            let reason = match same.max_by_key(|check| check.rank()) {
                None => "it does not apply",
                Some(check) if check.status == Status::NotTested => &check.evidence,
                Some(_) => continue,
            };
            gaps.push(Check::not_tested(CheckId::Required(name.clone()), reason));
        }
        gaps
    }
}
