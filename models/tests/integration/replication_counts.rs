//! Compares the replication model with TLC's results for its specification: distinct states, depth in states, and
//! shortest counterexamples, without symmetry reduction.
//!
//! The specification is <https://github.com/hachikuji/kafka-specification> at d68782b5772f93e2ef01f8a9ff68bbd9370f6b7f.
//! Results are in the order of its modules `KafkaTruncateToHighWatermark`, `Kip101`, `Kip279`, `Kip320FirstTry` and `Kip320`.
//! The constants are the size of `Replicas` (R), `LogSize` (L), `MaxRecords` and `MaxLeaderEpoch` (E).
//! To repeat a count, run `java -cp tla2tools.jar tlc2.TLC -deadlock Kip320` with a `Kip320.cfg` such as
//! `INIT Init NEXT Next CONSTANTS Replicas = {a, b} LogSize = 2 MaxRecords = 2 MaxLeaderEpoch = 1`.
//! It must have no symmetry or invariants.

use isrlab_checker::{Limits, Report, check};
use isrlab_models::replication::{CommitTracking, Constants, Replication, ReplicationProfile};

const R2_E1: Constants = Constants::new(2, 2, 2, 1);
const R2_E2: Constants = Constants::new(2, 2, 2, 2);
const R2_L3: Constants = Constants::new(2, 3, 3, 2);
const R3_E1: Constants = Constants::new(3, 2, 2, 1);
const R3_E2: Constants = Constants::new(3, 2, 2, 2);

fn run(profile: ReplicationProfile, constants: Constants) -> Report {
    let model = Replication::new(profile, constants, CommitTracking::Omitted).expect("fits");
    check(&model, &Limits::default(), &mut |_| ())
}

fn assert_spaces(constants: Constants, expected: [(u64, u32); 5]) {
    let actual = ReplicationProfile::ALL.map(|profile| {
        let report = run(profile, constants);
        assert!(report.is_complete());
        assert_eq!(
            report.unexercised(),
            Vec::<String>::new(),
            "{}",
            report.model
        );
        (report.distinct_states, report.depth.expect("complete"))
    });
    assert_eq!(actual, expected, "{constants:?}");
}

#[test]
fn a_search_with_history_also_has_the_report_without_it() {
    let mut violations = 0;
    for profile in ReplicationProfile::ALL {
        let model = Replication::new(profile, R2_E2, CommitTracking::Tracked).expect("fits");
        let tracked = check(&model, &Limits::default(), &mut |_| ());
        let plain = run(profile, R2_E2);
        assert!(tracked.distinct_states > plain.distinct_states);
        violations += plain
            .properties
            .iter()
            .filter(|property| property.counterexample.is_some())
            .count();
        assert_eq!(tracked.without_history.as_deref(), Some(&plain));
    }
    assert!(violations > 0);
}

const SPACES_R2_E1: [(u64, u32); 5] = [(1251, 16), (1177, 15), (1177, 15), (1165, 15), (957, 15)];
const SPACES_R2_E2: [(u64, u32); 5] = [(10131, 20), (9045, 18), (9027, 18), (8429, 18), (5973, 18)];
const SPACES_R2_L3: [(u64, u32); 5] = [
    (37667, 25),
    (32933, 21),
    (32713, 21),
    (30737, 22),
    (21493, 22),
];
const SPACES_R3_E1: [(u64, u32); 5] = [
    (67807, 21),
    (59788, 22),
    (60106, 22),
    (59092, 22),
    (39619, 22),
];

#[test]
fn spaces_of_two_replicas_are_those_of_the_specification() {
    assert_spaces(R2_E1, SPACES_R2_E1);
    assert_spaces(R2_E2, SPACES_R2_E2);
    assert_spaces(R2_L3, SPACES_R2_L3);
}

#[test]
fn spaces_of_three_replicas_are_those_of_the_specification() {
    assert_spaces(R3_E1, SPACES_R3_E1);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn large_spaces_are_those_of_the_specification() {
    let report = run(ReplicationProfile::Kip320, R3_E2);
    assert_eq!((report.distinct_states, report.depth), (737_794, Some(26)));
    let model = Replication::new(
        ReplicationProfile::Kip320,
        Constants::new(3, 3, 3, 2),
        CommitTracking::Omitted,
    );
    let report = check(&model.expect("fits"), &Limits::default(), &mut |_| ());
    assert_eq!(
        (report.distinct_states, report.depth),
        (4_093_531, Some(31))
    );
}

fn assert_counterexamples(
    constants: Constants,
    profiles: &[ReplicationProfile],
    expected: &[[Option<usize>; 2]],
) {
    for (profile, expected) in profiles.iter().zip(expected) {
        let report = run(*profile, constants);
        let lengths = ["weak-isr", "strong-isr"].map(|name| {
            report
                .property(name)
                .expect("a property")
                .counterexample_states()
        });
        assert_eq!(lengths, *expected, "{profile:?} {constants:?}");
    }
}

#[test]
fn shortest_counterexamples_of_two_replicas() {
    let expected = [
        [Some(9), Some(10)],
        [Some(12), Some(12)],
        [None, None],
        [None, None],
        [None, None],
    ];
    assert_counterexamples(R2_E2, &ReplicationProfile::ALL, &expected);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn shortest_counterexamples_of_three_replicas() {
    let expected = [
        [Some(9), Some(9)],
        [Some(11), Some(11)],
        [Some(11), Some(11)],
        [Some(12), Some(13)],
        [None, None],
    ];
    assert_counterexamples(R3_E2, &ReplicationProfile::ALL, &expected);
}
