//! The life of each record that a producer gets, and the counts and latencies that follow from it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use isrlab_protocol::{Acks, Offset, ProduceError, StintId};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{
    Batch, Change, Event, Evidence, PartitionIndex, PartitionReplica, RecordEvent, Span, Stream,
};
use isrlab_sim::spec::ClusterSpec;
use isrlab_sim::summary::MetricId::{self, *};

use super::cluster::Cluster;
use super::logs::{RecordSet, Run};
use super::{Expected, Values, count, millis};

/// One append of a record.
#[derive(Clone, Copy)]
struct Copy {
    stint: StintId,
    offset: Offset,
    /// The offset of the last record of its batch. A batch is committed as a whole, as in Kafka.
    last_of_batch: Offset,
}

#[derive(Clone, Default)]
pub(super) struct Record {
    pub offered: SimTime,
    /// The time of `offered`, or for a mirror the end of its previous batch if that is later.
    pub waits_from: SimTime,
    pub acknowledged: Option<SimTime>,
    pub failed: Option<SimTime>,
    pub committed: Option<SimTime>,
    /// When it was discarded, or when a leader lacked it after its acknowledgement and before its commit.
    pub lost: Option<SimTime>,
    /// Whether it was rejected for its size or timestamp.
    pub is_invalid: bool,
    is_discarded: bool,
    copies: Vec<Copy>,
}

impl Record {
    pub(super) fn was_appended(&self) -> bool {
        !self.copies.is_empty()
    }

    fn is_in(&self, log: &RecordSet) -> bool {
        self.copies
            .iter()
            .any(|copy| log.has(Some(copy.stint), copy.offset))
    }
}

/// The records of one producer for one partition.
#[derive(Default)]
pub(super) struct StreamRecords {
    /// The records that entered the producer's buffer, by their numbers.
    pub accepted: Vec<Record>,
    /// The offers of the records that still wait in `send`.
    pub blocked: VecDeque<SimTime>,
    /// The offer and the failure of each record that `send` refused, by the number of the next accepted one.
    pub refused: BTreeMap<usize, Vec<(SimTime, SimTime)>>,
    /// When the last batch got its outcome.
    pub last_outcome: SimTime,
    /// The number after the highest record that any leader has appended.
    appended_end: usize,
    duplicated: i64,
    reordered: i64,
    /// For a mirror: the source record of each number.
    origins: BTreeMap<u64, Run>,
    /// For a mirror: the source records that the target has appended, and the offsets that hold no record.
    copied: RecordSet,
    /// For a mirror: the source offset below which it has passed all records.
    passed: Offset,
}

#[derive(Default)]
pub(super) struct Records {
    pub streams: BTreeMap<Stream, StreamRecords>,
    /// The number of producers that belong to no mirror. They come first.
    applications: u32,
    acks: Vec<Acks>,
    stored: Vec<Offset>,
    /// The source partition of each stream of a mirror.
    sources: BTreeMap<Stream, PartitionIndex>,
    /// By partition: the records that wait in a producer or in the network, and that no leader has appended yet.
    pub unwritten: Vec<i64>,
    /// The batches that no leader has committed, by the position of their last record.
    uncommitted: BTreeMap<(PartitionIndex, StintId, Offset), Batch>,
    /// The acknowledged records that are neither committed nor lost.
    at_risk: BTreeSet<(Stream, usize)>,
    /// The latencies that count, and the longest acknowledged one for each value of `acks`.
    latencies: Vec<SimDuration>,
    slowest: [Option<SimDuration>; 3],
    /// The counts of events that need no further computation.
    tallies: BTreeMap<MetricId, i64>,
}

fn numbers(batch: Batch) -> std::ops::Range<usize> {
    batch.first as usize..batch.first as usize + batch.records as usize
}

fn is_invalid(error: Option<ProduceError>) -> bool {
    error.is_some_and(ProduceError::means_invalid_record)
}

impl Records {
    pub(super) fn new(spec: &ClusterSpec) -> Self {
        let mut sources = BTreeMap::new();
        for producer in 0..spec.producers.len() as u32 {
            for &(source, target) in spec.lag.copied_by(producer) {
                let partition = spec.partition_index(target);
                sources.insert(
                    Stream {
                        producer,
                        partition,
                    },
                    spec.partition_index(source),
                );
            }
        }

        let topics = spec.topics.iter();
        let stored = topics.flat_map(|topic| {
            (0..topic.partitions.len()).map(|number| topic.stored_records(number))
        });
        let tallied = [
            RecordsAppended,
            RequestsAcked,
            RequestTimeouts,
            NotEnoughReplicas,
            NotLeaderErrors,
            OutOfOrderErrors,
        ];
        Records {
            applications: spec.application_producers().len() as u32,
            acks: spec
                .producers
                .iter()
                .map(|producer| producer.settings.acks)
                .collect(),
            stored: stored.collect(),
            sources,
            unwritten: vec![0; spec.partitions().count()],
            tallies: tallied.map(|id| (id, 0)).into(),
            ..Records::default()
        }
    }

    pub(super) fn is_mirror(&self, stream: Stream) -> bool {
        stream.producer >= self.applications
    }

    fn stream(&mut self, stream: Stream) -> &mut StreamRecords {
        self.streams.entry(stream).or_default()
    }

    fn tally(&mut self, id: MetricId, amount: i64) {
        *self.tallies.get_mut(&id).unwrap() += amount;
    }

    pub(super) fn event(
        &mut self,
        spec: &ClusterSpec,
        cluster: &Cluster,
        at: SimTime,
        event: &Event<'_>,
    ) {
        match *event {
            Event::Record(event) => self.on_record(spec, cluster, at, event),
            Event::Change(Change::Role(_)) | Event::Evidence(Evidence::LeaderServes { .. }) => {
                self.find_lost(cluster, at, self.at_risk.clone())
            }
            _ => {}
        }
    }

    fn on_record(
        &mut self,
        spec: &ClusterSpec,
        cluster: &Cluster,
        at: SimTime,
        event: RecordEvent,
    ) {
        let offered_at = |offered| Record {
            offered,
            waits_from: offered,
            ..Record::default()
        };
        match event {
            RecordEvent::Sent { stream, records } => {
                self.unwritten[stream.partition] += i64::from(records);
                self.stream(stream)
                    .accepted
                    .extend(vec![offered_at(at); records as usize]);
            }
            RecordEvent::Blocked {
                stream, records, ..
            } => {
                self.unwritten[stream.partition] += i64::from(records);
                self.stream(stream)
                    .blocked
                    .extend(vec![at; records as usize]);
            }
            RecordEvent::Unblocked { stream, records } => {
                let stream = self.stream(stream);
                stream
                    .accepted
                    .extend(stream.blocked.drain(..records as usize).map(offered_at));
            }
            RecordEvent::Refused { stream, records } => {
                self.unwritten[stream.partition] -= i64::from(records);
                for _ in 0..records {
                    let own = self.stream(stream);
                    let offered = own.blocked.pop_front().unwrap();
                    own.refused
                        .entry(own.accepted.len())
                        .or_default()
                        .push((offered, at));
                    self.add_unacknowledged(spec, stream, at - offered);
                }
            }

            RecordEvent::AttemptFailed { error, .. } => self.on_error(error),
            RecordEvent::Acknowledged { batch, .. } => self.on_acknowledged(cluster, at, batch),
            RecordEvent::Failed { batch, error, .. } => {
                for number in numbers(batch) {
                    let record = self.complete(batch.stream, number, at);
                    record.failed = Some(at);
                    record.is_invalid = is_invalid(error);
                    let (latency, was_appended) = (at - record.offered, record.was_appended());
                    self.unwritten[batch.stream.partition] -= i64::from(!was_appended);
                    self.add_unacknowledged(spec, batch.stream, latency);
                }
                self.stream(batch.stream).last_outcome = at;
            }
            RecordEvent::Discarded { batch, error } => {
                self.unwritten[batch.stream.partition] -= i64::from(batch.records);
                let stream = self.stream(batch.stream);
                for number in numbers(batch) {
                    let record = &mut stream.accepted[number];
                    record.is_invalid = is_invalid(error);
                    record.is_discarded = true;
                    record.lost = Some(at);
                    let origin = stream.origins.get(&(number as u64));
                    stream.passed = stream.passed.max(origin.map_or(0, |run| run.offsets.end));
                }
            }

            RecordEvent::Appended {
                replica,
                span,
                batch,
            } => self.on_appended(cluster, at, replica, span, batch),
            RecordEvent::HighWatermark {
                replica,
                offset,
                is_serving_leader: true,
                ..
            } => self.commit(cluster, at, replica, offset),
            RecordEvent::Forwarded {
                stream,
                first,
                span,
            } => {
                let records = cluster[self.sources[&stream]].records(span);
                let stream = self.stream(stream);
                let Some(first) = first else {
                    return stream.copied.add_all(records);
                };
                let single = records.0.iter().flat_map(|run| {
                    run.offsets
                        .clone()
                        .map(|offset| Run::one(run.stint, offset))
                });
                stream.origins.split_off(&first);
                stream.origins.extend((first..).zip(single));
            }
            RecordEvent::MirrorMoved { stream, offset } => self.stream(stream).passed = offset,
            _ => {}
        }
    }

    fn on_error(&mut self, error: Option<ProduceError>) {
        use ProduceError as Error;
        let id = match error {
            Some(Error::RequestTimedOut) => RequestTimeouts,
            Some(Error::NotEnoughReplicas | Error::NotEnoughReplicasAfterAppend) => {
                NotEnoughReplicas
            }
            Some(Error::NotLeaderOrFollower) => NotLeaderErrors,
            Some(Error::OutOfOrderSequenceNumber) => OutOfOrderErrors,
            _ => return,
        };
        self.tally(id, 1);
    }

    /// Returns a record that gets its outcome.
    fn complete(&mut self, stream: Stream, number: usize, at: SimTime) -> &mut Record {
        let is_mirror = self.is_mirror(stream);
        let stream = self.stream(stream);
        let record = &mut stream.accepted[number];
        if is_mirror {
            record.waits_from = record.offered.max(stream.last_outcome).min(at);
        }
        record
    }

    fn on_acknowledged(&mut self, cluster: &Cluster, at: SimTime, batch: Batch) {
        let stream = batch.stream;
        self.tally(RequestsAcked, 1);
        for number in numbers(batch) {
            let record = self.complete(stream, number, at);
            record.acknowledged = Some(at);
            let latency = at - record.offered;
            if record.committed.is_none() {
                self.at_risk.insert((stream, number));
            }
            if !self.is_mirror(stream) {
                self.latencies.push(latency);
                let slowest = &mut self.slowest[self.acks[stream.producer as usize] as usize];
                *slowest = Some(latency).max(*slowest);
            }
        }
        self.stream(stream).last_outcome = at;
        self.find_lost(cluster, at, numbers(batch).map(|number| (stream, number)));
    }

    /// Whether the wait of a failed or pending record is long: late, or longer than every acknowledged one so far.
    fn is_long(&self, spec: &ClusterSpec, stream: Stream, latency: SimDuration) -> bool {
        let settings = &spec.producers[stream.producer as usize].settings;
        let slowest = self.slowest[settings.acks as usize].filter(|slowest| !slowest.is_zero());
        let is_late = latency > spec.outage_threshold + settings.linger;
        !self.is_mirror(stream) && (is_late || slowest.is_some_and(|slowest| latency > slowest))
    }

    fn add_unacknowledged(&mut self, spec: &ClusterSpec, stream: Stream, latency: SimDuration) {
        if self.is_long(spec, stream, latency) {
            self.latencies.push(latency);
        }
    }

    fn on_appended(
        &mut self,
        cluster: &Cluster,
        at: SimTime,
        replica: PartitionReplica,
        span: Span,
        batch: Batch,
    ) {
        let log = &cluster[replica.partition].replicas[&replica.broker].log;
        let last_of_batch = span.end - 1;
        self.tally(RecordsAppended, batch.records.into());
        self.uncommitted
            .insert((replica.partition, span.stint, last_of_batch), batch);

        let stream = self.streams.get_mut(&batch.stream).unwrap();
        let later = numbers(batch).end..stream.appended_end.max(numbers(batch).end);
        let is_overtaken = stream.accepted[later]
            .iter()
            .any(|record| record.is_in(log));
        stream.appended_end = stream.appended_end.max(numbers(batch).end);

        for (number, offset) in numbers(batch).zip(span.start..) {
            let record = &mut stream.accepted[number];
            let mut is_duplicate = record.is_in(log);
            if !record.was_appended() {
                self.unwritten[replica.partition] -= i64::from(record.failed.is_none());
                if let Some(origin) = stream.origins.get(&(number as u64)) {
                    is_duplicate = stream.copied.add(origin.clone()) > 0;
                    stream.passed = stream.passed.max(origin.offsets.end);
                }
            }
            stream.duplicated += i64::from(is_duplicate);
            stream.reordered += i64::from(is_overtaken && !is_duplicate);
            record.copies.push(Copy {
                stint: span.stint,
                offset,
                last_of_batch,
            });
        }
        self.find_lost(
            cluster,
            at,
            numbers(batch).map(|number| (batch.stream, number)),
        );
    }

    /// Commits the batches below a leader's high watermark.
    fn commit(
        &mut self,
        cluster: &Cluster,
        at: SimTime,
        leader: PartitionReplica,
        high_watermark: Offset,
    ) {
        let partition = leader.partition;
        for run in cluster[partition].replicas[&leader.broker]
            .log
            .at(0..high_watermark)
            .0
        {
            let Some(stint) = run.stint else { continue };
            let positions =
                (partition, stint, run.offsets.start)..(partition, stint, run.offsets.end);
            for (_, batch) in self.uncommitted.extract_if(positions, |_, _| true) {
                let stream = self.streams.get_mut(&batch.stream).unwrap();
                for number in numbers(batch) {
                    stream.accepted[number].committed.get_or_insert(at);
                    self.at_risk.remove(&(batch.stream, number));
                }
            }
        }
    }

    /// Marks the records at risk as lost that were appended, but whose batch the latest leader lacks.
    fn find_lost(
        &mut self,
        cluster: &Cluster,
        at: SimTime,
        records: impl IntoIterator<Item = (Stream, usize)>,
    ) {
        for id @ (stream, number) in records {
            let log = cluster[stream.partition].served_log();
            let record = &mut self.streams.get_mut(&stream).unwrap().accepted[number];
            let mut copies = record.copies.iter();
            let is_gone = !copies.any(|copy| log.has(Some(copy.stint), copy.last_of_batch));
            if record.was_appended() && is_gone && self.at_risk.remove(&id) {
                record.lost = Some(at);
            }
        }
    }

    /// Whether a record with `acks=0` is still on its way to a broker.
    fn is_in_transit(&self, stream: Stream, record: &Record) -> bool {
        self.acks[stream.producer as usize] == Acks::None
            && !record.was_appended()
            && !record.is_discarded
    }

    /// Returns the metric that counts a record's outcome; `None` if a mirror has to offer it again.
    fn outcome(&self, stream: Stream, record: &Record, surviving: &RecordSet) -> Option<MetricId> {
        match (record.acknowledged, record.failed) {
            (_, Some(_)) if self.is_mirror(stream) => None,
            (_, Some(_)) => Some(RecordsFailed),
            (Some(_), _) if record.is_in(surviving) => Some(RecordsKept),
            (Some(_), _) if !self.is_in_transit(stream, record) => Some(RecordsLost),
            _ => Some(RecordsPending),
        }
    }

    pub(super) fn first_lost_offer(&self, cluster: &Cluster) -> Option<SimTime> {
        let firsts = self.streams.iter().filter_map(|(&stream, records)| {
            let surviving = cluster[stream.partition].surviving();
            let mut records = records.accepted.iter();
            records.find(|record| self.outcome(stream, record, &surviving) == Some(RecordsLost))
        });
        firsts.map(|record| record.offered).min()
    }

    /// Adds the outcomes of the records of the producers that `is_selected`.
    pub(super) fn add(
        &self,
        values: &mut Values,
        cluster: &Cluster,
        is_selected: impl Fn(u32) -> bool,
    ) {
        let outcomes = [RecordsKept, RecordsLost, RecordsFailed, RecordsPending];
        let others = [
            RecordsAcked,
            RecordsFailedButWritten,
            RecordsDuplicated,
            RecordsReordered,
        ];
        let mut counts: BTreeMap<_, i64> =
            outcomes.iter().chain(&others).map(|&id| (id, 0)).collect();
        let mut add = |id, amount: i64| *counts.get_mut(&id).unwrap() += amount;

        for (&stream, records) in self
            .streams
            .iter()
            .filter(|(stream, _)| is_selected(stream.producer))
        {
            let surviving = cluster[stream.partition].surviving();
            for record in &records.accepted {
                let Some(outcome) = self.outcome(stream, record, &surviving) else {
                    continue;
                };
                add(outcome, 1);
                add(RecordsAcked, record.acknowledged.is_some().into());
                add(
                    RecordsFailedButWritten,
                    (outcome == RecordsFailed && record.is_in(&surviving)).into(),
                );
            }
            if !self.is_mirror(stream) {
                add(
                    RecordsFailed,
                    records.refused.values().flatten().count() as i64,
                );
            }
            add(RecordsPending, records.blocked.len() as i64);
            add(RecordsDuplicated, records.duplicated);
            add(RecordsReordered, records.reordered);
        }

        values.insert(
            RecordsOffered,
            count(outcomes.iter().map(|id| counts[id]).sum::<i64>()),
        );
        values.extend(counts.into_iter().map(|(id, value)| (id, count(value))));
    }

    /// Adds the records that topics had at time 0. They belong to no producer.
    pub(super) fn add_stored(&self, values: &mut Values, cluster: &Cluster) {
        let stored: Offset = self.stored.iter().sum();
        let partitions = cluster.partitions.iter().zip(&self.stored);
        let lost: Offset = partitions
            .map(|(partition, &end)| RecordSet::stored(end).without(&partition.surviving()).len())
            .sum();

        values.insert(RecordsStored, count(stored));
        for (id, more) in [(RecordsKept, stored - lost), (RecordsLost, lost)] {
            let Expected::Between(value, _) = values[&id] else {
                unreachable!()
            };
            values.insert(id, count(value as i64 + more));
        }
    }

    /// Adds the metrics that exist only for the whole cluster.
    pub(super) fn add_totals(
        &self,
        values: &mut Values,
        spec: &ClusterSpec,
        cluster: &Cluster,
        end: SimTime,
    ) {
        values.extend(self.tallies.iter().map(|(&id, &value)| (id, count(value))));
        if let Expected::Between(acknowledged, _) = values[&RecordsAcked] {
            let rate = acknowledged / (end.as_nanos() as f64 / 1e9);
            values.insert(RecordsAckedPerS, Expected::Between(rate, rate));
        }
        self.add_latencies(values, spec, end);

        let [mut duplicated, mut skipped] = [0; 2];
        for (stream, records) in self
            .streams
            .iter()
            .filter(|(stream, _)| self.is_mirror(**stream))
        {
            // A record is on its way unless it, or a later one, has failed.
            let failed_end = records
                .accepted
                .iter()
                .rposition(|record| record.failed.is_some())
                .map_or(0, |last| last + 1);
            let mut accounted = records.copied.clone();
            for (&number, origin) in records.origins.range(failed_end as u64..) {
                if records
                    .accepted
                    .get(number as usize)
                    .is_none_or(|record| !record.is_discarded)
                {
                    accounted.add(origin.clone());
                }
            }
            let source = cluster[self.sources[stream]].final_log();
            skipped += source.at(0..records.passed).without(&accounted).len();
            duplicated += records.duplicated;
        }
        values.insert(MirrorRecordsDuplicated, count(duplicated));
        values.insert(MirrorRecordsSkipped, count(skipped));
    }

    fn add_latencies(&self, values: &mut Values, spec: &ClusterSpec, end: SimTime) {
        let mut latencies = self.latencies.clone();
        for (&stream, records) in &self.streams {
            let pending = records
                .accepted
                .iter()
                .filter(|record| record.acknowledged.or(record.failed).is_none());
            let offers = pending
                .map(|record| record.offered)
                .chain(records.blocked.iter().copied());
            let waits = offers.map(|offered| end - offered);
            latencies.extend(waits.filter(|&wait| self.is_long(spec, stream, wait)));
        }
        latencies.sort_unstable();

        let total_ns: u128 = latencies
            .iter()
            .map(|latency| u128::from(latency.as_nanos()))
            .sum();
        let mean = total_ns as f64 / latencies.len() as f64 / 1e6;
        let quantile = |share: f64, error: f64| {
            let rank = (share * latencies.len() as f64).ceil() as usize;
            let value = millis(*latencies.get(rank.checked_sub(1)?)?);
            Some(Expected::Between(
                value * (1.0 - error),
                value * (1.0 + error),
            ))
        };
        for (id, value) in [
            (
                ProduceLatencyMeanMs,
                (!latencies.is_empty()).then_some(Expected::Between(mean, mean)),
            ),
            (ProduceLatencyP50Ms, quantile(0.5, 0.001)),
            (ProduceLatencyP99Ms, quantile(0.99, 0.001)),
            (ProduceLatencyP999Ms, quantile(0.999, 0.001)),
            (ProduceLatencyMaxMs, quantile(1.0, 0.0)),
        ] {
            values.insert(id, value.unwrap_or(Expected::NoValue));
        }
    }
}
