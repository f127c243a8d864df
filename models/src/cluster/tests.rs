//! Tests of the cluster model that need its private parts.
//!
//! The search *normalises* nodes, which resets counters so that equivalent states become equal. The first two tests
//! take the same steps with and without that, and compare the results. The others show that checks can fail.

use isrlab_checker::Describe;
use isrlab_protocol::node::{Body, Message};
use isrlab_protocol::profile::{Defect, Fix};
use isrlab_protocol::properties::Property;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::model::Action;
use super::world::State;
use super::*;

/// A random walk may choose a fault in this many of 256 steps. Most possible steps are faults, so a uniform choice
/// would use them up at the start.
const FAULT_CHANCE: u8 = 40;

/// An action with its [`observed`] text, which must not depend on normalisation.
#[derive(Clone)]
struct Observation {
    text: String,
    action: Action,
}

fn model(profile: Profile, options: &ClusterOptions) -> ClusterModel {
    ClusterModel::new(Bounds::new(profile, options).unwrap())
}

/// Returns the actions, grouped by step.
fn actions(model: &ClusterModel, state: &State) -> Vec<Vec<Observation>> {
    let mut actions: Vec<Observation> = Vec::new();
    model.for_each_action(state, |action| {
        actions.push(Observation {
            text: observed(model, &action),
            action,
        })
    });
    actions.sort_by(|a, b| a.text.cmp(&b.text));
    let steps = actions.chunk_by(|a, b| a.action.step == b.action.step);
    steps.map(<[_]>::to_vec).collect()
}

fn distinct_texts(steps: &[Vec<Observation>]) -> impl Iterator<Item = &String> {
    steps.iter().flatten().map(|outcome| &outcome.text).dedup()
}

/// Returns the result of the action with this observed text.
fn state_after(steps: &[Vec<Observation>], text: &str) -> State {
    let outcome = steps.iter().flatten().find(|outcome| outcome.text == text);
    outcome.unwrap().action.next.clone()
}

/// Returns an action, and all of its result that a property or a story can read.
fn observed(model: &ClusterModel, Action { step, next, .. }: &Action) -> String {
    let replicas = next.nodes.iter().map(|(_, broker)| {
        let replica = broker.replica(nodes::REPLICA);
        // The stored times of a follower leave out the fetches that skipped the partition.
        let mut state = replica.state().clone();
        for slot in state.follower_slots() {
            let current = broker.follower(nodes::REPLICA, slot, &model.handlers.config);
            state.set_follower(slot, current);
        }
        (state, replica.stint(), replica.partition_epoch())
    });
    let replicas = replicas.collect_vec();

    let offset = |message: &Message| match &message.body {
        Body::MetadataUpdate(update) => update.offset,
        _ => 0,
    };
    let messages = next
        .in_flight
        .iter()
        .map(|envelope| (envelope.lane, offset(&envelope.message)))
        .collect_vec();

    let rest = (
        replicas,
        messages,
        next.nodes.partition(),
        &next.ledger,
        next.budget,
        next.violated,
    );
    format!(
        "{step} {:?} {}",
        model.variables(next),
        crate::shared::fingerprint(rest)
    )
}

proptest! {
    // One case compares thousands of actions.
    #![proptest_config(ProptestConfig::with_cases(16))]

    /// With every order, a step is one handler and the heartbeats that follow.
    #[test]
    fn normalising_a_state_changes_no_behaviour(
        profile in prop_oneof![Just(Profile::LATEST.clone()), select(Profile::all().collect_vec())],
        walk in prop::collection::vec(any::<(Index, Index, u8)>(), 80),
    ) {
        let options = ClusterOptions {
            brokers: Some(3),
            records: Some(3),
            faults: Some(7),
            disk_losses: Some(1),
            proposal_timeouts: Some(2),
            every_order: true,
            ..Default::default()
        };
        let normal = model(profile, &options);
        let mut plain = normal.clone();
        plain.handlers.normalises = false;

        let mut normal_state = normal.initial_state();
        let mut plain_state = plain.initial_state();
        for (step, race, dice) in walk {
            let mut normal_steps = actions(&normal, &normal_state);
            let plain_steps = actions(&plain, &plain_state);
            let difference = distinct_texts(&normal_steps)
                .zip_longest(distinct_texts(&plain_steps))
                .find(|pair| pair.both().is_none_or(|(left, right)| left != right));
            prop_assert_eq!(difference, None);

            normal_steps.retain(|outcomes| dice < FAULT_CHANCE || outcomes[0].action.step.fault().is_none());
            if normal_steps.is_empty() {
                continue;
            }

            let outcomes = step.get::<Vec<Observation>>(&normal_steps);
            let chosen = race.get::<Observation>(outcomes);
            normal_state = state_after(&normal_steps, &chosen.text);
            plain_state = state_after(&plain_steps, &chosen.text);
        }
    }
}

/// A follower at the log end stays in the ISR after a lag timeout. Without normalisation, its next
/// fetch skips the partition, and the leader computes the new times on demand.
#[test]
fn an_idle_fetch_after_a_lag_timeout_counts_with_and_without_normalisation() {
    let steps = "lag-timeout-1-3 respond-1-3 fetch-response-1-3 fetch-3-1";
    let [(normal, normal_caught_up), (plain, plain_caught_up)] = [true, false].map(|normalises| {
        let mut model = model(
            Profile::LATEST.clone(),
            &ClusterOptions {
                brokers: Some(3),
                lag_timeouts: Some(1),
                every_order: true,
                ..Default::default()
            },
        );
        model.handlers.normalises = normalises;
        let model = model.following(steps.split(' ')).unwrap();
        let fetch = model.script.as_ref().unwrap().last().unwrap();
        let leader = fetch.next.nodes.brokers[0].replica(nodes::REPLICA).state();
        (observed(&model, fetch), leader.follower(2).last_caught_up)
    });

    assert!(
        plain_caught_up < normal_caught_up,
        "the fetch must skip the partition"
    );
    assert_eq!(normal, plain);
}

#[test]
fn a_violation_that_a_node_reports_counts_even_without_its_own_row() {
    let mut model = model(
        Profile::LATEST.clone(),
        &ClusterOptions {
            defects: vec![Defect::NoHighWatermarkCheck],
            min_isr: Some(1),
            lag_timeouts: Some(1),
            records: Some(2),
            delays: Some(2),
            ..Default::default()
        },
    );
    let verdicts = |model: &ClusterModel| {
        let report = isrlab_checker::check(model, &Default::default(), &mut |_| ());
        ["high-watermark-within-isr", "node-checks"]
            .map(|name| report.property(name).map(|result| result.verdict))
    };
    assert_eq!(
        verdicts(&model),
        [Some(Verdict::Violated), Some(Verdict::Holds)]
    );

    model
        .guarantees
        .retain(|guarantee| guarantee.info.name != Property::HighWatermarkWithinIsr.name());
    let model = ClusterModel::checking(model.guarantees, model.bounds);
    assert_eq!(verdicts(&model), [None, Some(Verdict::Violated)]);
}

#[test]
fn a_defect_that_cannot_be_searched_is_refused() {
    for options in [
        &ClusterOptions {
            defects: vec![Defect::Kafka13173],
            ..Default::default()
        },
        &ClusterOptions {
            defects: vec![Defect::ClearedElr],
            fixed: vec![Fix::Of(Defect::ClearedElr)],
            ..Default::default()
        },
    ] {
        assert!(Bounds::new(Profile::LATEST.clone(), options).is_err());
    }
}

#[test]
fn without_eligible_leader_replicas_a_fencing_breaks_the_recovery_quorum() {
    let with_quorum = model(
        Profile::LATEST.clone(),
        &ClusterOptions {
            fencings: Some(1),
            ..Default::default()
        },
    )
    .guarantees;
    let bounds = model(
        "kafka-3.5".parse().unwrap(),
        &ClusterOptions {
            fencings: Some(1),
            ..Default::default()
        },
    )
    .bounds;
    let model = ClusterModel::checking(with_quorum, bounds);
    let report = isrlab_checker::check(&model, &Default::default(), &mut |_| ());
    assert_eq!(
        report.property("recovery-quorum").unwrap().verdict,
        Verdict::Violated
    );
}

#[test]
fn two_leaders_in_one_epoch_are_reported() {
    let model = model(
        Profile::LATEST.clone(),
        &ClusterOptions {
            faults: Some(0),
            ..Default::default()
        },
    );
    let mut state = model.initial_state();
    state.nodes.brokers[1] = state.nodes.brokers[0].clone();
    state.check(&model.guarantees, model.momentary_bits);
    let violated =
        crate::bit_set::indexes(state.violated).map(|bit| model.guarantees[bit].info.name);
    assert_eq!(
        violated.into_iter().collect::<Vec<_>>(),
        ["one-leader-per-epoch"]
    );
}
