//! How far followers are behind, how long high watermarks stand still, and what replicas truncate.

use std::collections::BTreeMap;

use isrlab_protocol::Offset;
use isrlab_protocol::node::Body;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::event::{Change, Event, Evidence, PartitionIndex, RecordEvent, Stream};
use isrlab_sim::spec::{ClusterSpec, FaultEffect, PartitionAction};
use isrlab_sim::summary::MetricId::*;

use super::cluster::Cluster;
use super::logs::{RecordSet, Stint};
use super::{Expected, Values, count, time};

/// The bytes that replicas have to copy. The events do not show whether a broker that is still starting can fetch.
#[derive(Clone, Copy, Default)]
struct Backlog {
    at_least: i64,
    at_most: i64,
}

#[derive(Default)]
pub(super) struct Replicas {
    lag_max: Offset,
    truncated: Offset,
    /// The new log end offset, if the latest event was a truncation.
    truncated_to: Option<Offset>,
    truncated_below_high_watermark: Offset,
    /// The high watermark of each leader that has uncommitted records, and since when it has stood there.
    standing: BTreeMap<(PartitionIndex, i32), (Offset, SimTime)>,
    standstills: Vec<SimDuration>,

    /// The bytes of each batch that a producer has sent, and of its header, by its first record.
    batch_bytes: BTreeMap<(Stream, u64, u32), (i64, i64)>,
    /// The total size of a stint up to the end of each of its records.
    sizes: BTreeMap<(PartitionIndex, Stint), (Offset, Vec<i64>)>,
    stored_record_bytes: Vec<i64>,
    bytes_appended: i64,
    /// The targets of the moves that an operator has still to request.
    pending_moves: BTreeMap<PartitionIndex, Vec<i32>>,
    /// Offloaded records need no copy, and no event says which they are.
    has_offloaded: bool,
    backlogs: Vec<Backlog>,
    /// The sum of `backlogs` from each time on.
    totals: Vec<(SimTime, Backlog)>,
}

impl Replicas {
    pub(super) fn new(spec: &ClusterSpec) -> Self {
        let topics = spec.topics.iter();
        let sizes = topics.flat_map(|topic| {
            vec![topic.storage.record_bytes.max(1).into(); topic.partitions.len()]
        });
        Replicas {
            stored_record_bytes: sizes.collect(),
            backlogs: vec![Backlog::default(); spec.partitions().count()],
            ..Replicas::default()
        }
    }

    /// `cluster` has the state before the event.
    pub(super) fn event(
        &mut self,
        spec: &ClusterSpec,
        cluster: &Cluster,
        at: SimTime,
        event: &Event<'_>,
    ) {
        match *event {
            Event::Change(Change::Truncation(cut)) => {
                let replica = &cluster[cut.partition].replicas[&cut.broker];
                self.truncated += replica.log.end() - cut.to;
                self.truncated_to = Some(cut.to);
            }
            // This event follows each truncation. A follower can have raised its high watermark just before.
            Event::Record(RecordEvent::HighWatermark {
                from: Some(from), ..
            }) => {
                let to = self.truncated_to.take().unwrap_or(from);
                self.truncated_below_high_watermark += (from - to).max(0);
            }
            Event::MessageSent { message, .. } => {
                let Body::Produce(request) = message.body else {
                    return;
                };
                for batch in &request.batches {
                    let stream = Stream {
                        producer: batch.producer,
                        partition: batch.partition,
                    };
                    let bytes = (batch.bytes.into(), batch.header_bytes.into());
                    self.batch_bytes
                        .insert((stream, batch.first_record, batch.records), bytes);
                }
            }
            Event::Record(RecordEvent::Appended {
                replica,
                span,
                batch,
            }) => {
                let (bytes, header) = self.batch_bytes[&(batch.stream, batch.first, batch.records)];
                self.bytes_appended += bytes;
                let key = (replica.partition, Some(span.stint));
                let (_, ends) = self.sizes.entry(key).or_insert((span.start, vec![0]));
                let before = ends[ends.len() - 1];
                let records = i64::from(batch.records);
                // A log gives all records of a batch the same whole size.
                let record_bytes = (bytes - header) / records;
                ends.extend((1..=records).map(|number| before + header + record_bytes * number));
            }
            Event::Evidence(Evidence::FaultApplied {
                fault,
                has_effect: true,
            }) => {
                let effect = &spec.faults[fault].effect;
                self.has_offloaded |= matches!(
                    effect,
                    FaultEffect::Partition(_, PartitionAction::OffloadRecords)
                );
                let moves = effect.reassignment().filter(|_| effect.is_operation());
                for (&name, target) in moves.iter().flat_map(|moves| &moves.targets) {
                    let partition = spec.partition_index(name);
                    self.pending_moves.insert(partition, target.clone());
                    self.measure_backlog(cluster, partition, at);
                }
            }
            _ => {}
        }
    }

    pub(super) fn measure(&mut self, cluster: &Cluster, index: PartitionIndex, now: SimTime) {
        let partition = &cluster[index];
        let leader = partition.leading();
        for (&id, replica) in &partition.replicas {
            if replica.is_assigned && id != partition.latest {
                let copied = leader.log.shared_end(&replica.log).max(leader.log_start);
                self.lag_max = self.lag_max.max(leader.log.end() - copied);
            }

            let has_uncommitted = replica.has_role && replica.high_watermark < replica.log.end();
            if let Some(&(offset, since)) = self.standing.get(&(index, id))
                && (offset != replica.high_watermark || !has_uncommitted)
            {
                self.standing.remove(&(index, id));
                self.standstills.push(now - since);
            }
            if has_uncommitted {
                self.standing
                    .entry((index, id))
                    .or_insert((replica.high_watermark, now));
            }
        }
        self.measure_backlog(cluster, index, now);
    }

    fn bytes(&self, partition: PartitionIndex, records: &RecordSet) -> i64 {
        let runs = records.0.iter();
        let sizes = runs.map(|run| match self.sizes.get(&(partition, run.stint)) {
            Some((first, ends)) => {
                ends[(run.offsets.end - first) as usize]
                    - ends[(run.offsets.start - first) as usize]
            }
            None => run.len() * self.stored_record_bytes[partition],
        });
        sizes.sum()
    }

    fn measure_backlog(&mut self, cluster: &Cluster, index: PartitionIndex, now: SimTime) {
        let partition = &cluster[index];
        let has_begun =
            |target: &Vec<i32>| target.iter().all(|id| partition.replicas[id].is_assigned);
        if self.pending_moves.get(&index).is_some_and(has_begun) {
            self.pending_moves.remove(&index);
        }

        let leader = &partition.replicas[&partition.latest];
        let mut backlog = Backlog::default();
        for (id, replica) in &partition.replicas {
            let is_pending = self
                .pending_moves
                .get(&index)
                .is_some_and(|target| target.contains(id));
            if !(replica.is_assigned || is_pending)
                || partition.isr.contains(id)
                || cluster.stopped.contains(id)
            {
                continue;
            }
            let copied = leader.log.shared_end(&replica.log).max(leader.log_start);
            let bytes = self.bytes(index, &leader.log.at(copied..Offset::MAX));
            backlog.at_most += bytes;
            if !replica.is_down && !self.has_offloaded {
                backlog.at_least += bytes;
            }
        }

        let old = std::mem::replace(&mut self.backlogs[index], backlog);
        let mut total = self
            .totals
            .last()
            .map_or(Backlog::default(), |(_, total)| *total);
        total.at_least += backlog.at_least - old.at_least;
        total.at_most += backlog.at_most - old.at_most;
        if self.totals.is_empty()
            || (old.at_least, old.at_most) != (backlog.at_least, backlog.at_most)
        {
            self.totals.push((now, total));
        }
    }

    /// Returns the largest backlog that lasted for so long under load that one of the 128 readings must have seen it.
    fn lasting_backlog(&self, spec: &ClusterSpec) -> i64 {
        // A reading waits for the next event, and a cluster at rest has one every few seconds.
        let window = spec.duration / 128 + SimDuration::from_secs(3);
        let starts = self
            .totals
            .iter()
            .enumerate()
            .step_by(self.totals.len() / 256 + 1);
        let windows = starts.filter(|(_, (from, _))| *from + window <= spec.end_of_load());
        let lowest = windows.filter_map(|(index, &(from, _))| {
            let totals = self.totals[index..]
                .iter()
                .take_while(|(at, _)| *at <= from + window);
            totals.map(|(_, total)| total.at_least).min()
        });
        lowest.max().unwrap_or(0)
    }

    pub(super) fn add(&self, values: &mut Values, spec: &ClusterSpec, end: SimTime) {
        let open = self.standing.values().map(|&(_, since)| end - since);
        let standstills = self.standstills.iter().copied().chain(open);
        let stalls = standstills.filter(|&length| length > SimDuration::from_secs(1));

        let (_, last) = self.totals[self.totals.len() - 1];
        let peak = self
            .totals
            .iter()
            .map(|(_, total)| total.at_most)
            .max()
            .unwrap();
        let lasting = self.lasting_backlog(spec).max(last.at_least);
        let bytes_per_s = self.bytes_appended as f64 / (end.as_nanos() as f64 / 1e9);
        values.extend([
            (LagMessagesMax, count(self.lag_max)),
            (RecordsTruncated, count(self.truncated)),
            (
                RecordsTruncatedBelowHw,
                count(self.truncated_below_high_watermark),
            ),
            (HwStalls, count(stalls.clone().count())),
            (HwStalledMsMax, time(stalls.max().unwrap_or_default())),
            (BytesAppended, count(self.bytes_appended)),
            (
                BytesAppendedPerS,
                Expected::Between(bytes_per_s, bytes_per_s),
            ),
            (
                CatchUpBytesLast,
                Expected::Between(last.at_least as f64, last.at_most as f64),
            ),
            (
                CatchUpBytesMax,
                Expected::Between(lasting as f64, peak as f64),
            ),
        ]);
    }
}
