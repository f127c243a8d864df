//! Prints each change of an ISR while a scenario runs.

use isrlab::Scenario;
use isrlab::event::{Change, Event, IsrChangeKind, Observer, SimTime};

#[derive(Default)]
struct IsrLog {
    kinds: Vec<IsrChangeKind>,
}

// Every observer gets the changes. `Observer::interest` asks for the frequent events.
impl Observer for IsrLog {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Isr(change)) = event {
            for replica in &change.replicas {
                println!(
                    "{at}: {:?}, broker {}, cause {:?}",
                    change.kind, replica.broker, replica.cause
                );
            }
            self.kinds.push(change.kind);
        }
    }
}

fn main() -> Result<(), isrlab::Error> {
    let scenario = Scenario::load("follower-pause")?.profile("post-4485");
    let mut log = IsrLog::default();
    let results = scenario.observe(&mut log)?;
    assert!(results.outcome.is_pass());
    assert_eq!(log.kinds, [IsrChangeKind::Shrink, IsrChangeKind::Expand]);
    Ok(())
}
