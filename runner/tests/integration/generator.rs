//! The generator itself: its scenarios are valid, stay within `[fuzz]`, and test something.

use std::collections::BTreeSet;

use isrlab_protocol::profile::{Defect, Fix};
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Acks, Profile};
use isrlab_runner::fuzz::{Corpus, Coverage, Generator, random_cluster};
use isrlab_scenarios::file::{FaultKind, ScenarioFile};
use isrlab_scenarios::{Scenario, library};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Cause, Change, Event, NoObserver, Observer};
use isrlab_sim::history::Recovery;
use proptest::prelude::*;
use proptest::sample::{Index, select, subsequence};

use crate::common::*;

/// Returns a corpus with one of the states that `parent` reaches, and the time of that state.
fn corpus_of(parent: &Case, state: Index) -> (Corpus, Option<SimTime>) {
    let (mut corpus, mut coverage) = (Corpus::default(), Coverage::default());
    parent.run(&mut coverage, None);
    let visits = corpus.discoveries(&coverage);
    if visits.is_empty() {
        return (corpus, None);
    }
    let visit = *state.get(&visits);
    corpus.add(parent.file().clone(), &[visit]);
    (corpus, Some(SimTime::from_nanos(visit.at_ns)))
}

/// Returns the scenario of a seed, and a second one that is most often its mutation.
fn parent_and_child(generator: &Generator, seed: u64, state: Index) -> [Case; 2] {
    let parent = Case::draw_from(generator, seed, &Corpus::default());
    let child = Case::draw_from(generator, !seed, &corpus_of(&parent, state).0);
    [parent, child]
}

/// Asserts that the simulator accepts the scenario, and that it has the cluster of `base`.
fn assert_valid_for(base: &Scenario, case: &Case) {
    case.simulation();
    let cluster = |file: &ScenarioFile| {
        let ScenarioFile {
            brokers,
            topics,
            links,
            settings,
            producers,
            consumers,
            ..
        } = file.clone();
        (
            file.broker_count,
            brokers,
            topics,
            links,
            settings,
            producers,
            consumers,
        )
    };
    assert_eq!(cluster(case.file()), cluster(base.file()));
}

#[test]
fn every_library_scenario_can_be_the_base() {
    for (entry, seed) in library().iter().zip(0..) {
        let base = Scenario::from_library(entry.name).unwrap();
        assert_valid_for(&base, &Case::draw(&base, &base.profiles()[0], seed));
    }
}

#[test]
fn the_lag_of_a_share_group_is_tested_with_offset_resets_and_failing_jobs() {
    let base = random_cluster();
    let (mut with_reset, mut with_failing_job) = (0, 0);
    // The first two seeds are known to work. The others matter if the generator changes.
    for seed in [274, 477].into_iter().chain(0..2_000) {
        let case = Case::draw(&base, &base.profiles()[0], seed);
        // Most seeds have nothing new to show, and need no run.
        if let [group] = &case.file().share_groups[..]
            && (with_reset == 0 && !group.alter_at.is_empty()
                || with_failing_job == 0 && group.release_times == Some(5))
        {
            let history = case.run(&mut NoObserver, None).history;
            if history.evaluations.get(Property::Exact) == Some(true.into()) {
                with_reset += u32::from(!group.alter_at.is_empty());
                with_failing_job += u32::from(group.release_times == Some(5));
            }
        }
        if with_reset > 0 && with_failing_job > 0 {
            return;
        }
    }
    panic!("{with_reset} runs had a reset, and {with_failing_job} a failing job");
}

/// Clients before 2.7 have no timeout for connecting, and KRaft ignores unclean elections before 3.9.
#[test]
fn a_saved_scenario_has_no_unused_setting() {
    let base = with_keys(&random_cluster(), &[("fuzz.safe", "false")]);
    for profile in ["kafka-2.5", "kafka-3.5"] {
        for seed in 0..16 {
            let case = Case::draw(&base, &profile.parse().unwrap(), seed);
            let saved = Scenario::parse(case.0.source_text(), "saved.toml").unwrap();
            let unused = saved.unused_settings(&[]);
            assert!(unused.is_empty(), "{unused:?}{case:?}");
        }
    }
}

#[test]
fn no_drawn_value_replaces_or_hides_one_of_the_user() {
    let keys = [
        ("link.follower.latency", "3ms"),
        ("link.producer.latency", "4ms"),
        ("controller.voters", "[1]"),
        ("num.io.threads", "5"),
        ("log.retention.hours", "1"),
        ("log.retention.bytes", "1MB"),
        ("log.roll.hours", "1"),
        ("log.segment.bytes", "2MB"),
        ("message.max.bytes", "1MB"),
        ("share.acquire.mode", "batch_optimized"),
    ];
    let base = with_keys(&random_cluster(), &keys);
    let generator = Generator::new(&base, &base.profiles()[0]);

    for seed in 0..200 {
        let case = Case::draw_from(&generator, seed, &Corpus::default());
        let file = case.file();
        for name in ["follower", "producer"] {
            let own = base.file().links[name].latency;
            assert_eq!(file.links[name].latency, own, "{case:?}");
        }
        assert_eq!(file.voters, base.file().voters, "{case:?}");

        // Each of the user's settings appears once. A second line would be a table's own value.
        let text = case.0.source_text();
        for (name, count) in [
            ("num.io.threads", 1),
            ("retention.ms", 0),
            ("retention.bytes", 1),
            ("segment.ms", 0),
            ("segment.bytes", 1),
            ("max.message.bytes", 0),
            ("share.acquire.mode", 1),
            ("target.latency", 0),
        ] {
            assert_eq!(text.matches(name).count(), count, "{name}{case:?}");
        }
    }
}

/// Returns the median delay of the noise with which a scenario begins.
fn noise(case: &Case) -> Option<SimDuration> {
    let first = case.file().faults.first()?;
    let is_noise = first.kind == FaultKind::LinkJitter && first.at.0.is_zero();
    first.extra.filter(|_| is_noise).map(Into::into)
}

#[test]
fn a_quarter_of_the_clusters_is_small_and_recovers_from_its_noise() {
    let base = with_keys(&random_cluster(), &[("fixed", "all")]);
    let cases = (0..100).map(|seed| Case::draw(&base, &base.profiles()[0], seed));
    let noisy: Vec<Case> = cases.filter(|case| noise(case).is_some()).collect();
    assert!((15..=35).contains(&noisy.len()), "{}", noisy.len());

    let medians: BTreeSet<_> = noisy.iter().map(noise).collect();
    assert!(medians.len() > 10, "{medians:?}");

    for case in noisy {
        assert_eq!(case.spec().partitions().count(), 1, "{case:?}");
        let alone = case.edit(|file| {
            file.faults.truncate(1);
            file.duration = SimDuration::from_secs(40).into();
        });
        let recovery = alone.run(&mut NoObserver, None).history.recovery;
        assert_eq!(recovery, Recovery::Held, "{alone:?}");
    }
}

#[test]
fn noise_keeps_the_cluster_of_a_user() {
    let base = Scenario::from_library("stale-min-isr").unwrap();
    let base = with_keys(&base, &[("link.controller.latency", "3ms")]);
    let noisy = (0..20)
        .map(|seed| Case::draw(&base, &base.profiles()[0], seed))
        .find(|case| noise(case).is_some())
        .unwrap();
    assert_valid_for(&base, &noisy);
}

#[test]
fn a_seed_gives_the_same_scenario_again() {
    let base = random_cluster();
    let text = |seed| format!("{:?}", Case::draw(&base, &base.profiles()[0], seed));
    let texts: Vec<_> = (0..10).map(text).collect();
    assert_eq!(texts, (0..10).map(text).collect::<Vec<_>>());
    assert_eq!(texts.into_iter().collect::<BTreeSet<_>>().len(), 10);
}

#[test]
fn by_default_every_profile_runs_and_most_runs_test_recovery() {
    let base = random_cluster();
    let (mut undrawn, mut tested) = (Generator::new(&base, &base.profiles()[0]).kinds(), 0);
    for (profile, seed) in Profile::all().collect::<Vec<_>>().iter().cycle().zip(0..60) {
        let case = Case::draw(&base, profile, seed);
        undrawn.retain(|kind| case.file().faults.iter().all(|fault| fault.kind != *kind));
        let recovery = case.run(&mut NoObserver, None).history.recovery;
        tested += u32::from(matches!(recovery, Recovery::Held | Recovery::Violated));
    }
    // Few profiles have share groups. The first seeds are known to draw the rarest kinds.
    for seed in [12, 16, 44, 262].into_iter().chain(0..600) {
        if undrawn.is_empty() {
            break;
        }
        let case = Case::draw(&base, &base.profiles()[0], seed);
        undrawn.retain(|kind| case.file().faults.iter().all(|fault| fault.kind != *kind));
    }
    assert_eq!(undrawn, []);
    assert!(tested >= 54, "{tested} of 60 runs tested recovery");
}

/// The properties whose premises the simulator reports.
const WITH_PREMISE: [Property; 31] = {
    use Property::*;
    [
        LeavesInTime,
        FencedInTime,
        FencedAfterSession,
        OutcomeInTime,
        IsrNotThrottled,
        ReassignedInSync,
        ReassignedToTarget,
        NewLeaderKeepsIsr,
        RetentionKeepsUncommitted,
        RetentionKeepsRecent,
        FollowsLogStart,
        WithinDeliveryLimit,
        ArchivedForAReason,
        OnlyHolderAcknowledges,
        RetryIsRecognised,
        NeverUnderstated,
        NeverNegative,
        Monotone,
        RiseIsReal,
        ReachesZero,
        NeverOverstated,
        CommitsAcknowledged,
        ValidIsAccepted,
        RejectedLeavesLog,
        WholeBatchOrNothing,
        RecordTime,
        BatchTime,
        Exact,
        StartOffsetNeverBack,
        NoRecordLost,
        AcquiredUntilExpiry,
    ]
};

#[test]
fn by_default_some_runs_meet_each_premise_and_reject_timestamps() {
    let base = random_cluster();
    let mut never_met = WITH_PREMISE.to_vec();
    let mut always_met = WITH_PREMISE.to_vec();
    let mut has_rejection = false;
    for seed in 0..200 {
        let run = Case::draw(&base, &base.profiles()[0], seed).run(&mut NoObserver, None);
        let met = run.history.evaluations.ever_held();
        never_met.retain(|&property| !met.contains(property));
        always_met.retain(|&property| met.contains(property));
        has_rejection |= run.timestamps.batches_rejected > 0 && run.timestamps.batches_accepted > 0;
        if never_met.is_empty() && always_met.is_empty() && has_rejection {
            return;
        }
    }
    panic!("never met: {never_met:?}, always met: {always_met:?}, rejection: {has_rejection}");
}

/// Returns the properties of [`WITH_PREMISE`] that a run violates, with their causes.
fn violated_despite_premise(case: &Case) -> Vec<(Property, Cause)> {
    let mut violated = Vec::new();
    for violation in case.run(&mut NoObserver, None).history.violations {
        let kind = (violation.property, violation.cause);
        if WITH_PREMISE.contains(&violation.property) && !violated.contains(&kind) {
            violated.push(kind);
        }
    }
    violated
}

/// The brokers that faults affected, by the index of the fault.
#[derive(Default)]
struct Victims(Vec<(usize, i32)>);

impl Observer for Victims {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let &Event::Change(Change::FaultStarted {
            fault,
            broker: Some(broker),
            ..
        }) = event
        {
            self.0.push((fault, broker));
        }
    }
}

proptest! {
    #![proptest_config(config(100))]

    #[test]
    fn no_profile_or_fault_violates_a_property_whose_premise_holds(case in any_cluster()) {
        let mut violated = violated_despite_premise(&case);

        // Real Kafka has this bug. The violation must disappear with its fix.
        let bug = Defect::StuckReassignment;
        if violated == [(Property::ReassignedToTarget, Cause::Defect(bug))] {
            violated = violated_despite_premise(&case.edit(|file| file.fixed.push(Fix::Of(bug))));
        }
        prop_assert_eq!(violated, []);
    }
}

proptest! {
    #![proptest_config(config(24))]

    #[test]
    fn any_profile_that_fits_the_base_gives_valid_scenarios(
        name in select(library().iter().map(|entry| entry.name).collect::<Vec<_>>()),
        profile in profiles(),
        seed: u64,
    ) {
        let base = Scenario::from_library(name).unwrap();
        prop_assume!(base.cluster_spec(&profile).is_ok());
        assert_valid_for(&base, &Case::draw(&base, &profile, seed));
    }

    #[test]
    fn scenarios_and_mutations_respect_the_limits(
        kinds in subsequence(FaultKind::all(), 2..6),
        (faults_max, length_max_ms, window_s) in (1..8usize, 1..20_000u64, 1..60u64),
        has_triggers: bool,
        profile in profiles(),
        seed: u64,
        state: Index,
    ) {
        prop_assume!(profile.share.is_some() || !kinds.iter().any(|kind| kind.needs_share_group()));
        let base = with_keys(&unsafe_base(&kinds), &[
            ("duration", &format!("{window_s}s")),
            ("fuzz.faults.max", &faults_max.to_string()),
            ("fuzz.length.max", &format!("{length_max_ms}ms")),
            ("fuzz.triggers", &has_triggers.to_string()),
            ("replica.lag.time.max.ms", "1234"),
        ]);
        for case in parent_and_child(&Generator::new(&base, &profile), seed, state) {
            let lag = case.spec().replication.replica_lag_time_max;
            prop_assert_eq!(lag, SimDuration::from_millis(1234));
            prop_assert!(case.file().faults.len() <= faults_max, "{case:?}");
            for fault in &case.file().faults {
                let length = fault.end().map(|end| end - fault.at.0).unwrap_or_default();
                prop_assert!(kinds.contains(&fault.kind), "{case:?}");
                let outlasts_session = length == case.spec().replication.restart_after_min(&profile);
                prop_assert!(length <= SimDuration::from_millis(length_max_ms) || outlasts_session, "{case:?}");
                prop_assert!(fault.at.0 < SimDuration::from_secs(window_s), "{case:?}");
                prop_assert!(has_triggers || fault.after.is_none(), "{case:?}");
            }
        }
    }

    #[test]
    fn no_killed_broker_restarts_within_its_zookeeper_session(seed: u64, state: Index) {
        let kinds = [FaultKind::Crash, FaultKind::PowerLoss, FaultKind::DiskLoss];
        let profile: Profile = "kafka-2.8".parse().unwrap();
        for case in parent_and_child(&Generator::new(&unsafe_base(&kinds), &profile), seed, state) {
            let session = case.spec().replication.zookeeper_session_timeout;
            for fault in &case.file().faults {
                prop_assert!(fault.restart_after.is_some_and(|after| after.0 > session), "{case:?}");
            }
        }
    }

    #[test]
    fn safe_scenarios_stay_where_kafka_promises_safety(
        is_risky: bool,
        profile in profiles(),
        seed: u64,
        state: Index,
    ) {
        use FaultKind::*;
        let risky = [("fuzz.kinds", "crash,disk-loss,power-loss,min-isr-change,reassignment")];
        let base = with_keys(&random_cluster(), if is_risky { &risky } else { &[] });
        for case in parent_and_child(&Generator::new(&base, &profile), seed, state) {
            let (spec, faults, mut victims) = (case.spec(), &case.file().faults, Victims::default());
            let violations = case.run(&mut victims, None).history.violations;
            prop_assert!(violations.iter().all(|violation| violation.allowed_by.is_none()), "{violations:?}{case:?}");
            prop_assert!(spec.producers.iter().all(|producer| producer.settings.acks == Acks::All), "{case:?}");
            prop_assert!(!spec.replication.unclean_leader_election, "{case:?}");
            prop_assert!(faults.iter().all(|fault| fault.kind != UncleanElection), "{case:?}");
            let brokers = |kinds: &[FaultKind]| {
                let hits = victims.0.iter().filter(|(fault, _)| kinds.contains(&faults[*fault].kind));
                hits.map(|(_, broker)| broker).collect::<BTreeSet<_>>().len() as u32
            };
            if brokers(&[DiskLoss, PowerLoss]) > 0 {
                let changed = faults.iter().filter_map(|fault| fault.min_insync_replicas);
                let min_isr = changed.fold(spec.replication.min_insync_replicas, u32::min);
                prop_assert!(brokers(&[Crash, DiskLoss, PowerLoss]) < min_isr, "{case:?}");
            }
        }
    }

    #[test]
    fn a_mutation_repeats_its_parent_up_to_the_chosen_state(
        parent in cases(random_cluster(), profiles()),
        state: Index,
    ) {
        let (corpus, time) = corpus_of(&parent, state);
        prop_assume!(time.is_some());
        let time = time.unwrap();
        // A broker that a later reassignment adds has its replica slot, and events, from the start.
        let reassigns_later = |case: &Case| {
            case.file().faults.iter().any(|fault| fault.kind == FaultKind::Reassignment && fault.at.time() > time)
        };
        prop_assume!(!reassigns_later(&parent));
        let generator = Generator::new(&random_cluster(), &parent.0.profiles()[0]);
        let earlier = |case: &Case| {
            let faults = case.file().faults.iter().filter(|fault| fault.at.time() <= time);
            faults.map(|fault| (fault.kind, fault.at)).collect::<Vec<_>>()
        };
        let child = (0..100)
            .map(|seed| Case::draw_from(&generator, seed, &corpus))
            .filter(|child| !reassigns_later(child))
            .find(|child| child.0.seed() == parent.0.seed() && earlier(child) == earlier(&parent))
            .expect("most seeds mutate the parent, and keep its earlier faults");
        // A child without new faults can end before that time.
        let end = child.file().duration.time().min(parent.file().duration.time());
        let [expected, found] = [&parent, &child].map(|case| {
            let mut history = case.record(1).0.history;
            history.retain(|(at, _)| *at <= time && *at < end);
            history
        });
        let difference = expected.iter().zip(&found).find(|(left, right)| left != right);
        prop_assert!(expected == found, "before {time}: {difference:?}{child:?}");
    }
}
