//! Timestamps at and next to the broker's limits, with results that were calculated without a script.

use isrlab_protocol::TimeMs;
use isrlab_protocol::timestamp::{
    AllowedTimes, Compression, SentBatch, SentRecord, TimestampLimits, TimestampPolicy,
    TimestampRules, TimestampType, validate,
};

const NOW: i64 = 1_600_000_000_000;
const D: i64 = 1000;

/// Returns the timestamps that a consumer reads, or the indices of the invalid records.
fn outcome(
    policy: &TimestampPolicy,
    compression: Compression,
    times: &[i64],
) -> Result<Vec<i64>, Vec<usize>> {
    let records: Vec<SentRecord> = times
        .iter()
        .enumerate()
        .map(|(index, &time)| SentRecord::at(index, TimeMs(time)))
        .collect();
    let batch = SentBatch::new(compression, &records);
    match validate(policy, &batch, 5, TimeMs(NOW)) {
        Ok(stored) => {
            assert_eq!(
                (stored.base_offset, stored.end_offset),
                (5, 5 + times.len() as i64)
            );
            Ok(stored
                .read(&batch)
                .map(|(_, time)| time.as_millis())
                .collect())
        }
        Err(error) => Err(error.records.iter().map(|record| record.index).collect()),
    }
}

fn policy(
    rules: TimestampRules,
    timestamp_type: TimestampType,
    before_max: i64,
    after_max: i64,
) -> TimestampPolicy {
    TimestampPolicy {
        timestamp_type,
        limits: TimestampLimits {
            before_max: TimeMs(before_max),
            after_max: TimeMs(after_max),
        },
        ..TimestampPolicy::new(rules)
    }
}

#[test]
fn at_the_limit_is_accepted_and_one_beyond_is_not() {
    use TimestampRules::{Proposed3026, V0_10, V4_0};
    // Timestamp, and whether each rule set accepts it as CreateTime with a limit of 1000 ms.
    let table = [
        (-1, [(Proposed3026, false), (V0_10, false), (V4_0, true)]),
        (NOW - D, [(Proposed3026, true), (V0_10, true), (V4_0, true)]),
        (
            NOW - D - 1,
            [(Proposed3026, false), (V0_10, false), (V4_0, false)],
        ),
        (NOW + D, [(Proposed3026, true), (V0_10, true), (V4_0, true)]),
        (
            NOW + D + 1,
            [(Proposed3026, false), (V0_10, false), (V4_0, false)],
        ),
    ];
    for compression in [Compression::None, Compression::Gzip] {
        for (timestamp, row) in table {
            for (rules, accepted) in row {
                let context = format!("{} {timestamp} {compression:?}", rules.name());
                let create = policy(rules, TimestampType::CreateTime, D, D);
                let expected = if accepted {
                    Ok(vec![timestamp])
                } else {
                    Err(vec![0])
                };
                assert_eq!(
                    outcome(&create, compression, &[timestamp]),
                    expected,
                    "{context}"
                );
                let append = policy(rules, TimestampType::LogAppendTime, D, D);
                assert_eq!(
                    outcome(&append, compression, &[timestamp]),
                    Ok(vec![NOW]),
                    "{context}"
                );
            }
        }
    }
}

#[test]
fn before_and_after_limits_are_independent() {
    let limited = policy(
        TimestampRules::V4_0,
        TimestampType::CreateTime,
        60_000,
        10_000,
    );
    for compression in [Compression::None, Compression::Lz4] {
        for (timestamp, accepted) in [
            (NOW - 60_000, true),
            (NOW - 60_001, false),
            (NOW + 10_000, true),
            (NOW + 10_001, false),
        ] {
            let expected = if accepted {
                Ok(vec![timestamp])
            } else {
                Err(vec![0])
            };
            assert_eq!(
                outcome(&limited, compression, &[timestamp]),
                expected,
                "{timestamp}"
            );
        }
    }
}

#[test]
fn one_bad_record_rejects_the_batch_and_is_reported() {
    for rules in TimestampRules::ALL {
        for bad in 0..3 {
            let mut times = [NOW; 3];
            times[bad] = NOW + D + 1;
            for compression in [Compression::None, Compression::Snappy] {
                let limited = policy(rules, TimestampType::CreateTime, D, D);
                assert_eq!(
                    outcome(&limited, compression, &times),
                    Err(vec![bad]),
                    "{}",
                    rules.name()
                );
            }
        }
    }
    let two_bad = [NOW - D - 1, NOW, NOW + D + 1];
    for (rules, expected) in [
        (TimestampRules::Proposed3026, vec![0]),
        (TimestampRules::V0_10, vec![0]),
        (TimestampRules::V2_4, vec![0]),
        (TimestampRules::V2_5, vec![0, 2]),
        (TimestampRules::V4_0, vec![0, 2]),
    ] {
        let limited = policy(rules, TimestampType::CreateTime, D, D);
        assert_eq!(
            outcome(&limited, Compression::None, &two_bad),
            Err(expected)
        );
    }
}

#[test]
fn each_release_changes_what_its_source_changed() {
    use TimestampRules::{V0_10, V0_11, V2_5, V3_6};
    let check = |rules, batch: &SentBatch<'_>| {
        validate(
            &policy(rules, TimestampType::CreateTime, D, D),
            batch,
            0,
            TimeMs(NOW),
        )
    };
    let without_time = [SentRecord::at(0, TimeMs(-1))];
    let batch = SentBatch::new(Compression::None, &without_time);
    assert!(check(V0_10, &batch).is_err() && check(V0_11, &batch).is_ok());

    let falling = [
        SentRecord::at(0, TimeMs(NOW)),
        SentRecord::at(1, TimeMs(NOW - 1)),
    ];
    let mut batch = SentBatch::new(Compression::None, &falling);
    batch.header.timestamp_type = TimestampType::LogAppendTime;
    assert!(check(V2_5, &batch).is_err() && check(V3_6, &batch).is_ok());
}

#[test]
fn the_error_has_name_code_and_range() {
    let records = [
        SentRecord::at(0, TimeMs(NOW)),
        SentRecord::at(1, TimeMs(NOW + 10_001)),
    ];
    let error = |rules| {
        let limited = policy(rules, TimestampType::CreateTime, 60_000, 10_000);
        validate(
            &limited,
            &SentBatch::new(Compression::None, &records),
            0,
            TimeMs(NOW),
        )
        .unwrap_err()
    };
    let expected = [
        (
            TimestampRules::Proposed3026,
            "TimestampExceededThresholdException",
            None,
        ),
        (TimestampRules::V0_10, "InvalidTimestampException", Some(32)),
        (TimestampRules::V4_0, "RecordValidationException", Some(32)),
    ];
    for (rules, exception, code) in expected {
        let error = error(rules);
        assert_eq!(
            (error.exception(), error.produce_error().kafka_code()),
            (exception, code)
        );
        assert_eq!(
            error.allowed,
            AllowedTimes {
                from: TimeMs(NOW - 60_000),
                to: TimeMs(NOW + 10_000)
            }
        );
        assert_eq!(error.records[0].index, 1);
    }
}

#[test]
fn wrong_units_pass_without_a_limit_and_fail_an_after_limit() {
    for timestamp in [NOW * 1000, NOW * 1_000_000] {
        let default = TimestampPolicy::new(TimestampRules::V0_10);
        assert_eq!(
            outcome(&default, Compression::None, &[timestamp]),
            Ok(vec![timestamp])
        );
        let limited = policy(
            TimestampRules::V4_0,
            TimestampType::CreateTime,
            i64::MAX,
            3_600_000,
        );
        assert_eq!(
            outcome(&limited, Compression::None, &[timestamp]),
            Err(vec![0])
        );
    }
    // Seconds read as milliseconds are in January 1970. Only a limit for the past rejects them.
    let default = policy(
        TimestampRules::V4_0,
        TimestampType::CreateTime,
        i64::MAX,
        3_600_000,
    );
    assert_eq!(
        outcome(&default, Compression::None, &[NOW / 1000]),
        Ok(vec![NOW / 1000])
    );
    let limited = policy(
        TimestampRules::V4_0,
        TimestampType::CreateTime,
        60_000,
        3_600_000,
    );
    assert_eq!(
        outcome(&limited, Compression::None, &[NOW / 1000]),
        Err(vec![0])
    );
}

#[test]
fn the_stored_header_depends_on_the_rules() {
    let records = [
        SentRecord::at(0, TimeMs(NOW + 2)),
        SentRecord::at(1, TimeMs(NOW + 9)),
        SentRecord::at(2, TimeMs(NOW + 4)),
    ];
    let stored = |rules, kind, compression| {
        let batch = SentBatch::new(compression, &records);
        validate(&policy(rules, kind, D, D), &batch, 100, TimeMs(NOW)).unwrap()
    };
    use Compression::{Gzip, None};
    use TimestampRules::{Proposed3026, V0_10, V4_0};
    use TimestampType::{CreateTime, LogAppendTime};
    // Header or wrapper time, and largest time.
    let table = [
        (Proposed3026, CreateTime, Gzip, Some(-1), NOW + 9),
        (Proposed3026, LogAppendTime, Gzip, Some(NOW), NOW),
        (Proposed3026, CreateTime, None, Option::None, NOW + 9),
        (Proposed3026, LogAppendTime, None, Option::None, NOW),
        (V0_10, CreateTime, Gzip, Some(NOW + 9), NOW + 9),
        (V0_10, LogAppendTime, Gzip, Some(NOW), NOW),
        (V0_10, CreateTime, None, Option::None, NOW + 9),
        (V0_10, LogAppendTime, None, Option::None, NOW),
        (V4_0, CreateTime, Gzip, Some(NOW + 9), NOW + 9),
        (V4_0, LogAppendTime, Gzip, Some(NOW), NOW),
        (V4_0, CreateTime, None, Some(NOW + 9), NOW + 9),
        (V4_0, LogAppendTime, None, Some(NOW), NOW),
    ];
    for (rules, kind, compression, header, max) in table {
        let stored = stored(rules, kind, compression);
        let context = format!("{} {} {compression:?}", rules.name(), kind.name());
        assert_eq!(
            stored.header.map(|header| header.max_timestamp),
            header.map(TimeMs),
            "{context}"
        );
        assert_eq!(stored.max_timestamp, TimeMs(max), "{context}");
        // The records of a compressed batch, or of a batch with a header, are never rewritten.
        let inner = if kind == LogAppendTime && stored.header.is_none() {
            NOW
        } else {
            NOW + 4
        };
        assert_eq!(
            stored.inner_timestamp(&records[2]),
            TimeMs(inner),
            "{context}"
        );
    }
}

#[test]
fn extreme_times_do_not_overflow() {
    let extremes = [i64::MIN, i64::MIN + 1, -1, 0, 1, i64::MAX - 1, i64::MAX];
    let mut accepted = 0;
    for rules in TimestampRules::ALL {
        for kind in TimestampType::ALL {
            for limit in [0, 1, 1000, i64::MAX] {
                for now in extremes {
                    for time in extremes {
                        let records = [SentRecord::at(0, TimeMs(time))];
                        let batch = SentBatch::new(Compression::None, &records);
                        let result =
                            validate(&policy(rules, kind, limit, limit), &batch, 0, TimeMs(now));
                        accepted += usize::from(result.is_ok());
                    }
                }
            }
        }
    }
    // For each rule set, all 196 with LogAppendTime, and of CreateTime at least the 4 × 7 at the clock itself.
    let sets = TimestampRules::ALL.len();
    assert!(
        (sets * (196 + 28)..sets * 392).contains(&accepted),
        "{accepted}"
    );
}

#[test]
fn a_recompressed_batch_may_have_time_0_or_none_but_no_negative_time() {
    let unlimited = policy(
        TimestampRules::V4_0,
        TimestampType::CreateTime,
        i64::MAX,
        i64::MAX,
    );
    let gzip = TimestampPolicy {
        compression: Some(Compression::Gzip),
        ..unlimited
    };
    assert_eq!(
        outcome(&gzip, Compression::None, &[0, -1, -2]),
        Err(vec![2])
    );
}

#[test]
fn log_append_time_marks_the_records_and_only_a_new_codec_rebuilds_the_batch() {
    let records = [SentRecord::at(0, TimeMs(NOW))];
    let batch = SentBatch::new(Compression::None, &records);
    for rules in TimestampRules::ALL {
        let append = policy(rules, TimestampType::LogAppendTime, D, D);
        let stored = validate(&append, &batch, 0, TimeMs(NOW)).unwrap();
        assert_eq!(
            (stored.inner_type(&records[0]), stored.rebuilt),
            (TimestampType::LogAppendTime, false)
        );
        let gzip = TimestampPolicy {
            compression: Some(Compression::Gzip),
            ..append
        };
        assert!(
            validate(&gzip, &batch, 0, TimeMs(NOW)).unwrap().rebuilt,
            "{}",
            rules.name()
        );
    }
}

#[test]
fn uncompressed_messages_have_no_wrapper_and_format_0_has_no_time() {
    let records = [SentRecord::at(0, TimeMs(NOW))];
    for (has_timestamps, time) in [(true, NOW), (false, -1)] {
        let mut batch = SentBatch {
            has_timestamps,
            ..SentBatch::new(Compression::None, &records)
        };
        (batch.header.timestamp_type, batch.header.max_timestamp) =
            (TimestampType::LogAppendTime, TimeMs(7));
        let stored = validate(
            &TimestampPolicy::new(TimestampRules::V0_10),
            &batch,
            0,
            TimeMs(NOW),
        )
        .unwrap();
        assert_eq!(
            (stored.max_timestamp, stored.timestamp(&records[0])),
            (TimeMs(time), TimeMs(time))
        );
    }
}
