//! Exit code 0: all held, and the run was complete.

use crate::common::*;

#[test]
fn a_library_scenario_holds_and_writes_its_folder() {
    let lab = Lab::new();
    let got = lab.run(&["replay", "kafka-4485-stall"]).code(0).err_is("");
    let got = got.out_has(
        "! under pre-4485 and kafka-0.10.1, a leader removed followers that kept up, \
         as the scenario expects (stays-in-isr)",
    );
    got.out_has("Report: isrlab-out/kafka-4485-stall/report.html");
    let wanted = [
        "checks.csv",
        "events.csv",
        "incidents.csv",
        "isr_changes.csv",
        "latency.csv",
        "manifest.json",
        "overview.csv",
        "overview.svg",
        "plan.json",
        "producers.csv",
        "report.html",
        "summary.csv",
        "timeline.csv",
        "timeline.svg",
        "waits.csv",
        "waits.svg",
    ];
    let names = lab.names("isrlab-out/kafka-4485-stall");
    assert_eq!(names, wanted);
}

#[test]
fn another_profile_skips_the_expectations_of_the_library() {
    let lab = Lab::new();
    let args = [
        "replay",
        "kafka-4485-stall",
        "--profile",
        "kafka-2.0",
        "--no-files",
    ];
    lab.run(&args)
        .code(0)
        .err_is("")
        .out_has("drops its expectations");
}

#[test]
fn a_scenario_file_is_found_with_and_without_a_folder() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run(&["replay", "small.toml", "--no-files"])
        .code(0)
        .out_has("small\npost-4485, 3 s of virtual time");
    lab.run(&["replay", "./small.toml", "--no-files"]).code(0);
    lab.write("plain", SMALL);
    lab.run(&["replay", "plain"])
        .code(0)
        .out_has("Report: isrlab-out/plain/report.html");
}

#[test]
fn help_and_version_are_results() {
    let lab = Lab::new();
    lab.run(&["--help"])
        .code(0)
        .err_is("")
        .out_has("Exit codes:");
    lab.run(&["replay", "--help"])
        .code(0)
        .err_is("")
        .out_has("--profile");
    let version = format!("isrlab {}\n", env!("CARGO_PKG_VERSION"));
    lab.run(&["--version"]).code(0).out_is(&version);
}

#[test]
fn completions_know_every_verb() {
    let lab = Lab::new();
    for shell in ["bash", "zsh", "fish"] {
        let got = lab.run(&["completions", shell]).code(0).err_is("");
        assert!(shell != "bash" || got.out.contains("text jsonl"));
        for word in [
            "isrlab",
            "replay",
            "list",
            "show",
            "validate",
            "schema",
            "completions",
            "seeds",
        ] {
            assert!(
                got.out.contains(word),
                "no {word} for {shell}:\n{}",
                got.shown()
            );
        }
    }
}

#[test]
fn what_show_prints_replays_quietly_and_without_files() {
    let lab = Lab::new();
    let text = lab.run(&["show", "healthy"]).code(0).err_is("").out;
    lab.write("mine.toml", text);
    lab.run(&["validate", "mine.toml"])
        .code(0)
        .out_has("mine.toml: valid scenario: healthy");
    lab.run_line("isrlab replay mine.toml --profile post-4485 --quiet --no-files")
        .code(0)
        .out_is("")
        .err_is("");
    assert_eq!(lab.names("."), ["mine.toml"], "--no-files wrote files");
}

#[test]
fn profiles_are_listed_with_their_changes() {
    let lab = Lab::new();
    let text = lab.run(&["list", "--profiles"]).code(0).err_is("").out;
    let line = text
        .lines()
        .find(|line| line.starts_with("kafka-2.5 "))
        .unwrap();
    assert!(line.contains("from 10 s to 30 s"), "{line}");
    let json = lab
        .run(&["list", "--profiles", "--format", "json"])
        .code(0)
        .json();
    let of = |name: &str| {
        json.as_array()
            .unwrap()
            .iter()
            .find(|profile| profile["name"] == name)
            .unwrap()
    };
    assert_eq!(
        of("kafka-2.5")["defaults"]["replica.lag.time.max.ms"],
        "30000"
    );
    assert_eq!(of("post-4485")["isr_profile"], "post-4485");
}
