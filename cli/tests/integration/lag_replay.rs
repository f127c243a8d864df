//! Replays every counterexample of the lag models in the simulator. The saved scenario must take the same steps, reach
//! the same state after each, and violate the same property.

use std::collections::BTreeSet;

use isrlab_models::mirror_lag::MirrorRule;
use isrlab_scenarios::ExpectationObserver;
use isrlab_sim::cluster::{LagParts, LagSample, Observer};
use isrlab_sim::protocol::share::RecordState;

use crate::common::Lab;
use crate::counterexample::{parse, results, run, unmet};

/// A sample of a lag.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Sample {
    at_us: u64,
    rule: String,
    reported: Option<i64>,
    truth: i64,
    truth_at_read: Option<i64>,
    end_age_ms: Option<i64>,
    leo: Option<i64>,
    lro: Option<i64>,
    start_offset: i64,
    end_offset: i64,
    in_flight: BTreeSet<i64>,
    persisted_count: i64,
    /// A record is acquired without a lock.
    stuck: bool,
}

struct Recorder {
    expectations: ExpectationObserver,
    samples: Vec<Sample>,
}

impl Observer for Recorder {
    fn lag_sampled(&mut self, sample: &LagSample<'_>) {
        self.expectations.lag_sampled(sample);
        let common = Sample {
            at_us: sample.at.as_nanos() / 1_000,
            rule: sample.rule.to_owned(),
            reported: sample.reported,
            truth: sample.truth,
            end_age_ms: sample.end_age_ms,
            ..Sample::default()
        };
        self.samples.push(match sample.parts {
            LagParts::Mirror {
                leo,
                lro,
                truth_at_read,
                ..
            } => Sample {
                truth_at_read,
                leo,
                lro,
                ..common
            },
            LagParts::Share {
                leader, persisted, ..
            } => Sample {
                start_offset: leader.start_offset(),
                end_offset: leader.end_offset(),
                in_flight: leader
                    .runs()
                    .flat_map(|(run, _)| run.first..=run.last)
                    .collect(),
                persisted_count: persisted.delivery_complete_count,
                stuck: leader.runs().any(|(_, record)| {
                    record.state == RecordState::Acquired && record.lock.is_none()
                }),
                ..common
            },
        });
    }
}

/// Whether the last of a rule's samples violates a property. This does not use the model.
fn mirror_violates(property: &str, rule: MirrorRule, all: &[Sample]) -> bool {
    let [before @ .., now] = all else {
        return false;
    };
    let bound = i64::from(rule.staleness_bound());
    match property {
        "never-negative" => now.reported.is_some_and(|lag| lag < 0),
        "never-below-now" => now.reported.is_some_and(|lag| lag < now.truth),
        "never-below-then" => now
            .reported
            .zip(now.truth_at_read)
            .is_some_and(|(lag, truth)| lag < truth),
        "quiet-does-not-rise" => before.iter().any(|earlier| earlier.reported < now.reported),
        "quiet-ends-true" => now.truth == 0 && now.reported != Some(0),
        "lro-never-back" => before
            .last()
            .is_some_and(|before| before.lro.is_some() && now.lro < before.lro),
        "unknown-until-known" => now.reported.is_some() && (now.leo.is_none() || now.lro.is_none()),
        "staleness-within-bound" => now.end_age_ms.is_some_and(|age| age > bound),
        "staleness-below-bound" => now.end_age_ms.is_some_and(|age| age >= bound),
        _ => panic!("{property} is not known to this test"),
    }
}

fn share_violates(property: &str, all: &[Sample]) -> bool {
    let [before @ .., now] = all else {
        return false;
    };
    match property {
        "exact-when-current" => now.reported.is_some_and(|lag| lag != now.truth),
        "never-negative" => now.reported.is_some_and(|lag| lag < 0),
        "never-understated" => now.reported.is_some_and(|lag| lag < now.truth),
        "start-offset-never-back" => before
            .iter()
            .any(|earlier| earlier.start_offset > now.start_offset),
        "quiet-does-not-rise" => before
            .last()
            .is_some_and(|before| before.reported.is_some() && before.reported < now.reported),
        "no-record-lost" => {
            (now.start_offset..now.end_offset).any(|offset| !now.in_flight.contains(&offset))
        }
        "count-never-falls" => before
            .last()
            .is_some_and(|before| before.persisted_count > now.persisted_count),
        "acquired-until-expiry" => now.stuck,
        _ => panic!("{property} is not known to this test"),
    }
}

fn violates(variant: &str, property: &str, samples: &[Sample]) -> bool {
    match MirrorRule::ALL
        .into_iter()
        .find(|rule| rule.name() == variant)
    {
        Some(rule) => {
            let name = rule.lag_rule().name();
            let of_rule: Vec<Sample> = samples
                .iter()
                .filter(|sample| sample.rule == name)
                .cloned()
                .collect();
            mirror_violates(property, rule, &of_rule)
        }
        None => share_violates(property, samples),
    }
}

/// Replays every counterexample of a check; returns how many there were.
fn replay_all(line: &str) -> usize {
    let results = results(line);
    let mut differences = Vec::new();
    let mut replayed = 0;
    for cell in &results.matrix {
        if results.trace(cell).is_none() {
            continue;
        }
        let case = format!("{}, {}", cell.model, cell.property);
        let text = results
            .scenario(cell)
            .unwrap_or_else(|error| panic!("{case}: {error}"));
        let text = text.expect("there is a counterexample");
        let scenario = parse(&text);
        let [profile] = scenario.variants() else {
            panic!("one version is compared")
        };
        let mut recorder = Recorder {
            expectations: ExpectationObserver::new(&scenario, profile),
            samples: Vec::new(),
        };
        let summary = run(&scenario, profile, &mut recorder);
        let last = recorder.samples.last().expect("a sample").at_us;
        let until = scenario.duration().as_nanos() / 1_000 - 10;
        assert!(last >= until, "{case}: sampled until {last} us of {until}");
        // At even times a step is taken, and a sample may come before or after it.
        let between = |sample: &&Sample| sample.at_us <= until && sample.at_us % 20 == 10;
        let steps: Vec<Sample> = recorder.samples.iter().filter(between).cloned().collect();
        let missed = unmet(&scenario, profile, &recorder.expectations, &summary);
        differences.extend(missed.iter().map(|what| format!("{case}: {what}")));
        if !violates(&cell.rule, cell.property, &steps) {
            differences.push(format!(
                "{case}: the simulator does not show it: {:?}",
                steps.last()
            ));
        }
        replayed += 1;
    }
    assert_eq!(differences, Vec::<String>::new());
    replayed
}

#[test]
fn the_simulator_replays_every_counterexample_of_the_lag_models() {
    assert!(replay_all("mirror-lag --records 2") > 100);
    assert!(replay_all("share-lag --records 1") > 40);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_simulator_replays_every_counterexample_of_the_larger_lag_models() {
    assert!(replay_all("mirror-lag --records 3") > 100);
    assert!(replay_all("share-lag --records 2") > 80);
}

#[test]
fn a_saved_counterexample_replays_and_a_changed_one_does_not() {
    let lab = Lab::new();
    let asked = [
        "check",
        "share-lag",
        "--rule",
        "kip-1226",
        "--condition",
        "response-lost",
    ];
    let more = [
        "--property",
        "quiet-does-not-rise",
        "--quiet",
        "--save",
        "saved.toml",
    ];
    lab.run(&[&asked[..], &more].concat()).code(1).err_is("");
    lab.run(&["replay", "saved.toml", "--no-files"])
        .code(0)
        .out_has("reports lag 1; counterexample:")
        .out_has("quiet-does-not-rise is violated");

    let text = lab.read("saved.toml");
    for (from, to, got) in [
        (
            "\"write-response-lost\"",
            "\"write-arrives\"",
            "start offset 1",
        ),
        (
            "\"reported.lag\" = 1",
            "\"reported.lag\" = 2",
            "reported lag 1",
        ),
        (
            "kind = \"accept\"\noffset = 0",
            "kind = \"accept\"\noffset = 1",
            "lag_script_steps_skipped = ",
        ),
    ] {
        assert!(text.contains(from), "{text}");
        lab.write("saved.toml", text.replacen(from, to, 1));
        lab.run(&["replay", "saved.toml", "--no-files"])
            .code(1)
            .out_has(got);
    }
}

#[test]
fn nothing_is_saved_without_a_counterexample() {
    let lab = Lab::new();
    let asked = [
        "check",
        "mirror-lag",
        "--rule",
        "jira-corrected",
        "--condition",
        "plain",
    ];
    let more = [
        "--property",
        "never-negative",
        "--quiet",
        "--save",
        "saved.toml",
    ];
    lab.run(&[&asked[..], &more].concat())
        .code(3)
        .err_has("there is no counterexample");
    assert!(!lab.path("saved.toml").exists());
}

/// With a folder for the traces each counterexample is there as a scenario, too.
#[test]
fn traces_have_a_scenario_each() {
    let lab = Lab::new();
    let asked = [
        "check",
        "mirror-lag",
        "--rule",
        "end-offsets",
        "--condition",
        "restart",
        "--quiet",
    ];
    lab.run(&[&asked[..], &["--traces", "."]].concat())
        .code(1)
        .err_is("");
    lab.run(&[
        "replay",
        "end-offsets-restart-quiet-does-not-rise.toml",
        "--no-files",
    ])
    .code(0);
}

#[test]
fn the_former_name_of_a_condition_is_an_alias() {
    let lab = Lab::new();
    let asked = [
        "check",
        "share-lag",
        "--rule",
        "kip-1226",
        "--records",
        "1",
        "--quiet",
    ];
    lab.run(&[&asked[..], &["--condition", "answer-lost"]].concat())
        .code(1)
        .out_has("--condition response-lost");
}
