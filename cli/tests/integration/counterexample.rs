//! Replays scenarios that a model check saved.

use isrlab_scenarios::{ExpectationObserver, Scenario};
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{Observer, RunOptions, RunSummary};
use isrlab_sim::protocol::Profile;

pub use crate::command::results;

pub fn parse(text: &str) -> Scenario {
    Scenario::parse(text, "saved").unwrap_or_else(|problems| panic!("{problems}\n{text}"))
}

pub fn run<O: Observer>(scenario: &Scenario, profile: &Profile, observer: &mut O) -> RunSummary {
    let spec = scenario.cluster_spec(profile).expect("it is compared");
    let mut cluster = Simulation::new(&spec, scenario.seed()).expect("a sound specification");
    let options = RunOptions {
        sample_every: Some(scenario.sample_every()),
    };
    cluster
        .run(&options, observer, &mut |_| true)
        .expect("no invariant is broken")
        .1
}

/// Returns the expectations that a run did not meet.
pub fn unmet(
    scenario: &Scenario,
    profile: &Profile,
    expectations: &ExpectationObserver,
    summary: &RunSummary,
) -> Vec<String> {
    let verdicts = scenario.evaluate(profile, expectations, summary);
    let wrong = verdicts
        .iter()
        .filter(|verdict| !verdict.held || !verdict.premise_held);
    wrong
        .map(|verdict| {
            format!(
                "{}: {} instead of {}",
                verdict.expectation, verdict.got, verdict.wanted
            )
        })
        .collect()
}

/// Runs a scenario under a profile, and returns the unmet expectations.
pub fn replay(scenario: &Scenario, profile: &Profile) -> Vec<String> {
    let mut expectations = ExpectationObserver::new(scenario, profile);
    let summary = run(scenario, profile, &mut expectations);
    unmet(scenario, profile, &expectations, &summary)
}
