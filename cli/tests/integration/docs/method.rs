//! The figures in `docs/method.md` agree with their sources. `findings.rs` checks the range of errors.

use std::collections::BTreeSet;

use itertools::Itertools;

use crate::common::{files, root};

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).expect(path)
}

#[track_caller]
fn assert_says(claim: &str) {
    let page = read("docs/method.md");
    assert!(page.contains(claim), "method.md must say: {claim}");
}

/// Returns the text between the first `start` and the next `end`.
#[track_caller]
fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(start).expect(start);
    rest.split_once(end).expect(end).0
}

#[test]
fn the_outcomes_and_the_median_error_are_those_of_the_twenty_runs() {
    let results = read("kafka/validation/recordings/twenty/blind.md");
    let right = between(&results, "The outcome was right in ", " runs");
    let median = between(&results, "a median error of ", ",");

    assert_says(&format!("The outcome was right in {right} runs"));
    assert_says(&format!("The median is {median},"));
}

/// The tests of `kafka/validation` compare that table with the recordings.
#[test]
fn the_tallies_are_those_of_the_comparison_with_real_clusters() {
    let table = read("docs/findings/validation.md");
    let twenty = between(&table, "`twenty/results.md` | ", "\n");
    let cells: Vec<&str> = twenty.split(" | ").collect();
    let earlier = between(&table, "`new/blind.md` | ", " | ");

    assert_says(&format!("results, {} agree", cells[0]));
    assert_says(&format!("{} runs agree in every result", cells[2]));
    assert_says(&format!("{earlier} results agreed"));
}

#[test]
fn the_numbers_of_planted_bugs_are_those_of_their_table() {
    let table = read(".ci/mutants/table.csv");
    let mut mutants = BTreeSet::new();
    for row in table.lines().skip(1).filter(|row| !row.is_empty()) {
        let cells: Vec<&str> = row.split("; ").collect();
        if cells[0] != "-" {
            mutants.insert((cells[0], cells[1]));
        }
    }

    let (mut blind, mut missed, mut other) = (0, 0, 0);
    for &(_, origin) in &mutants {
        match origin {
            "first set" | "second set" => blind += 1,
            "vacuity probe" | "coverage" => other += 1,
            _ => missed += 1,
        }
    }

    assert_says(&format!("we planted {} bugs", mutants.len()));
    assert_says(&format!("We chose {blind} of these bugs"));
    assert_says(&format!("{missed} are bugs that the checks once missed"));
    assert_says(&format!("The other {other} are crude changes"));
}

#[test]
fn the_numbers_of_random_scripts_are_those_of_the_recorders() {
    for (folder, claim) in [
        ("isr/kraft", "2,000 new random scripts for the leader"),
        ("controller", "2,000 for its controller"),
    ] {
        let source = read(&format!("kafka/recorder/{folder}/Recorder.java"));
        assert_eq!(between(&source, "RANDOM_SEQUENCES = ", ";"), "2000");
        assert_says(claim);
    }
}

#[test]
fn the_sizes_of_the_cluster_model_are_those_of_its_stored_searches() {
    let table = read("models/expected/cluster.csv");
    let sizes = |noun: &str| {
        let numbers: BTreeSet<&str> = table
            .lines()
            .filter_map(|row| row.split_once(noun))
            .filter_map(|(before, _)| before.rsplit(' ').next())
            .collect();
        numbers.into_iter().join(" or ")
    };

    assert_says(&format!("have {} brokers", sizes(" brokers")));
    assert_says(&format!("and {} records", sizes(" record")));
}

#[test]
fn the_fitted_delays_are_those_of_the_code() {
    let lifecycle = "sim/protocol/src/node/broker/lifecycle.rs";
    let tcp = "sim/src/hardware/network/tcp.rs";
    let quorum = "sim/src/world/quorum.rs";
    for (path, constant, words) in [
        (lifecycle, "CLOSE_DELAY_AFTER_KILL", "a killed broker"),
        (lifecycle, "OPEN_PORTS_DELAY", "after unfencing"),
        (tcp, "TIMEOUT_MIN", "first retransmission"),
        (quorum, "ELECTION_TIME", "election of a controller"),
    ] {
        let source = read(path);
        let start = format!("const {constant}: SimDuration = SimDuration::from_millis(");
        let delay_ms = between(&source, &start, ")");
        assert_says(&format!("{words} ({delay_ms} ms)"));
    }
}

#[test]
fn the_seeds_the_start_up_time_and_the_share_of_a_capacity_are_those_of_the_code() {
    assert_says(&format!(
        "It runs {} seeds",
        isrlab_validation::compare::SEEDS
    ));

    let spec = read("sim/src/spec/mod.rs");
    let seconds = between(&spec, "startup_around(SimDuration::from_secs(", ")");
    assert_says(&format!("start-up time of about {seconds} s"));

    let unvalidated = read("runner/src/execution/unvalidated.rs");
    let share = between(&unvalidated, "const USE_MIN: f64 = ", ";");
    let percent = 100.0 * share.parse::<f64>().unwrap();
    assert_says(&format!("at least {percent} % of such a capacity"));
}

#[test]
fn a_wait_with_slow_network_cards_has_the_stated_error() {
    let results = read("kafka/validation/recordings/capacity/results.md");
    let run = between(&results, "## replace-follower-throttle\n", "##");
    let row = between(run, "| produce_wait_ms_max | ", " to ");
    let (real_ms, shortest_simulated_ms) = row
        .split(" | ")
        .map(|cell| cell.parse::<u64>().unwrap())
        .collect_tuple()
        .unwrap();

    assert!(shortest_simulated_ms > 2 * real_ms, "{row}");
    assert_says("one wait had an error of over 100 %");
}

#[test]
fn the_versions_of_the_blind_runs_are_those_of_their_recordings() {
    let recordings = root().join("kafka/validation/recordings");
    let blind_files = ["new", "new-disk", "twenty"].map(|name| files(&recordings.join(name)));

    let mut versions = BTreeSet::new();
    for path in blind_files.concat() {
        if path.extension() == Some("json".as_ref()) {
            let recording = std::fs::read_to_string(path).unwrap();
            versions.insert(between(&recording, "\"kafka\": \"", "\"").to_owned());
        }
    }

    let oldest = versions.pop_first().unwrap();
    let others = versions.iter().rev().join(", ");
    assert_says(&format!("The blind runs used Kafka {others} and {oldest}."));
}
