//! Where a replay writes.

use crate::cases::{lab, run_in};
use crate::common::*;

#[test]
fn results_of_another_scenario_are_replaced_by_force() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.write("earlier.toml", SMALL.replace("small", "earlier"));
    lab.run(&["replay", "earlier.toml", "--out", "out"]).code(0);
    lab.write("out/notes.txt", "mine");
    let refused = lab.run(&["replay", "small.toml", "--out", "out"]).code(2);
    refused
        .err_has("replay earlier.toml")
        .err_has("no result was replaced")
        .err_has("--force");
    assert!(lab.read("out/summary.csv").contains("earlier"));
    lab.run(&["replay", "small.toml", "--out", "out", "--force"])
        .code(0);
    assert_eq!(lab.read("out/notes.txt"), "mine");
    assert!(
        lab.read("out/summary.csv").contains("small")
            && !lab.read("out/summary.csv").contains("earlier")
    );
}

#[test]
fn a_folder_in_folders_that_are_not_there_is_made() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run(&["replay", "small.toml", "--out", "a/b/../c d/é"])
        .code(0);
    assert!(lab.path("a/c d/é/manifest.json").exists());
}

#[test]
fn the_default_folder_is_named_like_the_scenario_and_stays_below() {
    let lab = Lab::new();
    lab.write("..toml", SMALL);
    lab.write("my scenario: 1.toml", SMALL);
    lab.run(&["replay", "my scenario: 1.toml"]).code(0);
    assert_eq!(lab.names("isrlab-out"), ["my_scenario__1"]);
    lab.write("...toml", SMALL);
    let before = lab.names(".");
    lab.run(&["replay", "...toml"]).code(0);
    assert_eq!(lab.names("."), before, "files beside the folder");
    lab.run(&["replay", "..toml"]).code(0);
    assert_eq!(lab.names("."), before, "files beside the folder");
}

#[test]
fn an_empty_name_is_no_folder() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run(&["replay", "small.toml", "--out", ""])
        .code(2)
        .out_is("")
        .err_has("--out");
    assert_eq!(lab.names("."), ["small.toml"]);
}

#[test]
fn a_bad_manifest_does_not_lead_elsewhere() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run(&["replay", "small.toml", "--out", "out"]).code(0);
    lab.write("precious", "x");
    let mut manifest: serde_json::Value =
        serde_json::from_str(&lab.read("out/manifest.json")).unwrap();
    let files = manifest["files"].as_array_mut().unwrap();
    files.push("../precious".into());
    lab.write("out/manifest.json", manifest.to_string());
    lab.run(&["replay", "small.toml", "--out", "out"]).code(0);
    assert_eq!(lab.read("precious"), "x");
}

#[test]
#[cfg(unix)]
fn links_are_followed_to_folders_and_replaced_as_files() {
    use std::os::unix::fs::symlink;
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    std::fs::create_dir(lab.path("real")).unwrap();
    symlink("real", lab.path("link")).unwrap();
    lab.run(&["replay", "small.toml", "--out", "link"]).code(0);
    assert!(lab.path("real/summary.csv").exists());
    // A file of ours that was replaced by a link: the link goes, not what it leads to.
    lab.write("precious", "x");
    std::fs::remove_file(lab.path("real/summary.csv")).unwrap();
    symlink("../precious", lab.path("real/summary.csv")).unwrap();
    lab.run(&["replay", "small.toml", "--out", "link"]).code(0);
    assert_eq!(lab.read("precious"), "x");
    symlink("nowhere", lab.path("dangling")).unwrap();
    let got = lab.run(&["replay", "small.toml", "--out", "dangling"]);
    assert!(got.code == 2 || got.code == 3, "{}", got.shown());
}

#[test]
fn overlapping_faults_do_not_make_a_figure_large() {
    let lab = Lab::new();
    let fault = |number: usize| {
        let at = number * 3;
        format!(
            "[[fault]]\nname = \"f{number}\"\nkind = \"pause\"\nbroker = 2\nat = \"{at}ms\"\nfor = \"50ms\"\n"
        )
    };
    let faults: String = (0..900).map(fault).collect();
    lab.write("small.toml", format!("{SMALL}{faults}"));
    lab.run(&["replay", "small.toml", "--out", "out"]).code(0);

    // It has about 45 kB. A shape for each fault would more than double that.
    let size = lab.bytes("out/timeline.svg").len();
    assert!(size < 75_000, "{size}");
}

#[test]
fn what_is_refused_leaves_an_earlier_folder_alone() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run(&["replay", "small.toml", "--out", "out"]).code(0);
    let before = lab.bytes("out/summary.csv");
    lab.run(&[
        "replay",
        "small.toml",
        "--out",
        "out",
        "--set",
        "duration=0s",
    ])
    .code(2);
    lab.run(&[
        "replay",
        "small.toml",
        "--out",
        "out",
        "--profile",
        "kafka-9",
    ])
    .code(2);
    assert_eq!(lab.bytes("out/summary.csv"), before);
}

#[test]
#[cfg(unix)]
fn a_pipe_in_a_folder_does_not_hang() {
    let lab = Lab::new();
    std::fs::create_dir(lab.path("out")).unwrap();
    assert!(
        std::process::Command::new("mkfifo")
            .arg(lab.path("out/manifest.json"))
            .status()
            .unwrap()
            .success()
    );
    for args in [
        &["replay", "healthy", "--out", "out"][..],
        &["check", "timestamps", "--out", "out"],
    ] {
        lab.run(args)
            .code(2)
            .err_has("out/manifest.json: is not a regular file");
    }
}

#[test]
fn a_junit_report_that_cannot_be_written_says_so_and_nothing_of_tables() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    let got = lab
        .run(&[
            "replay",
            "small.toml",
            "--no-files",
            "--junit",
            "no/such/folder.xml",
        ])
        .code(3);
    let got = got
        .err_has("failed to write no/such/folder.xml: ")
        .out_has("small");
    assert!(
        !got.err.contains("CSV") && !got.err.contains("--out"),
        "{}",
        got.shown()
    );
}

#[test]
fn a_check_replaces_other_results_by_force() {
    let lab = lab();
    run_in(&lab, "replay gate.toml --duration 1s --out o");
    let check = "isrlab check timestamps --max-clock 1 --out o";
    lab.run_line(check).code(2).err_has("--force");
    lab.run_line(&format!("{check} --force"));
    assert_eq!(lab.json("o/manifest.json")["kind"], "check");
}

#[test]
fn a_command_that_ends_with_an_error_sets_the_earlier_report_aside() {
    let lab = Lab::new();
    let replay = "isrlab replay kafka-1097 --out o";
    lab.run_line(replay).code(0);
    let report = lab.read("o/report.html");

    // A second error must not replace the earlier report with the notice.
    for mistake in ["--no-such-option", "--set no.such.key=1"] {
        lab.run_line(&format!("{replay} {mistake}")).code(2);
        assert!(!lab.read("o/report.html").contains("Passed"));
        assert_eq!(lab.read("o/earlier-report.html"), report);
    }
    lab.run_line("isrlab replay o --no-files").code(0);

    lab.run_line(replay).code(0);
    assert!(!lab.path("o/earlier-report.html").exists());

    // The results of another command stay as they are, and so does an edited report.
    lab.run_line("isrlab replay kafka-7164 --out o").code(2);
    assert_eq!(lab.read("o/report.html"), report);
    lab.write("o/report.html", "mine");
    lab.run_line(&format!("{replay} --no-such-option")).code(2);
    assert_eq!(lab.read("o/report.html"), "mine");
}

/// Asserts that the report and the manifest of `folder` show an error with this `text`, and no pass.
#[track_caller]
fn assert_shows_error(lab: &Lab, folder: &str, text: &str) {
    let report = lab.read(&format!("{folder}/report.html"));
    assert!(
        report.contains(text) && !report.contains("Passed"),
        "{folder}"
    );
    let manifest = lab.json(&format!("{folder}/manifest.json"));
    assert_eq!(manifest["exit_code"], 2, "{folder}");
    let message = manifest["error"]["message"].as_str().unwrap();
    assert!(message.contains(text), "{message}");
}

#[test]
fn the_report_and_the_manifest_of_each_command_show_its_error() {
    let lab = Lab::with_files_of("cli/tests/defaults");
    let few_faults = "--seeds 1 --set fuzz.kinds=shutdown --set fuzz.length.max=25s";
    for (command, folder) in [
        (
            "replay stale-report.toml --seed 1",
            "isrlab-out/stale-report",
        ),
        ("replay stale-report.toml --seed 1 --out o", "o"),
        ("replay o", "isrlab-out/o-repeat"),
        (
            "sweep --seeds 1 stale-report.toml",
            "isrlab-out/stale-report-sweep",
        ),
        (
            &format!("worst stale-report.toml {few_faults}"),
            "isrlab-out/stale-report-worst",
        ),
        (&format!("fuzz {few_faults}"), "isrlab-out/random-fuzz"),
        ("check timestamps --max-clock 1 --out c", "c"),
    ] {
        lab.run_line(&format!("isrlab {command}"));
        let report = lab.read(&format!("{folder}/report.html"));
        let code = lab.json(&format!("{folder}/manifest.json"))["exit_code"].clone();

        for (mistake, text) in [
            ("--set min.insync.replica=2", "--set"),
            ("--sed 1", "--sed"),
        ] {
            lab.run_line(&format!("isrlab {command} {mistake}")).code(2);
            assert_shows_error(&lab, folder, text);
            assert_eq!(lab.read(&format!("{folder}/earlier-report.html")), report);
            let manifest = lab.json(&format!("{folder}/manifest.json"));
            assert_eq!(manifest["error"]["earlier_exit_code"], code);
        }
    }
}

#[test]
fn an_error_changes_only_the_folder_of_its_command_and_keeps_the_users_files() {
    let lab = Lab::with_files_of("cli/tests/defaults");
    let replay = "isrlab replay stale-report.toml --seed 1";
    let folder = "isrlab-out/stale-report";
    let manifest = format!("{folder}/manifest.json");
    lab.run_line(replay).code(0);

    // None of these commands would have written to that folder.
    for command in [
        &format!("{replay} --no-files --sed 1"),
        "isrlab sweep stale-report.toml --sed 1",
        "isrlab replay missing.toml --invariants stale-report.toml",
        &format!("isrlab replay {folder} --seed 1"),
    ] {
        lab.run_line(command).code(2);
        assert_eq!(lab.json(&manifest)["exit_code"], 0, "{command}");
    }

    std::fs::create_dir(lab.path("mine")).unwrap();
    lab.write("mine/report.html", "Passed");
    lab.run_line(&format!("{replay} --out mine --sed 1"))
        .code(2);
    assert_eq!(lab.names("mine"), ["report.html"]);
    assert_eq!(lab.read("mine/report.html"), "Passed");

    // A refusal is an error too, and so is a scenario that cannot be read.
    let own_files = ["earlier-report.html", "summary.csv"].map(|name| format!("{folder}/{name}"));
    for file in &own_files {
        lab.write(file, "mine");
    }
    lab.run_line(replay).code(2);
    assert_shows_error(&lab, folder, "was edited");
    lab.write("stale-report.toml", "no scenario");
    lab.run_line(replay).code(2);
    assert_shows_error(&lab, folder, "stale-report.toml");

    assert_eq!(own_files.map(|file| lab.read(&file)), ["mine"; 2]);
    assert!(
        lab.read(&format!("{folder}/earlier-report-2.html"))
            .contains("Passed")
    );
}
