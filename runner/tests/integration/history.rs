//! The history checker: on rare runs, and with rules of the protocol broken on purpose.

use isrlab_protocol::Acks;
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::Property;
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::FaultKind;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::event::NoObserver;
use isrlab_sim::summary::{MetricId, Subset};
use proptest::prelude::*;

use crate::common::*;
use crate::metrics::assert_agreement;

proptest! {
    #![proptest_config(config(40))]

    #[test]
    fn all_producers_together_have_the_results_of_the_run(case in cases(unsafe_base(FaultKind::all()), profiles())) {
        let summary = case.run(&mut NoObserver, None);
        let sum = summary.select(&Subset::Producers(0..summary.history.producers.len()));
        let has_stored = summary.history.records.stored > 0;
        for id in Subset::METRICS {
            // Stored records have no producer.
            if !(has_stored && [MetricId::RecordsKept, MetricId::RecordsLost].contains(id)) {
                prop_assert_eq!(id.metric().reading(&sum), id.metric().reading(&summary), "{:?}", id);
            }
        }
    }
}

#[test]
fn a_producer_has_an_open_outage_that_began_with_a_short_wait() {
    let text = r#"
        title = "The last record reaches a former leader after the load has ended"
        duration = "2s"
        brokers = 2
        topic = [{ name = "a", replicas = [[1, 2]] }]
        link.producer.latency = "100ms"
        fault = [{ name = "stop", kind = "shutdown", broker = 1, at = "1.8s" }]

        [[producer]]
        name = "p"
        arrivals = { kind = "recorded", times = ["0s", "1.95s"] }
        retries = 0
        enable.idempotence = false
        "#;
    let summary = Case(Scenario::parse(text, "case.toml").unwrap()).run(&mut NoObserver, None);
    let own = summary.select(&Subset::Producers(0..1));
    assert!(MetricId::ProduceWaitMsMax.metric().has_open_wait(&own));
}

fn shared_partition() -> Scenario {
    Scenario::parse(
        include_str!("naive/cases/shared-partition.toml"),
        "case.toml",
    )
    .unwrap()
}

#[test]
fn a_long_loss_is_divided_among_its_producers() {
    let case = Case(shared_partition());
    assert!(assert_agreement(&case).history.records.lost > 1_000);
}

#[test]
fn a_loss_that_begins_among_old_batches_is_known_only_for_the_topic() {
    // The follower stays far behind, so its log ends among batches whose order is forgotten.
    let keys = [
        ("replica.fetch.max.bytes", "100"),
        ("link.follower.latency", "100ms"),
    ];
    let summary = Case(with_keys(&shared_partition(), &keys)).run(&mut NoObserver, None);
    let lost = MetricId::RecordsLost.metric();
    let topic = Subset::Topic {
        index: 0,
        partitions: 0..1,
    };
    assert_eq!(lost.value(&summary.select(&Subset::Producers(0..1))), None);
    assert_eq!(lost.value(&summary.select(&topic)), lost.value(&summary));
}

#[test]
fn rare_runs_give_the_same_counts_as_single_records() {
    for text in [
        include_str!("naive/cases/part-of-a-batch.toml"),
        include_str!("naive/cases/refused-expansion.toml"),
    ] {
        let case = Case(Scenario::parse(text, "case.toml").unwrap());
        assert_agreement(&case);
    }
}

#[test]
fn an_outage_continues_while_one_short_obstacle_follows_another() {
    let text = include_str!("naive/cases/gap-across-obstacles.toml");
    let case = Case(Scenario::parse(text, "case.toml").unwrap());
    // The first record is offered at 10 s, and no write of its producer can succeed before 28.5 s.
    let longest = assert_agreement(&case).history.outages.observed.longest();
    assert_eq!(longest.as_nanos() / 100_000_000, 185);
}

#[test]
fn a_stale_checkpoint_ends_no_wait() {
    let text = include_str!("naive/cases/stale-checkpoint.toml");
    let as_follower = Scenario::parse(text, "case.toml").unwrap();
    // Broker 1 leads again when it crashes, and takes that role while it starts.
    let as_leader = with_keys(
        &as_follower,
        &[("leader.imbalance.check.interval.seconds", "30")],
    );
    // The wait ends when broker 3 leaves the ISR at 180 s, or else soon after it is reachable at 190 s.
    for (scenario, wait_s) in [(as_follower, 29), (as_leader, 40)] {
        let case = Case(scenario);
        let wait = assert_agreement(&case).history.outages.wait_max;
        assert_eq!(wait.as_nanos() / 1_000_000_000, wait_s);
    }
}

/// For each broken rule of Kafka 4.4, some run violates a guarantee that it keeps otherwise.
#[test]
fn broken_rules_violate_guarantees() {
    use {Defect::*, FaultKind::*, Property::*};
    // The search begins with a seed that is known to work. The others matter if the generator changes.
    let rules: [(Defect, Property, &[FaultKind], u64); 6] = [
        (
            NoHighWatermarkCheck,
            HighWatermarkWithinIsr,
            &[Pause, Crash],
            0,
        ),
        (
            NoHighWatermarkCheck,
            CommittedIsKept,
            &[LinkStall, Election, Shutdown],
            0,
        ),
        (NoUncleanCheck, NoDivergence, &[PowerLoss, DiskLoss], 10),
        (NoMinIsrGuard, ReadConsistent, &[Crash, Partition], 107),
        (Kafka13173, FencedNotInIsr, &[Crash, ControllerFailover], 3),
        (
            Kafka16452,
            Recovers,
            &[Crash, OffloadRecords, DeleteCheckpoints],
            96,
        ),
    ];
    let profile = "kafka-4.4".parse().unwrap();
    // Small fetches over slow links keep a follower behind for longer.
    let keys = [
        ("min.insync.replicas", "2"),
        ("replica.fetch.max.bytes", "100"),
        ("unclean.leader.election.enable", "false"),
    ];
    for (defect, property, kinds, first) in rules {
        let base = with_keys(&unsafe_base(kinds), &keys);
        let violates = |case: &Case| {
            let found = case.run(&mut NoObserver, None).history;
            found.forbidden().any(|found| found.property == property)
        };
        let is_found = (first..1_000).chain(0..first).any(|seed| {
            let broken = Case::draw(&base, &profile, seed).edit(|file| {
                file.defects = vec![defect];
                for producer in &mut file.producers {
                    producer.settings.set("acks", Acks::All);
                }
                let link = file.links.entry("follower".into()).or_default();
                link.latency = Some(SimDuration::from_millis(50).into());
                add_consumers(file);
            });
            violates(&broken) && !violates(&broken.edit(|file| file.defects.clear()))
        });
        assert!(is_found, "{defect:?} never violates {property:?}");
    }
}
