//! Builds the events of the history checker.

use super::observer::Observer;
use crate::cluster::Cluster;
use crate::cluster::spec::FaultKind;
use crate::engine::{SimDuration, SimTime};
use crate::history::{
    Batch, Cause, HistoryEvent, PartitionPromises, ProducerPromises, Promises, Replica, Span, Stream,
};
use crate::protocol::client::Request;
use crate::protocol::{History, Offset, ReplicaSlot, TermId};
use std::ops::Range;

pub(crate) fn batch_of(producer: u32, request: &Request) -> Batch {
    let stream = Stream { producer, partition: request.partition };
    Batch { stream, first: request.first_record, records: request.records }
}

/// Calls `each` for the records of a log at some offsets, in order, one term at a time.
#[inline]
pub(crate) fn for_each_span(
    history: &History,
    log: TermId,
    offsets: Range<Offset>,
    mut each: impl FnMut(Span),
) {
    let runs = history.runs(log, offsets.end).take_while(|run| run.end > offsets.start);
    let spans = runs.map(|run| Span { term: run.term, start: run.start.max(offsets.start), end: run.end });
    spans.collect::<smallvec::SmallVec<[Span; 1]>>().into_iter().rev().for_each(&mut each);
}

impl Cluster {
    pub(crate) fn promises(&self) -> Promises {
        let partitions = (0..self.partitions.len())
            .map(|partition| PartitionPromises {
                brokers: self.replicas_of(partition).iter().map(|replica| replica.broker_id).collect(),
                min_insync_replicas: self.settings_of(partition).min_insync_replicas,
            })
            .collect();
        let producers = self.producers.iter().map(|producer| {
            let settings = producer.client.settings();
            ProducerPromises {
                partitions: producer.partitions(),
                acks: settings.acks,
                is_idempotent: settings.enable_idempotence,
                linger: settings.linger,
            }
        });
        let requests = self.spec.producers.iter().map(|producer| producer.settings.request_timeout);
        let socket = SimDuration::from_millis(self.spec.profile.defaults.replica_socket_timeout_ms as u64);
        let sessions = [self.limits.broker_session_timeout, self.limits.zookeeper_session_timeout];
        // A delay that began during a fault outlasts it.
        let delays = self.spec.faults.iter().filter_map(|fault| match fault.kind {
            FaultKind::SlowDisk { extra, .. } | FaultKind::LinkDelay { extra, .. } => Some(extra),
            _ => None,
        });
        let longest =
            requests.chain(delays).chain(sessions).chain([self.limits.replica_lag_time_max, socket]).max();
        let quiet_time = longest.unwrap_or_default() * 2;
        Promises { duration: self.spec.duration, quiet_time, partitions, producers: producers.collect() }
    }

    pub(crate) fn emit_initial_state(&mut self, observer: &mut dyn Observer) {
        let now = SimTime::ZERO;
        for partition in 0..self.partitions.len() {
            for slot in 0..self.replicas_of(partition).len() {
                self.emit_log((partition, slot), now, observer);
            }
            let (replica, epoch) = (self.replica_id(partition, 0), self.leaders[partition].epoch);
            observer.history(now, &HistoryEvent::Elected { replica, is_unclean: false });
            observer.history(now, &HistoryEvent::BecameLeader { replica, epoch });
            self.emit_status(partition, now, observer);
        }
        // A broker whose fetches are scripted stops fetching for good.
        let is_scripted = self.spec.brokers.iter().any(|broker| broker.fetch_arrivals.is_some());
        if is_scripted && !self.faults.is_empty() {
            observer.history(now, &HistoryEvent::FaultStarted);
        }
    }

    pub(crate) fn replica_id(&self, partition: usize, slot: ReplicaSlot) -> Replica {
        Replica { partition: partition as u32, broker: self.replica(partition, slot).broker_id }
    }

    /// The term of the last record of a replica, or the one that it writes in.
    pub(crate) fn term_of(&self, partition: usize, slot: ReplicaSlot) -> TermId {
        let replica = self.replica(partition, slot);
        self.active_leader_on(partition, replica.broker)
            .map_or(replica.term, |place| self.leaders[place].term)
    }

    /// Emits the whole log of a replica that had none.
    pub(crate) fn emit_log(
        &self,
        (partition, slot): (usize, ReplicaSlot),
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let (replica, log) = (self.replica_id(partition, slot), self.log_of(partition, slot));
        for_each_span(&self.records.history, self.term_of(partition, slot), 0..log.log_end_offset, |span| {
            observer.history(now, &HistoryEvent::Replicated { replica, span });
        });
        observer.history(now, &HistoryEvent::HighWatermark { replica, offset: log.high_watermark });
    }

    pub(crate) fn emit_final_logs(&self, partition: usize, now: SimTime, observer: &mut dyn Observer) {
        for slot in 0..self.replicas_of(partition).len() {
            let end = self.log_of(partition, slot).log_end_offset;
            let last = self.records.history.runs(self.term_of(partition, slot), end).next();
            let last = last.map(|run| Span { term: run.term, start: run.start, end: run.end });
            observer
                .history(now, &HistoryEvent::FinalLog { replica: self.replica_id(partition, slot), last });
        }
    }

    /// The leader at `place` counts on a follower for records that it may lack.
    pub(crate) fn emit_counted_on(
        &self,
        (place, slot): (usize, ReplicaSlot),
        offsets: Range<Offset>,
        cause: Cause,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        let leader = &self.leaders[place];
        let span = Span { term: leader.term, start: offsets.start, end: offsets.end };
        let replica = self.replica_id(leader.partition as usize, slot);
        observer.history(now, &HistoryEvent::CountedOn { replica, span, cause });
    }
}
