//! `timestamps.csv`: the timestamp of each record, as sent and as stored.

use isrlab_runner::layout::PartitionName;
use isrlab_sim::cluster::clock::ClockSpec;
use isrlab_sim::cluster::{BatchOutcome, ClusterSpec, Event, Observer, TimestampCheck};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::timestamp::{NO_TIMESTAMP, TimestampError};

use super::{Columns, Table, Writer};
use crate::recording::timestamps::record_fault;

pub struct Timestamps;

pub struct Row<'a> {
    name: &'a PartitionName,
    batch: &'a TimestampCheck<'a>,
    policy: &'a str,
    /// The record's index in the batch.
    index: usize,
}

impl Row<'_> {
    fn error(&self) -> Option<&TimestampError> {
        match self.batch.outcome {
            BatchOutcome::Rejected(error) => Some(error),
            BatchOutcome::Appended(_) => None,
        }
    }
}

impl Table for Timestamps {
    type Row<'a> = Row<'a>;
    const NAME: &'static str = "timestamps";
    const ROW: &'static str = "one record of a batch whose timestamps a leader checked";
    const NOTE: &'static str = "Written during the run. Only scenarios with a timestamp policy for a topic have this file.";
    const APPLIES: fn(&ClusterSpec) -> bool =
        |spec| spec.topics.iter().any(|topic| topic.timestamps.is_some());

    fn columns() -> Columns<Self> {
        const SINCE: &str = "ms since 1970";
        Columns::<Self>::new()
            .time(
                "Virtual time at which the leader handled the batch.",
                |row| row.batch.at,
            )
            .partition(|row| row.name)
            .value(
                "offset",
                "offset",
                "The record's offset. Empty if its batch was rejected.",
                |row| match row.batch.outcome {
                    BatchOutcome::Appended(stored) => Some(stored.base_offset + row.index as i64),
                    BatchOutcome::Rejected(_) => None,
                },
            )
            .text(
                "policy",
                "text",
                "The topic's timestamp rules, `message.timestamp.type` and limits.",
                |row| row.policy,
            )
            .value(
                "made_ms",
                SINCE,
                "When the record was created, by a correct clock.",
                |row| ClockSpec::default().read_ms(row.batch.created[row.index]),
            )
            .value(
                "broker_clock_ms",
                SINCE,
                "The time on the leader's clock.",
                |row| row.batch.broker_clock,
            )
            .value(
                "sent_ms",
                SINCE,
                "The timestamp that the producer sent. Empty for none (−1).",
                |row| timestamp_if_set(row.batch.batch.records[row.index].timestamp),
            )
            .value(
                "stored_ms",
                SINCE,
                "The timestamp that a consumer reads. Empty if none was stored.",
                |row| match row.batch.outcome {
                    BatchOutcome::Appended(stored) => {
                        timestamp_if_set(stored.timestamp(&row.batch.batch.records[row.index]))
                    }
                    BatchOutcome::Rejected(_) => None,
                },
            )
            .text(
                "outcome",
                "appended, rejected",
                "A batch is appended or rejected as a whole, including its valid records.",
                |row| {
                    if row.error().is_some() {
                        "rejected"
                    } else {
                        "appended"
                    }
                },
            )
            .text(
                "error",
                "name",
                "Kafka's name for the error in the response. Empty if there was none.",
                |row| row.error().map_or("", |error| error.produce_error().name()),
            )
            .text(
                "fault",
                "out-of-range, marked-log-append-time, negative",
                "The reason why this record is invalid. Empty if it is valid.",
                |row| {
                    row.error()
                        .and_then(|error| record_fault(error, row.index))
                        .unwrap_or("")
                },
            )
    }
}

impl Observer for Writer<Timestamps> {
    fn event(&mut self, _: SimTime, event: &Event<'_>) {
        if let Event::Timestamps(batch) = event {
            let (layout, policy) = (self.layout.clone(), batch.policy.to_string());
            let name = &layout.partitions[batch.partition];
            for index in 0..batch.batch.records.len() {
                self.push(&Row {
                    name,
                    batch,
                    policy: &policy,
                    index,
                });
            }
        }
    }
}

fn timestamp_if_set(timestamp: i64) -> Option<i64> {
    (timestamp != NO_TIMESTAMP).then_some(timestamp)
}
