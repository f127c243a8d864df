//! The expected results: the tables in `models/expected`.
//!
//! A row is about one property of one model within one bound. Any change fails a
//! [survey](super::ModelCheckResults::survey), even a violation that is no longer found.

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
    /// See [`PropertyReport::name`].
    pub property: String,
    /// The verdict of a complete search.
    pub verdict: Verdict,
    /// The number of states of a shortest counterexample, if it is violated.
    pub counterexample_states: Option<usize>,
}

/// How a result compares with the table.
#[derive(Clone, Debug, PartialEq, Eq, strum::Display)]
pub enum SnapshotComparison {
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

impl SnapshotComparison {
    /// Whether the result contradicts the table.
    pub fn is_changed(&self) -> bool {
        matches!(self, Self::Changed(_))
    }
}

isrlab_protocol::serialize_as! { SnapshotComparison: |comparison| comparison.to_string(); }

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

/// Compares one property of a report with the table.
pub fn compare(
    table: &[ExpectedResult],
    report: &Report,
    property: &PropertyReport,
) -> SnapshotComparison {
    let expected = table
        .iter()
        .find(|row| row.model == report.model && row.property == property.name);
    let Some(expected) = expected else {
        return SnapshotComparison::NotInTable;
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
    }

    match (differences.is_empty(), report.is_complete()) {
        (false, _) => SnapshotComparison::Changed(differences.join("; ")),
        (true, true) => SnapshotComparison::AsExpected,
        (true, false) => SnapshotComparison::Unfinished,
    }
}
