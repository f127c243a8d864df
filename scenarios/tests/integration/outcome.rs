//! Runs scenarios and collects the expectations that do not hold.

use isrlab_scenarios::Status::Held;
use isrlab_scenarios::{ExpectationObserver, Scenario};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::RunOptions;
use isrlab_sim::protocol::Profile;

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
