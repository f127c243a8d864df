//! Replays sequences recorded from Kafka's `Partition` without a controller, and compares every field.
//! `leader_vectors` has those of Kafka 4.4.0, with a controller.
//!
//! The recordings are in `tests/vectors/isr`; `ISR_VECTORS` names a folder with more of them.

use std::collections::BTreeMap;
use std::path::Path;

use isrlab_protocol::{
    Acks, IsrProfile, LeaderSettings, LogOffsets, PartitionLeader, Profile, ReplicaSet, TimeMs,
};
use serde::Deserialize;

use crate::common::vectors;

const REPLICAS_MAX: usize = 8;

#[derive(Deserialize)]
struct Sequence {
    name: String,
    version: String,
    replica_lag_time_max_ms: TimeMs,
    replicas: Vec<i32>,
    leader: i32,
    start_time_ms: TimeMs,
    initial_leo: i64,
    initial_hw: i64,
    ops: Vec<Op>,
}

#[derive(Deserialize)]
struct Op {
    op: String,
    isr: Option<Vec<i32>>,
    ms: Option<TimeMs>,
    n: Option<i64>,
    hw: Option<i64>,
    follower: Option<i32>,
    offset: Option<i64>,
    expect: Expect,
}

#[derive(Deserialize)]
struct Expect {
    now_ms: TimeMs,
    leo: i64,
    hw: i64,
    isr: Vec<i32>,
    followers: BTreeMap<i32, Option<ExpectFollower>>,
}

#[derive(Deserialize)]
struct ExpectFollower {
    leo: i64,
    last_caught_up_ms: TimeMs,
    last_fetch_ms: Option<TimeMs>,
    last_fetch_leader_leo: Option<i64>,
}

fn profile_of(version: &str) -> Profile {
    match version {
        "trunk-2024" => Profile::of_isr(IsrProfile::EqualLeo),
        name => Profile::all()
            .find(|profile| profile.name() == name)
            .unwrap_or_else(|| panic!("version {name} is neither trunk-2024 nor a profile")),
    }
}

/// Drives one recorded sequence; returns how many ops were compared.
fn run(sequence: &Sequence) -> usize {
    let mut settings = LeaderSettings::built_in(&profile_of(&sequence.version));
    settings.lag.time_max = sequence.replica_lag_time_max_ms;
    let slot_of = |id: i32| {
        sequence
            .replicas
            .iter()
            .position(|&replica| replica == id)
            .expect("a replica")
    };
    let mut now = sequence.start_time_ms;
    let mut leader: PartitionLeader<REPLICAS_MAX> =
        PartitionLeader::new(sequence.replicas.len(), slot_of(sequence.leader), now);
    let initial = LogOffsets {
        log_end_offset: sequence.initial_leo,
        high_watermark: sequence.initial_hw,
    };
    leader.set_log(initial);
    for (index, op) in sequence.ops.iter().enumerate() {
        match op.op.as_str() {
            "become_leader" => {
                let isr: ReplicaSet = op
                    .isr
                    .as_ref()
                    .unwrap()
                    .iter()
                    .map(|&id| slot_of(id))
                    .collect();
                leader.become_leader(&settings, isr, now);
            }
            "advance" => now += op.ms.unwrap(),
            "append" => {
                leader
                    .append(&settings, op.n.unwrap(), Acks::Leader, now)
                    .expect("it leads");
            }
            "fetch" => {
                leader.fetch(
                    &settings,
                    slot_of(op.follower.unwrap()),
                    op.offset.unwrap(),
                    now,
                );
            }
            "isr_expiration" => {
                leader.check_isr(&settings, now);
            }
            "become_follower" => leader.become_follower(),
            "follower_append" => {
                let mut log = leader.log();
                log.append(op.n.unwrap(), op.hw.unwrap());
                leader.set_log(log);
            }
            other => panic!("unknown op {other}"),
        }
        let context = format!(
            "{} {}, op {index} ({})",
            sequence.version, sequence.name, op.op
        );
        compare(&context, sequence, op, &leader, now);
    }
    sequence.ops.len()
}

fn compare(
    context: &str,
    sequence: &Sequence,
    op: &Op,
    leader: &PartitionLeader<REPLICAS_MAX>,
    now: TimeMs,
) {
    let expect = &op.expect;
    let isr: Vec<i32> = leader
        .isr()
        .iter()
        .map(|slot| sequence.replicas[slot])
        .collect();
    assert_eq!(
        (now, leader.log_end_offset(), leader.high_watermark(), &isr),
        (expect.now_ms, expect.leo, expect.hw, &expect.isr),
        "{context}: time, LEO, HW, ISR"
    );
    for (id, expected) in &expect.followers {
        let Some(expected) = expected else { continue };
        let slot = sequence
            .replicas
            .iter()
            .position(|replica| replica == id)
            .unwrap();
        let got = leader.follower(slot);
        assert_eq!(
            (got.log_end_offset, got.last_caught_up),
            (expected.leo, expected.last_caught_up_ms),
            "{context}: follower {id}: LEO, last caught-up time"
        );
        if let Some(mut last_fetch) = expected.last_fetch_ms {
            // Known difference: for "no fetch yet", Kafka 0.10.2 stores −1 and isrlab stores 0.
            if sequence.version == "kafka-0.10.2" && last_fetch == TimeMs(-1) {
                last_fetch = TimeMs::ZERO;
            }
            assert_eq!(
                (got.last_fetch_time, got.last_fetch_leader_leo),
                (last_fetch, expected.last_fetch_leader_leo.unwrap()),
                "{context}: follower {id}: last fetch time, leader's LEO at it"
            );
        }
    }
}

/// Runs all recordings of a folder; returns (files, sequences, ops).
fn run_folder(folder: &Path) -> (usize, usize, usize) {
    let (mut sequences, mut ops) = (0, 0);
    let files = vectors::for_each(folder, |_, sequence: Sequence| {
        sequences += 1;
        ops += run(&sequence);
    });
    (files, sequences, ops)
}

#[test]
fn isr_vectors_of_the_project() {
    // The counts are those of the recordings: a file that went missing is noticed.
    assert_eq!(
        run_folder(&vectors::project_folder("isr")),
        (8, 346, 26_991)
    );
}

#[test]
#[ignore = "needs a folder of recordings in ISR_VECTORS; run by .ci/full recorder"]
fn isr_vectors_of_the_folder_named_by_isr_vectors() {
    vectors::run_named_by("ISR_VECTORS", run_folder);
}
