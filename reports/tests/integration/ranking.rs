//! A sweep of three or more keys ranks their effects.

use std::collections::BTreeMap;

use isrlab_runner::Plan;
use isrlab_sim::summary::RunSummary;

use crate::common::{DEMO, WrittenReport, assert_has, plan_of, scripted, summary, varied};

const KEYS: [&str; 3] = [
    "replica.lag.time.max.ms=7s,5s,6s",
    "replica.fetch.backoff.ms=1ms,2ms",
    "title=a,b",
];

fn plan(more: &str, profiles: &[&str], seeds: u64, plot: &str) -> Plan {
    let mut plan = plan_of(&format!("{DEMO}{more}"), "demo", profiles, seeds);
    plan.plots = vec![plot.parse().unwrap()];
    varied(plan, &KEYS)
}

/// Runs a plan whose `records_appended` follow from the lag time in s, the backoff in ms, and the seed.
fn appended(plan: &Plan, records: fn(u64, u64, u64) -> u64) -> WrittenReport {
    scripted(plan, |spec, seed, _| {
        let lag = spec.replication.replica_lag_time_max.as_secs();
        let backoff = spec.replication.replica_fetch_backoff.as_millis();
        let is_fixed = spec.profile.name() == "post-4485";
        RunSummary {
            records_appended: if is_fixed {
                9
            } else {
                records(lag, backoff, seed)
            },
            ..summary()
        }
    })
}

fn effects(report: &WrittenReport, metric: &str, kind: &str) -> Vec<BTreeMap<String, String>> {
    let mut rows = report.rows("effects.csv");
    rows.retain(|row| row["metric"] == metric && row["kind"] == kind);
    rows
}

/// The seeds differ by far more than the keys, so only a comparison within each seed finds these effects.
#[test]
fn keys_are_ranked_with_a_peak_in_the_middle_under_each_profile() {
    let plan = plan("", &["pre-4485", "post-4485"], 8, "records_appended");
    let report = appended(&plan, |lag, backoff, seed| {
        let peak = [0, 300 + seed, 100][lag as usize - 5];
        500 * seed + peak + backoff * (90 + seed)
    });

    let rows = effects(&report, "records_appended", "main");
    let columns = ["profile", "key", "from", "to", "effect", "result"];
    let rows: Vec<_> = rows
        .iter()
        .map(|row| columns.map(|name| &*row[name]).join(" "))
        .collect();
    assert_eq!(
        rows[..3],
        [
            "pre-4485 replica.lag.time.max.ms 5s 6s 304.5 higher",
            "pre-4485 replica.fetch.backoff.ms 1ms 2ms 94.5 higher",
            "pre-4485 title a b 0 no effect",
        ]
    );

    // Student's margin is 2.0. The lag time has three pairs of values to choose from, which widens its interval.
    let text = report.document.text();
    assert_has(
        &text,
        &[
            "5s 6s +304.5 ± 2.7 higher",
            "1ms 2ms +94.5 ± 2.0 higher",
            "title a b 0 no effect",
            "not monotone: from 6s to 7s it is -204.5 ± 2.7",
            "Under post-4485, no key showed an effect",
        ],
    );
    assert!(!text.contains("interaction"), "{text}");

    let names: Vec<_> = report.figures.iter().map(|figure| &figure.name).collect();
    assert_eq!(names, ["effects-records_appended"]);
    assert_has(
        &report.read("effects-records_appended.svg"),
        &["from 5 s to 6 s: +304.5 ± 2.7<"],
    );
}

#[test]
fn an_interaction_is_named_even_if_no_key_matters_alone() {
    for (seeds, strength) in [(8, "Strong"), (1, "Possible")] {
        let plan = plan("", &["pre-4485"], seeds, "records_appended");
        let report = appended(&plan, |lag, backoff, _| match (lag, backoff) {
            (5, 1) | (7, 2) => 100,
            (6, _) => 50,
            _ => 0,
        });
        let sentence = format!(
            "{strength} interaction: changing replica.fetch.backoff.ms from 1ms to 2ms gives -100 with \
             replica.lag.time.max.ms=5s, but +100 with 7s."
        );
        assert_has(&report.document.text(), &[&sentence]);
        assert_eq!(
            effects(&report, "records_appended", "interaction")[0]["effect"],
            "200"
        );
    }
}

#[test]
fn a_gate_names_the_combinations_that_fail() {
    let expect = "[[expect]]\nthat = 'few'\nholds = 'records_appended < 12'";
    let plan = plan(expect, &["pre-4485"], 2, "records_appended");
    let report = appended(&plan, |lag, backoff, seed| lag * backoff - seed % 2);
    assert_has(
        &report.document.text(),
        &[
            "with any values of the other keys: \
             ✗ replica.lag.time.max.ms=7s, replica.fetch.backoff.ms=2ms: 4 of 4 runs failed \
             ✗ replica.lag.time.max.ms=6s, replica.fetch.backoff.ms=2ms: 2 of 4 runs failed",
            "an interval needs --seeds 8",
        ],
    );
}

/// Without a partner, the late removals with a backoff of 2 ms would count as an effect of the lag time.
#[test]
fn a_run_without_a_value_drops_out_with_its_partner() {
    let plan = plan("", &["pre-4485"], 1, "isr_shrink_first_ms");
    let report = scripted(&plan, |spec, _, _| {
        let lag = spec.replication.replica_lag_time_max.as_secs();
        let backoff = spec.replication.replica_fetch_backoff.as_millis();
        let at = isrlab_sim::engine::SimTime::from_millis(1_000 * backoff);
        RunSummary {
            first_shrink: (lag == 5 || backoff == 1).then_some(at),
            ..summary()
        }
    });
    let rows = effects(&report, "isr_shrink_first_ms", "main");
    let sizes: Vec<_> = rows.iter().map(|row| &row["effect"]).collect();
    assert_eq!(sizes, ["1000", "0", "0"]);
}

#[test]
fn a_missing_interval_is_explained_and_not_promised() {
    let plan = plan("", &["pre-4485"], 8, "records_appended");
    let text = appended(&plan, |_, backoff, seed| backoff * (9 + seed / 8))
        .document
        .text();
    assert_has(&text, &["too few of its seeds vary; raise --seeds"]);
    assert!(!text.contains("95 % interval"), "{text}");
}

#[test]
fn no_interval_is_longer_than_the_run() {
    let plan = plan("", &["post-4485", "pre-4485"], 8, "under_replicated_ms");
    let report = scripted(&plan, |spec, seed, _| {
        let mut run = summary();
        if spec.profile.name() == "pre-4485"
            && spec.replication.replica_fetch_backoff.as_millis() == 2
        {
            let percent = [1, 2, 30, 50, 80, 97, 98, 99][seed as usize - 1];
            run.history.health.under_replicated.sum_ns = run.duration_ns / 100 * percent;
        }
        run
    });

    for table in ["cells.csv", "differences.csv", "effects.csv"] {
        let mut rows = report.rows(table);
        rows.retain(|row| row["metric"] == "under_replicated_ms");
        let ends = rows
            .iter()
            .filter_map(|row| row["interval_high"].parse().ok());
        let highest = ends.fold(0.0, f64::max);
        assert!(
            highest > 25_000.0 && highest <= 30_000.0,
            "{table}: {highest}"
        );
    }
}
