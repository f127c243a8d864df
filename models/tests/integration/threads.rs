//! A large search gives the same results on any number of threads.

use isrlab_checker::Verdict;

use crate::command::results;

/// Compares the JSON of a check on one and two threads. Returns whether the check has a violation.
fn has_violation_on_any_threads(line: &str) -> bool {
    let mut one = results(&format!("{line} --threads 1"));
    let two = results(&format!("{line} --threads 2"));
    // The depths are not requested, so only a search on one thread has its own.
    for (single, parallel) in one.reports.iter_mut().zip(&two.reports) {
        single.depth = single.depth.filter(|_| parallel.depth.is_some());
    }
    assert_eq!(
        serde_json::to_string(&one).unwrap(),
        serde_json::to_string(&two).unwrap()
    );

    // Only a search on several threads has no depth.
    let largest = two
        .reports
        .iter()
        .max_by_key(|report| report.distinct_states);
    assert_eq!(largest.unwrap().depth, None, "{line} used one thread");
    assert!(two.reports.iter().all(|report| report.is_complete()));
    two.matrix
        .iter()
        .any(|cell| cell.verdict == Verdict::Violated)
}

#[test]
#[ignore = "four searches of about 100,000 states: .ci/full searches"]
fn a_cluster_has_the_same_results_on_two_threads() {
    let passing = "cluster --search KAFKA-14139-fixed";
    assert!(!has_violation_on_any_threads(passing));

    // Without a timeout, a failing search stays on one thread.
    let failing = "cluster --search KAFKA-14139 --timeout-s 3600";
    assert!(has_violation_on_any_threads(failing));
}

#[test]
#[ignore = "four searches of over 100,000 states: .ci/full searches"]
fn an_isr_rule_has_the_same_results_on_two_threads() {
    let check = "isr --followers 2 --behaviour diligent --start established --lag 6";
    assert!(!has_violation_on_any_threads(&format!(
        "{check} --profile equal-leo"
    )));
    assert!(has_violation_on_any_threads(&format!(
        "{check} --profile pre-4485"
    )));
}
