//! Outages, as the records show them.

use serde_json::Value;

use crate::cases::text_of;
use crate::common::{Got, Lab, total, unwrapped};

/// A harmless fault that the first burst meets. With the missed fault allowed, only the missed period leaves a limit untested.
const MET_FAULT: &str = "{ name = 'met', kind = 'pause', broker = 1, at = '1s', for = '100ms' }";

/// Replays one seed, unless the options choose the seeds.
fn replay(scenario: &str, options: &str) -> Got {
    let seed = if options.contains("--seed") {
        ""
    } else {
        "--seed 1"
    };
    replay_all_seeds(scenario, &format!("{options} {seed}"))
}

/// Tries the default of 20 seeds, to find a false alarm that only some of them raise.
fn replay_all_seeds(scenario: &str, options: &str) -> Got {
    let lab = Lab::new();
    lab.write("s.toml", scenario);
    lab.run_line(&format!(
        "isrlab replay s.toml --strict --no-files {options}"
    ))
}

#[track_caller]
fn results(scenario: &str, options: &str, code: i32) -> Value {
    replay(scenario, &format!("--format json {options}"))
        .code(code)
        .json()
}

fn seconds(results: &Value, metric: &str) -> f64 {
    results["cells"][0]["metrics"][metric]["max"]
        .as_f64()
        .unwrap()
        / 1e3
}

/// An outage begins with the first send after its fault, which is up to 50 ms later.
#[test]
#[ignore = "slow: .ci/run"]
fn an_outage_counts_whatever_causes_it() {
    for (name, duration, length_s) in [
        ("second-producer", "85s", 59.95..70.0),
        ("short-delivery", "85s", 59.95..70.0),
        ("producer-stall", "85s", 59.95..70.0),
        ("acks-one", "80s", 30.0..46.0),
        ("many-stalls", "120s", 48.0..120.0),
        ("outage-then-stall", "75s", 16.0..60.0),
        ("stall-then-outage", "75s", 16.0..60.0),
        ("copying-follower", "60s", 17.0..20.0),
        ("cut-alone", "55s", 24.95..30.0),
        ("cut-bystander", "55s", 24.95..30.0),
        ("cut-link-stall", "55s", 24.95..30.0),
        ("repeated-stalls", "95s", 59.0..70.0),
    ] {
        let results = results(&text_of(name), &format!("--duration {duration}"), 1);
        let outage_s = seconds(&results, "unavailable_ms_max");
        assert!(length_s.contains(&outage_s), "{name}: {outage_s}");
    }
}

#[test]
fn records_wait_for_their_commit_with_any_acks() {
    for acks in ["0", "1"] {
        let results = results(
            &text_of("controller-down"),
            &format!("--set producer.p.acks={acks}"),
            0,
        );
        for metric in ["unavailable_ms_max", "produce_wait_ms_max"] {
            assert!(
                (278.95..300.0).contains(&seconds(&results, metric)),
                "{metric}"
            );
        }
        assert!(seconds(&results, "produce_latency_max_ms") < 0.1);
    }
}

#[test]
fn an_outage_does_not_last_until_a_sticky_producer_returns() {
    let results = results(&text_of("sticky"), "--seeds 10", 0);
    assert!((3.0..14.0).contains(&seconds(&results, "unavailable_ms_max")));
}

#[test]
fn the_threshold_decides_which_records_are_late() {
    let results = results(&text_of("cut-alone"), "--set outage.threshold=40s", 3);
    assert_eq!(seconds(&results, "unavailable_ms_max"), 0.0);
    assert!(seconds(&results, "produce_wait_ms_max") >= 24.95);
}

#[test]
fn writable_is_false_exactly_during_an_outage() {
    // A send meets the start of the cut. Otherwise a limit just above the outage is not tested.
    let pinned = "arrivals = { rate = '20/s', first = '0s' }";
    let scenario = text_of("short-delivery")
        .replace("rate = \"20/s\"", pinned)
        .replace("120s", "80s");
    let outage_ms = seconds(&results(&scenario, "", 1), "unavailable_ms_max") * 1e3;
    for (limit_ms, code) in [(outage_ms.ceil() - 1.0, 1), (outage_ms.ceil(), 0)] {
        let results = results(&scenario.replace("12s", &format!("{limit_ms}ms")), "", code);
        let status = if code == 0 { "held" } else { "violated" };
        for name in ["i1", "no outage exceeds 12 s"] {
            assert_eq!(total(&results, name)["check"]["status"], status, "{name}");
        }
    }
}

#[test]
fn an_invariant_is_not_tested_if_its_premise_is_shorter_than_its_limit() {
    let scenario = text_of("short-premise");
    replay(&scenario, "").code(3).out_has("never applied");
    for (premise, code) in [
        ("time > 40s && time < 44s", 3),
        ("time > 40s && time < 46s", 1),
        ("time > 20s && time < 26s", 0),
    ] {
        let scenario = scenario
            .replace("fault(\"f1\")", premise)
            .replace("at = \"5s\"", "at = \"35s\", restart.after = \"40s\"");
        replay(&scenario, "").code(code);
    }
}

#[test]
fn a_reason_names_the_timeout_that_ended_the_wait() {
    let out = unwrapped(&replay(&text_of("short-timeout-reason"), "--verbose").out);
    assert!(
        out.contains("request.timeout.ms") && !out.contains("socket.connection"),
        "{out}"
    );
}

#[test]
fn a_wait_for_metadata_is_not_taken_for_a_full_buffer() {
    // A busy producer learns that broker 1 is the last one, so it soon rebootstraps.
    let lab = Lab::new();
    lab.write("s.toml", text_of("real-outage-blocks-send"));
    lab.run_line("isrlab replay s.toml --set producer.app.rate=100/s --out o");
    let rows = lab.rows("o/waits.csv");
    let first = rows.iter().filter(|row| row["wait"] == "1");
    let causes: Vec<_> = first.map(|row| row["cause"].as_str()).collect();
    assert_eq!(causes, ["no-leader", "no-leader", "no-metadata"]);
}

#[test]
fn limits_are_not_tested_without_valid_records() {
    let rejected = "--set producer.p.max.request.size=3MB --set producer.p.acks=0";
    // With acks=0, a record that the broker rejects is also lost.
    for (options, code) in [("", 3), (rejected, 1)] {
        let results = results(&text_of("nothing-written"), options, code);
        for name in [
            "i1",
            "no outage exceeds 12 s",
            "no record waits for over 12 s",
        ] {
            assert_eq!(
                total(&results, name)["check"]["status"],
                "not-tested",
                "{name}"
            );
        }
    }
}

#[test]
fn limits_below_a_period_that_the_load_missed_are_not_tested() {
    for (limit, code, status) in [("10s", 3, "not-tested"), ("90s", 0, "held")] {
        let scenario = text_of("missed-by-load")
            .replace("fault = [", &format!("fault = [{MET_FAULT}, "))
            .replace("<= 10s", &format!("<= {limit}"))
            + &format!(
                "invariant = [{{ name = 'i', condition = 'writable', within = '{limit}' }}]"
            );
        let results = results(&scenario, "--allow fault.f", code);
        assert!(seconds(&results, "leaderless_ms_max") >= 80.0);
        for name in ["i", "outages are short"] {
            assert_eq!(total(&results, name)["check"]["status"], status, "{name}");
        }
    }
}

#[test]
fn a_load_that_ends_during_a_series_of_failures_does_not_pass() {
    replay(&text_of("short-delivery"), "--duration 12s").code(3);
    // Each record fails immediately, while the producer's other partition on that broker works.
    let scenario = "title = 't'\nduration = '30s'\nbrokers = 3\nsettings = { min.insync.replicas = 2 }\n\
        topic = [{ name = 't', replicas = [[1, 2], [1, 3]] }]\n\
        producer = [{ name = 'p', rate = '1/s', partition = 'round-robin', retries = 0, enable.idempotence = false }]\n\
        fault = [{ name = 'f', kind = 'shutdown', broker = 3, at = '10.5s' }]";
    replay(scenario, "--profile kafka-3.3")
        .code(3)
        .out_has("t-1");
}

#[test]
fn an_outage_has_ended_if_the_producer_reaches_the_new_leader() {
    let scenario = text_of("sticky").replace(", restart.after = \"20s\"", "");
    replay(&scenario, "--seeds 10 --duration 100s").code(0);
}

#[test]
fn a_mirror_shows_the_outage_of_its_target() {
    let scenario = "title = 't'\nduration = '60s'\nbrokers = 3\n\
        topic = [{ name = 'a', replicas = [1] }, { name = 'b', replicas = [2, 3] }]\n\
        producer = [{ name = 'p', topic = 'a', rate = '20/s' }]\n\
        mirror = [{ name = 'm', source = 'a', target = 'b' }]\n\
        fault = [{ name = 'f', kind = 'pause', broker = 3, at = '10s', for = '5s' }]";
    let results = results(scenario, "", 0);
    assert_eq!(seconds(&results, "unavailable_ms_max").round(), 5.0);
    assert!(seconds(&results, "produce_wait_ms_max") < 1.0);
}

#[test]
fn records_that_never_arrive_wait_until_the_next_is_done() {
    // The producer finds the new leader after its metadata expires. A newer client would keep
    // reconnecting to the old one.
    let scenario = "title = 't'\nduration = '200s'\nbrokers = 3\n\
        topic = [{ name = 't', replicas = [1, 2, 3] }]\n\
        producer = [{ name = 'p', rate = '5/s', acks = '0', metadata.max.age.ms = '20s', client.version = '2.3' }]\n\
        fault = [{ name = 'f', kind = 'partition', from = 1, at = '10s', for = '1h' }]";
    let outage_s = seconds(&results(scenario, "", 3), "unavailable_ms_max");
    assert!((7.0..70.0).contains(&outage_s), "{outage_s}");
}

#[test]
fn a_missed_period_counts_at_the_end_and_for_the_longest_latency() {
    let scenario = text_of("missed-at-end")
        + "invariant = [{ name = 'i', condition = 'writable', within = '1m' }]";
    let results = results(&scenario, "", 3);
    for name in ["i", "limit"] {
        assert_eq!(
            total(&results, name)["check"]["status"],
            "not-tested",
            "{name}"
        );
    }
    replay(&text_of("missed-latency"), "")
        .code(3)
        .out_has("the load missed a period that could have broken the limit");
}

#[test]
fn no_limit_on_waits_holds_if_no_record_meets_the_fault() {
    for metric in [
        "produce_latency_p50_ms",
        "produce_latency_mean_ms",
        "produce_wait_ms_max",
    ] {
        let scenario = text_of("missed-latency").replace("produce_latency_max_ms", metric);
        replay(&scenario, "").code(3);
    }
}

#[test]
fn bursts_that_miss_a_silent_follower_or_a_cut_test_only_a_longer_limit() {
    for fault in [
        "kind = 'crash', broker = 2, restart.after = '20s'",
        "kind = 'pause', broker = 2, for = '6s'",
        "kind = 'partition', from = 1, for = '6s'",
        "kind = 'partition', from = 'p', for = '6s'",
        "kind = 'link-stall', client.producer = 'p', for = '6s'",
    ] {
        for (limit, code) in [("3s", 3), ("15s", 0)] {
            let scenario = format!(
                "title = 't'\nduration = '170s'\nbrokers = 3\n\
                topic = [{{ name = 't', replicas = [1, 2, 3] }}, {{ name = 'u', replicas = [3] }}]\n\
                producer = [{{ name = 'other', topic = 'u', rate = '5/s' }},\
                {{ name = 'p', topic = 't', arrivals = {{ kind = 'on-off', on = '5s', off = '55s', rate = '20/s' }} }}]\n\
                fault = [{{ name = 'f', at = '10s', {fault} }}, {MET_FAULT}]\n\
                expect = [{{ that = 'limit', holds = 'unavailable_ms_max <= {limit}' }}]"
            );
            replay(&scenario, "--allow fault.f").code(code);
        }
    }
}

#[test]
fn a_small_isr_that_commits_is_not_missed() {
    replay_all_seeds(&text_of("commits-under-min-isr"), "").code(0);
}

#[test]
fn an_unknown_value_does_not_restart_a_time_limit() {
    // The new leaders know the follower's offset only when it returns at 103 s.
    replay(&text_of("unknown-lag"), "").code(1);
    replay(&text_of("unknown-lag"), "--duration 95s").code(3);
}

#[test]
fn a_limit_below_a_wait_that_was_not_late_is_not_tested() {
    let scenario = text_of("below-threshold");
    for threshold in ["1s", "18446744073709ms"] {
        let got = replay(&scenario, &format!("--set outage.threshold={threshold}")).code(3);
        assert_eq!(
            unwrapped(&got.out)
                .matches("lower outage.threshold")
                .count(),
            2,
            "{}",
            got.shown()
        );
    }
    replay(&scenario, "--set outage.threshold=100ms").code(1);
    replay(&scenario, "--set fault.f.for=100ms").code(0);
}

#[test]
fn a_mirror_does_not_test_a_limit_on_the_waits_of_applications() {
    replay(&text_of("only-a-mirror-writes"), "").code(3);
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_share_group_that_rereads_is_cut_short_only_if_it_is_too_slow() {
    let scenario = |pace: &str| {
        format!(
            "title = 't'\nduration = '60s'\nbrokers = 3\nsample.every = '2s'\n\
            topic = [{{ name = 't', partitions = 2, replication.factor = 3 }}]\n\
            producer = [{{ name = 'p', partition = 'round-robin', rate = '10/s', records.per.request = 3 }}]\n\
            [[share-group]]\nname = 's'\nmembers = 2\nrelease.every = 2\nwrite.latency = '300ms'\n\
            alter.at = ['7.001s', '14.013s', '21.003s']\nalter.to = [30, 3, 0]\n{pace}"
        )
    };
    for seconds in 8..32 {
        replay(
            &scenario("process.time = ['700ms']"),
            &format!("--duration {seconds}s"),
        )
        .code(0);
    }
    replay(
        &scenario("process.time = ['700ms']\nmax.poll.records = 15"),
        "",
    )
    .code(3)
    .out_has("still falling behind");
}

#[test]
fn failures_without_a_fault_cut_a_run_short_only_if_they_last() {
    let scenario = |until: &str| {
        format!(
            "title = 't'\nduration = '30s'\nbrokers = 1\ntopic = [{{ name = 't', replicas = [1] }}]\n\
            [[producer]]\nname = 'p'\nclient.library = 'librdkafka'\nbuffer.memory = 1000\nlinger.ms = '2s'\n\
            arrivals = {{ rate = '100/s', until = '{until}' }}"
        )
    };
    replay_all_seeds(&scenario("1s"), "").code(0);
    replay(&scenario("29.5s"), "").code(3).out_has("cut short");
}

#[test]
fn a_steady_load_misses_no_backoff_of_a_rolling_restart() {
    replay_all_seeds(&text_of("steady-rolling-restart"), "").code(0);
}

#[test]
fn a_reset_hides_no_lasting_growth() {
    replay(&text_of("growth-after-reset"), "").code(1);
}

/// Some records expire after `delivery.timeout.ms`, 120 s. Later ones succeed before that.
#[test]
fn a_failed_record_waits_until_its_own_failure() {
    let scenario = "title = 't'\nduration = '4m'\nbrokers = 3\nsettings = { min.insync.replicas = 2 }
        topic = [{ name = 'orders', partitions = 12, replication.factor = 3 }]
        producer = [{ name = 'app', rate = '20/s', count = 4 }]
        fault = [{ name = 'f1', kind = 'power-loss', broker = 1, at = '10s', restart.after = '60s' }]";
    // Records expire in about a third of the seeds.
    let results = replay(scenario, "--seed 3 --format json").json();
    assert!(results["cells"][0]["metrics"]["records_failed"]["max"].as_f64() > Some(0.0));

    let wait_s = seconds(&results, "produce_wait_ms_max");
    assert!((120.0..121.0).contains(&wait_s), "{wait_s}");
}

#[test]
fn a_record_each_second_misses_no_period() {
    // The failover and the waits together last for more than 15 s. But a record waits from its first second on.
    let scenario = "title = 't'\nduration = '120s'\nbrokers = 3\ncompare = 'kafka-4.4'\n\
        settings = { min.insync.replicas = 2, broker.session.timeout.ms = 13500 }\n\
        topic = [{ name = 'orders', partitions = 3, replication.factor = 3 }]\n\
        producer = [{ name = 'app', rate = '3/s', partition = 'round-robin' }]\n\
        fault = [{ name = 'crash', kind = 'crash', broker = 1, at = '10s', restart.after = '30s' }]\n\
        expect = [{ that = 'limit', holds = 'unavailable_ms_max <= 15s' }]";
    replay(scenario, "--seed 14").code(0);
}
