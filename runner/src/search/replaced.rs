//! Relates the checks of runs with other faults to the user's own scenario. `isrlab fuzz` and `isrlab worst` share this.

use std::mem::take;

use isrlab_protocol::Profile;
use isrlab_scenarios::{Expectation, Scenario};

use crate::faults::template::kept_expectations;
use crate::{Check, CheckId, Gap, Observation, Observed, Outcome, PlanResults, Policy, Void};

/// The reason why no run has a check of an expectation.
const DROPPED: &str = "runs with other faults drop the expectations about other profiles, and those \
                       with `at`, `violates` or expected events";

/// The reason why a check that needs the scenario's own faults is not tested.
const REPLACED: &str = "it is about faults that the search has replaced";

/// Returns the checks of a run of a search, as checks of the user's `scenario`.
///
/// `void_of` states the fact that voids a check, and `judge` decides the effect. An expectation gets its index and its
/// place in the user's file, because the scenario of a run keeps only some of them.
pub(super) fn as_written(
    checks: Vec<Check>,
    scenario: &Scenario,
    profile: &Profile,
    policy: &Policy,
    void_of: impl Fn(&Check) -> Option<Void>,
) -> impl Iterator<Item = Check> {
    let kept: Vec<_> = kept_expectations(scenario, profile).collect();
    let restated = checks.into_iter().map(move |mut check| {
        let voided_by = void_of(&check);
        let written = check.id.expectation().and_then(|index| kept.get(index));
        if voided_by.is_none() && written.is_none() {
            return check;
        }

        let (wait, restarted_by, size_limits) = (
            check.wait.take(),
            take(&mut check.restarted_by),
            take(&mut check.size_limits),
        );
        let mut observation = check.into_observation();
        observation.voided_by = voided_by;
        if let Some(written) = written {
            observation.id = CheckId::Expectation(written.index());
            observation.place = scenario.location_of(written);
        }
        let mut check = Check::new(observation, policy);
        (check.wait, check.restarted_by, check.size_limits) = (wait, restarted_by, size_limits);
        check
    });

    // What `judge` found not to apply would only fill the totals with the names of random faults.
    restated.filter(|check| check.void().is_none() || check.outcome() != Outcome::NotApplicable)
}

/// Returns the checks of the expectations that no run has, each with its reason.
pub(super) fn untested_expectations(results: &PlanResults) -> Vec<Observation> {
    let scenario = &results.plan.scenario;
    let has_own_faults = !scenario.is_built_in() && !scenario.file().faults.is_empty();
    let is_replaced = |expectation: &&Expectation| has_own_faults && expectation.needs_own_faults();
    let (replaced, dropped): (Vec<_>, Vec<_>) = results.unchecked().partition(is_replaced);

    let mut untested = results.untested(dropped.into_iter(), |_| DROPPED.to_owned());
    untested.extend(
        replaced.into_iter().map(|expectation| {
            results.skipped(expectation, Gap::Inapplicable, REPLACED.to_owned())
        }),
    );
    untested
}

/// Observes the invariants that name one of the scenario's own faults.
pub(super) fn untested_invariants(
    scenario: &Scenario,
    profile: &Profile,
) -> impl Iterator<Item = Observation> {
    let invariants = scenario.invariants_under(profile).into_iter();
    let replaced = invariants.filter(|invariant| invariant.names_a_fault());
    replaced.map(|invariant| {
        let result = Observed::NotTested(Gap::Inapplicable);
        Observation::new(CheckId::Invariant(invariant.name), result, REPLACED)
    })
}
