//! Formats numbers and lists for people.
//!
//! Each function chooses a unit and a precision that keep the text short. No result depends on the locale.

use std::fmt::Display;

use isrlab_sim::engine::SimDuration;
use itertools::Itertools;
use num_traits::AsPrimitive;

/// One of the formatting functions of this module.
pub(crate) type FormatFn = fn(f64) -> String;

const SECOND_MS: f64 = 1_000.0;
const MINUTE_MS: f64 = 60_000.0;
const HOUR_MS: f64 = 3_600_000.0;
const DAY_MS: f64 = 86_400_000.0;

/// Converts nanoseconds to milliseconds.
pub fn ms(ns: u64) -> f64 {
    ns as f64 / 1e6
}

/// Formats a duration given in milliseconds: `0`, `0.12 ms`, `150 ms`, `40.03 s`, `1 h 2 min`,
/// `7 days`, `50.7 million years`.
pub fn duration(ms: f64) -> String {
    let years = ms / (365.25 * DAY_MS);
    // The unit follows the rounded value, so that 999.9 ms becomes `1 s`, not `1000 ms`.
    let rounded = ms.round();

    if ms == 0.0 {
        "0".to_owned()
    } else if ms < 100.0 {
        format!("{} ms", trimmed(ms, 2))
    } else if rounded < SECOND_MS {
        format!("{rounded} ms")
    } else if rounded < 10.0 * MINUTE_MS {
        let decimals = if rounded < 100.0 * SECOND_MS { 3 } else { 1 };
        format!("{} s", trimmed(ms / SECOND_MS, decimals))
    } else if years >= 1e6 {
        format!("{} million years", trimmed(years / 1e6, 1))
    } else if years >= 100.0 {
        format!("{} years", count(years.round()))
    } else if years >= 2.0 {
        format!("{} years", trimmed(years, 1))
    } else if ms >= 2.0 * DAY_MS {
        format!("{} days", trimmed(ms / DAY_MS, 1))
    } else {
        let minutes = (ms / MINUTE_MS).round() as u64;
        match (minutes / 60, minutes % 60) {
            (0, minutes) => format!("{minutes} min"),
            (hours, 0) => format!("{hours} h"),
            (hours, minutes) => format!("{hours} h {minutes} min"),
        }
    }
}

/// Formats a measured time like [`duration`], but seconds always have two decimals, so that values line up: `24.60 s`.
pub(crate) fn measured(ms: f64) -> String {
    if (SECOND_MS..10.0 * MINUTE_MS).contains(&ms.round()) {
        format!("{:.2} s", ms / SECOND_MS)
    } else {
        duration(ms)
    }
}

/// Formats a length of virtual time like [`duration`].
pub fn length(time: SimDuration) -> String {
    duration(ms(time.as_nanos()))
}

/// Formats a point in time given in milliseconds: `20.000 s`.
pub(crate) fn time(ms: f64) -> String {
    format!("{:.3} s", ms / SECOND_MS)
}

/// Formats a point in time for a sentence: `20.00 s`, but `3 h 17 min` from one hour on.
pub(crate) fn moment(ms: f64) -> String {
    if ms < HOUR_MS {
        format!("{:.2} s", ms / SECOND_MS)
    } else {
        duration(ms)
    }
}

/// Formats a count or a mean of counts: `6`, `6.25`, `12,000`.
pub fn count(value: impl AsPrimitive<f64>) -> String {
    with_separators(trimmed(value.as_(), 2))
}

/// Puts commas between the thousands of a formatted number.
pub(crate) fn with_separators(mut text: String) -> String {
    let first_digit = if text.starts_with('-') { 1 } else { 0 };
    let mut end = text.find('.').unwrap_or(text.len());
    while end > first_digit + 3 {
        end -= 3;
        text.insert(end, ',');
    }
    text
}

/// Formats a size in decimal units: `512 B`, `1.25 GB`, `180 MB`.
pub(crate) fn bytes(bytes: f64) -> String {
    let units = [(1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "kB")];
    let fitting = units.into_iter().find(|(size, _)| bytes >= *size);
    let (size, unit) = fitting.unwrap_or((1.0, "B"));
    let value = bytes / size;
    let decimals = match value {
        ..10.0 => 2,
        10.0..100.0 => 1,
        _ => 0,
    };
    format!("{} {unit}", trimmed(value, decimals))
}

/// Formats a fraction between 0 and 1 as a percentage: `30 %`, `0.3 %`.
pub(crate) fn share(share: f64) -> String {
    let percent = share * 100.0;
    let decimals = match percent {
        0.0 | 10.0.. => 0,
        1.0.. => 1,
        0.1.. => 2,
        _ => 3,
    };
    if percent > 0.0 && percent < 0.001 {
        "< 0.001 %".to_owned()
    } else {
        format!("{} %", trimmed(percent, decimals))
    }
}

/// Formats a number with at most `decimals` decimals and no trailing zeros.
pub(crate) fn trimmed(value: f64, decimals: usize) -> String {
    let text = format!("{value:.decimals$}");
    let text = if text.contains('.') {
        text.trim_end_matches('0').trim_end_matches('.')
    } else {
        &text
    };
    if text == "-0" {
        "0".to_owned()
    } else {
        text.to_owned()
    }
}

/// Joins names: `a`, `a and b`, `a, b and c`.
pub fn listed(names: impl IntoIterator<Item: Display>) -> String {
    match names.into_iter().collect_vec().as_slice() {
        [rest @ .., last] if !rest.is_empty() => format!("{} and {last}", rest.iter().join(", ")),
        names => names.iter().join(""),
    }
}

/// Returns ` (PREFIXa, b)`, or an empty string without any part.
pub(crate) fn in_brackets(prefix: &str, mut parts: impl Iterator<Item = impl Display>) -> String {
    match parts.join(", ") {
        text if text.is_empty() => text,
        text => format!(" ({prefix}{text})"),
    }
}

/// Joins two texts. Omits the separator if one of them is empty.
pub(crate) fn joined(first: &str, separator: &str, second: &str) -> String {
    let parts = [first, second].into_iter();
    parts.filter(|part| !part.is_empty()).join(separator)
}

/// Converts the first letter to upper case.
pub fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters
        .next()
        .into_iter()
        .flat_map(char::to_uppercase)
        .chain(letters)
        .collect()
}

/// Formats a count with the matching form of a phrase: `1 property is`, `2 properties are`.
pub fn plural(value: impl AsPrimitive<f64>, one: &str, many: &str) -> String {
    format!(
        "{} {}",
        count(value),
        if value.as_() == 1.0 { one } else { many }
    )
}

/// Formats a count with a noun whose plural ends in `s`: `1 replica`, `2 replicas`.
pub fn counted(value: impl AsPrimitive<f64>, noun: &str) -> String {
    plural(value, noun, &format!("{noun}s"))
}

/// Formats consecutive seeds: `seed 1`, `seeds 1 to 20`.
pub(crate) fn seeds(first: u64, count: u64) -> String {
    if count < 2 {
        format!("seed {first}")
    } else {
        format!("seeds {first} to {}", first + (count - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_rounded_to_a_fitting_unit() {
        let cases = [
            (0.0, "0"),
            (0.1234, "0.12 ms"),
            (30.03, "30.03 ms"),
            (150.4, "150 ms"),
            (999.9, "1 s"),
            (40_030.0, "40.03 s"),
            (123_456.0, "123.5 s"),
            (3_600_000.0, "1 h"),
            (3_725_000.0, "1 h 2 min"),
            (720_000.0, "12 min"),
            (86_400_000.0, "24 h"),
            (604_800_000.0, "7 days"),
            (1.5984e12, "50.7 years"),
            (1.5984e15, "50,650 years"),
            (1.6e18, "50.7 million years"),
        ];
        for (ms, expected) in cases {
            assert_eq!(duration(ms), expected);
        }
    }

    #[test]
    fn sizes_have_three_digits() {
        let sizes = [0.0, 512.0, 1.254e9, 41.26e6, 180.4e6, 2e12].map(bytes);
        assert_eq!(
            sizes,
            ["0 B", "512 B", "1.25 GB", "41.3 MB", "180 MB", "2 TB"]
        );
    }

    #[test]
    fn counts_are_grouped() {
        for (value, expected) in [
            (0.0, "0"),
            (6.25, "6.25"),
            (999.0, "999"),
            (12_000.0, "12,000"),
            (-1_234_567.5, "-1,234,567.5"),
        ] {
            assert_eq!(count(value), expected);
        }
        assert_eq!(
            [counted(1, "replica"), counted(2, "replica")],
            ["1 replica", "2 replicas"]
        );
    }

    #[test]
    fn small_shares_get_more_decimals() {
        for (value, expected) in [
            (0.0, "0 %"),
            (0.3, "30 %"),
            (0.0257, "2.6 %"),
            (0.0025, "0.25 %"),
            (1.0, "100 %"),
            (1e-9, "< 0.001 %"),
        ] {
            assert_eq!(share(value), expected);
        }
    }
}
