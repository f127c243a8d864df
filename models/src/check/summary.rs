//! Summarises the results of a check in sentences.
//!
//! A *cell* is the result for one property in one search. [`sentences`] combines the cells into the rows of the table:
//! one [`Sentence`] for each property. The other functions write the summary from those rows, such as "No guarantee is
//! violated under …". The first line of a summary is its *headline*.

use isrlab_checker::{PropertyKind, Verdict};
use isrlab_protocol::properties::Property;
use itertools::Itertools;

use super::results::{ModelCell, ModelCheckResults, ProfileResult, Sentence, limits};
use super::{CheckRequest, SearchResults};
use crate::text::{capitalize, listed};

/// The circumstances of a model without faults.
pub(crate) const NO_FAULTS: &str = "without faults";

/// Defines the ISR and the high watermark.
pub(crate) const ISR: &str = "The ISR (in-sync replicas) is the leader and the followers that it waits for. \
    A record is committed once they all have it. The high watermark is the offset at which the committed records end.";

/// The names of the properties that the table lists first.
const MONOTONE: [&str; 2] = [
    Property::Monotone.name(),
    Property::LogAppendTimeHolds.name(),
];

/// Returns a sentence for each property, with lag monotonicity first.
pub(crate) fn sentences(results: &SearchResults, request: &CheckRequest) -> Vec<Sentence> {
    results
        .matrix
        .iter()
        .unique_by(|cell| cell.property.as_str())
        .sorted_by_key(|cell| !MONOTONE.contains(&cell.property.as_str()))
        .map(|cell| sentence_of(results, cell, request))
        .collect()
}

/// Returns the row for the property of the cell `first`, with a result for each profile and condition.
fn sentence_of(results: &SearchResults, first: &ModelCell, request: &CheckRequest) -> Sentence {
    let worst_results = results
        .matrix
        .iter()
        .filter(|cell| cell.property == first.property)
        .unique_by(|cell| (&cell.profile, &cell.condition))
        .map(|cell| worst_result(results, cell));

    let property = results.reports[first.report].property(&first.property);
    let property = property.expect("the cell was made from this report");
    let sentence = capitalize(&property.statement) + ".";
    Sentence {
        results: worst_results.collect(),
        ..Sentence::new(request, &property.name, property.kind, sentence)
    }
}

/// Returns the worst result among the cells with the same property, profile and condition as `first`.
fn worst_result(results: &SearchResults, first: &ModelCell) -> ProfileResult {
    let cells = results.matrix.iter().enumerate().filter(|(_, cell)| {
        cell.property == first.property
            && cell.profile == first.profile
            && cell.condition == first.condition
    });
    // A worse verdict is larger. Without `rev`, `max_by_key` would return the last of equally bad cells.
    let (index, worst) = cells
        .rev()
        .max_by_key(|(_, cell)| cell.verdict)
        .expect("`first` is one");

    ProfileResult {
        profile: first.profile.clone(),
        condition: first.condition.clone(),
        cell: Some(index),
        verdict: worst.verdict,
        detail: String::new(),
        covers: None,
        excuse: worst.excuse,
    }
}

/// Returns the guarantees that are not allowed to fail.
pub(crate) fn enforced(results: &ModelCheckResults) -> impl Iterator<Item = &Sentence> {
    results
        .sentences
        .iter()
        .filter(|sentence| sentence.kind == PropertyKind::Guarantee && !sentence.allowed)
}

/// Returns the profiles under which an [`enforced`] guarantee has this verdict.
pub(crate) fn profiles_with(results: &ModelCheckResults, verdict: Verdict) -> Vec<&str> {
    enforced(results)
        .flat_map(|sentence| sentence.promising_profiles_with(verdict))
        .unique()
        .collect()
}

/// Lists profiles with the user's changes to them.
fn subjects(results: &ModelCheckResults, profiles: &[&str], conjunction: &str) -> String {
    let names = profiles.iter().map(|&profile| {
        results
            .names_in_summary
            .get(profile)
            .map_or(profile, String::as_str)
    });
    listed(&names.collect_vec(), conjunction)
}

/// Says which profiles keep all [`enforced`] guarantees, and which violations are allowed.
pub(crate) fn passing(results: &ModelCheckResults) -> Option<String> {
    let violating = profiles_with(results, Verdict::Violated);
    let undecided = profiles_with(results, Verdict::Inconclusive);
    let mut profiles = profiles_with(results, Verdict::Holds);
    profiles.retain(|profile| !violating.contains(profile) && !undecided.contains(profile));

    // A profile can pass despite an excused violation, so the summary must name that too.
    let excused_rows = results.sentences.iter().filter(|sentence| {
        sentence
            .results
            .iter()
            .filter(|result| result.verdict == Verdict::Violated)
            .any(|result| {
                sentence.allowed
                    || (result.excuse.is_some() && profiles.contains(&result.profile.as_str()))
            })
    });
    let allowed = listed(
        &excused_rows
            .map(|sentence| &*sentence.property)
            .collect_vec(),
        "and",
    );

    let tested = if enforced(results).any(|sentence| results.is_untested(sentence)) {
        "tested "
    } else {
        ""
    };
    match (&*subjects(results, &profiles, "or"), &*allowed) {
        ("", "") => None,
        ("", _) => Some(format!("Violated, but allowed: {allowed}.")),
        (profiles, "") => Some(format!(
            "No {tested}guarantee is violated under {profiles}, within the limits of the search."
        )),
        (profiles, _) => Some(format!(
            "Violated, but allowed: {allowed}. No other {tested}guarantee is violated under {profiles}, within the limits of the search."
        )),
    }
}

/// Says under which profiles one property is violated, and under which it holds.
fn of_property(results: &ModelCheckResults, sentence: &Sentence) -> Vec<String> {
    let name = &sentence.property;
    let violating = sentence.profiles_with(Verdict::Violated);
    let undecided = sentence.profiles_with(Verdict::Inconclusive);
    let mut holding = sentence.profiles_with(Verdict::Holds);
    holding.retain(|profile| !violating.contains(profile) && !undecided.contains(profile));

    let mut lines = Vec::new();
    if !violating.is_empty() {
        let profiles = subjects(results, &violating, "and");
        lines.push(match &sentence.violation {
            Some(violation) => format!("Under {profiles}, {violation}."),
            None => format!("Under {profiles}, the property {name} can be violated."),
        });
    }
    if !holding.is_empty() {
        let profiles = subjects(results, &holding, "and");
        lines.push(format!(
            "Under {profiles}, the property {name} holds in every run of the model."
        ));
    }
    if lines.is_empty() {
        lines.push(format!("The search has not decided the property {name}."));
    }
    lines
}

/// Returns a summary of the properties that the user has named. It names others only if they fail the check,
/// which needs `--require`, or that all named properties are probes.
pub(super) fn of_properties(results: &ModelCheckResults, names: &[String]) -> Vec<String> {
    let mut lines = Vec::new();
    for sentence in &results.sentences {
        if names.contains(&sentence.property) {
            lines.extend(of_property(results, sentence));
        }
    }

    let failures = results
        .matrix
        .iter()
        .filter(|cell| results.is_failure(cell))
        .map(|cell| cell.property.clone());
    let (named, others): (Vec<_>, Vec<_>) =
        failures.unique().partition(|name| names.contains(name));
    if !others.is_empty() {
        let others = listed(&others, "and");
        if named.is_empty() {
            // The headline of a failed check must name the failure.
            lines.insert(0, format!("The check fails because of {others}."));
        } else {
            lines.push(format!("Also violated: {others}."));
        }
    }
    lines
}

/// Puts the violations that fail the check in front of a survey's summary, which also has expected ones.
pub(super) fn lead_with_unexpected(results: &mut ModelCheckResults) {
    if !results.survey {
        return;
    }

    // Any difference from `models/expected` fails. Such a cell need not be a violation.
    let failures = || {
        results
            .matrix
            .iter()
            .filter(|cell| results.is_failure(cell) && !cell.comparison.is_changed())
    };

    let lines = failures()
        .map(|cell| &*cell.property)
        .unique()
        .map(|property| {
            let profiles = failures()
                .filter(|cell| cell.property == property)
                .map(|cell| &*cell.profile);
            format!(
                "{property} must hold, but is violated under {}.",
                listed(&profiles.unique().collect_vec(), "and")
            )
        })
        .collect_vec();
    results.summary.splice(..0, lines);
}

/// Adds to the summary which profiles violate a guarantee, and which keep all of them.
pub(crate) fn guarantees(results: &mut ModelCheckResults) {
    let violating = match &profiles_with(results, Verdict::Violated)[..] {
        [] => None,
        [profile] => {
            let violated = enforced(results).filter(|sentence| {
                !sentence
                    .promising_profiles_with(Verdict::Violated)
                    .is_empty()
            });
            let names = violated.map(|sentence| &*sentence.property).collect_vec();
            let profile = subjects(results, &[profile], "and");
            Some(format!("{profile} violates {}.", listed(&names, "and")))
        }
        profiles => Some(format!(
            "{} violate a guarantee.",
            subjects(results, profiles, "and")
        )),
    };
    results
        .summary
        .extend(violating.into_iter().chain(passing(results)));
}

/// Sets the summary, and states the bounds that all searches have in common.
pub(crate) fn set_summary(results: &mut ModelCheckResults, summary: Vec<String>) {
    // The general verdict is needed under a selection, or if the check has no sentence of its own.
    if !results.survey || summary.is_empty() {
        guarantees(results);
    }

    // The headline of a failed check must name the failure.
    let position = if results.fails() {
        results.summary.len()
    } else {
        0
    };
    results.summary.splice(position..position, summary);
    set_common_limits(results);
}

/// States the bounds that all searches have in common.
pub(crate) fn set_common_limits(results: &mut ModelCheckResults) {
    let bounds = results
        .reports
        .iter()
        .map(|report| report.bound.split(", ").collect_vec())
        .collect_vec();
    let common = bounds
        .iter()
        .flatten()
        .unique()
        .filter(|part| bounds.iter().all(|bound| bound.contains(part)))
        .join(", ");
    results.searched = vec![limits(&common)];
}
