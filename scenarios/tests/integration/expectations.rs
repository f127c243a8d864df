//! Expectations under other seeds. The tests of the command line replay the whole library.

use isrlab_scenarios::Scenario;

use crate::outcome::unmet_expectations;

#[test]
fn a_healthy_cluster_does_not_depend_on_its_seed() {
    let scenario = Scenario::from_library("healthy").unwrap_or_else(|error| panic!("{error}"));
    let profile = scenario.profiles().last().unwrap();
    let wrong: String = (1..=5)
        .map(|seed| unmet_expectations(&scenario, profile, seed))
        .collect();
    assert!(wrong.is_empty(), "\n{wrong}");
}
