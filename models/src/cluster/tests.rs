use isrlab_checker::Describe;
use isrlab_sim::protocol::node::{Body, Message};
use isrlab_sim::protocol::properties::Property;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::model::Action;
use super::world::State;
use super::*;

fn model(profile: Profile, options: &'static str) -> Cluster {
    Cluster::new(Bounds::new(profile, &Values::new(CHECK.parameters).after(options)).unwrap())
}

/// Returns the actions, grouped by step.
fn actions(model: &Cluster, state: &State) -> Vec<Vec<(String, Action)>> {
    let mut actions = Vec::new();
    model.for_each_action(state, |it| actions.push((observed(model, &it), it)));
    actions.sort_by(|a, b| a.0.cmp(&b.0));
    let steps = actions.chunk_by(|a, b| a.1.step == b.1.step);
    steps.map(<[_]>::to_vec).collect()
}

/// Returns an action, and all of its result that a property or a story can read.
fn observed(model: &Cluster, Action { step, next, .. }: &Action) -> String {
    let replicas = next.nodes.iter().map(|(_, broker)| {
        let replica = broker.replica(nodes::REPLICA);
        // The stored times of a follower leave out the fetches that skipped the partition.
        let mut state = replica.state().clone();
        for slot in state.follower_slots() {
            let current = broker.follower(nodes::REPLICA, slot, &model.handlers.config);
            state.set_follower(slot, current);
        }
        (state, replica.term(), replica.partition_epoch())
    });
    let replicas = replicas.collect_vec();
    let offset = |it: &Message| match &it.body {
        Body::MetadataUpdate(it) => it.offset,
        _ => 0,
    };
    let messages = next
        .in_flight
        .iter()
        .map(|it| (it.lane, offset(&it.message)))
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
        shared::fingerprint(rest)
    )
}

proptest! {
    // One case compares thousands of actions.
    #![proptest_config(ProptestConfig::with_cases(ProptestConfig::default().cases.div_ceil(4)))]

    /// With every order, a step is one handler and the heartbeats that follow.
    #[test]
    fn normalising_a_state_changes_no_behaviour(
        profile in prop_oneof![Just(latest()), select(Profile::all().collect_vec())],
        walk in prop::collection::vec(any::<(Index, Index, u8)>(), 80),
    ) {
        let normal = model(profile, "--brokers 3 --records 3 --faults 7 --disk-losses 1 --proposal-timeouts 2 --every-order");
        let mut plain = normal.clone();
        plain.handlers.normalises = false;
        let mut states = [&normal, &plain].map(Cluster::initial_state);
        for (step, race, dice) in walk {
            let mut both = [actions(&normal, &states[0]), actions(&plain, &states[1])];
            let [left, right] = both.each_ref().map(|it| it.iter().flatten().map(|it| &it.0).dedup().collect_vec());
            prop_assert_eq!(left.iter().zip_longest(&right).find(|it| it.both().is_none_or(|(a, b)| a != b)), None);
            // Most steps are faults, so a uniform choice would use them up at the start.
            both[0].retain(|it| dice < 40 || it[0].1.step.fault().is_none());
            if both[0].is_empty() { continue; }
            let wanted = &race.get(step.get::<Vec<_>>(&both[0])).0;
            states = both.each_ref().map(|it| it.iter().flatten().find(|it| it.0 == *wanted).unwrap().1.next.clone());
        }
    }
}

/// A follower at the log end stays in the ISR after a lag timeout. Without normalisation, its next
/// fetch skips the partition, and the leader computes the new times on demand.
#[test]
fn an_idle_fetch_after_a_lag_timeout_counts_with_and_without_normalisation() {
    let steps = "lag-timeout-1-3 respond-1-3 fetch-response-1-3 fetch-3-1";
    let [normal, plain] = [true, false].map(|normalises| {
        let mut model = model(latest(), "--brokers 3 --lag-timeouts 1 --every-order");
        model.handlers.normalises = normalises;
        let model = model.following(steps.split(' ')).unwrap();
        let fetch = model.script.as_ref().unwrap().last().unwrap();
        let leader = fetch.next.nodes.brokers[0].replica(nodes::REPLICA).state();
        (observed(&model, fetch), leader.follower(2).last_caught_up)
    });
    assert!(plain.1 < normal.1, "the fetch must skip the partition");
    assert_eq!(normal.0, plain.0);
}

#[test]
fn a_violation_that_a_node_reports_counts_even_without_its_own_row() {
    let mut model = model(
        latest(),
        "--defect no-high-watermark-check --min-isr 1 --lag-timeouts 1 --records 2 --delays 2",
    );
    let verdicts = |model: &Cluster| {
        let report = isrlab_checker::check(model, &Default::default(), &mut |_| ());
        ["high-watermark-within-isr", "node-checks"]
            .map(|name| report.property(name).map(|it| it.verdict))
    };
    assert_eq!(
        verdicts(&model),
        [Some(Verdict::Violated), Some(Verdict::Holds)]
    );
    model
        .guarantees
        .retain(|it| it.info.name != Property::HighWatermarkWithinIsr.name());
    let model = Cluster::checking(model.guarantees, model.bounds);
    assert_eq!(verdicts(&model), [None, Some(Verdict::Violated)]);
}

#[test]
fn a_defect_that_cannot_be_searched_is_refused() {
    for options in [
        "--defect KAFKA-13173",
        "--defect cleared-elr --fixed cleared-elr",
    ] {
        assert!(Bounds::new(latest(), &Values::new(CHECK.parameters).after(options)).is_err());
    }
}

#[test]
fn without_eligible_leader_replicas_a_fencing_breaks_the_recovery_quorum() {
    let with_quorum = model(latest(), "--fencings 1").guarantees;
    let bounds = model("kafka-3.5".parse().unwrap(), "--fencings 1").bounds;
    let model = Cluster::checking(with_quorum, bounds);
    let report = isrlab_checker::check(&model, &Default::default(), &mut |_| ());
    assert_eq!(
        report.property("recovery-quorum").unwrap().verdict,
        Verdict::Violated
    );
}

#[test]
fn two_leaders_in_one_epoch_are_reported() {
    let model = model(latest(), "--faults 0");
    let mut state = model.initial_state();
    state.nodes.brokers[1] = state.nodes.brokers[0].clone();
    state.check(&model.guarantees, model.momentary);
    let violated = crate::bit_set::indexes(state.violated).map(|it| model.guarantees[it].info.name);
    assert_eq!(Vec::from_iter(violated), ["one-leader-per-epoch"]);
}
