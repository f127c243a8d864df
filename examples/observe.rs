//! Prints each change of an ISR while a scenario runs.

use isrlab_scenarios::Scenario;
use isrlab_sim::Simulation;
use isrlab_sim::cluster::{Change, Event, IsrChangeKind, Observer, RunOptions};
use isrlab_sim::engine::SimTime;

#[derive(Default)]
struct IsrLog {
    kinds: Vec<IsrChangeKind>,
}

// Every observer gets the changes. `Observer::interest` asks for the frequent events.
impl Observer for IsrLog {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Isr(change)) = event {
            for replica in &change.replicas {
                let (broker, cause) = (replica.broker, replica.cause);
                println!(
                    "{}: {:?}, broker {broker}, cause {cause:?}",
                    at, change.kind
                );
            }
            self.kinds.push(change.kind);
        }
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let scenario = Scenario::from_library("follower-pause")?;
    let spec = scenario.cluster_spec(&"post-4485".parse()?)?;
    let mut log = IsrLog::default();
    Simulation::new(&spec, scenario.seed())?
        .run(&RunOptions::default(), &mut log, &mut |_| true)?;
    assert_eq!(log.kinds, [IsrChangeKind::Shrink, IsrChangeKind::Expand]);
    Ok(())
}
