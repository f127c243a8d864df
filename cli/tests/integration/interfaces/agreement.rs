//! All commands and outputs give the same verdict and the same numbers.

use isrlab_reports::human;
use isrlab_runner::Control;
use isrlab_runner::fuzz::{Corpus, Generator, random_cluster};
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::cases::{case, lab, run_in};
use crate::common::{Lab, unwrapped};

#[test]
fn a_sweep_has_the_exit_codes_of_a_replay() {
    let lab = Lab::new();
    for (name, strict, code) in [
        ("removed-replica-is-elected", None, 1),
        ("loss-missing-in-table", None, 0),
        ("loss-missing-in-table", Some("--strict"), 1),
        ("late-ack-not-counted", Some("--strict"), 0),
    ] {
        let path = case(name);
        for verb in ["replay", "sweep"] {
            let mut arguments = vec![verb, path.to_str().unwrap(), "--seeds", "2", "--no-files"];
            arguments.extend(strict);
            lab.run(&arguments).code(code).out_has("records were lost");
        }
    }
}

fn scenarios() -> impl Strategy<Value = String> {
    let fault = (0..5_usize, 1..4, 2..40, 1..30).prop_map(|(kind, broker, at, length)| match kind {
        0 => format!("kind = \"pause\"\nbroker = {broker}\nat = \"{at}s\"\nfor = \"{length}s\""),
        1 => {
            format!("kind = \"disk-loss\"\nbroker = {broker}\nat = \"{at}s\"\nrestart.after = \"{length}s\"")
        }
        2 => format!("kind = \"crash\"\nbroker = {broker}\nat = \"{at}s\""),
        _ => format!("kind = \"partition\"\nfrom = [{broker}, \"p\"]\nat = \"{at}s\"\nfor = \"{length}s\""),
    });
    let (versions, acks) = (["0.10.1", "2.6", "4.4"], ["0", "1", "\"all\""]);
    (0..3_usize, 0..3_usize, prop::collection::vec(fault, 1..4)).prop_map(move |(version, setting, faults)| {
        let faults = faults.iter().enumerate().map(|(at, fault)| format!("[[fault]]\nname = \"f{at}\"\n{fault}\n"));
        format!(
            "title = \"x\"\nduration = \"70s\"\nsample.every = \"5s\"\nbrokers = 3\ncompare = \"kafka-{}\"\n\
             [[topic]]\nname = \"a\"\npartitions = 3\nreplication.factor = 3\n\
             [[producer]]\nname = \"p\"\nrate = \"20/s\"\nacks = {}\n{}",
            versions[version],
            acks[setting],
            faults.collect::<String>()
        )
    })
}

/// The values of one column of a CSV file.
fn column(lab: &Lab, file: &str, name: &str) -> Vec<f64> {
    let rows = lab.rows(file).into_iter();
    assert!(lab.read(file).contains(name), "no {name} in {file}");
    rows.map(|row| row[name].parse().unwrap_or(0.0)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3, failure_persistence: None, ..ProptestConfig::default() })]

    /// Python passes on the JSON document, and the action prints the text.
    #[test]
    fn all_outputs_show_the_same_numbers(scenario in scenarios()) {
        let lab = Lab::new();
        lab.write("s.toml", &scenario);
        let text = unwrapped(&lab.run_line("isrlab replay s.toml --out o --junit junit.xml --verbose").out);
        let data = lab.run_line("isrlab replay s.toml --no-files --format json").json();
        let metric = |name: &str| data["cells"][0]["metrics"][name]["mean"].as_f64().unwrap();
        let outcomes = ["records_kept", "records_lost", "records_failed", "records_pending"];
        prop_assert_eq!(outcomes.map(metric).iter().sum::<f64>(), metric("records_offered"));
        for name in outcomes.into_iter().chain(["produce_wait_ms_max", "unavailable_ms_max"]) {
            prop_assert_eq!(column(&lab, "o/summary.csv", name), [metric(name)]);
        }
        let sum = |file: &str, name: &str| column(&lab, file, name).into_iter().sum::<f64>();
        let max = |file: &str, name: &str| column(&lab, file, name).into_iter().fold(0.0, f64::max);
        let (lost, wait) = (metric("records_lost"), metric("produce_wait_ms_max"));
        prop_assert_eq!([sum("o/incidents.csv", "records_lost"), sum("o/overview.csv", "records_lost")], [lost; 2]);
        prop_assert_eq!(sum("o/overview.csv", "records_offered"), metric("records_offered"));
        prop_assert_eq!(max("o/overview.csv", "produce_wait_max_ms"), wait);
        prop_assert_eq!(max("o/incidents.csv", "unavailable_max_ms"), metric("unavailable_ms_max"));

        let request = json!({ "type": "run", "text": scenario, "name": "s", "profiles": [] }).to_string();
        let control = Control::default();
        let playground: Value = serde_json::from_str(&isrlab_playground::respond(&request, 1, control)).unwrap();
        if metric("records_delayed") > 0.0 {
            prop_assert_eq!(max("o/incidents.csv", "produce_wait_max_ms"), wait);
            let wait = format!("{:.2} s", wait / 1e3);
            prop_assert!(text.contains(&wait) && lab.read("o/report.html").contains(&wait), "{wait} in {text}");
        }
        let share = format!("{} of {}", human::count(lost), human::count(metric("records_acked")));
        let page = format!("{}{}", playground["verdict"], playground["results"]);
        for output in [text, lab.read("o/report.html"), unwrapped(data["text"].as_str().unwrap()), page] {
            prop_assert_eq!(output.contains("acknowledged records were lost"), lost > 0.0, "{:.3000}", output);
            prop_assert!(lost == 0.0 || output.contains(&share), "{share:?} in {output:.3000}");
        }
        let violations = data["checks"].as_array().unwrap().iter().map(|total| &total["check"]);
        let records: Vec<f64> = violations.filter(|one| one["name"] == "committed-is-kept").filter_map(|one| one["violation"]["records"].as_f64()).collect();
        prop_assert_eq!(records.iter().sum::<f64>(), lost);
        let junit = lab.read("junit.xml");
        prop_assert!(records.iter().all(|&count| junit.contains(&human::plural(count, "record", "records"))), "{junit}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { max_shrink_iters: 0, ..ProptestConfig::with_cases(2) })]

    #[test]
    fn replay_and_sweep_agree(seed: u32, is_strict: bool, limit_s in 1..120, profile in "kafka-(0\\.10\\.1|2\\.4|3\\.9|4\\.4)") {
        let generator = Generator::new(&random_cluster(), &profile.parse().unwrap());
        let text = generator.scenario(seed.into(), &Corpus::default()).unwrap().source_text().to_owned();
        let lab = Lab::new();
        lab.write("s.toml", format!("{text}\n[[expect]]\nthat = 'short'\nholds = 'produce_wait_ms_max <= {limit_s}s'"));
        let [replay, sweep] = ["replay", "sweep"].map(|verb| {
            let command = format!("{verb} s.toml --seeds 2 --no-files {}", if is_strict { "--strict" } else { "" });
            let json = lab.run_line(&format!("isrlab {command} --format json")).json();
            assert_eq!(json["exit_code"], run_in(&lab, &command).code);
            ["checks", "cells", "outcome"].map(|key| Value::clone(&json[key]))
        });
        prop_assert_eq!(replay, sweep);
    }
}

#[test]
fn the_verdict_of_a_shrunk_failure_agrees_with_its_exit_code() {
    lab()
        .run_line("isrlab shrink never-writable.toml --set producer.app.rate=1/s")
        .code(0)
        .out_has("\nPassed: isrlab minimised the scenario, and kept its failure.");
}
