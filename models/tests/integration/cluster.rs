//! `check cluster` finds each known defect, and nothing with its fix.

use isrlab_checker::{StopReason, Verdict};
use isrlab_models::check::{ModelCell, ModelCheckResults, SnapshotComparison, table};
use isrlab_protocol::Profile;

use crate::command::results;

/// Rules of the survey, and a property that each must violate.
const SMALL: [(&str, &str); 14] = [
    ("removed-replica-elected", "committed-is-kept"),
    ("cleared-elr", "recovers"),
    ("stale-min-isr", "candidates-complete"),
    ("forgotten-proposal", "candidates-complete"),
    ("disk-loss-and-crash", "committed-is-kept"),
    ("truncate-to-hw", "committed-is-kept"),
    ("kip-101", "committed-is-kept"),
    ("kip-497-shrink-at-once", "candidates-complete"),
    ("last-replica", "committed-is-kept"),
    ("new-disk-clears-elr", "committed-is-kept"),
    ("no-unclean-check", "committed-is-kept"),
    ("no-epoch-start-check", "candidates-complete"),
    ("no-high-watermark-check", "candidates-complete"),
    ("no-min-isr-guard", "read-consistent"),
];

fn violated(results: &ModelCheckResults) -> Vec<String> {
    let cells = results
        .matrix
        .iter()
        .filter(|cell| cell.verdict == Verdict::Violated);
    cells.map(|cell| cell.property.clone()).collect()
}

#[test]
#[ignore = "slow: .ci/run"]
fn small_defects_are_found_and_their_counterexamples_can_be_repeated() {
    for (rule, property) in SMALL {
        assert!(
            results(&format!("cluster --search {rule}"))
                .matrix
                .iter()
                .all(|cell| cell.comparison == SnapshotComparison::AsExpected),
            "{rule}"
        );

        let found = results(&format!("cluster --search {rule} --property {property}"));
        let trace = found
            .trace(found.selected_cells().next().unwrap())
            .expect(rule);
        let command = trace
            .conclusion
            .last()
            .unwrap()
            .strip_prefix("$ isrlab check ")
            .unwrap();
        let repeated = results(&format!("{command} --property {property}"));
        let again = repeated
            .trace(repeated.selected_cells().next().unwrap())
            .expect(command);
        assert_eq!(again.steps, trace.steps);
        assert_eq!(
            repeated.reports[0].distinct_states,
            trace.steps.len() as u64
        );
    }
}

#[test]
#[ignore = "a large search: .ci/full searches"]
fn the_whole_survey_is_as_expected_and_only_the_controls_pass() {
    let results = results("cluster --all");
    for cells in results.matrix.chunk_by(|a, b| a.profile == b.profile) {
        let rule = &cells[0].profile;
        assert!(
            cells
                .iter()
                .all(|cell| cell.comparison == SnapshotComparison::AsExpected),
            "{rule}"
        );
        // The table says which properties a search does not test.
        assert_eq!(
            cells
                .iter()
                .all(|cell| matches!(cell.verdict, Verdict::Holds | Verdict::NotTested)),
            rule.ends_with("-fixed"),
            "{rule}"
        );
    }
    let rows = table()
        .into_iter()
        .filter(|row| row.model.starts_with("cluster"));
    assert_eq!(rows.count(), results.matrix.len());
}

#[test]
fn a_search_without_faults_tests_no_recovery() {
    let cells = results("cluster --profile kafka-4.4 --faults 0").matrix;
    let recovers = cells.iter().find(|cell| cell.property == "recovers");
    assert_eq!(recovers.unwrap().verdict, Verdict::NotTested);
}

#[test]
#[ignore = "slow: .ci/run"]
fn only_a_default_search_stops_at_its_known_bug() {
    // The limit keeps the other searches short.
    let search = |options| results(&format!("cluster --max-states 60 {options}"));
    let says_so =
        |results: &ModelCheckResults| results.summary.concat().contains("are not decided");
    let mut survey = search("");
    let is_found = |cell: &&ModelCell| survey.report(cell).stopped == Some(StopReason::Found);
    for cell in survey.matrix.iter().filter(is_found) {
        assert!(cell.verdict >= Verdict::Inconclusive && !survey.is_failure(cell));
    }
    assert!(says_so(&survey));
    assert_eq!(survey.reached_limit(), Some(StopReason::MaxStates));
    survey.reports.retain(|report| report.distinct_states < 60);
    assert_eq!(survey.reached_limit(), None);
    for options in [
        "--all",
        "--search kip-497-shrink-at-once",
        "--property one-leader-per-epoch",
        "--require recovers",
    ] {
        let reports = search(options).reports;
        assert!(
            reports.iter().all(|report| report.distinct_states == 60),
            "{options}"
        );
    }
}

#[test]
fn every_profile_survives_one_fault() {
    for name in Profile::all().map(|profile| profile.base_name()) {
        let results = results(&format!(
            "cluster --profile {name} --faults 1 --fixed removed-replica-elected"
        ));
        assert!(results.reports[0].is_complete());
        assert_eq!(violated(&results), [""; 0], "{name}");
    }
}

#[test]
fn a_loss_is_allowed_after_as_many_lost_disks_as_min_insync_replicas() {
    let violated = |options| violated(&results(&format!("cluster --profile kafka-3.5 {options}")));
    assert!(
        violated("--min-isr 2 --fencings 1 --disk-losses 1").contains(&"committed-is-kept".into())
    );
    assert_eq!(
        violated("--min-isr 1 --fencings 1 --disk-losses 1"),
        ["nothing-is-lost"]
    );
    assert_eq!(
        violated("--disk-losses 2 --steps produce-1,lose-disk-1,lose-disk-2"),
        ["nothing-is-lost"]
    );
}

#[test]
fn a_result_says_what_was_not_searched() {
    let results =
        results("cluster --fencings 1 --fixed KAFKA-14359 --fixed KAFKA-1211 --max-states 5");
    let notes = results.searched.join("\n");
    for part in [
        "KAFKA-1211 (no effect",
        "KAFKA-14359 (not tested",
        "1 fencing, no delay",
        "Left out:",
    ] {
        assert!(notes.contains(part), "{notes}");
    }
    assert!(
        results
            .matrix
            .iter()
            .all(|cell| cell.verdict == Verdict::Inconclusive)
    );
}

#[test]
fn divergence_is_found_with_two_records_and_not_claimed_with_one() {
    let command = "cluster --search truncate-to-hw --elections 2";
    assert!(
        violated(&results(&format!("{command} --records 2"))).contains(&"no-divergence".into())
    );
    assert!(
        results(command)
            .matrix
            .iter()
            .all(|cell| cell.property != "no-divergence")
    );
}

#[test]
fn a_number_of_delays_replaces_every_order_of_a_rule() {
    let results = results("cluster --search forgotten-proposal --delays 0");
    assert!(results.reports[0].bound.ends_with("no delay"));
}
