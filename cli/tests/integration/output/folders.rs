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
        .err_has("nothing was changed")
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
