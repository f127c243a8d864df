//! Liveness: when the faults and the load have ended, every replica and consumer catches up.

use std::collections::BTreeMap;

use isrlab_scenarios::file::*;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::RecordEvent;
use isrlab_sim::history::Recovery;
use isrlab_sim::protocol::profile::Defect;
use isrlab_sim::protocol::{Acks, IsrProfile, ProduceError};
use isrlab_sim::summary::RunSummary;
use proptest::prelude::*;

use crate::common::*;

fn stop_arrivals(producer: &mut Producer, time: SimDuration) {
    let arrivals = producer.arrivals.get_or_insert_default();
    arrivals.rate = arrivals.rate.or(producer.rate.take());
    arrivals.until = Some(time.into());
}

/// Asserts that every partition ends with a leader, a full ISR and equal logs. The recording has
/// only the samples of that moment.
fn assert_in_sync(case: &Case) -> (Recording, RunSummary) {
    let (mut recording, summary) = case.record(1);
    assert_explained(&summary);
    let last = &mut recording.samples;
    last.retain(|sample| sample.at.as_nanos() == case.file().duration.0.as_nanos());
    assert_eq!(last.len(), case.file().topics[0].replicas.len());
    for sample in last {
        let mut replicas = sample.replicas.iter();
        let is_in_sync = replicas.all(|replica| replica.in_isr && replica.leo == sample.leo);
        let is_committed = sample.high_watermark == sample.leo;
        assert!(
            sample.leader > 0 && is_in_sync && is_committed,
            "{sample:?} {:?}",
            summary.history.violations
        );
    }
    (recording, summary)
}

/// Whether the last batch that a producer sent to some partition was larger than a segment.
fn ends_with_oversized_batch(recording: &Recording) -> bool {
    let mut last_errors = BTreeMap::new();
    for (_, fact) in &recording.history {
        match fact {
            Fact::Record(RecordEvent::Acknowledged { batch, .. }) => {
                last_errors.insert(batch.stream, None);
            }
            Fact::Record(RecordEvent::Failed { batch, error, .. }) => {
                last_errors.insert(batch.stream, *error);
            }
            _ => {}
        }
    }
    let mut errors = last_errors.into_values().flatten();
    errors.any(|error| error == ProduceError::RecordListTooLarge)
}

/// The load ends after 9 s, and the cluster has time to work it off.
fn burst() -> impl Strategy<Value = Case> {
    busy_cluster_with_mild_faults().prop_map(|case| {
        case.edit(|file| {
            file.duration = Duration::from_millis(120_000);
            file.settings
                .get_or_insert_default()
                .set("min.insync.replicas", None::<u32>);
            // Before KAFKA-7152 an idle follower flaps if its fetches are more than the lag time apart.
            if case.spec().profile.isr_profile != IsrProfile::EqualLeo {
                let settings = file.settings.get_or_insert_default();
                settings.set("replica.lag.time.max.ms", <Duration>::from_millis(1_500));
            }
            for producer in &mut file.producers {
                stop_arrivals(producer, SimDuration::from_secs(9));
                // A long queue behind one slow connection would not drain before the end.
                producer.settings.set("buffer.memory", 40_000);
                producer.records_per_request = Some(1);
            }
            // Retention could overtake a consumer.
            (file.topics[0].retention_ms, file.topics[0].retention_bytes) = (None, None);
            for link in file.links.values_mut() {
                link.bandwidth = None;
            }
            // Neither would requests with acks=0 that wait for a slow request handler.
            for broker in &mut file.brokers {
                broker.service_time = Some(SimDuration::from_micros(50).into());
            }
        })
    })
}

/// Faults that end sessions, replace leaders and cut connections. The load ends 90 s before the run.
fn failures() -> impl Strategy<Value = Case> {
    use FaultKind::*;
    let kinds = [
        Pause,
        Crash,
        Shutdown,
        PowerLoss,
        ControllerFailover,
        Partition,
    ];
    let keys = [
        ("duration", "60s"),
        ("min.insync.replicas", "2"),
        ("fuzz.length.max", "30s"),
        ("fuzz.faults.max", "5"),
        ("fuzz.triggers", "false"),
    ];
    cases(with_keys(&unsafe_base(&kinds), &keys), profiles()).prop_map(|case| {
        case.edit(|file| {
            // These defects keep a follower out of the ISR permanently.
            file.fixed = vec![Defect::Kafka3410, Defect::Kafka2729];
            // A producer before 4.2 never gets a batch of the default size below a lower limit (KAFKA-8350).
            file.topics[0].max_message_bytes = None;
            for producer in &mut file.producers {
                producer.settings.set("acks", Acks::All);
                // Small requests can pile up for longer than the rest of the run.
                producer.settings.set("batch.size", None::<u64>);
                producer.settings.set("buffer.memory", None::<u64>);
                // Without a retry, leader balancing can fail the last record. Recovery is then not tested.
                producer.settings.set("retries", i32::MAX);
                producer.records_per_request = None;
                stop_arrivals(producer, file.duration.0);
            }
            // Other faults can delay a controlled shutdown, and so the restart.
            file.duration.0 += SimDuration::from_secs(90);
        })
    })
}

proptest! {
    #![proptest_config(config(150))]

    #[test]
    fn after_the_faults_everybody_catches_up(case in burst()) {
        let (recording, summary) = assert_in_sync(&case);
        let written: u64 = recording.samples.iter().map(|sample| sample.leo as u64).sum();
        // Both consumers have read everything once, however often leaders changed.
        let reads = summary.history.reads;
        prop_assert_eq!(reads.read, 2 * (written - summary.history.records.stored));
        prop_assert_eq!((reads.again, reads.missed, reads.lost, summary.consumers.rewinds), (0, 0, 0, 0));
        prop_assert_eq!(summary.requests_acked + summary.requests_failed, summary.requests);
    }

    #[test]
    fn after_failures_every_replica_is_in_sync_again(case in failures()) {
        let (recording, summary) = assert_in_sync(&case);
        // Only a commit shows recovery, and a rejected batch gets none.
        match summary.history.recovery {
            Recovery::AwaitingCommit => prop_assert!(ends_with_oversized_batch(&recording)),
            recovery => prop_assert_eq!(recovery, Recovery::Held),
        }
    }
}
