//! The figures of `docs/findings/kafka-19996.md` are those of its commands.

use itertools::Itertools;
use serde_json::Value;

use super::page::PageRunner;
use crate::common::{Lab, root, unwrapped};

const PAGE: &str = "docs/findings/kafka-19996.md";

/// The profiles of the table's columns.
const COLUMNS: [&str; 3] = [
    "kafka-4.4",
    "kafka-4.4+caught-up-join",
    "kafka-4.4+hold-needed",
];

/// Returns the cells of the page's only sweep that has `words` in its command.
fn cells(runner: &PageRunner, words: &str) -> Vec<Value> {
    let lines = runner.outputs.keys().filter(|line| line.contains(words));
    let line = lines.exactly_one().ok().unwrap();
    let got = runner
        .lab
        .run_line(&format!("{line} --no-files --format json"));
    got.json()["cells"].as_array().unwrap().clone()
}

fn statistic(cell: &Value, metric: &str, name: &str) -> f64 {
    cell["metrics"][metric][name].as_f64().unwrap()
}

/// Formats the mean or the maximum of a metric in milliseconds as the page does, such as `at least 440 s`.
fn seconds(cell: &Value, metric: &str, name: &str) -> String {
    let lower_bounds = cell["lower_bounds"].as_array();
    let is_lower_bound = lower_bounds.is_some_and(|names| names.contains(&metric.into()));
    let qualifier = if is_lower_bound { "at least " } else { "" };
    format!("{qualifier}{:.0} s", statistic(cell, metric, name) / 1e3)
}

/// Returns the cell of each column.
fn columns(cells: &[Value]) -> [&Value; 3] {
    COLUMNS.map(|profile| {
        let cell = cells.iter().find(|cell| cell["profile"] == profile);
        cell.unwrap()
    })
}

/// Returns the table's three rows about one scenario.
fn rows(cells: &[Value]) -> String {
    let columns = columns(cells);
    let removals = columns.map(|cell| format!("{:.1}", statistic(cell, "isr_shrinks", "mean")));
    let below = columns.map(|cell| seconds(cell, "under_min_isr_clock_ms", "mean"));
    let waits = columns.map(|cell| seconds(cell, "produce_wait_ms_max", "mean"));
    format!(
        "| Removals | {} | | Time below `min.insync.replicas` | {} | | Longest wait | {} |",
        removals.join(" | "),
        below.join(" | "),
        waits.join(" | ")
    )
}

#[test]
#[ignore = "16 million states: .ci/full searches"]
fn the_page_has_the_figures_of_its_commands() {
    let mut runner = PageRunner::new(&[]);
    runner.lab = Lab::with_files_of("cli/examples/slow-followers");
    runner.follow(PAGE);

    let ticket = cells(&runner, "sweep kafka-19996");
    let trial = cells(&runner, "sweep rule-trial");
    let outcomes = columns(&trial).map(|cell| cell["outcome"].as_str().unwrap());
    let mut quotes = vec![
        rows(&ticket),
        rows(&cells(&runner, "down-slow.toml --rule caught-up-join")),
        format!("| {} |", outcomes.join(" | ")),
    ];

    // These sweeps have two cells: Kafka, and then the rule.
    let growth = |words, metric| {
        let cells = cells(&runner, words);
        let mut values = cells.iter().map(|cell| seconds(cell, metric, "max"));
        format!("grows from {}", values.join(" to "))
    };
    quotes.push(growth("both-slow.toml", "produce_wait_ms_max"));
    quotes.push(growth("--profile kafka-3.6", "unavailable_ms_max"));

    let crash = cells(&runner, "slow-then-leader-dies.toml");
    for (version, name, subject) in [
        ("1", "max", "the worst seed loses"),
        ("0", "mean", "the mean is"),
    ] {
        let has_version =
            |cell: &&Value| cell["settings"]["eligible.leader.replicas.version"] == version;
        let lost = crash.iter().filter(has_version);
        let lost = lost.map(|cell| statistic(cell, "records_lost", name));
        let (kafka, rule) = lost.collect_tuple().unwrap();
        quotes.push(format!("{subject} {rule:.0} records instead of {kafka:.0}"));
    }

    let page = unwrapped(&std::fs::read_to_string(root().join(PAGE)).unwrap());
    for quote in quotes {
        assert!(page.contains(&quote), "the page lacks: {quote}");
    }
    runner.assert_printed(
        "isrlab check isr --rule caught-up-join --rule hold-needed --timeout 30m",
        &["✓ 15 s ✓ 35 s"],
    );
}
