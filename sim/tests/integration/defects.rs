//! Each defect of Kafka that scenarios can switch on or off changes a run.

use isrlab_protocol::Profile;
use isrlab_protocol::profile::Defect;
use isrlab_sim::engine::{Distribution, SimTime};
use isrlab_sim::event::{Change, Event, Interest, Observer, RecordEvent};
use isrlab_sim::spec::*;

use crate::common::*;

fn with(spec: &ClusterSpec, added: &[Defect], fixed: &[Defect]) -> ClusterSpec {
    ClusterSpec {
        profile: spec.profile.with_defects(added, fixed),
        ..spec.clone()
    }
}

#[test]
fn kafka_8733_a_busy_leader_removes_followers_that_fetch_in_time() {
    for profile in ["kafka-2.8", "kafka-3.9"] {
        let mut spec = one_partition(profile, 2, 30_000);
        spec.replication.replica_lag_time_max = ms(2_000);
        // Longer than the lag time.
        spec.brokers[0].service_time = Distribution::Constant(ms(3_000));
        spec.brokers[0].io_threads = 1_000;
        assert!(!run(&spec, 1, 0).0.shrinks.is_empty(), "{profile}");
        assert_eq!(
            run(&with(&spec, &[], &[Defect::Kafka8733]), 1, 0).0.shrinks,
            [],
            "{profile}"
        );
        // A follower that stops fetching is still removed.
        spec.faults = vec![pause(2, 10_000, 15_000)];
        assert_eq!(
            run(&with(&spec, &[], &[Defect::Kafka8733]), 1, 0)
                .0
                .shrinks
                .len(),
            1,
            "{profile}"
        );
    }
}

/// Leadership moves from broker 1, which has more records, to broker 2.
fn move_leader(profile: &str) -> ClusterSpec {
    let profile: Profile = profile.parse().unwrap();
    let mut spec = one_partition(profile.name(), 2, 3_000);
    spec.links.follower = LinkSpec::constant(ms(40));
    spec.faults = vec![named_fault("election", 1_000, elect(2))];
    spec
}

#[test]
fn kafka_13141_the_high_watermark_covers_records_that_the_follower_must_truncate() {
    let spec = move_leader("kafka-3.9");
    let uncovered = |spec: &ClusterSpec| {
        let (log, _) = run(spec, 1, 1);
        log.samples
            .iter()
            .filter(
                |Snapshot {
                     high_watermark,
                     held,
                     ..
                 }| held.iter().any(|end| end < high_watermark),
            )
            .count()
    };
    assert_eq!(uncovered(&spec), 0);
    assert!(uncovered(&with(&spec, &[Defect::Kafka13141], &[])) > 0);
}

/// The times at which broker 1 truncates its log, and those at which its high watermark falls.
#[derive(Default)]
struct TraceTimes {
    truncations: Vec<SimTime>,
    falls: Vec<SimTime>,
}

impl Observer for TraceTimes {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            Event::Change(Change::Truncation(truncation))
                if truncation.broker == 1 && truncation.to < truncation.from =>
            {
                self.truncations.push(at)
            }
            &Event::Record(RecordEvent::HighWatermark {
                replica,
                from,
                offset,
                ..
            }) if replica.broker == 1 && Some(offset) < from => self.falls.push(at),
            _ => {}
        }
    }
}

#[test]
fn kafka_14704_a_follower_updates_its_high_watermark_before_it_truncates() {
    let falls_at_the_cut = |spec: &ClusterSpec| {
        let (seen, _) = observe::<TraceTimes>(spec, 1);
        assert_eq!(seen.truncations.len(), 1);
        seen.falls.contains(&seen.truncations[0])
    };
    let spec = move_leader("kafka-3.3");
    assert!(falls_at_the_cut(&spec));
    assert!(!falls_at_the_cut(&with(&spec, &[], &[Defect::Kafka14704])));
}
