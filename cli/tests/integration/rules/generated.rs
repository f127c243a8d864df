//! Keeps the ISR model and the simulator in agreement: a rule that passes the model does no harm in simulations
//! within the model's assumptions. `trial.rs` has the harm outside them, such as that under a throttle.
//!
//! Each rule changes one or two clauses of a built-in rule. If a test here fails, the model lacks something.

use std::collections::BTreeMap;

use isrlab_runner::{cores, parallel};
use serde_json::Value;

use super::harmful::{CHECK, lab};
use crate::common::Lab;

/// The model and the simulations get the same rule and lag time.
const RULE: &str = "--rule mine.toml --set replica.lag.time.max.ms=30s --threads 1 --format json";

const CLAUSES: [&str; 5] = [
    "caught.up.now",
    "caught.up.at.previous.fetch",
    "joins",
    "leaves",
    "high.watermark.waits",
];

/// Each one replaces a clause, narrows it, and widens it.
const CONDITIONS: [&str; 19] = [
    "in_isr",
    "!in_isr",
    "offset >= leo",
    "offset < leo",
    "offset >= hw",
    "offset == hw",
    "offset > hw",
    "offset >= previous_leo",
    "offset >= epoch_start",
    "offset < 0",
    "hw >= epoch_start",
    "lag <= 2",
    "since_caught_up <= lag_time_max",
    "since_caught_up > 2 * lag_time_max",
    "since_fetch <= lag_time_max",
    "since_fetch > lag_time_max",
    "since_isr_change >= lag_time_max / 2",
    "isr_size > min_isr",
    "isr_size == replicas",
];

/// The only clause in which the rule of Kafka 2.0.1 differs from today's.
const LEAVES_IN_2_0_1: &str = "since_caught_up > lag_time_max";

/// Changes that are sound alone, and that can hide the harm of a change to another clause.
const COMPANIONS: [(&str, &str); 2] = [
    ("joins", "base && since_caught_up <= lag_time_max"),
    ("leaves", "base || since_caught_up > 2 * lag_time_max"),
];

/// Returns each change to one clause, as the clause and its expression.
fn changes() -> Vec<(&'static str, String)> {
    let mut changes = Vec::new();
    for clause in CLAUSES {
        changes.extend(["true", "false"].map(|constant| (clause, constant.to_owned())));
        for condition in CONDITIONS {
            changes.extend(
                ["", "base && ", "base || "].map(|start| (clause, format!("{start}{condition}"))),
            );
        }
    }
    for period in ["lag_time_max / 4", "lag_time_max", "2 * lag_time_max"] {
        changes.push(("check.period", period.to_owned()));
    }
    changes
}

/// Returns the rules that change one clause. Every fourth changes the rule of Kafka 2.0.1, and the others change today's.
fn single_changes() -> Vec<String> {
    // A simulation puts the rule on top of a later version, so the file must spell out the older clause.
    let text = |(index, (clause, expression)): (usize, (&str, String))| match (index % 4, clause) {
        (0, "leaves") => format!("leaves = '{}'", expression.replace("base", LEAVES_IN_2_0_1)),
        (0, _) => format!("{clause} = '{expression}'\nleaves = '{LEAVES_IN_2_0_1}'"),
        _ => format!("{clause} = '{expression}'"),
    };
    changes().into_iter().enumerate().map(text).collect()
}

/// Returns rules that change two clauses.
fn pairs_of_changes() -> Vec<String> {
    // Every fifth rule that narrows or widens one clause, and has a companion in another.
    let mut with_companion = Vec::new();
    for (other_clause, companion) in COMPANIONS {
        for (clause, expression) in changes() {
            if clause != other_clause && expression.starts_with("base") {
                with_companion.push(format!(
                    "{clause} = '{expression}'\n{other_clause} = '{companion}'"
                ));
            }
        }
    }

    // In these rules, the second change is meant to make up for the first.
    let matching = CONDITIONS.into_iter().flat_map(|condition| {
        [
            format!("leaves = 'base || {condition}'\nhigh.watermark.waits = 'in_isr || base && !({condition})'"),
            format!("joins = 'base && {condition}'\nhigh.watermark.waits = 'base || {condition}'"),
            format!("caught.up.now = 'base || {condition}'\nleaves = 'base || since_fetch > lag_time_max'"),
        ]
    });
    with_companion
        .into_iter()
        .step_by(5)
        .chain(matching)
        .collect()
}

/// A test of a rule in the simulator.
#[derive(Clone, Copy)]
enum Trial {
    /// A follower joins a leader whose high watermark is old.
    StaleHighWatermark,
    /// Random faults, from this many seeds.
    Fuzz(u32),
    /// The fault of this scenario lasts longer and longer. No wait may last as long as the fault.
    LongFault(&'static str),
}

/// The appends go on during this fault.
const SLOW_FOLLOWER: Trial = Trial::LongFault("slow-follower.toml");
/// The appends stop during this fault.
const BLOCKED_PRODUCER: Trial = Trial::LongFault("blocked-producer.toml");

/// Simulates the rule in `mine.toml`, and describes each harm.
fn harms(lab: &Lab, trial: Trial) -> Vec<String> {
    let mut harms = Vec::new();
    let mut simulate = |command: &str| -> Value {
        let got = lab.run_line(&format!("isrlab {command} {RULE} --no-files"));
        let output = got.json();
        if got.code != 0 {
            harms.push(format!(
                "{command} exits with {}: {}",
                got.code, output["findings"]
            ));
        }
        output
    };

    match trial {
        Trial::StaleHighWatermark => {
            simulate("replay stale-high-watermark.toml --profile kafka-3.9");
        }
        Trial::Fuzz(seeds) => {
            simulate(&format!(
                "fuzz --profile kafka-4.4 --seeds {seeds} --no-shrink"
            ));
        }
        Trial::LongFault(scenario) => {
            let [short_ms, long_ms] = [200, 800].map(|fault_s| {
                let duration_s = fault_s + 100;
                let options = format!("--set fault.f1.for={fault_s}s --duration {duration_s}s");
                let output = simulate(&format!("replay {scenario} --profile kafka-3.9 {options}"));
                output["cells"][0]["metrics"]["produce_wait_ms_max"]["max"]
                    .as_f64()
                    .unwrap()
            });
            if long_ms > short_ms {
                harms.push(format!(
                    "{scenario}: the longest wait grows from {short_ms} ms to {long_ms} ms"
                ));
            }
        }
    }
    harms
}

/// Checks the rules, and simulates those that pass. Returns how many have each exit code.
fn compare(rules: &[String], seeds: u32) -> BTreeMap<i32, usize> {
    let trials = [
        Trial::StaleHighWatermark,
        Trial::Fuzz(seeds),
        SLOW_FOLLOWER,
        BLOCKED_PRODUCER,
    ];
    let judge = |index: usize| {
        let lab = lab();
        lab.write("mine.toml", &rules[index]);
        // A few searches with two followers would need many gigabytes. Their rules count as undecided.
        let line = format!("{CHECK} {RULE} --strict --max-states 1000000");
        let code = lab.run_line(&line).code;
        Ok(Some((
            code,
            if code == 0 {
                trials
                    .iter()
                    .flat_map(|&trial| harms(&lab, trial))
                    .collect()
            } else {
                Vec::new()
            },
        )))
    };
    let results = parallel(cores(), rules.len(), judge).unwrap();

    let mut counts = BTreeMap::new();
    let mut disagreements = String::new();
    for (rule, (code, harms)) in rules.iter().zip(results) {
        *counts.entry(code).or_default() += 1;
        disagreements.extend(harms.iter().map(|harm| format!("{rule}\n    {harm}\n")));
    }
    assert!(
        disagreements.is_empty(),
        "the model passes these rules:\n{disagreements}"
    );
    counts
}

#[test]
fn the_simulations_notice_harmful_rules() {
    let lab = lab();
    for (rule, trial, harm) in [
        (
            "caught.up.now = 'offset >= hw'",
            SLOW_FOLLOWER,
            "the longest wait grows",
        ),
        (
            "high.watermark.waits = 'base || lag <= 500'",
            BLOCKED_PRODUCER,
            "the longest wait grows",
        ),
        (
            "joins = 'offset >= hw'",
            Trial::StaleHighWatermark,
            "committed-is-kept",
        ),
        (
            "caught.up.now = 'base && since_caught_up <= lag_time_max'",
            Trial::Fuzz(12),
            "stays-in-isr",
        ),
    ] {
        lab.write("mine.toml", rule);
        let found = harms(&lab, trial);
        assert!(
            found.iter().any(|text| text.contains(harm)),
            "{rule}: {found:?}"
        );
    }
}

/// The one known rule that passes the model and violates a guarantee in a simulation. It needs a controller: that
/// removes a crashed follower although it has all records. On an idle partition, its offset then never rises.
#[test]
fn a_harm_that_needs_a_controller_is_left_to_the_fuzzer() {
    let lab = lab();
    lab.write("mine.toml", "joins = 'base && offset > previous_offset'");
    lab.run_line(&format!("{CHECK} --rule mine.toml --followers 1 --lag 2"))
        .code(0)
        .out_has("isrlab sweep rule-trial --rule mine.toml")
        .out_has("isrlab fuzz --rule mine.toml");

    let found = harms(&lab, Trial::Fuzz(2));
    assert!(
        found.iter().any(|harm| harm.contains("recovers")),
        "{found:?}"
    );
}

#[test]
#[ignore = "slow: .ci/run"]
fn some_rules_that_pass_the_model_do_no_harm() {
    let rules: Vec<_> = single_changes().into_iter().skip(6).step_by(60).collect();
    assert_eq!(compare(&rules, 64), [(0, 1), (1, 4)].into());
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn all_single_changes_that_pass_the_model_do_no_harm() {
    let counts = compare(&single_changes(), 1_024);
    assert_eq!(counts, [(0, 37), (1, 250), (3, 11)].into());
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn all_pairs_of_changes_that_pass_the_model_do_no_harm() {
    let counts = compare(&pairs_of_changes(), 1_024);
    assert_eq!(counts, [(0, 10), (1, 105), (3, 3)].into());
}
