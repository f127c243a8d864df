//! The spans of a wait are true: the events of the run refute none, and few have an unknown cause.

use std::path::Path;

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::MetricId;
use isrlab_sim::wait::{Wait, WaitCause};
use isrlab_sim::{RunOptions, Simulation};
use rayon::prelude::*;

use crate::common::RunRecorder;
use crate::metrics::{built_in, fuzzed};
use crate::naive::Refuter;

/// Returns all waits that a limit can name in a run, with their spans, and what the events refute of those.
fn explain(spec: &ClusterSpec, seed: u64) -> (Vec<Wait>, Vec<String>) {
    use MetricId::*;
    let simulation = || Simulation::new(spec, seed).unwrap();
    let options = RunOptions::default();
    let [mut first, mut probed] = [RunRecorder::default(), RunRecorder::default()];
    let (_, summary) = simulation()
        .run(&options, &mut first, &mut |_| true)
        .unwrap();

    let mut waits = Wait::longest(spec, &summary);
    let mut wrong = Vec::new();
    for id in [
        UnavailableMsMax,
        ProduceWaitMsMax,
        ConsumerGapMsMax,
        OutOfSyncMsMax,
        RecordsFailed,
        RecoveryMs,
        RecoveryAfterFaultsMs,
    ] {
        let Some(wait) = Wait::behind(id, None, spec, &summary) else {
            continue;
        };
        // The sentence of `produce_wait_ms_max` allows an error of 1 %.
        let length_ms = wait.length().as_nanos() as f64 / 1e6;
        let value = id
            .metric()
            .value(&summary)
            .filter(|_| matches!(id, UnavailableMsMax | ProduceWaitMsMax | ConsumerGapMsMax));
        if value.is_some_and(|value| (value.as_f64() - length_ms).abs() > length_ms / 100.0) {
            wrong.push(format!(
                "{id:?} is {value:?}, and not the length of {wait:?}"
            ));
        }
        if !waits.contains(&wait) {
            waits.push(wait);
        }
    }

    let waits = simulation()
        .explain(waits, &mut probed, &mut |_| true)
        .unwrap();
    first.assert_same(&probed);
    for wait in &waits {
        let end = wait.spans.iter().try_fold(wait.from, |at, span| {
            (span.from == at).then_some(span.until)
        });
        assert_eq!(end, Some(wait.until), "{wait:?}");
    }

    let mut refuter = Refuter::new(spec, &waits);
    simulation()
        .run(&options, &mut refuter, &mut |_| true)
        .unwrap();
    wrong.extend(refuter.refuted());
    (waits, wrong)
}

/// A failure saves each scenario that has a refuted span.
fn assert_true_spans(scenarios: &[(String, Scenario)]) {
    let runs = scenarios.par_iter().flat_map_iter(|(name, scenario)| {
        scenario.profiles().iter().map(move |profile| {
            let (waits, wrong) = explain(&scenario.cluster_spec(profile).unwrap(), scenario.seed());
            let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.toml"));
            for line in &wrong {
                std::fs::write(&path, scenario.source_text()).unwrap();
                println!("{}, under {}: {line}", path.display(), profile.name());
            }
            let spans = waits.into_iter().flat_map(|wait| wait.spans);
            let spans = spans.map(|span| (span.length(), span.blocker.cause == WaitCause::Unknown));
            (spans.collect::<Vec<_>>(), wrong.len())
        })
    });
    let (spans, wrong): (Vec<_>, Vec<_>) = runs.unzip();

    let spans = spans.concat();
    let total: SimDuration = spans.iter().map(|&(length, _)| length).sum();
    let unknown: SimDuration = spans
        .iter()
        .filter_map(|&(length, is_unknown)| is_unknown.then_some(length))
        .sum();
    println!(
        "{} runs have {} spans; {unknown} of {total} have an unknown cause",
        wrong.len(),
        spans.len()
    );
    assert_eq!(wrong.iter().sum::<usize>(), 0);
    assert!(unknown * 100 < total);
}

#[test]
fn the_events_of_a_few_runs_refute_no_span() {
    assert_true_spans(&fuzzed(12));
}

#[test]
#[ignore = "5,000 runs and the library: .ci/full searches"]
fn the_events_of_the_library_and_of_many_runs_refute_no_span() {
    assert_true_spans(&[built_in(), fuzzed(5_000)].concat());
}

/// The second computation must be able to fail.
#[test]
fn the_events_refute_a_span_with_another_cause() {
    let scenario = Scenario::from_library("broker-killed").unwrap();
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    let (mut waits, wrong) = explain(&spec, 1);
    assert_eq!(wrong, [""; 0]);

    let cause = &mut waits[0].spans[0].blocker.cause;
    let WaitCause::Stopped { broker } = *cause else {
        panic!("{cause:?}");
    };
    *cause = WaitCause::Paused { broker };
    let mut refuter = Refuter::new(&spec, &waits);
    let mut simulation = Simulation::new(&spec, 1).unwrap();
    simulation
        .run(&RunOptions::default(), &mut refuter, &mut |_| true)
        .unwrap();
    assert!(!refuter.refuted().is_empty());
}
