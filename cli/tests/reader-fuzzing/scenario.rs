//! Scenarios and rule files.
#![no_main]

use isrlab_scenarios::{RuleFile, Scenario};

libfuzzer_sys::fuzz_target!(|text: &str| {
    match Scenario::parse(text, "fuzz.toml") {
        Ok(scenario) => {
            for profile in scenario.profiles() {
                let _ = scenario.cluster_spec(profile);
            }
        }
        Err(error) => drop(error.to_string()),
    }
    if let Err(error) = RuleFile::parse(text, "rule.toml") {
        drop(error.to_string());
    }
});
