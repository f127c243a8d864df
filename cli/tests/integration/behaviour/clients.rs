//! Producers: their versions, retries, connections and duplicates.

use super::one_seed::{run, run_in};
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

/// Otherwise the case would pass even if the copy never reached the check of its sequence number.
#[test]
fn the_late_copy_is_appended_without_idempotence() {
    let lab = Lab::new();
    let case =
        include_str!("../../../../scenarios/tests/cases/clients/late-copy-of-old-epoch.toml")
            .replace("idempotence = true", "idempotence = false")
            .replace("records_appended == 12", "records_appended == 13");
    lab.write("s.toml", case);
    lab.run_line("isrlab replay s.toml --no-files --set open.ended=true --seed 1")
        .code(0)
        .out_has("records_failed = 1")
        .out_has("records_appended = 13");
}

/// The leader is cut off, so many requests are on the way at the same time.
#[test]
fn requests_without_responses_are_counted_and_told_apart() {
    let lab = Lab::new();
    let cut = "[[fault]]\nname = 'cut'\nkind = 'partition'\nfrom = 1\nat = '10s'\nfor = '1h'";
    let cluster =
        "title = 't'\nduration = '20s'\nbrokers = 2\n[[topic]]\nname = 't'\nreplicas = [1, 2]";
    lab.write(
        "s.toml",
        format!("{cluster}\n[[producer]]\nname = 'p'\nacks = 0\narrivals = {{ rate = '10/s', first = '0s' }}\n{cut}"),
    );
    lab.run_line("isrlab replay s.toml --out o --profile kafka-3.9")
        .out_has("without outcome 101");
    assert_eq!(lab.rows("o/summary.csv")[0]["records_offered"], "201");
    let trace = lab.run_line("isrlab trace s.toml --profile kafka-3.9 --from 15s --kind Produce");
    trace
        .out_has("first_record=150 ")
        .out_has("first_record=151 ");
}

#[test]
fn a_wait_for_a_connection_names_its_setting() {
    let replay = "replay zone-cut.toml --duration 85s --set producer.app.rate=25/s \
                  --set broker.session.timeout.ms=4s";
    // With acks=all, the request for metadata can wait behind a write until the election.
    run(&format!(
        "{replay} --set producer.app.request.timeout.ms=2s --set producer.app.acks=1 --verbose"
    ))
    .code(1)
    .out_has("socket.connection.setup.timeout.ms");
    run(&format!(
        "{replay} --properties producer.properties --allow not-simulated.controller-loss"
    ))
    .code(0);
}

#[test]
fn a_duplicate_after_the_end_of_the_load_counts() {
    let text = r#"
        title = 't'
        duration = '3s'
        brokers = 3
        topic = [{ name = 't', replicas = [1, 2, 3] }]
        producer = [{ name = 'p', rate = '10/s', enable.idempotence = false }]
        fault = [
          { name = 'gc', kind = 'pause', broker = 3, at = '1s', for = '1500ms' },
          { name = 'kill', kind = 'crash', broker = 1, at = '2s' },
        ]
        expect = [{ that = 'once', holds = 'records_duplicated == 0' }]
    "#;
    let lab = Lab::new();
    lab.write("s.toml", text);
    run_in(&lab, "replay s.toml --no-files").code(1);
    run_in(&lab, "replay s.toml --no-files --duration 20s")
        .code(1)
        .out_has("got records_duplicated = 1");
}
