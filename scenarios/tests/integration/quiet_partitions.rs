//! The checks and reports of lags skip the quiet partitions of mirrors and share groups. That changes no result.

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{Event, Interest, Observer};

use crate::outcome::simulate;

const SCENARIO: &str = r#"
title = "Few records in many partitions"
duration = "40s"
brokers = 3
topic = [
    { name = "orders", partitions = 40, replication.factor = 3 },
    { name = "copy", partitions = 40, replication.factor = 3 },
]
producer = [{ name = "app", topic = "orders", rate = "5/s", partition = "round-robin" }]
mirror = [{ name = "dr", source = "orders", target = "copy", tasks.max = 2, offset.flush.interval.ms = "7s" }]
share-group = [{ name = "workers", topic = "orders", members = 2, describe.interval = "1s", describe.gap = "300ms" }]
fault = [
    { name = "pause", kind = "pause", broker = 2, at = "4s", for = "2s" },
    { name = "stop", kind = "mirror-crash", at = "9s", restart.after = "4s" },
    { name = "delete", kind = "delete-records", topic = "orders", partition = 8, at = "11s" },
    { name = "down", kind = "crash", broker = 1, at = "17s", restart.after = "12s" },
]
"#;

#[derive(Default)]
struct Lags {
    is_traced: bool,
    totals: Vec<String>,
    of_partitions: usize,
}

impl Observer for Lags {
    fn interest(&self) -> Interest {
        Interest {
            messages: self.is_traced,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Lag(sample) if sample.is_total => self.totals.push(format!("{at} {sample:?}")),
            Event::Lag(_) => self.of_partitions += 1,
            _ => {}
        }
    }
}

#[test]
fn totals_are_the_same_if_each_check_visits_all_partitions() {
    let scenario = Scenario::parse(SCENARIO, "quiet.toml").unwrap();
    let mut spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();

    // A check visits all partitions if the observer gets their samples, and a report if it gets their steps.
    let [(all, all_summary), (few, few_summary)] =
        [spec.lag.check_interval, spec.duration].map(|interval| {
            spec.lag.partition_interval = interval;
            let mut lags = Lags {
                is_traced: interval != spec.duration,
                ..Lags::default()
            };
            let summary = simulate(&spec, 1, &mut lags);
            (lags, summary)
        });

    assert!(all.of_partitions > 100 * few.of_partitions);
    assert_eq!(all.totals.len(), few.totals.len());
    for (expected, got) in all.totals.iter().zip(&few.totals) {
        assert_eq!(got, expected);
    }
    assert_eq!(few_summary.lag, all_summary.lag);
}
