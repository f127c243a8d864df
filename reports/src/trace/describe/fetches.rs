//! Lines about the fetches of followers.

use isrlab_sim::cluster::trace::{FetchView, TraceEvent, virtual_ms};
use isrlab_sim::engine::{SimDuration, SimTime};

use super::{TraceFormatter, batch_size, millis, record_count};
use crate::trace::line::Line;
use crate::trace::names::Actor;

impl<'a> TraceFormatter<'a> {
    /// Returns `None` if the event is not about a fetch.
    pub(super) fn fetch_event(self, event: &TraceEvent<'_>) -> Option<Line<'a>> {
        Some(match *event {
            TraceEvent::FetchSent { ref fetch, arrives } => self
                .fetch_line("fetch-sent", fetch, fetch.follower)
                .describe(format!(
                    "fetch {} to broker {}{}",
                    fetch.number,
                    fetch.leader,
                    self.for_partitions(fetch)
                ))
                .sent(arrives),
            TraceEvent::FetchRead {
                ref fetch,
                partition,
                offset,
                records,
                leo,
                high_watermark,
                ..
            } => self
                .line("fetch-read", Actor::Broker(fetch.leader))
                .field("fetch", fetch.number)
                .broker("follower", fetch.follower)
                .broker("leader", fetch.leader)
                .partition(partition)
                .field("fetch_offset", offset)
                .field("records", records)
                .field("leo", leo)
                .field("hw", high_watermark)
                .field("behind_messages", leo - offset)
                .describe(format!(
                    "{}: {} from {offset}: {}; LEO {leo}, HW {high_watermark}",
                    label(fetch),
                    self.names.partitions[partition],
                    record_count(records),
                )),
            TraceEvent::FetchWaits {
                ref fetch,
                deadline,
            } => self
                .fetch_line("fetch-waits", fetch, fetch.leader)
                .time("deadline_ms", deadline)
                .describe(format!(
                    "{} waits until {deadline} at the latest",
                    label(fetch)
                )),
            TraceEvent::FetchResponseSent {
                ref fetch,
                bytes,
                arrives,
            } => {
                let read = self
                    .state
                    .fetches
                    .get(&fetch.fetcher)
                    .and_then(|tracked| tracked.read);
                let waited = read.map_or(SimDuration::ZERO, |read| self.at - read);
                let wait = if waited.is_zero() {
                    String::new()
                } else {
                    format!(" after waiting {}", millis(waited))
                };
                let records = response_records(fetch);
                self.fetch_line("fetch-answered-sent", fetch, fetch.leader)
                    .field("records", records)
                    .field("bytes", bytes)
                    .duration("waited_ms", waited)
                    .describe(format!(
                        "{}: {}{wait}",
                        label(fetch),
                        batch_size(records, bytes)
                    ))
                    .sent(arrives)
            }
            _ => return None,
        })
    }

    /// Describes an event from the simulator's queue that is about a fetch.
    pub(super) fn handled_fetch(self, kind: &'static str, fetch: &FetchView<'_>) -> Line<'a> {
        let &FetchView {
            number,
            follower,
            leader,
            ..
        } = fetch;
        let line = |broker| self.fetch_line(kind, fetch, broker);
        match kind {
            "fetcher-starts" => {
                line(follower).describe(format!("the fetcher from broker {leader} starts"))
            }
            "fetch-arrives" => line(follower)
                .received_by(Actor::Broker(leader))
                .describe(format!("fetch {number}{}", self.for_partitions(fetch))),
            "fetch-answered" => {
                let tracked = self.state.fetches.get(&fetch.fetcher);
                let latency = tracked.map_or(SimDuration::ZERO, |tracked| self.at - tracked.sent);
                let records = response_records(fetch);
                line(leader)
                    .received_by(Actor::Broker(follower))
                    .field("records", records)
                    .duration("latency_ms", latency)
                    .describe(format!(
                        "fetch {number}: {}, after {}",
                        record_count(records),
                        millis(latency)
                    ))
            }
            "fetch-wait-check" => {
                line(leader).describe(format!("checks the wait of {}", label(fetch)))
            }
            _ => line(leader).describe(format!("{} is handled", label(fetch))),
        }
    }

    /// Returns a second line for a read that changes the follower's last caught-up time.
    pub fn caught_up(self, event: &TraceEvent<'_>) -> Option<Line<'a>> {
        let TraceEvent::FetchRead {
            fetch,
            partition,
            before,
            after,
            ..
        } = event
        else {
            return None;
        };
        let (from, to) = (
            virtual_ms(before.last_caught_up),
            virtual_ms(after.last_caught_up),
        );
        let time = |ms: Option<i64>| match ms {
            None => "never".to_owned(),
            Some(ms) if ms < 0 => format!("{} ms before the run", -ms),
            Some(ms) => SimTime::from_millis(ms as u64).to_string(),
        };
        (before.last_caught_up != after.last_caught_up).then(|| {
            self.line("caught-up", Actor::Broker(fetch.leader))
                .partition(*partition)
                .broker("leader", fetch.leader)
                .broker("follower", fetch.follower)
                .field("from_ms", from)
                .field("to_ms", to)
                .describe_partition(format!(
                    "broker {} was last caught up at {} (before: {})",
                    fetch.follower,
                    time(to),
                    time(from)
                ))
        })
    }

    /// Starts a line with the fields of a fetch. `broker` is the actor.
    fn fetch_line(self, kind: &'static str, fetch: &FetchView<'_>, broker: i32) -> Line<'a> {
        let partitions: Vec<usize> = fetch.partitions().map(|(partition, _)| partition).collect();
        let names: Vec<&String> = partitions
            .iter()
            .map(|&partition| &self.names.partitions[partition])
            .collect();
        Line {
            partitions,
            ..self.line(kind, Actor::Broker(broker))
        }
        .field("fetch", fetch.number)
        .broker("follower", fetch.follower)
        .broker("leader", fetch.leader)
        .field("partitions", names)
    }

    /// Returns ` for orders-0`, ` for 3 partitions`, or nothing for an empty fetch.
    fn for_partitions(self, fetch: &FetchView<'_>) -> String {
        match (fetch.partitions().next(), fetch.partitions().count()) {
            (None, _) => String::new(),
            (Some((partition, _)), 1) => format!(" for {}", self.names.partitions[partition]),
            (_, count) => format!(" for {count} partitions"),
        }
    }
}

fn label(fetch: &FetchView<'_>) -> String {
    format!("fetch {} of broker {}", fetch.number, fetch.follower)
}

fn response_records(fetch: &FetchView<'_>) -> i64 {
    fetch.partitions().map(|(_, records)| records).sum()
}
