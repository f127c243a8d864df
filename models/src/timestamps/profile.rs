//! The rules, and the conditions under which they are checked.

use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::timestamp::TimestampRules;

use crate::check::Condition;

/// A way to validate timestamps.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct TimestampProfile {
    pub name: &'static str,
    pub(super) origin: &'static str,
    pub(super) rules: TimestampRules,
}

const fn release(name: &'static str, rules: TimestampRules) -> TimestampProfile {
    TimestampProfile {
        name,
        origin: "released",
        rules,
    }
}

impl TimestampProfile {
    /// The other [`TimestampRules`] change nothing that the model stores.
    pub(crate) const ALL: [Self; 5] = [
        Self {
            origin: "proposal",
            ..release("proposed-3026", TimestampRules::Kafka3026)
        },
        release("kafka-0.10", TimestampRules::V0_10),
        release("kafka-0.11", TimestampRules::V0_11),
        release("kafka-3.6", TimestampRules::V3_6),
        release("kafka-4.0", TimestampRules::V4_0),
    ];

    /// Returns the name of the one with the timestamp rules of a simulator's profile.
    pub(super) fn covering(profile: Profile) -> Option<&'static str> {
        let rules = profile.timestamp_rules?;
        let covers = |it: &Self| it.rules <= rules;
        Some(Self::ALL.into_iter().rfind(covers)?.name)
    }
}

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

pub(super) const CONDITIONS: [Condition<TimestampCondition>; 4] = [
    Condition {
        name: "create-time",
        when: "with ordinary timestamps",
        faults: TimestampCondition::CreateTime,
    },
    Condition {
        name: "overflow",
        when: "if a timestamp is 2⁶³ before the clock",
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
