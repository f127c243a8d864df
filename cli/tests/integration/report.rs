//! `isrlab report`: which folders it accepts, and what it prints.

use crate::common::*;

/// A folder with a small replay.
fn replayed() -> Lab {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run(&["replay", "small.toml", "--out", "out", "--quiet"])
        .code(0);
    lab
}

#[test]
fn a_replay_writes_its_report_and_the_same_bytes_come_again() {
    let lab = replayed();
    let written = lab.bytes("out/report.html");
    lab.run(&["report", "out"])
        .code(0)
        .out_is("out/report.html\n");
    let first = lab.bytes("out/report.html");
    assert_eq!(first, written);
    lab.run(&["report", "out/", "--out", "elsewhere/page.html", "--quiet"])
        .code(0)
        .out_is("")
        .err_is("");
    assert_eq!(lab.bytes("elsewhere/page.html"), first);
    let got = lab
        .run(&["report", "out", "--format", "json"])
        .code(0)
        .json();
    has_fields(&got, &["bytes", "kind", "report"]);
    assert_eq!(
        (got["kind"].as_str(), got["bytes"].as_u64()),
        (Some("replay"), Some(first.len() as u64))
    );
}

#[test]
fn the_report_asks_nothing_of_a_network() {
    let lab = replayed();
    lab.run(&["report", "out"]).code(0);
    let page = lab.read("out/report.html");
    for tag in [
        "<link rel=\"stylesheet\"",
        "src=\"http",
        "href=\"http",
        "@import",
        "url(http",
        "fetch(",
        "XMLHttpRequest",
    ] {
        assert!(!page.contains(tag), "the page has {tag}");
    }
    assert!(page.contains("default-src 'none'"));
}

#[test]
fn other_folders_are_refused() {
    let lab = Lab::new();
    std::fs::create_dir(lab.path("empty")).unwrap();
    lab.write("file", "x");
    let accepted = "expected a folder written by `isrlab replay`";
    lab.run(&["report", "nowhere"])
        .code(2)
        .out_is("")
        .err_has("nowhere: does not exist")
        .err_has(accepted);
    lab.run(&["report", "file"])
        .code(2)
        .err_has("file: is a file, not a folder")
        .err_has(accepted);
    lab.run(&["report", "empty"])
        .code(2)
        .err_has("empty: has no manifest.json")
        .err_has(accepted);
    lab.write("empty/manifest.json", "{ \"made_by\": \"somebody\" }");
    lab.run(&["report", "empty"])
        .code(2)
        .err_has("was not written by isrlab")
        .err_has(accepted);
    lab.write(
        "empty/manifest.json",
        "{ \"made_by\": \"isrlab\", \"kind\": \"poem\" }",
    );
    lab.run(&["report", "empty"])
        .code(2)
        .err_has("manifest.json, line 1: unknown variant `poem`");
    assert_eq!(lab.names("empty"), ["manifest.json"]);
}

#[test]
fn a_broken_manifest_is_named_with_its_line() {
    let lab = replayed();
    let manifest = lab.read("out/manifest.json");
    let half = &manifest[..manifest.len() / 2];
    lab.write("out/manifest.json", half);
    lab.run(&["report", "out"]).code(2).err_has(&format!(
        "manifest.json, line {}: EOF",
        half.lines().count()
    ));
}

/// A page of a replay needs only the manifest, and says how the new run differs from the files.
#[test]
fn a_replay_is_repeated_from_its_manifest() {
    let lab = replayed();
    for file in [
        "timeline.csv",
        "isr_changes.csv",
        "summary.csv",
        "timeline.svg",
    ] {
        std::fs::remove_file(lab.path("out").join(file)).unwrap();
    }
    let manifest = lab.read("out/manifest.json");
    let version = format!("\"version\": \"{}\"", env!("CARGO_PKG_VERSION"));
    lab.write(
        "out/manifest.json",
        manifest.replace(&version, "\"version\": \"0.0.9\""),
    );
    lab.run(&["report", "out"]).code(0);
    assert!(
        lab.read("out/report.html")
            .contains("which isrlab 0.0.9 wrote")
    );
}

#[test]
fn a_folder_from_before_there_were_kinds_is_of_a_replay() {
    let lab = replayed();
    let manifest = lab.read("out/manifest.json");
    let older = manifest.replace("  \"kind\": \"replay\",\n", "");
    assert_ne!(older, manifest);
    lab.write("out/manifest.json", older);
    lab.run(&["report", "out"]).code(0);
    assert!(lab.read("out/report.html").contains("data-kind=\"replay\""));
}

#[test]
fn violations_are_in_the_first_line() {
    let lab = Lab::new();
    lab.write("kafka-13141.toml", KAFKA_13141);
    lab.run(&["replay", "kafka-13141.toml", "--out", "out", "--quiet"])
        .code(1);
    lab.run(&["report", "out"]).code(0);
    let page = lab.read("out/report.html");
    assert!(page.contains("The property no-divergence is violated under all versions"));
    assert!(page.contains("isrlab replay kafka-13141.toml --profile kafka-3.9-zk --seed 1"));
}

#[test]
fn a_check_leaves_a_folder_and_its_report() {
    let lab = Lab::new();
    let checks: [&[&str]; 5] = [
        &[
            "replication",
            "--replicas",
            "2",
            "--rule",
            "kip-101",
            "--threads",
            "2",
        ],
        &[
            "isr",
            "--rule",
            "pre-4485",
            "--allow",
            "all",
            "--followers",
            "1",
        ],
        &[
            "timestamps",
            "--rule",
            "kafka-0.10",
            "--condition",
            "create-time",
        ],
        &["mirror-lag", "--rule", "jira", "--condition", "no-fault"],
        &["share-lag", "--rule", "kip-1226", "--condition", "no-fault"],
    ];
    for (check, code) in checks.into_iter().zip([1, 0, 0, 1, 0]) {
        let mut args = vec!["check"];
        args.extend(check);
        args.extend(["--out", "out"]);
        let got = lab.run(&args).code(code).err_has("`isrlab report out`");
        assert!(!got.out.is_empty(), "the answer is printed all the same");
        let manifest: serde_json::Value =
            serde_json::from_str(&lab.read("out/manifest.json")).unwrap();
        has_fields(
            &manifest,
            &[
                "made_by",
                "version",
                "kind",
                "state",
                "check",
                "command",
                "exit_code",
                "files",
            ],
        );
        let command = args[..args.len() - 2].join(" ").replace(" --threads 2", "");
        assert_eq!(manifest["command"], format!("isrlab {command}"));
        for entry in manifest["files"].as_array().unwrap() {
            assert!(
                lab.path("out")
                    .join(entry["file"].as_str().unwrap())
                    .exists(),
                "{entry}"
            );
        }
        lab.run(&["report", "out"]).code(0);
        let page = lab.read("out/report.html");
        assert!(
            page.contains(&format!("<h1>check {}</h1>", check[0])),
            "{check:?}"
        );
        assert!(page.contains(&format!("isrlab {command}")), "{check:?}");
    }
    // Another check takes the folder over.
    assert!(
        !lab.names("out")
            .iter()
            .any(|name| name.starts_with("kip-101")),
        "{:?}",
        lab.names("out")
    );
}

#[test]
fn a_check_does_not_touch_a_folder_of_somebody_elses() {
    let lab = Lab::new();
    std::fs::create_dir(lab.path("mine")).unwrap();
    lab.write("mine/notes.txt", "x");
    let args = [
        "check",
        "timestamps",
        "--rule",
        "kafka-0.10",
        "--condition",
        "create-time",
        "--out",
        "mine",
    ];
    lab.run(&args)
        .code(2)
        .out_is("")
        .err_has("was not written by isrlab");
    assert_eq!(lab.names("mine"), ["notes.txt"]);
}

#[test]
fn answers_that_are_missing_or_changed_are_named() {
    let lab = Lab::new();
    lab.run(&[
        "check",
        "timestamps",
        "--rule",
        "kafka-0.10",
        "--condition",
        "create-time",
        "--out",
        "out",
    ])
    .code(0);
    lab.write("out/answers.json", "{\n\"matrix\": 5 }");
    lab.run(&["report", "out"])
        .code(2)
        .err_has("answers.json: was changed or cut off");
    std::fs::remove_file(lab.path("out/answers.json")).unwrap();
    lab.run(&["report", "out"])
        .code(2)
        .err_has("answers.json: is missing");
}

#[cfg(unix)]
#[test]
fn only_regular_files_are_read() {
    let lab = replayed();
    std::fs::remove_file(lab.path("out/manifest.json")).unwrap();
    std::os::unix::fs::symlink("/dev/zero", lab.path("out/manifest.json")).unwrap();
    lab.run(&["report", "out"])
        .code(2)
        .err_has("manifest.json: is not a regular file");
}

/// A folder with a small sweep: one key, two values, under which an expectation fails.
fn swept() -> Lab {
    let lab = Lab::new();
    let expect = "[[expect]]\nthat = 'few records'\ncells = 'every'\nmetric = 'records_appended'\n'at.most' = 100\n";
    lab.write("small.toml", format!("{SMALL}{expect}"));
    let vary = "producer.p.record.bytes=100,200";
    lab.run(&[
        "sweep",
        "small.toml",
        "--vary",
        vary,
        "--seeds",
        "3",
        "--out",
        "out",
        "--quiet",
    ])
    .code(1);
    lab
}

#[test]
fn a_sweep_has_its_page_with_every_failure() {
    let lab = swept();
    lab.run(&["report", "out"])
        .code(0)
        .out_is("out/report.html\n");
    let page = lab.read("out/report.html");
    assert!(page.contains("data-kind=\"sweep\""));
    assert!(page.contains("1 of 1 expectation failed"));
    assert!(page.contains("6 failures, all in failures.csv."));
    let command =
        "isrlab replay small.toml --profile post-4485 --set producer.p.record.bytes=200 --seed 3";
    assert!(
        page.contains(command),
        "the command that repeats the last run"
    );
    let first = lab.bytes("out/report.html");
    lab.run(&["report", "out", "--quiet"]).code(0);
    assert_eq!(lab.bytes("out/report.html"), first);
}

#[test]
fn a_changed_file_of_a_sweep_is_named() {
    let lab = swept();
    let cells = lab.read("out/cells.csv");
    lab.write("out/cells.csv", &cells[..cells.len() - 3]);
    lab.run(&["report", "out"])
        .code(2)
        .err_has("cells.csv: was changed or cut off");
    std::fs::remove_file(lab.path("out/cells.csv")).unwrap();
    lab.run(&["report", "out"])
        .code(2)
        .err_has("cells.csv: is missing");
}

#[test]
fn a_shard_says_that_it_is_one() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    let vary = "producer.p.record.bytes=100,200";
    let args = [
        "sweep",
        "small.toml",
        "--vary",
        vary,
        "--shard",
        "2/2",
        "--out",
        "out",
        "--quiet",
    ];
    lab.run(&args).code(0);
    lab.run(&["report", "out"]).code(0);
    assert!(lab.read("out/report.html").contains("This is shard 2 of 2"));
}
