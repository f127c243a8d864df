//! The events of a trace. An observer requests them with
//! [`Observer::wants_trace`](crate::cluster::Observer::wants_trace).
//!
//! Each event of the scheduler first appears as [`TraceEvent::Handled`]. Its effects follow in
//! order, with the same time.
//!
//! Brokers are identified by `broker.id`. Partitions are numbered across all topics. Producers,
//! mirrors, share groups and faults are identified by their index in the specification.

use crate::cluster::event::EventKind;
use crate::engine::SimTime;
use crate::protocol::node::CLOCK_AT_START_MS;
use crate::protocol::{Acks, FollowerState, Offset, ProduceError, TimeMs};

/// The names of the scheduler events that a trace shows. For other events it shows only the
/// effects.
pub const EVENT_KINDS: [&str; EventKind::TRACED] = *EventKind::NAMES.first_chunk().unwrap();

/// Converts a time in a leader's follower state to milliseconds since the start of the run.
///
/// The result is negative for a time before the run, and `None` for Kafka's "never" (0 or −1).
pub fn virtual_ms(clock: TimeMs) -> Option<TimeMs> {
    (clock > 0).then(|| clock - CLOCK_AT_START_MS)
}

/// One entry of a trace.
#[derive(Clone, Debug)]
pub enum TraceEvent<'a> {
    /// The scheduler runs an event. `kind` is one of [`EVENT_KINDS`].
    Handled {
        kind: &'static str,
        subject: Subject<'a>,
    },
    /// An event became due while `broker` was paused. It runs when the pause ends.
    Deferred {
        kind: &'static str,
        subject: Subject<'a>,
        broker: i32,
    },
    /// The producer rejected records because `buffer.memory` is full.
    RequestRefused { arrival: ArrivalView },
    /// A request waits in its producer: its connection has too many requests in flight, or an
    /// earlier request must be retried first.
    RequestWaits(RequestView),
    /// A request is sent to the leader.
    RequestSent {
        request: RequestView,
        /// When it reaches the broker; `None` if that depends on shared resources.
        arrives: Option<SimTime>,
    },
    /// A request waits at the broker, which is handling another one from the same connection.
    RequestQueued(RequestView),
    /// The broker drops a request because its connection was closed.
    RequestDropped(RequestView),
    /// The broker sends a produce response.
    ProduceResponseSent {
        /// The request, with the error of the response.
        request: RequestView,
        /// When the response reaches the producer; `None` if the producer expects none.
        arrives: Option<SimTime>,
    },
    /// A request got no response within `request.timeout.ms`. The producer closes the connection.
    RequestTimedOut { request: RequestView },
    /// A request will be retried.
    RequestRetries {
        request: RequestView,
        /// When its backoff ends.
        due: SimTime,
    },
    /// A request failed and will not be retried.
    RequestFailed(RequestView),
    /// A fetch is sent to the leader.
    FetchSent {
        fetch: FetchView<'a>,
        /// When it reaches the leader.
        arrives: Option<SimTime>,
    },
    /// A leader read one partition for a fetch, and updated its state of the follower.
    FetchRead {
        fetch: FetchView<'a>,
        partition: usize,
        /// The fetch offset, which the leader stores as the follower's log end offset.
        offset: Offset,
        /// Records that were read.
        records: Offset,
        /// The leader's log end offset at the read.
        leo: Offset,
        /// The leader's high watermark at the read. The response carries it, unless the fetch
        /// waits.
        high_watermark: Offset,
        /// The leader's state of the follower before the fetch.
        before: FollowerState,
        /// The same state after the fetch.
        after: FollowerState,
    },
    /// A fetch found too little data, and waits in the leader's purgatory.
    FetchWaits {
        fetch: FetchView<'a>,
        /// When `replica.fetch.wait.max.ms` expires.
        deadline: SimTime,
    },
    /// A leader sends a fetch response.
    FetchResponseSent {
        fetch: FetchView<'a>,
        /// Bytes of records in it.
        bytes: u64,
        /// When it reaches the follower; `None` if that depends on shared resources.
        arrives: Option<SimTime>,
    },
    /// The end offset of a log rose from `from` to `to`.
    Appended {
        partition: usize,
        broker: i32,
        source: AppendSource,
        from: Offset,
        to: Offset,
    },
    /// The high watermark of a replica moved. On a follower it can fall.
    HighWatermark {
        partition: usize,
        broker: i32,
        leads: bool,
        from: Offset,
        to: Offset,
    },
    /// The ISR check evaluated one follower in the ISR.
    FollowerChecked {
        partition: usize,
        leader: i32,
        follower: i32,
        /// The leader's state of the follower.
        known: FollowerState,
        /// Milliseconds since it was last caught up (with `max-messages`: since its last fetch).
        /// `None` if it never was under this leader.
        lag_ms: Option<TimeMs>,
        /// `replica.lag.time.max.ms`; `None` under a custom ISR rule.
        limit_ms: Option<TimeMs>,
        /// The leader's log end offset minus the follower's last fetch offset.
        lag_messages: Offset,
        /// `replica.lag.max.messages`, if the rule uses it.
        limit_messages: Option<Offset>,
        /// Whether it is out of sync, and is removed.
        out_of_sync: bool,
    },
    /// A broker became the leader. It can be the same as the former one.
    Elected {
        partition: usize,
        leader: i32,
        former: i32,
        /// The leader's log end offset: the start of its epoch.
        leo: Offset,
        high_watermark: Offset,
    },
    /// An election failed because the candidate is not in the ISR or is paused.
    ElectionRefused { partition: usize, candidate: i32 },
    /// A log was truncated from end offset `from` to `to`.
    Truncated {
        partition: usize,
        broker: i32,
        from: Offset,
        to: Offset,
    },
}

/// The request, node or fault that a scheduler event concerns.
#[derive(Clone, Debug)]
pub enum Subject<'a> {
    /// Records that an application passes to a producer.
    Arrival(ArrivalView),
    Request(RequestView),
    /// A producer's connection to a broker.
    Connection {
        producer: usize,
        broker: i32,
    },
    /// The latest fetch of a fetcher.
    Fetch(FetchView<'a>),
    Broker(i32),
    /// A mirror, with the name of its next step.
    Mirror {
        mirror: usize,
        step: &'static str,
        /// The partition that it reads.
        partition: usize,
    },
    /// A share group, with the name of its next step.
    ShareGroup {
        group: usize,
        step: &'static str,
        /// The member that fetches or acknowledges, counted from 1.
        member: Option<u32>,
        /// The first and the last offset that it acknowledges.
        offsets: Option<(Offset, Offset)>,
        /// The partition that it reads.
        partition: usize,
    },
    Fault(usize),
}

/// Records that an application passes to a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ArrivalView {
    pub producer: usize,
    pub partition: usize,
    pub records: u32,
    pub bytes: u64,
}

/// One batch of a produce request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestView {
    /// The number of its first record, counted for each producer and partition. A retry keeps it.
    pub first_record: u64,
    pub producer: usize,
    pub partition: usize,
    /// The destination; −1 if the partition has no leader.
    pub broker: i32,
    pub records: u32,
    pub bytes: u64,
    pub acks: Acks,
    /// The number of earlier attempts.
    pub retries: u32,
    /// When the producer created the batch.
    pub created: SimTime,
    /// The error of the response.
    pub error: Option<ProduceError>,
}

/// A fetch request. It covers all partitions of its fetcher.
#[derive(Clone, Copy, Debug)]
pub struct FetchView<'a> {
    /// The index of the fetcher among all fetchers of the cluster.
    pub fetcher: usize,
    /// Number of the fetch among those of its fetcher, from 1.
    pub number: u64,
    pub follower: i32,
    pub leader: i32,
    pub(crate) entries: &'a [(usize, Offset)],
}

impl FetchView<'_> {
    /// Returns each partition of the fetch, with the number of its records in the latest response.
    pub fn partitions(&self) -> impl Iterator<Item = (usize, Offset)> + '_ {
        self.entries.iter().copied()
    }
}

/// The origin of appended records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendSource {
    /// A producer's request, to the leader's log.
    Request(RequestView),
    /// A fetch response, to a follower's log.
    Fetch,
}
