//! What users stored with isrlab 0.1.0 and 0.2.0 still opens. The browser tests open the link.

use std::fs;

use crate::common::{Lab, files, root};

const FOLDERS: [&str; 4] = ["replay", "recorded", "sweep", "fuzz"];

/// Returns a lab with a copy of the files of a version in `cli/tests/stored`.
fn stored(version: &str) -> Lab {
    let lab = Lab::new();
    let original = root().join("cli/tests/stored").join(version);
    for path in files(&original) {
        let copy = lab.path(path.strip_prefix(&original).unwrap().to_str().unwrap());
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(path, copy).unwrap();
    }
    lab
}

#[test]
fn each_scenario_and_rule_is_valid() {
    for (version, count) in [("0.1.0", 8), ("0.2.0", 8)] {
        let lab = stored(version);
        let mut paths = files(&lab.path(""));
        paths.retain(|path| path.extension() == Some("toml".as_ref()));
        assert_eq!(paths.len(), count);

        for path in paths {
            lab.run(&["validate", path.to_str().unwrap()]).code(0);
        }
    }
}

#[test]
fn scenarios_run_with_their_rule_settings_and_load() {
    let lab = stored("0.1.0");
    for (line, code) in [
        ("mine.toml --seed 1 --properties server.properties", 0),
        ("mine.toml --seed 1 --rule rule.toml", 0),
        ("recorded.toml", 0),
        ("counterexample.toml", 0),
        ("fuzz/new-disk-not-elected.toml", 1),
    ] {
        lab.run_line(&format!("isrlab replay {line} --no-files"))
            .code(code);
    }
}

#[test]
fn each_folder_repeats() {
    let lab = stored("0.1.0");
    for name in FOLDERS {
        // The tables of three folders have changed, and the fourth has a failure.
        let line = format!("isrlab replay {name} --no-files --format json");
        let got = lab.run_line(&line).code(1).json();
        assert_eq!(got["repetition"]["version"], "0.1.0");

        let tables = got["repetition"]["tables"].as_array().unwrap();
        let mut stored = lab.names(name);
        stored.retain(|file| file.ends_with(".csv"));
        for file in stored {
            assert!(
                tables.iter().any(|table| table["name"] == *file),
                "{name}/{file}"
            );
        }
    }
}

#[test]
#[ignore = "slow: .ci/run"]
fn the_folders_of_the_second_version_repeat_their_values() {
    let lab = stored("0.2.0");
    // The reasons of incidents have new words. The sweeps only have new metrics.
    for (name, changed) in [
        ("replay", vec!["incidents.csv"]),
        ("find", vec![]),
        ("effects", vec![]),
    ] {
        let got = lab
            .run_line(&format!("isrlab replay {name} --no-files --format json"))
            .json();
        let tables = got["repetition"]["tables"].as_array().unwrap();
        let differing = tables
            .iter()
            .filter(|table| table["agreement"] == "different");
        let differing: Vec<_> = differing
            .map(|table| table["name"].as_str().unwrap())
            .collect();
        assert_eq!(differing, changed, "{name}");
        assert!(tables.len() >= 5, "{name}");
    }
    let line = "isrlab replay mine.toml --seed 1 --properties server.properties --rule rule.toml --no-files";
    lab.run_line(line).code(0);
}

#[test]
fn a_folder_of_worst_repeats_and_is_a_baseline() {
    let lab = stored("0.2.0");
    // Its faults have other names now.
    let got = lab
        .run_line("isrlab replay worst --no-files --format json")
        .code(1)
        .json();
    assert_eq!(got["repetition"]["version"], "0.2.0");

    let options = "--seeds 1 --set fuzz.kinds=crash --set broker.session.timeout.ms=18s --no-files --format json";
    let got = lab
        .run_line(&format!(
            "isrlab worst mine.toml --baseline worst {options}"
        ))
        .code(1)
        .json();
    assert_eq!(got["baseline"]["worse"][0]["fault"], "broker-crash");
}

#[test]
fn isrlab_knows_each_folder_as_its_own() {
    let lab = stored("0.1.0");
    let replay = |name| lab.run_line(&format!("isrlab replay recorded.toml --out {name}"));
    replay("replay")
        .code(2)
        .err_has("holds the results of `isrlab replay mine.toml");
    replay("sweep")
        .code(2)
        .err_has("holds the results of `isrlab sweep mine.toml");
    replay("fuzz")
        .code(2)
        .err_has("holds the examples of another search");

    // Only the same command may replace results.
    replay("recorded").code(0);
    let manifest = lab.read("recorded/manifest.json");
    assert!(manifest.contains(env!("CARGO_PKG_VERSION")), "{manifest}");
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_search_replaces_its_own_older_folder() {
    let lab = stored("0.1.0");
    let manifest = lab.json("fuzz/manifest.json");
    let command = manifest["command"].as_str().unwrap();
    lab.run_line(&format!("{command} --out fuzz")).code(1);
    assert_eq!(
        lab.json("fuzz/manifest.json")["version"],
        env!("CARGO_PKG_VERSION")
    );
}
