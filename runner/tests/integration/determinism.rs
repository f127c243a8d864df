//! A run depends only on its scenario and its seed, and not on who observes it.

use isrlab_protocol::Profile;
use isrlab_protocol::profile::Fix;
use isrlab_runner::fuzz::Coverage;
use isrlab_scenarios::Scenario;
use isrlab_scenarios::file::{Arrivals, Duration, FaultKind};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, Interest, NoObserver, Observer, Tee};
use proptest::prelude::*;
use proptest::test_runner::contextualize_config;

use crate::common::*;

/// With `is_traced` it asks for every event, also of partitions that a fetch does not change.
#[derive(Default)]
struct Tracer {
    is_traced: bool,
    event_times: Vec<SimTime>,
    steps: u64,
}

impl Observer for Tracer {
    fn interest(&self) -> Interest {
        if self.is_traced {
            Interest::ALL
        } else {
            Interest {
                leaders: true,
                scheduler: true,
                ..Interest::default()
            }
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        match event {
            &Event::Scheduled { number: _ } => {
                self.event_times.push(at);
            }
            Event::Step(_) => {
                self.steps += 1;
            }
            _ => {}
        }
    }
}

/// Asserts that a trace changes nothing. Returns the steps of leaders with and without it.
fn compare_with_trace(case: &Case) -> (u64, u64) {
    let [traced, plain] = [true, false].map(|is_traced| {
        let mut recording = RunRecorder::default();
        let mut tracer = Tracer {
            is_traced,
            ..Tracer::default()
        };
        let mut both = Tee::new(&mut recording, &mut tracer);
        let summary = case.run(&mut both, Some(SimDuration::from_millis(3_333)));
        (recording, summary, tracer)
    });
    traced.0.assert_same(&plain.0);
    assert_eq!(traced.1, plain.1);
    assert_same(&traced.2.event_times, &plain.2.event_times);
    (traced.2.steps, plain.2.steps)
}

#[test]
fn fetches_skip_partitions_that_do_not_change() {
    let text = r#"
        title = "One record in 30 s"
        duration = "100s"
        compare = "kafka-4.4"
        brokers = 3
        topic = [{ name = "a", replicas = [1, 2, 3] }]
        producer = [{ name = "p", arrivals = { interval = "30s" } }]
    "#;
    let (traced, plain) = compare_with_trace(&Case(Scenario::parse(text, "idle").unwrap()));
    assert!(plain * 5 < traced, "{plain} of {traced} steps");
}

/// Asserts that a run with every kind of event has the same violations, evaluations and metrics as one without an observer.
fn assert_same_results_if_traced(case: &Case) {
    let mut tracer = Tracer {
        is_traced: true,
        ..Tracer::default()
    };
    let traced = case.run(&mut tracer, None);
    let plain = case.run(&mut NoObserver, None);
    assert_eq!(traced, plain, "{case:?}");
}

/// Applies all proposed fixes, and ends the load after 5 s. So the faults meet partitions that fetches skip.
fn fixed_and_idle(case: &Case) -> Case {
    case.edit(|file| {
        file.fixed = vec![Fix::All];
        for producer in &mut file.producers {
            producer.rate = None;
            producer.arrivals = Some(Arrivals {
                interval: Some(Duration::from_millis(1_000)),
                until: Some(Duration::from_millis(5_000)),
                ..Arrivals::default()
            });
        }
    })
}

#[test]
fn tracing_changes_no_verdict_under_any_profile() {
    let text = include_str!("../../../scenarios/tests/cases/isr/idle-missed-epoch.toml");
    assert_same_results_if_traced(&Case(Scenario::parse(text, "idle").unwrap()));

    // Each profile gets one scenario, unless `PROPTEST_CASES` asks for more.
    let profiles: Vec<_> = Profile::all().collect();
    let scenarios = contextualize_config(config(profiles.len() as u32)).cases;
    for (seed, profile) in (0..scenarios).zip(profiles.iter().cycle()) {
        let mut kinds = FaultKind::all().to_vec();
        kinds.retain(|kind| profile.share.is_some() || !kind.needs_share_group());
        let case = Case::draw(&unsafe_base(&kinds), profile, seed.into());

        if seed.is_multiple_of(3) {
            assert_same_results_if_traced(&case);
        } else {
            assert_same_results_if_traced(&fixed_and_idle(&case));
        }
    }
}

fn clusters() -> impl Strategy<Value = Case> {
    prop_oneof![4 => any_cluster(), 1 => busy_cluster_with_mild_faults()]
}

proptest! {
    #![proptest_config(config(48))]

    #[test]
    fn a_trace_changes_nothing(case in clusters()) {
        compare_with_trace(&case);
    }
}

proptest! {
    #![proptest_config(config(24))]

    #[test]
    fn the_saved_text_of_a_drawn_scenario_gives_the_same_run(case in clusters()) {
        let saved = Case(Scenario::parse(case.0.source_text(), "saved.toml").unwrap());
        prop_assert_eq!(case.spec(), saved.spec());
        let ((recording, summary), (again, same)) = (case.record(200), saved.record(200));
        recording.assert_same(&again);
        prop_assert_eq!(summary, same);
    }

    #[test]
    fn an_observer_does_not_change_the_run(case in clusters()) {
        let alone = case.run(&mut NoObserver, None);
        prop_assert_eq!(&case.record(1_428).1, &alone);
        prop_assert_eq!(&case.run(&mut Coverage::default(), None), &alone);
    }
}
