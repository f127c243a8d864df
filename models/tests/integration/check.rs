//! `isrlab check`: its answers in each format, its exit codes, and its errors.

use crate::command::{parse, run};
use isrlab_models::check::exit;

const SMALL: &str = "replication --replicas 2 --variant";
const GENERATIONS: &str = "replication --replicas 2 --variant truncate-to-hw --variant kip-101 --variant kip-279 \
                           --variant kip-320-first-try --variant kip-320";

#[test]
fn the_table_of_two_replicas() {
    let (code, out, _) = run(GENERATIONS);
    let table = "\
2 replicas, log size 2, 2 records, leader epochs 0 to 2
                        truncate-to-hw  kip-101        kip-279  kip-320-first-try  kip-320
  weak-isr              violated (8)    violated (11)  holds    holds              holds
  strong-isr            violated (9)    violated (11)  holds    holds              holds
  no-divergence         violated (14)   holds          holds    holds              holds
  committed-is-forever  violated (11)   holds          holds    holds              holds
  states                10131           9045           9027     8429               5973
  depth                 20              18             18       18                 18
  violated (N): the shortest counterexample has N steps
";
    assert!(out.starts_with(table), "{out}");
    assert!(out.ends_with("\nAll 20 results are as expected, including the expected violations.\n"), "{out}");
    assert_eq!(code, exit::OK);
}

#[test]
fn no_answer_depends_on_threads_or_the_clock() {
    let timestamps = "timestamps --max-records 2";
    let isr = "isr --followers 1 --lag 2 --gap 1 --start established";
    for check in [GENERATIONS, timestamps, "mirror-lag --offsets 1", "share-lag --records 1", isr] {
        for format in ["text", "json"] {
            let [one, three] = [1, 3].map(|n| run(&format!("{check} --threads {n} --format {format}")));
            assert_eq!((one.0, one.1), (three.0, three.1), "{check}");
        }
    }
    let [one, two] = [1, 2].map(|n| run(&format!("{timestamps} --engine stateright --threads {n}")).1);
    assert_eq!(one, two);
}

#[test]
fn one_variant_shows_the_steps_of_its_counterexamples() {
    let (code, out, progress) = run(&format!("{SMALL} kip-101"));
    assert_eq!(code, exit::OK, "an old generation that is refuted as expected is no failure");
    assert!(out.contains("   1. the controller elects replica"), "{out}");
    assert!(out.contains("weak-isr VIOLATED"), "{out}");
    assert!(progress.contains("kip-101 (1 of 2): done, 9045 states"), "{progress}");
}

#[test]
fn a_violation_without_an_expectation_fails() {
    let (code, out, _) = run(&format!("{SMALL} kip-101 --log-size 1"));
    assert!(out.contains("without an expected result for these limits"), "{out}");
    assert_eq!(code, if out.contains("violated (") { exit::VIOLATED } else { exit::OK });
    assert_eq!(run(&format!("{SMALL} truncate-to-hw --log-size 3")).0, exit::VIOLATED);
    assert_eq!(run(&format!("{SMALL} kip-320 --log-size 3")).0, exit::OK);
}

#[test]
fn a_limit_makes_it_inconclusive_with_the_count_reached() {
    for engine in ["fast", "stateright"] {
        let (code, out, _) = run(&format!("{SMALL} kip-320 --max-states 1000 --engine {engine}"));
        assert_eq!(code, exit::INCONCLUSIVE);
        for part in ["inconclusive", "≥ 1000", "1000 distinct states", "stopped by the limit on states"] {
            assert!(out.contains(part), "{part}\n{out}");
        }
    }
    assert_eq!(run(&format!("{SMALL} kip-320 --timeout 0s")).0, exit::INCONCLUSIVE);
    for check in ["timestamps", "mirror-lag", "share-lag", "isr"] {
        let (code, out, progress) = run(&format!("{check} --max-states 10 --quiet"));
        assert_eq!((code, progress.as_str()), (exit::INCONCLUSIVE, ""), "{check}: {out}");
        assert!(out.contains("stopped by the limit on states"), "{check}: {out}");
    }
}

#[test]
fn strict_is_inconclusive_about_what_was_not_exercised() {
    // With one replica nothing is ever fetched.
    let alone =
        "replication --variant kip-320 --replicas 1 --log-size 1 --max-records 1 --max-leader-epoch 0";
    let (code, out, _) = run(alone);
    assert_eq!(code, exit::OK);
    let what = "Never tested: replication kip-320, 1 replicas, log size 1, 1 records, leader epochs 0 to 0: \
                action \"fetch\" never happened";
    assert!(out.contains(what), "{out}");
    assert_eq!(run(&format!("{alone} --strict")).0, exit::INCONCLUSIVE);
    assert_eq!(run(&format!("{GENERATIONS} --strict")).0, exit::OK);
    let idle = "timestamps --variant append-2024 --max-records 1 --max-epoch 0 --max-clock 1";
    assert_eq!(run(idle).0, exit::OK);
    assert_eq!(run(&format!("{idle} --strict")).0, exit::INCONCLUSIVE);
}

#[test]
fn numbers_out_of_range_are_named_with_what_is_accepted() {
    for (line, error) in [
        ("replication --replicas 9", "error: --replicas 9 is out of range; accepted are 1 to 8"),
        ("replication --variant kip-497 --replicas 5", "--replicas 5 is out of range; accepted are 1 to 4"),
        ("timestamps --max-clock 0", "--max-clock 0 is out of range; accepted are 1 to 4"),
        ("timestamps --max-clock 1000", "--max-clock 255 is out of range"),
        ("mirror-lag --offsets 9", "--offsets 9 is out of range; accepted are 1 to 4"),
        ("share-lag --records 0", "--records 0 is out of range; accepted are 1 to 3"),
        ("kip-966 --brokers 5", "--brokers 5 is out of range; accepted are 1 to 4"),
        (
            "kip-966 --replicas 3 --min-isr 4",
            "--min-isr 4 is out of range; accepted are 1 to 3, the value of --isr",
        ),
        ("kip-966 --fencings 9 --wipes 9", "lower --stops, --wipes, --fencings"),
        ("isr --lag 0", "--lag 0 is out of range; accepted are 1 to 50"),
        ("isr --grid --lag 3", "leave out --lag"),
        ("mirror-lag --claim never", "accepted are never-negative"),
    ] {
        let (code, out, progress) = run(line);
        assert_eq!((code, out.as_str()), (exit::USAGE, ""), "{line}");
        assert!(progress.contains(error), "{line}: {progress}");
    }
}

#[test]
fn models_that_do_not_go_as_far_are_left_out_only_if_they_were_not_asked_for() {
    let (code, out, note) = run("replication --replicas 5 --log-size 1 --max-records 0 --max-leader-epoch 0");
    assert_eq!(code, exit::OK, "{note}");
    assert!(note.contains("note: kip-497 is left out: --replicas 5 is out of range"), "{note}");
    assert!(out.contains("Searched 10 state spaces") && !out.contains("kip-497"), "{out}");
}

#[test]
fn every_check_prints_the_same_json() {
    let mut keys = Vec::new();
    for check in [
        "replication --replicas 2 --variant kip-101",
        "timestamps --max-records 1 --variant create-2024",
        "mirror-lag --offsets 1 --rule jira --condition plain",
        "share-lag --records 1 --variant kip-1226 --condition plain",
        "isr --followers 1 --lag 2 --gap 1 --start established --rule pre-4485 --question removal",
        "kip-966 --variant kafka-3.5 --stops 1 --fencings 0",
    ] {
        let (code, out, _) = run(&format!("{check} --format json"));
        let value: serde_json::Value = serde_json::from_str(&out).expect("JSON");
        assert_eq!(value["exit_code"], code);
        assert_eq!(value["check"], check.split(' ').next().expect("a name"));
        let of = |value: &serde_json::Value| -> Vec<String> {
            value.as_object().expect("an object").keys().cloned().collect()
        };
        let (matrix, report) = (&value["matrix"][0], &value["reports"][0]);
        keys.push([&value, matrix, report, &report["claims"][0]].map(of));
    }
    assert!(keys.iter().all(|found| *found == keys[0]), "{keys:#?}");
}

#[test]
fn json_has_the_answers_and_the_reports() {
    let (_, out, _) = run(&format!("{SMALL} kip-101 --format json"));
    let value: serde_json::Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!(value["matrix"][0]["variant"], "kip-101");
    assert_eq!(value["matrix"][0]["verdict"], "violated");
    assert_eq!(value["matrix"][0]["counterexample_states"], 12);
    assert_eq!(value["matrix"][0]["comparison"], "as expected");
    assert_eq!(value["matrix"][3]["claim"], "committed-is-forever");
    assert_eq!(value["reports"][0]["distinct_states"], 9045);
    assert_eq!(value["reports"][0]["stopped"], serde_json::Value::Null);
    assert_eq!(value["reports"][0]["claims"][0]["counterexample"]["steps"][11]["number"], 11);
    assert!(value["reports"][0]["actions"][5]["taken"].as_u64().is_some_and(|taken| taken > 0));
}

#[test]
fn junit_has_a_case_for_each_answer_and_fails_where_the_check_does() {
    let folder = tempfile::tempdir().expect("a folder");
    let junit = folder.path().join("junit.xml");
    let write = |line: &str| {
        let (code, ..) = run(&format!("{line} --junit {}", junit.display()));
        (code, std::fs::read_to_string(&junit).expect("written"))
    };
    let (code, xml) = write(&format!("{SMALL} kip-101"));
    assert_eq!(code, exit::OK);
    assert!(
        xml.contains(r#"<testsuite name="kip-101" tests="4" skipped="0" errors="0" failures="0">"#),
        "{xml}"
    );
    assert_eq!(xml.matches("<testcase ").count(), 4);
    let (code, xml) = write(&format!("{SMALL} truncate-to-hw --log-size 3"));
    assert_eq!(code, exit::VIOLATED);
    assert!(xml.contains(r#"<failure message="violated: for any replica"#), "{xml}");
    let (code, xml) = write(&format!("{SMALL} kip-320 --max-states 10"));
    assert_eq!(code, exit::INCONCLUSIVE);
    assert_eq!(xml.matches("<skipped ").count(), 4);
    for check in ["timestamps --max-records 1", "mirror-lag --offsets 1", "share-lag --records 1"] {
        let (_, xml) = write(check);
        assert!(xml.contains("<testcase ") && xml.contains("isrlab check"), "{xml}");
    }
}

#[test]
fn every_counterexample_is_written_in_each_format() {
    let folder = tempfile::tempdir().expect("a folder");
    let files = |line: &str| {
        let traces = folder.path().join("new/traces");
        run(&format!("{line} --traces {}", traces.display()));
        let files = std::fs::read_dir(&traces).expect("created");
        let mut names: Vec<_> =
            files.map(|entry| entry.expect("readable").file_name().into_string().expect("UTF-8")).collect();
        names.sort();
        std::fs::remove_dir_all(traces).expect("removed");
        names
    };
    let expected = ["strong-isr", "weak-isr"]
        .map(|claim| ["itf.json", "json", "toml", "txt"].map(|ending| format!("kip-101-{claim}.{ending}")));
    assert_eq!(files(&format!("{SMALL} kip-101")), expected.concat());
    let one = "mirror-lag --offsets 2 --rule jira --condition source-recreated --claim never-negative";
    let expected = ["itf.json", "json", "toml", "txt"]
        .map(|ending| format!("jira-source-recreated-never-negative.{ending}"));
    assert_eq!(files(one), expected);
}

#[test]
fn a_file_that_cannot_be_written_is_inconclusive_and_named() {
    for (option, what) in [("junit", "the JUnit report"), ("save", "the scenario"), ("traces", "the folder")]
    {
        let line = "mirror-lag --offsets 1 --rule jira --condition source-recreated";
        let (code, _, error) = run(&format!("{line} --{option} /proc/nowhere/file"));
        assert_eq!(code, exit::INCONCLUSIVE, "{error}");
        assert!(error.contains(what) && error.contains("/proc/nowhere/file"), "{error}");
        assert!(!error.contains("CSV"), "{error}");
    }
}

#[test]
fn progress_goes_to_files_as_lines_and_not_to_the_quiet() {
    let line = "mirror-lag --offsets 2 --condition plain --rule jira --rule last-polled";
    let (_, _, progress) = run(line);
    assert!(progress.contains("jira, plain (1 of 2): done, 672 states"), "{progress}");
    assert_eq!(progress.lines().count(), 2, "{progress}");
    assert_eq!(run(&format!("{line} --quiet")).2, "");
    let mut args = parse(line).expect("parses");
    args.common.terminal = true;
    let mut progress = Vec::new();
    isrlab_models::check::run(&args, None, &mut Vec::new(), &mut progress);
    assert!(progress.starts_with(b"\r") && progress.ends_with("\u{1b}[K\n".as_bytes()));
}

#[test]
fn the_command_line_refuses_unknown_names_and_values() {
    for (wrong, accepted) in [
        ("replication --variant kip-1", "kip-320-first-try"),
        ("share-lag --condition none", "fail-over"),
        ("isr --question why", "invariants"),
        ("timestamps --threads 0", "1..=256"),
        ("timestamps --timeout 5", "such as 90s"),
        ("timestamps --engine quick", "stateright"),
        ("timestamps --max-clock x", "invalid digit"),
        ("nothing", "unrecognized subcommand"),
    ] {
        let error = parse(wrong).expect_err(wrong).to_string();
        assert!(error.contains(accepted), "{error}");
    }
}

#[test]
fn a_resumed_check_gives_the_same_bytes() {
    // Whole states, and fingerprints. The memory limits end both in the middle of a round.
    let checks = [
        ("replication --variant kip-101 --max-leader-epoch 1", ["400kB", "800kB"]),
        ("kip-966 --variant kafka-3.5", ["3MB", "4500kB"]),
    ];
    for (check, [small, larger]) in checks {
        let folder = tempfile::tempdir().unwrap();
        let check = format!("{check} --format json");
        let resume = |options: &str| run(&format!("{check} --resume {} {options}", folder.path().display()));
        let stops = [
            "--max-memory 1",
            "--max-states 7",
            &format!("--max-memory {small} --threads 3"),
            "--timeout 0s",
            &format!("--max-memory {larger} --threads 1"),
            "--max-states 100 --symmetry",
        ];
        for stop in stops {
            let (_, _, progress) = resume(stop);
            assert!(progress.contains("stopped by"), "{check} {stop}: {progress}");
        }
        let whole = run(&check);
        assert!(whole.1.contains("violated"));
        // The second run finds a finished search.
        for _ in 0..2 {
            let (code, out, progress) = resume("--threads 2");
            assert!(progress.contains("states came from the saved search"), "{progress}");
            assert_eq!((code, &out), (whole.0, &whole.1), "{check}");
        }
    }
}

#[test]
fn resume_is_refused_where_it_cannot_work() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for (check, message) in [
        ("isr", "`check isr` cannot be resumed"),
        ("kip-966 --engine stateright", "accepted is --engine fast"),
        ("kip-966", "accepted is a folder"),
    ] {
        let (code, _, progress) = run(&format!("{check} --resume {}", file.path().display()));
        assert!(code == exit::USAGE && progress.contains(message), "{progress}");
    }
}
