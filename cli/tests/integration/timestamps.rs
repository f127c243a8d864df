//! Limits on the timestamps of records.

use crate::cases::{lab, run_in};

#[test]
fn a_limit_on_timestamps_does_not_pass_before_an_election() {
    let lab = lab();
    lab.write(
        "s.toml",
        lab.read("cut-follower.toml")
            .replace(r#""partition", from = 1, to = [3]"#, "'pause', broker = 1")
            + "[[expect]]\nthat = 'sorted'\nholds = 'timestamp_records_back == 0'",
    );
    run_in(
        &lab,
        "replay s.toml --duration 22s --set topic.t.message.timestamp.type=LogAppendTime",
    )
    .out_has("cut short");
}
