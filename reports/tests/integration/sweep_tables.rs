//! The tables and the text of a sweep.

use isrlab_protocol::properties::Property;
use isrlab_runner::{CheckKind, ExitCode, Plan, Seeds, Status};
use isrlab_scenarios::Scenario;
use isrlab_sim::summary::RunSummary;

use crate::common::{WrittenReport, assert_has, run, scripted, summary, varied, violating};

const TEXT: &str = r#"
title = "t"
duration = "300ms"
compare = ["pre-4485", "post-4485"]
brokers = 2

[[topic]]
name = "t"
replicas = [1, 2]

[[producer]]
name = "p"
topic = "t"
arrivals = { kind = "poisson", mean = "10ms" }

[link.follower]
latency = { kind = "log-normal", median = "5ms", sigma = 0.5 }

[[expect]]
that = "something is appended"
holds = "records_appended >= 1"
"#;

const VARY: [&str; 2] = [
    "link.follower.latency.median=1ms,5ms,20ms",
    "producer.p.arrivals.mean=5ms..20ms/2",
];

fn plan(text: &str, vary: &[&str], count: u64) -> Plan {
    let replay = Plan::replay(Scenario::parse(text, "t.toml").unwrap(), "t.toml");
    Plan {
        seeds: Seeds { first: 5, count },
        ..varied(replay, vary)
    }
}

#[test]
fn rows_are_in_the_order_of_the_grid_and_equal_those_of_a_replay() {
    let plan = plan(TEXT, &VARY, 2);
    let swept = run(&plan).rows("summary.csv");
    let columns = [
        "cell",
        "profile",
        "seed",
        "link.follower.latency.median_ms",
        "producer.p.arrivals.mean_ms",
    ];
    let identity = |row: usize| columns.map(|name| &swept[row][name]);
    assert_eq!(identity(0), ["0", "pre-4485", "5", "1", "5"]);
    assert_eq!(identity(23), ["11", "post-4485", "6", "20", "20"]);
    let replay = Plan {
        profiles: vec![plan.profile(7).clone()],
        seeds: Seeds { first: 6, count: 1 },
        ..Plan::replay(plan.scenario.at(&plan.point(7)).unwrap(), "t.toml")
    };
    let replayed = run(&replay).rows("summary.csv").remove(0);
    assert!(replayed.len() > 30);
    for (column, value) in replayed {
        assert_eq!(swept[2 * 7 + 1][&column], value, "{column}");
    }
}

#[test]
fn a_failing_run_is_kept_with_its_command_and_the_rest_goes_on() {
    let plan = plan(TEXT, &["replica.lag.time.max.ms=5s,6s"], 3);
    let report = scripted(&plan, |spec, seed, _| match seed {
        6 if spec.replication.replica_lag_time_max.as_secs() == 6 => {
            violating(Property::HighWatermarkHolds)
        }
        7 => RunSummary {
            records_appended: 0,
            ..summary()
        },
        _ => summary(),
    });
    assert_eq!(report.exit_code(), ExitCode::Violated);
    let cells = report
        .results
        .cells
        .iter()
        .map(|cell| (cell.runs, cell.runs_failed, cell.worst_seed));
    assert_eq!(
        cells.into_iter().collect::<Vec<_>>(),
        [(3, 1, 7), (3, 1, 7), (3, 2, 6), (3, 2, 6)]
    );
    let [checks, runs] = ["checks.csv", "summary.csv"].map(|name| {
        report
            .rows(name)
            .into_iter()
            .filter(|row| row["outcome"] == "failed")
            .collect::<Vec<_>>()
    });
    assert_eq!(runs.len(), 6);
    assert_eq!(
        checks
            .iter()
            .map(|row| ["kind", "seed", "cell"].map(|name| &row[name]))
            .collect::<Vec<_>>(),
        [
            ["expectation", "7", "0"],
            ["expectation", "7", "1"],
            ["guarantee", "6", "2"],
            ["expectation", "7", "2"],
            ["guarantee", "6", "3"],
            ["expectation", "7", "3"]
        ]
    );
    let command =
        "isrlab replay t.toml --profile pre-4485 --set replica.lag.time.max.ms=6s --seed 6";
    assert_eq!(checks[2]["command"], command);
    assert_has(&report.document.text(), &[command]);
}

#[test]
fn an_expectation_that_applies_to_no_cell_is_incomplete() {
    let mut plan = plan(&format!("{TEXT}under = 'post-4485'"), &VARY[1..], 1);
    plan.profiles.truncate(1);
    let report = run(&plan);
    let check = &report.checks(CheckKind::Expectation)[0].check;
    assert_eq!(
        (check.status, &*check.place),
        (Status::NotTested, "t.toml:19")
    );
    assert_has(&report.document.text(), &["no run uses post-4485"]);
    assert_eq!(report.exit_code(), ExitCode::Inconclusive);
}

#[test]
fn only_a_key_that_makes_no_difference_is_named() {
    let text = run(&plan(TEXT, &[VARY[1], "title=a,b"], 1)).document.text();
    assert_has(&text, &["title made no difference"]);
    assert_eq!(text.matches("no difference").count(), 1, "{text}");
}

#[test]
fn a_varied_key_does_not_repeat_a_column() {
    let report = run(&plan(TEXT, &["duration=200ms,300ms"], 1));
    for file in ["summary.csv", "cells.csv", "checks.csv"] {
        assert_eq!(report.rows(file)[0]["duration_ms"], "200");
    }
}

/// Runs a plan whose `records_appended` follow from the profile, the lag time in s, and the seed.
fn appended(plan: &Plan, records: fn(bool, u64, u64) -> u64) -> WrittenReport {
    scripted(plan, |spec, seed, _| {
        let lag = spec.replication.replica_lag_time_max.as_secs();
        let mut summary = summary();
        summary.records_appended = records(spec.profile.name() == "pre-4485", lag, seed);
        summary.exercised.faults.clear();
        summary
    })
}

#[test]
fn a_mean_that_rests_on_few_seeds_names_them_and_has_no_interval() {
    let report = appended(&plan(TEXT, &[], 8), |is_old, _, seed| {
        match (is_old, seed) {
            (true, 5) => 80,
            (true, _) => 0,
            (false, 5) => 900,
            (false, _) => seed,
        }
    });
    let parts = [
        "10 (above 0 in 1 of 8 seeds)",
        "(1 of 8 seeds had 900)",
        "(higher in 8 of 8 seeds)",
    ];
    assert_has(&report.document.text(), &parts);
    for file in ["cells.csv", "differences.csv"] {
        let rows = report.rows(file);
        let row = rows.iter().find(|row| row["metric"] == "records_appended");
        assert_eq!(row.unwrap()["interval_high"], "", "{file}");
    }
}

#[test]
fn only_differences_that_matter_are_printed_and_the_largest_comes_first() {
    let plan = plan(TEXT, &[], 8);
    let report = scripted(&plan, |spec, _, _| {
        let new = u64::from(spec.profile.name() == "post-4485");
        let mut summary = summary();
        summary.isr_shrinks += 2 * new;
        summary.isr_expands += 5 * new;
        summary.records_appended += new;
        summary.history.latency.p99_ns += 1_000 * new;
        summary
    });
    let rows = "ISR joins post-4485 1 +5 (higher in 8 of 8 seeds) \
                ISR removals post-4485 1 +2 (higher in 8 of 8 seeds) \
                A change that is equal in all seeds has no interval. 2 differences are too small to matter.";
    assert_has(&report.document.text(), &[rows]);
    assert!(report.read("differences.csv").contains(",negligible"));
}

#[test]
fn a_value_has_only_the_mark_of_its_own_limit() {
    let mut plan = plan(TEXT, &["replica.lag.time.max.ms=5s,6s"], 2);
    let text = |plan: &Plan| {
        appended(plan, |_, lag, _| lag - 5)
            .document
            .text()
            .replace('─', "")
    };
    assert_has(&text(&plan), &["pre-4485 and post-4485 ✗ 0, 2 failed ✓ 1"]);

    plan.plots = vec!["flapped".parse().unwrap()];
    let text = text(&plan);
    assert_has(&text, &["(flapped)", "✗ 0, 2 failed ✓ 1"]);
    assert!(!text.contains("✗ 100 %"), "{text}");
}

#[test]
fn a_table_has_every_value() {
    let plan = plan(TEXT, &["replica.lag.time.max.ms=1s..15s/15"], 1);
    let report = appended(&plan, |_, lag, _| 7_000 + lag);
    for text in [report.document.text(), report.document.page()] {
        assert!(
            (1..=15).all(|lag| text.contains(&format!("7,{lag:03}"))),
            "{text}"
        );
    }
}

#[test]
fn the_end_of_an_error_bar_is_no_peak() {
    let report = appended(&plan(TEXT, &[], 20), |is_old, _, seed| match seed {
        5 if is_old => 10_000,
        _ => seed,
    });
    let svg = report.read("differences-records_appended.svg");
    assert!(
        svg.contains("an error bar is off") && !svg.contains("peak"),
        "{svg}"
    );
}
