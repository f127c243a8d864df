//! Helpers for the sentences that describe counterexamples.

use isrlab_checker::trace::Value;

/// Converts the first letter to upper case.
pub(crate) fn capitalize(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| {
        first.to_uppercase().chain(letters).collect()
    })
}

/// Converts a number to a trace value, and `None` to the text `unknown`.
pub(crate) fn or_unknown(value: Option<impl Into<Value>>) -> Value {
    value.map_or("unknown".into(), Into::into)
}
