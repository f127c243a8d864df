//! `[[invariant]]` tables in simulated runs.
//!
//! Followers have no latency, so an idle one fetches at each multiple of 500 ms. The leader checks
//! the ISR every 5 s, and reaches the controller in 1 ms.

use isrlab_protocol::TimeMs;
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Event, NoObserver, Observer, Sample};
use isrlab_sim::summary::{InvariantResult, InvariantViolation, RunSummary};
use isrlab_sim::{RunOptions, Simulation};

const CLUSTER: &str = r#"title = "T"
duration = "60.4s"
timer.phases = "fixed"
brokers = 3
compare = "kafka-4.4"
settings = { "replica.lag.time.max.ms" = "10s" }
link.follower.latency = "0ms"
topic = [{ name = "a", replicas = [1, 2, 3] }]
"#;
const LOAD: &str = "producer = [{ name = 'p', rate = '50/s', acks = '1' }]\n";
const STALL: &str =
    "fault = [{ name = 'f', kind = 'link-stall', client.broker = 3, at = '10.2s', for = '30s' }]\n";
const CRASH: &str =
    "fault = [{ name = 'f', kind = 'crash', broker = 1, at = '10.2s', restart.after = '20s' }]\n";

fn run(text: &str, observer: &mut dyn Observer) -> RunSummary {
    let scenario = Scenario::parse(text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    let options = RunOptions {
        sample_every: Some(SimDuration::from_millis(10)),
    };
    let mut simulation = Simulation::new(&spec, 1).unwrap();
    simulation.run(&options, observer, &mut |_| true).unwrap().1
}

fn text(tables: &[&str], keys: &str) -> String {
    format!(
        "{CLUSTER}{}invariant = [{{ name = 'i', {keys} }}]",
        tables.concat()
    )
}

fn result(tables: &[&str], keys: &str) -> InvariantResult {
    run(&text(tables, keys), &mut NoObserver)
        .invariants
        .remove(0)
}

#[track_caller]
fn violation(tables: &[&str], keys: &str, at_ms: u64) -> InvariantViolation {
    let violation = result(tables, keys).violation.expect("a violation");
    assert_eq!(violation.at, SimTime::from_millis(at_ms), "{violation:?}");
    violation
}

#[test]
fn a_stalled_follower_leaves_at_the_first_check_after_the_lag_time() {
    let first = violation(&[LOAD, STALL], "condition = 'in_isr'", 25_001);
    assert_eq!(first.follower, Some(3));
    assert_eq!(first.event, "after the ISR or the replicas changed");
    assert!(first.state.starts_with("in_isr = false, leader = 1, hw = "));
    assert!(first.state.ends_with("ISR = [1, 2], active faults = [f]"));
}

#[test]
fn within_ends_between_events() {
    let within = |time| format!("condition = 'isr_size == 3', within = '{time}'");
    let first = violation(&[LOAD, STALL], &within("lag_time_max + 7ms"), 35_008);
    assert!(
        first
            .event
            .starts_with("the condition became false at 25.001 s, after the ISR")
    );
    let late = result(&[LOAD, STALL], &within("18s"));
    assert_eq!(
        (late.violation, late.open, late.is_tested),
        (None, None, true)
    );
}

#[test]
fn times_pass_between_events() {
    let first = violation(&[], "condition = 'time < 1234ms'", 1_234);
    assert_eq!(first.event, "as time passed");
    violation(
        &[],
        "premise = 'time >= 777ms && time < 778ms', condition = 'false'",
        777,
    );
    let first = violation(&[STALL], "condition = 'since_caught_up <= 2s'", 12_001);
    assert!(
        first.state.starts_with("since_caught_up = 2.001s"),
        "{}",
        first.state
    );
}

#[test]
fn fetches_that_skip_an_idle_partition_count() {
    assert_eq!(
        result(&[], "condition = 'since_caught_up <= 500ms'").violation,
        None
    );
    let keys = |ms| {
        format!("premise = 'time >= 5s', condition = 'since_caught_up < 300ms', within = '{ms}ms'")
    };
    violation(&[], &keys(199), 5_499);
    let in_time = result(&[], &keys(200));
    assert_eq!(in_time.violation, None);
    assert_eq!(in_time.open, Some(SimTime::from_millis(60_300)));
    violation(
        &[],
        "premise = 'time > 5100ms', condition = 'since_caught_up > 0ms'",
        5_500,
    );
}

#[test]
fn a_fault_is_active_until_its_broker_starts() {
    let ended = "premise = 'time > 11s', condition = 'fault(\"f\")'";
    violation(&[CRASH], ended, 30_200);
    let for_good = CRASH.replace(", restart.after = '20s'", "");
    assert_eq!(result(&[&for_good], ended).violation, None);
    let moment = "fault = [{ name = 'f', kind = 'preferred-election', at = '3s' }]\n";
    let first = violation(&[moment], "condition = 'faults == 0'", 3_000);
    assert_eq!(first.event, "after the fault f began");
    violation(
        &[moment],
        "premise = 'faults == 0', condition = 'false', within = '4s'",
        7_000,
    );
}

#[test]
fn unknown_offsets_decide_nothing() {
    let held = result(
        &[LOAD, CRASH],
        "premise = 'in_isr', condition = 'hw <= leo && lag < 400'",
    );
    assert_eq!(
        (held.violation, held.is_tested, held.was_unknown),
        (None, true, true)
    );
    let down = "premise = 'time > 11s && time < 12s'";
    assert!(!result(&[LOAD, CRASH], &format!("{down}, condition = 'hw <= leo'")).is_tested);
    violation(
        &[LOAD, CRASH],
        &format!("{down}, condition = 'hw <= leo && leader != 1'"),
        11_001,
    );
    let all = "fault = [{ name = 'a', kind = 'crash', broker = 1, at = '1s' }, \
               { name = 'b', kind = 'crash', broker = 2, at = '1s' }, \
               { name = 'c', kind = 'crash', broker = 3, at = '1s' }]\n";
    let first = result(&[all], "condition = 'has_leader'")
        .violation
        .unwrap();
    assert!(
        first.state.contains("leader = none, hw = unknown"),
        "{}",
        first.state
    );
}

/// Finds the first sample that fails a condition.
struct FirstFailure(fn(&Sample<'_>) -> bool, Option<SimTime>);

impl Observer for FirstFailure {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Sample(sample) = event {
            self.1 = self.1.or((!self.0(sample)).then_some(at));
        }
    }
}

#[test]
fn violations_come_just_before_the_samples_that_show_them_and_change_nothing() {
    let plain = run(&[CLUSTER, LOAD, STALL].concat(), &mut NoObserver);
    let check = |condition: &str, holds: fn(&Sample<'_>) -> bool| {
        let keys = format!("condition = '{condition}'");
        let mut sampled = FirstFailure(holds, None);
        let mut summary = run(&text(&[LOAD, STALL], &keys), &mut sampled);
        let exact = summary.invariants.remove(0).violation.unwrap().at;
        let sampled = sampled.1.unwrap();
        assert!(
            (exact..=exact + SimDuration::from_millis(10)).contains(&sampled),
            "{condition}"
        );
        summary.end_of_load.as_mut().unwrap().invariants.clear();
        assert!(summary == plain, "{condition}");
    };
    check("hw < 900", |sample| sample.high_watermark < 900);
    check("leo - hw < 90", |sample| {
        sample.leo - sample.high_watermark < 90
    });
    check("lag < 90", |sample| {
        sample.leo - sample.replicas[2].known_leo < 90
    });
    check("offset < 90", |sample| sample.replicas[2].known_leo < 90);
    check("follower_leo < 90", |sample| sample.replicas[2].leo < 90);
    check("since_caught_up < 3s", |sample| {
        sample.replicas[2].lag_ms < Some(TimeMs(3_000))
    });
}

#[test]
fn names_must_be_unique() {
    let error = |text: String| Scenario::parse(&text, "s.toml").unwrap_err().to_string();
    let plain = text(&[], "condition = 'true'");
    let rule = "\n[[rule]]\ninvariant = [{ name = 'i', condition = 'true' }]";
    assert!(error(format!("{plain}{rule}")).contains("like that of another invariant"));
    assert!(error(plain.replace("'i'", "'recovers'")).contains("the name of a built-in property"));
}
