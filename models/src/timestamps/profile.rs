//! The rules, and the conditions under which they are checked.

use isrlab_sim::protocol::timestamp::{TimestampRules, TimestampType};

use crate::check::Condition;

/// The rules that are checked by default: the ticket's, and the first and latest released ones.
pub(super) const DEFAULT_RULES: [TimestampRules; 3] = [
    TimestampRules::Proposed3026,
    TimestampRules::V0_10,
    TimestampRules::V4_0,
];

/// A topic's timestamp type, and the fault of its brokers or producers.
#[derive(Clone, Copy, Debug, PartialEq, strum::Display)]
pub(crate) enum TimestampCondition {
    CreateTime,
    /// Producers also send a time so far back that Kafka's 64-bit difference overflows.
    #[strum(to_string = "CreateTime that overflows")]
    Overflow,
    LogAppendTime,
    #[strum(to_string = "LogAppendTime, 1 clock step back")]
    ClockBack,
}

impl TimestampCondition {
    pub(super) fn timestamp_type(self) -> TimestampType {
        match self {
            Self::CreateTime | Self::Overflow => TimestampType::CreateTime,
            Self::LogAppendTime | Self::ClockBack => TimestampType::LogAppendTime,
        }
    }
}

pub(super) const CONDITIONS: [Condition<TimestampCondition>; 4] = [
    Condition {
        name: "create-time",
        when: "with ordinary timestamps",
        faults: TimestampCondition::CreateTime,
    },
    Condition {
        name: "overflow",
        when: "if the age of a timestamp overflows 64 bits",
        faults: TimestampCondition::Overflow,
    },
    Condition {
        name: "append-time",
        when: "if clocks only advance",
        faults: TimestampCondition::LogAppendTime,
    },
    Condition {
        name: "clock-back",
        when: "if a clock steps back",
        faults: TimestampCondition::ClockBack,
    },
];
