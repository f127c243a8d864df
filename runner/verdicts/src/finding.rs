//! The identity of a failure, for the fuzzer and the shrinker.
//!
//! A *finding* is a violated check without its times and counts, such as a property with its cause. The fuzzer groups
//! failed runs by their findings. The shrinker keeps a change only if the run still has the same finding.

use std::cmp::Ordering;
use std::fmt;

use isrlab_protocol::properties::Property;
use isrlab_scenarios::EXPECTATION;
use isrlab_sim::event::Cause;
use serde::{Deserialize, Serialize};

use crate::{CheckId, CheckKind, Foreseen, Observation, Observed};

/// A way to fail. Two runs fail in the same way if they have an equal finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// One of `SelfCheck` to `AllowedLoss`. It sorts the most serious findings first.
    pub kind: CheckKind,
    /// The subject of the violated check.
    pub id: CheckId,
    /// Set for a built-in property, unless only `violates` with `at` shows the violation.
    #[serde(rename = "cause_id", with = "crate::observation::cause_name")]
    pub cause: Option<Cause>,
    /// For display: the name of a property or an invariant, or [`EXPECTATION`].
    pub property: String,
    /// For display: the name of the cause, the sentence of an expectation, or the place of a panic; may be empty.
    #[serde(rename = "cause")]
    pub detail: String,
}

impl Finding {
    /// Returns the finding of a violated property, invariant or expectation, even if the violation is expected or
    /// allowed. Returns `None` for any other check, and for one that is void.
    pub fn shown_by(check: &Observation) -> Option<Finding> {
        let can_be_finding = check.kind.is_property()
            || matches!(check.kind, CheckKind::SelfCheck | CheckKind::Expectation);
        if !check.is_violated() || !can_be_finding || check.voided_by.is_some() {
            return None;
        }

        let (property, detail) = match &check.id {
            CheckId::Expectation(_) => (EXPECTATION, check.name.as_str()),
            CheckId::Panic(place) => (check.name.as_str(), place.as_str()),
            _ => (check.name.as_str(), check.cause.map_or("", Cause::name)),
        };
        Some(Finding {
            kind: check.kind,
            id: check.id.clone(),
            cause: check.cause,
            property: property.to_owned(),
            detail: detail.to_owned(),
        })
    }

    /// Like [`Finding::shown_by`], but without a violation that only `violates` with `at` shows.
    /// A changed run cannot be searched for that.
    pub fn of(check: &Observation) -> Option<Finding> {
        let is_momentary = check.kind == CheckKind::Guarantee
            && check.result == Observed::Violated(Foreseen::Expected)
            && check.cause.is_none();
        if is_momentary {
            None
        } else {
            Finding::shown_by(check)
        }
    }

    /// Whether a run has put records at risk (`candidates-complete`).
    pub fn is_risk(&self) -> bool {
        self.id == Property::CandidatesComplete.into() && self.cause.is_some()
    }

    /// Whether `name` is its cause, its property, or `PROPERTY:CAUSE`.
    pub fn is_named(&self, name: &str) -> bool {
        let is_cause = self.cause.is_some_and(|cause| cause.name() == name);
        is_cause || name == self.detail || name == self.property || name == self.to_string()
    }
}

/// The most serious finding comes first. Among guarantees, a risk is the last.
impl Ord for Finding {
    fn cmp(&self, other: &Self) -> Ordering {
        self.kind
            .cmp(&other.kind)
            .then_with(|| self.is_risk().cmp(&other.is_risk()))
            .then_with(|| self.property.cmp(&other.property))
            .then_with(|| self.detail.cmp(&other.detail))
            .then_with(|| self.id.expectation().cmp(&other.id.expectation()))
            .then_with(|| {
                self.cause
                    .map(Cause::name)
                    .cmp(&other.cause.map(Cause::name))
            })
    }
}

impl PartialOrd for Finding {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// `PROPERTY:CAUSE`, or the name of an invariant.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            CheckKind::Invariant => f.write_str(&self.property),
            _ => write!(f, "{}:{}", self.property, self.detail),
        }
    }
}
