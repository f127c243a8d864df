//! `--out` and write errors.

use super::refused;
use crate::common::{Got, Lab};

const WINDOW: [&str; 6] = [
    "trace",
    "kafka-4485-stall",
    "--around",
    "isr-shrink",
    "--profile",
    "pre-4485",
];

fn with<'a>(options: &[&'a str]) -> Vec<&'a str> {
    WINDOW.iter().chain(options).copied().collect()
}

#[test]
fn a_file_has_the_same_bytes_as_standard_output() {
    let lab = Lab::new();
    for format in ["text", "jsonl"] {
        let printed = lab.run(&with(&["--format", format])).code(0).out;
        let got = lab
            .run(&with(&["--format", format, "--out", format]))
            .code(0)
            .out_is("");
        got.err_has(&format!("lines in {format}"));
        assert!(lab.read(format) == printed, "{format}");
        assert!(
            lab.run(&with(&["--format", format, "--out", "-"]))
                .code(0)
                .out
                == printed,
            "{format}"
        );
    }
    assert_eq!(lab.names("."), ["jsonl", "text"]);
}

#[test]
fn unwritable_paths_are_reported() {
    let lab = Lab::new();
    let nowhere = with(&["--out", "no/such/folder/trace.txt"]);
    lab.run(&nowhere)
        .code(3)
        .out_is("")
        .err_has("error: failed to write no/such/folder/trace.txt: ");
    std::fs::create_dir(lab.path("folder")).unwrap();
    lab.run(&with(&["--out", "folder"]))
        .code(3)
        .err_has("error: failed to write folder: ");
    assert!(lab.names("folder").is_empty());
}

#[test]
fn an_existing_file_is_replaced_atomically() {
    let lab = Lab::new();
    lab.write("trace.txt", "before");
    refused(
        &lab,
        4,
        &[
            "healthy",
            "--kind",
            "election",
            "--to",
            "1s",
            "--out",
            "trace.txt",
            "--force",
        ],
        "error: no event matches",
    );
    assert_eq!(lab.read("trace.txt"), "before");
    lab.run(&with(&["--out", "trace.txt", "--force"])).code(0);
    assert!(
        lab.read("trace.txt")
            .starts_with("kafka-4485-stall under pre-4485")
    );
}

#[test]
fn a_broken_pipe_is_not_an_error() {
    // The reader is gone before the first write, so a short trace is enough.
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);

    let lab = Lab::new();
    let output = lab
        .command(&[
            "trace",
            "kafka-4485-stall",
            "--to",
            "500ms",
            "--profile",
            "pre-4485",
        ])
        .stdout(writer)
        .output()
        .unwrap();
    Got::of("trace … | head".to_owned(), output)
        .code(0)
        .err_is("");
}
