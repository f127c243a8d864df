//! The built-in formulas for a lag, and those of `--rule`.

use std::collections::BTreeMap;

use crate::common::{Lab, unwrapped};

const MIRROR: &str = "end_offset - lro - 1";
const SHARE: &str = "end_offset - start_offset - delivery_complete_count";

#[test]
fn a_copy_of_the_recommended_formula_reports_the_same_lags() {
    for (scenario, text, recommended) in [
        ("kafka-14112", MIRROR, "corrected-14112"),
        ("mirror-lag-source-recreated", MIRROR, "corrected-14112"),
        ("share-lag-failed-writes", SHARE, "kip-1226"),
    ] {
        let lab = Lab::new();
        lab.run(&["replay", scenario, "--rule", text, "--out", "o"])
            .code(0)
            .out_has("custom");
        let mut by_formula = BTreeMap::<_, Vec<_>>::new();
        for mut row in lab.rows("o/lag.csv") {
            by_formula
                .entry(row.remove("formula").unwrap())
                .or_default()
                .push(row);
        }
        assert!(
            by_formula["custom"] == by_formula[recommended],
            "{scenario}"
        );
    }
}

#[test]
fn each_reported_lag_follows_from_the_inputs_in_its_row() {
    for scenario in ["kafka-14112", "kip-1226"] {
        let lab = Lab::new();
        lab.run(&["replay", scenario, "--out", "o"]).code(0);
        let mut rows = lab.rows("o/lag.csv");
        rows.retain(|row| !row["reported_records"].is_empty());
        assert!(rows.len() > 100);
        for row in rows {
            let get = |column: &str| row[column].parse::<i64>().unwrap();
            let finished = match row["formula"].as_str() {
                "last-polled" if row["lro"].is_empty() => 0,
                "proposed-14112" | "last-polled" | "flushed" => get("lro"),
                "corrected-14112" | "end-offsets" => get("lro") + 1,
                "end-minus-start" => get("start_offset"),
                _ => get("start_offset") + get("delivery_complete_count"),
            };
            let lag = get("end_offset") - finished;
            assert_eq!(get("reported_records"), lag, "{row:?}");
            assert_eq!(get("error_records"), lag - get("backlog_records"));
        }
    }
}

#[test]
fn a_violation_names_the_formula_and_the_guarantee() {
    for (scenario, good, bad, property) in [
        ("kafka-14112", MIRROR, "end_offset - lro", "reaches-zero"),
        ("kafka-14112", MIRROR, "lro - end_offset", "never-negative"),
        ("kafka-14112", MIRROR, "lro - end_offset", "rise-is-real"),
        (
            "kafka-14112",
            MIRROR,
            "(lro - end_offset) * 9000000000000000000",
            "never-understated",
        ),
        (
            "mirror-lag-gaps",
            MIRROR,
            "end_offset - lro + 1000",
            "never-overstated",
        ),
        ("kip-1226", SHARE, "end_offset - start_offset", "exact"),
        (
            "kip-1226",
            SHARE,
            "delivery_complete_count * 9000000000000000000",
            "reaches-zero",
        ),
        ("kip-1226", SHARE, "delivery_complete_count", "monotone"),
    ] {
        let lab = Lab::new();
        let got = lab
            .run(&[
                "replay", scenario, "--rule", good, "--rule", bad, "--out", "o",
            ])
            .code(1);
        assert!(
            unwrapped(&got.out).contains("formula custom-2"),
            "{}",
            got.out
        );
        let checks = lab.read("o/checks.csv");
        let is_named = |line: &str| line.contains(property) && line.contains("; formula custom-2");
        assert!(checks.lines().any(is_named), "{bad}: {checks}");
    }
}

#[test]
fn the_report_of_a_wrong_formula_omits_the_cluster() {
    let got = Lab::new().run(&["replay", "kafka-14112", "--rule", "end_offset - lro"]);
    let out = got.code(1).out_has("stays at 1").out;
    assert!(!out.contains("appended"), "{out}");
    assert_eq!(out.matches("repeat it:").count(), 1, "{out}");
}

#[test]
fn a_mistake_in_a_formula_is_explained() {
    let lab = Lab::new();
    lab.write("both.toml", "lag = 'end_offset - lro'\njoins = 'true'");
    for (rule, message) in [
        ("end_ofset - lro", "did you mean \"end_offset\"?"),
        ("LEO - lro", "write end_offset"),
        ("end_offset", "is an offset"),
        ("end_offset > lro", "is a condition"),
        ("(end_offset - lro) / 0", "divides by 0"),
        ("lro - start_offset", "mixes the inputs"),
        (
            "end_offset-start_offset",
            "is for a share group, but the scenario has none",
        ),
        ("flushed", "is a built-in formula"),
        ("both.toml", "belongs to an ISR rule"),
    ] {
        lab.run(&["replay", "kafka-14112", "--rule", rule])
            .code(2)
            .err_has(message);
    }
    for (model, rule, message) in [
        ("isr", MIRROR, "not an ISR rule"),
        ("share-lag", MIRROR, "not a formula for a share group"),
        ("mirror-lag", "hybrid", "is an ISR rule"),
    ] {
        lab.run(&["check", model, "--rule", rule])
            .code(2)
            .err_has(message);
    }
}

#[test]
fn a_shown_formula_runs_and_the_stored_command_repeats_it() {
    let lab = Lab::new();
    lab.run(&["list", "--rules"]).code(0).out_has(SHARE);
    lab.write(
        "corrected-14112.toml",
        lab.run(&["show", "corrected-14112"]).code(0).out,
    );
    lab.run_line("isrlab replay kafka-14112 --rule corrected-14112.toml --out first")
        .code(0);
    let command = lab.json("first/manifest.json")["command"].take();
    lab.run_line(&format!("{} --out again", command.as_str().unwrap()))
        .code(0);
    let lags = lab.read("again/lag.csv");
    assert!(lags.contains("custom-corrected-14112") && lags == lab.read("first/lag.csv"));
}

#[test]
fn a_formula_without_its_inputs_is_not_tested() {
    let lab = Lab::new();
    let got = lab.run(&[
        "replay",
        "kip-1226",
        "--profile",
        "kafka-4.1",
        "--rule",
        SHARE,
        "--strict",
    ]);
    got.code(3).out_has("its inputs were never all known");
}

#[test]
fn only_flushed_is_reported_while_the_task_is_stopped() {
    let lab = Lab::new();
    lab.run_line("isrlab replay kafka-14112 --set fault.task-killed.restart.after=5s --out o")
        .code(0);
    let mut rows = lab.rows("o/lag.csv");
    rows.retain(|row| {
        row["time_ms"].parse() == Ok(52_000.0) && !row["reported_records"].is_empty()
    });
    assert_eq!(
        Vec::from_iter(rows.iter().map(|row| &row["formula"])),
        ["flushed"]
    );
}
