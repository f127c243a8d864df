//! Scenarios, rule files and recorded arrivals.
#![no_main]

use isrlab_scenarios::{InputFile, Layer, RuleFile, Scenario};

const RECORDED: &str = "
title = 't'
duration = '1s'
brokers = 1
topic = [{ name = 't', replicas = [1] }]
producer = [{ name = 'p', arrivals = { kind = 'recorded', file = 'load.csv' } }]
";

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

    let load = InputFile::new("load.csv".into(), text.into());
    if let Err(error) = Scenario::from_layers(&[Layer::scenario("t", RECORDED)], vec![load], &[]) {
        drop(error.to_string());
    }
});
