//! Summarises the results of a check in sentences.

use serde::Serialize;

use super::answers::{Answers, Cell};
use crate::checker::{PropertyKind, Verdict};

/// The property of both lag models that says that lag is monotone.
pub(crate) const MONOTONE: &str = "quiet-does-not-rise";
/// The circumstances of a model without faults.
pub(crate) const NO_FAULTS: &str = "without faults";

/// A property as a sentence, with its result under each variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Sentence {
    pub sentence: String,
    /// The name of the property.
    pub claim: &'static str,
    pub kind: PropertyKind,
    pub results: Vec<VariantResult>,
}

/// The worst result of one variant over all its searches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct VariantResult {
    pub variant: String,
    pub verdict: Verdict,
    /// When it is violated, or its bound. May be empty.
    pub detail: String,
}

impl Sentence {
    pub(crate) fn variants_with(&self, verdict: Verdict) -> Vec<&str> {
        self.results
            .iter()
            .filter(|result| result.verdict == verdict)
            .map(|result| result.variant.as_str())
            .collect()
    }
}

/// Returns the distinct items in the order of their first occurrence.
pub(crate) fn distinct<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for item in items {
        if !found.contains(&item) {
            found.push(item);
        }
    }
    found
}

/// Joins items as in `a, b or c`.
pub(crate) fn listed(items: &[&str], conjunction: &str) -> String {
    match items {
        [most @ .., last] if !most.is_empty() => format!("{} {conjunction} {last}", most.join(", ")),
        _ => items.concat(),
    }
}

/// Returns the circumstances in which these results are violated.
pub(crate) fn violated_when<'a>(cells: impl IntoIterator<Item = &'a Cell>) -> Vec<&'a str> {
    let violated = cells.into_iter().filter(|cell| cell.verdict == Verdict::Violated);
    distinct(violated.map(|cell| cell.when.as_str()).filter(|when| !when.is_empty()))
}

/// Returns a sentence for each property, with lag monotonicity first.
pub(super) fn sentences(answers: &Answers) -> Vec<Sentence> {
    let mut names = distinct(answers.matrix.iter().map(|cell| cell.claim));
    names.sort_by_key(|name| *name != MONOTONE);
    let sentence = |name| {
        let cells: Vec<&Cell> = answers.matrix.iter().filter(|cell| cell.claim == name).collect();
        let result = |variant: &String| {
            let cells = || cells.iter().copied().filter(|cell| cell.variant == *variant);
            let when = violated_when(cells());
            VariantResult {
                variant: variant.clone(),
                verdict: cells().map(|cell| cell.verdict).max().expect("the variant has a result"),
                detail: if when.contains(&NO_FAULTS) {
                    format!("even {NO_FAULTS}")
                } else {
                    listed(&when, "or")
                },
            }
        };
        let (first, rest) = answers.claim(cells[0]).statement.split_at(1);
        Sentence {
            sentence: format!("{}{rest}.", first.to_uppercase()),
            claim: name,
            kind: cells[0].kind,
            results: distinct(cells.iter().map(|cell| &cell.variant)).into_iter().map(result).collect(),
        }
    };
    names.into_iter().map(sentence).collect()
}

/// Says which variants violate a guarantee, and which keep all of them.
pub(crate) fn guarantees(answers: &Answers) -> Vec<String> {
    let guarantees = || answers.sentences.iter().filter(|sentence| sentence.kind == PropertyKind::Guarantee);
    let with = |verdict| distinct(guarantees().flat_map(|sentence| sentence.variants_with(verdict)));
    let (violating, unfinished) = (with(Verdict::Violated), with(Verdict::Inconclusive));
    let mut keeping = with(Verdict::Holds);
    keeping.retain(|variant| !violating.contains(variant) && !unfinished.contains(variant));
    let mut summary = Vec::new();
    if let [variant] = violating[..] {
        let violated = guarantees().filter(|sentence| sentence.variants_with(Verdict::Violated) == [variant]);
        let names: Vec<&str> = violated.map(|sentence| sentence.claim).collect();
        summary.push(format!("{variant} violates {}.", listed(&names, "and")));
    } else if !violating.is_empty() {
        summary.push(format!("{} violate a guarantee.", listed(&violating, "and")));
    }
    if !keeping.is_empty() {
        let sentence =
            format!("No guarantee is violated under {}, within the bounds searched.", listed(&keeping, "or"));
        summary.push(sentence);
    }
    summary
}

/// Says whether lag is monotone, and when it is not. If `main` is among the variants, the sentence is about it.
pub(crate) fn monotonicity(answers: &Answers, main: Option<&str>) -> Vec<String> {
    let mut cells: Vec<&Cell> = answers.matrix.iter().filter(|cell| cell.claim == MONOTONE).collect();
    if cells.iter().any(|cell| Some(cell.variant.as_str()) == main) {
        cells.retain(|cell| Some(cell.variant.as_str()) == main);
    }
    let subject = match distinct(cells.iter().map(|cell| &cell.variant))[..] {
        [variant] => format!("Under {variant} lag"),
        _ => "Lag".to_owned(),
    };
    let rises = violated_when(cells.iter().copied());
    let mut holds = distinct(cells.iter().map(|cell| cell.when.as_str()));
    holds.retain(|when| cells.iter().all(|cell| cell.when != *when || cell.verdict == Verdict::Holds));
    let parts = [
        (!holds.is_empty()).then(|| format!("is monotone {}", listed(&holds, "and"))),
        (!rises.is_empty()).then(|| format!("can rise without new records {}", listed(&rises, "or"))),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    let mut summary = if answers.survey { Vec::new() } else { guarantees(answers) };
    if !parts.is_empty() {
        let mut headline = format!("{subject} {}.", parts.join(". It "));
        if rises.is_empty() && answers.matrix.iter().any(|cell| cell.fails) && !summary.is_empty() {
            headline += &format!(" But {}", summary.remove(0));
        }
        summary.insert(0, headline);
    }
    summary
}
