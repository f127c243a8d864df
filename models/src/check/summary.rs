//! Summarises the results of a check in sentences.
//!
//! A *cell* is the result for one property of one model. A *variant* is a version of the rules, and
//! a *condition* is a named set of faults or other parameters. A *guarantee* is a property that
//! must hold.

use isrlab_checker::{PropertyKind, Verdict};
use itertools::Itertools;

use super::results::{Cell, Results, Sentence, VariantResult};

/// The name of the property "lag is monotone" in both `mirror_lag` and `share_lag`.
pub(crate) const MONOTONE: &str = "quiet-does-not-rise";
/// The circumstances of a model without faults.
pub(crate) const NO_FAULTS: &str = "without faults";

/// Joins items as in `a, b or c`.
pub(crate) fn listed(items: &[&str], conjunction: &str) -> String {
    match items {
        [most @ .., last] if !most.is_empty() => {
            format!("{} {conjunction} {last}", most.join(", "))
        }
        _ => items.concat(),
    }
}

/// Returns the circumstances in which these results are violated.
pub(crate) fn violated_when<'a>(cells: impl IntoIterator<Item = &'a Cell>) -> Vec<&'a str> {
    let violated = cells
        .into_iter()
        .filter(|cell| cell.verdict == Verdict::Violated);
    violated
        .map(|cell| cell.when.as_str())
        .filter(|when| !when.is_empty())
        .unique()
        .collect_vec()
}

/// Returns a sentence for each property, with lag monotonicity first.
pub(super) fn sentences(results: &Results) -> Vec<Sentence> {
    let mut names = results
        .matrix
        .iter()
        .map(|cell| cell.property)
        .unique()
        .collect_vec();
    names.sort_by_key(|name| *name != MONOTONE);
    let sentence = |name| {
        let cells: Vec<&Cell> = results
            .matrix
            .iter()
            .filter(|cell| cell.property == name)
            .collect();
        let result = |variant: &String| {
            let cells = || {
                cells
                    .iter()
                    .copied()
                    .filter(|cell| cell.variant == *variant)
            };
            let when = violated_when(cells());
            VariantResult {
                variant: variant.clone(),
                verdict: cells()
                    .map(|cell| cell.verdict)
                    .max()
                    .expect("the variant has a result"),
                detail: if when.contains(&NO_FAULTS) {
                    format!("even {NO_FAULTS}")
                } else {
                    listed(&when, "or")
                },
            }
        };
        let (first, rest) = results.property(cells[0]).statement.split_at(1);
        Sentence {
            sentence: format!("{}{rest}.", first.to_uppercase()),
            property: name,
            kind: cells[0].kind,
            results: cells
                .iter()
                .map(|cell| &cell.variant)
                .unique()
                .map(result)
                .collect(),
        }
    };
    names.into_iter().map(sentence).collect()
}

/// Says which variants violate a guarantee, and which keep all of them.
pub(crate) fn guarantees(results: &Results) -> Vec<String> {
    let guarantees = || {
        results
            .sentences
            .iter()
            .filter(|sentence| sentence.kind == PropertyKind::Guarantee)
    };
    let variants_with = |verdict| {
        guarantees()
            .flat_map(|sentence| sentence.variants_with(verdict))
            .unique()
            .collect_vec()
    };
    let (violating, unfinished) = (
        variants_with(Verdict::Violated),
        variants_with(Verdict::Inconclusive),
    );
    let mut passing = variants_with(Verdict::Holds);
    passing.retain(|variant| !violating.contains(variant) && !unfinished.contains(variant));
    let mut summary = Vec::new();
    if let [variant] = violating[..] {
        let violated =
            guarantees().filter(|sentence| sentence.variants_with(Verdict::Violated) == [variant]);
        let names: Vec<&str> = violated.map(|sentence| sentence.property).collect();
        summary.push(format!("{variant} violates {}.", listed(&names, "and")));
    } else if !violating.is_empty() {
        summary.push(format!(
            "{} violate a guarantee.",
            listed(&violating, "and")
        ));
    }
    if !passing.is_empty() {
        let sentence = format!(
            "No guarantee is violated under {}, within the bounds searched.",
            listed(&passing, "or")
        );
        summary.push(sentence);
    }
    summary
}

/// Says whether lag is monotone, and when it is not. If `main` is among the variants, the sentence is about it.
pub(crate) fn monotonicity(results: &Results, main: Option<&str>) -> Vec<String> {
    let mut cells: Vec<&Cell> = results
        .matrix
        .iter()
        .filter(|cell| cell.property == MONOTONE)
        .collect();
    if cells.iter().any(|cell| Some(cell.variant.as_str()) == main) {
        cells.retain(|cell| Some(cell.variant.as_str()) == main);
    }
    let subject = match cells
        .iter()
        .map(|cell| &cell.variant)
        .unique()
        .collect_vec()[..]
    {
        [variant] => format!("Under {variant} lag"),
        _ => "Lag".to_owned(),
    };
    let rises = violated_when(cells.iter().copied());
    let mut holds = cells
        .iter()
        .map(|cell| cell.when.as_str())
        .unique()
        .collect_vec();
    holds.retain(|when| {
        cells
            .iter()
            .all(|cell| cell.when != *when || cell.verdict == Verdict::Holds)
    });
    let parts = [
        (!holds.is_empty()).then(|| format!("is monotone {}", listed(&holds, "and"))),
        (!rises.is_empty())
            .then(|| format!("can rise without new records {}", listed(&rises, "or"))),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    let mut summary = if results.survey {
        Vec::new()
    } else {
        guarantees(results)
    };
    if !parts.is_empty() {
        let mut headline = format!("{subject} {}.", parts.join(". It "));
        if rises.is_empty() && results.fails() && !summary.is_empty() {
            headline += &format!(" But {}", summary.remove(0));
        }
        summary.insert(0, headline);
    }
    summary
}
