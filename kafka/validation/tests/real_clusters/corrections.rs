//! The simulator must keep predicting the harm of the runs to which it is fitted.

use isrlab_sim::event::NoObserver;
use isrlab_sim::{RunOptions, Simulation};
use isrlab_validation::compare::SEEDS;
use itertools::Itertools;

use crate::agreement::{Harm, waits_by_outcome};
use crate::recordings::{assert_is_documented, load};

const GROUP: &str = "corrections";
/// The seeds that must match a run whose harm follows from its faults.
const MOST: usize = SEEDS / 2 + 1;
/// The seeds that must match a run whose harm depends on a race.
const SOME: usize = 1;

/// Prints how many seeds match the run, and what all seeds give.
fn assert_matches(id: &str, seeds_min: usize) {
    let run = load(GROUP, id);
    let real = Harm::of(&run.values());
    let prediction = run.predict(1, false).unwrap();
    let seeds = prediction.seeds().iter().map(Harm::of).collect_vec();

    let count = real.count_matches(&seeds);
    println!(
        "{id}: {count} of {SEEDS} seeds match {} | {} ms",
        real.outcome, real.wait_ms
    );
    for (outcome, waits_ms) in waits_by_outcome(&seeds) {
        let (shortest, longest) = (waits_ms[0], waits_ms[waits_ms.len() - 1]);
        println!(
            "  {} seeds: {outcome} | {shortest} to {longest} ms",
            waits_ms.len()
        );
    }
    assert!(count >= seeds_min, "{id}: at least {seeds_min} must match");
}

#[test]
fn an_isr_change_waits_for_the_old_controller() {
    assert_matches("hung-controller-between-pauses-4.4.0", MOST);
}

#[test]
fn a_voter_without_pre_vote_deposes_the_active_controller() {
    assert_matches("one-link-fails-3.9.2", MOST);
}

#[test]
fn a_broker_exits_within_its_old_zookeeper_session() {
    assert_matches("zookeeper-crash-and-restart-3.5.2-zk", MOST);
}

#[test]
fn a_restarted_leader_remembers_one_batch() {
    assert_matches("follower-hangs-leader-restarts-3.9.2", SOME);
}

#[test]
fn a_new_disk_can_be_reported_before_the_unfencing() {
    assert_matches("empty-volume-in-rolling-restart-4.4.0", SOME);
}

#[test]
fn an_active_voter_with_an_empty_disk_exits() {
    assert_matches("empty-active-voter-4.4.0", MOST);
}

#[test]
fn a_paused_follower_can_be_the_controller() {
    assert_matches("zookeeper-controller-in-follower-3.9.2-zk", MOST);
}

#[test]
fn a_late_handshake_keeps_a_distant_broker_unfenced() {
    assert_matches("slow-controller-link-3.9.2", SEEDS);
    assert_matches("slow-controller-link-4.4.0", SEEDS);
}

/// The metadata of the real cluster went back, so no seed can match it.
#[test]
fn each_seed_reports_the_loss_of_metadata_that_lost_real_records() {
    let run = load(GROUP, "stale-voter-wins-4.4.0");
    assert_eq!(run.values()["records_lost"], 85);
    let spec = run.scenario.cluster_spec(&run.profile()).unwrap();
    for seed in 1..=SEEDS as u64 {
        let mut simulation = Simulation::new(&spec, seed).unwrap();
        let result = simulation.run(&RunOptions::default(), &mut NoObserver, &mut |_| true);
        assert!(result.unwrap().1.has_lost_metadata, "seed {seed}");
    }
}

#[test]
#[ignore = "slow: .ci/full searches"]
fn corrections_have_their_documented_results() {
    assert_is_documented(GROUP);
}

#[test]
fn a_consumer_before_4_0_stays_without_a_broker() {
    const GAP: &str = "read_gap_ms_worst";
    let run = load(GROUP, "consumer-knows-one-broker-3.9.2");
    let real_ms = run.values()[GAP].as_f64().unwrap();
    let prediction = run.predict(1, false).unwrap();
    let gaps_ms = prediction
        .seeds()
        .iter()
        .map(|seed| seed[GAP].as_f64().unwrap());
    let close = gaps_ms
        .filter(|gap_ms| (gap_ms / real_ms - 1.0).abs() < 0.25)
        .count();
    assert!(close >= MOST, "{close} seeds are close to {real_ms} ms");
}
