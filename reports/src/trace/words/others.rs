//! Lines about timestamps, lags and invariants.

use super::{Teller, broker, grouped};
use crate::trace::line::{Line, Value};
use crate::trace::names::Actor;
use isrlab_sim::cluster::{BatchOutcome, LagSample, TimestampCheck};
use isrlab_sim::history::Violation;
use isrlab_sim::protocol::timestamp::RejectedRecord;

impl Teller<'_> {
    /// The line of a batch that was rejected for its timestamps; none for one that was not.
    pub fn timestamps_checked(&self, batch: &TimestampCheck<'_>) -> Option<Line> {
        let BatchOutcome::Rejected(error) = batch.outcome else { return None };
        let leader = self.state.partition(batch.partition).leader;
        let first: Option<&RejectedRecord> = error.records.first();
        let line = self.partition_line("timestamps-rejected", batch.partition, Actor::Broker(leader));
        Some(
            line.field("broker", broker(leader))
                .field("records", Value::Count(batch.batch.records.len() as u64))
                .field("exception", Value::Text(error.exception().to_owned()))
                .field("error", Value::Text(error.produce_error().name().to_owned()))
                .field("reason", Value::Text(error.to_string()))
                .field("broker_clock_ms", Value::Int(batch.broker_clock))
                .field("timestamp_ms", Value::maybe(first.map(|record| record.timestamp)))
                .field("allowed_from_ms", Value::Int(error.allowed.from))
                .field("allowed_to_ms", Value::Int(error.allowed.to))
                .words(format!("{}: {error}", self.names.partition(batch.partition))),
        )
    }

    /// The line of a lag that was looked at.
    pub fn lag(&self, sample: &LagSample<'_>) -> Line {
        let actor = self.names.find_lag_actor(sample.actor);
        let name = Value::Text(sample.actor.to_owned());
        let (mirror, group) = match actor {
            Actor::Mirror(_) => (name, Value::Null),
            _ => (Value::Null, name),
        };
        let reported = sample.reported.map_or("unknown".to_owned(), grouped);
        self.begin("lag", actor)
            .field("mirror", mirror)
            .field("group", group)
            .on_partition(self.names, sample.partition)
            .field("rule", Value::Text(sample.rule.to_owned()))
            .field("reported_messages", Value::maybe(sample.reported))
            .field("true_messages", Value::Int(sample.truth))
            .words(format!(
                "{}: {} reports {reported}, truly {}",
                self.names.partition(sample.partition),
                sample.rule,
                grouped(sample.truth)
            ))
    }

    pub fn violation(&self, violation: &Violation) -> Line {
        let Violation { property, cause, at, partition, .. } = *violation;
        let leader = self.state.partition(partition).leader;
        (self.begin("violation", Actor::Broker(leader)).on_partition(self.names, partition))
            .field("broker", broker(leader))
            .field("property", Value::Text(property.name().to_owned()))
            .field("cause", Value::Text(cause.name().to_owned()))
            .words(format!("{} is violated since {at} (cause: {})", property.name(), cause.name()))
    }
}
