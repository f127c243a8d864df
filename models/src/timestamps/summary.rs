//! Writes the summary of `check timestamps`: what the policies CreateTime and LogAppendTime do.
//!
//! A sentence appears only if the verdicts support it, so a check of fewer conditions says less.
//! A *cell* is the verdict on one property, for one profile under one condition.

use isrlab_checker::Verdict;
use isrlab_protocol::properties::Property::{self, *};
use isrlab_protocol::timestamp::TimestampType::{self, CreateTime, LogAppendTime};
use itertools::Itertools;

use super::profile::CONDITIONS;
use crate::check::summary::set_summary;
use crate::check::{ModelCell, ModelCheckResults};
use crate::text::listed;

/// Sets the summary, and defines the terms and conditions that the results use.
pub(super) fn summarize(results: &mut ModelCheckResults) {
    let summary = sentences(results);

    let conditions = CONDITIONS
        .iter()
        .filter(|condition| {
            results
                .matrix
                .iter()
                .any(|cell| is_under(cell, condition.name))
        })
        .map(|condition| {
            (
                condition.name,
                format!("{}, {}", condition.faults.timestamp_type(), condition.when),
            )
        })
        .collect_vec();
    results.define("Cases (the columns of the table)", conditions);
    let profile = "A profile is a version of the rules: that of a Kafka release, or the ticket's (proposed-3026).";
    results.terms = vec![profile.to_owned()];

    results.secondary = &[
        "valid-is-accepted",
        "whole-batch-or-nothing",
        "record-time",
        "batch-time",
        "index-lookup",
        "binary-search",
    ];
    set_summary(results, summary);
}

/// Returns the sentences that the verdicts support, the most important first.
fn sentences(results: &ModelCheckResults) -> Vec<String> {
    let within_limits = CreateTimeWithinLimits.name();
    let monotonic = LogAppendTimeHolds.name();
    let mut sentences = Vec::new();

    let rejects_cleanly = all_hold(
        results,
        CreateTime,
        &[
            RecordTime,
            WholeBatchOrNothing,
            RejectedLeavesLog,
            ValidIsAccepted,
        ],
    );
    if rejects_cleanly && holds_when(results, within_limits).is_some() {
        let sentence = "CreateTime rejects the whole batch if one timestamp is too far from the leader's clock.";
        sentences.push(sentence.to_owned());
    }
    if all_hold(results, LogAppendTime, &[RecordTime, ValidIsAccepted]) {
        let sentence =
            "LogAppendTime overwrites every timestamp with the leader's clock, and rejects none.";
        sentences.push(sentence.to_owned());
    }

    let mut causes = Vec::new();
    if verdicts(results, LogAppendTime, "monotone-on-election").contains(&Verdict::Violated) {
        causes.push("if the leader changes".to_owned());
    }
    causes.extend(violated_when(results, monotonic));
    if !causes.is_empty() {
        let when = causes.join(", or ");
        sentences.push(format!(
            "With LogAppendTime, timestamps can go backwards {when}."
        ));
    }

    if let Some(when) = holds_when(results, monotonic) {
        sentences.push(format!(
            "With LogAppendTime, the timestamps of one leader never go backwards {when}."
        ));
    }
    if let Some(when) = violated_when(results, within_limits) {
        sentences.push(format!("CreateTime can wrongly accept a batch {when}."));
    }
    sentences
}

/// Whether each property was checked under a policy, and holds in all of those searches.
fn all_hold(results: &ModelCheckResults, policy: TimestampType, properties: &[Property]) -> bool {
    properties.iter().all(|property| {
        let found = verdicts(results, policy, property.name());
        !found.is_empty() && found.iter().all(|&verdict| verdict == Verdict::Holds)
    })
}

fn is_under(cell: &ModelCell, condition: &str) -> bool {
    cell.condition.as_deref() == Some(condition)
}

/// Returns the verdicts on a property under one policy.
fn verdicts(results: &ModelCheckResults, policy: TimestampType, property: &str) -> Vec<Verdict> {
    let conditions = CONDITIONS
        .iter()
        .filter(|condition| condition.faults.timestamp_type() == policy);
    cells(results, property)
        .into_iter()
        .filter(|cell| {
            conditions
                .clone()
                .any(|condition| is_under(cell, condition.name))
        })
        .map(|cell| cell.verdict)
        .collect()
}

/// Returns the results of one property.
fn cells<'a>(results: &'a ModelCheckResults, property: &str) -> Vec<&'a ModelCell> {
    results
        .matrix
        .iter()
        .filter(|cell| cell.property == property)
        .collect()
}

/// Returns the names of the profiles that were checked.
fn profiles(results: &ModelCheckResults) -> Vec<&str> {
    results
        .matrix
        .iter()
        .map(|cell| cell.profile.as_str())
        .unique()
        .collect()
}

/// Lists the conditions under which a property holds for every profile. `None` if there are none.
fn holds_when(results: &ModelCheckResults, property: &str) -> Option<String> {
    let cells = cells(results, property);
    let mut conditions = cells.iter().map(|cell| &*cell.when).unique().collect_vec();
    conditions.retain(|when| {
        cells
            .iter()
            .all(|cell| cell.when != *when || cell.verdict == Verdict::Holds)
    });
    (!conditions.is_empty()).then(|| listed(&conditions, "and"))
}

/// Lists the conditions under which a property is violated, and names the profiles unless all are affected.
fn violated_when(results: &ModelCheckResults, property: &str) -> Option<String> {
    let mut cells = cells(results, property);
    cells.retain(|cell| cell.verdict == Verdict::Violated);

    // The cells of one condition are neighbours (see `StateSpace::matrix`), and there is one for each profile.
    let phrase = |cells: &[&ModelCell]| {
        if cells.len() == profiles(results).len() {
            return cells[0].when.to_owned();
        }
        let names = cells.iter().map(|cell| &cell.profile).join(", ");
        format!("{} ({names})", cells[0].when)
    };
    let phrases = cells
        .chunk_by(|a, b| a.when == b.when)
        .map(phrase)
        .collect_vec();
    (!phrases.is_empty()).then(|| listed(&phrases, "or"))
}
