//! JSON objects that keep their keys in order and write times exactly.

use std::fmt::{self, Display, Write};

use isrlab_sim::engine::{SimDuration, SimTime};
use serde::Serialize;

use crate::table::Millis;

/// Builds one JSON object. Keys are not escaped.
#[derive(Debug, Default)]
pub struct JsonObject {
    /// Each member is preceded by a comma.
    members: String,
}

impl JsonObject {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a value whose `Display` output is already JSON.
    pub fn raw(mut self, key: &str, json: impl Display) -> Self {
        let _ = write!(self.members, ",\"{key}\":{json}");
        self
    }

    pub fn field(self, key: &str, value: impl Serialize) -> Self {
        self.raw(
            key,
            serde_json::to_string(&value).expect("a number, a string or a list"),
        )
    }

    /// Adds a virtual time in milliseconds.
    pub fn time(self, key: &str, at: SimTime) -> Self {
        self.duration(key, at - SimTime::ZERO)
    }

    /// Adds a duration in milliseconds.
    pub fn duration(self, key: &str, duration: SimDuration) -> Self {
        self.raw(key, exact_ms(duration))
    }

    /// Appends the members of `other`.
    pub fn extend(mut self, other: &JsonObject) -> Self {
        self.members.push_str(&other.members);
        self
    }
}

impl Display for JsonObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{}}}", self.members.trim_start_matches(','))
    }
}

/// Formats a duration as milliseconds, without rounding or trailing zeros.
pub fn exact_ms(duration: SimDuration) -> String {
    let text = Millis(duration.as_nanos()).to_string();
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_are_exact_and_have_no_trailing_zeros() {
        let texts = [0, 1, 20_030_000_000, 20_030_100_000, u64::MAX]
            .map(|ns| exact_ms(SimDuration::from_nanos(ns)));
        assert_eq!(
            texts,
            ["0", "0.000001", "20030", "20030.1", "18446744073709.551615"]
        );
    }

    #[test]
    fn objects_are_valid_json_in_insertion_order() {
        let object = JsonObject::new()
            .field("z", (None::<i32>, -1, true, "a\"\u{1}é"))
            .time("at", SimTime::from_nanos(1_500_000))
            .raw("empty", JsonObject::new());
        assert_eq!(
            object.to_string(),
            r#"{"z":[null,-1,true,"a\"\u0001é"],"at":1.5,"empty":{}}"#
        );
    }
}
