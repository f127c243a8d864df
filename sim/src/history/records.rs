//! Handles the events of records, from `send` to the consumer.
//!
//! A record normally takes these steps:
//!
//! 1. An application *offers* it to a producer. It joins a *stream*: the records of that producer for one partition.
//! 2. A leader appends its batch, and followers replicate it.
//! 3. The leader's high watermark passes it, which commits it.
//! 4. The producer's callback *completes* the batch, as acknowledged or failed.
//! 5. Consumers read it.
//!
//! With `acks=1`, step 4 can come before step 3. With `acks=0`, it comes before step 2, and the record is
//! *in transit* until a broker appends or discards it.

use std::collections::BTreeMap;

use super::acks_log::AcksLog;
use super::authors::Authors;
use super::commits::Commits;
use super::mirror::MirrorHistory;
use super::offers::{Contradiction, Offer};
use super::reader::Reader;
use super::replicas::Replicas;
use super::stream::{AppendAnomalies, Copies, Outcome, StreamHistory};
use super::waits::{Batching, Fate, Records};
use super::{HistoryChecker, PartitionInfo, PartitionViolation, ProducerInfo};
use crate::engine::{SimDuration, SimTime};
use crate::event::{
    Batch, Cause, Evaluation, Log, PartitionIndex, PartitionReplica, RecordEvent, Span, Stream,
};
use isrlab_protocol::properties::Property;
use isrlab_protocol::{Acks, Offset, ProduceError};

/// Discarded batches of one partition are reported as one entry if they come within this time of
/// the first. So are duplicates.
const MERGE_WINDOW: SimDuration = SimDuration::from_secs(10);

/// The records that were discarded or duplicated within one [`MERGE_WINDOW`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Burst {
    /// The time of the first record.
    pub at: SimTime,
    pub records: u64,
}

/// Adds records to the last burst if that is recent, and otherwise starts a new one.
fn add_burst(bursts: &mut Vec<Burst>, now: SimTime, records: u64) {
    match bursts.last_mut() {
        Some(last) if now - last.at < MERGE_WINDOW => last.records += records,
        _ => bursts.push(Burst { at: now, records }),
    }
}

/// The records of one partition that one consumer wanted to read.
#[derive(Clone, Debug)]
pub(super) struct Wanted {
    /// The lowest offset that it has wanted.
    pub from: Offset,
    /// The offset at which it started, or to which it last jumped.
    resumed_at: Offset,
    /// The records that retention deleted before the consumer skipped them. It may have read some of them.
    pub expired: Reader,
}

/// The logs of one partition, and what clients wrote to it and read from it.
#[derive(Clone, Debug, Default)]
pub(super) struct PartitionHistory {
    pub replicas: Replicas,
    pub commits: Commits,
    /// The defects that have stalled it, each once. The latest is last.
    pub stalled_by: Vec<Cause>,
    /// The causes for which the partition has violated `candidates-complete`.
    pub incomplete_by: Vec<Cause>,
    /// The records that leaders appended for producers, with their `acks` settings.
    pub written: AcksLog,
    /// The producers of the records in `written`.
    pub authors: Authors,
    /// The records that retention deleted.
    pub expired: Reader,
    /// Each consumer's index and its reads, sorted by that index.
    pub readers: Vec<(u32, Reader)>,
    /// The records that each consumer wanted, by its index.
    pub wanted: BTreeMap<u32, Wanted>,
    /// Batches with acks=0 that no broker appended.
    pub discarded: Vec<Burst>,
    /// Records that a leader appended although its log had them.
    pub duplicates: Vec<Burst>,
}

impl PartitionHistory {
    /// Returns the empty history of one of `partitions` partitions.
    pub(super) fn new(info: &PartitionInfo, partitions: usize) -> Self {
        PartitionHistory {
            authors: Authors::new(partitions),
            replicas: Replicas::new(&info.brokers, info.min_insync_replicas),
            ..Self::default()
        }
    }

    /// Records that a consumer wanted the records at `from`, and continues at `resumed_at`.
    fn want(&mut self, consumer: u32, from: Offset, resumed_at: Offset) {
        let wanted = self.wanted.entry(consumer).or_insert(Wanted {
            from,
            resumed_at,
            expired: Reader::default(),
        });
        wanted.from = from.min(wanted.from);
        wanted.resumed_at = resumed_at;
    }

    /// Whether a consumer has neither read nor skipped the last record of the latest leader's log.
    pub(super) fn lacks_last_record(&self, consumer: u32) -> bool {
        let Some(last) = self.replicas.leader_log().and_then(Log::last) else {
            return false;
        };
        let reads = self.readers.binary_search_by_key(&consumer, |(id, _)| *id);
        let has_read = reads.is_ok_and(|index| self.readers[index].1.has_end_of(last));
        let wanted = self.wanted.get(&consumer);
        !has_read && wanted.is_none_or(|wanted| wanted.resumed_at < last.end)
    }

    /// Records that retention deleted `span`.
    fn expire(&mut self, span: Span) {
        self.expired.add(span);
        for wanted in self.wanted.values_mut() {
            if let Some(not_skipped) = span.clip(wanted.resumed_at, Offset::MAX) {
                wanted.expired.add(not_skipped);
            }
        }
    }

    /// Returns the parts of `span` that the partition has lost, and that retention had not deleted.
    pub(super) fn lost(&self, span: Span) -> Vec<Span> {
        let lost = self.replicas.lost(span).into_iter();
        lost.flat_map(|lost| lost.without(self.expired.spans()))
            .collect()
    }
}

/// The settings and the streams of one producer.
#[derive(Clone, Debug)]
pub(super) struct ProducerHistory {
    pub info: ProducerInfo,
    /// The stream of each partition in `info.partitions`, in order.
    streams: Vec<StreamHistory>,
    /// The memory that idle streams had for their open batches. The last is still in the CPU's cache.
    spare_buffers: Vec<Vec<Copies>>,
    /// What a mirror has copied to each target partition. Empty for the producer of an application.
    ///
    /// A mirror is not an application that waits for its records: its delays are its backlog, and
    /// it reads the records that failed again. So only its outages count in the findings.
    pub mirror: BTreeMap<PartitionIndex, MirrorHistory>,
}

impl ProducerHistory {
    pub(super) fn new(info: &ProducerInfo) -> Self {
        let mirror = info
            .mirror_sources
            .iter()
            .map(|(&target, &source)| (target, MirrorHistory::new(source)));
        ProducerHistory {
            info: info.clone(),
            streams: vec![StreamHistory::default(); info.partitions.len()],
            spare_buffers: Vec::new(),
            mirror: mirror.collect(),
        }
    }

    #[inline(always)]
    pub(super) fn is_mirror(&self) -> bool {
        !self.mirror.is_empty()
    }

    pub(super) fn streams(&self) -> impl Iterator<Item = (PartitionIndex, &StreamHistory)> {
        self.info
            .partitions
            .clone()
            .map(PartitionIndex)
            .zip(&self.streams)
    }

    /// Returns the index of a partition's stream in `streams`.
    #[inline(always)]
    fn stream_index(&self, PartitionIndex(partition): PartitionIndex) -> usize {
        (partition - self.info.partitions.start) as usize
    }

    /// Returns a stream for reading. Unlike [`Self::stream`], this lends it no memory.
    pub(super) fn stream_of(&self, partition: PartitionIndex) -> &StreamHistory {
        &self.streams[self.stream_index(partition)]
    }

    /// Returns a stream, and lends it spare memory if it was idle.
    #[inline(always)]
    fn stream(&mut self, partition: PartitionIndex) -> &mut StreamHistory {
        let index = self.stream_index(partition);
        let stream = &mut self.streams[index];
        if stream.open.capacity() == 0
            && let Some(spare) = self.spare_buffers.pop()
        {
            stream.open = spare;
        }
        stream
    }
}

impl HistoryChecker {
    #[inline(always)]
    pub(super) fn on_record(&mut self, at: SimTime, event: &RecordEvent) {
        let now = self.advance(at);

        match *event {
            RecordEvent::Checkpointed { .. } => {}
            RecordEvent::Sent { stream, records } => {
                let offer = self.offer(stream, records);
                self.stream(stream).buffered.push(offer);
            }
            RecordEvent::Blocked {
                stream,
                records,
                shortage,
            } => {
                let mut offer = self.offer(stream, records);
                offer.blocked_by = Some(shortage);
                self.stream(stream).blocked.push(offer);
            }
            RecordEvent::Unblocked { stream, records } => self.unblock(stream, records),
            RecordEvent::Refused { stream, records } => self.refuse(stream, records),

            RecordEvent::AttemptFailed {
                batch,
                is_uncertain,
                error,
                age_ns,
            } => {
                self.fail_attempt(batch, is_uncertain, error);
                if !self.producers[batch.stream.producer as usize]
                    .info
                    .is_idempotent
                {
                    let created = SimTime::from_nanos(now.as_nanos().saturating_sub(age_ns));
                    self.stream(batch.stream).mark_overtaking(created);
                }
                self.findings.overview.current().errors += 1;
            }
            RecordEvent::Acknowledged { ref batch, .. } => {
                self.complete(batch, Outcome::Acknowledged, Fate::Done)
            }
            RecordEvent::Failed {
                batch,
                is_uncertain,
                error,
                ..
            } => {
                self.fail_attempt(batch, is_uncertain, error);
                self.complete(&batch, Outcome::Failed, Fate::of_failure(error));
            }
            RecordEvent::Discarded { batch, error } => {
                self.record_error(batch, error);
                self.discard(batch, Fate::of_failure(error));
            }

            RecordEvent::Read {
                consumer,
                partition,
                span,
            } => self.read(consumer, partition, span),
            RecordEvent::Wanted {
                consumer,
                partition,
                from,
                resumes_at,
            } => {
                self.partitions[partition].want(consumer, from, resumes_at);
                self.update_gaps(partition, 0);
            }
            RecordEvent::Forwarded {
                stream,
                first,
                span,
            } => self.update_mirror(stream, |mirror| mirror.forward(first, span)),
            RecordEvent::MirrorMoved { stream, offset } => {
                self.update_mirror(stream, |mirror| mirror.reached = offset)
            }

            RecordEvent::Stored { partition, span } => self.add_stored(partition, span),
            RecordEvent::Expired { partition, span } => self.partitions[partition].expire(span),

            RecordEvent::Appended {
                replica,
                ref span,
                ref batch,
            } => self.append(replica, span, batch),
            RecordEvent::Replicated { replica, span } => self.replicate(replica, span),
            RecordEvent::HighWatermark {
                replica,
                offset,
                is_serving_leader,
                ..
            } => {
                self.replicas(replica.partition)
                    .set_high_watermark(now, replica.broker, offset);
                if is_serving_leader && self.config.observes_commits {
                    self.commit(replica, offset);
                }
            }
        }
    }

    /// Moves records that were blocked in `send` to the producer's buffer.
    #[inline(always)]
    fn unblock(&mut self, stream: Stream, records: u32) {
        let history = self.stream(stream);
        match history.blocked.pop(records) {
            Ok(offer) => history.buffered.push(offer),
            Err(_) => self.report_inconsistency(stream.partition),
        }
    }

    /// Adds records that a partition has at time 0. They count as acknowledged with `acks=all`.
    #[inline(always)]
    fn add_stored(&mut self, partition: PartitionIndex, span: Span) {
        self.partitions[partition].written.add(span, Acks::All);
        self.findings.records.stored += span.records();
        *self.findings.stored.entry(partition).or_default() += span.records();
        self.acknowledged += span.records();
    }

    /// Handles a follower's append.
    #[inline(always)]
    fn replicate(&mut self, PartitionReplica { partition, broker }: PartitionReplica, span: Span) {
        let replicas = &mut self.partitions[partition].replicas;
        self.findings.records.diverged += replicas.fetch_past(broker);
        let is_contiguous = replicas.append(broker, span);
        self.check_consistent(is_contiguous, partition);
    }

    /// Commits the records below a serving leader's new high watermark.
    #[inline(always)]
    fn commit(
        &mut self,
        PartitionReplica { partition, broker }: PartitionReplica,
        high_watermark: Offset,
    ) {
        let PartitionHistory {
            replicas, commits, ..
        } = &mut self.partitions[partition];
        if !replicas.candidates_have(broker, high_watermark) {
            self.partitions_to_check.push(partition);
        }

        let is_new_commit = replicas.commit(broker, high_watermark);
        if is_new_commit {
            commits.on_commit(self.now);
            if high_watermark < replicas.log(broker).end() {
                commits.await_next_commit(self.now);
            }
        }
        self.waits.on_high_watermark(partition, replicas, self.now);
    }

    #[inline(always)]
    pub(super) fn stream(&mut self, stream: Stream) -> &mut StreamHistory {
        self.producers[stream.producer as usize].stream(stream.partition)
    }

    /// Updates the history of the mirror that writes `stream`. A stream without a mirror violates a self-check.
    #[inline(never)]
    fn update_mirror(&mut self, stream: Stream, update: impl FnOnce(&mut MirrorHistory)) {
        let producer = &mut self.producers[stream.producer as usize];
        match producer.mirror.get_mut(&stream.partition) {
            Some(mirror) => update(mirror),
            None => self.report_inconsistency(stream.partition),
        }
    }

    #[inline]
    pub(super) fn replicas(&mut self, partition: PartitionIndex) -> &mut Replicas {
        &mut self.partitions[partition].replicas
    }

    /// Counts records that an application passes to its producer now.
    #[inline]
    fn offer(&mut self, stream: Stream, records: u32) -> Offer {
        self.findings.producers[stream.producer as usize]
            .records
            .offered += u64::from(records);
        self.waits.waiting += u64::from(records);
        self.findings.records.offered += u64::from(records);
        self.findings.overview.current().offered += u64::from(records);
        self.update_gaps(stream.partition, records.into());

        Offer {
            at: self.now,
            records,
            blocked_by: None,
        }
    }

    /// Checks which consumers of a partition lack a record. `unwritten` is the change in the number of records that
    /// wait for their first append.
    #[inline(always)]
    pub(super) fn update_gaps(&mut self, partition: PartitionIndex, unwritten: i64) {
        if self.gaps.has_consumers(partition) {
            let history = &self.partitions[partition];
            self.gaps.update(partition, history, unwritten, self.now);
        }
    }

    #[cold]
    fn record_error(&mut self, batch: Batch, error: Option<ProduceError>) {
        if let Some(error) = error {
            let ready_at = self.recovery.ready_at(batch.stream.partition);
            let commits = &mut self.partitions[batch.stream.partition].commits;
            commits.on_error(batch, error, self.now, ready_at);
        }
    }

    /// Handles a failed attempt to send a batch. If it `is_uncertain`, a broker may still append the batch.
    #[cold]
    fn fail_attempt(&mut self, batch: Batch, is_uncertain: bool, error: Option<ProduceError>) {
        self.record_error(batch, error);
        if is_uncertain {
            self.stream(batch.stream).mark_uncertain(batch);
        }
    }

    /// Fails records that were blocked in `send`, and never entered the producer's buffer.
    #[cold]
    fn refuse(&mut self, stream: Stream, records: u32) {
        self.update_gaps(stream.partition, -i64::from(records));
        let producer = &mut self.producers[stream.producer as usize];
        let Ok(offer) = producer.stream(stream.partition).blocked.pop(records) else {
            return self.report_inconsistency(stream.partition);
        };

        let next = producer.stream(stream.partition).buffered.end();
        self.waits.refuse(stream, next, offer, self.now);
        let commits = &mut self.partitions[stream.partition].commits;
        commits.on_failure(Fate::Dropped);

        // A mirror reads these records again, so they count as never offered.
        if producer.is_mirror() {
            self.findings.records.offered -= u64::from(records);
            self.findings.producers[stream.producer as usize]
                .records
                .offered -= u64::from(records);
            self.findings.overview.withdraw(offer.at, records);
            return;
        }

        let limit = self.config.outage_threshold + producer.info.linger;
        self.latencies
            .add_unacknowledged(producer.info.acks, limit, self.now - offer.at, records);
        self.findings.overview.current().failed += u64::from(records);
        self.findings.records.failed += u64::from(records);
        self.findings.producers[stream.producer as usize]
            .records
            .failed += u64::from(records);
    }

    /// Handles the callback of a batch. `fate` applies unless the batch must still be committed.
    #[inline(never)]
    fn complete(&mut self, &batch: &Batch, mut outcome: Outcome, mut fate: Fate) {
        let partition = batch.stream.partition;
        if outcome == Outcome::Failed && !self.stream(batch.stream).was_appended(batch) {
            self.update_gaps(partition, -i64::from(batch.records));
        }

        let producer = &mut self.producers[batch.stream.producer as usize];
        let acks = producer.info.acks;

        // With acks=0, an acknowledgement does not show that the partition accepts writes.
        if outcome == Outcome::Failed {
            self.partitions[partition].commits.on_failure(fate);
        } else if acks != Acks::None {
            let commits = &mut self.partitions[partition].commits;
            commits.on_accepted(batch.stream.producer);
            if !self.config.observes_commits {
                commits.on_commit(self.now);
            }
        }

        // A mirror keeps its buffer full, so its records wait only since its last progress.
        let mut waits_from = SimTime::ZERO;
        if let Some(mirror) = producer.mirror.get_mut(&partition) {
            waits_from = mirror.progress_at;
            mirror.progress_at = self.now;
            if outcome == Outcome::Failed {
                mirror.failed_end = mirror.failed_end.max(batch.numbers().end);
                outcome = Outcome::Withdrawn;
            } else if acks != Acks::None {
                mirror.origins.remove(batch.numbers());
            }
        }
        // A mirror reads its failed records again, so they do not count as dropped.
        if producer.is_mirror() && fate == Fate::Dropped {
            fate = Fate::Done;
        }

        let result = self.remove_from_buffer(batch, outcome, fate, waits_from);
        self.count_outcome(batch, outcome, acks);
        self.check_consistent(result.is_ok(), partition);
    }

    /// Removes a completed batch from its stream, and records the waits and latencies of its records.
    ///
    /// No wait begins before `waits_from`. Fails if the producer's buffer lacks any of the records.
    #[inline(always)]
    fn remove_from_buffer(
        &mut self,
        batch: Batch,
        outcome: Outcome,
        fate: Fate,
        waits_from: SimTime,
    ) -> Result<(), Contradiction> {
        let now = self.now;
        let partition = batch.stream.partition;
        let producer = &mut self.producers[batch.stream.producer as usize];
        let ProducerInfo {
            acks,
            linger,
            deadline,
            ..
        } = producer.info;
        let is_mirror = producer.is_mirror();
        let limit = self.config.outage_threshold + linger;
        let stream = producer.stream(partition);

        // Without acks=all, acknowledged records still wait for their commit. With acks=1 they have offsets by now.
        let needs_commit =
            acks != Acks::All && outcome == Outcome::Acknowledged && self.config.observes_commits;
        let has_offsets = needs_commit && acks == Acks::Leader;
        let copies = (acks != Acks::None).then(|| stream.settle(batch, outcome));
        let awaited_copies = copies.as_ref().filter(|_| has_offsets);
        let batching = match awaited_copies {
            Some(copies) if copies.is_irregular(outcome) => Batching::Irregular,
            _ => Batching::Regular,
        };

        // A batch can hold several offers, and each has waited for a different time.
        let mut first = batch.first;
        let overtaken_at = stream.overtaken_at();
        let result = stream.buffered.remove(batch.numbers(), |offer| {
            let at = offer.at.max(waits_from);
            let part = Records {
                stream: batch.stream,
                first,
                offer: Offer { at, ..offer },
                batching,
            };
            first += u64::from(offer.records);

            if fate == Fate::Dropped {
                self.waits.fail(part, now);
            } else if !needs_commit {
                self.waits.resolve(part, fate, now);
            } else if let Some(copies) = awaited_copies {
                let replicas = &self.partitions[partition].replicas;
                self.waits.await_commit(part, &copies.spans, replicas, now);
            } else {
                // With acks=0, no broker has the records yet.
                self.waits.begin_transit(part);
            }

            if let Some(evaluation) =
                deadline.and_then(|limit| limit.judge(offer, overtaken_at, now))
            {
                self.findings
                    .record(Property::OutcomeInTime, evaluation, now, partition);
            }

            if outcome == Outcome::Withdrawn {
                self.findings.overview.withdraw(offer.at, offer.records);
            }
            if is_mirror {
                return;
            }
            let latency = now - offer.at;
            if outcome == Outcome::Acknowledged {
                self.latencies.add(acks, latency, offer.records);
            } else {
                self.latencies
                    .add_unacknowledged(acks, limit, latency, offer.records);
            }
        });

        // An idle stream returns the memory that `ProducerHistory::stream` has lent it.
        let is_idle = stream.buffered.is_empty() && stream.open.is_empty();
        if is_idle && stream.open.capacity() > 0 {
            let open = std::mem::take(&mut stream.open);
            producer.spare_buffers.push(open);
        }
        result
    }

    /// Adds a completed batch to the counts of the run and of its producer.
    #[inline(always)]
    fn count_outcome(&mut self, batch: Batch, outcome: Outcome, acks: Acks) {
        let records = u64::from(batch.records);
        let of_producer = &mut self.findings.producers[batch.stream.producer as usize];

        if outcome == Outcome::Acknowledged {
            self.acknowledged += records;
            of_producer.acknowledged += records;
            if acks == Acks::None {
                self.in_transit += records;
                of_producer.records.pending += records;
            }
            self.findings.overview.current().acknowledged += records;
        } else if outcome == Outcome::Withdrawn {
            self.findings.records.offered -= records;
            of_producer.records.offered -= records;
        } else {
            self.findings.records.failed += records;
            of_producer.records.failed += records;
            self.findings.overview.current().failed += records;
        }
    }

    /// Stops counting a batch with `acks=0` as pending, because a broker appended or discarded it.
    fn end_transit(&mut self, batch: Batch) {
        let rest = self.in_transit.checked_sub(batch.records.into());
        self.in_transit = rest.unwrap_or(0);
        let counts = &mut self.findings.producers[batch.stream.producer as usize].records;
        counts.pending = counts.pending.saturating_sub(batch.records.into());
        self.check_consistent(rest.is_some(), batch.stream.partition);
    }

    /// Handles a batch with `acks=0` that no broker will append. Its records are lost.
    fn discard(&mut self, batch: Batch, fate: Fate) {
        while let Some(records) = self.waits.end_transit(batch) {
            self.waits.resolve(records, fate, self.now);
        }
        self.end_transit(batch);
        self.update_gaps(batch.stream.partition, -i64::from(batch.records));

        let producer = &mut self.producers[batch.stream.producer as usize];
        if let Some(mirror) = producer.mirror.get_mut(&batch.stream.partition) {
            mirror.discard(batch);
        }

        let history = &mut self.partitions[batch.stream.partition];
        history.commits.on_failure(fate);
        add_burst(&mut history.discarded, self.now, batch.records.into());
        self.findings.producers[batch.stream.producer as usize]
            .records
            .lost += u64::from(batch.records);
    }

    /// Handles a leader that appends `batch` at the offsets of `span`.
    #[inline(never)]
    fn append(
        &mut self,
        PartitionReplica { partition, broker }: PartitionReplica,
        &span: &Span,
        &batch: &Batch,
    ) {
        let producer = &mut self.producers[batch.stream.producer as usize];
        let history = &mut self.partitions[partition];
        let ProducerInfo {
            acks,
            is_idempotent,
            ..
        } = producer.info;
        let now = self.now;
        let records = span.records();

        // With acks=0 the batch already has its outcome, so its stream does not track the copies.
        let (stream, log) = (producer.stream(partition), history.replicas.log(broker));
        let anomalies = match acks {
            Acks::None => AppendAnomalies {
                is_overtaken: stream.is_overtaken(batch, span, log),
                ..AppendAnomalies::default()
            },
            _ => stream.append(batch, span, log),
        };

        // A mirror can also duplicate records in a new batch, if it reads them from its source again.
        let mut duplicated = anomalies.duplicates;
        if let Some(mirror) = producer.mirror.get_mut(&partition) {
            if !anomalies.is_retry {
                duplicated = mirror.append(batch);
                let fault = self
                    .mirror_faults
                    .get(&partition)
                    .filter(|_| duplicated > 0);
                self.findings
                    .copied_again
                    .extend(fault.map(|&fault| (partition, fault)));
            }
            if acks == Acks::None {
                mirror.origins.remove(batch.numbers());
            }
            self.findings.mirrors.duplicated += duplicated;
        }
        if duplicated > 0 {
            add_burst(&mut history.duplicates, now, duplicated);
        }

        let of_producer = &mut self.findings.producers[batch.stream.producer as usize];
        of_producer.appended += records;
        of_producer.records.duplicated += duplicated;
        if anomalies.is_overtaken {
            of_producer.records.reordered += records - duplicated;
            self.findings.records.reordered += records - duplicated;
        }
        let brokers = self.config.partitions[partition].brokers.iter();
        let logs = brokers.map(|&id| history.replicas.log(id));
        history.authors.add(span, batch.stream.producer, logs);

        history.written.add(span, acks);
        history.commits.on_accepted(batch.stream.producer);
        if self.config.observes_commits {
            let has_uncommitted = history.replicas.has_uncommitted();
            history.commits.on_append(now, has_uncommitted);
        }

        let is_contiguous = history.replicas.append(broker, span);
        let is_whole = records == u64::from(batch.records);
        self.check_consistent(is_contiguous && is_whole, partition);

        let was_unwritten = acks == Acks::None || (anomalies.is_pending && !anomalies.is_retry);
        self.update_gaps(partition, if was_unwritten { -(records as i64) } else { 0 });

        if acks == Acks::None {
            let replicas = &self.partitions[partition].replicas;
            while let Some(records) = self.waits.end_transit(batch) {
                self.waits.await_commit(records, &[span], replicas, now);
            }
            self.end_transit(batch);
        } else if is_idempotent {
            self.check_append(partition, anomalies, records);
        }
    }

    /// Checks that the records of an idempotent producer were appended once and in order.
    #[inline(always)]
    fn check_append(
        &mut self,
        partition: PartitionIndex,
        anomalies: AppendAnomalies,
        records: u64,
    ) {
        for (property, is_violated) in [
            (Property::NoDuplicates, anomalies.duplicates > 0),
            (
                Property::NoReordering,
                anomalies.is_overtaken && anomalies.duplicates == 0,
            ),
        ] {
            if !is_violated {
                self.record(property, Evaluation::Held, partition);
                continue;
            }

            // The producer's defects begin with a correct sequence error. Their fixes would hide a wrong one.
            let is_leader_wrong = self.findings.violations.iter().any(|violation| {
                violation.partition == partition
                    && violation.property == Property::RetryIsRecognised
            });
            let cause = match anomalies.defect {
                Some(defect) if !is_leader_wrong => Cause::Defect(defect),
                _ => Cause::Unknown,
            };
            self.findings.add(PartitionViolation {
                records,
                ..PartitionViolation::new(property, cause, self.now, partition)
            });
        }
    }

    /// Records that a consumer received `span`.
    #[inline]
    fn read(&mut self, consumer: u32, partition: PartitionIndex, span: Span) {
        let readers = &mut self.partitions[partition].readers;
        let index = readers
            .binary_search_by_key(&consumer, |(id, _)| *id)
            .unwrap_or_else(|index| {
                readers.insert(index, (consumer, Reader::default()));
                index
            });

        let (_, reader) = &mut readers[index];
        self.findings.reads.again += reader.read(span);
        self.findings.reads.read += span.records();
        self.findings.overview.current().read += span.records();

        self.gaps.on_read(consumer, partition, self.now);
        self.update_gaps(partition, 0);
    }
}
