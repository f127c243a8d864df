//! Virtual time: integer nanoseconds since the start of the run.
//!
//! [`SimTime`] is a point in time, and [`SimDuration`] is a length of time. This file also prints both, and parses
//! durations such as `1.5s`. Kafka's rules read a clock in milliseconds instead, which is a [`TimeMs`](crate::TimeMs).

use std::fmt;
use std::iter::Sum;
use std::ops::{Add, AddAssign, Div, Mul, Sub, SubAssign};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const NANOS_PER_MICRO: u64 = 1_000;
const NANOS_PER_MILLI: u64 = 1_000_000;
const NANOS_PER_SEC: u64 = 1_000_000_000;

/// A point of virtual time, in nanoseconds since the start of the run.
///
/// Arithmetic saturates: a time past the end is [`SimTime::MAX`], some 584 years
/// after the start.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct SimTime(u64);

/// A length of virtual time, in nanoseconds; never negative.
///
/// Arithmetic saturates at zero and at [`SimDuration::MAX`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SimDuration(u64);

/// Adds the units, and the arithmetic with a duration.
macro_rules! units {
    ($name:ident) => {
        impl $name {
            /// The start of the run, or no time.
            pub const ZERO: Self = Self(0);
            /// About 584 years. It stands for "never" or "no limit".
            pub const MAX: Self = Self(u64::MAX);

            /// Converts from nanoseconds, exactly.
            #[inline]
            pub const fn from_nanos(nanos: u64) -> Self {
                Self(nanos)
            }

            /// Converts from microseconds. Saturates at [`Self::MAX`].
            #[inline]
            pub const fn from_micros(micros: u64) -> Self {
                Self(micros.saturating_mul(NANOS_PER_MICRO))
            }

            /// Converts from milliseconds. Saturates at [`Self::MAX`].
            #[inline]
            pub const fn from_millis(millis: u64) -> Self {
                Self(millis.saturating_mul(NANOS_PER_MILLI))
            }

            /// Converts from seconds. Saturates at [`Self::MAX`].
            #[inline]
            pub const fn from_secs(secs: u64) -> Self {
                Self(secs.saturating_mul(NANOS_PER_SEC))
            }

            /// Returns the exact value in nanoseconds.
            #[inline]
            pub const fn as_nanos(self) -> u64 {
                self.0
            }

            /// Returns the whole milliseconds, rounded down.
            #[inline]
            pub const fn as_millis(self) -> u64 {
                self.0 / NANOS_PER_MILLI
            }

            /// Returns the whole seconds, rounded down.
            #[inline]
            pub const fn as_secs(self) -> u64 {
                self.0 / NANOS_PER_SEC
            }
        }

        impl Add<SimDuration> for $name {
            type Output = Self;

            #[inline]
            fn add(self, rhs: SimDuration) -> Self {
                Self(self.0.saturating_add(rhs.0))
            }
        }

        impl Sub<SimDuration> for $name {
            type Output = Self;

            #[inline]
            fn sub(self, rhs: SimDuration) -> Self {
                Self(self.0.saturating_sub(rhs.0))
            }
        }

        impl AddAssign<SimDuration> for $name {
            #[inline]
            fn add_assign(&mut self, rhs: SimDuration) {
                *self = *self + rhs;
            }
        }
    };
}

units!(SimTime);
units!(SimDuration);

/// Short for [`SimDuration::from_millis`] in tables of defaults.
pub(crate) const fn millis(millis: u64) -> SimDuration {
    SimDuration::from_millis(millis)
}

impl SimDuration {
    /// Whether it equals [`Self::ZERO`].
    #[inline]
    pub const fn is_zero(self) -> bool {
        self.0 == 0
    }
}

impl Sub for SimTime {
    type Output = SimDuration;

    /// Returns 0 if `rhs` is later.
    #[inline]
    fn sub(self, rhs: SimTime) -> SimDuration {
        SimDuration(self.0.saturating_sub(rhs.0))
    }
}

impl SubAssign for SimDuration {
    #[inline]
    fn sub_assign(&mut self, rhs: SimDuration) {
        *self = *self - rhs;
    }
}

impl Mul<u64> for SimDuration {
    type Output = SimDuration;

    #[inline]
    fn mul(self, rhs: u64) -> SimDuration {
        SimDuration(self.0.saturating_mul(rhs))
    }
}

impl Div<u64> for SimDuration {
    type Output = SimDuration;

    /// Rounds down. Panics if `rhs` is 0.
    #[inline]
    fn div(self, rhs: u64) -> SimDuration {
        SimDuration(self.0 / rhs)
    }
}

impl Sum for SimDuration {
    fn sum<I: Iterator<Item = SimDuration>>(durations: I) -> SimDuration {
        durations.fold(SimDuration::ZERO, Add::add)
    }
}

/// `20.030 s`: seconds with milliseconds, and with micro- or nanoseconds where
/// the time has them. No digit is lost.
impl fmt::Display for SimTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let secs = self.as_secs();
        let nanos = self.0 % NANOS_PER_SEC;
        let text = if nanos.is_multiple_of(NANOS_PER_MILLI) {
            format!("{secs}.{:03} s", nanos / NANOS_PER_MILLI)
        } else if nanos.is_multiple_of(NANOS_PER_MICRO) {
            format!("{secs}.{:06} s", nanos / NANOS_PER_MICRO)
        } else {
            format!("{secs}.{nanos:09} s")
        };
        f.pad(&text)
    }
}

/// `500us`, `25ms`, `1.5s`, `10s`. [`SimDuration::from_str`] parses it back exactly. Minutes and
/// hours are written in seconds.
impl fmt::Display for SimDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, nanos_per_unit) = match self.0 {
            0 | NANOS_PER_SEC.. => ("s", NANOS_PER_SEC),
            NANOS_PER_MILLI.. => ("ms", NANOS_PER_MILLI),
            NANOS_PER_MICRO.. => ("us", NANOS_PER_MICRO),
            _ => ("ns", 1),
        };

        // Write all decimals down to the nanosecond, and then drop the trailing zeros.
        let digits = u64::ilog10(nanos_per_unit) as usize;
        let whole = self.0 / nanos_per_unit;
        let rest = self.0 % nanos_per_unit;
        let number = format!("{whole}.{rest:0digits$}");
        let number = number.trim_end_matches('0').trim_end_matches('.');
        f.pad(&format!("{number}{unit}"))
    }
}

/// The error from parsing a [`SimDuration`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "duration {text:?} {problem}; expected a number and one of the units ns, us, ms, s, m, h, d, \
     such as \"500us\", \"25ms\" or \"1.5s\""
)]
pub struct ParseDurationError {
    text: String,
    pub(crate) problem: DurationProblem,
}

/// Why a text is not a duration. The message continues a sentence about that text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DurationProblem {
    #[error("does not start with a plain decimal number")]
    NotANumber,
    #[error("has an unknown unit")]
    UnknownUnit,
    #[error("has no unit")]
    NoUnit,
    #[error("is shorter than a nanosecond, but not 0")]
    TooFine,
    #[error("is longer than the longest duration, 18446744073.709551615s")]
    TooLong,
}

impl FromStr for SimDuration {
    type Err = ParseDurationError;

    /// Parses a decimal number and a unit: `10ns`, `500us`, `25ms`, `1.5 s`, `2m`, `1h`, `7d`.
    /// Rounds to the nearest nanosecond, so that a script can pass a computed number.
    ///
    /// # Errors
    /// If the number or the unit is invalid, if a positive value would be rounded to 0, or if the value is above
    /// [`SimDuration::MAX`].
    fn from_str(text: &str) -> Result<SimDuration, ParseDurationError> {
        parse_nanos(text)
            .map(SimDuration)
            .map_err(|problem| ParseDurationError {
                text: text.to_owned(),
                problem,
            })
    }
}

/// Splits `1.5s` or `5 MB` into the number and the unit.
pub fn split_unit(text: &str) -> (&str, &str) {
    let is_unit = |c: char| !c.is_ascii_digit() && c != '.';
    let (number, unit) = text.split_at(text.find(is_unit).unwrap_or(text.len()));
    (number, unit.trim_start_matches(' '))
}

/// Parses a duration into nanoseconds. It uses only integers, because an `f64` would lose digits.
fn parse_nanos(text: &str) -> Result<u64, DurationProblem> {
    let (number, unit) = split_unit(text);
    let (whole, decimals) = match number.split_once('.') {
        Some((_, "")) => return Err(DurationProblem::NotANumber),
        Some(parts) => parts,
        None => (number, ""),
    };
    if whole.is_empty() || decimals.contains('.') {
        return Err(DurationProblem::NotANumber);
    }

    let nanos_per_unit = match unit {
        "ns" => 1,
        "us" => NANOS_PER_MICRO,
        "ms" => NANOS_PER_MILLI,
        "s" => NANOS_PER_SEC,
        "m" => 60 * NANOS_PER_SEC,
        "h" => 3600 * NANOS_PER_SEC,
        "d" => 86_400 * NANOS_PER_SEC,
        "" => return Err(DurationProblem::NoUnit),
        _ => return Err(DurationProblem::UnknownUnit),
    };

    let whole: u64 = whole.parse().map_err(|_| DurationProblem::TooLong)?;
    let whole_nanos = whole
        .checked_mul(nanos_per_unit)
        .ok_or(DurationProblem::TooLong)?;
    let decimals = decimals.trim_end_matches('0');
    match whole_nanos.checked_add(decimal_part(decimals, nanos_per_unit)) {
        None => Err(DurationProblem::TooLong),
        Some(0) if !decimals.is_empty() => Err(DurationProblem::TooFine),
        Some(nanos) => Ok(nanos),
    }
}

/// Returns `0.decimals` of a unit, rounded to the nearest nanosecond.
fn decimal_part(decimals: &str, nanos_per_unit: u64) -> u64 {
    // Long multiplication from the last digit, so that no number of digits overflows.
    // It counts half nanoseconds, so that the last step can round to the nearest whole one.
    let half_nanos = decimals.bytes().rev().fold(0, |carry, digit| {
        (u64::from(digit - b'0') * 2 * nanos_per_unit + carry) / 10
    });
    half_nanos.div_ceil(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_shown_in_seconds_without_losing_digits() {
        assert_eq!(SimTime::from_millis(20_030).to_string(), "20.030 s");
        assert_eq!(SimTime::ZERO.to_string(), "0.000 s");
        assert_eq!(SimTime::from_micros(500).to_string(), "0.000500 s");
        assert_eq!(
            SimTime::from_nanos(1_000_000_001).to_string(),
            "1.000000001 s"
        );
        assert_eq!(format!("{:>10}", SimTime::from_secs(3)), "   3.000 s");
    }

    #[test]
    fn durations_are_shown_as_they_are_written() {
        for text in [
            "0s",
            "10ns",
            "500us",
            "25ms",
            "1.5s",
            "10s",
            "3600s",
            "1.000000001s",
            "2.5us",
        ] {
            assert_eq!(text.parse::<SimDuration>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn durations_are_read_exactly() {
        let nanos = |text: &str| text.parse::<SimDuration>().unwrap().as_nanos();
        assert_eq!(nanos("2m"), 120 * NANOS_PER_SEC);
        assert_eq!(nanos("1h"), 3600 * NANOS_PER_SEC);
        assert_eq!(nanos("1.5d"), nanos("36h"));
        assert_eq!(nanos("0.1s"), 100_000_000);
        assert_eq!(nanos("1.50s"), 1_500_000_000);
        assert_eq!(nanos("1.0000000000000000000000s"), NANOS_PER_SEC);
        assert_eq!(nanos("0.0000000000025h"), 9);
        assert_eq!(nanos("18446744073.709551615s"), u64::MAX);
        assert_eq!(nanos("007ms"), 7_000_000);
    }

    #[test]
    fn durations_are_rounded_to_the_nearest_nanosecond() {
        let nanos = |text: &str| text.parse::<SimDuration>().unwrap().as_nanos();
        assert_eq!(nanos("31.622776601683793ms"), 31_622_777);
        assert_eq!(nanos("0.30000000000000004s"), 300_000_000);
        assert_eq!(nanos("0.99999999999999999999999d"), nanos("1d"));
        assert_eq!([nanos("1.49ns"), nanos("1.5ns")], [1, 2]);
    }

    #[test]
    fn invalid_durations_are_rejected_with_a_reason() {
        let problem = |text: &str| text.parse::<SimDuration>().unwrap_err().problem;
        for text in [
            "", "ms", "-1ms", "+1ms", ".5s", "1.s", "1.2.3s", " 1s", "٣s",
        ] {
            assert_eq!(problem(text), DurationProblem::NotANumber, "{text:?}");
        }
        for text in ["10", "1.5"] {
            assert_eq!(problem(text), DurationProblem::NoUnit, "{text:?}");
        }
        for text in ["1\u{a0}s", "1 000s", "1sec", "1S", "1e3s", "1w", "1s "] {
            assert_eq!(problem(text), DurationProblem::UnknownUnit, "{text:?}");
        }
        for text in ["0.4ns", "0.0000000001s", "0.000000000000000000001h"] {
            assert_eq!(problem(text), DurationProblem::TooFine, "{text:?}");
        }
        for text in [
            "18446744073.709551616s",
            "99999999999999999999999ns",
            "5124096h",
        ] {
            assert_eq!(problem(text), DurationProblem::TooLong, "{text:?}");
        }
        assert_eq!(
            "10".parse::<SimDuration>().unwrap_err().to_string(),
            "duration \"10\" has no unit; expected a number and one of the units ns, us, ms, s, \
             m, h, d, such as \"500us\", \"25ms\" or \"1.5s\""
        );
    }

    #[test]
    fn arithmetic_saturates() {
        let early = SimTime::from_millis(1);
        let late = SimTime::from_millis(3);
        assert_eq!(late - early, SimDuration::from_millis(2));
        assert_eq!(early - late, SimDuration::ZERO);
        assert_eq!(SimTime::MAX + SimDuration::from_nanos(1), SimTime::MAX);
        assert_eq!(early - SimDuration::from_secs(1), SimTime::ZERO);
        assert_eq!(SimDuration::from_secs(u64::MAX), SimDuration::MAX);
        assert_eq!(SimDuration::from_micros(1_999).as_millis(), 1);
    }
}
