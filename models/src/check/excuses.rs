//! The known violations: the list in `models/expected/excuses.csv`.
//!
//! For example, no broker keeps its timestamps in order if its clock steps back. A listed violation is *excused*: it
//! has the mark `!`, and does not fail the check unless the user names its guarantee. No search adds to the list, so
//! a new bug cannot excuse itself.
//!
//! The rows on lags are our findings about the recommended formulas. So another formula fails only where it is worse.

use std::sync::LazyLock;

use serde::Deserialize;

use super::expected::rows;

static EXCUSES: LazyLock<Vec<Excuse>> =
    LazyLock::new(|| rows(include_str!("../../expected/excuses.csv")));

/// One row of the list.
#[derive(Debug, Deserialize)]
struct Excuse {
    check: String,
    /// `None` for every profile, and for the user's formulas.
    profile: Option<String>,
    /// A single fault; `None` for every condition.
    condition: Option<String>,
    /// The names of the guarantees, separated by spaces.
    properties: String,
    /// A few words on why they are violated.
    reason: String,
}

/// The parts of a search that decide which of its violations are excused.
#[derive(Clone, Copy)]
pub(crate) struct Situation<'a> {
    /// The name of the check.
    pub check: &'a str,
    /// The name of the profile. A user's ISR rule has that of the built-in rule that it changes.
    pub profile: &'a str,
    /// The value of `--condition`, such as `restart+gaps`.
    pub condition: Option<&'a str>,
}

impl Excuse {
    /// Whether the row is about this search. Under `A+B`, the rows of both faults are.
    fn applies_to(&self, situation: Situation<'_>) -> bool {
        let mut faults = situation.condition.unwrap_or_default().split('+');
        let has_fault = |listed: &str| faults.any(|fault| fault == listed);
        let has_profile = |listed: &str| listed == situation.profile;

        self.check == situation.check
            && self.profile.as_deref().is_none_or(has_profile)
            && self.condition.as_deref().is_none_or(has_fault)
    }
}

/// Returns why `property` is known to be violated in this situation; `None` if it is not listed.
pub(super) fn reason(situation: Situation<'_>, property: &str) -> Option<&'static str> {
    EXCUSES
        .iter()
        .filter(|excuse| excuse.applies_to(situation))
        .find(|excuse| excuse.properties.split(' ').any(|name| name == property))
        .map(|excuse| excuse.reason.as_str())
}
