//! Limits on the timestamps of records.

use super::one_seed::run_in;
use crate::cases::text_of;
use crate::common::Lab;

#[test]
fn a_limit_on_timestamps_does_not_pass_before_an_election() {
    let lab = Lab::new();
    lab.write(
        "s.toml",
        text_of("cut-follower")
            .replace(r#""partition", from = 1, to = [3]"#, "'pause', broker = 1")
            + "[[expect]]\nthat = 'sorted'\nholds = 'timestamp_records_back == 0'",
    );
    run_in(
        &lab,
        "replay s.toml --no-files --duration 22s --set topic.t.message.timestamp.type=LogAppendTime",
    )
    .out_has("cut short");
}

#[test]
fn the_table_has_the_time_of_each_wrapper() {
    let lab = Lab::new();
    lab.run_line("isrlab replay kafka-3026 --out out").code(0);
    let rows = lab.rows("out/timestamps.csv");
    assert_eq!(rows.len(), 3 * 135);
    for batch in rows.chunks(3) {
        let newest = &batch[2];
        let expected = match (&*newest["topic"], &*newest["outcome"]) {
            (_, "rejected") => "",
            ("no-check", _) => &newest["sent_ms"],
            ("create-time", _) => "-1",
            _ => &newest["broker_clock_ms"],
        };
        assert!(
            batch.iter().all(|record| record["wrapper_ms"] == expected),
            "{batch:?}"
        );
    }
}

#[test]
fn the_answer_follows_the_limit() {
    let got = Lab::new().run_line(
        "isrlab replay kafka-3026 --no-files --set topic.create-time.max.message.time.difference.ms=14s",
    );
    got.out_has("CreateTime with a limit of 14 s rejected 60 of 135 records");
}
