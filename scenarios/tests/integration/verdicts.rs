//! How expectations are evaluated.

use ExpectationStatus::{Held, NotTested, Violated};
use IsrChangeKind::{Expand, Shrink};
use isrlab_protocol::TimeMs;
use isrlab_scenarios::{ExpectationObserver, ExpectationResult, ExpectationStatus, Scenario};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::{
    Change, Event, IsrAuthor, IsrCause, IsrChange, IsrChangeKind, IsrChangeReplica, Observer,
    PartitionIndex,
};
use isrlab_sim::summary::{MetricId, RunSummary};

use crate::cases::{load, set};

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
fn change(kind: IsrChangeKind, millis: u64, partition: u32, brokers: &[i32]) -> Timed {
    let replica = |&broker: &i32| IsrChangeReplica {
        broker,
        cause: IsrCause::LagTime,
        known_leo: None,
        since_caught_up_ms: None,
    };
    let change = IsrChange {
        partition: PartitionIndex(partition),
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

fn checked() -> RunSummary {
    let mut summary = RunSummary::default();
    summary.exercised.isr_checks = 5;
    (summary.events, summary.isr_shrinks, summary.duration_ns) = (1, 3, 60_000_000_000);
    summary.exercised.join_attempts = 1;
    summary
}

/// The file has a duration of 60 s.
fn evaluate(
    duration: &str,
    expect: &str,
    changes: &[Timed],
    summary: &RunSummary,
) -> ExpectationResult {
    let overrides = [("duration".to_owned(), duration.to_owned())];
    let scenario = scenario(expect)
        .with_overrides(&overrides)
        .unwrap_or_else(|error| panic!("{error}"));
    let profile = scenario.profiles()[0].clone();
    let mut observer = ExpectationObserver::new(&scenario, &profile);
    changes
        .iter()
        .for_each(|(at, event)| observer.event(*at, event));
    scenario.evaluate(&profile, &observer, summary).remove(0)
}

fn holds(condition: &str, summary: &RunSummary) -> ExpectationResult {
    evaluate("60s", &format!("holds = '{condition}'"), &[], summary)
}

#[track_caller]
fn assert_statuses(summary: &RunSummary, cases: &[(&str, ExpectationStatus)]) {
    for (condition, status) in cases {
        let verdict = holds(condition, summary);
        assert_eq!(verdict.status, *status, "{condition}: {verdict:?}");
    }
}

/// Expects broker 2 to leave and to join the ISR of b-0 at these times. An empty text is not checked.
fn events(shrinks: &str, expands: &str) -> String {
    let listed = [("shrink", shrinks), ("expand", expands)]
        .into_iter()
        .filter(|changes| !changes.1.is_empty());
    let tables =
        listed.map(|(kind, at)| format!("{{ change = 'isr-{kind}', broker = 2, at = {at} }},"));
    format!(
        "of = 'b-0'\nevents = [{}]\n",
        tables.into_iter().collect::<String>()
    )
}

#[test]
fn times_are_of_one_replica_of_one_partition() {
    let changes = [
        change(Shrink, 20_000, 2, &[2]),
        change(Shrink, 20_000, 0, &[2, 3]),
        change(Expand, 20_030, 2, &[2]),
        change(Shrink, 40_001, 2, &[2]),
    ];
    let exact = events("['20s', '40.001s']", "['20.03s']");
    assert_eq!(
        evaluate("60s", &exact, &changes, &checked()).evidence,
        "b-0: broker 2 left at 20s, 40.001s; broker 2 joined at 20.03s"
    );
    let of_all = |of, at| format!("of = '{of}'\nevents = [{{ change = 'isr-shrink', at = {at} }}]");
    for (expect, status) in [
        (exact, Held),
        (events("['20s', '40s']", ""), Violated),
        (events("['20s', '40s']", "") + "within = '1ms'", Held),
        (events("['20s']", ""), Violated),
        (events("['20s']", "").replace("b-0", "a-0"), Held),
        (events("[]", ""), Violated),
        (of_all("a-0", "['20s', '20s']"), Held),
        (of_all("a-1", "[]"), Held),
    ] {
        assert_eq!(
            evaluate("60s", &expect, &changes, &checked()).status,
            status,
            "{expect}"
        );
    }
}

#[test]
fn many_times_are_counted_and_not_all_kept() {
    let changes: Vec<Timed> = (0..1_000).map(|at| change(Shrink, at, 2, &[2])).collect();
    let evidence = evaluate("60s", &events("[]", ""), &changes, &checked()).evidence;
    assert!(
        evidence.ends_with("7ms and 992 more times, expected broker 2 never left"),
        "{evidence}"
    );
}

#[test]
fn metrics_are_compared_and_shown_in_their_unit() {
    let mut summary = checked();
    summary.history.health.under_replicated.sum_ns = 40_000_000_001;
    (summary.requests, summary.records_acked) = (1, 90);
    (
        summary.timestamps.batches_accepted,
        summary.timestamps.ahead_max_ms,
    ) = (1, TimeMs::MAX);
    assert_statuses(
        &summary,
        &[
            ("isr_shrinks == 3", Held),
            ("isr_shrinks >= 1 && isr_shrinks <= 2", Violated),
            ("under_replicated_ms == 40s + 1ns", Held),
            ("under_replicated_ms <= 40s", Violated),
            ("records_acked_per_s == 1.5/s", Held),
            ("records_acked_per_s - 2/s > -0.5/s", Violated),
            ("timestamp_ahead_ms_max / 1000 <= 100000d", Violated),
        ],
    );
    let condition = "under_replicated_ms < 2s || records_acked_per_s == 0";
    assert_eq!(
        holds(condition, &summary).evidence,
        format!(
            "got under_replicated_ms = 40.000000001 s, records_acked_per_s = 1.5/s, expected {condition}"
        )
    );
}

#[test]
fn the_values_decide_with_every_operator() {
    let summary = RunSummary {
        requests: 1,
        ..checked()
    };
    assert_statuses(
        &summary,
        &[
            ("isr_shrinks >= 3", Held),
            ("isr_shrinks >= 4", Violated),
            ("isr_shrinks <= 2", Violated),
            ("isr_shrinks != 2", Held),
            ("isr_shrinks == 3", Held),
            ("isr_shrinks != 4", Held),
            ("!(isr_shrinks > 9)", Held),
            ("(isr_shrinks > 9) == false", Held),
            ("9 - isr_shrinks > 0", Held),
            ("isr_shrinks * -1 > -9", Held),
            ("isr_shrinks / 1000000000000 == 0", Held),
            ("leader_changes <= isr_shrinks", Held),
            ("brokers_fenced <= isr_shrinks", Held),
            ("max(isr_shrinks, 1) < 9", Held),
            ("isr_shrinks < 9 || isr_flaps == 0", Held),
            ("isr_shrinks < 9 || isr_flaps == 1", Held),
            ("isr_shrinks < 9 && isr_flaps == 0", Held),
            ("isr_shrinks < 9 && isr_flaps == 1", Violated),
            ("records_failed * 2 <= 10", Held),
            ("records_failed * 2 < 10", Held),
        ],
    );
}

#[test]
fn a_missing_value_is_not_tested_and_a_missing_event_has_a_lower_bound() {
    assert_statuses(
        &checked(),
        &[
            ("produce_latency_max_ms < 1s", NotTested),
            ("!(produce_latency_max_ms < 1s)", NotTested),
            (
                "produce_latency_max_ms == produce_latency_mean_ms",
                NotTested,
            ),
            ("reported_lag_last != 0 && isr_shrinks == 3", NotTested),
            ("reported_lag_last != 0 && isr_shrinks == 0", Violated),
            ("reported_lag_last != 0 || isr_shrinks == 3", Held),
            ("reported_lag_last != 0 || isr_shrinks == 0", NotTested),
            ("isr_change_last_ms > 30s", NotTested),
            ("isr_shrink_first_ms >= 60s", Held),
            ("!(isr_shrink_first_ms <= 20s)", Held),
            ("isr_shrink_first_ms > 61s", NotTested),
            ("isr_shrink_first_ms < 60s", Violated),
            ("isr_shrink_first_ms <= 1h", NotTested),
            ("isr_shrink_first_ms == recovery_ms", NotTested),
            ("consumer_caught_up_ms <= 1h", NotTested),
        ],
    );
}

#[test]
fn a_premise_that_did_not_hold_is_named() {
    let idle = RunSummary::default();
    assert_statuses(
        &idle,
        &[
            ("isr_shrinks == 0", NotTested),
            ("!(isr_shrinks > 0)", NotTested),
            ("isr_shrinks > 0", Violated),
        ],
    );
    assert!(
        holds("isr_shrinks == 0", &idle)
            .evidence
            .ends_with("slow followers in its ISR")
    );
    assert_statuses(
        &checked(),
        &[
            ("isr_shrinks == 3 && records_lost == 0", NotTested),
            ("isr_shrinks == 0 || records_lost == 0", NotTested),
        ],
    );

    let mut summary = checked();
    summary.exercised.join_attempts = 0;
    let given =
        |condition, count| format!("given = '{condition}'\nholds = 'isr_shrinks == {count}'");
    for (faults, expect, status) in [
        (0, given("fault(\"gc\")", 3), NotTested),
        (0, given("fault(\"gc\")", 0), Violated),
        (1, given("fault(\"gc\")", 3), Held),
        (1, given("isr_flaps > 0", 3), NotTested),
        (1, given("isr_flaps > 0", 0), NotTested),
        (1, given("isr_shrinks > 0", 0), Violated),
        (1, given("!(reported_lag_last > 0)", 3), NotTested),
        // "Never rejoins" needs an attempt to rejoin, unless the replica never left.
        (0, events("", "[]"), NotTested),
        (0, events("[]", "[]"), Held),
    ] {
        summary.exercised.faults = vec![("gc".to_owned(), faults)];
        assert_eq!(
            evaluate("60s", &expect, &[], &summary).status,
            status,
            "{expect}"
        );
    }
}

#[test]
fn only_required_comparisons_are_limits() {
    for (condition, bounds) in [
        (
            "1 < isr_shrinks && isr_flaps > 7 && isr_shrinks < 5",
            Some((2.0, 4.0)),
        ),
        ("isr_shrinks == 3", Some((3.0, 3.0))),
        ("isr_shrinks != 3", None),
        ("isr_shrinks < 3 || isr_flaps == 0", None),
    ] {
        assert_eq!(
            scenario(&format!("holds = '{condition}'")).expectations()[0]
                .bounds(MetricId::IsrShrinks),
            bounds
        );
    }
}

#[test]
fn expectations_apply_only_under_their_profiles() {
    let scenario = scenario("holds = \"isr_shrinks == 0\"\nunder = \"post-4485\"");
    let [pre, post] = [
        scenario.profiles()[0].clone(),
        scenario.profiles()[1].clone(),
    ];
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

#[test]
fn events_count_until_the_run_has_settled() {
    for (duration, seconds, expect, status) in [
        ("30s", &[20][..], events("['20s']", ""), Held),
        ("30s", &[20, 31], events("['20s']", ""), Violated),
        ("30s", &[20], events("['20s', '40s']", ""), Violated),
        ("30s", &[20], events("['21s', '40s']", ""), Violated),
        ("30s", &[20], events("['20s', '30s', '40s']", ""), Violated),
        ("30s", &[20], events("[]", "['40s']"), Violated),
        (
            "30s",
            &[20],
            events("['20s', '29.999s']", "") + "within = '5ms'",
            Violated,
        ),
        ("90s", &[20], events("['20s']", ""), Held),
        ("90s", &[20, 70], events("['20s']", ""), Violated),
        ("90s", &[20, 50], events("['20s']", ""), Violated),
        ("90s", &[70], events("[]", ""), Violated),
    ] {
        let changes: Vec<_> = seconds
            .iter()
            .map(|at| change(Shrink, at * 1_000, 2, &[2]))
            .collect();
        assert_eq!(
            evaluate(duration, &expect, &changes, &checked()).status,
            status,
            "{duration} {expect}"
        );
    }
}

#[test]
fn another_duration_excuses_no_value() {
    for (seconds, condition, status) in [
        (30, "isr_shrinks == 5", Violated),
        (30, "isr_shrinks <= 2", Violated),
        (30, "isr_shrinks == 5 && !(isr_shrinks > 2)", Violated),
        (30, "isr_flaps == 0", Held),
        (30, "isr_flaps == isr_shrinks", Violated),
        (30, "isr_shrinks * 100 <= events", Violated),
        (90, "isr_shrinks == 3", Held),
        (90, "isr_shrinks == 2", Violated),
        (90, "isr_shrinks <= 2", Violated),
        (90, "isr_shrinks >= 4", Violated),
        (90, "isr_shrinks == 0", Violated),
        (30, "isr_shrink_first_ms == 40s", NotTested),
        (30, "isr_shrink_first_ms == 20s", Violated),
        (60, "isr_shrink_first_ms == 20s", Violated),
    ] {
        let summary = RunSummary {
            duration_ns: seconds * 1_000_000_000,
            ..checked()
        };
        let verdict = evaluate(
            &format!("{seconds}s"),
            &format!("holds = '{condition}'"),
            &[],
            &summary,
        );
        assert_eq!(verdict.status, status, "{seconds} s: {condition}");
    }
}

#[test]
fn a_sample_after_the_end_is_not_tested() {
    let expect = "of = 'b-0'\nat = '40s'\nholds = 'hw > 0'";
    assert_eq!(evaluate("30s", expect, &[], &checked()).status, NotTested);
}

#[test]
fn a_latency_limit_fails_if_every_record_does() {
    let mut summary = checked();
    summary.history.records.failed = 5;
    summary
        .history
        .latency_at_worst
        .get_or_insert_default()
        .p99_ns = u64::MAX;
    for duration in ["30s", "60s"] {
        let verdict = evaluate(
            duration,
            "holds = 'produce_latency_p99_ms <= 1s'",
            &[],
            &summary,
        );
        assert_eq!(verdict.status, Violated);
    }
}

#[test]
fn a_failure_names_the_clause() {
    for clause in [
        "isr_flaps > 0",
        "(isr_flaps > 0 || events > 0 && isr_shrinks < 1)",
    ] {
        let verdict = holds(&format!("events > 0 && {clause} && events > 9"), &checked());
        assert!(
            verdict.evidence.ends_with(&format!("expected {clause}")),
            "{verdict:?}"
        );
    }
}

#[test]
fn times_need_the_faults_of_the_scenario() {
    let needs = |expect: &str| scenario(expect).expectations()[0].needs_own_faults();
    assert!(needs(&events("['20s']", "")) && needs("of = 'b-0'\nat = '1s'\nholds = 'hw > 0'"));
    assert!(!needs(&events("[]", "")) && !needs("holds = 'isr_flaps == 0'"));
}

#[test]
fn another_duration_keeps_the_sample_of_an_expectation() {
    let written = scenario("of = 'b-0'\nat = '20.1s'\nholds = 'hw > 0'");
    let longer = written.with_overrides(&[("duration", "300s")]).unwrap();
    assert_eq!(longer.sample_every().to_string(), "100ms");
}

fn run(scenario: &Scenario) -> (RunSummary, Vec<ExpectationResult>) {
    crate::outcome::evaluate(scenario, &scenario.profiles()[0], 1)
}

#[test]
fn a_limit_applies_to_the_whole_wait() {
    for (name, overrides, expected) in [
        ("gate", "", Held),
        ("gate", "duration=15s", Held),
        ("gate", "duration=10500ms", Held),
        ("never-writable", "", Violated),
        ("never-writable", "duration=5s", Violated),
        ("p99-of-survivors", "fault.dies.at=119500ms", Held),
        ("p99-of-survivors", "min.insync.replicas=3", Violated),
        (
            "p99-of-survivors",
            "min.insync.replicas=3 fault.dies.kind=shutdown producer.app.retries=0",
            Violated,
        ),
        ("late-shrink", "", Held),
        ("late-shrink", "duration=19s", NotTested),
    ] {
        let verdict = run(&set(&load(name, ""), overrides)).1.remove(0);
        assert_eq!(verdict.status, expected, "{name} {overrides}: {verdict:?}");
    }
}

#[test]
fn a_partition_that_is_never_writable_is_never_healthy() {
    let (summary, _) = run(&set(
        &load("gate", ""),
        "min.insync.replicas=4 compare=kafka-3.3",
    ));
    assert!(summary.history.outages.observed.longest().as_secs() >= 120);
    assert_eq!(summary.history.open_outages, [0, 1, 2].map(PartitionIndex));
    assert_eq!(summary.history.recovery_time, None);
    assert_eq!(summary.history.violations, []);
}

#[test]
fn a_partition_with_a_dead_leader_is_not_writable() {
    for (within, expected) in [("2s", Some(12)), ("10s", None)] {
        let table =
            format!("[[invariant]]\nname = 'w'\ncondition = 'writable'\nwithin = '{within}'");
        let (summary, _) = run(&load("no-expectation", &table));
        assert_eq!(
            summary.invariants[0]
                .violation
                .as_ref()
                .map(|violation| violation.at.as_secs()),
            expected
        );
    }
}

#[test]
fn a_replica_that_leaves_at_the_end_has_not_stayed_out() {
    for (duration, expected) in [("duration=19s", (0, 3)), ("duration=25s", (3, 0))] {
        let (summary, _) = run(&set(&load("gate", ""), duration));
        assert_eq!(
            (summary.replicas_stayed_out, summary.replicas_left_at_end),
            expected
        );
    }
}
