//! The versions of the timestamp rules that `check timestamps` compares, and the conditions that it tries.

use isrlab_protocol::timestamp::{TimestampRules, TimestampType};

use crate::check::FaultCondition;

/// The rules that are checked by default: the proposal in KAFKA-3026, and the first and latest released ones.
pub(super) const DEFAULT_RULES: [TimestampRules; 3] = [
    TimestampRules::Proposed3026,
    TimestampRules::V0_10,
    TimestampRules::V4_0,
];

/// A topic's timestamp type, and the fault of its brokers or producers.
#[derive(Clone, Copy, Debug, PartialEq, strum::Display)]
pub enum TimestampCondition {
    /// The leader keeps the producer's timestamps, and there is no fault.
    CreateTime,
    /// Producers also send a time so far back that Kafka's 64-bit difference overflows.
    #[strum(to_string = "CreateTime that overflows")]
    Overflow,
    /// The leader stamps records with its own clock, and clocks only advance.
    LogAppendTime,
    /// The topic uses LogAppendTime, and one clock may step back once.
    #[strum(to_string = "LogAppendTime, 1 clock step back")]
    ClockBack,
}

impl TimestampCondition {
    /// Returns each condition after its name, in the order of the results.
    pub fn named() -> impl Iterator<Item = (&'static str, Self)> {
        CONDITIONS
            .into_iter()
            .map(|condition| (condition.name, condition.faults))
    }

    pub(super) fn timestamp_type(self) -> TimestampType {
        match self {
            Self::CreateTime | Self::Overflow => TimestampType::CreateTime,
            Self::LogAppendTime | Self::ClockBack => TimestampType::LogAppendTime,
        }
    }
}

/// The values of `--condition`, in the order of the results.
pub(super) const CONDITIONS: [FaultCondition<TimestampCondition>; 4] = [
    FaultCondition {
        name: "create-time",
        when: "with ordinary timestamps",
        faults: TimestampCondition::CreateTime,
    },
    FaultCondition {
        name: "overflow",
        when: "if the age of a timestamp overflows 64 bits",
        faults: TimestampCondition::Overflow,
    },
    FaultCondition {
        name: "append-time",
        when: "if clocks only advance",
        faults: TimestampCondition::LogAppendTime,
    },
    FaultCondition {
        name: "clock-back",
        when: "if a clock steps back",
        faults: TimestampCondition::ClockBack,
    },
];
