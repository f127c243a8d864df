//! The variants: Kafka version, timestamp type, and fault.

use isrlab_sim::protocol::timestamp::{
    TimestampLimits, TimestampPolicy, TimestampRules, TimestampType,
};

/// A topic's timestamp policy, and the faults of its brokers and producers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TimestampVariant {
    pub name: &'static str,
    /// Its limits are in ticks of the brokers' clocks.
    pub policy: TimestampPolicy,
    /// Producers also send a time so far back that Kafka's 64-bit difference wraps around.
    pub wraps: bool,
    /// Whether a broker's clock may move back by one tick.
    pub clock_steps_back: bool,
    /// A deliberate defect that Kafka does not have: the broker appends the valid records of a rejected batch.
    pub keeps_good_records: bool,
}

/// Returns a CreateTime variant. The limits are in ticks before and after the leader's clock.
const fn create(
    name: &'static str,
    rules: TimestampRules,
    before_max: i64,
    after_max: i64,
) -> TimestampVariant {
    TimestampVariant {
        name,
        policy: TimestampPolicy {
            limits: TimestampLimits {
                before_max,
                after_max,
            },
            ..TimestampPolicy::new(rules)
        },
        wraps: false,
        clock_steps_back: false,
        keeps_good_records: false,
    }
}

/// Returns a LogAppendTime variant.
const fn append(name: &'static str, rules: TimestampRules) -> TimestampVariant {
    let variant = create(name, rules, i64::MAX, i64::MAX);
    let policy = TimestampPolicy {
        timestamp_type: TimestampType::LogAppendTime,
        ..variant.policy
    };
    TimestampVariant { policy, ..variant }
}

const fn wrapping(variant: TimestampVariant, name: &'static str) -> TimestampVariant {
    TimestampVariant {
        name,
        wraps: true,
        ..variant
    }
}

impl TimestampVariant {
    /// In the names, `3026` is the text of KAFKA-3026, `2024` is Kafka's trunk of that year, and the
    /// other numbers are releases. Those of 2.4, 2.5 and 3.8 change nothing that the model stores.
    pub const ALL: [TimestampVariant; 16] = {
        use TimestampRules::{Kafka3026, V0_10, V0_11, V3_6, V4_0, V2024};
        let (create_3026, create_0_10, create_2024) = (
            create("create-3026", Kafka3026, 1, 1),
            create("create-0.10", V0_10, 1, 1),
            create("create-2024", V2024, 1, 0),
        );
        let create_0_11 = create("create-0.11", V0_11, 1, 1);
        let append_2024 = append("append-2024", V2024);
        [
            create_3026,
            create_0_10,
            create_2024,
            wrapping(create_3026, "create-3026-wrapping"),
            wrapping(create_0_10, "create-0.10-wrapping"),
            wrapping(create_2024, "create-2024-wrapping"),
            TimestampVariant {
                name: "create-2024-keeps-good",
                keeps_good_records: true,
                ..create_2024
            },
            append("append-3026", Kafka3026),
            append("append-0.10", V0_10),
            append_2024,
            TimestampVariant {
                name: "append-2024-clock-back",
                clock_steps_back: true,
                ..append_2024
            },
            create_0_11,
            create("create-3.6", V3_6, 1, 0),
            create("create-4.0", V4_0, i64::MAX, 1),
            wrapping(create_0_11, "create-0.11-wrapping"),
            append("append-4.0", V4_0),
        ]
    };

    pub fn is_create_time(&self) -> bool {
        self.policy.timestamp_type == TimestampType::CreateTime
    }
}
