//! No output replaces a file of the user, and no passing JUnit report outlives a failed command.

use std::process::Stdio;
use std::time::{Duration, Instant};

use crate::common::{Lab, SMALL};

const PYTEST_REPORT: &str =
    "<?xml version=\"1.0\"?>\n<testsuites name=\"pytest tests\"></testsuites>\n";
const SAVE: &str = "check isr --profile pre-4485 --followers 1 --lag 2 --start established --property stays-in-isr --save x.toml";
const SHRINK: &str = "shrink failing.toml --out x.toml";
const EXPORT: &str = "play --export . --module s.toml";

/// Returns a folder with a scenario that passes, and one that fails and is quick to shrink.
fn lab() -> Lab {
    let lab = Lab::new();
    let expectation = "[[expect]]\nthat = 'idle'\nholds = 'records_appended == 0'";
    lab.write("s.toml", SMALL);
    lab.write("failing.toml", format!("{SMALL}{expectation}"));
    lab
}

#[test]
#[ignore = "slow: .ci/run"]
fn only_force_replaces_a_file_that_isrlab_did_not_write() {
    for (command, file, code) in [
        ("replay s.toml --no-files --junit x", "x", 0),
        (
            "check timestamps --max-clock 1 --records 1 --profile kafka-4.0 --junit x",
            "x",
            0,
        ),
        ("trace s.toml --to 100ms --out x", "x", 0),
        ("trace s.toml --to 100ms --format jsonl --out x", "x", 0),
        (SAVE, "x.toml", 1),
        (SHRINK, "x.toml", 0),
        (SHRINK, "x.story.md", 0),
        (EXPORT, "index.html", 0),
        (EXPORT, "worker.js", 0),
        (EXPORT, "isrlab.wasm", 0),
    ] {
        let lab = lab();
        lab.write(file, PYTEST_REPORT);
        let line = format!("isrlab {command}");

        let refused = lab.run_line(&line).code(2).out_is("");
        refused
            .err_has(&format!("{file} exists"))
            .err_has("--force");
        assert_eq!(lab.read(file), PYTEST_REPORT, "{line}");
        assert_eq!(lab.names(".").len(), 3, "{line}");

        lab.run_line(&format!("{line} --force")).code(code);
        assert_ne!(lab.read(file), PYTEST_REPORT, "{line}");

        // The file now belongs to isrlab.
        lab.run_line(&line).code(code);
    }
}

#[test]
fn a_report_replaces_no_scenario_even_if_isrlab_wrote_it() {
    for writer in ["init x.toml", SAVE] {
        let lab = Lab::new();
        lab.run_line(&format!("isrlab {writer}"));
        let scenario = lab.read("x.toml");

        for command in [
            "fuzz --seeds 2 --strict",
            "sweep healthy",
            "reproduce healthy --kafka none",
        ] {
            let got = lab.run_line(&format!("isrlab {command} --junit x.toml"));
            got.code(2).err_has("is not a JUnit report");
            assert_eq!(lab.read("x.toml"), scenario);
        }
    }
}

#[test]
fn an_edited_scenario_belongs_to_the_user() {
    let lab = lab();
    lab.run_line(&format!("isrlab {SAVE}")).code(1);
    let saved = lab.read("x.toml");

    for edited in [format!("# Mine\n{saved}"), format!("{saved}# Mine\n")] {
        lab.write("x.toml", &edited);
        for command in [SAVE, SHRINK] {
            lab.run_line(&format!("isrlab {command}"))
                .code(2)
                .err_has("was edited");
            assert_eq!(lab.read("x.toml"), edited);
        }
    }
}

#[test]
fn an_empty_file_needs_no_force() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    lab.write("j.xml", "");
    lab.run_line("isrlab replay s.toml --no-files --junit j.xml")
        .code(0);
}

#[test]
fn a_new_result_keeps_a_file_that_the_user_added_to_the_folder() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    lab.run_line("isrlab check timestamps --max-clock 1 --out isrlab-out/s");
    let file = "isrlab-out/s/summary.csv";
    lab.write(file, "mine");

    // A refusal must not list the file as a result, or the second run would remove it.
    for _ in 0..2 {
        lab.run_line("isrlab replay s.toml")
            .code(2)
            .err_has("summary.csv exists");
        assert_eq!(lab.read(file), "mine");
    }

    lab.run_line("isrlab replay s.toml --force").code(0);
    assert_ne!(lab.read(file), "mine");
}

#[test]
fn a_killed_command_leaves_no_older_junit_report() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    lab.write("pytest.xml", PYTEST_REPORT);
    lab.run_line("isrlab replay s.toml --no-files --junit own.xml")
        .code(0);

    for (name, options) in [("own", &[][..]), ("pytest", &["--force"])] {
        let report = format!("{name}.xml");
        let mut sweep = lab.command(&["sweep", "s.toml", "--seeds", "100000", "--out", name]);
        sweep.args(["--junit", &report]).args(options);
        let mut child = sweep.stderr(Stdio::null()).spawn().unwrap();

        let deadline = Instant::now() + Duration::from_secs(30);
        while !lab.path(name).exists() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(5));
        }
        child.kill().unwrap();
        child.wait().unwrap();

        assert!(lab.path(name).exists(), "the sweep never started");
        assert!(lab.read(&report).contains("failed or was killed"), "{name}");
    }
}

#[test]
fn no_output_replaces_an_input() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    // Windows lets only an administrator create a link, so use another spelling there.
    let link = if cfg!(unix) { "link.toml" } else { "S.TOML" };
    #[cfg(unix)]
    std::os::unix::fs::symlink("s.toml", lab.path(link)).unwrap();
    for line in [
        "replay s.toml --junit s.toml",
        &format!("replay {link} --junit new/../s.toml"),
        "sweep broker-killed --properties s.toml --junit s.toml",
        "fuzz --invariants s.toml --out .",
        &format!("trace s.toml --out {link}"),
        "check isr --rule s.toml --save s.toml",
        "logs s.toml --out .",
    ] {
        let got = lab.run_line(&format!("isrlab {line} --force"));
        got.code(2).err_has("would replace the input");
        assert_eq!(lab.read("s.toml"), SMALL);
    }
    lab.run_line("isrlab replay --junit s.toml").code(2);
    assert_eq!(lab.read("s.toml"), SMALL);
}

#[test]
fn a_recorded_file_is_an_input() {
    let lab = Lab::new();
    let producer =
        "[[producer]]\nname = 'recorded'\narrivals = { kind = 'recorded', file = 'a.csv' }";
    lab.write("s.toml", format!("{SMALL}\n{producer}"));
    lab.write("a.csv", "time_ms\n1\n");
    let got = lab.run_line("isrlab replay s.toml --junit a.csv --force");
    assert_eq!(lab.read("a.csv"), "time_ms\n1\n");
    got.code(2).err_has("would replace the input");
}

#[test]
fn a_failed_command_replaces_the_earlier_junit_report() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    for (options, code) in [("--set foo=1", 2), ("--unknown", 2), ("--help", 0)] {
        let line = "isrlab replay s.toml --no-files --junit j.xml";
        lab.run_line(line).code(0);
        lab.run_line(&format!("{line} {options}")).code(code);
        assert_eq!(lab.read("j.xml").contains("<error"), code != 0, "{options}");
    }
}

#[test]
fn an_unwritable_folder_is_an_error_in_a_new_junit_report() {
    for command in [
        "replay s.toml",
        "fuzz s.toml --seeds 1",
        "check timestamps --max-clock 1",
    ] {
        let lab = Lab::new();
        lab.write("s.toml", SMALL);
        let path = crate::common::impossible_path();
        lab.run_line(&format!("isrlab {command} --out {path} --junit new.xml"))
            .code(3);
        let junit = lab.read("new.xml");
        assert!(junit.contains("<error") && junit.contains(&path), "{junit}");
    }
}

#[test]
fn a_printed_path_does_not_look_like_an_option() {
    let lab = Lab::new();
    lab.run_line("isrlab init").code(0);
    let line = "isrlab worst mine.toml --set fuzz.kinds=crash --seeds 1 --out=-results";
    let out = lab.run_line(line).out;
    let (_, rest) = out.split_once("isrlab play ").expect(&out);
    let path = rest.lines().next().unwrap();
    lab.run_line(&format!("isrlab validate {path}")).code(0);
}
