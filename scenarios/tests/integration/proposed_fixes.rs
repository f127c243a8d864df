//! The fixes that docs/findings proposes remove the violations of their defects.

use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{NoObserver, RunOptions};

/// Returns the cause of each violation under the scenario's last profile.
fn causes(text: &str) -> Vec<&'static str> {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let spec = scenario
        .cluster_spec(scenario.variants().last().unwrap())
        .unwrap();
    let mut simulation = Simulation::new(&spec, scenario.seed()).unwrap();
    let run = simulation.run(&RunOptions::default(), &mut NoObserver, &mut |_| true);
    let (_, summary) = run.unwrap();
    summary
        .history
        .forbidden()
        .map(|violation| violation.cause.name())
        .collect()
}

fn assert_fixed(text: &str, defect: &str, other_defect: &str) {
    let with_other_fix = causes(&format!("fixed = \"{other_defect}\"\n{text}"));
    assert!(
        with_other_fix.contains(&defect),
        "{with_other_fix:?}: {text}"
    );
    let with_fix = causes(&format!("fixed = \"{defect}\"\n{text}"));
    assert!(with_fix.is_empty(), "{with_fix:?}: {text}");
}

#[test]
fn a_leader_that_keeps_its_proposal_loses_nothing() {
    let text = include_str!("../../library/forgotten-proposal.toml");
    assert_fixed(text, "forgotten-proposal", "removed-replica-elected");
}

#[test]
fn a_removed_replica_that_leaves_the_elr_does_no_harm() {
    for text in [
        include_str!("../../library/removed-replica-elected.toml"),
        include_str!("../cases/removed-replica-cancelled.toml"),
        include_str!("../cases/removed-replica-fewer-replicas.toml"),
        include_str!("../cases/removed-replica-no-leader.toml"),
    ] {
        assert_fixed(text, "removed-replica-elected", "forgotten-proposal");
    }
}
