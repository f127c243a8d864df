//! Invalid and empty windows.

use super::{lines, refused};
use crate::common::{Lab, SMALL};

#[test]
fn invalid_windows_are_refused() {
    let lab = Lab::new();
    let wrong = |options: &[&str], wanted: &str| {
        let args: Vec<&str> = ["kafka-4485-stall"]
            .iter()
            .chain(options)
            .copied()
            .collect();
        refused(&lab, 2, &args, wanted);
    };
    wrong(
        &["--from", "3s", "--to", "2s"],
        "error: --from 3s --to 2s: the window ends before it starts; accepted: ",
    );
    wrong(
        &["--to", "2h"],
        "error: --to 7200s: is after the end of the run; accepted: up to ",
    );
    wrong(
        &["--from", "7200.000000001s"],
        "error: --from 7200.000000001s: is after the end of the run",
    );
    wrong(
        &["--from", "5"],
        "invalid value '5' for '--from <TIME>': duration \"5\" has no unit",
    );
    wrong(&["--to", "-1s"], "invalid value '-1s' for '--to <TIME>'");
    wrong(&["--to", "NaN"], "invalid value 'NaN' for '--to <TIME>'");
}

#[test]
fn the_ends_of_a_window_are_in_it() {
    let lab = Lab::new();
    let got = lab.run(&[
        "trace",
        "kafka-4485-stall",
        "--from",
        "20s",
        "--to",
        "20s",
        "--kind",
        "isr-shrink",
    ]);
    got.code(0).out_has(" isr-shrink ");
    lab.run(&[
        "trace",
        "kafka-4485-stall",
        "--duration",
        "70s",
        "--from",
        "70s",
    ])
    .code(0)
    .out_has(" isr-check ");
}

#[test]
fn nothing_in_the_window_is_exit_code_4() {
    let lab = Lab::new();
    lab.write("small.toml", SMALL);
    let empty = ["small.toml", "--from", "0.6ms", "--to", "0.7ms", "--format"];
    for format in ["text", "jsonl"] {
        let args: Vec<&str> = empty
            .iter()
            .copied()
            .chain([format, "--out", "trace"])
            .collect();
        refused(
            &lab,
            4,
            &args,
            "error: no event matches from 0.000600 s to 0.000700 s",
        );
    }
    let never = ["small.toml", "--kind", "election"];
    refused(&lab, 4, &never, "no event matches");
    let filtered = ["small.toml", "--kind", "typo"];
    refused(&lab, 4, &filtered, "these kinds occur: ");
    assert_eq!(lab.names("."), ["small.toml"], "no file is left behind");
}

#[test]
fn a_window_equals_the_same_part_of_a_longer_one() {
    let run = |window| {
        Lab::new()
            .run_line(&format!(
                "isrlab trace kafka-4485-stall --format jsonl {window}"
            ))
            .code(0)
            .out
    };
    let long = run("--from 19s --to 21s");
    let time = |line: &str| {
        serde_json::from_str::<serde_json::Value>(line).unwrap()["time_ms"]
            .as_f64()
            .unwrap()
    };
    let (events, last) = long.trim_end().rsplit_once('\n').unwrap();
    assert!(events.lines().map(time).is_sorted() && last.contains("violation"));
    let part = long
        .lines()
        .filter(|line| (19_990.0..=20_055.0).contains(&time(line)));
    assert!(part.eq(run("--from 19.99s --to 20.055s").lines()));
}

#[test]
fn the_end_of_a_window_does_not_end_an_outage() {
    let lab = Lab::new();
    let mut long = lines(&lab, "forgotten-proposal --from 4s --to 10s");
    long.retain(|line| line["time_ms"].as_f64() <= Some(4005.0));
    assert_eq!(
        lines(&lab, "forgotten-proposal --from 4s --to 4.005s"),
        long
    );
}
