//! Liveness: when the faults and the load have ended, every replica and consumer catches up.

use isrlab_protocol::profile::{Defect, Fix};
use isrlab_protocol::{Acks, IsrProfile};
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::*;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::history::Recovery;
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
fn assert_in_sync(case: &Case) -> (RunRecorder, RunSummary) {
    let (mut recording, summary) = case.record(1);
    assert_explained(&summary);
    let last = &mut recording.samples;
    last.retain(|sample| sample.at.as_nanos() == case.file().duration.0.as_nanos());
    assert_eq!(last.len(), case.file().topics[0].replicas.len());
    for sample in last {
        let is_in_sync = sample
            .replicas
            .iter()
            .all(|replica| replica.in_isr && replica.leo == sample.leo);
        let is_committed = sample.high_watermark == sample.leo;
        assert!(
            sample.leader > 0 && is_in_sync && is_committed,
            "{sample:?} {:?}",
            summary.history.violations
        );
    }
    (recording, summary)
}

fn recovery_of(case: &Case) -> Recovery {
    case.record(1).1.history.recovery
}

/// Extends the run by 10 s, in which a new producer writes small records to every partition.
///
/// A drawn producer can end with a record that fails. Then only a later commit shows recovery.
fn with_final_writes(case: &Case) -> Case {
    case.edit(|file| {
        let after = |seconds| file.duration.0 + SimDuration::from_secs(seconds);
        let arrivals = Arrivals {
            rate: Some(Rate::Events(10.0)),
            first: Some(after(1).into()),
            until: Some(after(5).into()),
            ..Arrivals::default()
        };
        file.duration = after(10).into();
        file.producers.push(Producer {
            name: "final".into(),
            topic: Some(file.topics[0].name.clone()),
            arrivals: Some(arrivals),
            partition: Some(Partitioner::RoundRobin),
            record_bytes: Some(Bytes(1)),
            // Its metadata is old, so it needs retries. Idempotent retries can trigger KAFKA-14359.
            settings: Settings::default()
                .with("retries", i32::MAX)
                .with("enable.idempotence", false),
            ..Producer::default()
        });
    })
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

/// Delays each restart by the longest network partition, which can deliver a heartbeat after its broker has died.
///
/// That renews the broker's ZooKeeper session, and a broker that starts within its old session stays down.
fn outlast_late_heartbeats(file: &mut ScenarioFile) {
    let is_partition = |fault: &&Fault| fault.kind == FaultKind::Partition;
    let partitions = file.faults.iter().filter(is_partition);
    let lengths = partitions.filter_map(|fault| Some(fault.length?.0));
    let delay = lengths.max().unwrap_or_default();

    for fault in &mut file.faults {
        if let Some(restart_after) = &mut fault.restart_after {
            restart_after.0 += delay;
            // A fault must end before it repeats.
            if let Some(every) = &mut fault.every {
                every.0 += delay;
            }
        }
    }
    file.duration.0 += delay;
}

/// Faults that end sessions, replace leaders and cut connections. The load ends at least 90 s before the run.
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
            file.fixed = vec![Fix::Of(Defect::Kafka3410), Fix::Of(Defect::Kafka2729)];
            // A producer before 4.2 never gets a batch of the default size below a lower limit (KAFKA-8350).
            file.topics[0].max_message_bytes = None;
            // Under a low throttle, a follower can need longer than the rest of the run to catch up.
            let settings = file.settings.get_or_insert_default();
            settings.retain(|name| !name.ends_with(".replication.throttled.rate"));
            for producer in &mut file.producers {
                producer.settings.set("acks", Acks::All);
                // Small requests can pile up for longer than the rest of the run.
                producer.settings.set("batch.size", None::<u64>);
                producer.settings.set("buffer.memory", None::<u64>);
                producer.records_per_request = None;
                stop_arrivals(producer, file.duration.0);
            }
            if case.spec().profile.controller.has_zookeeper() {
                outlast_late_heartbeats(file);
            }
            // Other faults can delay a controlled shutdown, and so the restart.
            file.duration.0 += SimDuration::from_secs(90);
        })
    })
}

proptest! {
    #![proptest_config(config(40))]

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
        let (_, summary) = assert_in_sync(&case);
        let recovery = match summary.history.recovery {
            Recovery::AwaitingCommit => recovery_of(&with_final_writes(&case)),
            recovery => recovery,
        };
        prop_assert_eq!(recovery, Recovery::Held);
    }
}

/// Returns a case in which the leader crashes at 1 s. A producer with `acks` sends one record at 0 s, and one at `time`.
fn last_record_at(time: &str, acks: &str) -> Case {
    let text = format!(
        r#"
        title = "The last record meets a dead leader"
        duration = "120s"
        brokers = 2
        compare = "kafka-0.9.0"
        topic = [{{ name = "a", replicas = [[1, 2]] }}]
        fault = [{{ name = "crash", kind = "crash", broker = 1, at = "1s", restart.after = "15s" }}]

        [[producer]]
        name = "p"
        acks = "{acks}"
        arrivals = {{ kind = "recorded", times = ["0s", "{time}"] }}
        request.timeout.ms = "1s"
        "#
    );
    Case(Scenario::parse(&text, "last-record.toml").unwrap())
}

#[test]
fn after_a_failed_record_only_a_new_commit_shows_recovery() {
    let expired = last_record_at("2s", "1");
    let discarded = last_record_at("1.0001s", "0");
    for case in [expired, discarded] {
        assert_eq!(recovery_of(&case), Recovery::AwaitingCommit, "{case:?}");
        assert_eq!(recovery_of(&with_final_writes(&case)), Recovery::Held);
    }
}
