//! `isrlab logs`, and the settings of real brokers.

use std::collections::BTreeMap;

use crate::common::*;

#[test]
fn a_failed_election_of_kafka_1_0_leaves_no_leader() {
    let lab = Lab::new();
    lab.write(
        "controller.log",
        "[2019-03-04 09:30:10,510] ERROR [Controller id=1 epoch=4] Initiated state change for partition stock-0 \
         from OfflinePartition to OnlinePartition failed (state.change.logger)",
    );
    lab.run_line("isrlab logs controller.log")
        .out_has("no leader");
}

#[test]
fn a_halt_in_a_file_of_several_brokers_has_an_unknown_broker() {
    let lab = Lab::new();
    let lines = [
        "[2021-05-10 08:00:01,000] INFO [KafkaServer id=1] started",
        "[2021-05-10 08:00:04,000] INFO [KafkaServer id=2] started",
        "[2021-05-10 08:40:12,115] ERROR Shutdown broker because all log dirs in /data have failed",
    ];
    lab.write("server.log", lines.join("\n"));
    lab.run_line("isrlab logs server.log --out found")
        .code(0)
        .out_has("unknown halted 08:40:12.115");
    assert!(lab.read("found/events.csv").contains("broker-halted"));
}

#[test]
fn logs_fill_the_tables_of_a_replay() {
    let lab = Lab::new();
    let cases = [
        include_str!(
            "../../../../kafka/logs/reports/tests/logs/cases/truncated-after-election.log"
        ),
        include_str!("../../../../kafka/logs/reports/tests/logs/cases/rejoin-by-metadata.log"),
        "[2026-12-27 06:13:11,048] INFO Fencing broker 2 because its session has timed out.",
    ];
    lab.write("server.log", cases.concat());
    let brief = lab.run_line("isrlab logs server.log --out found").code(0);
    assert_eq!(brief.out.matches("\n─").count(), 1, "{}", brief.shown());
    brief.out_has("Next, add --verbose");
    lab.run_line("isrlab logs server.log --verbose")
        .out_has("Truncations");
    lab.run_line("isrlab replay broker-killed --profile kafka-4.4 --duration 1s --out simulated");
    for (table, columns, row) in [
        (
            "isr_changes",
            "time_ms,topic,partition,change,replica,old_isr,new_isr,leo,hw,replica_leo,by,status",
            "149714.000000,views,23,shrink,3,1;2;3,1;2,563,562,562,leader,confirmed",
        ),
        (
            "events",
            "time_ms,event,topic,partition,replicas,old_isr,new_isr,leo,hw,by",
            "149714.000000,isr-shrink,views,23,broker=3 known_leo=562,1;2;3,1;2,563,562,leader",
        ),
        (
            "events",
            "time_ms,event,topic,partition,old_leader,new_leader,leader_epoch,partition_epoch",
            "0.000000,election,loss,0,2,3,2,4",
        ),
        (
            "events",
            "time_ms,event,topic,partition,broker,old_leo,new_leo,records",
            "1630.000000,truncation,loss,0,1,11825,11663,162",
        ),
        (
            "events",
            "time_ms,event,broker",
            "180000.000000,broker-fenced,2",
        ),
    ] {
        let [found, simulated] =
            ["found", "simulated"].map(|folder| lab.read(&format!("{folder}/{table}.csv")));
        assert_eq!(found.lines().next(), simulated.lines().next());
        // All other columns are empty.
        let fields: BTreeMap<_, _> = columns.split(',').zip(row.split(',')).collect();
        let header = found.lines().next().unwrap().split(',').skip(3);
        let row: Vec<_> = header
            .map(|name| *fields.get(name).unwrap_or(&""))
            .collect();
        let row = format!("logs,observed,,{}", row.join(","));
        assert!(
            found.lines().any(|line| line == row),
            "no {row} in\n{found}"
        );
    }
    assert!(lab.read("found/timeline.svg").contains("views-23"));
    // The same again replaces the folder; a replay does not.
    lab.run(&["logs", "server.log", "--out", "found", "--format", "json"])
        .code(0)
        .json();
    lab.run(&["replay", "healthy", "--out", "found"])
        .code(2)
        .err_has("`isrlab logs server.log`");
}

#[test]
fn a_json_log_with_a_block_of_settings_is_still_a_log() {
    let lab = Lab::new();
    let records = [
        "KafkaConfig values: \n\tnode.id = 1\n",
        "[KafkaServer id=1] started",
    ]
    .map(|text| serde_json::json!({ "timestamp": 1_772_438_400, "level": 6, "message": text }));
    lab.write("server.log", format!("{:#}", serde_json::json!(records)));
    lab.run_line("isrlab logs server.log")
        .code(0)
        .out_has("1 broker event");
}

#[test]
fn files_that_are_no_logs_say_so() {
    let lab = Lab::new();
    lab.write("other.txt", "nothing\n");
    lab.run(&["logs", "other.txt"])
        .code(4)
        .out_has("1 of 1 line concerns other things than replication.");
    lab.run(&["logs", "missing.log"])
        .code(3)
        .err_has("failed to read missing.log");
    lab.run(&["logs", "."]).code(2).err_has("is a folder");
}

#[test]
fn settings_of_real_brokers_are_used() {
    let lab = Lab::new();
    lab.write(
        "server.properties",
        "log.dirs=/data\nreplica.lag.time.max.ms=60000\nno.such.key=1\nzookeeper.session.timeout.ms=30000\n",
    );
    let args = [
        "replay",
        "follower-pause",
        "--no-files",
        "--format",
        "json",
        "--profile",
        "post-4485",
    ];
    let got = lab.run(
        &[
            &args[..],
            &["--properties", "server.properties", "--verbose"],
        ]
        .concat(),
    );
    let got = got
        .err_has("not simulated: log.dirs")
        .err_has("not settings of Kafka: server.properties:3")
        .err_has("2 of 4 settings are used");
    assert_eq!(
        got.json()["cells"][0]["metrics"]["isr_shrinks"]["mean"],
        0.0
    );
    lab.write("server.properties", "replica.lag.time.max.ms=soon\n");
    lab.run(&["replay", "healthy", "--properties", "server.properties"])
        .code(2)
        .err_has("replica.lag.time.max.ms");
}

#[test]
fn every_command_checks_the_properties() {
    let lab = Lab::new();
    lab.write("one", "min.insync.replicas=many\n");
    lab.write("two", "min.insync.replicas=2\n");
    lab.write("three", "min.insync.replicas=3\n");
    for command in ["replay healthy", "sweep healthy", "trace healthy"] {
        let run = |files: &str| {
            lab.run_line(&format!("isrlab {command} --properties {files}"))
                .code(2)
        };
        run("one").err_has("one:1: min.insync.replicas");
        run("two --properties three").err_has("and 2 in two:1");
        run("missing").err_has("does not exist");
    }
}
