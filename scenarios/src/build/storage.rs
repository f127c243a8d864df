//! Builds the stored records, the retention and the flush policy of each topic.
//!
//! The *stored records* are in the logs at time 0, and the key `size` gives their bytes. *Retention* deletes
//! old segments of a log. A topic's own setting takes precedence over the brokers' `log.*` setting.

use isrlab_protocol::TimeMs;
use isrlab_protocol::node::CLOCK_AT_START_MS;
use isrlab_protocol::value::MILLIS_MAX;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{ClusterSpec, FlushPolicy, Retention, StorageSpec};

use super::{Blueprint, set};
use crate::file::{ClusterSettings, Topic};
use crate::text::diagnostic::Problem;

/// The size of the stored records of a topic without a producer.
pub(super) const DEFAULT_RECORD_BYTES: u32 = 1_000;
/// The limit for all topics together. Sums of offsets then fit into 64 bits.
const STORED_BYTES_MAX: u64 = 1_000_000_000_000_000_000;

const MINUTE: TimeMs = TimeMs(60_000);
const HOUR: TimeMs = TimeMs(3_600_000);

/// Sets the storage of each topic in `spec`.
pub(super) fn apply(
    blueprint: &Blueprint,
    settings: &ClusterSettings,
    spec: &mut ClusterSpec,
) -> Result<(), Problem> {
    let tables = blueprint.root.zip("topic", &blueprint.file.topics);
    let mut total_bytes = 0;
    for (index, (table, at)) in tables.enumerate() {
        let size = table.size.map_or(0, u64::from);
        total_bytes += size;
        if total_bytes > STORED_BYTES_MAX {
            let accepted = "at most 1000000TB in all topics together";
            return at.refuse("size", "is too large", accepted);
        }
        if table.record_bytes.is_some() && table.size.is_none() {
            return at.refuse(
                "record.bytes",
                "has no effect here",
                "a topic with a `size`",
            );
        }
        if size > 0 && at.keys().iter().any(|key| key.starts_with("earlier.")) {
            let message = "cannot be combined with the `earlier.` keys, which also fill the log";
            return at.refuse("size", message, "only one of the two");
        }

        let first_producer = spec
            .application_producers()
            .iter()
            .find(|producer| producer.topic == index);
        let mut record_bytes =
            first_producer.map_or(DEFAULT_RECORD_BYTES, |producer| producer.record_bytes);
        set(&mut record_bytes, table.record_bytes);
        spec.topics[index].storage = StorageSpec {
            records: size.div_ceil(record_bytes.into()),
            record_bytes,
            retention: retention(table, settings),
            max_message_bytes: table.max_message_bytes.map(Into::into),
            flush: flush_policy(table, settings),
        };
    }
    Ok(())
}

/// Returns when the replicas of a topic flush their logs (`KafkaConfig.logFlushIntervalMs`).
fn flush_policy(table: &Topic, settings: &ClusterSettings) -> FlushPolicy {
    // Kafka writes "never" as the largest `long`.
    let finite =
        |millis: u64| (millis < MILLIS_MAX as u64).then(|| SimDuration::from_millis(millis));
    let records = table
        .flush_messages
        .or(settings.log_flush_interval_messages);
    let check_ms = settings
        .log_flush_scheduler_interval_ms
        .map(|millis| millis.0);
    let age = table.flush_ms.or(settings.log_flush_interval_ms);
    let age_ms = age.map(|millis| millis.0).or(check_ms);

    FlushPolicy {
        records: records.filter(|&records| records < i64::MAX),
        age: age_ms.and_then(finite),
        check_interval: check_ms.and_then(finite),
    }
}

/// Returns the retention of a topic; `None` if it has no limit. As in Kafka, the setting with the finest unit counts.
pub(super) fn retention(table: &Topic, settings: &ClusterSettings) -> Option<Retention> {
    let default = Retention::DEFAULT;
    let scaled = |value: Option<i32>, unit: TimeMs| value.map(|count| unit * count.into());
    let given_time = table
        .retention_ms
        .or(settings.log_retention_ms)
        .map(|millis| TimeMs(millis.0 as i64))
        .or(scaled(settings.log_retention_minutes, MINUTE))
        .or(scaled(settings.log_retention_hours, HOUR));
    let segment_time = table
        .segment_ms
        .or(settings.log_roll_ms)
        .map(|millis| TimeMs(millis.0 as i64))
        .or(scaled(settings.log_roll_hours, HOUR));

    // -1 means no limit, both for the time and for the bytes. `Millis` and `Bytes` hold it in a `u64`, so
    // `as i64` restores the sign.
    let time = given_time.unwrap_or(default.time);
    let has_time_limit = time >= TimeMs::ZERO;
    let bytes = table
        .retention_bytes
        .or(settings.log_retention_bytes)
        .and_then(|bytes| u64::try_from(bytes.0 as i64).ok());
    let segment_bytes = table.segment_bytes.or(settings.log_segment_bytes);
    // The size of a segment matters even if nothing is deleted, because the leader refuses a larger batch.
    if bytes.is_none() && !has_time_limit && segment_bytes.is_none() {
        return None;
    }

    // Stored records are spread over the retention time only if the scenario sets one.
    let stored_age = match given_time {
        Some(time) if table.size.is_some() => time,
        _ => TimeMs::ZERO,
    };
    Some(Retention {
        bytes,
        time: if has_time_limit { time } else { TimeMs::MAX },
        segment_bytes: segment_bytes.map_or(default.segment_bytes, u64::from),
        segment_time: segment_time.unwrap_or(default.segment_time),
        stored_age: stored_age.clamp(TimeMs::ZERO, CLOCK_AT_START_MS),
    })
}
