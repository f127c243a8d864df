//! `--require` and `--allow`, for runs and models alike.
//!
//! The two options form a *gate*. It only says which observations they name; [`judge`](crate::judge) decides the effect.

use isrlab_protocol::properties::Property;
use isrlab_scenarios::{ALLOW_ALL, CheckNames, PartKind, Scenario, UnknownCheckName};
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use crate::{CheckId, CheckKind, Finding, Observation, Observed};

/// A name of `--require` or `--allow` is unknown, or both options have it.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct GateError(String);

/// The properties that must hold, and the violations that are excused. A requirement takes precedence.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gate {
    /// The properties and invariants that must be tested and hold, whatever is expected or allowed.
    pub require: Vec<String>,
    /// The violations that do not fail: a name for [`Finding::is_named`], or `all`.
    /// The name of an unused setting or part, or of something that is not simulated, excuses only that.
    pub allow: Vec<String>,
}

impl Gate {
    /// Checks its names against those of a scenario or a model.
    ///
    /// # Errors
    /// If a name is unknown, or both required and allowed.
    pub fn validate(&self, names: &CheckNames<'_>) -> Result<(), GateError> {
        let refuse = |option: &str, error: UnknownCheckName| {
            let help = error.help.map_or(String::new(), |help| format!("; {help}"));
            GateError(format!(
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
                return Err(GateError(format!(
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

    /// Whether the observation is about a required property.
    pub fn demands(&self, observation: &Observation) -> bool {
        observation.can_be_required() && self.requires(&observation.name)
    }

    /// Whether a name in `allow` covers a violation, or something that was not tested.
    ///
    /// Nothing covers a failed self-check, and `all` covers only violations.
    /// A name that allows a loss also allows its [risk](Finding::is_risk).
    pub fn allows(&self, observation: &Observation) -> bool {
        match &observation.id {
            CheckId::Stored(_) => false,
            CheckId::Setting(name) => self.allow.contains(name),
            CheckId::Part(part) => {
                let kind = observation.part_kind().map(PartKind::allowed_name);
                self.allow.contains(&part.allowed_name())
                    || self.allow.iter().any(|name| Some(name.as_str()) == kind)
            }
            CheckId::NotSimulated(missing) => {
                self.allow.iter().any(|name| name == missing.allowed_name())
            }
            CheckId::Unconfirmed(property, _) => self.allows_in_model(property),
            _ => Finding::shown_by(observation).is_some_and(|finding| self.names(&finding)),
        }
    }

    /// Whether a name in `allow` covers a violation of this property of a model.
    pub fn allows_in_model(&self, property: &str) -> bool {
        self.allows(&Observation::violated(CheckId::Model(property.into()), ""))
    }

    fn names(&self, finding: &Finding) -> bool {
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

    /// Observes each required property that none of `observations` decides. It makes the command incomplete.
    ///
    /// `observations` are those of one run, or of a search under one profile.
    pub fn untested<'a>(
        &self,
        observations: impl Iterator<Item = &'a Observation> + Clone,
    ) -> Vec<Observation> {
        let mut gaps = Vec::new();
        for name in self.require.iter().unique() {
            let same = observations
                .clone()
                .filter(|observation| observation.can_be_required() && observation.name == *name);
            if same.clone().any(Observation::is_tested) {
                continue;
            }

            let reason = match same.last() {
                None => "it does not apply".to_owned(),
                Some(last) if last.result == Observed::NotPromised => {
                    format!("it was false, but {}", last.evidence)
                }
                Some(last) => last.evidence.clone(),
            };
            gaps.push(Observation::not_tested(
                CheckId::Required(name.clone()),
                reason,
            ));
        }
        gaps
    }
}
