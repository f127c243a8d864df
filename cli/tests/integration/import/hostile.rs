//! Large, odd and hostile input gets a clear error or the right result, and damages no file.

#[cfg(unix)]
use std::os::unix::fs::symlink;

use crate::common::*;

/// Sets the title of a terminal, clears it with a C0 and a C1 code, and reverses the text.
const CODES: &str = "\u{1b}]0;title\u{7}\u{1b}[2J\u{9b}2J\u{202e}";

#[track_caller]
fn assert_escaped(got: &Got) {
    let all = format!("{}{}", got.out, got.err);
    assert!(
        !all.contains(['\u{1b}', '\u{7}', '\u{9b}', '\u{202e}']),
        "{all:?}"
    );
    assert!(all.contains("\\u009b2J\\u202e"), "{all}");
}

#[test]
fn control_codes_in_logs_are_escaped() {
    let lab = Lab::new();
    let shrink = "[Partition t-0 broker=1] Shrinking ISR from 1,2,3 to 1,2.";
    lab.write(
        "escape.log",
        format!("[2026-03-01 00:01:00,000] WARN {CODES}{shrink}\n"),
    );
    assert_escaped(&lab.run(&["logs", "escape.log", "--verbose"]));
    assert_escaped(&lab.run(&["logs", &format!("missing{CODES}")]));
}

#[test]
fn control_codes_in_the_name_of_a_scenario_are_escaped() {
    // Windows allows no C0 code in the name of a file.
    let codes = CODES.replace(|c: char| cfg!(windows) && c < ' ', "");
    let (lab, name) = (Lab::new(), format!("a{codes}.toml"));
    lab.write(&name, SMALL);
    assert_escaped(&lab.run(&["validate", &name]));
    assert_escaped(&lab.run(&["trace", &name, "--to", "10ms"]));
}

#[test]
#[cfg(unix)]
fn counterexamples_and_shrunk_scenarios_replace_links() {
    let lab = Lab::new();
    lab.write("precious", "mine");
    let files = ["lost.toml", "small.toml", "small.story.md"];
    for file in files {
        symlink(lab.path("precious"), lab.path(file)).unwrap();
    }
    lab.run_line("isrlab check isr --profile pre-4485 --followers 1 --property stays-in-isr --save lost.toml --force").code(1);
    let expect = "[[expect]]\nthat = 'idle'\nholds = 'records_appended == 0'";
    lab.write("failing.toml", format!("{SMALL}{expect}"));
    lab.run_line("isrlab shrink failing.toml --out small.toml --force")
        .code(0);
    assert_eq!(lab.read("precious"), "mine");
    for file in files {
        assert!(!lab.path(file).is_symlink(), "{file}");
    }
}

#[test]
fn too_many_clients_for_the_partitions_are_refused() {
    let start = "title = 't'\nduration = '60s'\ncompare = 'kafka-4.4'\nbrokers = 3\n\
                 [[topic]]\nname = 'a'\n'replication.factor' = 3\npartitions = 100000\n";
    let producers = "[[producer]]\nname = 'p'\ncount = 100000\nrate = '1/s'\n".to_owned();
    let consumers = (0..21).map(|n| format!("[[consumer]]\nname = 'c{n}'\n"));
    for clients in [producers, consumers.collect()] {
        let (lab, text) = (Lab::new(), format!("{start}{clients}"));
        lab.write("many.toml", &text);
        lab.run_line("isrlab replay many.toml")
            .code(2)
            .err_has("too large to simulate");

        let request =
            serde_json::json!({ "type": "run", "text": text, "name": "many", "profiles": [] });
        let control = isrlab_runner::Control::default();
        let response = isrlab_playground::respond(&request.to_string(), 1, control);
        assert!(response.contains("too large to simulate"), "{response}");
    }
}

#[test]
#[cfg(unix)]
fn results_replace_links_and_do_not_wait_for_pipes() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    lab.write("precious", "mine");
    lab.run_line("isrlab replay small.toml --out out").code(0);
    for (file, command) in [
        (
            "junit.xml",
            "isrlab replay small.toml --no-files --junit junit.xml",
        ),
        ("trace.txt", "isrlab trace small.toml --out trace.txt"),
        (
            "out/index.html",
            "isrlab play --export out --module small.toml",
        ),
    ] {
        let path = lab.path(file);
        let _ = std::fs::remove_file(&path);
        symlink(lab.path("precious"), &path).unwrap();
        lab.run_line(command).code(2);
        let command = &format!("{command} --force");
        lab.run_line(command).code(0);
        assert_eq!(lab.read("precious"), "mine", "{command}");
        assert!(path.is_file() && !path.is_symlink(), "{command}");

        std::fs::remove_file(&path).unwrap();
        let mkfifo = std::process::Command::new("mkfifo").arg(&path).status();
        assert!(mkfifo.unwrap().success());
        lab.run_line(command).err_has("is not a regular file");
    }
    lab.run_line("isrlab replay small.toml --no-files --junit /dev/stdout")
        .code(0)
        .out_has("</testsuites>");
}

#[test]
fn odd_sentences_and_names_are_escaped_in_xml_and_csv() {
    // The file system of macOS rejects U+FFFE in a name.
    let name = if cfg!(target_os = "macos") {
        "=F(1).toml"
    } else {
        "=F(1)\u{fffe}.toml"
    };
    let lab = Lab::new();
    lab.write(
        name,
        include_str!("../../../../scenarios/tests/cases/verdicts/odd-names.toml"),
    );
    lab.run(&["replay", name, "--out", "o", "--junit", "o/j.xml"])
        .code(0);
    assert!(lab.read("o/j.xml").contains("a\\uffff"));
    assert!(lab.read("o/checks.csv").contains(",'=1+1,"));
    for name in lab.names("o") {
        let text = lab.read(&format!("o/{name}"));
        if name.ends_with(".xml") || name.ends_with(".svg") {
            assert!(!text.contains(['\u{fffe}', '\u{ffff}']), "{name}");
        } else if name.ends_with(".csv") {
            let has_formula = text
                .split([',', '\n', '"'])
                .any(|field| field.starts_with('='));
            assert!(!has_formula, "{name}");
        }
    }
}

#[test]
fn no_input_becomes_a_workflow_command() {
    let lab = Lab::new();
    for name in [
        "::warning::x.toml",
        "a\n ::error::x.toml",
        "##[error]x.toml",
    ] {
        // Windows allows no colon in the name of a file. The error about the missing file quotes it then.
        if !(cfg!(windows) && name.contains(':')) {
            lab.write(name, SMALL.replace("3s", "100ms"));
        }
        for command in ["replay", "validate", "shrink"] {
            let got = lab.run(&[command, name]);
            for line in got.out.lines().chain(got.err.lines()) {
                assert!(
                    !line.trim_start().starts_with("::") && !line.contains("##["),
                    "{}",
                    got.shown()
                );
            }
        }
    }
}

#[test]
fn a_sentence_adds_no_html_to_a_story() {
    let lab = Lab::new();
    let expect = "[[expect]]\nthat = '<img src=x> ``` ![a](b)'\nholds = 'records_appended == 0'";
    lab.write("s.toml", format!("{SMALL}{expect}"));
    lab.run_line("isrlab shrink s.toml --out o.toml").code(0);
    let page = lab.read("o.story.md");
    let (prose, _) = page.split_once("```mermaid").unwrap();
    assert!(
        prose.contains("&lt;img") && !prose.contains('<') && !prose.contains("]("),
        "{page}"
    );
}
