//! The figures about our evidence agree with the stored results that they summarise.

use std::collections::BTreeSet;

use itertools::Itertools;

use crate::common::root;

const METHOD: &str = "docs/method.md";
const VALIDATION: &str = "docs/findings/validation.md";

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).expect(path)
}

#[track_caller]
fn assert_says(path: &str, claim: &str) {
    assert!(read(path).contains(claim), "{path} must say: {claim}");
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

    assert_says(
        VALIDATION,
        &format!("The outcome was right in {right} runs"),
    );
    assert_says(VALIDATION, &format!("The median is {median},"));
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
            "blind" => blind += 1,
            "regression" => missed += 1,
            "vacuity probe" | "coverage" => other += 1,
            _ => panic!("unknown origin `{origin}`"),
        }
    }

    assert_says(METHOD, &format!("plants {} bugs", mutants.len()));
    assert_says(METHOD, &format!("Only {blind} of them are blind"));
    assert_says(METHOD, &format!("{missed} are regression tests"));
    assert_says(METHOD, &format!("The other {other} are crude changes"));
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

    assert_says(METHOD, &format!("have {} brokers", sizes(" brokers")));
    assert_says(METHOD, &format!("and {} records", sizes(" record")));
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
    assert_says(VALIDATION, "error is over 100 %");
}
