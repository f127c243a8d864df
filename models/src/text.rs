//! Helpers for the sentences of summaries and counterexamples.

use std::borrow::Borrow;

use isrlab_checker::trace::VariableValue;
use itertools::Itertools;

/// Converts the first letter to upper case.
pub(crate) fn capitalize(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| {
        first.to_uppercase().chain(letters).collect()
    })
}

/// Converts a number to a trace value, and `None` to the text `unknown`.
pub(crate) fn or_unknown(value: Option<impl Into<VariableValue>>) -> VariableValue {
    value.map_or("unknown".into(), Into::into)
}

/// Joins items as in `a, b or c`.
pub(crate) fn listed(items: &[impl Borrow<str>], conjunction: &str) -> String {
    match items {
        [most @ .., last] if !most.is_empty() => {
            format!("{} {conjunction} {}", most.join(", "), last.borrow())
        }
        _ => items.concat(),
    }
}

/// Returns a count with its noun, such as `1 record` or `2 crashes`.
pub(crate) fn counted(count: impl Into<i64>, noun: &str) -> String {
    match count.into() {
        1 => format!("1 {noun}"),
        count if noun.ends_with(['s', 'h']) => format!("{count} {noun}es"),
        count => format!("{count} {noun}s"),
    }
}

/// Lists the counts that are not 0, as in `2 records, 1 fail-over`.
pub(crate) fn list_counts(counts: &[(u32, &str)]) -> String {
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    counts.map(|&(count, noun)| counted(count, noun)).join(", ")
}

/// Formats milliseconds in seconds, as in `2.5 s`.
pub(crate) fn seconds(milliseconds: i64) -> String {
    format!("{} s", milliseconds as f64 / 1_000.0)
}

/// Names a broker by its index. Texts count brokers from 1, as the simulator does.
pub(crate) fn broker(index: impl Into<usize>) -> String {
    format!("broker {}", index.into() + 1)
}
