//! The Trace Event Format of Perfetto and `chrome://tracing`.
//!
//! Partitions and actors are processes. Requests and faults are spans, and offsets and lags are counters.
//! A process is a group of rows (tracks) in the viewer. A span is a bar, and a counter is a graph.

mod counters;
mod spans;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use isrlab_runner::VERSION;
use isrlab_sim::cluster::IsrChangeKind;
use isrlab_sim::cluster::trace::{FetchView, Subject, TraceEvent};
use isrlab_sim::protocol::Acks;
use writer::{EventWriter, Process, Track};

use super::export::{Exporter, TraceSource};
use super::json::JsonObject;
use super::line::Line;
use super::names::Names;
use super::state::State;
use super::{TraceRequest, TraceSummary};

/// Writes each span when it ends. A fetch or request is pending from its first line in the trace
/// until its span is written.
pub struct ChromeExporter<'a> {
    request: &'a TraceRequest,
    names: &'a Names<'a>,
    writer: EventWriter<'a>,
    /// Keyed by fetcher index.
    pending_fetches: BTreeMap<usize, PendingFetch>,
    /// The numbers of the pending produce requests.
    pending_requests: BTreeSet<u64>,
    /// Partitions that have appeared in a line.
    partitions: BTreeSet<usize>,
}

#[derive(Clone, Copy)]
struct PendingFetch {
    fetcher: usize,
    /// Counts the fetcher's fetches from 1.
    number: u64,
    /// A broker id, like `leader`.
    follower: i32,
    leader: i32,
}

impl<'a> ChromeExporter<'a> {
    pub fn new(request: &'a TraceRequest, names: &'a Names<'a>, out: &'a mut dyn Write) -> Self {
        ChromeExporter {
            request,
            names,
            writer: EventWriter::new(out, names, request.window.from),
            pending_fetches: BTreeMap::new(),
            pending_requests: BTreeSet::new(),
            partitions: BTreeSet::new(),
        }
    }

    /// Writes the span that an event ends, or marks its span as pending.
    fn update_spans(
        &mut self,
        event: &TraceEvent<'_>,
        line: &Line<'_>,
        state: &State,
    ) -> io::Result<()> {
        match event {
            TraceEvent::FetchSent { fetch, .. }
            | TraceEvent::FetchRead { fetch, .. }
            | TraceEvent::FetchWaits { fetch, .. }
            | TraceEvent::FetchResponseSent { fetch, .. }
            | TraceEvent::Handled {
                subject: Subject::Fetch(fetch),
                ..
            } => {
                let &FetchView {
                    fetcher,
                    number,
                    follower,
                    leader,
                    ..
                } = fetch;
                let pending = PendingFetch {
                    fetcher,
                    number,
                    follower,
                    leader,
                };
                let Some(tracked) = state.fetches.get(&fetcher) else {
                    return Ok(());
                };
                if line.kind == "fetch-answered" {
                    self.pending_fetches.remove(&fetcher);
                    let records = fetch.partitions().map(|(_, records)| records).sum();
                    self.fetch_span(pending, tracked, line.at, Some(records))?;
                } else if !tracked.is_complete {
                    self.pending_fetches.insert(fetcher, pending);
                }
            }
            TraceEvent::RequestWaits(request)
            | TraceEvent::RequestSent { request, .. }
            | TraceEvent::RequestQueued(request)
            | TraceEvent::ProduceResponseSent { request, .. }
            | TraceEvent::RequestRetries { request, .. }
            | TraceEvent::RequestFailed(request)
            | TraceEvent::Handled {
                subject: Subject::Request(request),
                ..
            } => {
                let Some(tracked) = state
                    .request(request)
                    .filter(|tracked| !tracked.is_complete)
                else {
                    return Ok(());
                };
                let completes = match line.kind {
                    "produce-answered" => request.error.is_none(),
                    "request-answered" => request.acks == Acks::None,
                    kind => kind == "request-failed",
                };
                if completes {
                    self.pending_requests.remove(&tracked.number);
                    self.request_span(tracked.number, request, line.at, true)?;
                } else {
                    self.pending_requests.insert(tracked.number);
                }
            }
            TraceEvent::Handled {
                kind: "fault-ends",
                subject: Subject::Fault(fault),
            } => {
                self.fault_span(
                    *fault,
                    state.faults[*fault].unwrap_or(self.request.window.from)..line.at,
                )?;
            }
            _ => {}
        }
        Ok(())
    }
}

/// Returns the track of a line that is shown as an instant event.
fn instant_track(line: &Line<'_>) -> Option<Track> {
    let (actor, partition) = (Process::Actor(line.actor), || {
        Process::Partition(line.partitions[0])
    });
    Some(match line.kind {
        "isr-shrink" | "isr-expand" => partition().track("ISR changes"),
        "elected" | "election-refused" | "truncated" => partition().track("elections"),
        "leader-changed" => actor.track("elections"),
        "isr-judged" => actor.track("ISR check"),
        "broker-changed" => actor.track("brokers"),
        "violation" => actor.track("violations"),
        "fault-starts" => actor.track("fault starts"),
        "put-aside" => actor.track("deferred by a pause"),
        "timestamps-rejected" => actor.track("rejected timestamps"),
        "mirror-step" | "share-step" => actor.track("steps"),
        "request-refused" | "request-timed-out" | "request-retries" | "request-failed"
        | "request-dropped" | "request-queued" | "request-waits" => actor.track("errors and waits"),
        _ => return None,
    })
}

impl Exporter for ChromeExporter<'_> {
    fn begin(&mut self) -> io::Result<()> {
        let TraceRequest {
            scenario,
            spec,
            seed,
            window,
            ..
        } = self.request;
        let metadata = JsonObject::new()
            .field("made_by", format!("isrlab {VERSION}"))
            .field("scenario", scenario)
            .field("criterion", spec.profile.name)
            .field("seed", seed)
            .time("from_ms", window.from)
            .time("until_ms", window.until);
        write!(
            self.writer.out,
            "{{\"displayTimeUnit\":\"ms\",\"otherData\":{metadata},\n\"traceEvents\":["
        )
    }

    fn line(&mut self, line: &Line<'_>, source: TraceSource<'_>, state: &State) -> io::Result<()> {
        for &partition in &line.partitions {
            if self.partitions.insert(partition) {
                self.initial_counters(partition, state)?;
            }
        }
        if let Some(track) = instant_track(line) {
            // A violation is drawn across all tracks (global scope), the others on their thread.
            let scope = if line.kind == "violation" { "g" } else { "t" };
            let arguments = JsonObject::new()
                .field("event", line.event)
                .extend(&line.fields)
                .field("description", &line.description);
            let fields = JsonObject::new().field("s", scope).raw("args", arguments);
            self.writer
                .event("i", line.at, &track, line.kind, &fields)?;
        }
        match source {
            TraceSource::Event(event) => {
                self.update_spans(event, line, state)?;
                self.update_counters(event, line.at, state)
            }
            TraceSource::IsrChange(change) => {
                let partition = change.partition;
                if change.kind == IsrChangeKind::Shrink {
                    for replica in &change.replicas {
                        let since = state.partitions[partition].replicas[replica.slot].in_isr_since;
                        self.isr_span(
                            partition,
                            replica.broker,
                            since.unwrap_or(line.at)..line.at,
                        )?;
                    }
                }
                self.writer.counter(
                    Process::Partition(partition),
                    "ISR size",
                    line.at,
                    change.new_isr.len() as i64,
                )
            }
            TraceSource::Lag(sample) => {
                if let Some(reported) = sample.reported {
                    self.writer.counter(
                        Process::Actor(line.actor),
                        sample.rule,
                        line.at,
                        reported,
                    )?;
                }
                self.writer.counter(
                    Process::Actor(line.actor),
                    "true lag",
                    line.at,
                    sample.truth,
                )
            }
            TraceSource::Other => Ok(()),
        }
    }

    /// Ends all open spans at the end of the window.
    fn end(&mut self, summary: &TraceSummary, state: &State) -> io::Result<()> {
        let end = summary.until;
        for (fetcher, pending) in std::mem::take(&mut self.pending_fetches) {
            // The filter or the limit may have hidden the end of the pending fetch.
            let tracked = &state.fetches[&fetcher];
            if tracked.number == pending.number && !tracked.is_complete {
                self.fetch_span(pending, tracked, end.max(tracked.sent), None)?;
            }
        }
        for request in state.requests_in_flight() {
            if self.pending_requests.contains(&request.number) {
                self.request_span(request.number, &request.view, end, false)?;
            }
        }
        for partition in std::mem::take(&mut self.partitions) {
            for replica in &state.partitions[partition].replicas {
                if let Some(since) = replica.in_isr_since {
                    self.isr_span(partition, replica.broker, since..end)?;
                }
            }
        }
        for (fault, since) in state.faults.iter().enumerate() {
            if let Some(since) = since.filter(|&since| since <= end) {
                self.fault_span(fault, since..end)?;
            }
        }
        writeln!(self.writer.out, "\n]}}")
    }
}
