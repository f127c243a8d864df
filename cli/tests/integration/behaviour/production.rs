//! Supervisors, recoveries, upgrades and librdkafka, through the commands. The inputs are in `inputs/production`.

use serde_json::Value;

use crate::common::{Lab, total};

fn lab() -> Lab {
    Lab::with_files_of("cli/tests/inputs/production")
}

#[track_caller]
fn run(lab: &Lab, arguments: &str, code: i32) -> Value {
    let line = format!("isrlab {arguments} --no-files --format json");
    lab.run_line(&line).code(code).json()
}

fn highest(results: &Value, metric: &str) -> f64 {
    let value = &results["cells"][0]["metrics"][metric]["max"];
    value.as_f64().unwrap()
}

/// Each of the 60 logs has half a segment open, which takes 258 s at 125 MB/s. A small copy has fewer logs.
#[test]
fn a_recovery_reads_the_disk_also_in_a_small_copy() {
    for option in ["", "--reduce"] {
        let line = format!("replay recovery-takes-no-time.toml --duration 300s {option}");
        let leaderless = highest(&run(&lab(), &line, 1), "unavailable_ms_max");
        assert!(leaderless >= 120_000.0, "{option}: {leaderless}");
    }
}

#[test]
fn a_pass_that_depends_on_the_elr_says_so_and_fails_with_an_older_level() {
    let replay = |options: &str, code| {
        let line = format!("replay upgraded-without-elr.toml {options}");
        run(&lab(), &line, code)
    };
    assert_eq!(replay("", 0)["assumes_elr"], true);
    assert!(replay("--set metadata.version=4.1", 0)["assumes_elr"].is_null());

    let old = replay("--set metadata.version=3.9", 1);
    let without = replay("--set eligible.leader.replicas.version=0", 1);
    assert!(highest(&old, "records_lost") > 0.0);
    assert_eq!(old["cells"][0]["metrics"], without["cells"][0]["metrics"]);
}

#[test]
fn librdkafka_fails_only_the_records_that_waited_for_its_timeout() {
    let results = run(&lab(), "replay librdkafka-expiry.toml", 0);
    let outage_s = highest(&results, "unavailable_ms_max") / 1_000.0;
    let expired = (outage_s - 15.0) * 50.0;
    let failed = highest(&results, "records_failed");
    assert!((failed - expired).abs() <= 5.0, "{failed}, {expired}");
}

#[test]
fn a_restart_loop_is_named() {
    let results = run(&lab(), "replay restart-loop", 0);
    let found = total(&results, "a broker was in a restart loop");
    assert_eq!(found["runs"], 1);
}

/// The broker reads 30 half segments at 125 MB/s, which takes 128.8 s, and its start takes a few more.
#[test]
#[ignore = "slow: .ci/full searches"]
fn a_sweep_finds_the_shortest_probe_that_ends_a_restart_loop() {
    let find = "--find supervisor.liveness.timeout=40s..5m --where 'brokers_not_back == 0'";
    let results = run(&lab(), &format!("sweep restart-loop {find}"), 0);
    let probe_ms = results["thresholds"][0]["value"].as_f64().unwrap();
    assert!((129_000.0..135_000.0).contains(&probe_ms), "{probe_ms}");
}

/// A probe of 2 s is shorter than each start, so no broker returns.
#[test]
fn searches_name_a_restart_loop_and_a_baseline_fails_on_it() {
    let lab = lab();
    lab.run_line("isrlab init").code(0);
    let search = "mine.toml --set fuzz.kinds=crash --set fuzz.length.max=15s --set supervisor.restart.after=5s";
    let looping = format!("{search} --set supervisor.liveness.timeout=2s");

    lab.run_line(&format!("isrlab worst {search} --out base"))
        .code(0);
    let results = run(&lab, &format!("worst {looping} --baseline base"), 1);
    assert_eq!(results["ranking"][0]["brokers_not_back"], 1.0);
    assert!(
        results["ranking"][0]["why"]
            .to_string()
            .contains("a restart loop")
    );

    let results = run(&lab, &format!("fuzz {looping} --seeds 4"), 3);
    total(&results, "a broker was in a restart loop");
}

/// Its batches are refused and sent again shortly before their records expire.
#[test]
fn librdkafka_keeps_its_timeout_across_retries() {
    let results = run(
        &lab(),
        "replay librdkafka-retries.toml --seeds 5 --require outcome-in-time",
        0,
    );
    assert!(highest(&results, "produce_latency_max_ms") <= 6_000.0);
}

#[test]
fn random_clusters_fit_an_old_metadata_version() {
    let line = "isrlab fuzz --seeds 24 --set metadata.version=3.5 --allow all --strict --no-shrink --no-files";
    lab().run_line(line).code(0);
}
