//! Every scenario of the library is valid.

use isrlab_scenarios::{Scenario, library};

#[test]
fn every_library_scenario_reads_and_makes_a_cluster() {
    for entry in library() {
        let scenario = Scenario::from_library(entry.name).unwrap_or_else(|error| panic!("{error}"));
        assert!(!scenario.file().about().is_empty(), "{}", entry.name);
        assert!(!scenario.expectations().is_empty(), "{}", entry.name);
        for profile in scenario.profiles() {
            let spec = scenario
                .cluster_spec(profile)
                .unwrap_or_else(|error| panic!("{error}"));
            // A scenario may add and remove defects.
            assert_eq!(spec.profile.name(), profile.name());
            assert!(
                scenario
                    .expectations()
                    .iter()
                    .any(|expectation| expectation.applies_to(profile)),
                "{}: nothing is expected under {}",
                entry.name,
                profile.name()
            );
        }
    }
}

#[test]
fn every_library_scenario_is_the_same_after_writing_and_reading() {
    for entry in library() {
        let scenario = Scenario::from_library(entry.name).unwrap();
        let text = scenario.file().to_toml();
        let again = Scenario::parse(&text, entry.name).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(again.file(), scenario.file(), "{text}");
    }
}
