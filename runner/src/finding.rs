//! The identity of a failure, for the fuzzer and the shrinker.

use std::cmp::Ordering;
use std::fmt;

use isrlab_sim::properties::Property;
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use crate::{Check, CheckKind, EXPECTATION, Status};

/// A way to fail. Two runs fail in the same way if they have an equal finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// One of `SelfCheck` to `AllowedLoss`. It sorts the most serious findings first.
    pub kind: CheckKind,
    /// The name of a property or an invariant, or [`EXPECTATION`].
    pub property: String,
    /// The name of a cause, or the sentence of the expectation; empty for an invariant, and for `violates` with `at`.
    pub cause: String,
}

impl Finding {
    /// Returns `None` unless the check is a violated property, invariant or expectation. It may be expected or allowed.
    pub fn shown_by(check: &Check) -> Option<Finding> {
        let (property, cause) = match check.kind {
            CheckKind::Expectation => (EXPECTATION, &check.name),
            _ => (check.name.as_str(), &check.cause),
        };
        (check.status >= Status::Allowed && check.kind <= CheckKind::AllowedLoss).then(|| Finding {
            kind: check.kind,
            property: property.to_owned(),
            cause: cause.clone(),
        })
    }

    /// Like [`Finding::shown_by`], but without a violation that only `violates` with `at` shows.
    /// A changed run cannot be searched for that.
    pub fn of(check: &Check) -> Option<Finding> {
        let is_momentary = check.kind == CheckKind::Guarantee
            && check.status == Status::Allowed
            && check.cause.is_empty();
        Finding::shown_by(check).filter(|_| !is_momentary)
    }

    /// Returns the findings of a run, the most serious first.
    pub fn all_in(checks: &[Check]) -> Vec<Finding> {
        let findings = checks.iter().filter_map(Finding::of);
        findings.sorted().dedup().collect()
    }

    /// Whether a run has put records at risk (`candidates-complete`). The findings of a model have no cause, and never count.
    pub fn is_risk(&self) -> bool {
        self.property == Property::CandidatesComplete.name() && !self.cause.is_empty()
    }

    /// Whether `name` is its cause, its property, or `PROPERTY:CAUSE`.
    pub fn is_named(&self, name: &str) -> bool {
        name == self.cause || name == self.property || name == self.to_string()
    }
}

/// The most serious finding comes first. Among guarantees, a risk is the last.
impl Ord for Finding {
    fn cmp(&self, other: &Self) -> Ordering {
        let [own, others] = [self, other].map(|finding| {
            (
                finding.kind,
                finding.is_risk(),
                &finding.property,
                &finding.cause,
            )
        });
        own.cmp(&others)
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
            _ => write!(f, "{}:{}", self.property, self.cause),
        }
    }
}
