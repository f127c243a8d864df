//! Replays a scenario of the library, and reads a metric under each ISR profile.

use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::metric::Metric;
use isrlab_sim::cluster::{NoObserver, RunOptions};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let shorter = [("duration", "30s")];
    let scenario = Scenario::from_library("kafka-4485")?.with_overrides(&shorter)?;
    let metric = Metric::find("isr_shrinks").ok_or("no such metric")?;

    let mut shrinks = Vec::new();
    for profile in scenario.profiles() {
        let mut simulation = Simulation::new(&scenario.cluster_spec(profile)?, scenario.seed())?;
        let (_, summary) =
            simulation.run(&RunOptions::default(), &mut NoObserver, &mut |_| true)?;
        let value = (metric.value)(&summary).ok_or("the metric has no value")?;
        println!("{}: {} = {}", profile.name(), metric.name, value.as_f64());
        shrinks.push(value.as_f64());
    }
    assert_eq!(shrinks, [2.0, 0.0], "only the old rule removes followers");
    Ok(())
}
