//! Compares the models with the tables in `models/expected`, and tests that a changed result is
//! detected.

use std::collections::BTreeSet;

use isrlab_checker::{Limits, Verdict, check};
use isrlab_models::check::{ExpectedResult, SnapshotComparison, compare, table};
use isrlab_models::replication::{CommitTracking, Constants, Replication, ReplicationProfile};

use crate::command::results;

/// Checks with a few thousand states, and the number of rows that the tables have for them.
const TINY: [(&str, usize); 2] = [
    (
        "replication --log-size 2 --replicas 2 --max-leader-epoch 1",
        20,
    ),
    ("replication --log-size 2 --replicas 2", 20),
];

/// Checks that take seconds.
const SMALL: [(&str, usize); 4] = [
    ("replication --log-size 2 --replicas 2 --crashes 1", 20),
    ("replication --replicas 2 --log-size 3 --records 3", 20),
    ("replication --log-size 2 --max-leader-epoch 1", 20),
    ("timestamps --all", 7 * 4 * 8),
];

/// Checks with millions of states.
const LARGE: [(&str, usize); 10] = [
    ("replication", 20),
    ("replication --log-size 2", 20),
    (
        "replication --log-size 1 --records 1 --max-leader-epoch 3 --profile kip-320-first-try --profile kip-320",
        8,
    ),
    ("mirror-lag --all", 6 * (6 * 9 + 1)),
    ("share-lag --all", 9 * (6 * 12 + 1)),
    // The pairs of faults with a violation that neither fault has alone.
    (
        "mirror-lag --condition restart+source-recreated --condition gaps+source-recreated",
        2 * 3 * 9,
    ),
    ("share-lag --condition fail-over+response-lost", 2 * 12),
    ("share-lag --condition fail-over+deletion", 2 * 13),
    ("share-lag --condition write-lost+deletion", 2 * 13),
    ("share-lag --condition response-lost+deletion", 2 * 13),
];

fn assert_as_expected(checks: &[(&str, usize)]) {
    for &(line, rows) in checks {
        let results = results(line);
        let mut compared = 0;
        for cell in &results.matrix {
            // `--condition` adds a search without faults, whose rows `--all` counts.
            let is_added =
                line.contains("--condition") && cell.condition.as_deref() == Some("no-fault");
            match &cell.comparison {
                SnapshotComparison::AsExpected if is_added => {}
                SnapshotComparison::AsExpected => compared += 1,
                SnapshotComparison::NotInTable => {}
                other => panic!("{} {}: {other}", cell.model, cell.property),
            }
        }
        assert!(
            results.survey != line.trim_end_matches(" --all").contains("--")
                && (!results.survey || !results.fails()),
            "{line}"
        );
        assert!(compared == rows, "{line}: {compared} rows");
        assert_eq!(results.unexercised, Vec::<String>::new(), "{line}");
    }
}

#[test]
fn tiny_models_give_the_expected_results() {
    assert_as_expected(&TINY);
}

#[test]
#[ignore = "slow: .ci/run"]
fn small_models_give_the_expected_results() {
    assert_as_expected(&SMALL);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn large_models_give_the_expected_results() {
    assert_as_expected(&LARGE);
    let model = Replication::new(
        ReplicationProfile::Kip320,
        Constants::new(3, 3, 3, 2),
        CommitTracking::Omitted,
    )
    .expect("fits");
    let report = check(&model, &Limits::default(), &mut |_| ());
    let table = table();
    assert!(
        report
            .properties
            .iter()
            .all(|property| compare(&table, &report, property) == SnapshotComparison::AsExpected)
    );
}

#[test]
fn the_tables_have_no_row_that_no_test_asks_for() {
    let mut table = table();
    let keys: BTreeSet<_> = table
        .iter()
        .map(|row| (row.model.clone(), row.property.clone()))
        .collect();
    assert_eq!(keys.len(), table.len(), "a row stands twice");
    // `cluster.rs` counts its own rows.
    table.retain(|row| !row.model.starts_with("cluster"));
    let checks = TINY.iter().chain(&SMALL).chain(&LARGE);
    let asked: usize = checks.map(|(_, rows)| rows).sum();
    assert_eq!(table.len(), asked + 3);
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn each_excuse_is_for_a_violation_that_occurs() {
    for row in include_str!("../../expected/excuses.csv").lines().skip(1) {
        let fields: Vec<_> = row.splitn(5, ',').collect();
        let [check, profile, condition, properties, reason] = fields[..] else {
            panic!("{row}");
        };
        // A row for every profile must be needed by the best one.
        let options = match check {
            "isr" => format!("--profile {profile} --start election --behaviour any"),
            "mirror-lag" => format!("--profile corrected-14112 --condition {condition}"),
            _ => format!("--profile kafka-4.4 --condition {condition}"),
        };

        let cells = results(&format!("{check} {options}")).matrix;
        let excused = cells.iter().filter(|cell| cell.excuse == Some(reason));
        assert_eq!(
            excused
                .map(|cell| cell.property.as_str())
                .collect::<BTreeSet<_>>(),
            properties.split(' ').collect::<BTreeSet<_>>(),
            "{row}"
        );
    }
}

/// This reads the table, so it runs with the test that compares the table with the models.
#[test]
#[ignore = "needs large_models_give_the_expected_results: .ci/full searches"]
fn each_later_generation_is_refuted_by_no_more_than_the_one_before() {
    let violated = |profile: ReplicationProfile| -> BTreeSet<String> {
        let model = format!(
            "replication {}, 3 replicas, log size 2, 2 records, leader epochs 0 to 2",
            profile.name()
        );
        let rows = table()
            .into_iter()
            .filter(|row| row.model.starts_with(&model));
        rows.filter(|row| row.verdict == Verdict::Violated)
            .map(|row| row.property)
            .collect()
    };
    for pair in ReplicationProfile::ALL.windows(2) {
        assert!(violated(pair[1]).is_subset(&violated(pair[0])), "{pair:?}");
    }
    assert_eq!(violated(ReplicationProfile::TruncateToHw).len(), 4);
    assert_eq!(violated(ReplicationProfile::Kip320).len(), 0);
}

#[test]
fn any_changed_result_is_a_change() {
    let results = results(
        "replication --log-size 2 --replicas 2 --max-leader-epoch 1 --profile truncate-to-hw",
    );
    let (report, property) = (&results.reports[0], &results.reports[0].properties[0]);
    let row = table()
        .into_iter()
        .find(|row| row.model == report.model && row.property == property.name)
        .expect("in the table");
    let changes: [fn(&mut ExpectedResult); 3] = [
        |row| row.verdict = Verdict::Holds,
        |row| row.distinct_states += 1,
        |row| row.counterexample_states = Some(10),
    ];
    assert_eq!(
        compare(std::slice::from_ref(&row), report, property),
        SnapshotComparison::AsExpected
    );
    for change in changes {
        let mut row = row.clone();
        change(&mut row);
        assert!(matches!(
            compare(&[row], report, property),
            SnapshotComparison::Changed(_)
        ));
    }
    let other = ExpectedResult {
        model: "another".to_owned(),
        ..row
    };
    assert_eq!(
        compare(&[other], report, property),
        SnapshotComparison::NotInTable
    );
}

#[test]
fn an_unfinished_search_is_never_as_expected() {
    let line = "replication --log-size 2 --replicas 2 --profile kip-320 --max-states 100";
    let results = results(line);
    assert!(
        results
            .matrix
            .iter()
            .all(|cell| cell.comparison == SnapshotComparison::Unfinished)
    );
}
