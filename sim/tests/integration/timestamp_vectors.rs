//! Replays batches recorded from Kafka's log validator, and compares every field.

use std::path::Path;

use isrlab_protocol::timestamp::{
    BatchHeader, Compression, RecordFault, SentBatch, SentRecord, StoredBatch, TimestampError,
    TimestampLimits, TimestampPolicy, TimestampRules, TimestampType, validate,
};
use isrlab_protocol::{Profile, TimeMs};
use serde::Deserialize;

use crate::common::vectors;

#[derive(Deserialize)]
struct Case {
    name: String,
    version: String,
    magic: Option<u8>,
    source_compression: String,
    target_compression: String,
    topic_timestamp_type: String,
    now: TimeMs,
    difference_max_ms: Option<TimeMs>,
    before_max_ms: Option<TimeMs>,
    after_max_ms: Option<TimeMs>,
    offset_counter: i64,
    records: Vec<InputRecord>,
    wrapper: Option<Wrapper>,
    batch: Option<Header>,
    expect: Expect,
}

#[derive(Deserialize)]
struct InputRecord {
    offset: Option<i64>,
    timestamp: TimeMs,
    log_append_time_bit: Option<bool>,
}

#[derive(Deserialize)]
struct Wrapper {
    timestamp: TimeMs,
    log_append_time_bit: bool,
}

#[derive(Deserialize)]
struct Header {
    base_timestamp: TimeMs,
    max_timestamp: TimeMs,
    log_append_time_bit: bool,
}

#[derive(Deserialize)]
struct Expect {
    accepted: bool,
    offset_counter: i64,
    exception: Option<String>,
    error: Option<String>,
    error_code: Option<i16>,
    message: Option<String>,
    record_errors: Option<Vec<RecordError>>,
    max_timestamp: Option<TimeMs>,
    message_size_maybe_changed: Option<bool>,
    records: Option<Vec<ReadRecord>>,
    shallow: Option<Vec<Shallow>>,
    batches: Option<Vec<Stored>>,
}

#[derive(Deserialize)]
struct RecordError {
    index: usize,
    message: String,
}

#[derive(Deserialize)]
struct ReadRecord {
    offset: i64,
    timestamp: TimeMs,
    timestamp_type: String,
}

/// A stored outer message of format 1, with its inner ones.
#[derive(Deserialize)]
struct Shallow {
    offset: i64,
    timestamp: TimeMs,
    timestamp_type: String,
    compression: String,
    #[serde(default)]
    inner: Vec<ReadRecord>,
}

/// A stored batch of format 2.
#[derive(Deserialize)]
struct Stored {
    base_offset: i64,
    last_offset: i64,
    base_timestamp: TimeMs,
    max_timestamp: TimeMs,
    timestamp_type: String,
    compression: String,
    inner_timestamps: Vec<TimeMs>,
}

fn marked(bit: bool) -> TimestampType {
    if bit {
        TimestampType::LogAppendTime
    } else {
        TimestampType::CreateTime
    }
}

fn policy(case: &Case) -> TimestampPolicy {
    let profile: Profile = case.version.parse().unwrap();
    let rules = profile.timestamp_rules.unwrap();
    let limits = case.difference_max_ms.map(|max| TimestampLimits {
        before_max: max,
        after_max: max,
    });
    TimestampPolicy {
        rules,
        timestamp_type: case.topic_timestamp_type.parse().unwrap(),
        limits: limits.unwrap_or_else(|| TimestampLimits {
            before_max: case.before_max_ms.unwrap(),
            after_max: case.after_max_ms.unwrap(),
        }),
        compression: Some(case.target_compression.parse().unwrap()),
    }
}

fn sent_records(case: &Case) -> Vec<SentRecord> {
    let record = |(index, record): (usize, &InputRecord)| SentRecord {
        inner_offset: record.offset.unwrap_or(index as i64),
        timestamp: record.timestamp,
        timestamp_type: marked(record.log_append_time_bit.unwrap_or(false)),
    };
    case.records.iter().enumerate().map(record).collect()
}

fn sent_batch<'a>(case: &Case, records: &'a [SentRecord]) -> SentBatch<'a> {
    let header = match (&case.wrapper, &case.batch) {
        (Some(wrapper), _) => BatchHeader {
            base_timestamp: TimeMs(-1),
            max_timestamp: wrapper.timestamp,
            timestamp_type: marked(wrapper.log_append_time_bit),
        },
        (None, Some(header)) => BatchHeader {
            base_timestamp: header.base_timestamp,
            max_timestamp: header.max_timestamp,
            timestamp_type: marked(header.log_append_time_bit),
        },
        (None, None) => BatchHeader::of(records),
    };
    SentBatch {
        has_timestamps: case.magic != Some(0),
        compression: case.source_compression.parse().unwrap(),
        header,
        records,
    }
}

fn check_rejected(context: &str, error: &TimestampError, case: &Case) {
    let expect = &case.expect;
    assert_eq!(
        Some(error.exception()),
        expect.exception.as_deref(),
        "{context}: exception"
    );
    let produce_error = error.produce_error();
    assert_eq!(
        Some(produce_error.name()),
        expect.error.as_deref(),
        "{context}: error"
    );
    assert_eq!(
        produce_error.kafka_code(),
        expect.error_code,
        "{context}: error code"
    );
    if let Some(expected) = &expect.record_errors {
        let got: Vec<usize> = error.records.iter().map(|record| record.index).collect();
        let indices: Vec<usize> = expected.iter().map(|record| record.index).collect();
        assert_eq!(got, indices, "{context}: offending records");
        for (record, expected) in error.records.iter().zip(expected) {
            check_message(
                context,
                error,
                record.timestamp,
                record.fault,
                &expected.message,
            );
        }
    } else {
        let [record] = error.records[..] else {
            panic!("{context}: one record ends the check")
        };
        let message = expect.message.as_deref().unwrap();
        check_message(context, error, record.timestamp, record.fault, message);
    }
}

/// Checks that Kafka's error message names the same timestamp and range, or the same type.
fn check_message(
    context: &str,
    error: &TimestampError,
    timestamp: TimeMs,
    fault: RecordFault,
    message: &str,
) {
    let says = |text: &str| {
        assert!(
            message.contains(text),
            "{context}: '{message}' does not say '{text}'"
        )
    };
    match fault {
        RecordFault::OutOfRange => {
            says(&format!("Timestamp {timestamp} of message"));
            says(&format!(
                "within [{}, {}",
                error.allowed.from, error.allowed.to
            ));
        }
        RecordFault::MarkedLogAppendTime => {
            says("Producer should not set timestamp type to LogAppendTime")
        }
        RecordFault::Negative => says(&format!("Invalid negative timestamp {timestamp}")),
    }
}

fn check_accepted(context: &str, stored: &StoredBatch, records: &[SentRecord], expect: &Expect) {
    assert_eq!(
        stored.end_offset, expect.offset_counter,
        "{context}: offset counter"
    );
    assert_eq!(
        Some(stored.max_timestamp),
        expect.max_timestamp,
        "{context}: largest timestamp"
    );
    assert_eq!(
        Some(stored.rebuilt),
        expect.message_size_maybe_changed,
        "{context}: rebuilt"
    );
    let got: Vec<(i64, TimeMs, &str)> = (stored.base_offset..)
        .zip(records)
        .map(|(offset, record)| {
            (
                offset,
                stored.timestamp(record),
                stored.timestamp_type(record).name(),
            )
        })
        .collect();
    let read = expect.records.as_deref().unwrap();
    let expected: Vec<(i64, TimeMs, &str)> = read
        .iter()
        .map(|record| (record.offset, record.timestamp, &*record.timestamp_type))
        .collect();
    assert_eq!(got, expected, "{context}: what a consumer reads");
    if let Some(shallow) = &expect.shallow {
        check_shallow(context, stored, records, shallow);
    }
    if let Some(batches) = &expect.batches {
        let [batch] = &batches[..] else {
            panic!("{context}: one batch is stored")
        };
        check_batch(context, stored, records, batch);
    }
}

fn check_shallow(context: &str, stored: &StoredBatch, records: &[SentRecord], shallow: &[Shallow]) {
    let inner = |record: &SentRecord| {
        (
            stored.inner_timestamp(record),
            stored.inner_type(record).name(),
        )
    };
    let Some(header) = stored.header else {
        assert_eq!(shallow.len(), records.len(), "{context}: stored messages");
        for ((offset, record), expected) in (stored.base_offset..).zip(records).zip(shallow) {
            assert_eq!(
                ((offset, inner(record)), stored.compression.name()),
                (
                    (
                        expected.offset,
                        (expected.timestamp, &*expected.timestamp_type)
                    ),
                    &*expected.compression
                ),
                "{context}: stored message"
            );
        }
        return;
    };
    let [wrapper] = shallow else {
        panic!("{context}: one wrapper is stored")
    };
    assert_eq!(
        (
            stored.end_offset - 1,
            header.max_timestamp,
            header.timestamp_type.name(),
            stored.compression.name()
        ),
        (
            wrapper.offset,
            wrapper.timestamp,
            &*wrapper.timestamp_type,
            &*wrapper.compression
        ),
        "{context}: wrapper"
    );
    let got: Vec<(TimeMs, &str)> = records.iter().map(inner).collect();
    let expected: Vec<(TimeMs, &str)> = wrapper
        .inner
        .iter()
        .map(|record| (record.timestamp, &*record.timestamp_type))
        .collect();
    assert_eq!(got, expected, "{context}: inner messages");
}

fn check_batch(context: &str, stored: &StoredBatch, records: &[SentRecord], batch: &Stored) {
    let header = stored.header.unwrap();
    assert_eq!(
        (stored.base_offset, stored.end_offset - 1),
        (batch.base_offset, batch.last_offset),
        "{context}"
    );
    assert_eq!(
        (
            header.base_timestamp,
            header.max_timestamp,
            header.timestamp_type.name(),
            stored.compression.name()
        ),
        (
            batch.base_timestamp,
            batch.max_timestamp,
            &*batch.timestamp_type,
            &*batch.compression
        ),
        "{context}: header"
    );
    let inner: Vec<TimeMs> = records
        .iter()
        .map(|record| stored.inner_timestamp(record))
        .collect();
    assert_eq!(inner, batch.inner_timestamps, "{context}: inner timestamps");
}

fn run(context: &str, case: &Case) {
    let policy = policy(case);
    let records = sent_records(case);
    let batch = sent_batch(case, &records);
    let result = validate(&policy, &batch, case.offset_counter, case.now);
    // Kafka 4.0 changed only the settings.
    if policy.rules == TimestampRules::V4_0 {
        let rules = TimestampRules::V3_6;
        let earlier = validate(
            &TimestampPolicy { rules, ..policy },
            &batch,
            case.offset_counter,
            case.now,
        );
        let records = |error: TimestampError| error.records;
        assert_eq!(
            earlier.map_err(records),
            result.clone().map_err(records),
            "{context}"
        );
    }
    match result {
        Ok(stored) => {
            assert!(
                case.expect.accepted,
                "{context}: Kafka rejected it: {:?}",
                case.expect.message
            );
            check_accepted(context, &stored, &records, &case.expect);
            assert_eq!(
                stored.compression,
                case.target_compression.parse::<Compression>().unwrap()
            );
        }
        Err(error) => {
            assert!(
                !case.expect.accepted,
                "{context}: Kafka accepted it; we say {error:?}"
            );
            check_rejected(context, &error, case);
        }
    }
}

/// Runs all recordings of a folder; returns (files, cases, rejected ones).
fn run_folder(folder: &Path) -> (usize, usize, usize) {
    let (mut cases, mut rejected) = (0, 0);
    let files = vectors::for_each(folder, |file, case: Case| {
        run(&format!("{}, case {}", file.display(), case.name), &case);
        cases += 1;
        rejected += usize::from(!case.expect.accepted);
    });
    (files, cases, rejected)
}

#[test]
fn timestamp_vectors_of_the_project() {
    // The counts are those of the recordings: a file that went missing is noticed.
    assert_eq!(
        run_folder(&vectors::project_folder("timestamps")),
        (4, 2557, 587)
    );
}

#[test]
#[ignore = "needs a folder of recordings in TIMESTAMP_VECTORS"]
fn timestamp_vectors_of_the_folder_named_by_timestamp_vectors() {
    vectors::run_named_by("TIMESTAMP_VECTORS", run_folder);
}
