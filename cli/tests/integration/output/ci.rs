//! Output for continuous integration: JUnit XML and GitHub's annotations.

use crate::common::*;

const WRONG: &str = r#"
title = "an expectation that does not hold"
duration = "1s"
compare = ["pre-4485"]
brokers = 2

[[topic]]
name = "t"
replicas = [1, 2]

[[producer]]
name = "p"
topic = "t"
arrivals = { kind = "constant", interval = "10ms" }

[[expect]]
that = "50 % <of> \"it\" & more"
holds = "records_appended == 1"

[[expect]]
that = "something is appended"
holds = "records_appended >= 1"
"#;

fn lab() -> Lab {
    let lab = Lab::new();
    std::fs::create_dir(lab.path("ci")).unwrap();
    lab.write("ci/wrong.toml", WRONG);
    lab
}

#[test]
fn a_replay_is_a_junit_report_of_its_expectations() {
    let lab = lab();
    lab.run(&[
        "replay",
        "ci/wrong.toml",
        "--no-files",
        "--junit",
        "out.xml",
    ])
    .code(1);
    let xml = lab.read("out.xml");
    assert_eq!(xml.matches("<failure").count(), 1, "{xml}");
    assert!(
        xml.contains("name=\"50 % &lt;of&gt; &quot;it&quot; &amp; more\""),
        "{xml}"
    );
    assert!(xml.contains("file=\"ci/wrong.toml\" line=\"16\""), "{xml}");
    assert!(
        xml.contains("isrlab replay ci/wrong.toml --seed 1"),
        "{xml}"
    );
    assert!(xml.contains("name=\"something is appended\""), "{xml}");
}

#[test]
fn each_suite_has_the_verdict_of_the_command() {
    let lab = lab();
    lab.run_line(
        "isrlab replay ci/wrong.toml --profile pre-4485 --profile post-4485 --junit out.xml",
    )
    .code(1);
    let xml = lab.read("out.xml");
    let suites: Vec<_> = xml.split("<testsuite ").skip(1).collect();
    assert!(suites.len() >= 2, "{xml}");
    for suite in suites {
        let verdict = r#"<property name="verdict" value="Failed: 1 expectation."/>"#;
        assert!(suite.contains(verdict), "{suite}");
    }
}

#[test]
fn a_sweep_has_a_test_case_for_each_expectation_in_each_cell() {
    let lab = lab();
    let vary = "replica.lag.time.max.ms=5s,6s,7s";
    let args = [
        "sweep",
        "ci/wrong.toml",
        "--vary",
        vary,
        "--no-files",
        "--junit",
        "out.xml",
    ];
    lab.run(&args).code(1);
    let xml = lab.read("out.xml");
    assert_eq!(xml.matches("<failure").count(), 3, "{xml}");
    assert!(
        xml.contains("name=\"something is appended [replica.lag.time.max.ms=6s]\""),
        "{xml}"
    );
}

#[test]
fn github_shows_what_failed_beside_its_line() {
    let lab = lab();
    let args = ["replay", "ci/wrong.toml", "--no-files"];
    let output = lab
        .command(&args)
        .env("GITHUB_ACTIONS", "true")
        .output()
        .unwrap();
    let got = Got::of(args.join(" "), output).code(1);
    let wanted = "::error file=ci/wrong.toml,line=16,title=wrong under pre-4485%3A 50 %25 <of> \"it\" & more::";
    got.err_has(wanted).err_has("records_appended = 100");
    assert!(
        !lab.run(&args).code(1).err.contains("::error"),
        "nobody else sees it"
    );
}

#[test]
fn a_violation_counts_even_if_the_junit_report_cannot_be_written() {
    let lab = lab();
    let got = lab
        .run(&[
            "replay",
            "ci/wrong.toml",
            "--no-files",
            "--junit",
            "nowhere/out.xml",
        ])
        .code(1);
    assert!(
        got.err.contains("failed to write nowhere/out.xml"),
        "{}",
        got.err
    );
}

#[test]
fn test_cases_have_unique_names_a_time_and_a_class_that_jenkins_can_split() {
    let lab = Lab::new();
    let same = "[[expect]]\nthat = 'something is appended'\nholds = 'records_appended == 2'";
    lab.write("s.toml", format!("{WRONG}{same}"));
    lab.run_line("isrlab replay s.toml --profile kafka-4.4 --no-files --junit out.xml")
        .code(1);
    let xml = lab.read("out.xml");
    for name in ["something is appended", "something is appended (2)"] {
        let case = format!(r#"name="{name}" classname="s.kafka-4.4.checks" time="0.000""#);
        assert_eq!(xml.matches(&case).count(), 1, "{xml}");
    }
}

/// Returns the script of the GitHub action, which writes `summary.md`.
#[cfg(unix)]
fn action(lab: &Lab) -> std::process::Command {
    let program = std::path::PathBuf::from(env!("CARGO_BIN_EXE_isrlab"));
    let path = std::env::join_paths(
        std::iter::once(program.parent().unwrap().to_owned())
            .chain(std::env::split_paths(&std::env::var_os("PATH").unwrap())),
    );
    let mut script =
        std::process::Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.ci/action"));
    script
        .current_dir(lab.path(""))
        .env("PATH", path.unwrap())
        .env("GITHUB_STEP_SUMMARY", lab.path("summary.md"))
        .env("GITHUB_ACTIONS", "true");
    script
}

#[cfg(unix)]
#[test]
fn each_line_of_the_action_keeps_its_report_and_its_text() {
    let lab = Lab::new();
    let text = WRONG.replace("an expectation that does not hold", "```");
    let limits = (2..13).map(|count| {
        format!("[[expect]]\nthat = 'limit'\nholds = 'records_appended == {count}'\n")
    });
    lab.write("a #1.toml", text + &limits.collect::<String>());
    let lines = "# the team's gate\n'a #1.toml' --strict # it's strict\r\n'a #1.toml' --junit=own.xml --duration 2s";
    let output = action(&lab).env("REPLAY", lines).output().unwrap();
    let got = Got::of(lines.to_owned(), output).code(1);

    // GitHub keeps ten of the 24 errors.
    assert_eq!(got.err.matches("::error ").count(), 10, "{}", got.err);
    got.err_has("::and 15 more like it");
    assert_eq!(lab.names("isrlab-out"), ["a__1", "a__1-2"]);
    assert_eq!(lab.read("own.xml"), lab.read("isrlab-junit/replay-2.xml"));
    let summary = lab.read("summary.md");
    let start = "### Failed: 12 expectations.\n\n``````text\n";
    assert_eq!(summary.matches(start).count(), 2, "{summary}");

    let lines = "'a #1.toml' --out o\n'a #1.toml' --out=./o/";
    let output = action(&lab).env("REPLAY", lines).output().unwrap();
    Got::of(lines.to_owned(), output)
        .code(1)
        .err_has("replay-2 would replace the report of an earlier line");
}

#[cfg(unix)]
#[test]
fn the_action_runs_all_commands_and_writes_a_summary() {
    let lab = Lab::new();
    lab.write("good.toml", SMALL);
    lab.write("bad.toml", WRONG);
    let output = action(&lab)
        .env("REPLAY", "bad.toml\n\n'good.toml'\n$(touch injected)")
        .env("SWEEP", "good.toml --seeds 2 --no-files")
        .env("WORST", "missing.toml")
        .env("CHECK", "mirror-lag --records 2 --rule 'end_offset - lro'")
        .env("FUZZ", "good.toml --seeds 1 --no-shrink --no-files")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("::error file=bad.toml"));
    let summary = lab.read("summary.md");
    assert_eq!(summary.matches("```text").count(), 7);
    assert!(summary.contains("$ isrlab worst missing.toml"));
    assert_eq!(summary.matches("Counterexample to").count(), 1);
    let headings = summary.lines().filter_map(|line| line.strip_prefix("### "));
    assert_eq!(
        headings.collect::<Vec<_>>(),
        [
            "Failed: 1 expectation.",
            "Passed.",
            "No verdict: see the log",
            "Passed.",
            "No verdict: see the log",
            "Failed: 2 properties.",
            "Failed: 2 findings."
        ],
        "{summary}"
    );
    assert!(!lab.path("injected").exists());
    assert_eq!(
        lab.names("isrlab-junit").join(" "),
        "check-1.xml fuzz-1.xml replay-1.xml replay-2.xml sweep-1.xml"
    );
    for (name, has_failed) in [
        ("replay-1", true),
        ("replay-2", false),
        ("sweep-1", false),
        ("check-1", true),
    ] {
        let junit = lab.read(&format!("isrlab-junit/{name}.xml"));
        assert_eq!(junit.contains("<failure"), has_failed, "{junit}");
    }
}
