//! Spans: fetches, produce requests, ISR membership and faults.

use std::io;
use std::ops::Range;

use isrlab_sim::cluster::trace::RequestView;
use isrlab_sim::engine::SimTime;

use super::writer::Process;
use super::{ChromeExporter, PendingFetch};
use crate::trace::json::JsonObject;
use crate::trace::names::Actor;
use crate::trace::state::TrackedFetch;

impl ChromeExporter<'_> {
    /// Writes a fetch and its three phases. `records` is `None` if the fetch is still in flight at `end`.
    pub(super) fn fetch_span(
        &mut self,
        fetch: PendingFetch,
        tracked: &TrackedFetch,
        end: SimTime,
        records: Option<i64>,
    ) -> io::Result<()> {
        let PendingFetch {
            fetcher,
            number,
            follower,
            leader,
        } = fetch;
        let track = Process::Actor(Actor::Broker(follower))
            .track(format!("fetcher {fetcher}, from broker {leader}"));
        let (partitions, offsets): (Vec<_>, Vec<_>) = tracked
            .offsets
            .iter()
            .map(|&(partition, offset)| (&self.names.partitions[partition], offset))
            .unzip();
        let arguments = JsonObject::new()
            .field("fetch", number)
            .field("leader", leader)
            .time("sent_ms", tracked.sent)
            .field("partitions", partitions)
            .field("fetch_offsets", offsets)
            .field("bytes", tracked.response_bytes)
            .field("records", records);
        let arguments = with_latency(arguments, tracked.sent..end, records.is_some());
        self.writer.span(
            &track,
            &format!("fetch {number}"),
            tracked.sent..end,
            arguments,
        )?;
        let (read, response_sent) = (
            tracked.read.unwrap_or(end),
            tracked.response_sent.unwrap_or(end),
        );
        for (name, time) in [
            ("request", tracked.sent..read),
            ("waits for data", read..response_sent),
            ("response", response_sent..end),
        ] {
            if !time.is_empty() && time.end > self.request.window.from {
                self.writer.span(&track, name, time, JsonObject::new())?;
            }
        }
        Ok(())
    }

    /// Writes an asynchronous span, because the requests of a producer overlap.
    pub(super) fn request_span(
        &mut self,
        number: u64,
        request: &RequestView,
        end: SimTime,
        is_complete: bool,
    ) -> io::Result<()> {
        let track = Process::Actor(Actor::Producer(request.producer)).track("requests");
        let arguments = JsonObject::new()
            .field("request", number)
            .field("partition", &self.names.partitions[request.partition])
            .field("broker", request.broker)
            .field("records", request.records)
            .field("bytes", request.bytes)
            .field("acks", request.acks.name())
            .field("retries", request.retries)
            .time("arose_ms", request.created)
            .field("error", request.error.map(|error| error.name()));
        let arguments = with_latency(arguments, request.created..end, is_complete);
        let name = format!("request {number}");
        let id = || {
            JsonObject::new()
                .field("cat", "produce")
                .field("id", number.to_string())
        };
        self.writer.event(
            "b",
            request.created,
            &track,
            &name,
            &id().raw("args", arguments),
        )?;
        self.writer.event("e", end, &track, &name, &id())
    }

    pub(super) fn isr_span(
        &mut self,
        partition: usize,
        broker: i32,
        time: Range<SimTime>,
    ) -> io::Result<()> {
        let track = Process::Partition(partition).track(format!("broker {broker} in the ISR"));
        let arguments = JsonObject::new().time("since_ms", time.start);
        self.writer.span(&track, "in the ISR", time, arguments)
    }

    pub(super) fn fault_span(&mut self, fault: usize, time: Range<SimTime>) -> io::Result<()> {
        let name = self.names.fault(fault);
        let arguments = JsonObject::new()
            .time("since_ms", time.start)
            .field("broker", self.names.fault_broker(fault));
        self.writer.span(
            &Process::Actor(Actor::Faults).track(name),
            name,
            time,
            arguments,
        )
    }
}

/// Adds the latency, or marks the span as still in flight at the end of the window.
fn with_latency(arguments: JsonObject, time: Range<SimTime>, is_complete: bool) -> JsonObject {
    if is_complete {
        arguments.duration("latency_ms", time.end - time.start)
    } else {
        arguments.field("under_way_at_the_end", true)
    }
}
