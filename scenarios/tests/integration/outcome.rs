//! Runs scenarios and collects the expectations that do not hold.

use isrlab_protocol::Profile;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::ExpectationStatus::Held;
use isrlab_scenarios::{ExpectationObserver, ExpectationResult, Scenario};
use isrlab_sim::event::{NoObserver, Observer};
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunOptions, Simulation};

/// Returns the cluster of a valid scenario under its first profile.
pub(crate) fn spec(text: &str) -> ClusterSpec {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    scenario.cluster_spec(&scenario.profiles()[0]).unwrap()
}

pub(crate) fn simulate(spec: &ClusterSpec, seed: u64, observer: &mut dyn Observer) -> RunSummary {
    let mut simulation = Simulation::new(spec, seed).unwrap();
    let result = simulation.run(&RunOptions::default(), observer, &mut |_| true);
    result
        .unwrap_or_else(|error| panic!("{}: {error:?}", spec.profile.name()))
        .1
}

/// Runs a scenario with its own sampling, and returns a verdict for each expectation that applies.
pub(crate) fn evaluate(
    scenario: &Scenario,
    profile: &Profile,
    seed: u64,
) -> (RunSummary, Vec<ExpectationResult>) {
    let mut simulation = Simulation::new(&scenario.cluster_spec(profile).unwrap(), seed).unwrap();
    let mut observer = ExpectationObserver::new(scenario, profile);
    let sample_every = Some(scenario.sample_every());
    let result = simulation.run(&RunOptions { sample_every }, &mut observer, &mut |_| true);
    let (_, summary) = result.unwrap_or_else(|error| panic!("{}: {error:?}", scenario.name()));
    let verdicts = scenario.evaluate(profile, &observer, &summary);
    (summary, verdicts)
}

/// Runs a scenario that must not violate a guarantee.
pub(crate) fn safe_run(scenario: &Scenario, profile: &Profile, seed: u64) -> RunSummary {
    let summary = simulate(
        &scenario.cluster_spec(profile).unwrap(),
        seed,
        &mut NoObserver,
    );
    assert_eq!(summary.history.forbidden().next(), None);
    summary
}

/// Expectations that do not hold, or whose premise does not; empty if there are none.
pub(crate) fn unmet_expectations(scenario: &Scenario, profile: &Profile, seed: u64) -> String {
    let (summary, verdicts) = evaluate(scenario, profile, seed);
    assert!(
        !verdicts.is_empty(),
        "{} expects nothing under {}",
        scenario.name(),
        profile.name()
    );
    let unexpected = summary
        .history
        .forbidden()
        // A replay only warns of a risk from a known bug. The guard stores these warnings.
        .filter(|found| {
            found.property != Property::CandidatesComplete || !found.cause.is_known_bug()
        })
        .filter(|found| !scenario.file().allow.contains(&found.cause.name().into()))
        .find(|found| !scenario.expects(profile, found, &summary));
    assert_eq!(
        unexpected,
        None,
        "{} under {}",
        scenario.name(),
        profile.name()
    );
    let wrong = verdicts
        .into_iter()
        .filter(|verdict| verdict.status != Held);
    let lines = wrong.map(|verdict| {
        format!(
            "{} under {}, seed {seed}: {verdict:?}\n",
            scenario.name(),
            profile.name(),
        )
    });
    lines.collect()
}
