//! The properties and the summary that both lag models share. `timestamps` uses parts of it.

use isrlab_checker::{PropertyInfo, PropertyKind, Verdict};
use isrlab_sim::properties::Property;
use isrlab_sim::properties::lag::LagReport;
use itertools::Itertools;

use crate::check::summary::{NO_FAULTS, guarantees};
use crate::check::{Cell, Results};
use crate::property::shared;
use crate::text::listed;

pub(crate) const MONOTONE: PropertyInfo = shared(Property::LagMonotone);

pub(crate) const RISE_IS_REAL: PropertyInfo = PropertyInfo::guarantee(
    "rise-is-real",
    "without new records, the lag rises only if the backlog rose",
    MONOTONE.premise,
);

/// Whether `lag` breaks [`MONOTONE`]. It and `previous` were computed from the final end offset `end`.
pub(crate) fn has_risen(previous: Option<i8>, lag: i8, end: u8) -> bool {
    let report = |lag: i8| LagReport {
        lag: lag.into(),
        end: end.into(),
    };
    previous.is_some_and(|it| report(lag).rise_since(report(it)) != Some(0))
}

/// Returns the results of one property.
pub(crate) fn cells<'a>(results: &'a Results, property: &str) -> Vec<&'a Cell> {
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
pub(crate) fn holds_when(results: &Results, property: &str) -> Option<String> {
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
pub(crate) fn violated_when(results: &Results, mut cells: Vec<&Cell>) -> Option<String> {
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

/// Says when lag is monotone, when it rises with the backlog, and when it rises alone.
pub(crate) fn monotonicity(results: &Results) -> Vec<String> {
    let rises = |is_real: Verdict| {
        let pairs = cells(results, MONOTONE.name)
            .into_iter()
            .zip(cells(results, RISE_IS_REAL.name));
        let cells = pairs.filter_map(|(cell, real)| (real.verdict == is_real).then_some(cell));
        violated_when(results, cells.collect())
    };
    let sentences = [
        holds_when(results, MONOTONE.name).map(|when| format!("Lag is monotone {when}.")),
        rises(Verdict::Holds)
            .map(|when| format!("Lag can rise {when}. That is right: the backlog rises too.")),
        rises(Verdict::Violated)
            .map(|when| format!("Lag can rise while the backlog does not: {when}.")),
        rises(Verdict::Inconclusive).map(|when| format!("Lag can rise {when}.")),
    ];
    sentences.into_iter().flatten().collect()
}

/// Recommends a profile if it was checked without faults, and kept every guarantee.
pub(crate) fn recommendation(results: &Results, profile: &str, formula: &str) -> Option<String> {
    let verdicts = results
        .matrix
        .iter()
        .filter(|cell| cell.profile == profile && cell.when == NO_FAULTS)
        .filter(|cell| results.property(cell).kind == PropertyKind::Guarantee)
        .map(|cell| cell.verdict);
    verdicts
        .dedup()
        .eq([Verdict::Holds])
        .then(|| format!("Use {profile}: {formula}. It keeps every guarantee {NO_FAULTS}."))
}

/// Sets the summary and the footer. `origins` has the name and the origin of every profile.
pub(crate) fn set_summary(results: &mut Results, summary: Vec<String>, origins: &[(&str, &str)]) {
    if !results.survey || summary.is_empty() {
        guarantees(results);
    }
    // The headline of a failed check must name the failure.
    let at = if results.fails() {
        results.summary.len()
    } else {
        0
    };
    results.summary.splice(at..at, summary);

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
    let checked = origins
        .iter()
        .filter(|(profile, _)| profiles(results).contains(profile))
        .collect_vec();
    let legend = checked
        .chunk_by(|a, b| a.1 == b.1)
        .map(|alike| {
            format!(
                "{}: {}.",
                alike.iter().map(|it| it.0).join(", "),
                alike[0].1
            )
        })
        .join(" ");
    results.searched = vec![format!("{common}. {legend}")];
}
