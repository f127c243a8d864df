//! Computes the values of a range `FIRST..LAST/COUNT` in a sweep.
//!
//! `1..10/4` has equal differences: 1, 4, 7 and 10. `1ms..1s/4/log` has equal ratios: 1ms, 10ms, 100ms and 1s.

use super::quantity::Quantity;

/// Maximum number of values of a range, and of an axis.
pub(super) const VALUES_MAX: usize = 10_000;

/// The spacing of a range's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scale {
    /// Neighbours have equal differences.
    Linear,
    /// Neighbours have equal ratios. Values between the ends are rounded to three significant digits.
    Logarithmic,
}

/// The reason why `FIRST..LAST/COUNT` is not a range.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum RangeError {
    #[error("does not end in /COUNT, the number of its values")]
    NoCount,
    #[error("has something after its COUNT that is not /log")]
    UnknownScale,
    #[error("asks for {0} values; a range has 2 to {VALUES_MAX}")]
    Count(usize),
    #[error(
        "goes from {first} to {last}; both ends must be durations, sizes, rates or plain numbers"
    )]
    Units {
        first: &'static str,
        last: &'static str,
    },
    /// An end is a number with a wrong unit. The text continues a sentence about it.
    #[error("has an end that {0}")]
    End(String),
    #[error("does not rise: its first value must be below its last")]
    NotRising,
    #[error("has a first value of 0 or less; with /log it must be above 0")]
    NotPositive,
}

/// Returns `count` values from `first` to `last`, both included.
pub(super) fn values(
    first: Quantity,
    last: Quantity,
    count: usize,
    scale: Scale,
) -> Result<Vec<Quantity>, RangeError> {
    use Quantity::{Bytes, Nanos, PerSecond, Real, Whole};
    if !(2..=VALUES_MAX).contains(&count) {
        return Err(RangeError::Count(count));
    }

    let units = || RangeError::Units {
        first: first.kind(),
        last: last.kind(),
    };
    let low = first.number().ok_or_else(units)?;
    let high = last.number().ok_or_else(units)?;
    let is_plain = matches!((first, last), (Real(_) | Whole(_), Real(_) | Whole(_)));
    if !is_plain && first.kind() != last.kind() {
        return Err(units());
    }
    if low >= high {
        return Err(RangeError::NotRising);
    }
    if scale == Scale::Logarithmic && low <= 0.0 {
        return Err(RangeError::NotPositive);
    }

    let steps = count as i128 - 1;
    let value_at = |step: i128| {
        let fraction = step as f64 / steps as f64;
        // Rounding to three digits can leave the range, so those values are clamped.
        let real = || match scale {
            Scale::Linear => low + (high - low) * fraction,
            Scale::Logarithmic => three_digits(geometric(low, high, fraction)).clamp(low, high),
        };
        let whole = |low: i128, high: i128| match scale {
            // Adding half the divisor rounds the quotient to the nearest integer.
            Scale::Linear => low + ((high - low) * step * 2 + steps).div_euclid(2 * steps),
            Scale::Logarithmic => {
                let rounded = three_digits(geometric(low as f64, high as f64, fraction)).round();
                (rounded as i128).clamp(low, high)
            }
        };

        match (first, last) {
            (Nanos(low), Nanos(high)) => Nanos(whole(low, high)),
            (Bytes(low), Bytes(high)) => Bytes(whole(low.into(), high.into()) as i64),
            (Whole(low), Whole(high)) => Whole(whole(low.into(), high.into()) as i64),
            (PerSecond(_), PerSecond(_)) => PerSecond(real()),
            _ => Real(real()),
        }
    };

    let mut values = (0..=steps).map(value_at).collect::<Vec<_>>();
    // The ends are not rounded.
    values[0] = first;
    values[count - 1] = last;
    Ok(values)
}

/// Returns `first × (last / first) ^ fraction`. `libm` gives the same result on every machine.
fn geometric(first: f64, last: f64, fraction: f64) -> f64 {
    first * libm::exp(libm::log(last / first) * fraction)
}

/// Rounds a number above 0 to three significant digits.
fn three_digits(value: f64) -> f64 {
    let mut scale = 1.0;
    while value / scale >= 1_000.0 {
        scale *= 10.0;
    }
    while value / scale < 100.0 {
        scale /= 10.0;
    }
    // A scale below 1 is not exact in binary; multiplying by its inverse, a whole number, is.
    if scale >= 1.0 {
        (value / scale).round() * scale
    } else {
        (value / scale).round() / (1.0 / scale).round()
    }
}

#[cfg(test)]
mod tests {
    use super::Scale::{Linear, Logarithmic};
    use super::*;

    fn texts(key: &str, first: &str, last: &str, count: usize, scale: Scale) -> Vec<String> {
        let quantities = values(
            Quantity::of(key, first),
            Quantity::of(key, last),
            count,
            scale,
        )
        .unwrap();
        quantities
            .into_iter()
            .map(|value| value.as_override().unwrap())
            .collect()
    }

    #[test]
    fn linear_ranges_include_both_ends() {
        assert_eq!(
            texts("k", "1ms", "50ms", 8, Linear),
            ["1ms", "8ms", "15ms", "22ms", "29ms", "36ms", "43ms", "50ms"]
        );
        assert_eq!(texts("k", "1", "10", 4, Linear), ["1", "4", "7", "10"]);
        assert_eq!(texts("k", "-3", "0", 3, Linear), ["-3", "-1", "0"]);
        assert_eq!(texts("k", "0.5", "1", 3, Linear), ["0.5", "0.75", "1"]);
    }

    #[test]
    fn logarithmic_ranges_have_three_digits_and_exact_ends() {
        assert_eq!(
            texts("k", "1ms", "1s", 4, Logarithmic),
            ["1ms", "10ms", "100ms", "1s"]
        );
        assert_eq!(
            texts("k", "1ms", "50ms", 5, Logarithmic),
            ["1ms", "2.66ms", "7.07ms", "18.8ms", "50ms"]
        );
        assert_eq!(
            texts("k", "1.5", "1000", 3, Logarithmic),
            ["1.5", "38.7", "1000"]
        );
        assert_eq!(
            texts("k", "0.001", "0.1", 3, Logarithmic),
            ["0.001", "0.01", "0.1"]
        );
        assert_eq!(
            texts("k", "10/s", "1000/s", 3, Logarithmic),
            ["10/s", "100/s", "1000/s"]
        );
    }

    #[test]
    fn rounding_does_not_leave_the_range() {
        assert_eq!(
            texts("k", "1004", "1009", 3, Logarithmic),
            ["1004", "1009", "1009"]
        );
        assert_eq!(
            texts("k", "1.004", "1.009", 3, Logarithmic),
            ["1.004", "1.009", "1.009"]
        );
    }

    #[test]
    fn wrong_ranges_say_why() {
        let of = |text| Quantity::of("k", text);
        let why = |first, last, count, scale| {
            values(of(first), of(last), count, scale)
                .unwrap_err()
                .to_string()
        };
        assert!(why("5s", "1s", 3, Linear).contains("does not rise"));
        assert!(why("1s", "1s", 3, Linear).contains("does not rise"));
        assert!(why("0s", "1s", 3, Logarithmic).contains("above 0"));
        assert!(why("1s", "5", 3, Linear).contains("from a duration to a whole number"));
        assert!(why("1s", "5s", 1, Linear).contains("2 to 10000"));
    }
}
