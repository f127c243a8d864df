//! The answer of a lag check: which formula to use, when it is monotone, and when it is wrong.
//!
//! A lag *rises* if it grows by more than the new records, and is *monotone* if it never does. It is *wrong* if it
//! differs from the backlog, which is the number of records left to process. A *profile* is a formula, and a
//! *condition* is a set of faults.
//!
//! The summary of a survey recommends a formula. Under a selection, it says whether each formula passes, and under
//! which conditions its lag rises or is wrong.

use isrlab_checker::{PropertyKind, Verdict};
use isrlab_protocol::formula::Formula;
use isrlab_protocol::properties::{Property, lag};
use itertools::Itertools;

use super::LagModel;
use super::rises::{MONOTONE, RISE_IS_REAL};
use crate::check::summary::{NO_FAULTS, set_common_limits, set_summary};
use crate::check::{ModelCell, ModelCheckResults, ProfileNoun};
use crate::text::listed;

/// Describes a lag that is not monotone.
const RISES: &str = "can rise by more than the new records";

/// The results of one profile under one condition.
#[derive(Clone, Copy)]
struct Search<'a> {
    profile: &'a str,
    /// The condition as a phrase, such as "after a restart".
    when: &'a str,
    /// The result for each property.
    cells: &'a [ModelCell],
}

impl<'a> Search<'a> {
    fn has(self, property: &str, verdict: Verdict) -> bool {
        self.cells
            .iter()
            .any(|cell| cell.property == property && cell.verdict == verdict)
    }

    fn violates(self, property: Property) -> bool {
        self.has(property.name(), Verdict::Violated)
    }

    fn guarantees(self) -> impl Iterator<Item = &'a ModelCell> {
        self.cells
            .iter()
            .filter(|cell| cell.kind == PropertyKind::Guarantee)
    }

    /// Whether the lag can exceed the backlog. A lag that is inexact but never too low must be too high.
    fn is_too_high(self) -> bool {
        let is_never_too_low = self.has(Property::NeverUnderstated.name(), Verdict::Holds);
        self.violates(Property::NeverOverstated)
            || (self.violates(Property::Exact) && is_never_too_low)
    }

    fn is_too_low(self) -> bool {
        self.violates(Property::NeverUnderstated)
    }
}

/// Returns the searches of one profile. The cells of a search are neighbours in the matrix.
fn searches<'a>(results: &'a ModelCheckResults, profile: &str) -> Vec<Search<'a>> {
    let chunks = results.matrix.chunk_by(|a, b| a.report == b.report);
    let search = |cells: &'a [ModelCell]| Search {
        profile: &cells[0].profile,
        when: &cells[0].when,
        cells,
    };
    chunks
        .map(search)
        .filter(|search| search.profile == profile)
        .collect()
}

/// Lists the conditions of the searches that match. `None` if there are none.
fn conditions_where<'a>(
    searches: &[Search<'a>],
    matches: impl Fn(Search<'a>) -> bool,
) -> Option<String> {
    let phrases = searches
        .iter()
        .filter(|search| matches(**search))
        .map(|search| search.when)
        .collect_vec();
    (!phrases.is_empty()).then(|| listed(&phrases, "and"))
}

/// Says when a lag is monotone, when it rises with the backlog, and when it rises alone.
fn monotonicity(profile: &str, searches: &[Search<'_>]) -> Option<String> {
    // `is_real` is the verdict on whether the backlog rises whenever the lag does.
    let rises = |is_real| {
        conditions_where(searches, |search| {
            search.violates(Property::Monotone) && search.has(RISE_IS_REAL.name, is_real)
        })
    };
    let clauses = [
        conditions_where(searches, |search| search.has(MONOTONE.name, Verdict::Holds))
            .map(|when| format!("is monotone {when}")),
        rises(Verdict::Holds).map(|when| format!("{RISES} {when}, but then the backlog does too")),
        rises(Verdict::Violated)
            .map(|when| format!("{RISES} {when}, although the backlog does not")),
        rises(Verdict::Inconclusive).map(|when| format!("{RISES} {when}")),
    ];
    sentences(profile, clauses)
}

/// Says under which faults a lag can be wrong.
fn errors(profile: &str, searches: &[Search<'_>]) -> Option<String> {
    let clauses = [
        conditions_where(searches, Search::is_too_low).map(|when| format!("can be too low {when}")),
        conditions_where(searches, |search| {
            search.is_too_high() || search.violates(Property::ReachesZero)
        })
        .map(|when| format!("can be too high, or never reach 0, {when}")),
    ];
    sentences(profile, clauses)
}

/// Makes a sentence of each clause. `None` if there are none.
fn sentences(subject: &str, clauses: impl IntoIterator<Item = Option<String>>) -> Option<String> {
    let text = clauses.into_iter().flatten().join(". It ");
    (!text.is_empty()).then(|| format!("{subject} {text}."))
}

/// Says how a lag is wrong in a search without faults.
fn flaws(search: Search<'_>) -> Option<String> {
    let mut adjectives = Vec::new();
    if search.is_too_high() {
        adjectives.push("too high");
    }
    if search.is_too_low() {
        adjectives.push("too low");
    }
    if search.violates(Property::NeverNegative) {
        adjectives.push("negative");
    }

    let wrong = (!adjectives.is_empty()).then(|| format!("can be {}", listed(&adjectives, "or")));
    let stuck = search
        .violates(Property::ReachesZero)
        .then(|| "may never reach 0".to_owned());
    sentences(
        &format!("Even {NO_FAULTS}, the formula {}", search.profile),
        [wrong, stuck],
    )
}

/// Lists the guarantees that a profile violates in the cells that match. `None` if there are none.
fn violated_guarantees(
    results: &ModelCheckResults,
    profile: &str,
    matches: &dyn Fn(&ModelCell) -> bool,
) -> Option<String> {
    let properties = searches(results, profile)
        .into_iter()
        .flat_map(Search::guarantees)
        .filter(|cell| cell.verdict == Verdict::Violated && matches(cell))
        .map(|cell| &*cell.property)
        .unique()
        .collect_vec();
    (!properties.is_empty()).then(|| listed(&properties, "and"))
}

/// Says why each selected formula fails or passes. The failures come first.
fn verdicts(results: &ModelCheckResults) -> Vec<String> {
    let mut failures = Vec::new();
    let mut passes = Vec::new();

    for name in results.matrix.iter().map(|cell| &*cell.profile).unique() {
        let violated =
            |matches: &dyn Fn(&ModelCell) -> bool| violated_guarantees(results, name, matches);

        if let Some(required) = violated(&|cell| results.policy.gate.requires(&cell.property)) {
            failures.push(format!("{name} violates {required}, which you require."));
        }
        if let Some(broken) = violated(&|cell| {
            results.is_failure(cell) && !results.policy.gate.requires(&cell.property)
        }) {
            failures.push(format!("{name} violates {broken}."));
        }

        // An incomplete search cannot show that a formula passes.
        if violated(&|cell| results.is_failure(cell)).is_some() || results.reached_limit().is_some()
        {
            continue;
        }

        passes.push(
            if let Some(allowed) = violated(&|cell| cell.excuse.is_none()) {
                format!("Violated by {name}, but allowed: {allowed}.")
            } else if violated(&|_| true).is_none() {
                format!("{name} violates no guarantee, within the limits of the search.")
            } else {
                format!(
                    "{name} has only the violations that we found in the recommended formula (!). \
                 The search has few records; --records N tries more."
                )
            },
        );
    }
    [failures, passes].concat()
}

/// Recommends a formula that keeps every guarantee without faults, and names the faults that make it wrong.
///
/// `flawed` are the formulas that can be wrong without faults.
fn recommendation<M: LagModel>(searches: &[Search<'_>], flawed: &[&str]) -> Vec<String> {
    let name = M::name_of(M::RECOMMENDED);
    let formula = Formula::recommended(M::READER);
    let mut lines = vec![format!("Use the formula {name}: lag = {}.", formula.text())];

    let mut without_faults = "Without faults, it is monotone and reaches 0.".to_owned();
    if !flawed.is_empty() {
        without_faults += &format!(" {} can be wrong even then.", listed(flawed, "and"));
    }
    lines.push(without_faults);

    let wrong = searches.iter().filter(|search| {
        search.is_too_high()
            || search.is_too_low()
            || search.violates(Property::ReachesZero)
            || search.has(RISE_IS_REAL.name, Verdict::Violated)
    });
    let faults = wrong
        .filter_map(|search| search.cells[0].condition.as_deref())
        .collect_vec();
    if !faults.is_empty() {
        let faults = listed(&faults, "and");
        lines.push(format!("{name} can be wrong with these faults: {faults}."));
    }
    lines
}

/// Returns the sentences about the formulas: a recommendation if the results support one, or else their behaviour.
fn answer<M: LagModel>(results: &ModelCheckResults) -> Vec<String> {
    let recommended = M::name_of(M::RECOMMENDED);
    let of_recommended = searches(results, recommended);
    let mut profiles = results
        .matrix
        .iter()
        .map(|cell| &*cell.profile)
        .unique()
        .collect_vec();
    let without_faults = |profile| {
        searches(results, profile)
            .into_iter()
            .find(|search| search.when == NO_FAULTS)
    };
    let keeps_guarantees = |search: Search<'_>| {
        search
            .guarantees()
            .all(|cell| cell.verdict == Verdict::Holds)
    };

    let can_recommend = results.survey
        && profiles.contains(&recommended)
        && without_faults(recommended).is_some_and(keeps_guarantees);
    if can_recommend {
        profiles.retain(|profile| without_faults(profile).and_then(flaws).is_some());
        return recommendation::<M>(&of_recommended, &profiles);
    }

    let mut lines = profiles
        .iter()
        .filter_map(|profile| flaws(without_faults(profile)?))
        .collect_vec();
    for profile in profiles {
        // The table has the results of the profiles that the user has not asked for.
        if profile == recommended || !results.survey {
            let searches = searches(results, profile);
            lines.extend(monotonicity(profile, &searches));
            if without_faults(profile).and_then(flaws).is_none() {
                lines.extend(errors(profile, &searches));
            }
        }
    }
    lines
}

/// Says under which conditions a limit differs from that of the search without faults. `None` if there are none.
///
/// `word` finds the limit among the parts of a bound, as `record` finds `2 records`.
fn different_sizes(results: &ModelCheckResults, word: &str) -> Option<String> {
    let size_of = |cell: &ModelCell| {
        results
            .report(cell)
            .bound
            .split(", ")
            .find(|part| part.contains(word))
    };
    let without_faults = results.matrix.iter().find(|cell| cell.when == NO_FAULTS)?;
    let usual = size_of(without_faults)?;

    let exceptions = results
        .matrix
        .iter()
        .filter(|cell| size_of(cell) != Some(usual))
        .filter_map(|cell| {
            Some(format!(
                "{} under {}",
                size_of(cell)?,
                cell.condition.as_ref()?
            ))
        })
        .unique()
        .join(", ");
    (!exceptions.is_empty()).then(|| format!("It has {usual}, but {exceptions}."))
}

/// Sets the summary, and defines the terms and conditions that the results use.
pub(crate) fn summarize<M: LagModel>(results: &mut ModelCheckResults) {
    let answer = answer::<M>(results);
    if results.survey {
        set_summary(results, answer);
    } else {
        results.summary = [verdicts(results), answer].concat();
        set_common_limits(results);
    }
    for word in ["record", "delivery limit"] {
        if let Some(sizes) = different_sizes(results, word) {
            results.searched[0] += &format!(" {sizes}");
        }
    }

    results.profile_noun = ProfileNoun::Formula;
    let terms = [
        M::INPUTS,
        lag::BACKLOG,
        "A formula computes the lag, which should equal the backlog.",
    ]
    .map(str::to_owned);
    results.terms = terms.to_vec();

    let mut formulas = results.profile_definitions.clone();
    for (name, about) in &mut formulas {
        if name == M::name_of(M::RECOMMENDED) {
            *about += &format!(" {}", M::PROVISO);
        }
    }
    results.define("Formulas (select one with --profile)", formulas);

    let conditions = results
        .matrix
        .iter()
        .filter_map(|cell| cell.condition.as_ref());
    let names = conditions
        .flat_map(|condition| condition.split('+'))
        .collect_vec();
    let faults = M::FAULTS.iter().filter(|fault| names.contains(&fault.name));
    results.define(
        "Faults (the columns of the table)",
        faults.map(|fault| (fault.name, fault.about)).collect_vec(),
    );
}
