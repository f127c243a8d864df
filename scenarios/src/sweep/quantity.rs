//! A value of an axis, parsed as a number with a unit.
//!
//! An *axis* is a key that a sweep varies. Its values must be numbers to fill a range, or to share a unit in a table.

use isrlab_sim::engine::SimDuration;
use isrlab_sim::summary::MetricValue;

use crate::file::{Rate, parse_size};

const NANOS_PER_MILLI: u64 = 1_000_000;

/// A value with the type that its spelling implies: `5s` is a duration, and `64KiB` is a size.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Quantity {
    /// A duration in nanoseconds. The offset of a clock may be negative.
    Nanos(i128),
    /// A size in bytes.
    Bytes(i64),
    /// An integer without a unit.
    Whole(i64),
    /// A finite number without a unit.
    Real(f64),
    /// Events per second.
    PerSecond(f64),
    /// Any other value, such as `all`.
    Text,
}

impl Quantity {
    /// Parses a value of `key`. Without a unit, Kafka's settings that end in `.ms` are in milliseconds.
    pub(crate) fn of(key: &str, text: &str) -> Quantity {
        if let Ok(whole) = text.parse::<i64>() {
            if key.ends_with(".ms")
                && let Ok(millis) = u64::try_from(whole)
                && let Some(nanos) = millis.checked_mul(NANOS_PER_MILLI)
            {
                return Quantity::Nanos(nanos.into());
            }
            return Quantity::Whole(whole);
        }

        // Rust also parses words such as `inf` and `nan` as numbers.
        let starts_plain = text.starts_with(|c: char| c.is_ascii_digit() || c == '-' || c == '+');
        if let Ok(real) = text.parse::<f64>()
            && real.is_finite()
            && starts_plain
        {
            return Quantity::Real(real);
        }

        if let Some(rate) = Rate::parse_events(text) {
            return Quantity::PerSecond(rate);
        }
        let (sign, digits) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
        if let Ok(duration) = digits.parse::<SimDuration>() {
            return Quantity::Nanos(sign * i128::from(duration.as_nanos()));
        }

        // A bandwidth such as `10MiB/s` counts as a size.
        parse_size(text.strip_suffix("/s").unwrap_or(text)).map_or(Quantity::Text, Quantity::Bytes)
    }

    /// Returns the nearest value that `key` accepts. Kafka's times and a rule's parameters are whole milliseconds.
    pub(crate) fn rounded_for(self, key: &str) -> Quantity {
        const MILLI: i128 = NANOS_PER_MILLI as i128;
        match self {
            Quantity::Nanos(nanos) if key.ends_with(".ms") || key.starts_with("rule.") => {
                Quantity::Nanos((nanos + MILLI / 2).div_euclid(MILLI) * MILLI)
            }
            _ => self,
        }
    }

    /// Returns the number, with durations in milliseconds; `None` for a text.
    pub(crate) fn number(self) -> Option<f64> {
        match self {
            Quantity::Nanos(nanos) => Some(nanos as f64 / NANOS_PER_MILLI as f64),
            Quantity::Bytes(whole) | Quantity::Whole(whole) => Some(whole as f64),
            Quantity::Real(real) | Quantity::PerSecond(real) => Some(real),
            Quantity::Text => None,
        }
    }

    /// Formats the number for a table, with durations in milliseconds; `None` for a text.
    pub(crate) fn in_column(self) -> Option<String> {
        match self {
            Quantity::Nanos(nanos) => Some(signed(nanos, MetricValue::Nanos)),
            Quantity::Bytes(whole) | Quantity::Whole(whole) => Some(whole.to_string()),
            Quantity::Real(real) | Quantity::PerSecond(real) => Some(real.to_string()),
            Quantity::Text => None,
        }
    }

    /// Formats the number with its unit, as `--set` accepts it; `None` for a text.
    pub(crate) fn as_override(self) -> Option<String> {
        match self {
            Quantity::Nanos(nanos) => Some(signed(nanos, SimDuration::from_nanos)),
            Quantity::Bytes(bytes) => Some(format!("{bytes}B")),
            Quantity::PerSecond(rate) => Some(format!("{rate}/s")),
            _ => self.in_column(),
        }
    }

    /// Names the type for messages.
    pub(crate) fn kind(self) -> &'static str {
        match self {
            Quantity::Nanos(_) => "a duration",
            Quantity::Bytes(_) => "a size",
            Quantity::Whole(_) => "a whole number",
            Quantity::Real(_) => "a number",
            Quantity::PerSecond(_) => "a rate",
            Quantity::Text => "a text",
        }
    }
}

/// Formats a duration that may be negative. `length` formats its absolute value.
fn signed<T: std::fmt::Display>(nanos: i128, length: fn(u64) -> T) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    format!("{sign}{}", length(nanos.unsigned_abs() as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_parsed_with_their_units() {
        for (key, text, wanted) in [
            (
                "replica.lag.time.max.ms",
                "5s",
                Quantity::Nanos(5_000_000_000),
            ),
            (
                "replica.lag.time.max.ms",
                "5000",
                Quantity::Nanos(5_000_000_000),
            ),
            ("link.follower.latency", "500us", Quantity::Nanos(500_000)),
            ("producer.p.record.bytes", "64KiB", Quantity::Bytes(65_536)),
            (
                "link.follower.bandwidth",
                "10MiB/s",
                Quantity::Bytes(10 << 20),
            ),
            ("producer.p.rate", "5000/s", Quantity::PerSecond(5_000.0)),
            ("min.insync.replicas", "2", Quantity::Whole(2)),
            ("broker.2.clock.drift", "-0.5", Quantity::Real(-0.5)),
            ("producer.p.acks", "all", Quantity::Text),
            ("x", "nan", Quantity::Text),
            ("x", "inf", Quantity::Text),
        ] {
            assert_eq!(Quantity::of(key, text), wanted, "{key}={text}");
        }
    }
}
