//! Builds the fields and the description of each kind of line.

mod fetches;
mod replication;
mod requests;

use isrlab_sim::cluster::trace::{Subject, TraceEvent};
use isrlab_sim::cluster::{BatchOutcome, LagSample, TimestampCheck};
use isrlab_sim::cluster::{InvariantResult, InvariantViolation};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::Violation;

use super::json::{JsonObject, exact_ms};
use super::line::Line;
use super::names::{Actor, Names};
use super::state::State;
use crate::human;

/// Builds the lines of one simulator event.
#[derive(Clone, Copy)]
pub struct TraceFormatter<'a> {
    pub names: &'a Names<'a>,
    pub state: &'a State,
    pub at: SimTime,
    /// Number of the event in the run.
    pub event: u64,
}

impl<'a> TraceFormatter<'a> {
    pub fn trace_event(self, event: &TraceEvent<'_>) -> Line<'a> {
        match event {
            TraceEvent::Handled { kind, subject } => self.handled(kind, subject),
            TraceEvent::Deferred {
                kind,
                subject,
                broker,
            } => self.deferred(kind, subject, *broker),
            _ => (self.request_event(event))
                .or_else(|| self.fetch_event(event))
                .or_else(|| self.replication_event(event))
                .expect("every trace event has a kind of line"),
        }
    }

    /// Describes an event from the simulator's queue.
    fn handled(self, kind: &'static str, subject: &Subject<'_>) -> Line<'a> {
        let step_line = |key, actor, partition, step: &str| {
            let line = self.line(kind, actor).field(key, self.names.short(actor));
            line.partition(partition).field("step", step).describe(step)
        };
        match *subject {
            Subject::Arrival(arrival) => self.arrival_line(kind, arrival),
            Subject::Request(request) => self.handled_request(kind, &request),
            Subject::Fetch(fetch) => self.handled_fetch(kind, &fetch),
            Subject::Connection { producer, broker } => self
                .line(kind, Actor::Producer(producer))
                .field("producer", self.names.short(Actor::Producer(producer)))
                .broker("broker", broker)
                .describe(format!("checks the oldest request to broker {broker}")),
            Subject::Broker(id) => self
                .line(kind, Actor::Broker(id))
                .broker("broker", id)
                .describe("checks for out-of-sync followers"),
            Subject::Mirror {
                mirror,
                step,
                partition,
            } => step_line("mirror", Actor::Mirror(mirror), partition, step),
            Subject::ShareGroup {
                group,
                step,
                member,
                offsets,
                partition,
            } => {
                let by = member.map_or(String::new(), |member| format!(" by member {member}"));
                let of = offsets.map_or(String::new(), |(first, last)| {
                    format!(": offsets {first} to {last}")
                });
                step_line("group", Actor::ShareGroup(group), partition, step)
                    .field("member", member)
                    .field("first_offset", offsets.map(|(first, _)| first))
                    .field("last_offset", offsets.map(|(_, last)| last))
                    .describe(by + &of)
            }
            Subject::Fault(fault) => {
                let (name, broker) = (self.names.fault(fault), self.names.fault_broker(fault));
                let verb = if kind == "fault-starts" {
                    "begins"
                } else {
                    "ends"
                };
                Line {
                    receiver: broker.map(Actor::Broker),
                    ..self.line(kind, Actor::Faults)
                }
                .field("fault", name)
                .broker("broker", broker)
                .describe(format!("{name} {verb}"))
            }
        }
    }

    /// Describes an event that waits for a paused broker.
    fn deferred(self, kind: &str, subject: &Subject<'_>, broker: i32) -> Line<'a> {
        let mut line = self.line("put-aside", Actor::Broker(broker));
        let (mut request_number, mut fetch_number) = (None, None);
        match subject {
            Subject::Request(request) => {
                request_number = Some(self.state.request_number(request));
                line.partitions.push(request.partition);
            }
            Subject::Fetch(fetch) => {
                fetch_number = Some(fetch.number);
                line.partitions
                    .extend(fetch.partitions().map(|(partition, _)| partition));
                line.brokers.extend([fetch.follower, fetch.leader]);
            }
            _ => {}
        }
        line.field("what", kind)
            .broker("broker", broker)
            .field("request", request_number)
            .field("fetch", fetch_number)
            .describe(format!("{kind} waits for the end of the pause"))
    }

    /// Returns `None` if the batch was accepted.
    pub fn rejected_timestamps(self, check: &TimestampCheck<'_>) -> Option<Line<'a>> {
        let BatchOutcome::Rejected(error) = check.outcome else {
            return None;
        };
        let line = self
            .replica_line(
                "timestamps-rejected",
                check.partition,
                self.leader(check.partition),
            )
            .field("records", check.batch.records.len())
            .field("exception", error.exception())
            .field("error", error.produce_error().name())
            .field("reason", error.to_string())
            .field("broker_clock_ms", check.broker_clock)
            .field(
                "timestamp_ms",
                error.records.first().map(|record| record.timestamp),
            )
            .field("allowed_from_ms", error.allowed.from)
            .field("allowed_to_ms", error.allowed.to);
        Some(line.describe_partition(error))
    }

    /// Describes a mirror's or share group's reported lag and its actual lag, in records.
    pub fn lag(self, sample: &LagSample<'_>) -> Line<'a> {
        let actor = self.names.lag_actor(sample.actor);
        let is_mirror = matches!(actor, Actor::Mirror(_));
        let reported = sample.reported.map_or("unknown".to_owned(), count);
        self.line("lag", actor)
            .field("mirror", is_mirror.then_some(sample.actor))
            .field("group", (!is_mirror).then_some(sample.actor))
            .partition(sample.partition)
            .field("rule", sample.rule)
            .field("reported_messages", sample.reported)
            .field("true_messages", sample.truth)
            .describe_partition(format!(
                "{} reports {reported}, true lag {}",
                sample.rule,
                count(sample.truth)
            ))
    }

    pub fn violation(self, violation: &Violation) -> Line<'a> {
        let (property, cause) = (violation.property.name(), violation.cause.name());
        self.replica_line(
            "violation",
            violation.partition,
            self.leader(violation.partition),
        )
        .field("property", property)
        .field("cause", cause)
        .describe(format!(
            "{property} is violated since {} (cause: {cause})",
            violation.at
        ))
    }

    pub fn invariant_violation(
        self,
        result: &InvariantResult,
        first: &InvariantViolation,
    ) -> Line<'a> {
        let InvariantResult { name, text, .. } = result;
        let InvariantViolation {
            at,
            partition,
            follower,
            event,
            state,
        } = first;
        let broker = follower.unwrap_or(self.leader(*partition));
        self.replica_line("violation", *partition, broker)
            .field("property", name.as_str())
            .field("cause", event.as_str())
            .describe(format!(
                "{name} ({text}) is violated at {at}: {event}; {state}"
            ))
    }

    fn line(self, kind: &'static str, actor: Actor) -> Line<'a> {
        Line {
            names: self.names,
            at: self.at,
            event: self.event,
            kind,
            actor,
            receiver: None,
            sends: false,
            brokers: Vec::new(),
            partitions: Vec::new(),
            fields: JsonObject::new(),
            description: String::new(),
        }
    }

    /// Starts a line about one broker's replica of a partition.
    fn replica_line(self, kind: &'static str, partition: usize, broker: i32) -> Line<'a> {
        self.line(kind, Actor::Broker(broker))
            .partition(partition)
            .broker("broker", broker)
    }

    fn leader(self, partition: usize) -> i32 {
        self.state.leaders[partition]
    }
}

/// Formats a number for a description.
fn count(value: i64) -> String {
    human::count(value as f64)
}

fn record_count(records: i64) -> String {
    if records == 0 {
        "no records".to_owned()
    } else {
        human::plural(records as f64, "record", "records")
    }
}

/// Formats the size of a batch: `2 records, 200 bytes`.
fn batch_size(records: i64, bytes: u64) -> String {
    format!(
        "{}, {}",
        record_count(records),
        human::plural(bytes as f64, "byte", "bytes")
    )
}

/// Formats a duration without rounding: `25 ms`, `0.3 ms`.
fn millis(duration: SimDuration) -> String {
    format!("{} ms", exact_ms(duration))
}
