//! The properties of stored timestamps.

use crate::TimeMs;
use crate::timestamp::{NO_TIMESTAMP, TimestampPolicy};

/// Whether a stored CreateTime is at most `before_max` ms before and `after_max` ms after `now`,
/// the broker's clock at the append.
///
/// Unlike Kafka's check, this one cannot overflow. Kafka from 0.11 on exempts timestamp −1.
pub fn create_time_within_limits(policy: &TimestampPolicy, timestamp: TimeMs, now: TimeMs) -> bool {
    if policy.rules.exempts_no_timestamp() && timestamp == NO_TIMESTAMP {
        return true;
    }
    let wide = |time: TimeMs| i128::from(time.as_millis());
    let before = wide(now) - wide(timestamp);
    before <= wide(policy.limits.before_max) && -before <= wide(policy.limits.after_max)
}

/// Whether a LogAppendTime is not below the one before it, under one leader.
pub fn log_append_time_is_monotonic(previous: TimeMs, timestamp: TimeMs) -> bool {
    previous <= timestamp
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timestamp::{TimestampLimits, TimestampRules};

    #[test]
    fn limits_are_exact() {
        let policy = |rules| TimestampPolicy {
            limits: TimestampLimits {
                before_max: TimeMs(60),
                after_max: TimeMs(10),
            },
            ..TimestampPolicy::new(rules)
        };
        let within = |timestamp| {
            create_time_within_limits(&policy(TimestampRules::V2024), timestamp, TimeMs(1000))
        };
        assert_eq!(
            [939, 940, 1010, 1011].map(TimeMs).map(within),
            [false, true, true, false]
        );
        assert!(within(TimeMs(-1)) && !within(TimeMs(-2)));
        assert!(!create_time_within_limits(
            &policy(TimestampRules::V0_10),
            TimeMs(-1),
            TimeMs(1000)
        ));
        assert!(!within(TimeMs::MIN) && !within(TimeMs(i64::MIN + 1000)) && !within(TimeMs::MAX));
    }

    #[test]
    fn equal_timestamps_are_monotonic() {
        assert!(
            log_append_time_is_monotonic(TimeMs(5), TimeMs(5))
                && log_append_time_is_monotonic(TimeMs(5), TimeMs(6))
        );
        assert!(!log_append_time_is_monotonic(TimeMs(5), TimeMs(4)));
    }
}
