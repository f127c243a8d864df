//! A sweep of several profiles compares each with the first.

use crate::common::{Lab, root};

/// Returns a folder with the files of a new user.
fn lab() -> Lab {
    let lab = Lab::new();
    for name in ["stalls.toml", "isr-only.toml", "prod.toml", "trace.csv"] {
        let path = root().join("scenarios/tests/new-users").join(name);
        std::fs::copy(path, lab.path(name)).unwrap();
    }
    // A tenth of the recorded load is enough, and each cell parses it again. The first line is the header.
    let trace = lab.read("trace.csv");
    let rows = trace.split_inclusive('\n').step_by(10);
    lab.write("trace.csv", rows.into_iter().collect::<String>());
    lab
}

const GRAY: &str =
    "isrlab sweep stalls.toml --rule isr-only.toml --allow stays-in-isr --plot unavailable_ms";

#[test]
fn a_grid_over_a_rule_has_one_baseline_and_paired_differences() {
    let lab = lab();
    let keys = "--vary rule.fast=1s,2s,4s --vary fault.gc.for=1500ms,3s,6s";
    let got = lab
        .run_line(&format!("{GRAY} {keys} --duration 36s --seeds 5 --out o"))
        .code(0)
        .out_has("! the run was cut short under kafka-4.4+isr-only")
        .out_has("rule.fast=1s, fault.gc.for=1500ms and seed 4")
        .out_has("12 combinations, 5 seeds each (kafka-4.4 ignores rule.fast, so it runs once for all values)")
        .out_has("profile rule.fast 1.5 s")
        .out_has("Clear differences from kafka-4.4, the largest first");
    assert!(!got.out.contains('?'), "{}", got.out);
    assert_eq!(lab.rows("o/summary.csv").len(), 60);
    let tally = "lower in 6, no clear difference in 3 of 9 combinations";
    assert!(lab.read("o/report.html").contains(tally));
}

/// The keys of two rules stand before and after a key that affects all profiles.
#[test]
fn each_difference_is_that_of_its_own_runs_whichever_profile_is_first() {
    let lab = lab();
    lab.write("other.toml", lab.read("isr-only.toml"));
    let columns = [
        "rule.isr-only.fast_ms",
        "fault.gc.for_ms",
        "rule.other.fast_ms",
    ];
    let keys = "--vary rule.isr-only.fast=1s,2s --vary fault.gc.for=4s,5s --vary rule.other.fast=500ms,1500ms,3s";

    for first in [
        "kafka-4.4 --profile kafka-4.4+isr-only",
        "kafka-4.4+isr-only --profile kafka-4.4",
    ] {
        lab.run_line(&format!(
            "{GRAY} --rule other.toml {keys} --profile {first} --profile kafka-4.4+other --duration 20s --seeds 2 --out o --force"
        )).code(0);
        let runs = lab.rows("o/summary.csv");
        assert_eq!(runs.len(), (1 + 2 + 3) * 2 * 2);

        let mut rows = lab.rows("o/differences.csv");
        rows.retain(|row| row["metric"] == "unavailable_ms");
        assert_eq!(rows.len(), 12 * 2);
        for row in rows {
            let mean = |profile: &str| {
                let own = runs.iter().filter(|run| {
                    run["profile"] == profile
                        && columns
                            .iter()
                            .all(|&key| run[key].is_empty() || run[key] == row[key])
                });
                own.map(|run| run["unavailable_ms"].parse::<f64>().unwrap() / 2.0)
                    .sum::<f64>()
            };
            let wanted = mean(&row["profile"]) - mean(&row["baseline"]);
            let difference: f64 = row["difference"].parse().unwrap();
            assert!((difference - wanted).abs() < 1e-3, "{wanted}: {row:?}");
        }
    }
}

#[test]
fn seeds_alone_give_differences_with_the_same_bytes_on_any_threads() {
    let lab = lab();
    let command = format!("{GRAY} --duration 20s --seeds 5 --format json");
    let json = lab
        .run_line(&format!("{command} --threads 1 --out a"))
        .code(0)
        .json();
    lab.run_line(&format!("{command} --threads 3 --out b"))
        .code(0);

    let comparison = &json["differences"][0];
    assert_eq!(comparison["baseline"], "kafka-4.4");
    assert_eq!(comparison["metrics"]["unavailable_ms"]["result"], "lower");
    for name in ["differences.csv", "differences-unavailable_ms.svg"] {
        assert_eq!(
            lab.read(&format!("a/{name}")),
            lab.read(&format!("b/{name}"))
        );
    }
}

#[test]
fn a_heat_map_names_the_colour_of_failures() {
    let lab = lab();
    let keys =
        "--vary broker.session.timeout.ms=6s,12s --vary producer.app.request.timeout.ms=2s,3s";
    let smaller = "--set topic.orders.partitions=3 --set producer.app.rate=5/s \
                   --set fault.zone.for=15s --duration 40s";
    lab.run_line(&format!(
        "isrlab sweep prod.toml {keys} {smaller} --seeds 1 --out o"
    ))
    .code(1);
    assert!(
        lab.read("o/heat-map-unavailable_ms_max.svg")
            .contains("fails the expected limit")
    );
}

#[test]
fn a_sweep_of_a_rule_draws_means() {
    let lab = lab();
    lab.run_line(&format!(
        "{GRAY} --plot unavailable_ms_max --vary rule.fast=1s,2s --duration 25s --seeds 3 --out o"
    ))
    .code(0);
    let svg = lab.read("o/differences-unavailable_ms_max.svg");
    assert!(svg.contains("mean of 3 seeds") && !svg.contains("maximum of"));
}
