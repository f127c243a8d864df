//! The values that Kafka (`ConfigDef.parseType` and its validators) and librdkafka (`rd_kafka_conf_set`) accept.

use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use isrlab_scenarios::importer::{Owners, parse_owners};
use itertools::Itertools;

const BOOLEAN: &str = "true|false";

/// The most characters of a decimal number that are read. This bounds the time for a long value.
const DECIMAL_CHARS_MAX: usize = 32;

/// For each name, the words of its headers: some owners and their accepted values, then further owners and theirs.
static ACCEPTED: LazyLock<Owners> =
    LazyLock::new(|| parse_owners(include_str!("accepted_values.txt")));

/// The accepted values of one setting, in the format of `accepted_values.txt`.
#[derive(Clone, Copy)]
pub(crate) struct Accepted(&'static str);

impl Accepted {
    /// Returns the values that `owner` accepts for a setting; `None` if it takes any text, or lacks the setting.
    pub(crate) fn of(owner: &str, name: &str) -> Option<Self> {
        let mut words = ACCEPTED
            .get(name)?
            .iter()
            .skip_while(|&&word| word != owner);
        words
            .find(|word| word.contains(['|', '.']))
            .map(|word| Self(word))
    }

    pub(crate) fn contains(self, value: &str) -> bool {
        self.0
            .split('|')
            .any(|choice| match choice.split_once("..") {
                Some((min, max)) if is_integer(min) => is_between::<i64>(min, value, max),
                // Java allows the suffix of a literal, as in `0.5d`.
                Some((min, max)) => {
                    is_between::<f64>(min, value.trim_end_matches(['d', 'D', 'f', 'F']), max)
                }
                None if self.0 == BOOLEAN => choice.eq_ignore_ascii_case(value),
                None => match choice.strip_suffix('*') {
                    Some(start) => value.starts_with(start),
                    None => choice == value,
                },
            })
    }

    /// Returns a value in its usual spelling, as librdkafka understands it.
    ///
    /// librdkafka ignores the case of a word and any text after a number, so `5s` means 5.
    pub(crate) fn as_in_librdkafka(self, value: &str) -> String {
        let value = value.to_ascii_lowercase();
        let range = self.0.split('|').find_map(|choice| choice.split_once(".."));
        let understood = match (range, value.as_str()) {
            (Some((min, _)), _) if is_integer(min) => {
                strtol(&value).map(|number| number.to_string())
            }
            (Some(_), _) => strtod(&value).map(|number| number.to_string()),
            (None, "1" | "t") if self.0 == BOOLEAN => Some(true.to_string()),
            (None, "0" | "f") if self.0 == BOOLEAN => Some(false.to_string()),
            _ => None,
        };
        understood.unwrap_or(value)
    }
}

impl fmt::Display for Accepted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |choice: &str| match choice.split_once("..") {
            Some((min, max)) if is_integer(min) => {
                format!("an integer from {min} to {max} without a unit")
            }
            Some((min, max)) => format!("a number from {min} to {max}"),
            None => choice.to_owned(),
        };
        f.write_str(&self.0.split('|').map(describe).join(" or "))
    }
}

fn is_integer(text: &str) -> bool {
    text.parse::<i64>().is_ok()
}

fn is_between<T: FromStr + PartialOrd>(min: &str, value: &str, max: &str) -> bool {
    let [min, value, max] = [min, value, max].map(|text| text.parse::<T>().ok());
    value.is_some() && min <= value && value <= max
}

/// Reads the integer at the start of a text like C's `strtol`, in which `0x` means hexadecimal and `0` means octal.
fn strtol(text: &str) -> Option<i64> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (radix, digits) = match unsigned.strip_prefix("0x") {
        Some(digits) => (16, digits),
        None if unsigned.starts_with('0') => (8, unsigned),
        None => (10, unsigned),
    };
    let digits = digits.split(|c: char| !c.is_digit(radix)).next()?;
    let number = i64::from_str_radix(digits, radix).ok()?;
    Some(if text.starts_with('-') {
        -number
    } else {
        number
    })
}

/// Reads the decimal number at the start of a text like C's `strtod`.
fn strtod(text: &str) -> Option<f64> {
    let mut starts = (1..=DECIMAL_CHARS_MAX)
        .rev()
        .filter_map(|end| text.get(..end));
    starts.find_map(|start| start.parse().ok())
}
