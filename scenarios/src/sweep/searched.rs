//! The range of `--find`, `KEY=LOW..HIGH`, and the values in it that a search can try.
//!
//! Those values are all numbers with three significant digits that the key accepts. A narrow range has more digits.
//! So a search tries values that are short to write, and all its runs are cells of one [`Axis`].

use super::axis::{Axis, AxisValue, range_end};
use super::quantity::Quantity;
use super::range::VALUES_MAX;
use crate::text::suggest::excerpt;

/// Durations are counted in nanoseconds, and rates and other fractions in parts of the same size.
const FINE_PARTS: i128 = 1_000_000_000;
const NANOS_PER_MILLI: i128 = 1_000_000;
/// A range has at least this many steps, if its key has that many values.
const STEPS_MIN: i128 = 200;
/// A range that includes 0 is logarithmic down to this part of its larger end, and linear below.
const LOGARITHMIC_SPAN: i128 = 10_000;
/// A larger number would lose digits as a fraction.
const NUMBER_MAX: f64 = 1e15;

/// The values of a key that a search for a threshold can try.
#[derive(Clone, Debug)]
pub struct SearchedRange {
    /// At least two values, in ascending order.
    pub axis: Axis,
    /// The size below which [positions](Self::position) are linear; 0 if all values are positive.
    linear_below: f64,
}

impl SearchedRange {
    /// The accepted syntax, as a phrase.
    pub const ACCEPTED: &'static str = "KEY=LOW..HIGH with two durations, rates, sizes or numbers, such as \
                                        link.follower.latency=1ms..50ms";

    /// Parses `KEY=LOW..HIGH`. `accepts` says whether the scenario loads with the only value of an axis.
    /// A range from 0 begins at the lowest value that the key accepts.
    ///
    /// # Errors
    /// A phrase that says why the text is no range.
    pub fn parse(given: &str, accepts: impl Fn(&Axis) -> bool) -> Result<Self, String> {
        let (key, range) = given.split_once('=').ok_or("has no `=`")?;
        let key = key.trim();
        if key.is_empty() {
            return Err("names no key".to_owned());
        }
        let (low, high) = range.split_once("..").ok_or("has no `..`")?;
        let [low, high] = [low, high].map(|text| end(key, text.trim()));
        let (mut unit, low, high) = common_unit(low?, high?)?;
        if low >= high {
            return Err("does not rise: its first value must be below its last".to_owned());
        }

        // The spelling does not show whether a key has fractions, but the loader knows.
        let is_accepted = |unit: Unit, number| {
            let axis = format!("{key}={}", unit.text(number)).parse();
            axis.is_ok_and(|axis| accepts(&axis))
        };
        let whole = unit.whole();
        let has_whole_ends = low % whole == 0 && high % whole == 0;
        if has_whole_ends && !is_accepted(unit, high - whole / 2) {
            unit.grain = whole;
        }

        let smallest = power_of_ten(high.max(-low) / LOGARITHMIC_SPAN).max(unit.grain);
        let mut linear_below = if low > 0 { 0 } else { smallest };
        let mut numbers: Vec<_> = numbers(low, high, unit.grain, linear_below).collect();
        if numbers.len() > VALUES_MAX {
            return Err("spans more than ten powers of ten; narrow it".to_owned());
        }

        // A user who writes 0 means the lowest value. If the key accepts none, the loader's error is the better message.
        if low == 0 && !is_accepted(unit, 0) {
            let refused =
                numbers.partition_point(|&number| number < smallest || !is_accepted(unit, number));
            if refused + 1 < numbers.len() {
                numbers.drain(..refused);
                linear_below = 0;
            }
        }

        let texts: Vec<_> = numbers
            .into_iter()
            .map(|number| unit.text(number))
            .collect();
        let axis: Result<Axis, _> = format!("{key}={}", texts.join(",")).parse();
        Ok(SearchedRange {
            axis: axis.map_err(|error| error.to_string())?.searched(given),
            linear_below: unit.quantity(linear_below).number().unwrap_or(0.0),
        })
    }

    /// Returns the place of a number on the axis of the search. Away from 0, equal ratios are equally far apart.
    pub fn position(&self, number: f64) -> f64 {
        if self.linear_below > 0.0 {
            libm::asinh(number / self.linear_below)
        } else {
            libm::log(number)
        }
    }

    /// Returns each value as a number in the unit of the axis's column.
    pub fn numbers(&self) -> impl Iterator<Item = f64> {
        self.axis.values().iter().filter_map(AxisValue::number)
    }
}

/// How the integers of this module stand for the values of a key.
#[derive(Clone, Copy)]
struct Unit {
    /// A value of the same type.
    like: Quantity,
    /// The smallest difference between two values.
    grain: i128,
}

impl Unit {
    /// Returns the grain of a key without fractions. For a duration, that is a key in whole milliseconds.
    fn whole(self) -> i128 {
        match self.like {
            Quantity::Nanos(_) => NANOS_PER_MILLI,
            Quantity::Bytes(_) => 1,
            _ => FINE_PARTS,
        }
    }

    fn quantity(self, number: i128) -> Quantity {
        let fraction = number as f64 / FINE_PARTS as f64;
        match self.like {
            Quantity::Nanos(_) => Quantity::Nanos(number),
            Quantity::Bytes(_) => Quantity::Bytes(number as i64),
            Quantity::PerSecond(_) => Quantity::PerSecond(fraction),
            _ if number % FINE_PARTS == 0 => Quantity::Whole((number / FINE_PARTS) as i64),
            _ => Quantity::Real(fraction),
        }
    }

    fn text(self, number: i128) -> String {
        let text = self.quantity(number).as_override();
        text.expect("the quantity is a number")
    }

    fn number(self, quantity: Quantity) -> i128 {
        match quantity {
            Quantity::Nanos(nanos) => nanos,
            Quantity::Bytes(bytes) => bytes.into(),
            Quantity::Whole(whole) => i128::from(whole) * self.whole(),
            _ => (quantity.number().unwrap_or(0.0) * FINE_PARTS as f64).round() as i128,
        }
    }
}

/// Parses one end of the range.
fn end(key: &str, text: &str) -> Result<Quantity, String> {
    // No key accepts this rate, but a range can begin there.
    let quantity = range_end(key, if text == "0/s" { "0" } else { text });
    let number = quantity.as_ref().ok().and_then(|end| end.number());
    let has_count = text
        .rsplit_once('/')
        .is_some_and(|(_, count)| count == "log" || count.parse::<u64>().is_ok());
    match number {
        _ if has_count => Err("has a number of values, but the search chooses them".to_owned()),
        Some(number) if number.abs() > NUMBER_MAX => {
            Err(format!("has the end {}, which is too large", excerpt(text)))
        }
        Some(_) => quantity.map_err(|error| error.to_string()),
        None => {
            quantity.map_err(|error| error.to_string())?;
            Err(format!(
                "has the end \"{}\", which is no number",
                excerpt(text)
            ))
        }
    }
}

/// Returns the unit of both ends, and their numbers in it. 0 needs no unit, and neither does a number of bytes.
fn common_unit(low: Quantity, high: Quantity) -> Result<(Unit, i128, i128), String> {
    use Quantity::{Bytes, Nanos, Real, Whole};
    let like = match (low, high) {
        // Kafka's −1 means a default or no limit, so it does not lie below the other values.
        (Whole(-1), Bytes(_) | Nanos(_)) if high.number() > Some(0.0) => {
            return Err("begins at -1, which is a special value; begin at 0".to_owned());
        }
        _ if low.number() == Some(0.0) => high,
        _ if high.number() == Some(0.0) || low.kind() == high.kind() => low,
        (Whole(_) | Real(_), Whole(_) | Real(_)) => low,
        (Whole(_), size @ Bytes(_)) | (size @ Bytes(_), Whole(_)) => size,
        _ => return Err(format!("goes from {} to {}", low.kind(), high.kind())),
    };
    let unit = Unit { like, grain: 1 };
    Ok((unit, unit.number(low), unit.number(high)))
}

/// Returns the greatest power of ten that is at most `number`, and at least 1.
fn power_of_ten(number: i128) -> i128 {
    10_i128.pow(number.max(1).ilog10())
}

/// Returns both ends, and the round numbers between them. It stops after one more than [`VALUES_MAX`].
fn numbers(low: i128, high: i128, grain: i128, linear_below: i128) -> impl Iterator<Item = i128> {
    let step_max = power_of_ten((high - low) / STEPS_MIN);
    let next = move |&number: &i128| {
        // Above −1,000, the next number with three digits is −999.
        let size = if number < 0 { -number - 1 } else { number };
        let third_digit = power_of_ten(size.max(linear_below) / 100);
        let step = third_digit.min(step_max).max(grain);
        (number < high).then(|| ((number.div_euclid(step) + 1) * step).min(high))
    };
    std::iter::successors(Some(low), next).take(VALUES_MAX + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Like the loader, this accepts only whole and positive values for the keys `n` and `k.ms`.
    fn parse(given: &str) -> Result<SearchedRange, String> {
        SearchedRange::parse(given, |axis| {
            let Some(number) = axis.values()[0].number() else {
                return false;
            };
            !["n", "k.ms"].contains(&axis.key()) || (number > 0.0 && number.fract() == 0.0)
        })
    }

    #[test]
    fn values_have_three_digits_and_suit_the_key() {
        for (given, wanted) in [
            ("k=5/s..5000/s", "5/s 5.01/s 4990/s 5000/s"),
            ("k=0/s..50/s", "0.001/s 0.00101/s 49.9/s 50/s"),
            ("k=1ms..1s", "1ms 1.01ms 999ms 1s"),
            ("k.ms=1..30s", "1ms 2ms 29.9s 30s"),
            ("k.ms=0..30s", "1ms 2ms 29.9s 30s"),
            ("k=0..1s", "0s 1us 999ms 1s"),
            ("k=-1s..1s", "-1s -999ms 999ms 1s"),
            ("k=1..1MiB", "1B 2B 1048000B 1048576B"),
            ("n=1..4", "1 2 3 4"),
            ("k=1..4", "1 1.01 3.99 4"),
            ("k = 1004 .. 1009", "1004 1004.01 1008.99 1009"),
        ] {
            let range = parse(given).unwrap();
            let [first, second, .., before_last, last] = range.axis.values() else {
                panic!("{given}");
            };
            let ends = [first, second, before_last, last].map(AxisValue::text);
            assert_eq!(ends.join(" "), wanted);

            let positions = range.numbers().map(|number| range.position(number));
            assert!(
                positions.is_sorted_by(|left, right| left < right),
                "{given}"
            );
        }
    }

    #[test]
    fn errors_give_the_reason() {
        for (given, why) in [
            ("k", "has no `=`"),
            ("=1..2", "names no key"),
            ("k=1,2", "has no `..`"),
            ("k=5s..1s", "does not rise"),
            ("k=1s..5", "from a duration to a whole number"),
            ("k.ms=-1..5000", "special value"),
            ("k=-1..1MiB", "special value"),
            ("k=1..all", "\"all\", which is no number"),
            ("k=1s..", "\"\", which is no number"),
            ("k=1s..5sec", "unknown unit"),
            ("k=1/s..9/s/8", "the search chooses them"),
            ("k=1..1e300", "too large"),
            ("k=0.000001..1e9", "narrow it"),
        ] {
            let error = parse(given).unwrap_err();
            assert!(error.contains(why), "{given}: {error}");
        }
    }
}
