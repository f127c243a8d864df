//! Implements an ISR rule in Rust, and runs it on top of Kafka 4.4.

use isrlab::Scenario;
use isrlab::rule::{FollowerView, IsrRule};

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

fn main() -> Result<(), isrlab::Error> {
    // In this scenario a slow follower keeps joining and leaving the ISR.
    let results = Scenario::load("kafka-19996")?
        .profile("kafka-4.4")
        .profile_with_rule("kafka-4.4", JoinNearLogEnd { records: 100 })
        .replay()?;
    let kafka = results.runs[0].count("isr_flaps")?;
    let mine = results.runs[1].count("isr_flaps")?;
    println!("{kafka} flaps in Kafka 4.4, {mine} with the rule");
    assert!(kafka > 0 && mine == 0, "the rule ends the flapping");
    Ok(())
}
