//! Followers that leave the ISR, and commits that wait for them.

use super::lab_with_small_zones;
use super::one_seed::{metric, run, run_in};
use crate::cases::{lab_with, text_of};
use crate::common::{Lab, unwrapped};

/// Returns a scenario in which commits stall from 21 s to 51 s.
fn stalled_commits() -> String {
    text_of("cut-follower")
        .replace(r#"wait = "10s""#, "wait = '15s'")
        .replace("20/s", "5/s")
}

#[test]
fn a_stalled_or_slow_follower_does_not_pass_a_limit_on_the_outage() {
    let lab = Lab::new();
    let text = text_of("no-expectation");
    let cluster = text.split("kind =").next().unwrap();
    let rest = "at = '10s'\nfor = '20s'\n\
                [[expect]]\nthat = 'x'\nholds = 'unavailable_ms_max <= 10s'";
    for fault in [
        "'fetcher-stall'\nbroker = 2",
        "'link-delay'\nclient.broker = 2\nextra = '15s'",
    ] {
        lab.write("s.toml", format!("{cluster}kind = {fault}\n{rest}"));
        run_in(&lab, "replay s.toml --strict --no-files --duration 60s")
            .code(1)
            .out_has("got unavailable_ms_max");
    }
}

#[test]
fn a_removal_at_the_last_instant_is_no_staying_out() {
    assert_eq!(metric("replay flap.toml", "isr_stayed_out"), 0.0);
    assert_eq!(metric("replay flap.toml", "isr_left_at_end"), 2.0);
}

#[test]
fn a_removed_leader_was_not_behind() {
    let lab = lab_with_small_zones("zone-cut");
    run_in(&lab, "replay zone-cut.toml --out o");
    let rows = lab.rows("o/isr_changes.csv").into_iter();
    let times = rows
        .filter(|row| row["change"] == "shrink")
        .map(|row| row["since_caught_up_ms"].parse().unwrap_or(0));
    assert!(times.max().is_some_and(|ms| ms < 10_000));
}

#[test]
fn an_outage_lasts_as_long_as_the_rule_waits_for_a_follower() {
    // After 20 s, only the retry at `request.timeout.ms` makes the leader recompute its high watermark.
    let lab = lab_with("cut-follower");
    for (wait, seconds, code) in [("10s", 14.0, 0), ("20s", 30.0, 1), ("1h", 40.0, 1)] {
        let line = format!(
            "isrlab replay cut-follower.toml --strict --seed 1 --set rule.wait={wait} --no-files --format json"
        );
        let results = lab.run_line(&line).code(code).json();
        let outage_ms = &results["cells"][0]["metrics"]["unavailable_ms_max"]["max"];
        assert_eq!((outage_ms.as_f64().unwrap() / 1e3).round(), seconds);
    }
}

#[test]
fn writable_is_false_until_the_leader_commits_again() {
    run("replay cut-follower.toml --strict --set rule.wait=15s")
        .code(1)
        .out_has("writable = false");
}

#[test]
fn only_a_stall_under_the_premise_counts_and_no_other_outage_hides_it() {
    let lab = Lab::new();
    // The later outage is longer than the stall.
    let later = "fault = [{ name = 'later', kind = 'partition', from = 1, to = [2, 3], at = '80s', for = '40s' }, ";
    for (premise, code) in [
        (r#"fault("cut")"#, 1),
        ("time < 30s", 0),
        ("time > 40s && time < 80s", 0),
        ("time > 30s && time < 80s", 1),
        // This invariant cannot fail.
        ("writable", 3),
    ] {
        let text = stalled_commits()
            .replace("70s", "130s")
            .replace("fault = [", later)
            .replace(
                "condition =",
                &format!("premise = '{premise}', condition ="),
            );
        lab.write("s.toml", text);
        run_in(&lab, "replay s.toml --strict --no-files").code(code);
    }
}

#[test]
fn a_stall_counts_with_a_following_outage_at_the_end_and_in_a_premise() {
    let lab = Lab::new();
    let text = stalled_commits().replace("16s", "25s");
    let crash = "fault = [{ name = 'crash', kind = 'crash', broker = 1, at = '44s', restart.after = '10s' }, ";
    for text in [
        text.replace("fault = [", crash),
        text.replace("70s", "45s"),
        text.replace(
            r#"condition = "writable", within = "25s""#,
            "premise = '!writable', condition = 'time < 40s'",
        ),
    ] {
        lab.write("s.toml", text);
        run_in(&lab, "replay s.toml --strict --no-files")
            .code(1)
            .out_has("writable = false");
    }
}

#[test]
fn the_output_says_what_was_not_tested_of_a_rule() {
    run("replay cut-follower.toml --profile kafka-4.4 --profile kafka-4.4+own --seeds 2")
        .out_has("Not tested under kafka-4.4+own: high-watermark-advances, leaves-in-time");
    let lab = Lab::new();
    lab.write("r.toml", "high.watermark.waits = 'base || isr_size > 2'");
    lab.run_line("isrlab check isr --rule r.toml --followers 1 --lag 2")
        .out_has("r counts replicas")
        .out_has("Never tested: comparison \"isr_size > 2\"");
}

#[test]
fn a_parameter_without_its_unit_is_an_error_of_the_override() {
    lab_with("cut-follower")
        .run_line("isrlab replay cut-follower.toml --set rule.wait=5000")
        .code(2)
        .err_has("error: --set");
}

#[test]
fn a_longer_request_timeout_lets_a_slow_fetch_finish() {
    let run = |timeout| run(&format!("replay fetch-times-out.toml --set {timeout}"));
    run("request.timeout.ms=39s")
        .code(3)
        .out_has("the new replica never joins: isr_expands = 0");
    run("request.timeout.ms=41s")
        .code(1)
        .out_has("✗ each response needs 40 s");
}

#[test]
fn a_replica_that_a_reassignment_removed_did_not_stay_out() {
    let lab = Lab::new();
    let scenario = r#"
title = "x"
duration = "60s"
brokers = 3
compare = "kafka-3.9"
topic = [{ name = "a", replicas = [1, 2, 3] }]
producer = [{ name = "p", rate = "1/s" }]
[[fault]]
name = "f"
at = "5s"
"#;
    for (fault, stays_out) in [
        ("kind = 'reassignment'\nreplicas = [1, 2]", false),
        ("kind = 'crash'\nbroker = 3", true),
    ] {
        lab.write("s.toml", format!("{scenario}{fault}"));
        let got = lab
            .run_line("isrlab replay s.toml --out o --verbose")
            .code(0);
        let stayed_out = &lab.rows("o/summary.csv")[0]["isr_stayed_out"];
        assert_eq!(stayed_out != "0", stays_out);
        let is_reported = unwrapped(&got.out).contains("not healthy at the end");
        assert_eq!(is_reported, stays_out, "{}", got.shown());
    }
}
