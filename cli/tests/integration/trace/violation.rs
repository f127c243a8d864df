//! A run that violates a property.

use crate::common::{KAFKA_13141, Lab};

#[test]
fn the_violation_is_the_last_line_in_every_format() {
    let lab = Lab::new();
    lab.write("kafka-13141.toml", KAFKA_13141);
    let run = |options| {
        lab.run_line(&format!(
            "isrlab trace kafka-13141.toml --profile kafka-3.9-zk {options}"
        ))
        .code(0)
    };
    for options in ["--format text", "--format jsonl", "--from 4.04s --to 5s"] {
        let got = run(options).out_has("truncation").out_has("logs-differ");
        let last = got.out.lines().last().unwrap();
        assert!(
            ["violation", "no-divergence", "orders-0"]
                .iter()
                .all(|part| last.contains(part)),
            "{last}"
        );
    }
    run("--around violation")
        .out_has(" violation ")
        .err_has("the first violation is at 4.125 s");
}
