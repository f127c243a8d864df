//! The timestamp settings of a topic.
//!
//! A topic stores the producer's time (*CreateTime*) or the leader's (*LogAppendTime*). *Limits* say how far a
//! CreateTime may be from the leader's clock. The brokers and the topic each have a [`TimestampConfig`].
//! [`TimestampPolicy::configured`] combines both with the defaults of a version ([`TimestampRules`]).

use super::batch::{Compression, TimestampType};
use crate::types::TimeMs;

/// The default of `message.timestamp.after.max.ms` from Kafka 4.0 on: one hour.
const AFTER_MAX_DEFAULT: TimeMs = TimeMs(3_600_000);

named_enum! {
    /// A version of the timestamp rules (Kafka's `LogValidator`), oldest first.
    pub enum TimestampRules: "timestamp rule set" {
        /// The text of KAFKA-3026. Differences do not overflow, and the type bit is not checked. A
        /// compressed batch with CreateTime gets −1 in its wrapper, which refers to the inner messages.
        Proposed3026 = "proposed-3026",
        /// Kafka 0.10 with message format 1. It has one limit for both directions, stops at the first
        /// invalid record, and treats timestamp −1 like any other.
        V0_10 = "kafka-0.10",
        /// Kafka 0.11 to 2.3, with batch format 2. Timestamp −1 is exempt from the limit
        /// (`LogValidator.validateTimestamp` in 0.11.0.3 and 2.3.1).
        V0_11 = "kafka-0.11",
        /// Kafka 2.4. The error names the first invalid record (`LogValidator` in 2.4.1).
        V2_4 = "kafka-2.4",
        /// Kafka 2.5 to 3.5. The error lists every invalid record (`LogValidator` in 2.5.1 and 3.5.2).
        V2_5 = "kafka-2.5",
        /// Kafka 3.6 to 3.9. Past and future timestamps have separate limits. An unset limit falls
        /// back to `message.timestamp.difference.max.ms` (`LogValidator` and `LogConfig` in 3.6.2).
        V3_6 = "kafka-3.6",
        /// Kafka 4.0 and later. The limit for both directions is gone, and a timestamp may be one hour
        /// ahead by default (`ServerLogConfigs` in 4.0.2 and 4.3.1).
        V4_0 = "kafka-4.0",
    }
}

named_enum! {
    /// A topic setting about timestamps. The brokers' setting has the prefix `log.`.
    pub enum TimestampKey: "timestamp setting" {
        /// Selects the producer's or the leader's clock.
        Type = "message.timestamp.type",
        /// The name that KAFKA-3026 proposed for [`Self::Difference`]. No release has it.
        ProposedDifference = "max.message.time.difference.ms",
        /// One limit for the past and the future, from 0.10 to 3.9.
        Difference = "message.timestamp.difference.max.ms",
        /// The limit for the past, from 3.6 on.
        Before = "message.timestamp.before.max.ms",
        /// The limit for the future, from 3.6 on.
        After = "message.timestamp.after.max.ms",
    }
}

impl TimestampRules {
    /// Whether these rules have a setting.
    pub fn has(self, key: TimestampKey) -> bool {
        match key {
            TimestampKey::Type => true,
            TimestampKey::ProposedDifference => self == Self::Proposed3026,
            TimestampKey::Difference => (Self::V0_10..Self::V4_0).contains(&self),
            TimestampKey::Before | TimestampKey::After => self >= Self::V3_6,
        }
    }

    /// Whether a record without a timestamp (−1) passes any limit.
    pub(crate) fn exempts_no_timestamp(self) -> bool {
        self >= Self::V0_11
    }

    /// Returns how many milliseconds `timestamp` is before and after `now`. Kafka's subtractions
    /// wrap at 64 bits.
    #[inline]
    pub(super) fn distances(self, timestamp: TimeMs, now: TimeMs) -> (TimeMs, TimeMs) {
        match self {
            TimestampRules::Proposed3026 => {
                // `TimeMs::MIN` could not be negated.
                let before = now.saturating_sub(timestamp).max(-TimeMs::MAX);
                (before, -before)
            }
            _ if self < TimestampRules::V3_6 => {
                // These versions have one limit for both directions, and compare it with the absolute difference.
                let distance = timestamp.wrapping_sub(now).wrapping_abs();
                (distance, distance)
            }
            _ => {
                let before = now.wrapping_sub(timestamp);
                (before, before.wrapping_neg())
            }
        }
    }
}

/// How far a CreateTime may be from the broker's clock, milliseconds, 0 or more. Exactly at a
/// limit is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TimestampLimits {
    /// `message.timestamp.before.max.ms`: how far in the past.
    pub before_max: TimeMs,
    /// `message.timestamp.after.max.ms`: how far in the future.
    pub after_max: TimeMs,
}

impl TimestampLimits {
    /// No limit in either direction, which is the default before Kafka 4.0.
    const NONE: TimestampLimits = TimestampLimits {
        before_max: TimeMs::MAX,
        after_max: TimeMs::MAX,
    };
}

/// The inclusive range of timestamps that a policy accepts at one time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AllowedTimes {
    /// The earliest accepted time, in milliseconds.
    pub from: TimeMs,
    /// The latest accepted time, in milliseconds. In Kafka's own rules both ends wrap around at 64 bits, so this
    /// may be below `from`.
    pub to: TimeMs,
}

impl std::fmt::Display for AllowedTimes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "[{}, {}]", self.from, self.to)
    }
}

/// The values that the brokers or one topic set explicitly. Limits are in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TimestampConfig {
    /// `message.timestamp.type`.
    pub timestamp_type: Option<TimestampType>,
    /// `message.timestamp.difference.max.ms`, up to Kafka 3.9.
    pub difference_max: Option<TimeMs>,
    /// `message.timestamp.before.max.ms`, from Kafka 3.6 on.
    pub before_max: Option<TimeMs>,
    /// `message.timestamp.after.max.ms`, from Kafka 3.6 on.
    pub after_max: Option<TimeMs>,
}

/// The timestamp settings of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TimestampPolicy {
    /// The version of the checks.
    pub rules: TimestampRules,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// The limits of CreateTime.
    pub limits: TimestampLimits,
    /// The topic's `compression.type`; `None` for `producer`, which keeps the producer's codec.
    pub compression: Option<Compression>,
}

impl TimestampPolicy {
    /// Returns the default policy of these rules: CreateTime, the producer's codec, and no limit
    /// except one hour ahead from 4.0 on.
    pub const fn new(rules: TimestampRules) -> Self {
        let mut limits = TimestampLimits::NONE;
        // A `const fn` cannot call `PartialOrd`.
        if rules as u8 >= TimestampRules::V4_0 as u8 {
            limits.after_max = AFTER_MAX_DEFAULT;
        }
        TimestampPolicy {
            rules,
            timestamp_type: TimestampType::CreateTime,
            limits,
            compression: None,
        }
    }

    /// Returns the policy of a topic. Its values replace the brokers', and those replace the
    /// defaults. Values that the rules do not have are ignored.
    ///
    /// From 3.6 to 3.9 an unset `before_max` or `after_max` falls back to `difference_max`. This
    /// happens first for the brokers (`KafkaConfig.logMessageTimestampBeforeMaxMs` in 3.6.2 and
    /// 3.9.2), and then for the topic (`LogConfig.getMessageTimestampBeforeMaxMs`). So if the
    /// brokers and the topic both set only `difference_max`, the brokers' value applies.
    pub fn configured(
        rules: TimestampRules,
        brokers: &TimestampConfig,
        topic: &TimestampConfig,
    ) -> Self {
        // A limit of `TimeMs::MAX` counts as unset.
        let or_difference = |limit: TimeMs, difference: Option<TimeMs>| {
            let falls_back = limit == TimeMs::MAX && rules < TimestampRules::V4_0;
            match difference {
                Some(difference) if falls_back => difference,
                _ => limit,
            }
        };

        // Resolves the limit for one direction: the past or the future.
        let resolve = |of_topic: Option<TimeMs>, of_brokers: Option<TimeMs>, default: TimeMs| {
            let directional = if rules.has(TimestampKey::Before) {
                let inherited =
                    or_difference(of_brokers.unwrap_or(default), brokers.difference_max);
                of_topic.unwrap_or(inherited)
            } else {
                default
            };
            or_difference(directional, topic.difference_max.or(brokers.difference_max))
        };

        let default = TimestampPolicy::new(rules);
        let configured_type = topic.timestamp_type.or(brokers.timestamp_type);
        TimestampPolicy {
            timestamp_type: configured_type.unwrap_or(default.timestamp_type),
            limits: TimestampLimits {
                before_max: resolve(
                    topic.before_max,
                    brokers.before_max,
                    default.limits.before_max,
                ),
                after_max: resolve(topic.after_max, brokers.after_max, default.limits.after_max),
            },
            ..default
        }
    }

    /// Returns the accepted timestamps when the broker's clock reads `now`.
    pub fn allowed(&self, now: TimeMs) -> AllowedTimes {
        let TimestampLimits {
            before_max,
            after_max,
        } = self.limits;
        match self.rules {
            TimestampRules::Proposed3026 => AllowedTimes {
                from: now.saturating_sub(before_max),
                to: now.saturating_add(after_max),
            },
            _ => AllowedTimes {
                from: now.wrapping_sub(before_max),
                to: now.wrapping_add(after_max),
            },
        }
    }

    /// Whether a CreateTime is within the limits when the broker's clock reads `now`. It does not
    /// exempt timestamp −1.
    #[inline]
    pub(super) fn is_within_limits(&self, timestamp: TimeMs, now: TimeMs) -> bool {
        let (before, after) = self.rules.distances(timestamp, now);
        before <= self.limits.before_max && after <= self.limits.after_max
    }
}

/// For example `kafka-4.0 CreateTime before 60000 ms after 10000 ms`.
impl std::fmt::Display for TimestampPolicy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.rules.name(), self.timestamp_type.name())?;

        let TimestampLimits {
            before_max,
            after_max,
        } = self.limits;
        if self.timestamp_type == TimestampType::LogAppendTime {
            return Ok(());
        }
        if before_max == after_max && before_max < TimeMs::MAX {
            return write!(f, " difference {before_max} ms");
        }

        for (direction, limit) in [("before", before_max), ("after", after_max)] {
            if limit < TimeMs::MAX {
                write!(f, " {direction} {limit} ms")?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        for rules in TimestampRules::ALL {
            assert_eq!(rules.name().parse(), Ok(rules));
        }
        assert!(
            "0.12"
                .parse::<TimestampRules>()
                .unwrap_err()
                .to_string()
                .contains("proposed-3026, kafka-0.10, kafka-0.11")
        );
    }

    #[test]
    fn only_kafkas_own_differences_wrap_around() {
        let now = 1_600_000_000_000;
        let limited = |rules| TimestampPolicy {
            limits: TimestampLimits {
                before_max: TimeMs(1000),
                after_max: TimeMs(1000),
            },
            ..TimestampPolicy::new(rules)
        };
        // now − Long.MIN is beyond 64 bits and wraps to a negative number: "1.6e12 after".
        assert!(!limited(TimestampRules::Proposed3026).is_within_limits(TimeMs::MIN, TimeMs(now)));
        let wrapping = i64::MIN + now;
        assert!(limited(TimestampRules::V0_10).is_within_limits(TimeMs(wrapping), TimeMs(now)));
        assert!(limited(TimestampRules::V4_0).is_within_limits(TimeMs(wrapping), TimeMs(now)));
        assert!(
            !limited(TimestampRules::Proposed3026).is_within_limits(TimeMs(wrapping), TimeMs(now))
        );
    }

    #[test]
    fn a_policy_displays_as_one_line() {
        let policy = |rules, before_max, after_max| TimestampPolicy {
            limits: TimestampLimits {
                before_max,
                after_max,
            },
            ..TimestampPolicy::new(rules)
        };
        let actual = [
            policy(TimestampRules::V4_0, TimeMs(60), TimeMs(10)).to_string(),
            policy(TimestampRules::V4_0, TimeMs::MAX, TimeMs(10)).to_string(),
            policy(TimestampRules::Proposed3026, TimeMs(5), TimeMs(5)).to_string(),
            policy(TimestampRules::V0_10, TimeMs::MAX, TimeMs::MAX).to_string(),
            TimestampPolicy {
                timestamp_type: TimestampType::LogAppendTime,
                ..policy(TimestampRules::V0_10, TimeMs(5), TimeMs(5))
            }
            .to_string(),
        ];
        let expected = [
            "kafka-4.0 CreateTime before 60 ms after 10 ms",
            "kafka-4.0 CreateTime after 10 ms",
            "proposed-3026 CreateTime difference 5 ms",
            "kafka-0.10 CreateTime",
            "kafka-0.10 LogAppendTime",
        ];
        assert_eq!(actual, expected);
    }

    #[test]
    fn the_allowed_range_saturates_or_wraps() {
        let allowed = |rules| TimestampPolicy::new(rules).allowed(TimeMs(10));
        assert_eq!(
            allowed(TimestampRules::Proposed3026),
            AllowedTimes {
                from: TimeMs(10 - i64::MAX),
                to: TimeMs::MAX
            }
        );
        assert_eq!(
            allowed(TimestampRules::V3_6),
            AllowedTimes {
                from: TimeMs(10 - i64::MAX),
                to: TimeMs(i64::MIN + 9)
            }
        );
    }
}
