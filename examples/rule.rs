//! Implements an ISR rule in Rust, and runs it on top of Kafka 4.4.

use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::metric::Metric;
use isrlab_sim::cluster::{NoObserver, RunOptions};
use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::membership::{FollowerView, IsrRule};

/// A follower joins only if it lacks at most `records`. Kafka makes all other decisions.
#[derive(Debug)]
struct JoinNearLogEnd {
    records: i64,
}

impl IsrRule for JoinNearLogEnd {
    fn name(&self) -> &str {
        "join-near-log-end"
    }

    fn joins(&self, follower: &FollowerView, base: bool) -> bool {
        base && follower.lag() <= self.records
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // In this scenario a slow follower keeps joining and leaving the ISR.
    let scenario = Scenario::from_library("kafka-19996")?;
    let kafka: Profile = "kafka-4.4".parse()?;
    let mine = kafka.with_rule("kafka-4.4+mine", &JoinNearLogEnd { records: 100 });
    let metric = Metric::find("isr_flaps").ok_or("no such metric")?;

    let mut flaps = Vec::new();
    for profile in [kafka, mine] {
        let mut simulation = Simulation::new(&scenario.cluster_spec(&profile)?, scenario.seed())?;
        let (_, summary) =
            simulation.run(&RunOptions::default(), &mut NoObserver, &mut |_| true)?;
        let value = (metric.value)(&summary).ok_or("the metric has no value")?;
        println!("{}: {} = {}", profile.name, metric.name, value.as_f64());
        flaps.push(value.as_f64());
    }
    assert!(
        flaps[0] > 0.0 && flaps[1] == 0.0,
        "the rule ends the flapping"
    );
    Ok(())
}
