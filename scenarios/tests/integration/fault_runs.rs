//! Runs a small cluster with faults, and records when they began.

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Change, Event, IsrAuthor, Observer};
use isrlab_sim::summary::RunSummary;

use crate::outcome::simulate;

/// Three of four brokers have a replica. Its producer sends with `acks=all`.
const CLUSTER: &str = r#"title = "T"
duration = "150s"
brokers = 4
settings = { "min.insync.replicas" = 2, "auto.leader.rebalance.enable" = false }
topic = [{ name = "a", replicas = [1, 2, 3] }]
producer = [{ name = "app", rate = "5/s", acks = "all" }]
"#;

#[derive(Default)]
pub(crate) struct FaultRun {
    pub summary: RunSummary,
    /// By fault: when it began, and the broker that it named.
    pub starts: Vec<Option<SimTime>>,
    pub brokers: Vec<Option<i32>>,
    pub leaders: Vec<Option<i32>>,
    pub elected_by: Vec<IsrAuthor>,
}

impl Observer for FaultRun {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            &Event::Change(Change::FaultStarted { fault, broker, .. }) => {
                assert_eq!(
                    self.starts[fault].replace(at),
                    None,
                    "fault {fault} began twice"
                );
                self.brokers[fault] = broker;
            }
            Event::Change(Change::Election(change)) => {
                self.leaders.push(change.to);
                self.elected_by.extend(change.by);
            }
            _ => {}
        }
    }
}

impl FaultRun {
    pub(crate) fn had_effect(&self, fault: usize) -> bool {
        self.summary.exercised.faults[fault].1 > 0
    }
}

/// Each fault is the content of an inline table, without a name.
pub(crate) fn text(faults: &[&str]) -> String {
    let tables: Vec<_> = (0..)
        .zip(faults)
        .map(|(number, keys)| format!("{{ name = 'f{number}', {keys} }}"))
        .collect();
    format!("{CLUSTER}fault = [{}]", tables.join(", "))
}

pub(crate) fn refusal(fault: &str) -> String {
    Scenario::parse(&text(&[fault]), "s.toml")
        .map(drop)
        .unwrap_err()
        .to_string()
}

pub(crate) fn run(version: &str, faults: &[&str]) -> FaultRun {
    run_text(version, &text(faults))
}

/// Runs a whole scenario with seed 1.
pub(crate) fn run_text(version: &str, text: &str) -> FaultRun {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let spec = scenario
        .cluster_spec(&format!("kafka-{version}").parse().unwrap())
        .unwrap();
    let mut run = FaultRun {
        starts: vec![None; spec.faults.len()],
        brokers: vec![None; spec.faults.len()],
        ..FaultRun::default()
    };
    run.summary = simulate(&spec, 1, &mut run);
    run
}
