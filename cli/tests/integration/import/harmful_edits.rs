//! A harmful edit of a cluster's files stops a strict job, and a harmless one does not.
//!
//! A file is written in one line here, with a space between its settings.

use crate::common::{Got, Lab};

const MIN_2: &str = "settings.min.insync.replicas = 2";
const NODE_1: &str = "node.id=1 process.roles=broker,controller";
const VOTERS: &str = "controller.quorum.voters=1@a:1,2@b:1,3@c:1";

/// Replays a quiet cluster with more lines in `head`. The `files` get the names `f0`, `f1` and so on.
#[track_caller]
fn replay(head: &str, files: &[&str], options: &str) -> Got {
    let lab = Lab::new();
    let rest = "title = 't'\nduration = '1s'\nbrokers = 3\n\
        topic = [{ name = 'a', replication.factor = 3 }]\nproducer = [{ name = 'p', rate = '5/s' }]";
    lab.write("s.toml", format!("{head}\n{rest}"));

    // No seed changes how a file is read.
    let mut command = format!("isrlab replay s.toml --seed 1 --strict --no-files {options}");
    for (index, text) in files.iter().enumerate() {
        let is_one_line = !text.contains('\n');
        let separator = if is_one_line { "\n" } else { " " };
        lab.write(&format!("f{index}"), text.replace(' ', separator));
        command += &format!(" --properties f{index}");
    }
    lab.run_line(&command)
}

/// Returns a real log without the line of one setting.
fn without(log: &str, name: &str) -> String {
    let line_start = format!("\t{name} =");
    let kept = log.lines().filter(|line| !line.starts_with(&line_start));
    kept.map(|line| format!("{line}\n")).collect()
}

#[test]
fn files_that_allow_a_loss_are_a_difference() {
    for (file, name, intended) in [
        (
            "min.insync.replicas=1",
            "min.insync.replicas",
            "min.insync.replicas=1",
        ),
        ("acks=1", "acks", "producer.acks=1"),
        (
            "min.insync.replicas=2 unclean.leader.election.enable=true",
            "unclean.leader.election.enable",
            "unclean.leader.election.enable=true",
        ),
    ] {
        replay(MIN_2, &[file], "")
            .code(3)
            .out_has("the files allow a loss that the scenario does not")
            .out_has(&format!("--allow {name}"));
        replay(MIN_2, &[file], &format!("--allow {name}")).code(0);
        replay(MIN_2, &[file], &format!("--set {intended}")).code(0);
    }
}

#[test]
fn a_minimum_above_one_allows_no_loss() {
    let files = ["min.insync.replicas=2"];
    replay("settings.min.insync.replicas = 3", &files, "").code(0);
}

#[test]
fn a_built_in_scenario_gets_only_a_note_about_a_loss() {
    let lab = Lab::new();
    lab.write("f", "acks=1");
    lab.run_line("isrlab replay broker-killed --duration 1s --no-files --properties f")
        .err_has("with acks=1, a change of the leader can lose")
        .out_lacks("allow a loss");
}

#[test]
fn each_voter_needs_a_file() {
    let first = format!("{NODE_1} {VOTERS}");
    replay("", &[&first], "")
        .code(3)
        .out_has("no file has the id 2 or 3");
    replay("", &[&first], "--allow controllers").code(0);
    replay("", &[&first, "node.id=2", "node.id=3"], "").code(0);
    replay("", &[&first.replace("node.id=1 ", "")], "").code(0);
}

#[test]
fn a_voter_with_only_a_shared_file_lacks_the_other_settings() {
    let first = format!("{NODE_1} {VOTERS} min.insync.replicas=2");
    replay("", &[&first, "num.io.threads=8"], "")
        .code(3)
        .out_has("disagree on min.insync.replicas");
}

#[test]
fn a_compared_setting_must_have_its_name_and_prefix() {
    for file in [
        "node.id=1 process.role=broker",
        "node.id=1 default.replication.factr=1",
        "KAFKA_CFG_NODE_ID=1 KAFKA_MIN_INSYNC_REPLICAS=2",
    ] {
        replay("", &[file], "").code(3);
    }
}

#[test]
fn the_nodes_must_agree_on_their_voters() {
    let first = format!("{NODE_1} controller.quorum.voters=1@a:1");
    let second = "node.id=2 process.roles=broker,controller controller.quorum.voters=2@b:1";
    replay("", &[second, &first], "")
        .code(3)
        .out_has("the nodes disagree on controller.quorum.voters");
}

#[test]
fn a_file_describes_one_node() {
    replay("", &["node.id=1 min.insync.replicas=1 node.id=2"], "")
        .code(2)
        .err_has("f0:3");

    let without_id = "process.roles=broker,controller min.insync.replicas=2";
    replay("", &[NODE_1, without_id], "")
        .code(3)
        .out_has("disagree");
}

#[test]
fn a_node_or_a_client_has_files_or_a_log() {
    let broker = include_str!("../../inputs/broker-4.4.0.log");
    let producer = include_str!("../../inputs/producer-4.4.0.log");
    for files in [[broker, "num.io.threads=8"], [producer, "acks=all"]] {
        replay("", &files, "")
            .code(2)
            .err_has("either the files or the log");
    }
}

#[test]
fn the_logs_of_one_kind_of_client_must_have_one_release() {
    let log = include_str!("../../inputs/producer-4.4.0.log");
    let older = log.replace("version: 4.4.0", "version: 4.3.0");
    replay("", &[log, &older], "")
        .code(2)
        .err_has("share their version");
}

#[test]
fn a_value_that_a_log_lacks_is_unknown() {
    let broker = include_str!("../../inputs/broker-4.4.0.log");
    let producer = include_str!("../../inputs/producer-4.4.0.log");
    for (log, name) in [
        (broker, "unclean.leader.election.enable"),
        (broker, "process.roles"),
        (producer, "linger.ms"),
    ] {
        replay("", &[log], "").out_lacks("unknown");
        replay("", &[&without(log, name)], "")
            .code(3)
            .out_has(&format!("the value of {name} is unknown"));
    }

    let partial = "INFO ProducerConfig values:\n\tacks = -1\n (ProducerConfig)";
    replay("", &[partial], "")
        .code(3)
        .out_has("other settings are unknown");
    replay("", &[partial], "--allow partial-log").code(0);
}

#[test]
fn only_a_block_with_a_heading_is_a_log() {
    let broker =
        "node.id = 1\nprocess.roles = broker\nmin.insync.replicas = 2\nssl.provider = null";
    replay("", &[broker, "node.id=101 process.roles=controller"], "")
        .code(3)
        .out_has("is not in force");
}

#[test]
fn only_streams_and_connect_pass_on_a_prefixed_setting() {
    let file = "bootstrap.servers=a:1 producer.acks=all";
    replay("", &[file], "").code(3).out_has("remove the prefix");
    replay("", &[&format!("{file} application.id=a")], "").code(0);
}

#[test]
fn a_misspelt_name_is_to_be_corrected() {
    replay("", &["node.id=1 unclean.leader.election.enabled=false"], "")
        .code(3)
        .out_has("correct the name to unclean.leader.election.enable")
        .out_lacks("--allow");
}

#[test]
fn a_near_miss_of_a_harmless_setting_is_harmless() {
    let broker = "KAFKA_NODE_ID=1 CONFLUENT_METRICS_REPORTER_MAX_REQUEST_SIZE=5000000";
    replay("", &[broker, "acks=all key-serializer=a"], "").code(0);
}

#[test]
fn the_note_on_unknown_names_is_short() {
    let names: String = (0..99).map(|index| format!(" plugin{index}=a")).collect();
    let got = replay("", &[&format!("node.id=1{names}")], "").code(0);
    let mut notes = got.err.split("note:");
    let note = notes.find(|note| note.contains("not settings of Kafka"));
    assert!(note.unwrap().len() < 290, "{}", got.shown());
}

#[test]
fn the_timeout_of_a_connection_to_zookeeper_defaults_to_that_of_the_session() {
    for (timeout, code) in [(6000, 0), (1000, 3)] {
        let file = format!("zookeeper.connect=z:1 zookeeper.connection.timeout.ms={timeout}");
        replay("compare = 'kafka-2.1'", &[&file], "").code(code);
    }
}

#[test]
fn an_empty_file_is_not_to_be_left_out() {
    let got = replay("", &["node.id=1 log.dirs=a", "null"], "").code(2);
    assert!(!got.err.contains("leave the file out"), "{}", got.shown());
}

#[test]
fn the_files_are_resolved_against_all_overrides() {
    let voters = "process.roles=broker,controller controller.quorum.voters=3@a:1,4@b:1,5@c:1";
    replay("", &[voters], "--set controller.active=5 --set brokers=5")
        .code(0)
        .err_has("[3, 4, 5]");
}

#[test]
fn a_listener_does_not_hide_the_setting_of_its_broker() {
    let file =
        "node.id=1 connections.max.idle.ms=100 listener.name.a.connections.max.idle.ms=600000";
    replay("", &[file], "").code(3);
}

#[test]
fn values_are_compared_by_their_meaning() {
    replay("", &["acks=all", "acks=-1"], "").code(0);
    for (millis, code) in [(86_400_000, 0), (86_400_001, 3)] {
        let second = format!("node.id=2 log.retention.ms={millis}");
        replay("", &["node.id=1 log.retention.hours=24", &second], "").code(code);
    }
}
