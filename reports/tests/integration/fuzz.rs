//! Searches with random scenarios. `cli/tests/integration/search/fuzz.rs` tests the command.

use std::time::Duration;

use isrlab_protocol::properties::Property;
use isrlab_reports::document;
use isrlab_runner::fuzz::{FuzzFindings, Fuzzer, Shrinking};
use isrlab_runner::{Parts, Plan, PlanResults, Seeds, Status};
use isrlab_scenarios::Scenario;
use serde_json::json;

use crate::common::control;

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

fn search(
    text: &str,
    count: u64,
    threads: usize,
    budget: Option<Duration>,
) -> (PlanResults, FuzzFindings) {
    let mut plan = Plan::replay(Scenario::parse(text, "small.toml").unwrap(), "small.toml");
    (plan.seeds, plan.threads) = (Seeds { first: 5, count }, threads);
    let fuzzer = Fuzzer::new(plan, budget, Shrinking::On);
    let (lab, stop) = (tempfile::tempdir().unwrap(), false.into());
    let parts = Parts::open(&fuzzer.plan, lab.path(), control(&stop)).unwrap();
    fuzzer.run(&parts).unwrap()
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_budget_gives_the_results_of_a_number_of_seeds() {
    let text = &(TEXT.replace("1/s", "2/s") + "[[expect]]\nthat = 'e'\nholds = 'isr_shrinks < 2'");
    // Three threads take three seeds in a turn. A busy machine needs a longer budget for a second turn.
    let timed = [250, 1_000, 4_000]
        .into_iter()
        .map(|ms| search(text, 1, 3, Some(Duration::from_millis(ms))))
        .find(|(timed, _)| timed.is_complete() && timed.plan.seeds.count > 3)
        .expect("a budget is enough for the classic faults and two turns");
    let counted = search(text, timed.0.plan.seeds.count, 1, None);
    assert_eq!(json!(timed), json!(counted));
    let text = |(results, findings): &_| document::search(results, findings, None).text();
    assert_eq!(text(&timed), text(&counted));
}

#[test]
fn slow_starts_leave_time_to_test_recovery() {
    let brokers = "broker = [{ id = 1, startup.time = \"90s\" }, { id = 2, recovery.time = \"90s\" }, { id = 3 }]";
    let (mut results, _) = search(&TEXT.replace("brokers = 3", brokers), 10, 2, None);
    results.checks.retain(|total| {
        total.check.is(Property::Recovers) && total.check.status > Status::NotTested
    });
    let tested: u64 = results.checks.iter().map(|total| total.runs).sum();
    assert!(2 * tested > results.runs_finished, "{tested}");
}
