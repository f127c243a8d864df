//! Tracks the leaders and the requests in flight from the start of a run.
//!
//! Lines refer to earlier events, which may lie before the window. The memory used depends on the size of the
//! cluster and on the requests in flight, not on the length of the run.

use std::collections::BTreeMap;

use isrlab_sim::cluster::trace::{RequestView, Subject, TraceEvent};
use isrlab_sim::engine::SimTime;
use isrlab_sim::protocol::Acks;

use super::names::Names;

pub struct State {
    requests: BTreeMap<RequestKey, TrackedRequest>,
    request_count: u64,
    /// The latest fetch of each fetcher, by fetcher index.
    pub fetches: BTreeMap<usize, TrackedFetch>,
    /// The broker id of the latest leader, by cluster-wide partition index.
    pub leaders: Vec<i32>,
}

/// Identifies a produce request across retries.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RequestKey {
    producer: usize,
    partition: usize,
    first_record: u64,
}

fn key(request: &RequestView) -> RequestKey {
    let &RequestView {
        producer,
        partition,
        first_record,
        ..
    } = request;
    RequestKey {
        producer,
        partition,
        first_record,
    }
}

struct TrackedRequest {
    /// Counts the run's requests from 1.
    number: u64,
    /// A broker may still read an attempt that timed out, so such a request stays tracked
    /// after it completes.
    has_timed_out: bool,
}

#[derive(Default)]
pub struct TrackedFetch {
    pub sent: SimTime,
    /// Time of the leader's latest read.
    pub read: Option<SimTime>,
}

impl State {
    /// Returns the state at the start of a run.
    pub fn new(names: &Names<'_>) -> Self {
        State {
            requests: BTreeMap::new(),
            request_count: 0,
            fetches: BTreeMap::new(),
            leaders: (0..names.partitions.len())
                .map(|partition| names.replicas(partition)[0])
                .collect(),
        }
    }

    /// Returns the request's number in the run, or 0 if it is not tracked.
    pub fn request_number(&self, request: &RequestView) -> u64 {
        self.requests
            .get(&key(request))
            .map_or(0, |tracked| tracked.number)
    }

    /// Updates the requests and fetches that an event starts or advances. Call it before building
    /// the event's line, which needs their numbers and times.
    pub fn before_line(&mut self, at: SimTime, event: &TraceEvent<'_>) {
        match event {
            TraceEvent::RequestWaits(request) | TraceEvent::RequestSent { request, .. } => {
                self.requests.entry(key(request)).or_insert_with(|| {
                    self.request_count += 1;
                    let number = self.request_count;
                    TrackedRequest {
                        number,
                        has_timed_out: false,
                    }
                });
            }
            TraceEvent::RequestTimedOut { request } => {
                self.requests
                    .entry(key(request))
                    .and_modify(|tracked| tracked.has_timed_out = true);
            }
            TraceEvent::FetchSent { fetch, .. } => {
                self.fetches.insert(
                    fetch.fetcher,
                    TrackedFetch {
                        sent: at,
                        read: None,
                    },
                );
            }
            // A fetch that the scenario dictates has no `FetchSent`, so it may not be tracked yet.
            TraceEvent::FetchRead { fetch, .. } => {
                self.fetches.entry(fetch.fetcher).or_default().read = Some(at);
            }
            _ => {}
        }
    }

    /// Applies the rest of an event: completions and elections.
    pub fn after_line(&mut self, event: &TraceEvent<'_>) {
        match *event {
            TraceEvent::Handled {
                kind: "produce-answered",
                subject: Subject::Request(request),
            } if request.error.is_none() => {
                self.complete(&request);
            }
            TraceEvent::RequestFailed(request) => self.complete(&request),
            TraceEvent::RequestDropped(request)
            | TraceEvent::ProduceResponseSent {
                request,
                arrives: None,
            } if request.acks == Acks::None => {
                self.complete(&request);
            }
            TraceEvent::Elected {
                partition, leader, ..
            } => self.leaders[partition] = leader,
            _ => {}
        }
    }

    fn complete(&mut self, request: &RequestView) {
        let key = key(request);
        if self.requests.get(&key).is_some_and(|it| !it.has_timed_out) {
            self.requests.remove(&key);
        }
    }
}
