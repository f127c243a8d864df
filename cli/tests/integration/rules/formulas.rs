//! The built-in formulas for a lag, and those of `--rule`.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::common::{Lab, total, unwrapped};

const MIRROR: &str = "end_offset - lro - 1";
const SHARE: &str = "end_offset - start_offset - delivery_complete_count";

#[test]
fn a_copy_of_the_recommended_formula_reports_the_same_lags() {
    for (scenario, text, recommended) in [
        ("kafka-14112", MIRROR, "corrected-14112"),
        (
            "mirror-lag-source-recreated --duration 35s --set sample.every=500ms",
            MIRROR,
            "corrected-14112",
        ),
        (
            "share-lag-failed-writes --set sample.every=50ms",
            SHARE,
            "kip-1226",
        ),
    ] {
        let lab = Lab::new();
        lab.run_line(&format!("isrlab replay {scenario} --rule '{text}' --out o"))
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
    for (scenario, good, bad, properties) in [
        ("kafka-14112", MIRROR, "end_offset - lro", "reaches-zero"),
        (
            "kafka-14112",
            MIRROR,
            "lro - end_offset",
            "never-negative rise-is-real",
        ),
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
        let line = format!(
            "isrlab replay {scenario} --rule '{good}' --rule '{bad}' --no-files --format json"
        );
        let output = Lab::new().run_line(&line).code(1).json();
        let text = output["text"].as_str().unwrap();
        assert!(unwrapped(text).contains("formula custom-2"), "{text}");

        let checks = output["checks"].as_array().unwrap().iter();
        let checks = checks.map(|total| &total["check"]);
        for property in properties.split(' ') {
            let is_named = |check: &Value| {
                let evidence = check["evidence"].as_str().unwrap();
                check["name"] == property
                    && check["status"] == "violated"
                    && evidence.contains("formula custom-2")
            };
            assert!(checks.clone().any(is_named), "{bad}: {}", output["checks"]);
        }
    }
}

#[test]
fn the_report_of_a_wrong_formula_omits_the_cluster() {
    let got = Lab::new().run(&[
        "replay",
        "kafka-14112",
        "--rule",
        "end_offset - lro",
        "--no-files",
    ]);
    let out = got.code(1).out_has("stays at 1").out;
    assert!(!out.contains("appended"), "{out}");

    // One command repeats both violations.
    let commands: Vec<_> = out
        .lines()
        .filter(|line| line.starts_with("    repeat "))
        .collect();
    assert!(
        matches!(commands[..], [one, other] if one == other),
        "{out}"
    );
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
    lab.run_line("isrlab replay kafka-14112 --duration 2s --rule corrected-14112.toml --out first")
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
        "--no-files",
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
        rows.iter().map(|row| &row["formula"]).collect::<Vec<_>>(),
        ["flushed"]
    );
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_formula_has_one_verdict_however_it_is_selected() {
    let corrected = ("mirror-lag --records 2", "corrected-14112", MIRROR);
    let proposed = (
        "mirror-lag --records 2",
        "proposed-14112",
        "end_offset - lro",
    );
    let kip = ("share-lag --records 1", "kip-1226", SHARE);
    let from_start = (
        "share-lag --records 1",
        "end-minus-start",
        "end_offset - start_offset",
    );

    for ((model, profile, text), options, code) in [
        (corrected, "--strict", 0),
        (corrected, "--condition gaps+any-order+restart", 0),
        (corrected, "--condition restart --require reaches-zero", 0),
        (corrected, "--condition restart --require monotone", 1),
        (corrected, "--max-states 200", 3),
        (proposed, "", 1),
        (proposed, "--condition gaps", 1),
        (kip, "", 0),
        (from_start, "--condition deletion", 1),
    ] {
        for selection in [
            format!("--profile {profile}"),
            format!("--rule '{text}'"),
            format!("--rule '{text}' --profile custom"),
            format!("--rule '{text}' --profile {profile}"),
        ] {
            let line = format!("isrlab check {model} {selection} {options}");
            Lab::new().run_line(&line).code(code);
        }
    }
}

#[test]
fn a_requirement_applies_only_to_the_selected_formula() {
    let line = "isrlab check mirror-lag --profile flushed --condition restart --allow all --require monotone";
    Lab::new().run_line(line).code(0);
}

#[test]
fn a_cap_is_never_tested_until_the_model_reaches_it() {
    let lab = Lab::new();
    lab.write(
        "mirror.toml",
        include_str!("../../formulas/capped-mirror.toml"),
    );
    lab.write(
        "share.toml",
        include_str!("../../formulas/capped-share.toml"),
    );
    for (options, part) in [
        (
            "mirror-lag --rule mirror.toml --condition no-fault",
            "min(end_offset - lro - 1, 1000)",
        ),
        (
            "share-lag --rule share.toml --condition deletion --records 1",
            "min(delivery_complete_count, 200)",
        ),
    ] {
        let line = format!("isrlab check {options}");
        let warning = format!("Never tested: \"{part}\"");
        lab.run_line(&line).code(3).out_has(&warning);
    }

    lab.write(
        "cap.toml",
        format!("lag = 'min({MIRROR}, cap)'\nparameters.cap = 2"),
    );
    for (options, code) in [("", 3), ("--records 4", 1), ("--set rule.cap=1", 1)] {
        lab.run_line(&format!(
            "isrlab check mirror-lag --rule cap.toml --condition no-fault {options}"
        ))
        .code(code);
    }
}

#[test]
fn an_excuse_hides_no_part_that_is_worse_than_the_recommended_formula() {
    // Only a deletion moves the log start offset, and a lag need not be exact after a deletion.
    let part = "max(log_start_offset - start_offset, 0)";
    let line = format!(
        "isrlab check share-lag --rule '{SHARE} + {part}' --condition deletion --records 2 --allow monotone --allow rise-is-real"
    );
    Lab::new().run_line(&line).code(3).out_has(&format!(
        "Never tested: \"{part}\" in custom (always 0, except where a wrong lag is excused)"
    ));
}

#[test]
fn a_part_that_a_deletion_has_tested_is_not_called_untested() {
    let lab = Lab::with_files_of("cli/tests/formulas");
    for (options, code) in [
        ("naive.toml --property never-negative", 1),
        ("naive.toml", 1),
        ("clamp.toml --property never-negative", 0),
        ("clamp.toml", 0),
    ] {
        lab.run_line(&format!(
            "isrlab check share-lag --condition deletion --records 2 --strict --rule {options}"
        ))
        .code(code)
        .out_lacks("Never tested");
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_part_is_untested_only_if_other_inputs_would_change_it() {
    for (text, code) in [
        ("max(LAG, 0)", 0),
        ("max(-5, min(LAG, LAG + 1000))", 0),
        ("max(end_offset, lro) - lro - 1", 0),
        ("min(LAG, 1) + max(LAG - 1, 0)", 0),
        ("LAG * 2 / 2", 0),
        ("max(min(1000, LAG), 0)", 3),
        ("min(end_offset, lro + 1000) - lro - 1", 3),
        ("end_offset - min(lro, 2147483647) - 1", 3),
        ("LAG - max(LAG - 1000, 0)", 3),
        ("LAG - max(min(LAG - 500, 502 - LAG), 0)", 3),
        ("LAG - min(max(LAG - 1, 0), max(lro, 1) - min(lro, 1))", 1),
        ("LAG - min(max(LAG - 1, 0), lro - min(lro, 1))", 3),
        ("LAG - LAG / 1000", 3),
        ("(LAG * 9 + 9) / 10", 3),
    ] {
        let rule = text.replace("LAG", &format!("({MIRROR})"));
        Lab::new()
            .run(&["check", "mirror-lag", "--rule", &rule, "--strict"])
            .code(code);
    }

    let line = format!(
        "isrlab check share-lag --rule 'max({SHARE}, 0)' --condition no-fault --records 1 --strict"
    );
    Lab::new().run_line(&line).code(0);
}

#[test]
fn a_lag_that_outgrows_the_new_records_is_not_monotone() {
    for (model, scenario, lag) in [
        ("mirror-lag", "kafka-14112", MIRROR),
        ("share-lag", "kip-1226", SHARE),
    ] {
        // Twice the backlog rises only if records arrive, but then by too much.
        for (factor, code) in [(1, 0), (2, 1)] {
            let options = format!("--rule '({lag}) * {factor}' --allow all --require monotone");
            let run = |command: String| Lab::new().run_line(&format!("isrlab {command} {options}"));
            run(format!("check {model} --condition no-fault")).code(code);

            // The short run ends before the scenario's faults, so only this check counts.
            let got = run(format!(
                "replay {scenario} --duration 10s --no-files --format json"
            ))
            .json();
            let totals = got["checks"].as_array().unwrap().iter();
            let outcomes: Vec<_> = totals
                .filter(|total| total["check"]["name"] == "monotone")
                .map(|total| total["outcome"].as_str().unwrap())
                .collect();
            assert!(
                outcomes.contains(&["passed", "failed"][code as usize]),
                "{outcomes:?}"
            );
            assert_eq!(got["exit_code"] == 1, code == 1);
        }
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn a_share_formula_is_searched_with_three_records_under_deletion() {
    let lab = Lab::new();
    lab.write(
        "floor.toml",
        include_str!("../../formulas/share-floor.toml"),
    );
    let check = "isrlab check share-lag --rule";

    // Two records violate nothing.
    lab.run_line(&format!("{check} floor.toml --records 2"))
        .code(0);
    let out = lab.run_line(&format!("{check} floor.toml")).code(1).out;
    let sizes = "It has 2 records, but 3 records under deletion.";
    assert!(unwrapped(&out).contains(sizes), "{out}");

    let (_, rest) = out.rsplit_once("isrlab check ").expect("a command");
    let command = rest.lines().next().unwrap();
    lab.run_line(&format!("isrlab check {command}"))
        .code(1)
        .out_has("3 records, 1 log start move");

    // The third record alone fails no formula.
    lab.run_line(&format!("{check} '{SHARE}' --strict")).code(0);
}

#[test]
fn a_share_formula_reads_the_log_start_offset() {
    let lab = Lab::new();
    let rule =
        "--rule 'end_offset - max(start_offset + delivery_complete_count, log_start_offset)'";

    let check = format!("isrlab check share-lag {rule} --strict");
    lab.run_line(&format!("{check} --condition no-fault --records 1"))
        .code(3);
    let deletion = format!("{check} --condition deletion");
    lab.run_line(&format!("{deletion} --records 1")).code(0);
    lab.run_line(&format!("{deletion} --records 2 --property exact"))
        .code(1)
        .out_has("offset 1, and reports");

    lab.run_line(&format!(
        "isrlab replay share-lag-moves-back {rule} --set sample.every=100ms --out o"
    ))
    .code(3)
    .out_has("not tested under kafka-4.1");
    let mut rows = lab.rows("o/lag.csv");
    rows.retain(|row| row["formula"] == "custom" && !row["reported_records"].is_empty());
    assert!(rows.iter().any(|row| row["log_start_offset"] == "13"));
    for row in rows {
        let get = |column: &str| row[column].parse::<i64>().unwrap();
        let finished = get("start_offset") + get("delivery_complete_count");
        let lag = get("end_offset") - finished.max(get("log_start_offset"));
        assert_eq!(get("reported_records"), lag, "{row:?}");
    }
}

/// The mirror copies everything, but never flushes its offset.
const DRAINED_MIRROR: &str = "title = 't'
    duration = '3s'
    brokers = 1
    compare = 'kafka-4.4'
    topic = [{ name = 'a', replicas = [1] }, { name = 'b', replicas = [1] }]
    producer = [{ name = 'p', topic = 'a', arrivals = { rate = '10/s', until = '1s' } }]
    mirror = [{ name = 'm', source = 'a', target = 'b' }]
    rule = [{ name = 'mine', lag = 'end_offset - lro + 4' }]
";

#[test]
fn an_expectation_chooses_its_formula() {
    let lab = Lab::new();
    let expectations = "expect = [
        { that = 'default', holds = 'reported_lag_last == 0' },
        { that = 'ticket', of = 'formula proposed-14112', holds = 'reported_lag_last == 0' },
        { that = 'own', of = 'formula mine', holds = 'reported_lag_last == 5' },
        { that = 'silent', of = 'formula flushed', holds = 'reported_lag_above_max == 0' },
    ]";
    lab.write("s.toml", format!("{DRAINED_MIRROR}{expectations}"));
    let results = lab
        .run_line("isrlab replay s.toml --no-files --format json")
        .json();

    for (name, status) in [
        ("default", "held"),
        ("ticket", "violated"),
        ("own", "held"),
        ("silent", "not-tested"),
    ] {
        assert_eq!(total(&results, name)["check"]["status"], status, "{name}");
    }
}

#[test]
fn an_expectation_can_name_the_formula_of_a_rule_file() {
    let lab = Lab::new();
    let expectation = "{ that = 'x', of = 'formula added', holds = 'reported_lag_last == 3' }";
    lab.write(
        "s.toml",
        format!("{DRAINED_MIRROR}expect = [{expectation}]"),
    );
    lab.write("r.toml", "name = 'added'\nlag = 'end_offset - lro + 2'");

    let results = lab
        .run_line("isrlab replay s.toml --rule r.toml --no-files --format json")
        .json();
    assert_eq!(total(&results, "x")["check"]["status"], "held");

    lab.run_line("isrlab replay s.toml --no-files")
        .code(2)
        .err_has("\"added\" is not known here")
        .err_has("corrected-14112")
        .err_has("--rule");
}

#[test]
fn a_formula_must_fit_the_readers_and_the_metric() {
    let lab = Lab::new();
    for (of, metric, message) in [
        ("formula kip-1226", "reported_lag_max", "is not known here"),
        ("formula flushed", "records_lost", "cannot be combined"),
        ("topic a", "reported_lag_max", "a metric of formulas"),
    ] {
        let expectation = format!("{{ that = 'x', of = '{of}', holds = '{metric} == 0' }}");
        lab.write(
            "s.toml",
            format!("{DRAINED_MIRROR}expect = [{expectation}]"),
        );
        lab.run_line("isrlab replay s.toml --no-files")
            .code(2)
            .err_has(message);
    }
}

#[test]
fn a_sweep_has_a_row_for_each_run_and_formula() {
    let lab = Lab::new();
    lab.write("s.toml", DRAINED_MIRROR);
    lab.run_line("isrlab sweep s.toml --seeds 2 --out o");

    let rows = lab.rows("o/formulas.csv");
    let last_lags = |formula: &str| -> Vec<&str> {
        rows.iter()
            .filter(|row| row["formula"] == formula)
            .map(|row| row["reported_lag_last"].as_str())
            .collect()
    };
    assert_eq!(rows.len(), 2 * 6);
    assert_eq!(last_lags("proposed-14112"), ["1", "1"]);
    assert_eq!(last_lags("mine"), ["5", "5"]);
    assert_eq!(lab.rows("o/summary.csv")[0]["reported_lag_last"], "0");
}

#[test]
fn the_lag_of_a_mirror_passes_no_limit_for_a_share_group_without_one() {
    // Share groups report a lag from Kafka 4.2 on.
    let scenario = "
        title = 't'
        duration = '20s'
        brokers = 1
        topic = [{ name = 'a', replicas = [1] }, { name = 'b', replicas = [1] }]
        producer = [{ name = 'p', topic = 'a', rate = '10/s' }]
        mirror = [{ name = 'm', source = 'a', target = 'b' }]
        share-group = [{ name = 'g', topic = 'a', share.auto.offset.reset = 'earliest' }]
        expect = [{ that = 'the lag is small', holds = 'reported_lag_max < 50' }]
    ";
    let lab = Lab::new();
    lab.write("s.toml", scenario);
    for (profile, code) in [("kafka-4.1", 3), ("kafka-4.4", 0)] {
        lab.run_line(&format!(
            "isrlab replay s.toml --profile {profile} --strict --no-files"
        ))
        .code(code);
    }
}
