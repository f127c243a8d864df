//! The stored records and the retention of topics.

use isrlab_sim::protocol::TimeMs;
use isrlab_sim::protocol::node::CLOCK_AT_START_MS;
use isrlab_sim::spec::{ClusterSpec, Retention, StorageSpec};

use super::{Blueprint, set};
use crate::diagnostic::Problem;
use crate::file::{ClusterSettings, Topic};

/// The size of the stored records of a topic without a producer.
pub(super) const DEFAULT_RECORD_BYTES: u32 = 1_000;
/// The limit for all topics together. Sums of offsets then fit into 64 bits.
const STORED_BYTES_MAX: u64 = 1_000_000_000_000_000_000;

pub(super) fn apply(
    blueprint: &Blueprint,
    settings: &ClusterSettings,
    spec: &mut ClusterSpec,
) -> Result<(), Problem> {
    // The producers of mirrors come last.
    let producers = &spec.producers[..spec.producers.len() - spec.lag.tasks()];
    let tables = blueprint.root.zip("topic", &blueprint.file.topics);
    let mut total = 0;
    for (index, (table, at)) in tables.enumerate() {
        let size = table.size.map_or(0, u64::from);
        let first = producers.iter().find(|producer| producer.topic == index);
        let mut record_bytes = first.map_or(DEFAULT_RECORD_BYTES, |first| first.record_bytes);
        set(&mut record_bytes, table.record_bytes);
        total += size;
        if total > STORED_BYTES_MAX {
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
        spec.topics[index].storage = StorageSpec {
            records: size.div_ceil(record_bytes.into()),
            record_bytes,
            retention: retention(table, settings),
            max_message_bytes: table.max_message_bytes.map(Into::into),
        };
    }
    Ok(())
}

/// Returns `None` if the topic has no limit. As in Kafka, the setting with the finest unit counts.
pub(super) fn retention(table: &Topic, settings: &ClusterSettings) -> Option<Retention> {
    let default = Retention::DEFAULT;
    let scaled = |value: Option<i32>, unit_ms: i64| value.map(|it| TimeMs(unit_ms) * it.into());
    let given = table
        .retention_ms
        .or(settings.log_retention_ms)
        .map(|millis| TimeMs(millis.0 as i64))
        .or(scaled(settings.log_retention_minutes, 60_000))
        .or(scaled(settings.log_retention_hours, 3_600_000));
    let segment_time = table
        .segment_ms
        .or(settings.log_roll_ms)
        .map(|millis| TimeMs(millis.0 as i64))
        .or(scaled(settings.log_roll_hours, 3_600_000));
    // -1 means no limit.
    let time = given.or(Some(default.time)).filter(|it| it.0 >= 0);
    let bytes = table
        .retention_bytes
        .or(settings.log_retention_bytes)
        .and_then(|bytes| u64::try_from(bytes.0 as i64).ok());
    let segment_bytes = table.segment_bytes.or(settings.log_segment_bytes);
    let stored_age = table.size.and(given).unwrap_or_default();
    (bytes.is_some() || time.is_some() || segment_bytes.is_some()).then(|| Retention {
        bytes,
        time: time.unwrap_or(TimeMs::MAX),
        segment_bytes: segment_bytes.map_or(default.segment_bytes, u64::from),
        segment_time: segment_time.unwrap_or(default.segment_time),
        stored_age: stored_age.clamp(TimeMs::ZERO, CLOCK_AT_START_MS),
    })
}
