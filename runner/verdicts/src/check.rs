//! A judged observation.

use std::ops::Deref;

use isrlab_sim::event::Cause;
use itertools::Itertools;
use serde::{Deserialize, Serialize};

use crate::{
    Excuse, Explanation, Finding, Gap, Judgement, Observation, Observed, Outcome, Policy,
    RunDifference, Void, judge,
};

/// The word for a check in `checks.csv` and in JSON. It sums up the result and the excuse, and decides nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// The check's premise never held, the run or search did not get far enough, or the result is void.
    NotTested,
    /// The check had something to test, and passed.
    Held,
    /// Something happened that the user knows or accepts. [`Check::excuse`] says why, unless it was only noted.
    Allowed,
    /// The check is violated, and the user has neither expected nor allowed that.
    Violated,
}

impl Status {
    fn of(result: Observed, excuse: Option<Excuse>) -> Status {
        match (result, excuse) {
            (_, Some(Excuse::Voided)) => Status::NotTested,
            (Observed::Held, _) => Status::Held,
            (Observed::Violated(_), None | Some(Excuse::AllowedBySettings | Excuse::Sought)) => {
                Status::Violated
            }
            (Observed::Violated(_) | Observed::Noted, _) | (_, Some(Excuse::AllowedByName)) => {
                Status::Allowed
            }
            (Observed::NotTested(_) | Observed::NotPromised, _) => Status::NotTested,
        }
    }
}

/// An [`Observation`] with its judgement. It dereferences to the observation, which it never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    observation: Observation,
    /// The word for the result in files.
    pub status: Status,
    outcome: Outcome,
    /// Why a violation or a missing test does not fail the command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub excuse: Option<Excuse>,
    /// The changes with which it holds. Only a total has them, after its runs were repeated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explanation: Option<Box<Explanation>>,
    /// For a failed limit: the wait that gave the value. It has spans once its run was repeated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<Box<isrlab_sim::wait::Wait>>,
    /// For a failed limit on a mirror's duplicates: the faults that made the mirror copy records again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restarted_by: Vec<String>,
    /// For a failed limit on failed records: the settings that refused records or batches for their size.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub size_limits: Vec<String>,
}

impl Deref for Check {
    type Target = Observation;

    fn deref(&self) -> &Observation {
        &self.observation
    }
}

impl From<&Check> for Outcome {
    fn from(check: &Check) -> Outcome {
        check.outcome
    }
}

impl Check {
    /// [Judges](judge) an observation.
    pub fn new(observation: Observation, policy: &Policy) -> Self {
        let Judgement { outcome, excuse } = judge(&observation, policy);
        Check {
            status: Status::of(observation.result, excuse),
            observation,
            outcome,
            excuse,
            explanation: None,
            wait: None,
            restarted_by: Vec::new(),
            size_limits: Vec::new(),
        }
    }

    /// Returns the effect on the command. Only [`judge`] decides it.
    pub fn outcome(&self) -> Outcome {
        self.outcome
    }

    /// Returns the observation without its judgement.
    pub fn into_observation(self) -> Observation {
        self.observation
    }

    /// Returns the fact for which [`judge`] has set the result aside.
    pub fn void(&self) -> Option<Void> {
        self.voided_by
            .filter(|_| self.excuse == Some(Excuse::Voided))
    }

    /// Returns the result that counts: the observed one, or "not tested" if that is [void](Self::void).
    pub fn counted_result(&self) -> Observed {
        match self.void() {
            Some(_) => Observed::NotTested(Gap::Premise),
            None => self.result,
        }
    }

    /// Whether it is a violation that the user expects, allows by name, or knows as a risk of that version.
    pub fn is_accepted_violation(&self) -> bool {
        self.is_violated() && self.status == Status::Allowed
    }

    /// Whether it is a violation that Kafka cannot prevent under the faults of its run.
    pub fn is_unavoidable(&self) -> bool {
        self.excuse == Some(Excuse::Unavoidable)
    }

    /// Whether a required property was false where Kafka does not promise it.
    pub fn is_required_but_false(&self) -> bool {
        self.result == Observed::NotPromised && self.outcome.fails_command()
    }

    /// Returns the changes that an experiment has confirmed.
    pub fn confirmed_changes(&self) -> impl Iterator<Item = &RunDifference> {
        self.explanation
            .iter()
            .flat_map(|explanation| explanation.confirmed())
    }

    /// Returns the cause for display: its name. In place of `unknown`, it is `the rule hybrid` if that rule made the
    /// wrong decision, or if the check holds without that rule.
    pub fn cause_label(&self) -> Option<String> {
        let cause = self.cause?;
        let deciding_rule = self
            .suspected_rule
            .as_deref()
            .filter(|_| self.is_decided_by_rule);
        let confirmed_rule = self.confirmed_changes().find_map(|change| match change {
            RunDifference::WithoutRule(name) if cause == Cause::Unknown => Some(name.as_str()),
            _ => None,
        });
        let rule = deciding_rule.or(confirmed_rule);
        Some(rule.map_or(cause.name().to_owned(), |name| format!("the rule {name}")))
    }

    /// Returns the explanation of the cause in complete sentences; it may be empty.
    pub fn explanation(&self) -> String {
        // A guarantee must hold with any settings, so only a rule or a fix settles an unknown cause.
        let is_settled =
            self.is_decided_by_rule || self.confirmed_changes().any(|change| !change.is_setting());
        let explanation = self.explanation.as_deref();
        let suspects = explanation.map_or(&[][..], |explanation| &explanation.unconfirmed_bugs);
        let rule = self.suspected_rule.as_deref();
        if !suspects.is_empty() && !is_settled {
            let names = suspects.iter().map(|bug| bug.name()).collect::<Vec<_>>();
            let other_suspect = rule.map(|rule| format!(" The rule {rule} is a suspect too."));
            return format!(
                "The cause is unknown. The suspect is {}, but that is not confirmed: with its fix, the run could not \
                 test this check.{}",
                names.join(" or "),
                other_suspect.unwrap_or_default()
            );
        }

        match self.cause {
            None => String::new(),
            Some(Cause::Unknown) if is_settled => String::new(),
            Some(cause) => cause.explanation_under(rule),
        }
    }
}

impl Finding {
    /// Returns the findings of a run, the most serious first.
    pub fn all_in(checks: &[Check]) -> Vec<Finding> {
        let findings = checks.iter().filter_map(|check| Finding::of(check));
        findings.sorted().dedup().collect()
    }
}
