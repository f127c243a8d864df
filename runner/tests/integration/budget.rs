//! What a repeated run takes from the budget for experiments.

use isrlab_runner::{Plan, run_unobserved};
use isrlab_scenarios::Scenario;
use isrlab_sim::summary::MetricId;

/// Returns the cost of a short run with three replicas of each partition, divided by its events.
fn cost_per_event(partitions: u32) -> f64 {
    let text = format!(
        "title = 't'\nduration = '100ms'\nbrokers = 3
        topic = [{{ name = 't', partitions = {partitions}, replication.factor = 3 }}]"
    );
    let plan = Plan::replay(Scenario::parse(&text, "t.toml").unwrap(), "t.toml");
    let cell = plan.prepare(0).unwrap();
    let record = run_unobserved(&cell, 1, &mut |_| true).unwrap().unwrap();
    record.cost as f64 / record.value(MetricId::Events).unwrap()
}

/// A wide cluster has few events, but each is slow. Counting only events would let its explanation take far longer than its run.
#[test]
fn an_event_costs_more_in_a_wide_cluster() {
    assert_eq!([1, 2000].map(cost_per_event), [1.0, 21.0]);
}
