//! ISR rules from files and `[[rule]]` tables.

use std::sync::Arc;

use isrlab_protocol::expression::{Expression, Unit};
use isrlab_protocol::membership::{Clause, IsrRule};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::properties::{Property, Subject};
use isrlab_protocol::{IsrProfile, Profile};
use isrlab_scenarios::{OwnRule, RuleFile, Scenario, rule_library};
use isrlab_sim::engine::SimTime;
use isrlab_sim::event::Cause;
use isrlab_sim::event::{Change, Event, IsrChangeKind, Observer};
use isrlab_sim::summary::{ReadAt, RunSummary};
use isrlab_sim::{RunOptions, Simulation};
use snapbox::IntoData;

use crate::cases::set;

/// One record arrives every 100 ms, and the fetches of broker 2 stall from 10 s to 30 s. Checks are 5 s apart.
const PAUSE: &str = r#"title = "T"
timer.phases = "fixed"
duration = "80s"
brokers = 2
compare = "equal-leo"

[[topic]]
name = "orders"
replicas = [1, 2]

[[producer]]
name = "p"
acks = 1
arrivals = { kind = "constant", interval = "100ms" }

[[fault]]
name = "gc"
kind = "link-stall"
client.broker = 2
at = "10050ms"
for = "20s"
"#;

/// The time of each ISR change in milliseconds.
#[derive(Debug, Default, PartialEq)]
struct Changes {
    shrinks: Vec<u64>,
    expands: Vec<u64>,
}

impl Observer for Changes {
    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        if let Event::Change(Change::Isr(change)) = event {
            match change.kind {
                IsrChangeKind::Shrink => self.shrinks.push(at.as_millis()),
                IsrChangeKind::Expand => self.expands.push(at.as_millis()),
            }
        }
    }
}

fn run(scenario: &Scenario, profile: &Profile) -> (Changes, RunSummary) {
    let mut simulation = Simulation::new(&scenario.cluster_spec(profile).unwrap(), 1).unwrap();
    let mut changes = Changes::default();
    let run = simulation.run(&RunOptions::default(), &mut changes, &mut |_| true);
    (changes, run.unwrap().1)
}

fn with(scenario: &Scenario, key: &str, value: &str) -> Scenario {
    let changed = scenario.with_overrides(&[(key.to_owned(), value.to_owned())]);
    changed.unwrap_or_else(|error| panic!("{error}"))
}

fn pause_with(rule: &str) -> Scenario {
    let rule = RuleFile::parse(rule, "mine.toml").unwrap_or_else(|error| panic!("{error}"));
    Scenario::parse(PAUSE, "s.toml")
        .unwrap()
        .with_rule(&rule)
        .unwrap()
}

fn own_rule(file: &RuleFile) -> OwnRule {
    let scenario = Scenario::parse(PAUSE, "s.toml").unwrap();
    scenario.with_rule(file).unwrap().rules()[0].clone()
}

fn run_last(scenario: &Scenario) -> (Changes, RunSummary) {
    run(scenario, scenario.profiles().last().unwrap())
}

fn example(name: &str) -> &'static str {
    rule_library()
        .iter()
        .find(|entry| entry.name == name)
        .unwrap()
        .text
}

#[test]
fn each_printed_rule_gives_the_results_of_the_built_in_one() {
    let scenarios = [
        // Ten records arrive in each round trip, as in the library.
        (
            "kafka-4485",
            "duration=21s producer.p.arrivals.rate=200/s link.follower.latency.median=25ms",
        ),
        ("kip-16-batch", "duration=60s"),
        ("idle-partition", "duration=60s"),
        ("follower-pause", "duration=60s"),
        ("produce-stall", "duration=60s"),
        ("broker-killed", "duration=60s producer.app.rate=30/s"),
    ];
    let scenarios = scenarios.map(|(name, keys)| set(&Scenario::from_library(name).unwrap(), keys));
    let (flapping, _) = run(&scenarios[0], &Profile::of_isr(IsrProfile::Pre4485));
    assert!(!flapping.shrinks.is_empty());

    for isr_profile in IsrProfile::ALL {
        let file = RuleFile::load(isr_profile.name()).unwrap();
        for clause in Clause::ALL
            .into_iter()
            .filter(|&clause| clause != Clause::TimerRestarts)
        {
            assert!(!file.table().clause(clause).unwrap().contains("base"));
        }
        let own = own_rule(&file).alone();
        let mut shrinks = 0;
        for scenario in &scenarios {
            let built_in = run(scenario, &Profile::of_isr(isr_profile));
            let mut printed = run(scenario, &own);
            // A rule from a file promises other properties. It must keep `stays-in-isr`, even if its base need not.
            let is_promised =
                Property::StaysInIsr.applies(&Subject::of(&Profile::of_isr(isr_profile)));
            let align = |summary: &mut RunSummary, at| {
                let history = &mut summary.history;
                history
                    .violations
                    .retain(|violation| is_promised || violation.property != Property::StaysInIsr);
                // Only Kafka's own rule can be a bug of Kafka.
                for violation in &mut history.violations {
                    if isr_profile == IsrProfile::Pre4485 && violation.cause == Cause::Unknown {
                        violation.cause = Cause::Defect(Defect::Kafka4485);
                    }
                }
                history.evaluations = built_in.1.at(at).history.evaluations.clone();
            };
            align(&mut printed.1, ReadAt::Settled);
            align(printed.1.end_of_load.as_mut().unwrap(), ReadAt::EndOfLoad);
            // The texts are long, and serve only to show a difference.
            if printed != built_in {
                let text = |results| format!("{isr_profile}, {}: {results:#?}", scenario.name());
                snapbox::assert_data_eq!(text(&printed), text(&built_in).raw());
            }
            shrinks += built_in.0.shrinks.len();
        }
        assert!(shrinks > 0, "{isr_profile}");
    }
}

#[test]
fn the_examples_for_kip_501_and_kafka_19996_do_what_the_fixes_do() {
    let kafka: Profile = "kafka-4.4".parse().unwrap();
    for (name, rule, defect) in [
        ("slow-leader", "kip-501", "KAFKA-8733"),
        ("kafka-19996", "kafka-19996-fix", "KAFKA-19996"),
    ] {
        let scenario = Scenario::from_library(name).unwrap();
        let by_rule = run(
            &scenario,
            &own_rule(&RuleFile::load(rule).unwrap()).on(&kafka),
        )
        .0;
        assert_eq!(by_rule, run(&with(&scenario, "fixed", defect), &kafka).0);
        assert_ne!(by_rule, run(&scenario, &kafka).0);
    }
}

#[test]
fn a_rule_from_a_file_is_dropped_with_its_last_user() {
    let scenario = pause_with(example("hybrid"));
    let rule = Arc::downgrade(&scenario.rules()[0].rule);
    let profile = scenario.profile("kafka-4.4+mine").unwrap();
    run(&scenario, &profile);
    drop(scenario);
    assert_eq!(rule.strong_count(), 1);
    drop(profile);
    assert_eq!(rule.strong_count(), 0);
}

#[test]
fn a_rule_in_rust_is_dropped_with_its_last_user() {
    #[derive(Debug)]
    struct Named(Arc<str>);

    impl IsrRule for Named {
        fn name(&self) -> &str {
            &self.0
        }
    }

    let name: Arc<str> = "mine".into();
    let profile = Profile::latest(None, None).with_rule(&name, Named(name.clone()));
    let scenario = Scenario::parse(PAUSE, "s.toml").unwrap();
    let simulation = Simulation::new(&scenario.cluster_spec(&profile).unwrap(), 1).unwrap();
    drop(profile);
    assert_eq!(Arc::strong_count(&name), 2);
    drop(simulation);
    assert_eq!(Arc::strong_count(&name), 1);
}

#[test]
fn profiles_are_equal_if_their_rule_files_are() {
    let scenario = pause_with(example("hybrid"));
    let profile = |records| {
        with(&scenario, "rule.records", records)
            .profile("mine")
            .unwrap()
    };
    assert_eq!(profile("10"), profile("10"));
    assert_ne!(profile("10"), profile("70"));
}

#[test]
fn the_hybrid_rule_needs_both_limits_to_be_exceeded() {
    // The follower's last fetch arrives at 10 s. It then lacks 10 more records every second.
    let scenario = pause_with(example("hybrid"));
    let shrinks = |records, time| {
        let scenario = with(
            &with(&scenario, "rule.records", records),
            "rule.mine.max_time",
            time,
        );
        run_last(&scenario).0.shrinks
    };
    assert_eq!(shrinks("10", "1s"), [15_000]);
    assert_eq!(shrinks("10", "12s"), [25_000]);
    assert_eq!(shrinks("70", "1s"), [20_000]);
    assert_eq!(shrinks("250", "1s"), [0; 0]);
}

#[test]
fn a_rejoin_wait_counts_from_the_removal_and_delays_the_test_of_recovery() {
    let scenario = with(&pause_with(example("rejoin-wait")), "rule.wait", "17s");
    let (changes, _) = run_last(&scenario);
    let outside = changes.expands[0] - changes.shrinks[0];
    // The follower fetches every 100 ms.
    assert!((17_000..=17_101).contains(&outside), "{changes:?}");

    let scenario = with(&with(&scenario, "rule.wait", "100s"), "duration", "110s");
    let (changes, summary) = run_last(&scenario);
    assert!(changes.expands.is_empty() && summary.history.violations.is_empty());
}

#[test]
fn a_timer_counts_from_its_last_restart() {
    let scenario = pause_with("timer.restarts = 'since_fetch > 1s'\njoins = 'base && timer >= 7s'");
    let changes = run_last(&scenario).0;
    assert!(
        matches!(changes.expands[..], [37_050..=37_200]),
        "{changes:?}"
    );
}

#[test]
fn a_rule_that_reads_times_sees_every_fetch_of_an_idle_partition() {
    // An idle follower fetches every 500 ms. If fetches were skipped, it would seem to be slower.
    for key in [
        "caught.up.now = 'since_fetch < 1s'",
        "caught.up.now = 'false'\ncaught.up.at.previous.fetch = 'true'",
    ] {
        let scenario = pause_with(&format!(
            "base = 'post-4485'\nleaves = 'since_caught_up > 2s'\n{key}"
        ));
        let scenario = with(
            &with(&scenario, "producer.p.arrivals.interval", "1h"),
            "fault.gc.for",
            "1ms",
        );
        assert_eq!(run_last(&scenario).0, Changes::default(), "{key}");
    }
}

#[test]
fn a_rule_sets_the_check_period_and_can_break_the_high_watermark() {
    let (changes, summary) = run_last(&pause_with(
        "check.period = '7s'\nhigh.watermark.waits = 'lag < 10'",
    ));
    assert_eq!(changes.shrinks, [21_000]);
    assert_eq!(
        summary.history.violations[0].property,
        Property::HighWatermarkWithinIsr
    );
}

#[test]
fn a_rule_joins_the_compared_profiles() {
    let names = |compare: &str| {
        let text = PAUSE.replace("\"equal-leo\"", compare) + "[[rule]]\nname = 'r'";
        let scenario = Scenario::parse(&text, "s.toml").unwrap_or_else(|error| panic!("{error}"));
        let again = Scenario::parse(&scenario.file().to_toml().unwrap(), "s.toml").unwrap();
        assert_eq!(again.profiles(), scenario.profiles());
        scenario
            .profiles()
            .iter()
            .map(|profile| profile.name().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(names("'pre-4485'"), ["pre-4485", "r"]);
    assert_eq!(names("'kafka-4.4'"), ["kafka-4.4", "kafka-4.4+r"]);
    assert_eq!(
        names("['kafka-3.9+r', 'kafka-4.4']"),
        ["kafka-3.9+r", "kafka-4.4"]
    );
}

#[test]
fn operators_have_their_usual_precedence() {
    let period = |text: &str| {
        let file = RuleFile::parse(&format!("check.period = '{text}'"), "r.toml").unwrap();
        own_rule(&file)
            .rule
            .clause(Clause::CheckPeriod)
            .cloned()
            .unwrap()
    };
    assert_eq!(
        period("1s + 2 * 1.5s - 7ms / 2"),
        Expression::Constant(3_997, Unit::Time)
    );
    assert_eq!(
        period("max(1m, 2s) - min(-1s, 0) - 1_000ms"),
        Expression::Constant(60_000, Unit::Time)
    );
}

#[test]
fn a_mistake_in_an_expression_is_shown_at_its_column() {
    // A `^` marks the position of the error.
    for (marked, message) in [
        (
            "leaves = 'lag ^> 5s'",
            "applies > to a number of records (lag) and a duration (5s)",
        ),
        ("leaves = 'since_fetch ^> 500'", "a duration needs a unit"),
        ("leaves = 'offset ^> lag'", "the difference of two offsets"),
        ("leaves = 'isr_size ^> lag'", "a count (isr_size)"),
        ("leaves = 'hw ^+ leo > 1'", "applies + to an offset"),
        (
            "leaves = 'lag ^&& base'",
            "applies && to a number of records",
        ),
        ("leaves = '^!lag > 1'", "in parentheses"),
        ("leaves = '^lag'", "accepted: a condition"),
        ("leaves = 'base && ^lagg > 1'", "did you mean \"lag\"?"),
        ("joins = '^pending_offset > 0'", "unknown name"),
        ("leaves = 'lag > 5 ^and base'", "write &&"),
        ("leaves = 'lag ^= 1'", "== compares"),
        ("leaves = 'lag ^// 2 > 1'", "unexpected \"//\""),
        ("leaves = 'lag ^≤ 1'", "unexpected \"≤\""),
        ("leaves = '^(lag > 1'", "unmatched parenthesis"),
        ("leaves = 'lag ^>'", "ends too early"),
        ("leaves = 'lag > ^1.5'", "not a whole number"),
        ("leaves = 'timer > ^10us'", "finer than"),
        ("leaves = 'lag / ^(1 - 1) > 1'", "divides by 0"),
        (r#"leaves = "base && \^"x\"""#, "not a number"),
        ("leaves = '''\nbase &&\n  ^wat'''", "unknown name wat"),
        ("check.period = ^'0s'", "1ms or longer"),
        ("parameters = { lag = ^1 }", "name of a quantity"),
        ("parameters = { max-lag = ^1 }", "underscores"),
        ("^leave = 'true'", "did you mean \"leaves\"?"),
    ] {
        let error = RuleFile::parse(&marked.replace('^', ""), "r.toml").expect_err(marked);
        assert!(error.to_string().contains(message), "{error}");
        let before = marked.split('^').next().unwrap();
        let column = before.rsplit('\n').next().unwrap().chars().count() + 1;
        let position = error.position.unwrap();
        assert_eq!(
            (position.line, position.column),
            (before.matches('\n').count() + 1, column),
            "{error}"
        );
    }
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    let parse = |open: &str, close: &str, depth| {
        RuleFile::parse(
            &format!(
                "leaves = '{}base{}'",
                open.repeat(depth),
                close.repeat(depth)
            ),
            "r.toml",
        )
    };
    assert!(parse("(", ")", 60).is_ok() && parse("!", "", 120).is_ok());
    for open in [
        "(", "-", "&", "<", "a.", "min(", "a as &", "return ", "|| ", "a<",
    ] {
        for depth in [40, 60, 120, 20_000] {
            assert!(parse(open, "", depth).is_err(), "{open}");
        }
    }
}

#[test]
fn a_rule_joins_inline_tables_and_keeps_its_lines() {
    let scenario =
        Scenario::parse(&format!("rule = [{{ name = 'own' }}]\n{PAUSE}"), "s.toml").unwrap();
    let text = "parameters.limit = 1\n\nleaves = 'since_caught_up > 1s / limit'";
    let scenario = scenario
        .with_rule(&RuleFile::parse(text, "r.toml").unwrap())
        .unwrap();
    assert_eq!(scenario.rules().len(), 2);
    let error = scenario
        .with_overrides(&[("rule.r.limit", "0")])
        .unwrap_err();
    assert!(error.to_string().starts_with("r.toml:3:"), "{error}");
}
