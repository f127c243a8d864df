//! With `--property`, a search stops once it has a shortest counterexample to each judged property.

use isrlab_checker::{StopReason, Verdict};
use isrlab_models::check::ModelCheckResults;

use crate::command::results;

fn states(results: &ModelCheckResults) -> u64 {
    let reports = results.reports.iter();
    reports.map(|report| report.distinct_states).sum()
}

/// Returns the verdict and the length of the counterexample in each model that has the property.
fn answers(results: &ModelCheckResults, property: &str) -> Vec<(Verdict, Option<usize>)> {
    let cells = results
        .matrix
        .iter()
        .filter(|cell| cell.property == property);
    cells
        .map(|cell| (cell.verdict, cell.counterexample_states))
        .collect()
}

#[test]
fn a_search_stops_early_with_the_answer_of_a_complete_one() {
    for (line, property) in [
        (
            "replication --profile kip-101 --replicas 2 --log-size 2",
            "weak-isr",
        ),
        (
            "share-lag --profile kip-1226 --condition deletion --records 1",
            "reaches-zero",
        ),
        ("cluster --search last-replica", "committed-is-kept"),
    ] {
        let complete = results(line);
        let named = results(&format!("{line} --property {property}"));
        assert_eq!(
            answers(&named, property),
            answers(&complete, property),
            "{line}"
        );
        assert!(states(&named) < states(&complete), "{line}");
        assert!(named.fails() && named.reached_limit().is_none(), "{line}");
        assert_eq!(named.untested, [""; 0], "{line}");
    }
}

#[test]
fn a_search_is_complete_while_a_judged_property_holds() {
    let line = "share-lag --profile kip-1226 --condition deletion --records 1";
    let named = results(&format!(
        "{line} --property reaches-zero --require monotone"
    ));
    assert_eq!(states(&named), states(&results(line)));
}

#[test]
fn a_model_without_a_judged_property_is_not_searched() {
    let named = results(
        "share-lag --profile kip-1226 --condition deletion --records 1 --property skips-deleted",
    );
    let no_fault = named.reports.last().expect("two conditions");
    assert_eq!(
        (no_fault.distinct_states, no_fault.stopped),
        (0, Some(StopReason::Found))
    );
}

#[test]
fn an_isr_rule_that_has_failed_gets_no_larger_search() {
    let named = results("isr --profile pre-4485 --property stays-in-isr");
    assert!(named.fails() && named.reached_limit().is_none());
    assert!(
        named
            .reports
            .iter()
            .all(|report| !report.model.contains("any number of followers"))
    );
}
