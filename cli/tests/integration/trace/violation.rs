//! A run that violates a property.

use crate::common::{KAFKA_13141, Lab};

#[test]
fn the_violation_is_the_last_line_in_every_format() {
    let lab = Lab::new();
    lab.write("kafka-13141.toml", KAFKA_13141);
    let run = |format: &'static str| {
        let window = [
            "--profile",
            "kafka-3.9-zk",
            "--from",
            "4.04s",
            "--to",
            "5s",
            "--format",
            format,
        ];
        let args: Vec<&str> = ["trace", "kafka-13141.toml"]
            .into_iter()
            .chain(window)
            .collect();
        lab.run(&args).code(0)
    };
    let text = run("text");
    let last = text.out.lines().rev().nth(2).unwrap();
    assert!(
        last.contains(" violation ") && last.contains("no-divergence is violated since 4.211 s"),
        "{}",
        text.shown()
    );
    let jsonl = run("jsonl");
    let lines: Vec<serde_json::Value> = jsonl
        .out
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let (violation, end) = (&lines[lines.len() - 2], &lines[lines.len() - 1]);
    assert_eq!(
        (&violation["kind"], &violation["partition"]),
        (&"violation".into(), &"orders-0".into())
    );
    assert_eq!(
        (&end["run"], &end["time_ms"]),
        (&"complete".into(), &5000.into())
    );
    let truncated = lines
        .iter()
        .find(|line| line["kind"] == "truncated")
        .expect("a log that was cut");
    assert!(truncated["leo"].as_i64() < truncated["from_offset"].as_i64());
}
