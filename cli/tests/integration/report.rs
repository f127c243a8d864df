//! The `report.html` of each command.

use crate::common::*;

#[test]
fn the_report_works_offline() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.run_line("isrlab replay small.toml --out out").code(0);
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
fn violations_are_in_the_first_line() {
    let lab = Lab::new();
    lab.write("kafka-13141.toml", KAFKA_13141);
    lab.run(&["replay", "kafka-13141.toml", "--out", "out", "--quiet"])
        .code(1);
    let page = lab.read("out/report.html");
    assert!(page.contains("The property no-divergence is violated"));
    assert!(page.contains("isrlab replay kafka-13141.toml --profile kafka-3.9-zk --seed 1"));
}

#[test]
fn a_check_leaves_a_folder_and_its_report() {
    let lab = Lab::new();
    let checks: [&[&str]; 5] = [
        &[
            "replication",
            "--log-size=2",
            "--replicas",
            "2",
            "--profile",
            "kip-101",
            "--threads",
            "2",
        ],
        &[
            "isr",
            "--profile",
            "pre-4485",
            "--allow",
            "all",
            "--followers",
            "1",
        ],
        &[
            "timestamps",
            "--profile",
            "kafka-0.10",
            "--condition",
            "create-time",
        ],
        &["mirror-lag", "--profile", "jira", "--condition", "no-fault"],
        &[
            "share-lag",
            "--profile",
            "kip-1226",
            "--condition",
            "no-fault",
        ],
    ];
    for (check, code) in checks.into_iter().zip([1, 0, 0, 1, 0]) {
        let mut args = vec!["check"];
        args.extend(check);
        args.extend(["--out", "out"]);
        let got = lab.run(&args).code(code).err_has("report.html");
        assert!(!got.out.is_empty(), "the answer is printed all the same");
        let manifest: serde_json::Value =
            serde_json::from_str(&lab.read("out/manifest.json")).unwrap();
        has_fields(
            &manifest,
            &[
                "made_by",
                "version",
                "kind",
                "name",
                "plan_sha256",
                "command",
                "exit_code",
                "files",
            ],
        );
        let command = args[..args.len() - 2].join(" ").replace(" --threads 2", "");
        assert_eq!(manifest["command"], format!("isrlab {command}"));
        for entry in manifest["files"].as_array().unwrap() {
            assert!(
                lab.path("out").join(entry.as_str().unwrap()).exists(),
                "{entry}"
            );
        }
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
        "--profile",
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
fn the_page_of_a_sweep_has_the_failure_and_its_command() {
    let lab = Lab::new();
    let expect = "[[expect]]\nthat = 'few records'\nholds = 'records_appended <= 100'\n";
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
    let page = lab.read("out/report.html");
    assert!(page.contains("data-kind=\"sweep\"") && page.contains("few records"));
    let command = |bytes| {
        format!(
            "isrlab replay small.toml --profile post-4485 --set producer.p.record.bytes={bytes} --seed 1"
        )
    };
    assert!(page.contains(&command(100)));
    assert!(lab.read("out/checks.csv").contains(&command(200)));
}
