//! Filters, formats and profiles that do not exist.

use super::{lines, refused};
use crate::common::Lab;

#[test]
fn an_unknown_name_lists_the_accepted_ones() {
    let lab = Lab::new();
    let wrong = |options: &[&str], wanted: &str| {
        let args: Vec<&str> = ["kafka-4485-stall"]
            .iter()
            .chain(options)
            .copied()
            .collect();
        refused(&lab, 2, &args, wanted);
    };
    wrong(
        &["--partition", "orders"],
        "--partition orders: the scenario has no such partition; accepted: orders-0\n",
    );
    wrong(&["--partition", "orders-1"], "accepted: orders-0\n");
    wrong(
        &["--broker", "9"],
        "--broker 9: the scenario has no such broker; accepted: 1, 2, 3\n",
    );
    wrong(
        &["--broker", "-1"],
        "--broker -1: the scenario has no such broker",
    );
    wrong(
        &["--broker", "two"],
        "invalid value 'two' for '--broker <ID>'",
    );
    wrong(&["--profile", "post"], "no profile is called 'post'");
    wrong(
        &["--profile", "post-4485", "--profile", "kafka-2.5"],
        "cannot be used multiple times",
    );
    wrong(
        &["--set", "replica.lag.tme.max.ms=1"],
        "did you mean \"replica.lag.time.max.ms\"?",
    );
}

#[test]
fn an_unknown_format_is_refused() {
    let lab = Lab::new();
    refused(
        &lab,
        2,
        &["kafka-4485-stall", "--format", "yaml"],
        "[possible values: text, jsonl]",
    );
}

#[test]
fn every_line_that_a_broker_filter_keeps_is_in_the_whole_trace() {
    let lab = Lab::new();
    let run = |options: &[&str]| {
        let window = [
            "trace",
            "kafka-4485-stall",
            "--from",
            "19.9s",
            "--to",
            "20.1s",
            "--format",
            "jsonl",
        ];
        let args: Vec<&str> = window.iter().chain(options).copied().collect();
        let out = lab.run(&args).code(0).out;
        out.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let (whole, of_two) = (run(&[]), run(&["--broker", "2"]));
    assert!(of_two.len() > 20 && of_two.len() < whole.len());
    assert!(of_two.iter().all(|line| whole.contains(line)));
    assert!(
        of_two.iter().any(|line| line.contains("\"isr-shrink\"")),
        "broker 2 is removed"
    );
    assert!(
        !of_two.iter().any(|line| line.contains("\"fault\"")),
        "the fault is broker 3's"
    );
}

#[test]
fn the_only_partition_of_a_follower_has_all_its_fetches() {
    let lab = Lab::new();
    let all = "forgotten-proposal --to 15s --kind Fetch --kind FetchResponse --broker 2";
    assert_eq!(
        lines(&lab, all),
        lines(&lab, &format!("{all} --partition orders-0"))
    );
}

#[test]
fn a_leader_has_its_isr_changes_and_its_network_faults() {
    let found = lines(&Lab::new(), "forgotten-proposal --broker 1");
    assert!(
        found
            .iter()
            .any(|line| line["kind"] == "isr-expand" && line["replicas"][0]["broker"] != 1)
    );
    assert!(found.iter().any(|line| line["fault"] == "leader-cut-off"));
}

#[test]
fn a_note_names_a_kind_that_never_occurs() {
    Lab::new()
        .run_line("isrlab trace forgotten-proposal --kind fault --kind typo")
        .code(0)
        .err_has("no event matches --kind typo");
}
