//! Input just past a limit is refused with its key and the limit. Extreme input within the limits gets a result.

use std::process::Command;

use crate::common::*;

const SCENARIO: &str = r#"title = "limits"
duration = "10s"
brokers = 3
topic = [{ name = "t", replication.factor = 3 }, { name = "copy", replication.factor = 3 }]
producer = [{ name = "p", topic = "t", arrivals = { rate = "5/s" } }]
consumer = [{ name = "c", topic = "t" }]
mirror = [{ name = "m", source = "t", target = "copy" }]
share-group = [{ name = "g", topic = "t" }]
fault = [{ name = "f", kind = "crash", broker = 1, at = "1s", restart.after = "1ns" }]
"#;

/// Each row has a command, the key that its error names, and the limit. `SET` replays the scenario with `--set`.
const REFUSED: &str = "
SET duration=86400001s | duration | at most 1000d
SET isr.check.period=599ns | isr.check.period | at least 1us
SET isr.check.period=1ns --duration 2s | isr.check.period | at least 1us
SET isr.check.period=999us --duration 1d | isr.check.period | at least 1ms
SET share-group.g.describe.interval=999ns | describe.interval | at least 1us
SET share-group.g.describe.interval=99us --set topic.t.partitions=100 | describe.interval | at least 100us
SET mirror.m.replication.record.lag.metric.refresh.interval=999ns | refresh.interval | at least 1us
SET fault.f.every=8999ns | fault.f.every | at least 10us
SET producer.p.arrivals={kind=\"paused\",rate=\"500/s\",pause.every=\"98ns\",pause.mean=\"1ns\"} | pause.every | at least 100ns
SET producer.p.arrivals={kind=\"paused\",mean=\"4d\"} | pause.every | at least 500ms
SET replica.fetch.wait.max.ms=0 --set link.follower.latency=499ns | replica.fetch.wait.max.ms | at least 1us
SET producer.p.arrivals={interval=\"9ns\"} | producer.p.arrivals | at least 10ns
SET producer.p.arrivals={kind=\"on-off\",on=\"9ns\",off=\"0s\",rate=\"1/s\"} | producer.p.arrivals | at least 10ns
SET producer.p.arrivals.rate=1000000/s --duration 10000s | producer.p.arrivals | at most 10 billion steps
SET producer.p.arrivals.rate=10000/s --set producer.p.count=100000 | producer.p.arrivals | at most 10 billion steps
SET fault.f.every=1ms --duration 10002s | fault.f.every | at most 10 billion steps
SET broker.heartbeat.interval.ms=1 --duration 39d | broker.heartbeat.interval.ms | at most 10 billion steps
SET consumer.c.fetch.max.wait.ms=1 --duration 116d | consumer.c.fetch.max.wait.ms | at most 10 billion steps
SET brokers=1000 --duration 232d | duration | at most 10 billion steps
SET producer.p.batch.size=0 --set producer.p.records=100001 | producer.p.records | at most 100000 batches
SET producer.p.arrivals={kind=\"recorded\",times=[\"1s\"],records=[16300001]} | producer.p.arrivals | at most 100000 batches
SET brokers=101 --set num.io.threads=100000 | num.io.threads | at most 10000000
SET brokers=1001 | brokers | 1000
SET topic.t.partitions=100001 | topic.t.partitions | 100000
SET topic.t.replication.factor=9 | replication.factor | 8
SET producer.p.count=100001 | producer.p.count | 100000
SET brokers=11 --set producer.p.count=90910 | producer | at most 1000000
SET share-group.g.members=1001 | members | 1000
SET mirror.m.tasks.max=1001 | tasks.max | 1000
SET sample.every=1999ns | sample.every | 2us or longer
SET fault.f.restart.after=213504d | restart.after | longer than the longest duration
SET fuzz.length.max=86401s | fuzz.length.max | at most 1d
SET fuzz.faults.max=1001 | fuzz.faults.max | 1000
replay s.toml --threads 1025 | --threads | 1..=1024
sweep s.toml --seeds 1000001 | --seeds | 1..=1000000
sweep s.toml --vary lag.tolerance=1..10001/10001 | --vary | 2 to 10000
sweep s.toml --vary lag.tolerance=1..1001/1001 --vary duration=11s..1010s/1000 | 1001 values of lag.tolerance | at most 1000000
sweep s.toml --vary lag.tolerance=1..1001/1001 --seeds 1000000 | --seeds | 1 to 1000000000 runs
sweep s.toml --vary lag.tolerance=1..1001/1001 --find duration=11s..20s | --find | 1000
worst s.toml --vary lag.tolerance=1..1001/1001 | --vary | at most 1000
worst s.toml --seeds 1001 | --seeds | 1..=1000
fuzz s.toml --seeds 1000000001 | --seeds | 1 to 1000000000 runs
trace s.toml --to 2h | --to | up to
check isr --threads 257 | --threads | 1..=256
check mirror-lag --records 1001 | --records | 1 to 1000
check share-lag --writes 1001 | --writes | 1 to 1000
";

/// Runs a command. On Linux, the system ends it if it takes far too much memory or CPU time.
fn run_capped(lab: &Lab, line: &str) -> Got {
    let line = line.replace("SET", "replay s.toml --no-files --threads 1 --set");
    let args: Vec<_> = split_words(&line).collect();
    if !cfg!(target_os = "linux") {
        return lab.run(&args);
    }

    let script = "ulimit -v 4000000; ulimit -t 30; exec \"$0\" \"$@\"";
    let output = Command::new("sh")
        .args(["-c", script, env!("CARGO_BIN_EXE_isrlab")])
        .args(&args)
        .current_dir(lab.path(""))
        .output();
    Got::of(line, output.expect("the command starts"))
}

fn lab_with_scenario() -> Lab {
    let lab = Lab::new();
    lab.write("s.toml", SCENARIO);
    lab
}

#[test]
#[ignore = "slow: .ci/run"]
fn input_just_past_a_limit_is_refused() {
    let lab = lab_with_scenario();
    for row in REFUSED.trim().lines() {
        let cells: Vec<_> = row.split(" | ").collect();
        let got = run_capped(&lab, cells[0]);
        got.code(2).err_has(cells[1]).err_has(cells[2]);
    }
}

#[test]
fn a_fault_that_ends_a_year_after_the_run_gets_a_result() {
    let got = run_capped(&lab_with_scenario(), "SET fault.f.restart.after=365d");
    got.code(0)
        .out_has("the fault \"f\" ends at 31536001")
        .out_lacks("--duration");
}

#[test]
fn short_periods_and_high_rates_get_a_result_if_they_make_little_work() {
    let lab = lab_with_scenario();
    for option in [
        "isr.check.period=100us",
        "share-group.g.describe.interval=500us",
        "mirror.m.replication.record.lag.metric.refresh.interval=500us",
        "fault.f.every=100us --set fault.f.until=1010ms",
        "producer.p.arrivals={kind=\"ramp\",from=1,to=1e9,over=\"100000d\"} --duration 11s",
    ] {
        run_capped(&lab, &format!("SET {option}")).code(0);
    }
}

#[test]
fn the_library_limits_its_runs() {
    let scenario = isrlab::Scenario::parse(SCENARIO).unwrap().seeds(500_001);
    let error = scenario.sweep(&["lag.tolerance=1,2"]).unwrap_err();
    let message = error.to_string();
    assert!(
        message.contains("1000002 runs; the library does at most 1000000"),
        "{message}"
    );
}

#[test]
fn thousands_of_crashes_of_a_starting_broker_get_a_result() {
    let got = run_capped(&lab_with_scenario(), "SET fault.f.every=1ms");
    got.code(0).out_has("Done");
}

#[test]
fn the_extremes_of_kafkas_settings_get_a_result() {
    let lab = lab_with_scenario();
    let pauses = [
        "producer.p.retry.backoff.ms",
        "producer.p.retry.backoff.max.ms",
        "producer.p.metadata.max.age.ms",
        "consumer.c.retry.backoff.ms",
        "consumer.c.metadata.max.age.ms",
    ];
    let periods = [
        "replica.lag.time.max.ms",
        "replica.high.watermark.checkpoint.interval.ms",
        "log.retention.check.interval.ms",
        "socket.connection.setup.timeout.max.ms",
    ];

    // Without latency, only the backoffs let time pass while the clients retry.
    let zeros = pauses.iter().map(|key| format!(" --set {key}=0"));
    let instant = "SET replica.fetch.backoff.ms=0 --set link.follower.latency=0s --set link.producer.latency=0s";
    run_capped(&lab, &format!("{instant}{}", zeros.collect::<String>())).code(0);

    let never = |key| format!(" --set {key}={}", i64::MAX);
    let nevers: String = pauses.iter().chain(&periods).map(never).collect();
    run_capped(
        &lab,
        &format!("SET broker.session.timeout.ms={}{nevers}", i32::MAX),
    )
    .code(0);
}

#[test]
fn a_sample_of_a_large_grid_finds_an_invalid_value() {
    let large = "--vary lag.tolerance=1..1000/1000 --vary duration=11s..310s/300";
    let line = format!("sweep s.toml --no-files --vary isr.check.period=1s,1ns,2s {large}");
    let got = run_capped(&lab_with_scenario(), &line);
    got.code(2).err_has("isr.check.period=1ns");
}

/// The sample has every third of these values, and the last.
#[test]
fn an_invalid_value_outside_the_sample_is_found_before_the_first_run() {
    let periods = "1s,1ns,2s..200s/199";
    let line = format!(
        "sweep s.toml --out o --vary lag.tolerance=1..11/11 --vary isr.check.period={periods}"
    );
    let lab = lab_with_scenario();
    run_capped(&lab, &line)
        .code(2)
        .err_has("isr.check.period=1ns");
    assert!(!lab.path("o").exists());
}

#[test]
fn the_playground_has_the_same_limits() {
    let text = format!("{SCENARIO}settings = {{ isr.check.period = '1ns' }}");
    let request = serde_json::json!({ "type": "run", "text": text, "name": "s", "profiles": [] });
    let control = isrlab_runner::Control::default();
    let response = isrlab_playground::respond(&request.to_string(), 1, control);
    assert!(
        response.contains("at least 1us between ISR checks"),
        "{response}"
    );
}
