//! `isrlab snapshot`.

use crate::common::*;
use isrlab_reports::snapshot::{Answer, Broker, Partition, Snapshot, State};

/// Brokers 1 to 3 are up, 4 is unreachable, and 5 is down. Brokers 1 and 2 share a rack.
fn cluster(replicas: &[i32], isr: &[i32], min_insync_replicas: Option<usize>) -> Snapshot {
    let states = [State::Up, State::Up, State::Up, State::Unreachable, State::Down];
    let broker = |(id, state)| (id, Broker { address: None, rack: (id < 3).then(|| "a\nb".into()), state });
    let partition = Partition {
        topic: "a.b-1".into(),
        number: 0,
        leader: isr.first().copied(),
        replicas: replicas.into(),
        isr: isr.into(),
        min_insync_replicas,
        records_per_second: Some(250.0),
    };
    let brokers = (1..).zip(states).map(broker).collect();
    Snapshot {
        profile: "kafka-4.4".parse().ok(),
        brokers,
        partitions: vec![partition],
        ..Snapshot::default()
    }
}

#[test]
fn a_restart_is_only_safe_if_enough_replicas_are_known_to_stay() {
    let answer =
        |isr: &[i32], least, stop: &[i32]| cluster(&[1, 2, 3, 4, 5], isr, least).restart(stop).answer;
    assert_eq!(answer(&[1, 2, 3], Some(2), &[1]), Answer::Yes);
    assert_eq!(answer(&[1, 2, 3], Some(2), &[1, 2]), Answer::No);
    assert_eq!(answer(&[1, 2], Some(2), &[3]), Answer::Yes);
    assert_eq!(answer(&[1, 2], Some(3), &[2]), Answer::No);
    assert_eq!(answer(&[1, 2, 4], Some(2), &[1]), Answer::Unknown);
    assert_eq!(answer(&[1, 2, 5], Some(2), &[1]), Answer::No);
    assert_eq!(answer(&[5], Some(1), &[5]), Answer::Yes);
    assert_eq!(answer(&[1, 2, 3], None, &[1]), Answer::Unknown);
    assert_eq!(answer(&[1], None, &[1]), Answer::No);
    assert_eq!(Snapshot::default().restart(&[1]).answer, Answer::Unknown);
}

#[test]
fn the_reason_says_whether_waiting_helps() {
    let text =
        |replicas| isrlab_reports::document::snapshot(&cluster(replicas, &[1, 2], Some(2)), &[1]).0.text();
    assert!(text(&[1, 2, 3]).contains("Wait for broker 3."));
    assert!(text(&[1, 2]).contains("Too few replicas are on other brokers."));
}

#[test]
fn the_scenario_has_the_leader_the_load_and_the_missing_broker() {
    let (lab, cluster) = (Lab::new(), cluster(&[5, 1, 2], &[2, 1], Some(2)));
    let text = cluster.scenario(&[]).unwrap();
    assert!(text.contains("[2, 5, 1], # replicas [5, 1, 2], ISR [2, 1]"), "{text}");
    assert!(text.contains("rate = \"83.33/s\"\nrecords = 3"), "{text}");
    let (before, example) = text.split_once("# [[fault]]").unwrap();
    lab.write("live.toml", format!("{before}[[fault]]{}", example.replace("# ", "")));
    lab.run(&["replay", "live.toml", "--out", "out"]).code(0);
    let changes = lab.read("out/isr_changes.csv");
    assert!(changes.contains(",shrink,5,") && changes.contains(",shrink,1,"), "{changes}");
    assert!(cluster.scenario(&["other".into()]).unwrap_err().contains("no topic \"other\""));
}

#[test]
fn a_file_is_not_replaced() {
    let lab = Lab::new();
    lab.write("mine.toml", "");
    lab.run(&["snapshot", "--bootstrap-server", "127.0.0.1:1", "--to-scenario", "mine.toml"])
        .code(2)
        .err_has("--force");
}
