//! Relates the checks of runs with other faults to the user's own scenario. `isrlab fuzz` and `isrlab worst` share this.

use isrlab_protocol::Profile;
use isrlab_scenarios::{Expectation, Scenario};

use crate::faults::template::kept_expectations;
use crate::{CheckId, Gap, Observation, Observed, PlanResults};

/// The reason why no run has a check of an expectation.
const DROPPED: &str = "runs with other faults drop the expectations about other profiles, and those \
                       with `at`, `violates` or expected events";

/// The reason why a check that needs the scenario's own faults is not tested.
const REPLACED: &str = "it is about faults that the search has replaced";

/// Returns a function that gives the observation of an expectation its index and its place in the user's file, and
/// `None` for any other observation. The scenario of a run keeps only some expectations, so its indexes differ.
pub(super) fn as_written(
    scenario: &Scenario,
    profile: &Profile,
) -> impl Fn(&Observation) -> Option<Observation> {
    let kept: Vec<_> = kept_expectations(scenario, profile).collect();
    move |observation| {
        let written = kept.get(observation.id.expectation()?)?;
        Some(Observation {
            id: CheckId::Expectation(written.index()),
            place: scenario.location_of(written),
            ..observation.clone()
        })
    }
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
