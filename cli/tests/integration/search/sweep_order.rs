//! What a sweep puts first, and what `--plot` adds.

use itertools::Itertools;

use crate::common::{Lab, unwrapped};

/// Returns a lab with the scenario of `isrlab init`, in which a crash may block writes for 15 s.
fn lab() -> Lab {
    let lab = Lab::new();
    lab.run_line("isrlab init").code(0);
    lab
}

#[test]
fn the_passing_combinations_come_first_and_the_largest_margin_leads() {
    let lab = lab();
    let keys = "--vary broker.session.timeout.ms=12s,18s,4s --vary producer.app.linger.ms=0,5 --vary producer.app.acks=all";
    let line = format!("isrlab sweep mine.toml {keys} --seeds 1 --out o");
    let out = lab.run_line(&line).code(1).out;

    let (_, rest) = out.split_once("Combinations that passed").expect(&out);
    let (passed, _) = rest.split_once("Combinations that did not").expect(&out);
    let settings = passed.split("broker.session.timeout.ms=").skip(1);
    let timeouts = settings.filter_map(|rest| rest.split(',').next());
    assert_eq!(timeouts.collect_vec(), ["4s", "4s", "12s", "12s"], "{out}");
}

#[test]
fn plot_adds_its_metric_to_those_of_the_expectations() {
    let line = "isrlab sweep mine.toml --vary producer.app.linger.ms=0,5 --seeds 1 --plot fetches --no-files";
    let out = lab().run_line(line).code(0).out;
    let (header, _) = out.split_once('─').unwrap();
    assert!(
        header.contains("fetches") && header.contains("outage"),
        "{out}"
    );
}

#[test]
fn a_difference_that_clients_notice_comes_before_a_larger_one_of_the_isr() {
    let profiles = "--profile kafka-2.8 --profile kafka-4.4";
    let plots = "--plot under_replicated_ms --plot unavailable_ms_max";
    let line = format!("isrlab sweep mine.toml {profiles} {plots} --seeds 5 --no-files");
    let out = lab().run_line(&line).code(1).out;
    let (_, table) = out
        .split_once("first those that clients notice")
        .expect(&out);
    let first_row = table
        .lines()
        .skip_while(|line| !line.starts_with('─'))
        .nth(1);
    assert!(first_row.unwrap().starts_with("longest outage"), "{out}");
}

#[test]
fn a_failure_has_one_count_of_seeds() {
    let line = "isrlab replay mine.toml --set broker.session.timeout.ms=15s --seeds 4 --no-files";
    let out = unwrapped(&lab().run_line(line).code(1).out);
    assert!(
        out.contains(" of 4 seeds failed") && !out.contains("isrlab added"),
        "{out}"
    );
}
