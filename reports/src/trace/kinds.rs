//! The kinds of lines in a trace, and their fields in JSON Lines.
//!
//! These tables define the values of `--kind` and generate `docs/reference/trace.md`.

#[derive(Clone, Copy, Debug)]
pub struct Kind {
    pub name: &'static str,
    pub meaning: &'static str,
    /// Names from [`FIELDS`].
    pub fields: &'static [&'static str],
}

#[derive(Clone, Copy, Debug)]
pub struct Field {
    pub name: &'static str,
    /// The unit, or the possible values.
    pub unit: &'static str,
    pub meaning: &'static str,
}

const fn kind(name: &'static str, meaning: &'static str, fields: &'static [&'static str]) -> Kind {
    Kind {
        name,
        meaning,
        fields,
    }
}

const fn field(name: &'static str, unit: &'static str, meaning: &'static str) -> Field {
    Field {
        name,
        unit,
        meaning,
    }
}

/// The fields that every line has.
#[rustfmt::skip]
pub(super) const COMMON: [Field; 3] = [
    field("time_ms", "ms", "Virtual time, with decimals down to the nanosecond."),
    field("event", "number", "The number of the simulator event in the run, from 1. All lines caused by one event have the same number."),
    field("kind", "name", "The kind of the line."),
];

const REQUEST: &[&str] = &[
    "request",
    "producer",
    "partition",
    "broker",
    "records",
    "bytes",
    "acks",
    "retries",
];
const FETCH: &[&str] = &["fetch", "follower", "leader", "partitions"];

/// All kinds of lines. The simulator's `EVENT_KINDS` come first, in the same order.
#[rustfmt::skip]
pub const KINDS: [Kind; 45] = [
    kind("request-arises", "A producer creates a request.",
        &["producer", "partition", "records", "bytes"]),
    kind("produce-arrives", "A produce request arrives at its broker.",
        REQUEST),
    kind("produce-served", "A request handler finishes a produce request.",
        REQUEST),
    kind("produce-answered", "The response to a produce request arrives at its producer.",
        &["request", "producer", "partition", "broker", "records", "bytes", "acks", "retries", "error", "latency_ms"]),
    kind("request-timeout-check", "A producer checks whether its oldest request on a connection has timed out.",
        &["producer", "broker"]),
    kind("fetcher-starts", "A fetcher sends its first fetch.",
        FETCH),
    kind("fetch-arrives", "A fetch arrives at the leader.",
        FETCH),
    kind("fetch-served", "A request handler finishes a fetch.",
        FETCH),
    kind("fetch-wait-check", "The leader checks whether a fetch has waited for `replica.fetch.wait.max.ms`.",
        FETCH),
    kind("fetch-answered", "The response to a fetch arrives at the follower.",
        &["fetch", "follower", "leader", "partitions", "records", "latency_ms"]),
    kind("isr-check", "A broker checks its ISRs (`isr-expiration`).",
        &["broker"]),
    kind("fault-starts", "A fault begins.",
        &["fault", "broker"]),
    kind("fault-ends", "A fault ends.",
        &["fault", "broker"]),
    kind("mirror-step", "A mirror takes a step.",
        &["mirror", "partition", "step"]),
    kind("share-step", "A share group takes a step.",
        &["group", "partition", "step", "member", "first_offset", "last_offset"]),
    kind("leader-changed", "The controller gives a partition another leader, or none.",
        &["partition", "former_leader", "leader", "leader_epoch", "by"]),
    kind("broker-changed", "A broker stops, starts, registers, or is fenced or unfenced.",
        &["broker", "change"]),
    kind("put-aside", "An event for a paused broker is postponed until the pause ends.",
        &["what", "broker", "request", "fetch"]),
    kind("request-refused", "A producer cannot create a request because `buffer.memory` is full.",
        &["producer", "partition", "records", "bytes"]),
    kind("request-waits", "A request waits at its producer, for a free slot on the connection (`max.in.flight.requests.per.connection`) or behind a retry.",
        REQUEST),
    kind("request-sent", "A producer sends a request.",
        &["request", "producer", "partition", "broker", "records", "bytes", "acks", "retries", "arrives_ms"]),
    kind("request-queued", "A request waits at the broker behind another one of the same connection.",
        REQUEST),
    kind("request-dropped", "The broker drops a request because the producer has closed the connection.",
        REQUEST),
    kind("request-answered", "The broker sends the response to a request; with `acks=0` it only finishes the request.",
        &["request", "producer", "partition", "broker", "records", "bytes", "acks", "retries", "error", "arrives_ms"]),
    kind("request-timed-out", "A request has had no response for `request.timeout.ms`.",
        REQUEST),
    kind("request-retries", "A request will be sent again after `retry.backoff.ms`.",
        &["request", "producer", "partition", "broker", "records", "bytes", "acks", "retries", "error", "due_ms"]),
    kind("request-failed", "A request fails permanently.",
        &["request", "producer", "partition", "broker", "records", "bytes", "acks", "retries", "error"]),
    kind("timestamps-rejected", "The leader rejects a whole batch because of its timestamps.",
        &["partition", "broker", "records", "exception", "error", "reason", "broker_clock_ms", "timestamp_ms", "allowed_from_ms", "allowed_to_ms"]),
    kind("appended", "Records are appended to a log: on the leader by a producer, on a follower by a fetch.",
        &["partition", "broker", "leads", "source", "request", "records", "from_offset", "leo"]),
    kind("hw-moved", "A high watermark changes. A follower's can fall, because it copies the leader's.",
        &["partition", "broker", "leads", "from_offset", "hw"]),
    kind("fetch-sent", "A follower sends a fetch.",
        &["fetch", "follower", "leader", "partitions", "arrives_ms"]),
    kind("fetch-read", "The leader reads one partition for a fetch and updates its state of the follower.",
        &["fetch", "follower", "leader", "partition", "fetch_offset", "records", "leo", "hw", "behind_messages"]),
    kind("caught-up", "A fetch updates the follower's last caught-up time on the leader.",
        &["partition", "leader", "follower", "from_ms", "to_ms"]),
    kind("fetch-waits", "A fetch waits at the leader (in purgatory) because it found fewer bytes than `replica.fetch.min.bytes`.",
        &["fetch", "follower", "leader", "partitions", "deadline_ms"]),
    kind("fetch-answered-sent", "The leader sends the response to a fetch.",
        &["fetch", "follower", "leader", "partitions", "records", "bytes", "waited_ms", "arrives_ms"]),
    kind("isr-judged", "The ISR check evaluates one follower in the ISR.",
        &["partition", "leader", "follower", "lag_ms", "limit_ms", "behind_messages", "limit_messages", "last_caught_up_ms", "known_leo", "out_of_sync"]),
    kind("isr-shrink", "Replicas leave the ISR in one change.",
        &["partition", "leader", "replicas", "cause", "lags_ms", "old_isr", "new_isr", "leo", "hw"]),
    kind("isr-expand", "A replica joins the ISR.",
        &["partition", "leader", "replicas", "cause", "lags_ms", "old_isr", "new_isr", "leo", "hw"]),
    kind("elected", "A leader is elected or re-elected. All replicas know immediately.",
        &["partition", "leader", "former_leader", "leo", "hw"]),
    kind("election-refused", "An election does not take place: the candidate is down, outside the ISR, or already the leader.",
        &["partition", "broker"]),
    kind("truncated", "A replica truncates its log for a new leader.",
        &["partition", "broker", "from_offset", "leo"]),
    kind("lag", "A sample of the lag of a mirror or share group, by one lag rule.",
        &["mirror", "group", "partition", "rule", "reported_messages", "true_messages"]),
    kind("violation", "A property or an invariant is violated by the history up to the end of the window. These lines come last.",
        &["partition", "broker", "property", "cause"]),
    kind("begin", "First line, in JSON Lines only: the run and the window.",
        &["scenario", "profile", "seed", "version", "from_ms", "until_ms"]),
    kind("end", "Last line, in JSON Lines only.",
        &["lines", "left_out_lines", "events_in_window", "run"]),
];

/// The fields that depend on the kind, sorted by name.
#[rustfmt::skip]
pub const FIELDS: [Field; 69] = [
    field("acks", "0, 1, all", "`acks` of the producer."),
    field("allowed_from_ms", "ms", "The earliest accepted timestamp, on the broker's clock."),
    field("allowed_to_ms", "ms", "The latest accepted timestamp, on the broker's clock."),
    field("arrives_ms", "ms", "Virtual time of arrival; null if the producer does not wait for the response, or if the message shares a card, disk or link."),
    field("behind_messages", "records", "The leader's log end offset minus the follower's as the leader knows it; null if unknown."),
    field("broker", "broker id",
        "The broker that receives the request, has the log or high watermark, or is affected by the fault; null if the fault affects no single broker."),
    field("broker_clock_ms", "ms", "The time on the leader's clock."),
    field("by", "leader, fence, unfence, register, shutdown, reassign", "Operation with which the controller changed the leader."),
    field("bytes", "bytes", "Size of the records."),
    field("cause", "name", "Why the replicas left or joined, one value for each of `replicas`: `lag-time`, `lag-messages`, `rule` or `fetch`. For a violation: its cause, or the event that violated an invariant."),
    field("change", "name", "The change of the broker's state, such as `stopped` or `fenced`."),
    field("deadline_ms", "ms", "Latest virtual time at which the wait ends."),
    field("due_ms", "ms", "Virtual time of the retry."),
    field("error", "name", "Kafka's name of the error in the response; null if there is none."),
    field("events_in_window", "number", "Simulator events in the window, including those without a line."),
    field("exception", "name", "Kafka's class name of the exception."),
    field("fault", "name", "The fault's name in the scenario."),
    field("fetch", "number", "The number of the fetch, counted from 1 for each fetcher; 0 when a fetcher starts."),
    field("fetch_offset", "offset", "The first offset that the follower requests."),
    field("first_offset", "offset", "The first offset that a member acknowledges; null for other steps."),
    field("follower", "broker id", "The follower's broker."),
    field("former_leader", "broker id", "The previous leader."),
    field("from_ms", "ms", "`caught-up`: the previous caught-up time, null if never. `begin`: the start of the window."),
    field("from_offset", "offset", "The previous log end offset, or for `hw-moved` the previous high watermark."),
    field("group", "name", "The share group."),
    field("hw", "offset", "The high watermark; for `fetch-read` the leader's."),
    field("known_leo", "offset", "The follower's log end offset as the leader knows it; −1 if unknown."),
    field("lag_ms", "ms",
        "Time since the leader last considered the follower caught up (`max-messages`: since its last fetch); null if never."),
    field("lags_ms", "ms", "`lag_ms` for each of `replicas`."),
    field("last_caught_up_ms", "ms", "Virtual time at which the follower was last caught up; negative if before the run, null if never."),
    field("last_offset", "offset", "The last offset that a member acknowledges; null for other steps."),
    field("latency_ms", "ms", "Time since the request was created or the fetch was sent."),
    field("leader", "broker id", "The leader's broker."),
    field("leader_epoch", "number", "The leader epoch after the change."),
    field("leads", "true, false", "Whether the broker leads the partition."),
    field("left_out_lines", "number", "Lines of the window that `--limit` omitted."),
    field("leo", "offset", "The log end offset after the change; for `fetch-read` the leader's."),
    field("limit_messages", "records", "`replica.lag.max.messages`; null if the ISR rule does not use it."),
    field("limit_ms", "ms", "`replica.lag.time.max.ms`; null under a custom ISR rule."),
    field("lines", "number", "Lines in this trace, without `begin` and `end`."),
    field("member", "number", "The member of the share group that fetches or acknowledges, counted from 1; null for other steps."),
    field("mirror", "name", "The mirror."),
    field("new_isr", "broker ids", "The ISR after the change, in the order of the assignment."),
    field("old_isr", "broker ids", "The ISR before the change."),
    field("out_of_sync", "true, false", "Whether the follower is removed from the ISR."),
    field("partition", "name", "The partition, as `topic-number`."),
    field("partitions", "names", "The partitions in the fetch."),
    field("producer", "name", "The producer."),
    field("profile", "name", "The Kafka version or ISR rule."),
    field("property", "name", "The violated property or invariant."),
    field("reason", "sentence", "Which records were rejected, and why."),
    field("records", "number", "Number of records."),
    field("replicas", "broker ids", "The replicas that left or joined."),
    field("reported_messages", "records", "The reported lag; null if unknown."),
    field("request", "number", "The number of the request in the run, in order of creation. Retries keep it."),
    field("retries", "number", "Number of earlier attempts."),
    field("rule", "name", "The lag rule."),
    field("run", "complete, interrupted", "How the run ended within the window."),
    field("scenario", "name", "The scenario."),
    field("seed", "number", "The seed."),
    field("source", "producer, fetch", "The origin of the records."),
    field("step", "name", "The action of the mirror or share group."),
    field("timestamp_ms", "ms", "The timestamp of the first rejected record."),
    field("to_ms", "ms", "The new caught-up time; null if never."),
    field("true_messages", "records", "The true lag."),
    field("until_ms", "ms", "The end of the window, inclusive."),
    field("version", "name", "The version of isrlab."),
    field("waited_ms", "ms", "How long the fetch waited at the leader."),
    field("what", "name", "The kind of the postponed event."),
];

/// Returns whether this kind opens or closes a trace instead of describing an event.
pub fn is_frame(name: &str) -> bool {
    matches!(name, "begin" | "end")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use isrlab_sim::cluster::EVENT_KINDS;

    use super::*;

    #[test]
    fn every_field_is_described_and_used() {
        let used: BTreeSet<&str> = KINDS.iter().flat_map(|kind| kind.fields).copied().collect();
        let described: Vec<&str> = FIELDS.iter().map(|field| field.name).collect();
        assert_eq!(described, used.into_iter().collect::<Vec<_>>());
    }

    #[test]
    fn names_are_unique_and_the_events_come_first() {
        let names: BTreeSet<&str> = KINDS.iter().map(|kind| kind.name).collect();
        assert_eq!(names.len(), KINDS.len());
        assert!(
            EVENT_KINDS
                .iter()
                .zip(&KINDS)
                .all(|(event, kind)| *event == kind.name)
        );
    }
}
