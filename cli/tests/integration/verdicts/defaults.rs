//! The verdict of a command without options. The inputs are in `tests/defaults`.

use serde_json::Value;

use crate::cases::run_in;
use crate::common::{Got, Lab, total};

const FOLDER: &str = "cli/tests/defaults";

/// Replays only the first seed, for a verdict that does not depend on the seed.
#[track_caller]
fn replay_once(arguments: &str) -> Got {
    replay(&format!("{arguments} --seed 1"))
}

#[track_caller]
fn replay(arguments: &str) -> Got {
    let lab = Lab::with_files_of(FOLDER);
    run_in(&lab, &format!("replay {arguments} --no-files"))
}

/// Replays a file after replacing a part of its text.
#[track_caller]
fn replay_edited(file: &str, from: &str, to: &str) -> Got {
    let lab = edited_lab(file, from, to);
    run_in(&lab, &format!("replay {file} --no-files"))
}

/// Does the same with only the first seed.
#[track_caller]
fn replay_edited_once(file: &str, from: &str, to: &str) -> Got {
    let lab = edited_lab(file, from, to);
    run_in(&lab, &format!("replay {file} --seed 1 --no-files"))
}

#[track_caller]
fn edited_lab(file: &str, from: &str, to: &str) -> Lab {
    let lab = Lab::with_files_of(FOLDER);
    let text = lab.read(file);
    assert!(text.contains(from), "no {from:?} in {file}");
    lab.write(file, text.replace(from, to));
    lab
}

#[test]
fn a_crash_of_a_broker_without_replicas_is_incomplete() {
    replay("unused-fault.toml").code(3).out_has("took no part");
}

#[test]
fn a_load_that_misses_the_failover_is_incomplete() {
    // The seed decides whether the sticky partitioner writes to an affected partition meanwhile.
    replay("untested-expectation.toml --seed 8")
        .code(3)
        .out_has("not tested");
    replay("untested-expectation.toml").code(1);
}

#[test]
fn a_move_that_outlasts_the_run_is_incomplete() {
    replay("run-too-short.toml").code(3).out_has("cut short");
}

#[test]
fn a_misspelt_setting_is_incomplete() {
    replay_once("unused-setting.toml --properties typo.properties")
        .code(3)
        .out_has("is not used");
}

#[test]
fn fuzzing_tries_the_faults_that_weak_settings_cannot_survive() {
    let fuzz = "fuzz fuzz-skips-what-fails.toml --seeds 1 --no-shrink --no-files";
    run_in(&Lab::with_files_of(FOLDER), fuzz)
        .code(1)
        .out_has("✗ acknowledged records were lost");
}

#[test]
fn an_exploration_is_done_and_strict_makes_it_a_test() {
    for (arguments, strict_code) in [
        ("allowed-loss.toml", 1),
        (
            "broker-killed --set broker.session.timeout.ms=60s --set producer.rate=5/s",
            3,
        ),
    ] {
        replay(arguments)
            .code(0)
            .out_has("Done: nothing was expected.")
            .out_lacks("Passed");
        replay(&format!("{arguments} --strict")).code(strict_code);
    }
}

#[test]
fn a_test_finds_the_failure_that_its_first_seed_hides() {
    replay("one-seed.toml")
        .code(1)
        .out_has("the first that failed");
}

#[test]
fn a_stated_seed_is_the_only_one() {
    replay("one-seed.toml --seed 1").code(0).out_has("9.45 s");
    replay_edited("one-seed.toml", "brokers = 6", "brokers = 6\nseed = 1").code(0);
}

#[test]
fn the_files_show_the_failed_seed_with_any_number_of_threads() {
    let lab = Lab::with_files_of(FOLDER);
    // The run still outlasts its fault.
    let scenario = "one-seed.toml --duration 90s --set producer.app.rate=6/s";
    let [one, four] = [1, 4].map(|threads| {
        let line = format!("isrlab replay {scenario} --threads {threads} --out o --force");
        let out = lab.run_line(&line).code(1).out;
        (out, lab.read("o/summary.csv"), lab.read("o/checks.csv"))
    });
    assert_eq!(one, four);

    let rows = lab.rows("o/summary.csv");
    assert_eq!(rows.len(), 1);
    let seed: u64 = rows[0]["seed"].parse().unwrap();

    assert!(seed > 1);
    assert_eq!(
        lab.json("o/manifest.json")["seeds"],
        serde_json::json!({ "first": 1, "count": seed })
    );
    replay(&format!("{scenario} --seed {seed}")).code(1);
    replay(&format!("{scenario} --seeds {}", seed - 1)).code(0);
}

#[test]
fn a_passing_test_has_tried_20_seeds() {
    replay_edited("one-seed.toml", "<= 15s", "<= 90s")
        .code(0)
        .out_has("seeds 1 to 20, showing seed 1");
}

#[test]
fn an_outage_is_not_split_when_its_records_expire() {
    replay("split-outage.toml")
        .code(1)
        .out_has("longest outage 18");
}

#[test]
fn a_shrink_after_the_load_counts() {
    for options in ["", "--set open.ended=true"] {
        replay(&format!("seen-after-duration.toml {options}"))
            .code(1)
            .out_has("(0 when the load ended)");
    }
}

#[test]
fn a_replica_that_falls_further_behind_cuts_the_run_short() {
    replay_once("never-recovers.toml")
        .code(3)
        .out_has("the replica of orders-0 on broker 3 was still falling behind");
    replay_edited_once("never-recovers.toml", "100kB/s", "2MB/s").code(0);
}

#[test]
fn a_condition_that_cannot_fail_is_not_tested() {
    replay_once("always-true.toml")
        .code(3)
        .out_has("cannot fail");
    let under_premise = r#"given = "records_lost == 0", holds = "records_lost <= 1""#;
    replay_edited_once(
        "always-true.toml",
        r#"holds = "records_failed >= 0""#,
        under_premise,
    )
    .code(3)
    .out_has("cannot fail");
    for (condition, code) in [
        ("records_failed > -1", 3),
        ("0 <= unavailable_ms_max", 3),
        ("records_lost == 0 || records_failed >= 0", 3),
        ("records_lost == 0 && records_failed >= 0", 0),
        ("records_failed <= 0", 1),
    ] {
        replay_edited_once("always-true.toml", "records_failed >= 0", condition).code(code);
    }
}

#[test]
fn a_copy_of_an_expectation_is_not_tested() {
    replay("copied-expectation.toml")
        .code(3)
        .out_has("only its sentence differs");
}

#[test]
fn each_compared_profile_needs_an_expectation() {
    replay_once("profile-without-expectation.toml")
        .code(3)
        .out_has("none of the scenario's expectations applies to it");
}

#[test]
fn a_lost_zone_needs_the_voters_or_an_allow() {
    let file = "immortal-controller.toml";
    replay_once(file).code(3).out_has("try controller.voters");
    replay_once(&format!("{file} --allow all")).code(3);
    replay_edited_once(file, r#"rack = "a""#, "brokers = [1, 3]").code(3);
    replay_edited_once(file, r#"rack = "a""#, "brokers = [1, 2]").code(0);
    for (at, code) in [("20s", 0), ("150s", 3)] {
        let failover = format!(
            "fault = [{{ name = 'c', kind = 'controller-failover', at = '{at}', for = '1s' }}, "
        );
        replay_edited_once(file, "fault = [", &failover).code(code);
    }
    replay_once(&format!("{file} --allow not-simulated.controller-loss")).code(0);
    replay_once(&format!("{file} --set controller.voters=[1,2,3]")).code(1);
}

#[test]
fn a_leader_without_the_committed_metadata_is_not_simulated() {
    let file = "voters-lose-disks.toml";
    replay_once(file)
        .code(3)
        .out_has("not-simulated.metadata-loss");
    for brokers in ["[5]", "[1, 5]"] {
        replay_edited_once(file, "brokers = [1, 2, 3]", &format!("brokers = {brokers}"))
            .out_lacks("Not simulated");
    }
}

#[test]
fn a_failover_that_can_wait_for_a_fetcher_is_incomplete() {
    replay("kafka-6051.toml")
        .code(3)
        .out_has("not-simulated.fetcher-wait");
}

/// Replays a file, and returns the JSON output, the manifest and standard error.
#[track_caller]
fn replay_with_files(lab: &Lab, arguments: &str, code: i32) -> (Value, Value, String) {
    let line = format!("isrlab replay {arguments} --out o --force --format json");
    let got = lab.run_line(&line).code(code);
    (got.json(), lab.json("o/manifest.json"), got.err)
}

#[test]
#[ignore = "slow: .ci/run"]
fn a_large_test_runs_its_seeds_until_one_fails() {
    let lab = Lab::with_files_of(FOLDER);
    let (results, manifest, _) = replay_with_files(&lab, "large-cluster.toml", 1);
    assert_eq!(total(&results, "no outage over 20 s")["seed"], 3);
    assert_eq!(manifest["seeds"]["count"], 3);
}

#[test]
fn an_incomplete_seed_does_not_hide_a_later_failure() {
    let lab = Lab::with_files_of(FOLDER);
    let (results, _, _) = replay_with_files(&lab, "stop-at-incomplete.toml", 1);
    let failed = &total(&results, "no outage over 10.4 s")["seed"];
    let cut_short = &total(&results, "the run is long enough")["seed"];
    assert!(cut_short.as_u64().unwrap() < failed.as_u64().unwrap());
    assert_eq!(lab.rows("o/summary.csv")[0]["seed"], failed.to_string());
}

#[test]
fn the_files_show_the_first_incomplete_seed_with_any_number_of_threads() {
    let file = "stop-at-incomplete.toml";
    let lab = edited_lab(file, "<= 10.4s", "<= 60s");
    let [one, four] = [1, 4].map(|threads| {
        let (results, manifest, _) =
            replay_with_files(&lab, &format!("{file} --threads {threads}"), 3);
        (results, manifest)
    });
    // The manifest has the checksum of each file.
    assert_eq!(one, four);

    let (results, manifest) = one;
    let cut_short = total(&results, "the run is long enough")["seed"].to_string();
    assert_ne!(cut_short, "1");
    assert_eq!(lab.rows("o/summary.csv")[0]["seed"], cut_short);
    assert_eq!(manifest["seeds"]["count"], 20);
}

#[test]
fn one_fault_of_most_brokers_needs_the_voters_or_an_allow() {
    let file = "all-brokers.toml";
    replay_once(file).code(3);
    replay_once(&format!("{file} --allow not-simulated.controller-loss")).code(0);
    replay(&format!("{file} --set controller.voters=[1,2,3]")).code(1);

    let crash = r#"kind = "crash", brokers = "all", at = "20s", restart.after = "20s""#;
    for (fault, brokers, needs_voters) in [
        ("kind = 'shutdown', brokers = [1, 2]", 3, true),
        ("kind = 'power-loss', brokers = [1, 2, 3]", 5, true),
        ("kind = 'disk-loss', brokers = [1, 2]", 3, true),
        ("kind = 'pause', brokers = 'all', for = '5s'", 3, true),
        ("kind = 'partition', from = [1, 2], for = '5s'", 3, true),
        ("kind = 'crash', brokers = [1, 2]", 4, false),
        (
            "kind = 'partition', from = [1, 2], to = [3], for = '5s'",
            3,
            false,
        ),
        ("kind = 'rolling-restart', restart.after = '1s'", 3, false),
    ] {
        let lab = edited_lab(file, crash, &format!("{fault}, at = '5s'"));
        let options =
            format!("--set brokers={brokers} --duration 12s --seed 1 --no-files --format json");
        let results = lab
            .run_line(&format!("isrlab replay {file} {options}"))
            .json();
        let mut checks = results["checks"].as_array().expect(fault).iter();
        let asks = checks.any(|total| total["check"]["id"]["not-simulated"] == "controller-loss");
        assert_eq!(asks, needs_voters, "{fault}");
    }
}

#[test]
fn a_stored_scenario_may_allow_slow_voters() {
    replay_once("slow-voter.toml --allow not-simulated.slow-voter").code(0);
    let allow = "allow = 'not-simulated.slow-voter'\nbrokers = 3";
    replay_edited_once("slow-voter.toml", "brokers = 3", allow).code(0);
}

#[test]
fn a_latency_with_flushes_is_not_simulated() {
    let file = "flush-latency.toml";
    replay(file).code(3).out_has("not-simulated.flush-time");
    replay_edited(file, "messages = 1", "messages = 1000").code(0);
    replay_edited(file, "produce_latency_p99_ms <= 10ms", "records_lost == 0").code(0);
}

#[test]
fn a_consumer_finds_brokers_outside_its_metadata_only_from_4_0_on() {
    let file = "consumer-knows-one-broker.toml";
    // On real Kafka 3.9.2 it read nothing from the last crash at 45 s to the end.
    let results = Lab::with_files_of(FOLDER)
        .run_line(&format!(
            "isrlab replay {file} --seed 1 --no-files --format json"
        ))
        .code(1)
        .json();
    let gap = &total(&results, "the consumer waits at most 20 s")["check"]["measurement"];
    assert!(
        gap["is_lower_bound"] == true && gap["value"].as_f64().unwrap() > 39.0,
        "{gap}"
    );
    replay_edited_once(
        file,
        "name = \"reader\"",
        "name = 'reader'\nclient.version = '4.0'",
    )
    .code(0);
}

#[test]
fn what_kafka_or_the_simulator_cannot_run_is_an_error() {
    let file = "consumer-knows-one-broker.toml";
    edited_lab(
        file,
        "brokers = 3",
        "broker = [{ id = 3, version = '4.1' }]",
    )
    .run(&["replay", file])
    .code(2)
    .err_has("all simulated nodes have one version");

    let lab = Lab::with_files_of(FOLDER);
    let wait = "log.dirs=/data\nreplica.fetch.wait.max.ms=40000\nreplica.lag.time.max.ms=60000\n";
    let line = format!("isrlab replay {file} --seed 1 --no-files --properties p");
    lab.write("p", wait);
    lab.run_line(&line)
        .code(2)
        .err_has("replica.socket.timeout.ms");
    lab.write("p", format!("{wait}replica.socket.timeout.ms=40000"));
    lab.run_line(&line)
        .out_has("replica.socket.timeout.ms is not used");
}
