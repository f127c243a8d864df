//! Runs scenarios and collects the expectations that do not hold.

use isrlab_scenarios::Status::Held;
use isrlab_scenarios::{ExpectationObserver, Scenario};
use isrlab_sim::event::NoObserver;
use isrlab_sim::protocol::Profile;
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunOptions, Simulation};

/// Runs a scenario that must not violate a guarantee.
pub(crate) fn safe_run(scenario: &Scenario, profile: &Profile, seed: u64) -> RunSummary {
    let mut simulation = Simulation::new(&scenario.cluster_spec(profile).unwrap(), seed).unwrap();
    let result = simulation.run(&RunOptions::default(), &mut NoObserver, &mut |_| true);
    let summary = result.unwrap().1;
    assert_eq!(summary.history.forbidden().next(), None);
    summary
}

/// Expectations that do not hold, or whose premise does not; empty if there are none.
pub(crate) fn unmet_expectations(scenario: &Scenario, profile: &Profile, seed: u64) -> String {
    let spec = scenario
        .cluster_spec(profile)
        .unwrap_or_else(|error| panic!("{error}"));
    let mut cluster = Simulation::new(&spec, seed).unwrap_or_else(|error| panic!("{error}"));
    let mut observer = ExpectationObserver::new(scenario, profile);
    let options = RunOptions {
        sample_every: Some(scenario.sample_every()),
    };
    let (_, summary) = cluster
        .run(&options, &mut observer, &mut |_| true)
        .unwrap_or_else(|violation| panic!("{}: {violation}", scenario.name()));
    let verdicts = scenario.evaluate(profile, &observer, &summary);
    assert!(
        !verdicts.is_empty(),
        "{} expects nothing under {}",
        scenario.name(),
        profile.name()
    );
    let unexpected = summary
        .history
        .forbidden()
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
