//! The reasons for outages and violations, in the terminal, `incidents.csv` and the playground.

use isrlab_runner::Control;
use serde_json::{Value, json};

use crate::common::*;

/// Returns a folder with the files of `scenarios/tests/new-users`.
fn lab() -> Lab {
    Lab::with_files_of("scenarios/tests/new-users")
}

/// Replays with the short timeouts of the guide. Returns the unwrapped output, and the first incident's reasons.
fn replay_fast(args: &str, code: i32) -> (String, String) {
    let lab = lab();
    let got = lab
        .run_line(&format!(
            "isrlab replay {args} --properties fast.properties --duration 85s \
             --set topic.orders.partitions=6 --seed 1 --allow min.insync.replicas --out o"
        ))
        .code(code);
    (
        unwrapped(&got.out),
        lab.rows("o/incidents.csv")[0]["reasons"].clone(),
    )
}

/// Returns the steps that the playground lists for a scenario.
fn steps(text: &str) -> Vec<Value> {
    let request = json!({ "type": "run", "text": text, "name": "mine", "profiles": [] });
    let response = isrlab_playground::respond(&request.to_string(), 1, Control::default());
    let run: Value = serde_json::from_str(&response).unwrap();
    run["playbacks"][0]["events"].as_array().unwrap().clone()
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in {text}");
}

#[test]
fn a_producer_inside_a_lost_zone_is_named_and_its_wait_comes_first() {
    let (out, reasons) = replay_fast("clients.toml", 1);
    assert_has(&out, "pa in rack a could not reach broker");
    assert_has(&reasons, "clients cannot reach the leader");

    let (_, reasons) = replay_fast("producers-outside-lost-zone.toml", 0);
    assert!(!reasons.contains("TCP"), "{reasons}");
}

#[test]
fn the_lag_limit_ends_the_outage_of_a_cut_between_two_zones() {
    let replay = "isrlab replay two-zones.toml --properties fast.properties --duration 85s --no-files \
        --seed 1 --allow min.insync.replicas";
    lab()
        .run_line(replay)
        .code(1)
        .out_has("the leader waited for its follower on broker 4");
    lab()
        .run_line(&format!("{replay} --set replica.lag.time.max.ms=5s"))
        .code(0);
}

#[test]
fn repeated_waits_for_a_follower_are_counted() {
    let lab = lab();
    let got = lab
        .run_line("isrlab replay stalls.toml --rule calm.toml -v --out o")
        .code(1);
    let out = unwrapped(&got.out);
    assert_has(&out, "the leader waited for its follower on broker 3");
    assert_has(&out, "12.1–124.6 s, 10 times");
    assert_has(&out, "broker 3 paused 10 times from 12.05 s on");

    let rows = lab.rows("o/incidents.csv");
    assert_has(&rows[0]["reasons"], "a follower is missing");
    assert_has(&rows[1]["reasons"], "a follower is missing");
}

#[test]
fn a_custom_rule_is_the_cause_if_the_guarantee_holds_without_it() {
    let lab = lab();
    let got = lab
        .run_line("isrlab replay stalls.toml --rule calm.toml --out o")
        .code(1);
    let out = unwrapped(&got.out);
    assert_has(&out, "why The cause is the rule calm.");
    assert_has(&out, "try Kafka without the rule calm: the check held");
    assert_has(&out, "fetches all new records at least every 15");
    assert!(
        !out.contains("unknown") && !out.contains("new bug"),
        "{out}"
    );
    assert_has(&lab.read("o/checks.csv"), ",unknown,");
}

#[test]
fn the_step_of_an_outage_names_its_fault() {
    let steps = steps(&crate::cases::lab().read("repeated-stalls.toml"));
    let outage = steps
        .iter()
        .find(|step| step["summary"].to_string().contains("Writes wait"));
    assert_has(&outage.unwrap()["causes"].to_string(), r#"\"slow\""#);
}

#[test]
fn a_crash_is_no_cause_of_a_refused_size() {
    for (record, error, cause) in [
        (
            "record.bytes = '2MB'",
            "RecordTooLargeException",
            "A record is larger than its producer accepts.",
        ),
        (
            "record.bytes = 5000",
            "MESSAGE_TOO_LARGE",
            "The batch exceeds max.message.bytes.",
        ),
    ] {
        let steps = steps(&format!(
            "title = 't'\nduration = '20s'\nbrokers = 3
            topic = [{{ name = 't', replicas = [1, 2, 3], max.message.bytes = 2000 }}]
            producer = [{{ name = 'p', rate = '1/s' }}, {{ name = 'large', {record}, arrivals = {{ kind = 'recorded', times = ['5s'] }} }}]
            fault = [{{ name = 'f', kind = 'crash', broker = 3, at = '2s' }}]"
        ));
        let refusal = steps
            .iter()
            .find(|step| step["summary"].to_string().contains(error));
        assert_eq!(refusal.unwrap()["causes"], json!([cause]));
    }
}

#[test]
fn the_step_of_each_election_has_the_time_and_the_old_leader_of_its_event() {
    let lab = lab();
    // Elections need no load, and a failed expectation would be repeated by experiments.
    let text = lab
        .read("prod.toml")
        .replace("50/s", "2/s")
        .replace("150s", "100s");
    let (scenario, _) = text.split_once("expect =").unwrap();
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --out o").code(0);
    let steps = steps(scenario);

    let mut elections = lab.rows("o/events.csv");
    elections.retain(|row| row["event"] == "election");
    assert_eq!(elections.len(), 8);

    for row in elections {
        let name = format!("orders-{}", row["partition"]);
        let step = steps
            .iter()
            .find(|step| {
                let text = step["summary"].as_str().unwrap();
                text.contains("is elected")
                    && text
                        .split([' ', ',', '(', ')', ':'])
                        .any(|word| word == name)
            })
            .expect(&name);

        let time_ms: f64 = row["time_ms"].parse().unwrap();
        assert!(
            (step["at"].as_f64().unwrap() - time_ms).abs() < 1e-3,
            "{name}: {step}"
        );
        assert_has(
            &step["causes"].to_string(),
            &format!("fenced broker {}", row["old_leader"]),
        );
    }

    // Followers rejoin one by one, so their merged step gives the last time too.
    assert_has(&json!(steps).to_string(), ": the last at ");
}

#[test]
fn no_timeout_gets_the_credit_for_the_end_of_a_cut() {
    let got = lab()
        .run_line("isrlab replay clients.toml --set producer.request.timeout.ms=3s --duration 85s --no-files")
        .code(1);
    let out = unwrapped(&got.out);
    assert_has(&out, "pa in rack a could not reach broker");
    assert!(
        !out.contains("The wait ended with") && !out.contains("For most of the wait"),
        "{out}"
    );
}

#[test]
fn a_rule_is_the_cause_of_its_removals_even_if_its_base_fails_too() {
    let lab = lab();
    lab.write(
        "eager.toml",
        "leaves = \"lag > 0\"\ncheck.period = \"100ms\"",
    );
    let command = "isrlab replay kafka-4485 --rule eager.toml --profile pre-4485+eager \
                   --duration 25s --no-files --verbose";
    lab.run_line(command)
        .code(1)
        .out_has("tried removing the rule eager and")
        .out_has("but the check did not hold in every repetition")
        .out_has("The cause is the rule eager.")
        .out_lacks("new bug");
}
