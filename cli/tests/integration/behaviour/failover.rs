//! Leader changes: their outages, their losses and the recovery.

use super::lab_with_small_zones;
use super::one_seed::{run, run_in};
use crate::cases::{self, lab, lab_with, text_of};
use crate::common::Lab;

const LAST_REPLICA_LOSES_ITS_DISK: &str = r#"
title = "x"
duration = "120s"
brokers = 2
compare = "kafka-3.9"
topic = [{ name = "a", replicas = [1, 2], min.insync.replicas = 2 }]
producer = [{ name = "p", rate = "10/s" }]
[[fault]]
name = "follower"
kind = "crash"
broker = 2
at = "10s"
restart.after = "50s"
[[fault]]
name = "leader"
kind = "disk-loss"
broker = 1
at = "30s"
restart.after = "10s"
"#;

#[test]
fn later_events_do_not_change_the_verdict_on_a_loss() {
    let lab = Lab::new();
    let run = |more: &str| {
        lab.write("s.toml", format!("{LAST_REPLICA_LOSES_ITS_DISK}{more}"));
        lab.run_line("isrlab replay s.toml --no-files")
            .code(1)
            .out_has("✗ acknowledged records were lost (committed-is-kept)")
    };
    run("");
    run("[[fault]]\nname = \"late\"\nkind = \"reassignment\"\nreplicas = [1]\nat = \"90s\"\n");
}

#[test]
fn a_delay_that_outlasts_its_fault_does_not_violate_recovery() {
    let lab = Lab::new();
    let (cluster, _) = LAST_REPLICA_LOSES_ITS_DISK.split_once("[[fault]]").unwrap();
    let fault = "name = \"f\"\nkind = \"link-delay\"\nclient.broker = 2\nat = \"5s\"\nfor = \"1s\"\nextra = \"400s\"";
    lab.write("s.toml", format!("{cluster}[[fault]]\n{fault}"));
    lab.run_line("isrlab replay s.toml --no-files --verbose")
        .code(0)
        .out_has("recovers (the run ends");
}

#[test]
fn the_stall_of_a_replaced_leader_ends_when_it_resigns() {
    let line = "isrlab replay zombie-leader --profile kafka-3.7 --set producer.app.acks=1 --set partition.packets=held --no-files --format json";
    let metrics = &Lab::new().run_line(line).code(0).json()["cells"][0]["metrics"];
    assert_eq!(metrics["records_lost"]["max"], 5140.0);
    // Its followers leave it at 38.6 s, and it learns of that at 90 s.
    assert!(
        (51e3..52e3).contains(&metrics["hw_stalled_ms_max"]["max"].as_f64().unwrap()),
        "{metrics}"
    );
}

#[test]
fn copying_gigabytes_in_a_second_gets_a_warning() {
    let lab = Lab::new();
    let scenario = "title = \"x\"\nduration = \"80s\"\nbrokers = 3\ncompare = \"kafka-4.4\"\n\
                    [[topic]]\nname = \"a\"\nreplicas = [1, 2, 3]\n\
                    [[producer]]\nname = \"p\"\nrate = \"50/s\"\nrecord.bytes = 1000000\n\
                    [[fault]]\nname = \"f\"\nkind = \"disk-loss\"\nbroker = 3\nat = \"60s\"\nrestart.after = \"10s\"\n";
    lab.write("s.toml", scenario);
    let warning = "A broker copied";
    lab.run_line("isrlab replay s.toml --no-files --set link.follower.latency=10us")
        .code(0)
        .out_has(warning);
    assert!(
        !lab.run_line("isrlab replay s.toml --no-files --duration 50s")
            .out
            .contains(warning)
    );
}

#[test]
fn a_run_that_ends_just_after_a_cut_follows_its_records() {
    let lab = Lab::new();
    let text = text_of("no-expectation");
    let cluster = text.split("kind =").next().unwrap();
    let rest = "at = '10s'\nfor = '30s'\n[[expect]]\nthat = 'x'\nholds = 'records_lost == 0'";
    for (peers, code) in [("2, 3, 'controller'", 1), ("2, 3", 3), ("'controller'", 3)] {
        lab.write(
            "s.toml",
            format!("{cluster}kind = 'partition'\nfrom = 1\nto = [{peers}]\n{rest}"),
        );
        let command = "replay s.toml --strict --no-files";
        run_in(&lab, &format!("{command} --duration 60s")).code(0);
        run_in(
            &lab,
            &format!("{command} --set producer.app.acks=1 --duration 10500ms"),
        )
        .code(code);
    }
}

#[test]
fn a_zone_without_power_closes_no_connection() {
    let lab = lab_with_small_zones("zone-power");
    let got = run_in(&lab, "replay zone-power.toml --no-files").code(1);
    got.out_has("longest wait 30.")
        .out_has("Not validated against real Kafka: power loss.");
}

#[test]
fn a_new_leader_inherits_a_stall_and_a_fault_on_its_new_link() {
    let lab = Lab::new();
    let text = r#"
        title = "A slow follower under a new leader"
        duration = "50s"
        brokers = 3
        compare = "kafka-4.4"
        settings = { min.insync.replicas = 2, replica.lag.time.max.ms = "10s" }
        topic = [{ name = "t", replicas = [1, 2, 3] }]
        producer = [{ name = "app", rate = "20/s" }]
        fault = [
          { name = "crash", kind = "crash", broker = 1, at = "20s" },
          { name = "slow", kind = "slow-disk", broker = 3, extra = "8s", at = "19s", for = "12s" },
        ]
        invariant = [{ name = "i", condition = "writable", within = "12s" }]
    "#;
    let delayed = text.replace(
        r#""slow-disk", broker = 3"#,
        "'link-delay', client.broker = 3, broker = 2",
    );
    // The election takes less than 12 s, but the first commit follows 8 s later.
    for text in [text, &delayed] {
        lab.write("s.toml", text);
        run_in(&lab, "replay s.toml --strict --no-files")
            .code(1)
            .out_has("writable = false");
        lab.write(
            "s.toml",
            text.replace(r#"within = "12s""#, "within = '20s'"),
        );
        run_in(&lab, "replay s.toml --strict --no-files").code(0);
    }
    lab.write("s.toml", text);
    cases::run_in(
        &lab,
        "sweep s.toml --no-files --seeds 1 --vary fault.slow.extra=100ms,8s --vary replica.lag.time.max.ms=10s,20s",
    )
    .code(1).out_has("Failed: 2 of 4 combinations.");
}

#[test]
fn lag_and_membership_are_right_around_an_unclean_election() {
    let lab = Lab::new();
    let scenario = r#"
        title = "The follower misses 25 s of records, and is elected"
        duration = "90s"
        compare = "kafka-3.9"
        brokers = 2
        sample.every = "1s"
        settings = { "unclean.leader.election.enable" = true, "replica.lag.time.max.ms" = "10s" }
        topic = [{ name = "t", replicas = [1, 2] }]
        producer = [{ name = "p", rate = "10/s", acks = "1" }]
        fault = [
            { name = "cut", kind = "partition", from = 1, to = [2], at = "10s", for = "30s" },
            { name = "dies", kind = "crash", broker = 1, at = "35s", restart.after = "25s" },
        ]
    "#;
    lab.write("s.toml", scenario);
    lab.run_line("isrlab replay s.toml --out o").code(0);
    let summary = lab.rows("o/summary.csv").remove(0);
    let timeline = lab.rows("o/timeline.csv");
    assert_eq!(
        [&summary["isr_stayed_out"], &summary["records_lost"]],
        ["0", "250"]
    );
    assert!(summary.contains_key("lag_messages_max"));
    // Each second has a row for both replicas.
    assert_eq!(timeline[2 * 36 + 1]["lag_ms"], "");
    // The old leader lacks the 15 s of records since its crash.
    assert_eq!(timeline[2 * 50]["lag_messages"], "150");
    lab.run_line("isrlab trace s.toml --kind Metadata").code(0);
    lab.run_line("isrlab sweep s.toml --no-files --vary unclean.leader.election.enable=true,false")
        .out_has("! lost records");
}

#[test]
fn the_voters_come_from_a_users_files() {
    let lab = lab();
    let scenario = lab.read("combined-nodes.toml");
    lab.write(
        "s.toml",
        scenario.replace("controller.voters = [1, 2, 3]", "racks = ['a', 'b']"),
    );
    let replay = |file: &str| {
        run_in(
            &lab,
            &format!("replay s.toml --no-files --properties {file}"),
        )
    };
    replay("combined.properties")
        .code(3)
        .out_has("the voters had no majority");
    for (text, note) in [
        (
            "KAFKA_PROCESS_ROLES=broker,controller\nKAFKA_CONTROLLER_QUORUM_VOTERS=0@a:1,1@b:1",
            "= [1, 2]",
        ),
        (
            "process.roles=broker,controller\ncontroller.quorum.voters=3@c:1",
            "= [3]",
        ),
        (
            "process.roles=broker\ncontroller.quorum.bootstrap.servers=a:1,b:1,c:1",
            r#"= ["rack a", "rack b", "rack a"]"#,
        ),
        ("process.roles=broker,controller", "do not say which"),
    ] {
        lab.write("nodes", text);
        replay("nodes").err_has(note);
    }
}

#[test]
fn bootstrap_servers_without_a_list_of_voters_make_the_quorum_dynamic() {
    let lab = lab();
    let bootstrap =
        "process.roles=broker,controller\ncontroller.quorum.bootstrap.servers=a:1,b:1,c:1";
    lab.write("dynamic", bootstrap);
    lab.write(
        "static",
        format!("{bootstrap}\ncontroller.quorum.voters=1@a:1,2@b:1,3@c:1"),
    );
    lab.write(
        "s.toml",
        "title = 'T'\nduration = '60s'\nbrokers = 3\nopen.ended = true
        topic = [{ name = 'a', replicas = [1, 2, 3] }]
        producer = [{ name = 'p', rate = '1/s' }]
        fault = [
            { name = 'wipe', kind = 'disk-loss', broker = 3, at = '2s', restart.after = '5s' },
            { name = 'kill', kind = 'crash', broker = 1, at = '30s' },
        ]
        expect = [{ that = 'no record fails', holds = 'records_failed == 0' }]",
    );
    for (file, code) in [("dynamic", 1), ("static", 0)] {
        run_in(
            &lab,
            &format!("replay s.toml --no-files --properties {file}"),
        )
        .code(code);
    }
}

#[test]
fn a_quorum_that_is_not_the_users_is_reported() {
    let lab = lab();
    let replay = |options| {
        run_in(
            &lab,
            &format!("replay combined-nodes.toml --no-files --strict {options}"),
        )
    };
    let voter =
        "process.roles=broker,controller\ncontroller.quorum.voters=1@a:1\nmin.insync.replicas=1";
    lab.write("one", voter);
    replay("--properties one")
        .code(3)
        .err_has("differ in their number");
    replay("--properties combined.properties").err_has("replace these voters");
}

#[test]
fn a_topic_decides_about_its_unclean_elections() {
    let lab = lab_with("unclean-topic");
    lab.write("brokers.properties", "unclean.leader.election.enable=true");
    for profile in ["kafka-2.8", "kafka-4.4"] {
        let replay = format!("replay unclean-topic.toml --no-files --profile {profile}");
        run_in(&lab, &replay).code(0).out_has("unclean");
        let options = "--set topic.orders.unclean.leader.election.enable=false --properties brokers.properties";
        run_in(&lab, &format!("{replay} {options}")).out_has("orders-0 ended without a leader");
    }
}

#[test]
fn the_output_says_why_a_broker_gave_up() {
    run("replay registration-timeout.toml")
        .code(0)
        .out_has("It could not register within initial.broker.registration.timeout.ms (");
    run("replay restart-within-zookeeper-session.toml")
        .code(0)
        .out_has("A restart.after of at least 21s avoids that");
    run("replay shutdown-timeout.toml")
        .code(0)
        .out_has("Broker 3 gave up and exited at 310.00 s. No controller approved its shutdown");
}

#[test]
fn an_election_without_a_partition_affects_the_whole_topic() {
    let lab = Lab::new();
    // Broker 2 hands over partitions 1 and 2, and gets back those in which an election is requested.
    for (keys, changes) in [("topic = 't'", 4), ("partition = 1", 3)] {
        let scenario = format!(
            "title = 't'\nduration = '30s'\nbrokers = 2\n\
             topic = [{{ name = 't', replicas = [[1, 2], [2, 1], [2, 1]] }}]\n\
             producer = [{{ name = 'p', rate = '3/s', partition = 'round-robin' }}]\n\
             fault = [{{ name = 'stop', kind = 'shutdown', broker = 2, at = '1s', restart.after = '1s' }},\
             {{ name = 'back', kind = 'preferred-election', at = '25s', {keys} }}]\n\
             expect = [{{ that = 'leaders return', holds = 'leader_changes == {changes}' }}]"
        );
        lab.write("s.toml", scenario);
        lab.run_line("isrlab replay s.toml --seed 1 --no-files")
            .code(0);
    }
}
