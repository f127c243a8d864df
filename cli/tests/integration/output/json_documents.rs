//! `--format json`: every verb prints one document, with the fields that are documented.

use crate::common::*;

#[test]
fn list() {
    let lab = Lab::new();
    let json = lab
        .run(&["list", "--format", "json"])
        .code(0)
        .err_is("")
        .json();
    let scenarios = json.as_array().unwrap();
    assert!(scenarios.len() >= 9);
    for scenario in scenarios {
        has_fields(
            scenario,
            &["name", "title", "duration_ms", "profiles", "expectations"],
        );
        assert!(scenario["expectations"].as_u64() > Some(0), "{scenario:#}");
    }
}

#[test]
fn show() {
    let lab = Lab::new();
    let json = lab
        .run(&["show", "healthy", "--format", "json"])
        .code(0)
        .err_is("")
        .json();
    has_fields(&json, &["name", "title", "about", "text"]);
    assert_eq!(json["text"], lab.run(&["show", "healthy"]).out);
}

#[test]
fn validate() {
    let lab = Lab::new();
    lab.write("good.toml", SMALL);
    lab.write("bad.toml", SMALL.replace("brokers", "brokres"));
    let args = [
        "validate",
        "--format",
        "json",
        "good.toml",
        "bad.toml",
        "gone.toml",
    ];
    let json = lab.run(&args).code(2).err_is("").json();
    let [good, bad, gone] = json.as_array().unwrap().as_slice() else {
        panic!("{json:#}")
    };
    has_fields(good, &["file", "valid", "error"]);
    assert_eq!(good["valid"], true);
    has_fields(bad, &["file", "valid", "error"]);
    let first = &bad["error"];
    let replay = lab.run_line("isrlab replay bad.toml --format json").code(2);
    assert_eq!(&replay.json()["error"], first);
    has_fields(
        first,
        &[
            "file", "line", "column", "key", "message", "accepted", "help",
        ],
    );
    assert_eq!(
        (&first["line"], &first["column"], &first["key"]),
        (&3.into(), &1.into(), &"brokres".into())
    );
    assert_eq!(first["help"], "did you mean \"brokers\"?");
    assert_eq!(
        (&gone["valid"], &gone["error"]["line"]),
        (&false.into(), &serde_json::Value::Null)
    );
}

#[test]
fn schema() {
    let lab = Lab::new();
    let json = lab.run(&["schema"]).code(0).err_is("").json();
    assert!(
        json["$schema"]
            .as_str()
            .unwrap()
            .contains("json-schema.org"),
        "{json:#}"
    );
    assert!(json["properties"]["duration"].is_object());
}

#[test]
fn replay() {
    let lab = Lab::new();
    let expect = "[[expect]]\nthat = 'it writes'\nholds = 'records_acked >= 1'";
    lab.write("small.toml", format!("{SMALL}{expect}"));
    let json = lab
        .run(&["replay", "small.toml", "--format", "json"])
        .code(0)
        .err_is("")
        .json();
    has_fields(
        &json,
        &[
            "version",
            "verdict",
            "summary",
            "notes",
            "text",
            "findings",
            "scenario",
            "outcome",
            "exit_code",
            "command",
            "runs_finished",
            "cells",
            "checks",
            "search",
            "folder",
            "event_limit_reached_ns",
        ],
    );
    assert_eq!(json["verdict"], "Passed.");
    assert_eq!(json["text"], lab.run(&["replay", "small.toml"]).out);
    let cell = &json["cells"][0];
    has_fields(
        cell,
        &[
            "cell",
            "profile",
            "settings",
            "outcome",
            "runs",
            "runs_failed",
            "worst_seed",
            "metrics",
        ],
    );
    for metric in cell["metrics"].as_object().unwrap().values() {
        has_fields(metric, &["runs", "mean", "interval_95", "min", "max"]);
    }
    let total = &json["checks"][0];
    has_fields(
        total,
        &[
            "cell", "profile", "settings", "outcome", "check", "seed", "runs", "command",
        ],
    );
    has_fields(
        &total["check"],
        &["id", "kind", "name", "status", "cause", "evidence", "place"],
    );
    let manifest = format!("{}/manifest.json", json["folder"].as_str().unwrap());
    assert_eq!(json["command"], lab.json(&manifest)["command"]);
}

#[test]
fn the_json_is_whole_whatever_quiet_says() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    let args = ["replay", "small.toml", "--no-files", "--format", "json"];
    let loud = lab.run(&args).code(0).out;
    assert_eq!(lab.run(&[&args[..], &["--quiet"]].concat()).out, loud);
}
