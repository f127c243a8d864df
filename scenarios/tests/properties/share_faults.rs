//! A share group under random faults.

use isrlab_scenarios::Scenario;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::NoObserver;
use isrlab_sim::spec::{ClusterSpec, FaultEffect, FaultSchedule, FaultSpec, WriteFault};
use isrlab_sim::summary::RunSummary;
use isrlab_sim::{RunOptions, Simulation};
use proptest::prelude::*;

fn spec() -> ClusterSpec {
    let scenario =
        Scenario::parse(include_str!("../cases/lag/share-lag.toml"), "share-lag").unwrap();
    scenario.cluster_spec(&scenario.profiles()[0]).unwrap()
}

fn run(spec: &ClusterSpec) -> RunSummary {
    let mut cluster = Simulation::new(spec, 1).unwrap_or_else(|error| panic!("{error}"));
    let run = cluster.run(&RunOptions::default(), &mut NoObserver, &mut |_| true);
    run.unwrap_or_else(|violation| panic!("{violation}")).1
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    /// A group delivers every record once the faults have ended, however its writes failed.
    #[test]
    fn a_share_group_recovers_from_any_faults(
        faults in prop::collection::vec((0u64..9_000, 1u64..3_000, 0u64..3), 0..6),
        fail_overs in prop::collection::btree_set(1u64..15_000, 0..4),
        alterations in prop::collection::btree_map(1u64..15_000, 0i64..100, 0..3),
    ) {
        let mut spec = spec();
        let group = &mut spec.lag.share_groups[0];
        group.fail_overs = fail_overs.into_iter().map(SimTime::from_millis).collect();
        // Alter only to offsets that exist by then. An offset above the end would make the lag negative.
        let existing = |at: u64, to: i64| to.min(at as i64 / 100 - 1).max(0);
        let alterations = alterations.into_iter();
        group.alterations = alterations.map(|(at, to)| (SimTime::from_millis(at), existing(at, to))).collect();
        spec.faults = faults.iter().enumerate().map(|(number, &(at, length, kind))| FaultSpec {
            name: format!("fault-{number}"),
            schedule: FaultSchedule::once(SimTime::from_millis(at)),
            effect: FaultEffect::ShareWrites { group: 0, fault: match kind {
                0 => WriteFault::Fails,
                1 => WriteFault::ResponseLost,
                _ => WriteFault::Late(SimDuration::from_millis(700)),
            }, length: SimDuration::from_millis(length) },
        }).collect();
        spec.duration = SimDuration::from_secs(60);
        spec.lag.last_sample = spec.end_of_load();
        let lag = run(&spec).lag;
        prop_assert_eq!(lag.formula("kip-1226").last, Some(0), "{:?}", lag);
        prop_assert!(lag.formula("kip-1226").min >= Some(0), "{:?}", lag);
    }
}
