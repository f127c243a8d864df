//! The note on clients that differ between compared profiles.

use crate::common::{Lab, SMALL};

#[test]
fn a_replay_names_the_client_settings_that_differ() {
    let lab = Lab::new();
    lab.write("s.toml", SMALL);
    let replay = |more: &str| {
        lab.run_line(&format!("isrlab replay s.toml --no-files {more}"))
            .code(0)
    };
    let versions = "--profile kafka-2.5 --profile kafka-4.4";
    replay(versions).out_has("differ in their clients: acks 1 or all, idempotence off or on");
    assert!(
        !replay(&format!("{versions} --set producer.p.acks=1"))
            .out
            .contains("acks 1")
    );
    assert!(
        !replay(&format!("{versions} --set producer.p.client.version='3.7'"))
            .out
            .contains("their clients")
    );
}
