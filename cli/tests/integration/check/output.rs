//! `isrlab check`: its results in each format, its exit codes, and its errors.

use isrlab_runner::ExitCode;
use snapbox::{assert_data_eq, file};

use crate::common::Lab;

/// Returns the exit code, stdout and stderr of `isrlab check` with these arguments.
pub(crate) fn run(line: &str) -> (u8, String, String) {
    let got = Lab::new().run_line(&format!("isrlab check {line}"));
    (got.code as u8, got.out, got.err)
}

/// Returns the arguments of the last `isrlab check` that an output suggests.
fn last_command(out: &str) -> &str {
    let (_, rest) = out.rsplit_once("isrlab check ").expect("a command");
    rest.lines().next().unwrap()
}

const SMALL: &str = "replication --replicas 2 --log-size 2 --profile";
const GENERATIONS: &str = "replication --replicas 2 --log-size 2 --profile truncate-to-hw --profile kip-101 --profile kip-279 \
                           --profile kip-320-first-try --profile kip-320";

#[test]
fn monotone_lag_can_be_required_alone() {
    let check = |rest| run(&format!("mirror-lag --allow all --require monotone {rest}")).0;
    assert_eq!(check("--profile proposed-14112 --condition no-fault"), 0);
    assert_eq!(check("--profile proposed-14112 --condition restart"), 1);
}

#[test]
fn a_violated_guarantee_fails_everywhere() {
    let lab = Lab::new();
    let line = "isrlab check replication --profile kip-101 --replicas 2 --log-size 2 --junit junit.xml --out out";
    lab.run_line(line)
        .code(1)
        .out_has("kip-101 violates weak-isr and strong-isr.")
        .out_has("\n\nFailed: 2 properties. Report: out/report.html\n");
    assert!(
        lab.read("junit.xml").contains(r#"failures="2""#),
        "{}",
        lab.read("junit.xml")
    );
    let csv = lab.read("out/results.csv");
    crate::common::is_whole_csv("results.csv", csv.as_bytes());
    assert_eq!(
        (
            csv.lines().count(),
            csv.matches(",guarantee,violated,true,").count()
        ),
        (5, 2),
        "{csv}"
    );
    assert!(
        csv.contains(",no-divergence,guarantee,holds,false,"),
        "{csv}"
    );
    assert!(lab.read("out/report.html").contains("verdict bad"));
}

#[test]
fn the_summary_has_a_command_that_shows_the_counterexample() {
    let (code, out, _) = run(GENERATIONS);
    assert_eq!(code, ExitCode::Violated as u8, "{out}");
    assert_data_eq!(&out, file!["../../golden/check-replication.txt"].raw());
    let command = last_command(&out);
    assert!(
        run(command).1.contains("Counterexample to weak-isr"),
        "{command}"
    );
}

#[test]
fn a_violated_probe_does_not_fail() {
    let (code, out, _) = run("timestamps --profile kafka-4.0 --condition append-time --records 2");
    assert_eq!(code, ExitCode::Held as u8, "{out}");
    assert!(out.contains('✗'), "{out}");
}

#[test]
fn no_result_depends_on_threads_or_the_clock() {
    let timestamps = "timestamps --records 1 --max-clock 1 --profile kafka-4.0";
    let isr = "isr --followers 1 --lag 2 --gap 1 --start established --profile pre-4485 --profile post-4485";
    for check in [
        "replication --replicas 2 --log-size 2 --profile kip-101 --profile kip-320",
        timestamps,
        "mirror-lag --records 1 --profile proposed-14112",
        "share-lag --records 1 --profile kip-1226",
        isr,
    ] {
        // The text is made from the JSON.
        let [one, three] = [1, 3].map(|n| run(&format!("{check} --threads {n} --format json")));
        assert!(one.1.contains("distinct_states"), "{check}: {}", one.2);
        assert_eq!((one.0, one.1), (three.0, three.1), "{check}");
    }
}

#[test]
fn a_counterexample_shows_actions_and_changes_or_whole_states() {
    let (code, out, progress) = run(&format!("{SMALL} kip-101 --property weak-isr"));
    assert_eq!(code, ExitCode::Violated as u8);
    assert_data_eq!(out, file!["../../golden/check-counterexample.txt"].raw());
    assert!(
        progress.contains("2 of 2 searches: ended, 9983 states"),
        "{progress}"
    );
    let full = run(&format!("{SMALL} kip-101 --show full")).1;
    assert!(
        full.contains("quorum: leader epoch = 0   (was -1)\n")
            && full.contains("Counterexample to strong-isr"),
        "{full}"
    );
}

#[test]
fn a_violation_at_any_selected_bound_fails() {
    assert_eq!(
        run(&format!("{SMALL} truncate-to-hw --records 3")).0,
        ExitCode::Violated as u8
    );
    assert_eq!(
        run(&format!("{SMALL} kip-320 --records 3")).0,
        ExitCode::Held as u8
    );
}

#[test]
fn a_limit_makes_it_inconclusive_with_the_count_reached() {
    let (code, out, _) = run(&format!("{SMALL} kip-320 --max-states 1000 --verbose"));
    assert_eq!(code, ExitCode::Inconclusive as u8);
    for part in [
        "A search was stopped (max-states)",
        "\n\nIncomplete",
        "stopped early, after 2,000 states",
    ] {
        assert!(out.contains(part), "{part}\n{out}");
    }
    assert_eq!(
        run(&format!("{SMALL} kip-320 --timeout 0s")).0,
        ExitCode::Inconclusive as u8
    );
    for check in ["timestamps", "mirror-lag", "share-lag", "isr"] {
        let (code, out, progress) = run(&format!("{check} --max-states 10 --quiet"));
        assert_eq!(
            (code, progress.as_str()),
            (ExitCode::Inconclusive as u8, ""),
            "{check}: {out}"
        );
        assert!(
            out.contains("stopped (max-states)") && !out.replace("A ✓ covers", "").contains('✓'),
            "{check}: {out}"
        );
    }
}

#[test]
fn strict_is_inconclusive_about_what_was_not_exercised() {
    // With one replica nothing is ever fetched.
    let alone =
        "replication --profile kip-320 --replicas 1 --log-size 1 --records 1 --max-leader-epoch 0";
    let (code, out, _) = run(alone);
    assert_eq!(code, ExitCode::Held as u8);
    assert!(
        out.contains("? not tested") && out.contains("action \"fetch\"") && !out.contains('✓'),
        "{out}"
    );
    assert_eq!(
        run(&format!("{alone} --strict")).0,
        ExitCode::Inconclusive as u8
    );
    assert_eq!(
        run(&format!("{SMALL} kip-320 --strict")).0,
        ExitCode::Held as u8
    );
    let idle = "timestamps --profile kafka-4.0 --condition append-time --records 1 --max-leader-epoch 0 --max-clock 1";
    assert_eq!(run(idle).0, ExitCode::Held as u8);
    assert_eq!(
        run(&format!("{idle} --strict")).0,
        ExitCode::Inconclusive as u8
    );
}

#[test]
fn numbers_out_of_range_are_named_with_what_is_accepted() {
    for (line, error) in [
        (
            "replication --replicas 9",
            "error: --replicas 9 is out of range; accepted are 1 to 8",
        ),
        (
            "timestamps --max-clock 0",
            "--max-clock 0 is out of range; accepted are 1 to 4",
        ),
        (
            "timestamps --max-clock 1000",
            "--max-clock 1000 is out of range",
        ),
        (
            "share-lag --records 0",
            "--records 0 is out of range; accepted are 1 to 1000",
        ),
        (
            "isr --lag 0",
            "--lag 0 is out of range; accepted are 1 to 50",
        ),
        (
            "isr --lag 99999",
            "--lag 99999 is out of range; accepted are 1 to 50",
        ),
        ("mirror-lag --property never", "accepted are monotone"),
    ] {
        let (code, out, progress) = run(line);
        assert_eq!(
            (code, out.as_str()),
            (ExitCode::BadInput as u8, ""),
            "{line}"
        );
        assert!(progress.contains(error), "{line}: {progress}");
    }
}

#[test]
fn every_check_prints_the_same_json() {
    let mut keys = Vec::new();
    for check in [
        "replication --replicas 2 --profile kip-101",
        "timestamps --records 1 --profile kafka-4.0",
        "mirror-lag --records 1 --profile proposed-14112 --condition no-fault",
        "share-lag --records 1 --profile kip-1226 --condition no-fault",
        "isr --followers 1 --lag 2 --gap 1 --start established --profile pre-4485",
    ] {
        let (code, out, _) = run(&format!("{check} --format json"));
        let value: serde_json::Value = serde_json::from_str(&out).expect("JSON");
        assert_eq!(value["exit_code"], code);
        assert_eq!(value["check"], check.split(' ').next().expect("a name"));
        let of = |value: &serde_json::Value| -> Vec<String> {
            value
                .as_object()
                .expect("an object")
                .keys()
                .cloned()
                .collect()
        };
        let (matrix, report) = (&value["matrix"][0], &value["reports"][0]);
        keys.push([&value, matrix, report, &report["properties"][0]].map(of));
    }
    assert!(keys.iter().all(|found| *found == keys[0]), "{keys:#?}");
}

#[test]
fn json_has_the_results_and_the_reports() {
    let (_, out, _) = run(&format!("{SMALL} kip-101 --format json"));
    let value: serde_json::Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!(value["matrix"][0]["profile"], "kip-101");
    assert_eq!(value["matrix"][0]["verdict"], "violated");
    assert_eq!(value["matrix"][0]["counterexample_states"], 12);
    assert_eq!(value["matrix"][0]["comparison"], "as expected");
    assert_eq!(value["matrix"][3]["property"], "committed-is-forever");
    assert_eq!(value["reports"][0]["distinct_states"], 9045);
    assert_eq!(value["reports"][0]["stopped"], serde_json::Value::Null);
    assert_eq!(
        value["reports"][0]["properties"][0]["counterexample"]["steps"][11]["number"],
        11
    );
    assert!(
        value["reports"][0]["actions"][5]["taken"]
            .as_u64()
            .is_some_and(|taken| taken > 0)
    );
}

#[test]
fn junit_has_a_case_for_each_result_and_fails_where_the_check_does() {
    let folder = tempfile::tempdir().expect("a folder");
    let junit = folder.path().join("junit.xml");
    let write = |line: &str| {
        let (code, ..) = run(&format!("{line} --junit '{}'", junit.display()));
        (code, std::fs::read_to_string(&junit).expect("written"))
    };
    let (code, xml) = write(&format!("{SMALL} kip-320"));
    assert_eq!(code, ExitCode::Held as u8);
    assert!(
        xml.contains(r#"<testsuite name="kip-320" tests="4" skipped="0" errors="0" failures="0" time="0.000">"#),
        "{xml}"
    );
    assert_eq!(xml.matches("<testcase ").count(), 4);
    let (code, xml) = write(&format!("{SMALL} truncate-to-hw --records 3"));
    assert_eq!(code, ExitCode::Violated as u8);
    assert!(
        xml.contains(r#"<failure message="the property weak-isr is violated: every member"#),
        "{xml}"
    );
    let (code, xml) = write(&format!("{SMALL} kip-320 --max-states 10"));
    assert_eq!(code, ExitCode::Inconclusive as u8);
    assert_eq!(xml.matches("<error ").count(), 1);
    for check in [
        "timestamps --records 1 --profile kafka-4.0",
        "mirror-lag --records 1 --profile proposed-14112",
        "isr --profile post-4485 --followers 1 --lag 2",
    ] {
        let (_, xml) = write(check);
        assert!(
            xml.contains("<testcase ") && xml.contains("isrlab check"),
            "{xml}"
        );
    }
}

#[test]
fn every_counterexample_is_written_in_each_format() {
    let folder = tempfile::tempdir().expect("a folder");
    let files = |line: &str| {
        let traces = folder.path().join("new/traces");
        run(&format!("{line} --out '{}'", traces.display()));
        let files = std::fs::read_dir(&traces).expect("created");
        let mut names: Vec<_> = files
            .map(|entry| {
                entry
                    .expect("readable")
                    .file_name()
                    .into_string()
                    .expect("UTF-8")
            })
            .collect();
        names.retain(|name| name.contains('-'));
        names.sort();
        std::fs::remove_dir_all(traces).expect("removed");
        names
    };
    let expected = ["strong-isr", "weak-isr"]
        .map(|claim| ["json", "txt"].map(|ending| format!("kip-101-{claim}.{ending}")));
    assert_eq!(files(&format!("{SMALL} kip-101")), expected.concat());
    let one = "mirror-lag --records 2 --profile proposed-14112 --condition source-recreated --property never-negative";
    let expected = ["json", "txt"]
        .map(|ending| format!("proposed-14112-source-recreated-never-negative.{ending}"));
    assert_eq!(files(one), expected);
}

#[test]
fn a_file_that_cannot_be_written_is_inconclusive_and_named() {
    for option in ["junit", "save", "out"] {
        let line = "isr --profile pre-4485 --followers 1 --lag 2 --gap 1 --allow all";
        let path = crate::common::impossible_path();
        let (code, _, error) = run(&format!("{line} --{option} {path}"));
        assert_eq!(code, ExitCode::Inconclusive as u8, "{error}");
        assert!(error.contains(&path), "{error}");
        assert!(!error.contains("CSV"), "{error}");
    }
}

#[test]
fn progress_goes_to_files_as_lines_and_not_to_the_quiet() {
    let line = "mirror-lag --records 2 --condition no-fault --profile proposed-14112 --profile last-polled";
    let (_, _, progress) = run(line);
    assert!(progress.contains("2 of 2 searches: ended, "), "{progress}");
    assert_eq!(progress.matches("ended").count(), 1, "{progress}");
    assert_eq!(run(&format!("{line} --quiet")).2, "");
}

#[test]
fn the_command_line_refuses_unknown_names_and_values() {
    for (wrong, accepted) in [
        ("replication --profile kip-1", "kip-320-first-try"),
        ("share-lag --condition none", "fail-over"),
        ("timestamps --threads 0", "1..=256"),
        ("timestamps --timeout 5", "unit"),
        ("timestamps --max-clock x", "invalid digit"),
        ("mirror-lag --condition restart+", "such as restart+gaps"),
        ("mirror-lag --condition gaps+gaps", "different faults"),
        (
            "mirror-lag --rule end_offset-start_offset",
            "end_offset, lro",
        ),
        ("nothing", "mirror-lag|share-lag"),
    ] {
        let (code, _, error) = run(wrong);
        assert!(
            code == ExitCode::BadInput as u8 && error.contains(accepted),
            "{error}"
        );
    }
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: .ci/run"]
fn a_search_that_runs_out_of_memory_does_not_stop_the_others() {
    for threads in [1, 2] {
        let (code, out, _) = run(&format!(
            "mirror-lag --profile end-offsets-expiring --profile flushed --condition source-recreated \
             --allow all --max-memory 55MB --threads {threads} --format json"
        ));
        assert_eq!(code, ExitCode::Inconclusive as u8);
        let value: serde_json::Value = serde_json::from_str(&out).expect("JSON");
        assert_eq!(value["reports"][0]["stopped"], "memory");
        assert!(value["reports"][1]["stopped"].is_null());
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_search_ends_before_it_exceeds_a_ulimit() {
    for limit in ["-v 500000", "-d 120000"] {
        let check = "check replication --profile kip-320 --replicas 5 --threads 64";
        let output = std::process::Command::new("sh")
            .args(["-c", &format!("ulimit {limit} && exec \"$0\" {check}")])
            .arg(env!("CARGO_BIN_EXE_isrlab"))
            .output()
            .expect("it starts");
        assert_eq!(output.status.code(), Some(3), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stdout).contains("stopped (memory)"));
    }
}

#[test]
fn a_counterexample_reads_as_a_story() {
    let (code, text, _) = run("share-lag --profile bug-19859 --condition deletion --show steps");
    assert_eq!(code, 0, "{text}");
    assert!(
        text.contains("The records below offset 2 are deleted"),
        "{text}"
    );
    let (code, text, _) = run(
        "mirror-lag --records 2 --profile proposed-14112 --condition source-recreated --show ends",
    );
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("The lag is -1"), "{text}");
}

#[test]
fn a_counterexample_of_a_lag_is_shown_but_cannot_be_saved() {
    let line = "mirror-lag --profile proposed-14112 --condition restart --property";
    let (code, text, _) = run(&format!("{line} reaches-zero"));
    assert_eq!(code, 1, "{text}");
    assert!(
        text.contains("The lag is 1, but the backlog is 0."),
        "{text}"
    );
    assert!(!text.contains("The lag rose"), "{text}");

    let (code, text, error) = run(&format!("{line} reaches-zero --save run.toml"));
    assert_eq!((code, text.as_str()), (2, ""));
    assert!(
        error.contains("--save: the simulator cannot replay this model"),
        "{error}"
    );
    let error = run("isr --profile post-4485 --followers 1 --property g1 --save run.toml").2;
    assert!(
        error.contains("--save: there is no counterexample"),
        "{error}"
    );
}

#[test]
fn a_release_selects_the_profile_of_each_model() {
    for (model, release, profile) in [
        ("cluster", "kafka-3.9.1-zk", "kafka-3.9-zk"),
        ("isr", "kafka-3.9.1", "kafka-3.9"),
        (
            "isr --rule hybrid --set replica.lag.time.max.ms=10s",
            "kafka-0.10.1.1+hybrid",
            "kafka-0.10.1+hybrid",
        ),
        ("replication", "kafka-1.1.1", "kip-101"),
        ("timestamps", "kafka-3.9.1", "kafka-3.6"),
        ("share-lag", "kafka-4.3.1", "kafka-4.2"),
    ] {
        let (_, out, notes) = run(&format!(
            "{model} --profile {release} --max-states 10 --format json"
        ));
        assert!(
            notes.contains(&format!("selects the profile {profile},")),
            "{notes}"
        );
        let results: serde_json::Value = serde_json::from_str(&out).unwrap();
        assert_eq!(results["matrix"][0]["profile"], profile);
    }
    let (code, _, error) = run("share-lag --profile kafka-3.9.1");
    assert!(
        code == 2 && error.contains("no profile of this model"),
        "{error}"
    );
}

#[test]
fn a_ticket_selects_its_model() {
    for (ticket, model) in [
        ("kafka-4485", "isr"),
        ("kafka-14112", "mirror-lag"),
        ("KAFKA-14112", "mirror-lag"),
        ("kip-1226", "share-lag"),
        ("kafka-3026", "timestamps"),
    ] {
        let (_, out, _) = run(&format!("{ticket} --max-states 10"));
        assert!(out.starts_with(&format!("check {model}:")), "{out}");
    }
}

#[test]
fn a_huge_number_of_records_is_incomplete() {
    for model in ["mirror-lag", "share-lag"] {
        let (code, out, _) = run(&format!(
            "{model} --records 1000 --max-states 300 --allow all"
        ));
        assert_eq!(code, ExitCode::Inconclusive as u8, "{out}");
        assert!(!out.contains('✓') && !out.contains("Use "), "{out}");
    }
}

#[test]
fn an_own_formula_must_keep_the_guarantees_of_the_recommended_one() {
    for (model, wrong, correction) in [
        ("mirror-lag --records 2", "end_offset-lro", "-1"),
        (
            "share-lag --records 1",
            "end_offset-start_offset",
            "-delivery_complete_count",
        ),
    ] {
        let (code, out, _) = run(&format!("{model} --rule {wrong}{correction}"));
        assert!(
            code == 0 && out.contains("custom has only the violations that we found"),
            "{out}"
        );

        let (code, out, _) = run(&format!("{model} --rule {wrong}"));
        assert!(
            code == 1 && out.contains("custom violates reaches-zero"),
            "{out}"
        );
        let command = last_command(&out);
        let (_, story, _) = run(command);
        assert!(story.contains("-lag custom, "), "{command}: {story}");
    }
}

#[test]
fn a_secondary_property_is_shown_on_request() {
    for (options, has_row) in [
        ("--max-states 100", false),
        ("--max-states 100 --verbose", true),
        ("--max-states 100 --require lro-never-back", true),
        // This selection violates it.
        (
            "--profile flushed --condition source-recreated --records 2",
            true,
        ),
    ] {
        let (_, out, _) = run(&format!("mirror-lag {options}"));
        assert_eq!(out.contains("\nlro-never-back:"), has_row, "{out}");
    }
}

#[test]
fn a_fault_does_not_excuse_a_formula_that_is_always_wrong() {
    let (code, out, _) = run("mirror-lag --rule end_offset-lro+1000 --condition gaps");
    assert_eq!(code, 1, "{out}");
}

#[test]
fn a_folder_has_depths_and_only_the_counterexamples_of_named_probes() {
    let lab = Lab::new();
    let check = "isrlab check share-lag --profile end-minus-start --condition no-fault --out out";
    let has_files_of = |property| lab.names("out").iter().any(|name| name.contains(property));

    let got = lab
        .run_line(&format!("{check} --format json"))
        .code(1)
        .json();
    let rows = lab.rows("out/results.csv");
    assert_eq!(
        got["reports"][0]["depth"],
        rows[0]["depth"].parse::<u32>().unwrap()
    );
    let mut probes = rows.iter().filter(|row| row["kind"] == "probe");
    let probe = probes.find(|row| row["verdict"] == "violated").unwrap();
    let probe = probe["property"].as_str();
    assert!(has_files_of("exact") && !has_files_of(probe));

    lab.run_line(&format!("{check} --property {probe}")).code(1);
    assert!(has_files_of(probe));
    lab.run_line(&format!("{check} --show ends")).code(1);
    assert!(has_files_of(probe));
}

#[test]
fn a_search_that_stops_early_has_a_depth() {
    let line = "isrlab check isr --profile pre-4485 --max-states 300 --format json";
    let got = Lab::new().run_line(line).json();
    let reports = got["reports"].as_array().unwrap();
    assert!(
        reports
            .iter()
            .any(|report| report["stopped"] == "max-states" && report["depth"].is_u64())
    );
}
