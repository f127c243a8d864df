//! No self-check fails, and the counts of a run agree with its events.

use isrlab_protocol::profile::Defect;
use isrlab_scenarios::file::FaultKind;
use isrlab_sim::event::{Cause, NoObserver};
use isrlab_sim::summary::RunSummary;
use proptest::prelude::*;

use crate::common::*;

fn assert_counts_agree(case: &Case) -> RunSummary {
    let (recording, summary) = case.record(200);
    assert!(summary.requests_acked + summary.requests_failed <= summary.requests);
    assert!(summary.flaps <= summary.isr_shrinks);
    let partitions: u64 = case
        .file()
        .topics
        .iter()
        .map(|topic| topic.replicas.len() as u64)
        .sum();
    assert!(summary.history.health.under_replicated.sum_ns <= partitions * summary.duration_ns);
    for change in &recording.changes {
        let has_effect = change.old_isr != change.new_isr && !change.replicas.is_empty();
        assert!(has_effect, "{change:?}");
    }
    for sample in &recording.samples {
        assert!(sample.high_watermark <= sample.leo, "{sample:?}");
    }
    summary
}

proptest! {
    #![proptest_config(config(128))]

    #[test]
    fn no_self_check_fails_and_counts_agree(case in any_cluster()) {
        assert_counts_agree(&case);
    }
}

proptest! {
    #![proptest_config(config(64))]

    #[test]
    fn mild_faults_violate_no_guarantee(case in busy_cluster_with_mild_faults()) {
        let summary = assert_counts_agree(&case);
        // KAFKA-4485 needs no fault. Only the old rule can have that cause.
        prop_assert_eq!(summary.history.forbidden().find(|violation| violation.cause != Cause::Defect(Defect::Kafka4485)), None);
        prop_assert!(summary.isr_expands <= summary.isr_shrinks);
    }
}

#[test]
fn every_kind_of_fault_has_an_effect_in_some_run() {
    use FaultKind::*;
    let profiles = ["kafka-4.4", "kafka-2.7"].map(|name| name.parse().unwrap());
    for &kind in FaultKind::all() {
        // Some kinds need another fault first.
        let base = match kind {
            CancelReassignment => unsafe_base(&[kind, Reassignment]),
            PreferredElection | UncleanElection => unsafe_base(&[kind, Crash]),
            _ => unsafe_base(&[kind]),
        };
        let has_effect = (0..1_000)
            .zip(profiles.iter().cycle())
            .filter(|(_, profile)| base.cluster_spec(profile).is_ok())
            .any(|(seed, profile)| {
                let case = Case::draw(&base, profile, seed);
                let applied = case.run(&mut NoObserver, None).exercised.faults;
                case.file()
                    .faults
                    .iter()
                    .zip(applied)
                    .any(|(fault, (_, times))| fault.kind == kind && times > 0)
            });
        assert!(has_effect, "{kind:?}");
    }
}
