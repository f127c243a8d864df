//! How expectations are evaluated.

use isrlab_scenarios::{ExpectationObserver, Scenario, Verdict};
use isrlab_sim::cluster::{
    Change, Event, IsrAuthor, IsrCause, IsrChange, IsrChangeKind, IsrChangeReplica, Observer,
    RunSummary,
};
use isrlab_sim::engine::SimTime;

fn scenario(expect: &str) -> Scenario {
    let text = format!(
        "title = \"T\"\nduration = \"60s\"\nbrokers = 3\ncompare = [\"pre-4485\", \"post-4485\"]\n\
         [[topic]]\nname = \"a\"\npartitions = 2\nreplicas = [1, 2, 3]\n[[topic]]\nname = \"b\"\nreplicas = [1, 2]\n\
         [[fault]]\nname = \"gc\"\nkind = \"pause\"\nbroker = 2\nat = \"1s\"\nfor = \"1s\"\n\
         [[expect]]\nthat = \"it holds\"\n{expect}"
    );
    Scenario::parse(&text, "s.toml").unwrap_or_else(|error| panic!("{error}"))
}

type Timed = (SimTime, Event<'static>);

/// A change of the ISR of a partition, numbered through all topics.
fn change(kind: IsrChangeKind, millis: u64, partition: usize, brokers: &[i32]) -> Timed {
    let replica = |&broker: &i32| IsrChangeReplica {
        broker,
        cause: IsrCause::LagTime,
        known_leo: None,
        since_caught_up_ms: None,
    };
    let change = IsrChange {
        partition,
        kind,
        replicas: brokers.iter().map(replica).collect(),
        old_isr: vec![1, 2, 3].into(),
        new_isr: vec![1].into(),
        leader: 1,
        leo: 0,
        high_watermark: 0,
        by: IsrAuthor::Leader,
    };
    (SimTime::from_millis(millis), Change::Isr(change).into())
}

fn evaluate(expect: &str, changes: &[Timed], summary: &RunSummary) -> Verdict {
    let scenario = scenario(expect);
    let profile = scenario.profiles()[0];
    let mut observer = ExpectationObserver::new(&scenario, &profile);
    changes
        .iter()
        .for_each(|(at, event)| observer.event(*at, event));
    let mut verdicts = scenario.evaluate(&profile, &observer, summary);
    assert_eq!(verdicts.len(), 1);
    verdicts.remove(0)
}

fn checked() -> RunSummary {
    let mut summary = RunSummary::default();
    summary.exercised.isr_checks = 5;
    summary.exercised.join_attempts = 1;
    summary
}

use IsrChangeKind::{Expand, Shrink};

#[test]
fn times_are_of_one_replica_of_one_partition() {
    let changes = [
        change(Shrink, 20_000, 2, &[2]),
        change(Shrink, 20_000, 0, &[2, 3]),
        change(Expand, 20_030, 2, &[2]),
        change(Shrink, 40_001, 2, &[2]),
    ];
    let verdict_of = |times: &str| {
        evaluate(
            &format!("topic = \"b\"\nbroker = 2\n{times}"),
            &changes,
            &checked(),
        )
    };
    let exact = verdict_of("shrinks = [\"20s\", \"40.001s\"]\nexpands = [\"20.03s\"]");
    assert!(exact.held && exact.premise_held);
    assert_eq!(
        exact.got,
        "broker 2 of b-0: left at 20.000, 40.001 s, joined at 20.030 s"
    );
    assert_eq!(exact.wanted, exact.got);
    assert!(!verdict_of("shrinks = [\"20s\", \"40s\"]").held);
    assert!(verdict_of("shrinks = [\"20s\", \"40s\"]\nwithin = \"1ms\"").held);
    assert!(!verdict_of("shrinks = [\"20s\"]").held, "one too many");
    assert!(!verdict_of("shrinks = []").held);
    let both = evaluate(
        "topic = \"a\"\npartition = 0\nshrinks = [\"20s\", \"20s\"]",
        &changes,
        &checked(),
    );
    assert!(both.held, "{both:?}");
    let other = evaluate(
        "topic = \"a\"\npartition = 1\nshrinks = []",
        &changes,
        &checked(),
    );
    assert!(other.held && other.got == "replicas of a-1: never left");
}

#[test]
fn many_times_are_counted_and_not_all_kept() {
    let changes: Vec<Timed> = (0..1_000).map(|at| change(Shrink, at, 2, &[2])).collect();
    let verdict = evaluate("topic = \"b\"\nshrinks = []", &changes, &checked());
    assert!(
        !verdict.held && verdict.got.ends_with("0.007 s and 992 more times"),
        "{}",
        verdict.got
    );
}

#[test]
fn metrics_are_compared_in_their_unit() {
    let mut summary = checked();
    summary.isr_shrinks = 3;
    summary.history.health.under_replicated.sum_ns = 40_000_000_000;
    let verdict_of = |expect: &str| evaluate(expect, &[], &summary);
    for (expect, held) in [
        ("metric = \"isr_shrinks\"\nequals = 3", true),
        ("metric = \"isr_shrinks\"\nat.least = 4", false),
        ("metric = \"isr_shrinks\"\nat.most = 3", true),
        ("metric = \"isr_shrinks\"\nat.least = 1\nat.most = 2", false),
        ("metric = \"isr_shrinks\"\nbetween = [3, 9]", true),
        ("metric = \"under_replicated_ms\"\nequals = \"40s\"", true),
        ("metric = \"under_replicated_ms\"\nequals = 40000", true),
        ("metric = \"under_replicated_ms\"\nat.most = 39999.5", false),
        ("metric = \"isr_shrink_first_ms\"\nat.most = 1", false),
    ] {
        assert_eq!(verdict_of(expect).held, held, "{expect}");
    }
    let verdict = verdict_of("metric = \"under_replicated_ms\"\nbetween = [1, \"2s\"]");
    assert_eq!(
        (verdict.got.as_str(), verdict.wanted.as_str()),
        ("under_replicated_ms = 40 s", "1 ms to 2 s")
    );
    assert_eq!(
        verdict_of("metric = \"isr_shrink_first_ms\"\nat.least = 0").got,
        "isr_shrink_first_ms is more than 0 ms: the run ended first"
    );
}

#[test]
fn a_premise_that_did_not_hold_is_named() {
    let idle = RunSummary::default();
    let verdict = evaluate("metric = \"isr_shrinks\"\nequals = 0", &[], &idle);
    assert!(verdict.held && !verdict.premise_held);
    assert_eq!(
        verdict.premise,
        "at least one ISR check had a follower to check"
    );

    let fault = "metric = \"isr_shrinks\"\nequals = 0\ngiven.fault = \"gc\"";
    let verdict = evaluate(fault, &[], &checked());
    assert_eq!(
        (verdict.premise_held, verdict.premise.as_str()),
        (false, "the fault gc happened")
    );
    let mut summary = checked();
    summary.exercised.faults = vec![("gc".to_owned(), 1)];
    assert!(evaluate(fault, &[], &summary).premise_held);

    // "Never rejoins" needs an attempt to rejoin, unless the replica never left.
    let mut summary = checked();
    summary.exercised.join_attempts = 0;
    assert!(!evaluate("topic = \"b\"\nexpands = []", &[], &summary).premise_held);
    assert!(evaluate("topic = \"b\"\nshrinks = []\nexpands = []", &[], &summary).premise_held);
}

#[test]
fn expectations_apply_only_under_their_profiles() {
    let scenario = scenario("metric = \"isr_shrinks\"\nequals = 0\nunder = \"post-4485\"");
    let [pre, post] = [scenario.profiles()[0], scenario.profiles()[1]];
    let verdict_of = |profile| {
        let observer = ExpectationObserver::new(&scenario, &profile);
        scenario.evaluate(&profile, &observer, &checked()).len()
    };
    assert_eq!((verdict_of(pre), verdict_of(post)), (0, 1));
    assert_eq!(
        scenario.location_of(&scenario.expectations()[0]),
        "s.toml:18"
    );
}

/// The verdict of a run of another length than the 60 s of the file.
fn evaluate_with_duration(
    duration: &str,
    expect: &str,
    changes: &[Timed],
    summary: &RunSummary,
) -> Verdict {
    let overrides = [("duration".to_owned(), duration.to_owned())];
    let scenario = scenario(expect)
        .with_overrides(&overrides)
        .unwrap_or_else(|error| panic!("{error}"));
    let profile = scenario.profiles()[0];
    let mut observer = ExpectationObserver::new(&scenario, &profile);
    changes
        .iter()
        .for_each(|(at, event)| observer.event(*at, event));
    scenario.evaluate(&profile, &observer, summary).remove(0)
}

#[test]
fn a_shorter_run_is_checked_only_up_to_its_end() {
    let changes = [change(Shrink, 20_000, 2, &[2])];
    let verdict_of = |duration: &str, times: &str| {
        let expect = format!("topic = \"b\"\nbroker = 2\n{times}");
        evaluate_with_duration(duration, &expect, &changes, &checked())
    };
    let verdict = verdict_of("30s", "shrinks = [\"20s\", \"40s\"]");
    assert!(verdict.held && !verdict.premise_held, "{verdict:?}");
    assert_eq!(
        verdict.premise,
        "the run reached 40.000 s; it ended at 30.000 s"
    );
    // A wrong time within the run, or one that is missing, stays wrong.
    assert!(!verdict_of("30s", "shrinks = [\"21s\", \"40s\"]").held);
    assert!(!verdict_of("30s", "shrinks = [\"20s\", \"30s\", \"40s\"]").held);
    assert!(!verdict_of("30s", "shrinks = []\nexpands = [\"40s\"]").held);
    // An event whose tolerance extends beyond the end of the run does not count as missing.
    let near = verdict_of("30s", "shrinks = [\"20s\", \"29.999s\"]\nwithin = \"5ms\"");
    assert!(near.held && !near.premise_held);
    let reached = verdict_of("30s", "shrinks = [\"20s\"]");
    assert!(reached.held && reached.premise_held);
}

#[test]
fn a_longer_run_may_have_more_events_after_the_written_end() {
    let changes = [
        change(Shrink, 20_000, 2, &[2]),
        change(Shrink, 70_000, 2, &[2]),
    ];
    let verdict_of = |times: &str, changes: &[Timed]| {
        evaluate_with_duration(
            "90s",
            &format!("topic = \"b\"\nbroker = 2\n{times}"),
            changes,
            &checked(),
        )
    };
    let verdict = verdict_of("shrinks = [\"20s\"]", &changes);
    assert!(verdict.held && !verdict.premise_held, "{verdict:?}");
    let wanted = "the run ended at 60.000 s; it ended at 90.000 s";
    assert_eq!(verdict.premise, wanted);
    let early = [
        change(Shrink, 20_000, 2, &[2]),
        change(Shrink, 50_000, 2, &[2]),
    ];
    assert!(!verdict_of("shrinks = [\"20s\"]", &early).held);
    assert!(
        !verdict_of("shrinks = []", &changes[1..]).held,
        "a longer run does not excuse it"
    );
}

#[test]
fn a_bound_on_a_metric_assumes_the_written_duration() {
    let mut summary = checked();
    summary.isr_shrinks = 3;
    let verdict_of = |duration: &str, bound: &str| {
        let verdict = evaluate_with_duration(duration, &format!("metric = {bound}"), &[], &summary);
        (verdict.held, verdict.premise_held)
    };
    assert_eq!(
        verdict_of("30s", "\"isr_shrinks\"\nequals = 5"),
        (true, false),
        "more could have come"
    );
    assert_eq!(
        verdict_of("30s", "\"isr_shrinks\"\nat.most = 2"),
        (false, true),
        "a count cannot fall"
    );
    assert_eq!(
        verdict_of("90s", "\"isr_shrinks\"\nequals = 2"),
        (true, false)
    );
    assert_eq!(
        verdict_of("90s", "\"isr_shrinks\"\nat.least = 4"),
        (false, true)
    );
    assert_eq!(
        verdict_of("90s", "\"isr_shrinks\"\nequals = 0"),
        (false, true),
        "a longer run does not excuse it"
    );
    assert_eq!(
        verdict_of("30s", "\"isr_shrink_first_ms\"\nequals = \"20s\""),
        (true, false)
    );
    assert_eq!(
        verdict_of("60s", "\"isr_shrink_first_ms\"\nequals = \"20s\""),
        (false, true)
    );
    let verdict =
        evaluate_with_duration("30s", "metric = \"isr_shrinks\"\nequals = 5", &[], &summary);
    assert_eq!(verdict.premise, "the run lasted 60s; it lasted 30s");
}
