//! Tries to refute the spans of a run's waits. It reads only the events, and shares nothing with the probe.

use std::collections::BTreeMap;
use std::ops::Range;

use isrlab_protocol::node::Body;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Change, Event, Interest, IsrAuthor, Observer, PartitionIndex, QuorumState, RecordEvent,
};
use isrlab_sim::spec::{ClusterSpec, Node};
use isrlab_sim::wait::{NoRemedy, SpanEnd, Wait, WaitCause, WaitKind, WaitSpan};

use super::cluster::Cluster;

/// A span includes the pieces around it that are shorter than this, or than a thousandth of its wait.
const SHORT: SimDuration = SimDuration::from_millis(50);
/// The probe can see a change this late.
const READ_INTERVAL: SimDuration = SimDuration::from_millis(10);
/// The time that brokers get to learn of a decision, and that a wait may stand still without a cause.
const SECOND: SimDuration = SimDuration::from_secs(1);

type Claim<'a> = (&'a Wait, &'a WaitSpan);

pub(crate) struct Refuter<'a> {
    spec: &'a ClusterSpec,
    waits: &'a [Wait],
    cluster: Cluster,
    /// The moments at which the cause of a span is compared with the cluster, and whether each is a second look.
    /// The latest comes first.
    moments: Vec<(SimTime, Claim<'a>, bool)>,
    changes: Vec<(SimTime, Change)>,
    records: Vec<(SimTime, RecordEvent)>,
    sent_at: BTreeMap<u32, SimTime>,
    /// The flights of the messages that arrived, by the names of their sender and their receiver, and by whether they
    /// are requests.
    flights: BTreeMap<([String; 2], bool), Vec<Range<SimTime>>>,
    refuted: Vec<String>,
}

fn short(wait: &Wait) -> SimDuration {
    SHORT.max(wait.length() / 1_000) + READ_INTERVAL
}

/// Returns a span without the short pieces that it may have at its ends. That is empty for a short span.
fn core((wait, span): Claim<'_>) -> Range<SimTime> {
    span.from + short(wait)..span.until - short(wait)
}

impl<'a> Refuter<'a> {
    pub(crate) fn new(spec: &'a ClusterSpec, waits: &'a [Wait]) -> Self {
        let mut moments = Vec::new();
        for claim in claims(waits).filter(|&claim| !core(claim).is_empty()) {
            let Range { start, end } = core(claim);
            moments
                .extend((1..4).map(|quarter| (start + (end - start) * quarter / 4, claim, false)));
        }
        moments.sort_by_key(|&(at, ..)| std::cmp::Reverse(at));

        Refuter {
            spec,
            waits,
            cluster: Cluster::new(spec),
            moments,
            changes: Vec::new(),
            records: Vec::new(),
            sent_at: BTreeMap::new(),
            flights: BTreeMap::new(),
            refuted: Vec::new(),
        }
    }

    /// Returns a line for each span that the events contradict. The run has ended.
    pub(crate) fn refuted(mut self) -> Vec<String> {
        self.compare_until(SimTime::MAX);
        for claim in claims(self.waits) {
            let checks = [
                ("its messages", self.fits_messages(claim)),
                ("its fault", self.fits_fault(claim)),
                ("its end", self.fits_end(claim)),
                ("its timer", fits_timer(claim)),
            ];
            for (part, _) in checks.into_iter().filter(|&(_, fits)| !fits) {
                self.refute(part, claim);
            }
        }
        self.refuted
    }

    fn refute(&mut self, part: &str, (wait, span): Claim<'_>) {
        let Wait {
            kind,
            partition,
            clients,
            ..
        } = wait;
        self.refuted.push(format!(
            "{part}: {span:?} of {kind:?} {partition} {clients:?}"
        ));
    }

    fn compare_until(&mut self, now: SimTime) {
        while let Some((at, claim, is_second)) = self.moments.pop_if(|&mut (at, ..)| at < now) {
            if self.fits_state(claim) {
                continue;
            }
            if is_second {
                self.refute(&format!("the state at {at:?}"), claim);
                continue;
            }
            // The moment may lie in a short piece between two equal ones. That has ended by the second look.
            let later = at + short(claim.0);
            let index = self.moments.partition_point(|&(at, ..)| at > later);
            self.moments.insert(index, (later, claim, true));
        }
    }

    /// Returns the partition that has the cause of a span.
    fn partition(&self, (wait, span): Claim<'_>) -> PartitionIndex {
        let name = span.blocker.behind.as_ref().unwrap_or(&wait.partition);
        self.cluster
            .indices()
            .find(|&index| self.spec.partition_name(index) == *name)
            .unwrap()
    }

    fn fits_state(&self, claim @ (wait, span): Claim<'_>) -> bool {
        use WaitCause::*;
        let (cluster, blocker) = (&self.cluster, &span.blocker);
        let partition = &cluster[self.partition(claim)];
        let is_up =
            |broker| !cluster.stopped.contains(&broker) && !cluster.paused.contains(&broker);
        // A cause concerns the span's follower, or else the controller's leader.
        let is_subject = |broker| blocker.follower.or(partition.leader) == Some(broker);

        let fits_cause = |cause: &WaitCause| match *cause {
            Stopped { broker } => is_subject(broker) && cluster.stopped.contains(&broker),
            Paused { broker } => is_subject(broker) && cluster.paused.contains(&broker),
            Starting { broker } | Unregistered { broker } => {
                is_subject(broker) && is_up(broker) && partition.replicas[&broker].is_down
            }
            StaleRole { broker } => {
                is_up(broker) && (is_subject(broker) || partition.replicas[&broker].has_role)
            }
            Processing | MirrorStopped | NoNewRecords => true,
            StaleLeader { old, leader } => {
                partition.leader == Some(leader)
                    && old != leader
                    && partition.replicas[&old].has_role
            }
            ShuttingDown { broker } | Fenced { broker } | ZookeeperWrite { broker } => {
                is_subject(broker) && is_up(broker)
            }
            SlowDisk { broker } | HandlersBusy { broker } | Throttled { broker } => is_up(broker),
            NoLeader => partition.leader.is_none(),
            OldLeader { old, leader, .. } => {
                partition.leader == Some(leader) && old != leader && is_up(leader)
            }
            FetcherStalled | FetcherBackoff | CatchingUp | Joining => {
                blocker.follower.is_some_and(is_up)
            }
            _ => partition.leader.is_some_and(is_up),
        };

        // While messages move, the leader can have committed everything for a moment.
        let moves = matches!(
            blocker.cause,
            RoundTrips
                | Delayed { .. }
                | FetchDelayed
                | SlowDisk { .. }
                | HandlersBusy { .. }
                | Saturated { .. }
        );
        let is_awaited = !moves
            && blocker.follower.is_some()
            && blocker.root.is_none()
            && wait.kind != WaitKind::Replica;
        let has_uncommitted = partition.leader.is_some_and(|leader| {
            let replica = &partition.replicas[&leader];
            Some(leader) != blocker.follower && replica.high_watermark < replica.log.end()
        });

        let quorum = self
            .changes
            .iter()
            .rev()
            .find_map(|(_, change)| match change {
                Change::Controller { state, .. } => Some(*state),
                _ => None,
            });
        let fits_remedy = match blocker.no_remedy {
            Some(NoRemedy::NoMajority { .. }) => quorum == Some(QuorumState::NoMajority),
            _ => quorum != Some(QuorumState::NoMajority) || blocker.no_remedy.is_none(),
        };
        fits_cause(&blocker.cause)
            && blocker.root.iter().all(fits_cause)
            && (!is_awaited || has_uncommitted)
            && fits_remedy
    }

    /// Returns the events of records in a period.
    fn records(&self, time: Range<SimTime>) -> impl Iterator<Item = RecordEvent> {
        let from = self.records.partition_point(|&(at, _)| at < time.start);
        self.records[from..]
            .iter()
            .take_while(move |(at, _)| *at <= time.end)
            .map(|&(_, record)| record)
    }

    fn has_error(&self, claim: Claim<'_>, time: Range<SimTime>, wanted: &str) -> bool {
        self.records(time).any(|record| {
            matches!(record, RecordEvent::AttemptFailed { batch, error: Some(error), .. }
                if error.name() == wanted && (batch.stream.partition == self.partition(claim) || claim.1.blocker.behind.is_some()))
        })
    }

    fn fits_messages(&self, claim @ (_, span): Claim<'_>) -> bool {
        let (time, partition) = (core(claim), self.partition(claim));
        let passes = |from: &str, to: &str, is_request| {
            let ends = [from, to].map(|name| name.split(" in rack ").next().unwrap().to_owned());
            let mut flights = self.flights.get(&(ends, is_request)).into_iter().flatten();
            flights.any(|flight| time.start < flight.start && flight.end < time.end)
        };

        match span.blocker.root.as_ref().unwrap_or(&span.blocker.cause) {
            WaitCause::Cut { from, to } => !(passes(from, to, true) && passes(to, from, false)),
            // Brokers have several connections with each other, and a client has one with each broker.
            WaitCause::Retransmission { from, to } if span.blocker.follower.is_none() => {
                !passes(from, to, true) && !passes(from, to, false)
            }
            WaitCause::Refused { error, .. } => {
                self.has_error(claim, SimTime::ZERO..span.until, error)
            }
            WaitCause::RoundTrips if span.length() > SECOND * 2 => {
                self.records(time).any(|record| match record {
                    RecordEvent::Replicated { replica, .. }
                    | RecordEvent::HighWatermark { replica, .. } => replica.partition == partition,
                    other => matches!(
                        other,
                        RecordEvent::Acknowledged { .. } | RecordEvent::Read { .. }
                    ),
                })
            }
            _ => true,
        }
    }

    /// A fault must have begun, and must affect the broker of the cause. It may have ended.
    fn fits_fault(&self, (_, span): Claim<'_>) -> bool {
        use WaitCause::*;
        let Some(name) = &span.blocker.fault else {
            return !matches!(
                span.blocker.cause,
                Paused { .. } | Cut { .. } | SlowDisk { .. }
            );
        };
        self.changes.iter().any(|(at, change)| {
            let Change::FaultStarted { fault, scope, .. } = change else {
                return false;
            };
            let affects = match *span.blocker.root.as_ref().unwrap_or(&span.blocker.cause) {
                Stopped { broker }
                | Starting { broker }
                | Paused { broker }
                | SlowDisk { broker } => scope.affects_broker(broker),
                _ => true,
            };
            *at < span.until && self.spec.faults[*fault].name == *name && affects
        })
    }

    fn fits_end(&self, claim @ (wait, span): Claim<'_>) -> bool {
        let since = span.until - (SECOND + short(wait));
        let partition = self.partition(claim);
        let mut changes = self
            .changes
            .iter()
            .filter(|(at, _)| (since..=span.until + SHORT).contains(at))
            .map(|(_, change)| change);
        let mut has_isr_change = |broker, joins: bool| {
            changes.any(|change| {
                matches!(change, Change::Isr(isr) if isr.partition == partition
                    && isr.new_isr.contains(&broker) == joins && isr.old_isr.contains(&broker) != joins)
            })
        };

        match span.end {
            SpanEnd::LeftIsr { broker } => has_isr_change(broker, false),
            SpanEnd::JoinedIsr { broker } => has_isr_change(broker, true),
            // With ZooKeeper, a controller can act on an expired session much later.
            SpanEnd::Fenced { broker } => changes.any(|change| match change {
                Change::Election(election) => election.by == Some(IsrAuthor::FENCING) && election.from == Some(broker),
                Change::Isr(isr) => isr.by == IsrAuthor::FENCING && isr.old_isr.contains(&broker) && !isr.new_isr.contains(&broker),
                _ => false,
            }),
            SpanEnd::Elected { broker } => changes.any(|change| {
                matches!(change, Change::Election(election) if election.partition == partition && election.to == Some(broker))
            }),
            SpanEnd::FaultEnded => changes.any(|change| {
                matches!(change, Change::FaultEnded { fault } if span.blocker.fault.as_ref() == Some(&self.spec.faults[*fault].name))
            }),
            SpanEnd::Response { ref error } => self.has_error(claim, since..span.until + SHORT, error),
            SpanEnd::Timeout => span.timer.is_some(),
            SpanEnd::Retransmitted | SpanEnd::Metadata | SpanEnd::Progress | SpanEnd::RunEnded => true,
        }
    }
}

fn claims(waits: &[Wait]) -> impl Iterator<Item = Claim<'_>> {
    waits
        .iter()
        .flat_map(|wait| wait.spans.iter().map(move |span| (wait, span)))
}

/// A timer must have run for its setting. Kafka notices that within another such time. Backoffs have jitter, and grow.
fn fits_timer((wait, span): Claim<'_>) -> bool {
    span.timer.as_ref().is_none_or(|timer| {
        let (length, elapsed) = (
            SimDuration::from_nanos(timer.length_ns),
            span.until - timer.since,
        );
        let grows = timer.setting.contains("backoff") || timer.setting.contains("connection.setup");
        elapsed + SHORT >= length * 3 / 4 && (grows || elapsed <= length * 2 + SECOND + short(wait))
    })
}

impl Observer for Refuter<'_> {
    fn interest(&self) -> Interest {
        Interest {
            records: true,
            states: true,
            messages: true,
            ..Interest::default()
        }
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>) {
        self.compare_until(at);
        self.cluster.event(self.spec, event);
        match event {
            Event::Change(change) => self.changes.push((at, change.clone())),
            Event::Record(record) => self.records.push((at, *record)),
            Event::MessageSent { message, .. } => _ = self.sent_at.insert(message.id, at),
            Event::MessageArrived { message, .. } => {
                let is_request = match message.body {
                    Body::Produce(_) | Body::Fetch(_) => true,
                    Body::ProduceResponse(_) | Body::FetchResponse(_) => false,
                    _ => return,
                };
                let name = |node: &Node| match node {
                    Node::Client(name) => name.clone(),
                    other => other.to_string(),
                };
                let ends = [message.from, message.to].map(name);
                self.flights
                    .entry((ends, is_request))
                    .or_default()
                    .push(self.sent_at[&message.id]..at);
            }
            _ => {}
        }
    }
}
