//! Searches with random scenarios. `cli/tests/integration/fuzz.rs` tests the command.

use std::time::Duration;

use isrlab_runner::folder::CommandKind;
use isrlab_runner::{Plan, Seeds, Status};
use isrlab_scenarios::Scenario;
use isrlab_sim::properties::Property;
use serde_json::json;

use crate::common::run;

const TEXT: &str = r#"title = "small"
duration = "20s"
brokers = 3
compare = ["kafka-3.9", "kafka-4.4"]

[[topic]]
name = "orders"
replicas = [1, 2, 3]

[[producer]]
name = "p"
rate = "1/s"

[fuzz]
kinds = ["crash", "pause"]
"faults.max" = 4
"#;

fn plan(text: &str, count: u64, threads: usize) -> Plan {
    Plan {
        kind: CommandKind::Fuzz,
        seeds: Seeds { first: 5, count },
        threads,
        ..Plan::replay(Scenario::parse(text, "small.toml").unwrap(), "small.toml")
    }
}

#[test]
fn a_budget_gives_the_results_of_a_number_of_seeds() {
    // Thin runs, some of which are repeated as written.
    let text = &(TEXT.replace("1/s", "30/s") + "[[expect]]\nthat = 'e'\nholds = 'isr_shrinks < 2'");
    let mut with_budget = plan(text, 1, 3);
    with_budget.set_budget(Duration::from_millis(100));
    let timed = run(&with_budget);
    assert!(timed.results.is_complete());
    let counted = run(&plan(text, timed.results.plan.seeds.count, 1));
    assert_eq!(json!(timed.results), json!(counted.results));
    assert_eq!(timed.document.text(), counted.document.text());
}

#[test]
fn slow_starts_leave_time_to_test_recovery() {
    let brokers = "broker = [{ id = 1, startup.time = \"90s\" }, { id = 2, recovery.time = \"90s\" }, { id = 3 }]";
    let mut results = run(&plan(&TEXT.replace("brokers = 3", brokers), 10, 2)).results;
    results.checks.retain(|it| {
        it.check.name == Property::Recovers.name() && it.check.status > Status::NotTested
    });
    let tested: u64 = results.checks.iter().map(|it| it.runs).sum();
    assert!(2 * tested > results.runs_finished, "{tested}");
}
