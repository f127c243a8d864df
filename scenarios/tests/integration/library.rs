//! Every scenario of the library is valid.

use isrlab_scenarios::file::ScenarioFile;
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
        let text = scenario.file().to_toml().unwrap();
        let again = Scenario::parse(&text, entry.name).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(again.file(), scenario.file(), "{text}");
    }
}

#[test]
fn values_have_the_same_mistakes_as_their_text() {
    let base = Scenario::from_library("follower-pause").unwrap();
    let edits: [fn(&mut ScenarioFile); 7] = [
        |file| file.broker_count = Some(0),
        |file| file.duration = Default::default(),
        |file| file.topics[0].name = "a b".into(),
        |file| file.topics[0].replicas = vec![vec![99]],
        |file| file.faults[0].one_in = Some(2),
        |file| file.producers[0].settings.set("lingr.ms", 1),
        |file| file.producers[0].settings.set("linger.ms", "1us"),
    ];
    for edit in edits {
        let mut file = base.file().clone();
        edit(&mut file);
        let parsed = Scenario::parse(&file.to_toml().unwrap(), base.layers()[0].origin());
        let mut expected = (*parsed.unwrap_err()).clone();
        (expected.position, expected.snippet) = (None, None);
        assert_eq!(*base.with_file(file).unwrap_err(), expected);
    }
    let mut file = base.file().clone();
    file.seed = Some(1 << 63);
    assert_eq!(
        file.to_toml().unwrap_err(),
        base.with_file(file).unwrap_err()
    );
}
