//! One varied key with its values: `KEY=V1,V2,FIRST..LAST/COUNT`.
//!
//! Each value has two forms: a text for `--set`, and a text for the axis's *column* in tables of results.
//! For example, `link.follower.latency=500us,1ms..3ms/3` has the column `link.follower.latency_ms`, with the
//! values 0.5, 1, 2 and 3.

use std::collections::HashSet;
use std::str::FromStr;

use isrlab_protocol::value::{parse_bandwidth, parse_duration};

use super::quantity::Quantity;
use super::range::{self, RangeError, Scale, VALUES_MAX};
use crate::text::suggest::excerpt;

/// A key and the values that it takes in a sweep.
#[derive(Clone, Debug, PartialEq)]
pub struct Axis {
    key: String,
    source_text: String,
    values: Vec<AxisValue>,
    column: String,
    unit: Option<ColumnUnit>,
    /// Whether a search tries only some of its many values.
    is_searched: bool,
}

/// The unit of the numbers in the column of an axis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnUnit {
    /// The unit of durations.
    Milliseconds,
    /// The unit of sizes.
    Bytes,
    /// The unit of rates.
    PerSecond,
}

impl ColumnUnit {
    /// Returns the unit as the end of a column's name.
    fn suffix(self) -> &'static str {
        match self {
            ColumnUnit::Milliseconds => "ms",
            ColumnUnit::Bytes => "bytes",
            ColumnUnit::PerSecond => "per_s",
        }
    }
}

/// One value of an axis.
#[derive(Clone, Debug, PartialEq)]
pub struct AxisValue {
    text: String,
    column_text: String,
    quantity: Quantity,
}

impl AxisValue {
    /// Returns the value as `--set` accepts it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the value for a table: a number in the column's unit, or the text.
    pub fn in_column(&self) -> &str {
        &self.column_text
    }

    /// Returns the number in the column's unit; `None` for a text.
    pub fn number(&self) -> Option<f64> {
        self.quantity.number()
    }
}

impl Axis {
    /// Returns the varied key, as `--set` accepts it.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns the text that the axis was parsed from, `KEY=…`.
    pub fn source_text(&self) -> &str {
        &self.source_text
    }

    /// Returns at least one value, without duplicates.
    pub fn values(&self) -> &[AxisValue] {
        &self.values
    }

    /// Returns the name of its column in tables: the key, and the unit if the key does not contain it.
    pub fn column(&self) -> &str {
        &self.column
    }

    /// Whether its column has texts, and not numbers or booleans.
    pub fn has_texts(&self) -> bool {
        let is_text =
            |value: &AxisValue| value.number().is_none() && value.text.parse::<bool>().is_err();
        takes_names(&self.key) || self.values.iter().any(is_text)
    }

    /// Returns the unit of its column; `None` for plain numbers and texts.
    pub fn unit(&self) -> Option<ColumnUnit> {
        self.unit
    }

    /// Marks the axis as the values of the range of `--find` that was `given`.
    pub(super) fn searched(self, given: &str) -> Self {
        Axis {
            source_text: given.trim().to_owned(),
            is_searched: true,
            ..self
        }
    }

    /// Returns the indexes of the values that a review of the scenario loads. Of a searched range, those are its ends.
    pub(crate) fn reviewed(&self) -> Vec<usize> {
        if self.is_searched {
            vec![0, self.values.len() - 1]
        } else {
            (0..self.values.len()).collect()
        }
    }
}

/// The reason why a text is not an [`Axis`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct VaryError(String);

impl VaryError {
    /// The accepted syntax, as a phrase.
    pub const ACCEPTED: &'static str = "KEY=V1,V2,…, where a value may be a range FIRST..LAST/COUNT or \
                                        FIRST..LAST/COUNT/log, such as link.follower.latency=1ms..50ms/8";
}

impl FromStr for Axis {
    type Err = VaryError;

    fn from_str(given: &str) -> Result<Self, VaryError> {
        let refuse = |reason| VaryError(format!("\"{}\" {reason}", excerpt(given)));
        let (key, list) = given.split_once('=').ok_or_else(|| refuse("has no `=`"))?;
        let key = key.trim();
        if key.is_empty() {
            return Err(refuse("names no key"));
        }

        let mut values = parse_values(key, list).map_err(VaryError)?;
        let unit = common_unit(key, &values);
        let is_plain_number =
            |value: &AxisValue| matches!(value.quantity, Quantity::Whole(_) | Quantity::Real(_));
        if unit.is_none() && !values.iter().all(is_plain_number) {
            // Values without a common unit are texts in a table.
            for value in &mut values {
                value.column_text.clone_from(&value.text);
                value.quantity = Quantity::Text;
            }
        }

        let column = match unit.map(ColumnUnit::suffix) {
            Some(unit) if !key.ends_with(&format!(".{unit}")) => format!("{key}_{unit}"),
            _ => key.to_owned(),
        };
        Ok(Axis {
            key: key.to_owned(),
            source_text: given.trim().to_owned(),
            values,
            column,
            unit,
            is_searched: false,
        })
    }
}

/// Returns the unit that all values share. Integers are bytes if the key or another value says so.
fn common_unit(key: &str, values: &[AxisValue]) -> Option<ColumnUnit> {
    let all = |fits: fn(&Quantity) -> bool| values.iter().all(|value| fits(&value.quantity));
    let is_whole = all(|quantity| matches!(quantity, Quantity::Whole(_)));
    let is_size = all(|quantity| matches!(quantity, Quantity::Bytes(_) | Quantity::Whole(_)));

    if all(|quantity| matches!(quantity, Quantity::Nanos(_))) {
        Some(ColumnUnit::Milliseconds)
    } else if is_size && (key.ends_with(".bytes") || !is_whole) {
        Some(ColumnUnit::Bytes)
    } else if all(|quantity| matches!(quantity, Quantity::PerSecond(_))) {
        Some(ColumnUnit::PerSecond)
    } else {
        None
    }
}

/// Parses the list after `KEY=`. Refuses a duplicate even in another spelling, such as `1s` and `1000ms`.
fn parse_values(key: &str, list: &str) -> Result<Vec<AxisValue>, String> {
    let mut values = Vec::new();
    let mut seen = HashSet::new();
    for element in split(list).into_iter().map(str::trim) {
        if element.is_empty() {
            return Err(format!("{key} has an empty value"));
        }

        let range_error = |reason| format!("{key}: the range \"{}\" {reason}", excerpt(element));
        for (text, quantity) in expand(key, element).map_err(range_error)? {
            if values.len() == VALUES_MAX {
                return Err(format!("{key} has more than {VALUES_MAX} values"));
            }
            let column_text = quantity.in_column().unwrap_or_else(|| text.clone());
            if !seen.insert(column_text.clone()) {
                return Err(format!("{key} has the value {text} twice"));
            }
            values.push(AxisValue {
                text,
                column_text,
                quantity,
            });
        }
    }
    Ok(values)
}

/// The last parts of the keys whose values are names, even if they look like `007` or `5s`.
const NAME_KEYS: [&str; 9] = [
    "name",
    "topic",
    "producer",
    "mirror",
    "share-group",
    "source",
    "target",
    "rack",
    "file",
];

/// Whether the values of a key are names. A rule's parameter can have any name, and its value is never one.
fn takes_names(key: &str) -> bool {
    let last_part = key.rsplit('.').next().unwrap_or(key);
    NAME_KEYS.contains(&last_part) && !key.starts_with("rule.")
}

/// Returns the value of one list element, or all values if it is a range. Each comes as text for
/// `--set` and in parsed form.
fn expand(key: &str, element: &str) -> Result<Vec<(String, Quantity)>, RangeError> {
    // Two dots within a TOML table, array or string make no range.
    let is_enclosed = element.starts_with(['{', '[', '"', '\'']);
    let (first, rest) = match element.split_once("..") {
        Some(parts) if !is_enclosed => parts,
        _ if takes_names(key) => return Ok(vec![(element.to_owned(), Quantity::Text)]),
        _ => return Ok(vec![(element.to_owned(), Quantity::of(key, element))]),
    };

    // The slash of a rate, `1000/s`, does not end the value.
    let mut last_end = rest.find('/').ok_or(RangeError::NoCount)?;
    if rest[last_end..].starts_with("/s/") {
        last_end += "/s".len();
    }
    let (last, options) = rest.split_at(last_end);

    // The options are `/COUNT` or `/COUNT/log`.
    let after_slash = &options["/".len()..];
    let (count_text, scale_name) = match after_slash.split_once('/') {
        Some((count_text, scale_name)) => (count_text, Some(scale_name.trim())),
        None => (after_slash, None),
    };
    let count = count_text.trim().parse().map_err(|_| RangeError::NoCount)?;
    let scale = match scale_name {
        None => Scale::Linear,
        Some("log") => Scale::Logarithmic,
        Some(_) => return Err(RangeError::UnknownScale),
    };

    let mut values = range::values(
        range_end(key, first.trim())?,
        range_end(key, last.trim())?,
        count,
        scale,
    )?;
    // The ends are the user's own values. A short range can have fewer distinct values than `count`.
    for value in &mut values[1..count - 1] {
        *value = value.rounded_for(key);
    }
    values.dedup();
    Ok(values
        .into_iter()
        .filter_map(|quantity| Some((quantity.as_override()?, quantity)))
        .collect())
}

/// Parses one end of a range. Fails if it is a number with a wrong unit, such as `400KB`.
pub(super) fn range_end(key: &str, text: &str) -> Result<Quantity, RangeError> {
    let quantity = Quantity::of(key, text);
    if quantity != Quantity::Text || !text.starts_with(|c: char| c.is_ascii_digit()) {
        return Ok(quantity);
    }

    // Each unit of bytes or bits has this letter, and no unit of time has.
    let error = if text.contains(['b', 'B']) {
        parse_bandwidth(text).err()
    } else {
        parse_duration(text).err()
    };
    error.map_or(Ok(quantity), |error| {
        Err(RangeError::End(error.to_string()))
    })
}

/// Splits a list at its commas, except those within brackets, braces and quotes.
fn split(list: &str) -> Vec<&str> {
    let mut depth = 0usize;
    let mut quote = None;
    let is_separator = |c| {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (Some(_), _) => {}
            (None, '"' | '\'') => quote = Some(c),
            (None, '{' | '[') => depth += 1,
            (None, '}' | ']') => depth = depth.saturating_sub(1),
            (None, ',') if depth == 0 => return true,
            _ => {}
        }
        false
    };
    list.split(is_separator).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn columns(given: &str) -> (String, Vec<String>) {
        let axis: Axis = given.parse().unwrap();
        (
            axis.column().to_owned(),
            axis.values()
                .iter()
                .map(|value| value.in_column().to_owned())
                .collect(),
        )
    }

    #[test]
    fn names_stay_as_they_are_written() {
        assert_eq!(
            columns("producer.app.topic=007,7,1e3").1,
            ["007", "7", "1e3"]
        );
        assert_eq!(columns("rule.target=1s").0, "rule.target_ms");
    }

    #[test]
    fn columns_have_one_unit() {
        assert_eq!(
            columns("replica.lag.time.max.ms=5s,10000,0.5s"),
            (
                "replica.lag.time.max.ms".into(),
                vec!["5000".into(), "10000".into(), "500".into()]
            )
        );
        assert_eq!(
            columns("link.follower.latency=500us,1ms..3ms/3"),
            (
                "link.follower.latency_ms".into(),
                vec!["0.5".into(), "1".into(), "2".into(), "3".into()]
            )
        );
        assert_eq!(
            columns("replica.fetch.max.bytes=1KiB,4096"),
            (
                "replica.fetch.max.bytes".into(),
                vec!["1024".into(), "4096".into()]
            )
        );
        assert_eq!(
            columns("link.follower.bandwidth=1MiB").0,
            "link.follower.bandwidth_bytes"
        );
        let plain: Axis = "replica.fetch.max.bytes=1,2".parse().unwrap();
        assert_eq!(
            (plain.column(), plain.unit()),
            ("replica.fetch.max.bytes", Some(ColumnUnit::Bytes))
        );
        assert_eq!(columns("min.insync.replicas=1,2").0, "min.insync.replicas");
        assert_eq!(
            columns("producer.p.rate=10/s,100/s..300/s/2"),
            (
                "producer.p.rate_per_s".into(),
                vec!["10".into(), "100".into(), "300".into()]
            )
        );
        assert_eq!(
            columns("producer.p.acks=1,all"),
            ("producer.p.acks".into(), vec!["1".into(), "all".into()])
        );
    }

    #[test]
    fn a_range_has_only_values_that_its_key_accepts() {
        for (given, wanted) in [
            (
                "session.ms=6s..18s/8",
                "6000 7714 9429 11143 12857 14571 16286 18000",
            ),
            ("linger.ms=1..50/5/log", "1 3 7 19 50"),
            ("linger.ms=0..2/8", "0 1 2"),
            ("rule.calm=1s..2s/4", "1000 1333 1667 2000"),
            ("min.insync.replicas=1..3/20", "1 2 3"),
            ("link.follower.latency=1ms..2ms/3", "1 1.5 2"),
        ] {
            assert_eq!(columns(given).1.join(" "), wanted, "{given}");
        }
    }

    #[test]
    fn values_may_hold_commas_in_brackets() {
        let given =
            "link.follower.latency={ kind = \"uniform\", min = \"1ms\", max = \"2ms\" },3ms";
        assert_eq!(
            columns(given).1,
            [
                "{ kind = \"uniform\", min = \"1ms\", max = \"2ms\" }",
                "3ms"
            ]
        );
    }

    #[test]
    fn errors_give_the_reason() {
        for (given, why) in [
            ("latency", "has no `=`"),
            ("=1", "names no key"),
            ("k=", "k has an empty value"),
            ("k=1,,2", "k has an empty value"),
            ("k=1s,1000ms", "k has the value 1000ms twice"),
            ("k=1..3/3,2", "k has the value 2 twice"),
            ("k=1..3", "does not end in /COUNT"),
            ("k=1..3/x", "does not end in /COUNT"),
            ("k=1..3/3/lin", "not /log"),
            ("k=a..b/3", "from a text to a text"),
            ("k=400KB..800KB/3", "\"400KB\", which is ambiguous"),
            ("k=1s..5sec/3", "\"5sec\", which has an unknown unit"),
            ("k=1M..5M/3", "\"1M\", which has an unknown unit"),
            ("k=1..100000/20000", "2 to 10000"),
        ] {
            let error = given.parse::<Axis>().unwrap_err().to_string();
            assert!(error.contains(why), "{given}: {error}");
        }
    }
}
