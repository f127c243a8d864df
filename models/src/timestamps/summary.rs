//! The answer of `check timestamps`: what each policy does. A sentence needs the verdicts that prove it.

use isrlab_checker::Verdict;
use isrlab_sim::properties::Property::{self, *};
use isrlab_sim::protocol::timestamp::TimestampType::{self, CreateTime, LogAppendTime};
use itertools::Itertools;

use super::profile::CONDITIONS;
use crate::check::summary::set_summary;
use crate::check::{Cell, Results};
use crate::text::listed;

pub(super) fn summarize(results: &mut Results) {
    let holds = |property: Property| holds_when(results, property.name());
    let violated = |property: Property| violated_when(results, cells(results, property.name()));
    let proves = |policy, properties: &[Property]| {
        properties
            .iter()
            .all(|it| verdicts(results, policy, it.name()) == [Verdict::Holds])
    };
    let election = verdicts(results, LogAppendTime, "monotone-on-election")
        .contains(&Verdict::Violated)
        .then(|| "if the leader changes".to_owned());
    let falls = election
        .into_iter()
        .chain(violated(LogAppendTimeMonotonic))
        .join(", or ");
    let rejects = proves(
        CreateTime,
        &[WholeBatch, RejectedLeavesLog, ValidIsAccepted],
    ) && holds(CreateTimeWithinLimits).is_some();
    let summary = [
        proves(CreateTime, &[RecordTime]).then(|| "The policy CreateTime keeps the producer's timestamp.".to_owned()),
        rejects.then(|| "CreateTime rejects the whole batch if one timestamp is too far from the leader's clock.".to_owned()),
        violated(CreateTimeWithinLimits).map(|when| format!("CreateTime can wrongly accept a batch {when}.")),
        proves(LogAppendTime, &[RecordTime, ValidIsAccepted]).then(|| "The policy LogAppendTime overwrites every timestamp with the leader's clock, and rejects none.".to_owned()),
        holds(LogAppendTimeMonotonic).map(|when| format!("With LogAppendTime, the timestamps of one leader never go backwards {when}.")),
        (!falls.is_empty()).then(|| format!("With LogAppendTime, timestamps can go backwards {falls}.")),
    ];
    let conditions = CONDITIONS
        .iter()
        .filter(|it| results.matrix.iter().any(|cell| is_under(cell, it.name)))
        .map(|it| {
            (
                it.name,
                format!("{}, {}", it.faults.timestamp_type(), it.when),
            )
        })
        .collect_vec();
    results.define("Cases (the columns of the table)", conditions);
    results.terms = vec!["A profile is a version of the rules: that of a Kafka release, or the ticket's (proposed-3026).".to_owned()];
    results.secondary = &[
        "valid-is-accepted",
        "whole-batch-or-nothing",
        "record-time",
        "batch-time",
        "index-lookup",
        "binary-search",
    ];
    set_summary(results, summary.into_iter().flatten().collect());
}

fn is_under(cell: &Cell, condition: &str) -> bool {
    cell.condition.as_deref() == Some(condition)
}

/// Returns the verdicts on a property under one policy. Equal neighbours are merged.
fn verdicts(results: &Results, policy: TimestampType, property: &str) -> Vec<Verdict> {
    let conditions = CONDITIONS
        .iter()
        .filter(|it| it.faults.timestamp_type() == policy);
    cells(results, property)
        .into_iter()
        .filter(|cell| conditions.clone().any(|it| is_under(cell, it.name)))
        .map(|cell| cell.verdict)
        .dedup()
        .collect()
}

/// Returns the results of one property.
fn cells<'a>(results: &'a Results, property: &str) -> Vec<&'a Cell> {
    results
        .matrix
        .iter()
        .filter(|cell| cell.property == property)
        .collect()
}

/// Returns the names of the profiles that were checked.
fn profiles(results: &Results) -> Vec<&str> {
    results
        .matrix
        .iter()
        .map(|cell| cell.profile.as_str())
        .unique()
        .collect()
}

/// Lists the conditions under which a property holds for every profile. `None` if there are none.
fn holds_when(results: &Results, property: &str) -> Option<String> {
    let cells = cells(results, property);
    let mut conditions = cells.iter().map(|cell| &*cell.when).unique().collect_vec();
    conditions.retain(|when| {
        cells
            .iter()
            .all(|cell| cell.when != *when || cell.verdict == Verdict::Holds)
    });
    (!conditions.is_empty()).then(|| listed(&conditions, "and"))
}

/// Lists the conditions of the violations among `cells`, and names the profiles unless all are affected.
fn violated_when(results: &Results, mut cells: Vec<&Cell>) -> Option<String> {
    cells.retain(|cell| cell.verdict == Verdict::Violated);
    let phrase = |cells: &[&Cell]| {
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
