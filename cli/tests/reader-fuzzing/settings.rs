//! The files of `--properties`.
#![no_main]

use isrlab_scenarios::Scenario;

const SCENARIO: &str = "
title = 't'
duration = '1s'
brokers = 1
topic = [{ name = 't', replicas = [1] }]
producer = [{ name = 'p', rate = '1/s' }]
consumer = [{ name = 'c' }]
";

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    reader_fuzzing::with_file(bytes, |files| {
        let scenario = Scenario::parse(SCENARIO, "t").expect("a scenario");
        if let Err(error) = isrlab_settings::import(&scenario, files) {
            drop(error.to_string());
        }
    });
});
