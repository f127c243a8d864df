//! The expected results: the tables in `models/expected`.
//!
//! A row is about one property of one model within one bound. Any change fails a
//! [survey](super::Results::survey), even a violation that is no longer found.

use isrlab_checker::{PropertyReport, Report, Verdict};
use itertools::Itertools;
use serde::Deserialize;
use serde::de::DeserializeOwned;

const TABLES: [&str; 4] = [
    include_str!("../../expected/cluster.csv"),
    include_str!("../../expected/replication.csv"),
    include_str!("../../expected/timestamps.csv"),
    include_str!("../../expected/lag.csv"),
];

/// One row of the table.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct ExpectedResult {
    /// The model and its bound: [`Report::model`].
    pub model: String,
    /// Distinct states of the whole space.
    pub distinct_states: u64,
    /// The depth of the complete search: see [`Report::depth`].
    pub depth: u32,
    /// See [`PropertyReport::name`].
    pub property: String,
    /// The verdict of a complete search.
    pub verdict: Verdict,
    /// The number of states of a shortest counterexample, if it is violated.
    pub counterexample_states: Option<usize>,
}

/// How a result compares with the table.
#[derive(Clone, Debug, PartialEq, Eq, strum::Display)]
pub enum Comparison {
    /// The search is complete, and agrees with the table.
    #[strum(to_string = "as expected")]
    AsExpected,
    /// The result differs, as described.
    #[strum(to_string = "CHANGED: {0}")]
    Changed(String),
    /// The search ended early, and its results so far agree with the table.
    #[strum(to_string = "unfinished")]
    Unfinished,
    /// The table has no such row.
    #[strum(to_string = "no expected result for these limits")]
    NotInTable,
}

impl Comparison {
    /// Whether the result contradicts the table.
    pub fn is_changed(&self) -> bool {
        matches!(self, Self::Changed(_))
    }
}

isrlab_sim::protocol::serialize_as! { Comparison: |comparison| comparison.to_string(); }

/// Returns the rows of all tables.
pub fn table() -> Vec<ExpectedResult> {
    TABLES.into_iter().flat_map(rows).collect()
}

/// Parses a built-in CSV table. Panics if a row is invalid.
pub(crate) fn rows<T: DeserializeOwned>(table: &str) -> Vec<T> {
    let rows = csv::Reader::from_reader(table.as_bytes()).into_deserialize();
    rows.try_collect().expect("invalid row in models/expected")
}

/// Returns the properties that the table lists as violated in exactly this model.
pub(super) fn violated_in(table: &[ExpectedResult], model: &str) -> Vec<String> {
    table
        .iter()
        .filter(|row| row.model == model && row.verdict == Verdict::Violated)
        .map(|row| row.property.clone())
        .collect()
}

/// Whether the table has a violation of the property in a model with the same profile, and with no kind of fault
/// that `model` lacks. Their sizes may differ.
///
/// For example, a violation with `1 crash` also counts for a model with `2 crashes, 1 fencing`, but not for a model
/// without crashes.
pub(crate) fn is_documented(table: &[ExpectedResult], model: &str, property: &str) -> bool {
    let searched = ModelShape::from_name(model);
    table
        .iter()
        .filter(|row| row.property == property && row.verdict == Verdict::Violated)
        .any(|row| searched.covers(&ModelShape::from_name(&row.model)))
}

/// A model without its sizes. The table identifies a model only by its name, so the shape is parsed from that:
///
/// ```text
/// name:     cluster kafka-4.4, 2 brokers, 1 record, min.insync.replicas 2, 1 crash, 1 disk loss, no delay
/// profile:  cluster kafka-4.4
/// features: broker, record, min.insync.replica, crash, disk lo, no delay
/// ```
struct ModelShape {
    /// The [`stem`] of the name's first part: the check and the profile.
    profile: String,
    /// The stems of the other parts.
    features: Vec<String>,
}

impl ModelShape {
    fn from_name(name: &str) -> Self {
        let mut parts = name.split(", ").map(stem);
        Self {
            profile: parts.next().expect("`split` returns at least one part"),
            features: parts.collect(),
        }
    }

    /// Whether this model has the profile of `other`, and allows all its features.
    fn covers(&self, other: &Self) -> bool {
        self.profile == other.profile && other.features.iter().all(|feature| self.allows(feature))
    }

    /// Whether the runs of this model can have a feature of another model.
    fn allows(&self, feature: &str) -> bool {
        // A restriction such as `no delay` needs no fault.
        let is_restriction = feature.starts_with("no ");
        if is_restriction || self.has(feature) {
            return true;
        }

        // A shared budget allows each kind of fault that the name does not exclude.
        // `Bounds` in `cluster/bounds.rs` writes these parts, as in `2 faults in all, no disk loss`.
        let has_shared_budget = self.has("fault in all");
        has_shared_budget && !self.has(&format!("no {feature}"))
    }

    fn has(&self, feature: &str) -> bool {
        self.features.iter().any(|own| own == feature)
    }
}

/// Removes the numbers and plural endings from one part of a name: `1 crash` and `2 crashes` both become `crash`.
///
/// Stems are only compared, so they need not be words: `loss` and `losses` both become `lo`.
fn stem(part: &str) -> String {
    // `--every-order` allows any number of delays.
    let part = part.replace("every order", "delay");
    let words = part.split(' ').filter(|word| word.parse::<u32>().is_err());
    words
        .map(|word| word.trim_end_matches(['e', 's']))
        .join(" ")
}

/// Compares one property of a report with the table.
pub fn compare(table: &[ExpectedResult], report: &Report, property: &PropertyReport) -> Comparison {
    let expected = table
        .iter()
        .find(|row| row.model == report.model && row.property == property.name);
    let Some(expected) = expected else {
        return Comparison::NotInTable;
    };

    let mut differences = Vec::new();
    let mut record_if_different = |what: &str, expected: String, actual: String| {
        if expected != actual {
            differences.push(format!("{what}: expected {expected}, got {actual}"));
        }
    };
    let length =
        |states: Option<usize>| states.map_or("none".to_owned(), |count| format!("{count} states"));

    // A violation is final even if the search ended early. All other results need a complete search.
    if report.is_complete() || property.verdict == Verdict::Violated {
        record_if_different(
            "verdict",
            expected.verdict.name().to_owned(),
            property.verdict.name().to_owned(),
        );
        if property.counterexample.is_some() || report.is_complete() {
            let actual = length(property.counterexample_states());
            record_if_different(
                "shortest counterexample",
                length(expected.counterexample_states),
                actual,
            );
        }
    }

    if report.is_complete() {
        let actual = report.distinct_states.to_string();
        record_if_different(
            "distinct states",
            expected.distinct_states.to_string(),
            actual,
        );
        if let Some(depth) = report.depth {
            record_if_different("depth", expected.depth.to_string(), depth.to_string());
        }
    }

    match (differences.is_empty(), report.is_complete()) {
        (false, _) => Comparison::Changed(differences.join("; ")),
        (true, true) => Comparison::AsExpected,
        (true, false) => Comparison::Unfinished,
    }
}
