//! Reads the one value that a condition compares with its limits.
//!
//! `recovery_ms <= 10s` has such a value, and so has `isr_shrinks >= 1 && isr_shrinks <= 3`. A condition on two metrics
//! has none, and neither has one with `||` or `!`.

use isrlab_protocol::expression::{Expression, Operator, Quantity, Unit};
use isrlab_sim::engine::SimDuration;
use isrlab_sim::interval::{INFINITY, Interval};
use itertools::Itertools;
use serde::{Deserialize, Serialize};

/// Expressions hold a rate in millionths of one per second.
const RATE_SCALE: f64 = 1e6;

/// The value that an expectation measured, in the unit in which the user wrote its limit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Measurement {
    /// What was measured, as the user wrote it, such as `recovery_ms`. A failed `&&` has its first operand that failed.
    pub quantity: String,
    /// The finite value, with all its digits.
    pub value: f64,
    /// Whether the true value can be higher, as for a time that had not ended.
    pub is_lower_bound: bool,
    /// The limits in ascending order: one, or the two ends of a range.
    pub limits: Vec<f64>,
    /// The side on which the limits are.
    pub side: Side,
    /// The suffix of a duration such as `ms`, or `/s` for a rate. It is empty for a count.
    pub unit: String,
}

impl Measurement {
    /// Returns the distance of the value from the nearest limit, in the unit of [`base_value`](Self::base_value).
    pub fn distance(&self) -> f64 {
        let distances = self.limits.iter().map(|limit| (self.value - limit).abs());
        distances.fold(f64::INFINITY, f64::min) * self.unit_size()
    }

    /// Returns the value, with a time in nanoseconds.
    ///
    /// Use it to compare runs. With `x <= 9s && x >= 500ms`, their [`unit`](Self::unit) depends on the limit that fails.
    pub fn base_value(&self) -> f64 {
        self.value * self.unit_size()
    }

    /// Converts a [`base_value`](Self::base_value) to the unit of this measurement.
    pub fn in_own_unit(&self, base_value: f64) -> f64 {
        base_value / self.unit_size()
    }

    /// Returns the nanoseconds in a unit of time, and 1 for any other unit.
    fn unit_size(&self) -> f64 {
        let length = unit_length(&self.unit).filter(|_| !self.unit.is_empty());
        length.map_or(1.0, |length| length.as_nanos() as f64)
    }
}

// The numbers come from integers, so none is NaN.
impl Eq for Measurement {}

/// The values that a limit refuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Side {
    /// Higher values, as with `<=`.
    Upper,
    /// Lower values, as with `>=`.
    Lower,
    /// Higher and lower values, as with `==` or a range.
    Both,
}

/// One comparison with a constant.
struct Limit<'a, Q> {
    measured: &'a Expression<Q>,
    constant: i64,
    is_constant_first: bool,
    side: Side,
}

/// Returns the comparisons of a condition; `None` unless it is a `&&` of comparisons with constants.
fn limits<Q>(condition: &Expression<Q>) -> Option<Vec<Limit<'_, Q>>> {
    use Operator::*;
    let Expression::Binary(operator, operands) = condition else {
        return None;
    };
    let [left, right] = &**operands;

    // The side of the limit if it is the right operand, and if it is the left one.
    let (on_right, on_left) = match operator {
        And => return Some(limits(left)?.into_iter().chain(limits(right)?).collect()),
        Less | AtMost => (Side::Upper, Side::Lower),
        Greater | AtLeast => (Side::Lower, Side::Upper),
        Equal => (Side::Both, Side::Both),
        _ => return None,
    };
    let (measured, constant, side) = match (left, right) {
        (_, &Expression::Constant(constant, _)) => (left, constant, on_right),
        (&Expression::Constant(constant, _), _) => (right, constant, on_left),
        _ => return None,
    };
    Some(vec![Limit {
        measured,
        constant,
        is_constant_first: !std::ptr::eq(measured, left),
        side,
    }])
}

/// Returns the value of a condition that is written as `text`; `None` unless it has one that is known and finite.
/// `read` returns the possible values of a quantity.
pub(super) fn measurement<Q: Quantity + PartialEq>(
    text: &str,
    condition: &Expression<Q>,
    read: &impl Fn(Q) -> Interval,
) -> Option<Measurement> {
    let limits = limits(condition)?;
    let measured = limits.iter().map(|limit| limit.measured);
    let measured = measured.dedup().exactly_one().ok()?;

    let Interval(value, highest) = Interval::of(measured, read);
    if value == INFINITY || value == Interval::UNKNOWN.0 {
        return None;
    }

    let (unit, unit_size) = match measured.quantities().next()?.unit() {
        Unit::Condition => return None,
        Unit::Time => {
            let (suffix, length) = written_unit(text)?;
            (suffix, length.as_nanos() as f64 / Q::TICK_NS as f64)
        }
        Unit::Rate => ("/s", RATE_SCALE),
        _ => ("", 1.0),
    };

    // Of several limits on one side, only the tightest matters.
    let constants = |other_side: Side| {
        let same_side = limits.iter().filter(move |limit| limit.side != other_side);
        same_side.map(|limit| limit.constant)
    };
    let lowest = constants(Side::Upper).max();
    let ends = lowest
        .into_iter()
        .chain(constants(Side::Lower).min())
        .dedup();

    let mut sides = limits.iter().map(|limit| limit.side);
    Some(Measurement {
        quantity: written_quantity(text, &limits[0])?.to_owned(),
        value: value as f64 / unit_size,
        is_lower_bound: highest > value,
        limits: ends.map(|limit| limit as f64 / unit_size).collect(),
        side: sides.all_equal_value().unwrap_or(Side::Both),
        unit: unit.to_owned(),
    })
}

/// Returns the text of the measured side of a condition's `first` comparison.
fn written_quantity<'a, Q>(text: &'a str, first: &Limit<'_, Q>) -> Option<&'a str> {
    let comparison = text.split("&&").next()?;
    let (left, right) = comparison.split_once(['<', '>', '='])?;
    let side = if first.is_constant_first { right } else { left };
    let mut side = side.trim_start_matches('=').trim();

    // Parentheses around the whole comparison leave one of them on each side.
    let count = |text: &str, symbol| text.matches(symbol).count();
    while count(side, '(') > count(side, ')') {
        side = side.strip_prefix('(')?;
    }
    while count(side, ')') > count(side, '(') {
        side = side.strip_suffix(')')?;
    }
    Some(side.trim())
}

/// Returns the suffix of the last duration in a condition, and the length of that unit.
/// A limit of 0 needs no suffix, and then gets seconds.
fn written_unit(text: &str) -> Option<(&str, SimDuration)> {
    let is_digit = |c: char| c.is_ascii_digit();
    let numbers =
        crate::document::expression::words(text).filter(|word| word.starts_with(is_digit));
    let suffixes = numbers.map(|number| number.trim_start_matches(|c| is_digit(c) || c == '_'));
    let suffix = suffixes.filter(|suffix| !suffix.is_empty()).last();

    let suffix = suffix.unwrap_or("s");
    Some((suffix, unit_length(suffix)?))
}

/// Returns the length of a unit such as `ms`; `None` if it is no unit of time.
fn unit_length(suffix: &str) -> Option<SimDuration> {
    format!("1{suffix}").parse().ok()
}
