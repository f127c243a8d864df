//! The library gives the results of the command, and clear errors.

use std::time::Duration;

use isrlab::event::{Event, Interest, NoObserver, Observer, SimDuration, SimTime};
use isrlab::model::{Checker, Model, Property};
use isrlab::rule::IsrRule;
use isrlab::{Error, ModelCheck, Results, Scenario};
use isrlab_reports::ci::check_json;
use isrlab_runner::CheckTotal;
use isrlab_sim::summary::METRICS;
use serde_json::Value;

use crate::common::Lab;

fn pause() -> Scenario {
    Scenario::load("follower-pause").unwrap()
}

#[track_caller]
fn assert_refused<T>(result: Result<T, Error>, wanted: &str) {
    let message = result.err().expect("an error").to_string();
    assert!(message.contains(wanted), "{message}");
}

fn as_json(checks: &[CheckTotal]) -> Value {
    checks.iter().map(check_json).collect()
}

fn assert_same(results: &Results, command: &str) {
    let lab = Lab::new();
    let got = lab.run_line(&format!("{command} --format json --out out"));
    let got = got.code(results.outcome.exit_code() as i32);
    assert_eq!(got.json()["checks"], as_json(&results.checks));
    let rows = lab.rows("out/summary.csv");
    assert_eq!(rows.len(), results.runs.len());
    for (row, run) in rows.iter().zip(&results.runs) {
        assert_eq!(row["profile"], run.profile);
        assert_eq!(row["seed"], run.seed.to_string());
        assert!(run.settings.keys().all(|key| row.contains_key(key)));
        assert_eq!(
            row["isr_shrinks"],
            run.count("isr_shrinks").unwrap().to_string()
        );
        for name in METRICS
            .iter()
            .map(|metric| metric.name)
            .filter(|column| row.contains_key(*column))
        {
            // The table pads decimals with zeros.
            let value = run.metric(name).unwrap().map(|value| value.to_string());
            let number = |text: &str| text.parse::<f64>().ok();
            assert_eq!(
                number(&row[name]),
                value.as_deref().and_then(number),
                "{name}"
            );
        }
    }
}

#[test]
fn a_replay_equals_the_command() {
    let scenario = pause()
        .set("rule.records", 5)
        .profile("kafka-3.9.1")
        .rule("hybrid")
        .strict();
    let results = scenario.replay().unwrap();
    assert_same(
        &results,
        "isrlab replay follower-pause --rule hybrid --profile kafka-3.9.1 --set rule.records=5 --strict",
    );
    assert_eq!(scenario.observe(&mut NoObserver).unwrap(), results);
}

#[test]
fn a_sweep_equals_the_command() {
    let vary = "replica.lag.time.max.ms=10s,30s";
    let scenario = pause().profile("post-4485").seeds(2);
    let results = scenario.sweep(&[vary]).unwrap();
    assert_same(
        &results,
        &format!("isrlab sweep follower-pause --profile post-4485 --seeds 2 --vary {vary}"),
    );
    assert_eq!(results.runs[2].settings["replica.lag.time.max.ms"], "30s");
}

#[test]
fn a_model_check_equals_the_command() {
    let mut check = ModelCheck::new("isr").require("g2").allow("leaves-isr");
    let mut line = "isrlab check isr --require g2 --allow leaves-isr --format json".to_owned();
    for (name, value) in [
        ("rule", "hybrid"),
        ("followers", "1"),
        ("writes", "1"),
        ("lag", "2"),
        ("start", "established"),
        ("behaviour", "any"),
    ] {
        check = check.parameter(name, value);
        line += &format!(" --{name} {value}");
    }

    let results = check.run().unwrap();
    assert_eq!(results.outcome.exit_code() as i32, 1);
    let got = Lab::new().run_line(&line).code(1);
    assert_eq!(got.json()["checks"], as_json(&results.checks));
}

#[test]
fn metrics_have_types() {
    let runs = pause().replay().unwrap().runs;
    let (old, new, first) = (&runs[0], &runs[2], "isr_shrink_first_ms");
    assert_eq!(new.duration(first).unwrap(), Duration::from_secs(45));
    assert_eq!(new.rate("records_acked_per_s").unwrap().round(), 100.0);
    assert!(matches!(old.duration(first), Err(Error::NoValue(_))));
    assert_refused(old.count(first), "read it with Run::duration");
    assert_refused(old.count("isr_shrinsk"), "did you mean isr_shrinks");
}

#[test]
fn mistakes_are_errors() {
    let file = isrlab::file::ScenarioFile {
        seed: Some(u64::MAX),
        ..Default::default()
    };
    assert_refused(Scenario::build(&file), "can be up to");
    assert_refused(Scenario::load("folower-pause"), "follower-pause");
    assert_refused(pause().set("duraton", "1s").replay(), "duration");
    assert_refused(pause().seeds(0).replay(), "at least 1");
    assert_refused(pause().sweep(&["seed=1,2"]), "cannot be varied");
    assert_refused(pause().observe(&mut NoObserver), "there are 4");
    assert_refused(ModelCheck::new("irs").run(), "accepted are isr");
    for (name, value, wanted) in [
        ("folowers", "1", "followers"),
        ("followers", "-1", "whole numbers"),
        ("start", "elected", "established, election"),
        ("all", "yes", "true, false"),
        ("profile", "kafka", "no profile"),
    ] {
        assert_refused(ModelCheck::new("isr").parameter(name, value).run(), wanted);
    }
}

#[test]
fn a_rule_in_rust_is_not_replaced_by_one_with_its_name() {
    #[derive(Debug)]
    struct Hybrid;
    impl IsrRule for Hybrid {
        fn name(&self) -> &str {
            "hybrid"
        }
    }
    let add = |scenario: Scenario| scenario.profile_with_rule("kafka-4.4", Hybrid);
    assert_refused(add(pause().rule("hybrid")).replay(), "another rule");
    assert_refused(add(add(pause())).replay(), "another rule");
    let runs = add(pause().rule("pre-4485")).replay().unwrap().runs;
    assert_eq!(runs.len(), 2, "a rule file runs beside a rule in Rust");
}

#[test]
fn only_none_removes_a_setting() {
    let settings = isrlab::file::Settings::default().with("linger.ms", 2_000_u128);
    assert_eq!(settings.get("linger.ms"), Some(2_000));
    assert!(
        settings
            .clone()
            .with("linger.ms", u64::MAX)
            .has("linger.ms")
    );
    assert!(!settings.with("linger.ms", None::<u8>).has("linger.ms"));
}

#[test]
fn an_observer_cannot_take_samples_from_the_checks() {
    struct Late;
    impl Observer for Late {
        fn interest(&self) -> Interest {
            Interest {
                samples_from: SimTime::ZERO + SimDuration::from_millis(1),
                ..Interest::default()
            }
        }
        fn event(&mut self, _: SimTime, _: &Event<'_>) {}
    }
    assert_refused(
        pause().profile("post-4485").observe(&mut Late),
        "samples_from",
    );
}

#[test]
fn a_property_cannot_hide_behind_another_with_its_name() {
    struct Named(&'static str);
    impl Model for Named {
        type State = ();
        type Action = ();
        fn init_states(&self) -> Vec<()> {
            vec![()]
        }
        fn actions(&self, _: &(), _: &mut Vec<()>) {}
        fn next_state(&self, _: &(), _: ()) -> Option<()> {
            None
        }
        fn properties(&self) -> Vec<Property<Self>> {
            vec![
                Property::always("safe", |_, _| true),
                Property::always(self.0, |_, _| false),
            ]
        }
    }
    assert!(Checker::new(Named("other")).is_ok());
    for name in ["safe", ""] {
        assert_refused(
            Checker::new(Named(name)).map_err(Error::from),
            "its own name",
        );
    }
}
