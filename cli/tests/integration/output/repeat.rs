//! `isrlab replay FOLDER` repeats the command of a result folder, and compares the tables.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::common::{Lab, SMALL, files};

/// Returns the content of each file below a folder.
fn contents(lab: &Lab, folder: &str) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = files(&lab.path(folder)).into_iter();
    paths
        .map(|path| (path.clone(), std::fs::read(path).unwrap()))
        .collect()
}

/// Returns a lab with only the folder `results` of a small replay.
fn small_results() -> Lab {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run_line("isrlab replay small.toml --out results")
        .code(0);
    std::fs::remove_file(lab.path("small.toml")).unwrap();
    lab
}

#[test]
#[ignore = "slow: .ci/run"]
fn each_kind_of_command_is_repeated_without_its_files() {
    let scenario = "title = 't'\nduration = '3s'\nbrokers = 3\n\
        topic = [{ name = 'a', replication.factor = 3 }]\n\
        producer = [{ name = 'p', arrivals = { kind = 'recorded', file = 'load.csv' } }]\n";
    let failing = format!("{scenario}expect = [{{ that = 'none', holds = 'records_acked == 0' }}]");
    let inputs = [
        ("s.toml", scenario),
        ("failing.toml", &failing),
        ("load.csv", "time_ms\n100\n900\n"),
        ("rule.toml", "leaves = 'base'"),
        (
            "server.properties",
            "node.id=1\nmin.insync.replica=2\nreplica.lag.time.max.ms=9000\nssl.key.password=hunter2\n",
        ),
    ];

    for (command, code) in [
        ("replay s.toml --properties server.properties --strict", 3),
        ("replay failing.toml", 1),
        (
            "replay kip-1226 --duration 2s --rule '0 * (end_offset - start_offset)'",
            1,
        ),
        (
            "sweep s.toml --rule rule.toml --vary brokers=3,4 --vary min.insync.replicas=1,2 --plot reported_lag_max",
            0,
        ),
        ("fuzz --seeds 1 --no-shrink --allow all", 0),
    ] {
        let lab = Lab::new();
        inputs.iter().for_each(|(name, text)| lab.write(name, text));
        lab.run_line(&format!("isrlab {command} --out results"))
            .code(code);
        for (name, _) in inputs {
            std::fs::remove_file(lab.path(name)).unwrap();
        }

        lab.run_line("isrlab replay results --threads 1")
            .code(code)
            .out_has("The tables are identical.");
        for name in lab.names("results") {
            let content = lab.read(&format!("results/{name}"));
            let repeated = lab.read(&format!("isrlab-out/results-repeat/{name}"));
            assert!(content == repeated, "{command}: {name}");
            assert!(!content.contains("hunter2"), "{name}");
        }
    }
}

#[test]
fn a_difference_is_located_and_fails() {
    let lab = small_results();
    let summary = lab.read("results/summary.csv");
    lab.write("results/summary.csv", summary.replace(",1,", ",7,"));
    std::fs::remove_file(lab.path("results/latency.csv")).unwrap();
    let plan = lab.read("results/plan.json");
    lab.write(
        "results/plan.json",
        plan.replace(env!("CARGO_PKG_VERSION"), "0.0.1"),
    );

    lab.run_line("isrlab replay results --no-files --junit junit.xml")
        .code(1)
        .out_has("summary.csv was changed after isrlab wrote it, and first differs in row 2, column seed: it has \"7\", and the repetition has \"1\"")
        .out_has("latency.csv is missing from the folder; the repetition has the checksum")
        .out_has("The version differs: isrlab 0.0.1 wrote the folder")
        .out_has("(the differences are only in seed")
        .out_has("To get the same tables, use isrlab 0.0.1.")
        .out_has("Failed: the tables differ. Another version of isrlab wrote the folder.")
        .out_lacks("Report:");
    assert!(lab.read("junit.xml").contains("<failure"));
    assert_eq!(lab.names("."), ["junit.xml", "results"]);
}

#[test]
fn other_line_ends_and_new_columns_leave_the_values_equal() {
    let lab = small_results();
    lab.write(
        "results/checks.csv",
        lab.read("results/checks.csv").replace("\r\n", "\n"),
    );
    lab.write("results/summary.csv", "seed,scenario\r\n1,small\r\n");

    lab.run_line("isrlab replay results")
        .code(1)
        .out_has("summary.csv has lost");

    // An earlier version has listed another checksum for its shorter table.
    let mut manifest: serde_json::Value =
        serde_json::from_str(&lab.read("results/manifest.json")).unwrap();
    manifest["checksums"]["summary.csv"] = 1.into();
    lab.write("results/manifest.json", manifest.to_string());
    let got = lab.run_line("isrlab replay results --format json").code(0);
    assert_eq!(got.json()["repetition"]["identical"], false);
    got.out_has("checks.csv has other line ends")
        .out_has("new columns");

    let producers = lab.read("results/producers.csv");
    lab.write(
        "results/producers.csv",
        producers.trim_end().to_owned() + ",7",
    );
    lab.run_line("isrlab replay results")
        .code(1)
        .out_has("has more fields than columns in row 2");
}

#[test]
fn the_folder_never_changes() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    let folder = "isrlab-out/small";
    lab.run_line(&format!(
        "isrlab replay small.toml --out {folder} --junit {folder}/junit.xml"
    ))
    .code(0);
    let before = contents(&lab, folder);

    lab.run(&["replay", folder]).code(0);
    for (option, path) in [
        ("--out", "isrlab-out/small"),
        ("--out", "isrlab-out/other/../small/again"),
        ("--out", "isrlab-out"),
        ("--junit", "isrlab-out/small/junit.xml"),
    ] {
        lab.run(&["replay", folder, option, path, "--force"])
            .code(2)
            .err_has("would change the input folder");
    }
    let mut inside = lab.command(&["replay", "."]);
    assert!(
        inside
            .current_dir(lab.path(folder))
            .output()
            .unwrap()
            .status
            .success()
    );

    assert!(before == contents(&lab, folder));
}

#[test]
fn options_that_change_results_are_refused() {
    let lab = small_results();
    for options in [
        "--seeds 2",
        "--set brokers=3",
        "--strict",
        "--allow all",
        "--on dask",
    ] {
        let option = options.split(' ').next().unwrap();
        lab.run_line(&format!("isrlab replay results {options}"))
            .code(2)
            .err_has(option);
    }
}

#[test]
fn a_folder_that_cannot_be_repeated_says_why() {
    let lab = small_results();
    let manifest = lab.read("results/manifest.json");
    let refused = |reason| {
        lab.run_line("isrlab replay results")
            .code(2)
            .err_has(reason)
    };

    for (old, new, reason) in [
        ("\"exit_code\": 0", "\"exit_code\": null", "is unfinished"),
        ("\"replay\"", "\"check\"", "plan.json: is damaged"),
        ("\"replay\"", "\"logs\"", "holds a report on logs"),
        ("\"replay\"", "\"reproduce\"", "on real brokers"),
        ("{", "", "manifest.json that is damaged"),
    ] {
        lab.write("results/manifest.json", manifest.replace(old, new));
        refused(reason);
    }

    lab.write("results/manifest.json", manifest);
    lab.write("results/plan.json", "{");
    refused("the plan is invalid");
    std::fs::remove_file(lab.path("results/plan.json")).unwrap();
    refused("is missing");
    std::fs::remove_file(lab.path("results/manifest.json")).unwrap();
    refused("is a folder without results");
}

#[test]
fn a_model_check_is_repeated_without_its_files() {
    let lab = Lab::new();
    for command in [
        "isr --rule eager.toml --invariants own.toml --followers 1 --property stays-in-isr",
        "mirror-lag --rule 'end_offset - lro' --condition restart",
    ] {
        lab.write("eager.toml", "leaves = 'lag > 0'");
        lab.write(
            "own.toml",
            "[[invariant]]\nname = 'own'\ncondition = 'hw <= leo'",
        );
        lab.run_line(&format!("isrlab check {command} --out first --force"))
            .code(1);
        lab.write("eager.toml", "leaves = 'base'");
        std::fs::remove_file(lab.path("own.toml")).unwrap();

        let line = "isrlab replay first --out second --force --format json";
        let got = lab.run_line(line).code(1).json();
        assert_eq!(got["repetition"]["identical"], true);
        for file in ["results.csv", "plan.json"] {
            let [first, second] =
                ["first", "second"].map(|folder| lab.read(&format!("{folder}/{file}")));
            assert_eq!(first, second);
        }
    }
}

#[test]
fn a_stored_check_cannot_name_an_output() {
    let lab = Lab::new();
    let line = "isrlab check isr --profile pre-4485 --followers 1 --property stays-in-isr --out o";
    lab.run_line(line).code(1);
    let outputs = r#""isr", "--save", "a.toml", "--junit", "b.xml", "--out", "c","#;
    lab.write(
        "o/plan.json",
        lab.read("o/plan.json").replace(r#""isr","#, outputs),
    );
    lab.run_line("isrlab replay o --no-files").code(1);
    assert_eq!(lab.names(""), ["o"]);
}

#[test]
fn a_long_field_is_quoted_where_it_differs() {
    let lab = Lab::new();
    let sentence = "the producer loses no record ".repeat(4) + "at all";
    let expectation = format!("[[expect]]\nthat = '{sentence}'\nholds = 'records_lost == 0'");
    lab.write("s.toml", format!("{SMALL}{expectation}"));
    lab.run_line("isrlab replay s.toml --seed 1 --out o");
    lab.write(
        "o/checks.csv",
        lab.read("o/checks.csv").replace("at all", "today"),
    );

    let got = lab
        .run_line("isrlab replay o --no-files --format json")
        .code(1)
        .json();
    let details = got["repetition"]["tables"].to_string();
    assert!(
        details.contains("record today") && details.contains("record at all"),
        "{details}"
    );
}
