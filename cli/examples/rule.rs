//! Implements an adaptive ISR rule in Rust, and runs it on top of Kafka 4.4.

use isrlab::Scenario;
use isrlab::rule::{FollowerView, IsrRule, RuleState, TimeMs};

/// The silence that is always tolerated, so that a short delay does not remove a follower that fetches very often.
const SILENCE_MS_MIN: f64 = 1_000.0;
/// The weight of the latest gap in the moving average. A higher one adapts sooner, but also follows outliers.
const GAP_WEIGHT: f64 = 0.2;

/// Gives up on a follower that has been silent for `factor` times as long as usual.
#[derive(Debug)]
struct AdaptiveTimeout {
    factor: f64,
}

impl AdaptiveTimeout {
    fn is_silent(&self, follower: &FollowerView) -> bool {
        let [mean_gap_ms, ..] = follower.state;
        let limit_ms = (self.factor * mean_gap_ms).max(SILENCE_MS_MIN);
        mean_gap_ms > 0.0 && follower.since_fetch.as_millis() as f64 > limit_ms
    }
}

impl IsrRule for AdaptiveTimeout {
    fn name(&self) -> &str {
        "adaptive"
    }

    /// Keeps a moving average of the time between two fetches.
    fn next_state(&self, follower: &FollowerView) -> RuleState {
        // The first fetch has no earlier one, so its gap is very long.
        let gap = follower.since_fetch.min(follower.limits.time_max);
        let [mean_gap_ms, ..] = follower.state;
        let mean_gap_ms = (1.0 - GAP_WEIGHT) * mean_gap_ms + GAP_WEIGHT * gap.as_millis() as f64;

        // A rule can store four numbers for each follower. This one needs only the first.
        [mean_gap_ms, 0.0, 0.0, 0.0]
    }

    /// Removes a silent follower from the ISR. `base` is the decision of Kafka's own rule.
    fn leaves(&self, follower: &FollowerView, base: bool) -> bool {
        base || self.is_silent(follower)
    }

    /// Kafka would go on waiting for a removed follower that was caught up recently.
    fn is_awaited(&self, follower: &FollowerView, base: bool) -> bool {
        follower.in_isr || (base && !self.is_silent(follower))
    }

    /// Checks the ISR several times within the shortest limit, so that a removal is not much delayed.
    fn check_period(&self, _lag_time_max: TimeMs, _base: TimeMs) -> TimeMs {
        TimeMs(250)
    }
}

const SCENARIO: &str = r#"
title = "A follower pauses for 6 s"
duration = "60s"
brokers = 3
topic = [{ name = "orders", replicas = [1, 2, 3] }]
producer = [{ name = "app", rate = "10/s" }]
fault = [{ name = "gc", kind = "pause", broker = 3, at = "20s", for = "6s" }]
"#;

fn main() -> Result<(), isrlab::Error> {
    let results = Scenario::parse(SCENARIO)?
        .profile("kafka-4.4")
        .profile_with_rule("kafka-4.4", AdaptiveTimeout { factor: 20.0 })
        .replay()?;
    let kafka = results.runs[0].duration("produce_wait_ms_max")?;
    let adaptive = results.runs[1].duration("produce_wait_ms_max")?;
    println!("Records wait for {kafka:.1?} in Kafka 4.4, and for {adaptive:.1?} with the rule.");

    // The follower fetches every 100 ms, so it is removed after 20 times that. The price is a smaller ISR.
    assert!(kafka.as_secs() >= 5 && (1_800..2_400).contains(&adaptive.as_millis()));
    Ok(())
}
