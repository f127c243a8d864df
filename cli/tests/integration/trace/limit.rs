//! `--limit`.

use super::refused;
use crate::common::Lab;

#[test]
fn omitted_lines_are_counted_and_reported() {
    let lab = Lab::new();
    let got = lab.run(&["trace", "kafka-4485-stall"]).code(3);
    let got = got
        .err_has("note: only the first 10,000 of 75,767 lines, up to ")
        .err_has("--limit none");
    assert_eq!(got.out.lines().count(), 10_000 + 6);
    got.out_has("10,000 lines of 30,828 events; 65,767 lines omitted\n");
    let few = [
        "trace",
        "kafka-4485-stall",
        "--format",
        "jsonl",
        "--limit",
        "3",
    ];
    let got = lab
        .run(&few)
        .code(3)
        .out_has("\"lines\":3,\"left_out_lines\":75764");
    assert_eq!(got.out.lines().count(), 5, "{}", got.shown());
    let all = ["trace", "kafka-4485-stall", "--limit", "none"];
    assert_eq!(lab.run(&all).code(0).out.lines().count(), 75_767 + 6);
}

#[test]
fn invalid_limits_are_refused() {
    let lab = Lab::new();
    for limit in ["0", "-1", "many", ""] {
        refused(
            &lab,
            2,
            &["kafka-4485-stall", "--limit", limit],
            "expected a number from 1, or none",
        );
    }
}
