//! Timestamps in the produce path: producers write them, leaders validate them, and this module
//! counts the results.
//!
//! A leader checks timestamps by its own clock, which can be skewed. The ISR check uses the true time.
//!
//! A simulated batch carries no timestamps. They are computed when it reaches the leader, in two calls.
//! [`Timestamps::check`] validates them before the append, and [`Timestamps::appended`] counts them after it.
//! The *current batch* is the one between those calls.

mod mirror;

use std::collections::{BTreeMap, VecDeque};

pub(crate) use self::mirror::MirrorTimestamps;
use self::mirror::Timestamp;
use crate::engine::{SimDuration, SimTime};
use crate::event::{BatchOutcome, Cause, Evaluation, Event, Stream, TimestampCheck};
use crate::monitor::{Monitor, Reporter};
use crate::spec::clock::ClockSpec;
use crate::spec::{ClusterSpec, ProducerTimestamps};
use crate::summary::TimestampStats;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{LargestTimestamp, ProduceBatch, Replica, clock_ms};
use isrlab_protocol::properties::Property;
use isrlab_protocol::properties::timestamps::{Append, log_append_time_is_monotonic};
use isrlab_protocol::timestamp::{
    Compression, NO_TIMESTAMP, SentBatch, SentRecord, StoredBatch, StoredRecord, TimestampPolicy,
    TimestampType, append,
};
use isrlab_protocol::{Offset, ProduceError, TimeMs};

/// A summary of the timestamps in the log, up to the end of one batch.
#[derive(Clone, Copy, Debug)]
struct Mark {
    end_offset: Offset,
    /// The largest timestamp up to `end_offset`.
    running_max: TimeMs,
    /// The timestamp that the leader gave the batch; `None` unless the topic uses LogAppendTime.
    append_time: Option<AppendTime>,
}

/// A LogAppendTime, and the leader epoch that it is from.
#[derive(Clone, Copy, Debug)]
struct AppendTime {
    time: TimeMs,
    epoch: i32,
}

/// The timestamps of one partition, in bounded memory.
///
/// Each batch above the high watermark has a mark, because an election can truncate it. One mark
/// covers all earlier batches.
#[derive(Clone, Debug, Default)]
struct PartitionTimestamps {
    topic: usize,
    /// The latest epoch in which a broker has begun to lead.
    epoch: i32,
    marks: VecDeque<Mark>,
}

impl PartitionTimestamps {
    /// Adds the mark of an appended batch. Of the committed batches, only the last keeps its mark.
    fn push(&mut self, mark: Mark, high_watermark: Offset) {
        self.marks.push_back(mark);
        while self
            .marks
            .get(1)
            .is_some_and(|second| second.end_offset <= high_watermark)
        {
            self.marks.pop_front();
        }
    }

    /// Starts a new epoch, and drops the marks beyond the new leader's log end, `end_offset`.
    fn elect(&mut self, epoch: i32, end_offset: Offset) {
        if epoch < self.epoch {
            return;
        }
        self.epoch = epoch;
        while self
            .marks
            .back()
            .is_some_and(|last| last.end_offset > end_offset)
        {
            self.marks.pop_back();
        }
    }
}

/// The settings of a producer that decide the timestamps of its batches.
#[derive(Clone, Copy, Debug)]
struct ProducerFormat {
    timestamps: ProducerTimestamps,
    compression: Compression,
}

/// The timestamp state of a cluster. It exists only if a topic has a timestamp policy.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timestamps {
    /// The policy of each topic; `None` if its timestamps are not simulated.
    policies: Vec<Option<TimestampPolicy>>,
    /// The clock of each broker.
    pub broker_clocks: Vec<ClockSpec>,
    producers: Vec<ProducerFormat>,
    partitions: Vec<PartitionTimestamps>,
    mirrors: BTreeMap<Stream, MirrorTimestamps>,
    /// The records of the current batch.
    sent: Vec<SentRecord>,
    /// The true time at which each record of the current batch was created.
    created: Vec<TimeMs>,
    /// The records of the current batch that the log has gained.
    added: Vec<StoredRecord>,
    /// The current batch, if it passed validation.
    accepted: Option<Accepted>,
}

/// A batch that passed validation.
#[derive(Clone, Copy, Debug)]
struct Accepted {
    stored: StoredBatch,
    policy: TimestampPolicy,
    /// The leader's clock at the validation.
    clock: TimeMs,
}

impl Accepted {
    /// Whether the leader has replaced the producer's timestamps with its own clock.
    fn has_append_time(&self) -> bool {
        self.policy.timestamp_type == TimestampType::LogAppendTime
    }

    /// Returns the batch's LogAppendTime, if it has one, together with this leader epoch.
    fn append_time(&self, epoch: i32) -> Option<AppendTime> {
        let time = self.stored.max_timestamp;
        self.has_append_time().then_some(AppendTime { time, epoch })
    }
}

impl Timestamps {
    /// Returns `None` if no topic has a policy.
    pub(crate) fn new(spec: &ClusterSpec) -> Option<Box<Self>> {
        let policies: Vec<_> = spec.topics.iter().map(|topic| topic.timestamps).collect();
        if policies.iter().all(Option::is_none) {
            return None;
        }

        let producers = spec.producers.iter().map(|producer| ProducerFormat {
            timestamps: producer.timestamps,
            compression: producer.settings.compression,
        });
        let partitions = (0..spec.topics.len()).flat_map(|topic| {
            spec.partitions_of(topic).map(move |_| PartitionTimestamps {
                topic,
                ..Default::default()
            })
        });
        let mirrors = spec
            .copies()
            .map(|(source, stream)| (stream, MirrorTimestamps::new(source, spec)));

        Some(Box::new(Timestamps {
            policies,
            broker_clocks: spec.brokers.iter().map(|broker| broker.clock).collect(),
            producers: producers.collect(),
            partitions: partitions.collect(),
            mirrors: mirrors.collect(),
            ..Self::default()
        }))
    }

    pub(crate) fn topic_of(&self, partition: PartitionIndex) -> usize {
        self.partitions[partition].topic
    }

    /// A leader of the partition is elected whose log ends at `end_offset`.
    pub(crate) fn elected(&mut self, partition: PartitionIndex, epoch: i32, end_offset: Offset) {
        self.partitions[partition].elect(epoch, end_offset);
    }

    /// Returns the timestamps of a stream, if it is a mirror's.
    pub(crate) fn of_mirror(&mut self, stream: Stream) -> Option<&mut MirrorTimestamps> {
        self.mirrors.get_mut(&stream)
    }

    /// Fills `self.sent` with the records of a batch, as its producer wrote them.
    fn write_records(&mut self, batch: &ProduceBatch) {
        let ProduceBatch {
            producer,
            records,
            created,
            first_record,
            partition,
            ..
        } = *batch;
        let mirror = self.mirrors.get(&Stream {
            producer,
            partition,
        });
        let ProducerTimestamps {
            clock,
            unit,
            spacing,
            ..
        } = self.producers[producer as usize].timestamps;

        self.sent.clear();
        self.created.clear();
        for index in 0..records as usize {
            // A mirror keeps the timestamp of the source. Any other producer reads its own clock.
            let copied = mirror.and_then(|mirror| mirror.of(first_record + index as u64));
            let timestamp = copied.unwrap_or_else(|| {
                let created = record_created_at(created, spacing, records, index);
                Timestamp {
                    value: unit.timestamp(clock.read_ns(created)),
                    created: clock_ms(created),
                }
            });
            self.sent.push(SentRecord::at(index, timestamp.value));
            self.created.push(timestamp.created);
        }
    }
}

/// Returns when record `index` of a batch was created, but no time before the start of the run.
///
/// The last record is created with the batch, and the others `spacing` apart before it.
fn record_created_at(
    created: SimTime,
    spacing: SimDuration,
    records: u32,
    index: usize,
) -> SimTime {
    created - spacing * (u64::from(records) - 1 - index as u64)
}

impl Timestamps {
    /// Checks the timestamps of a batch before a broker appends it at offset `base`. Does nothing
    /// if the topic has no policy. Returns the largest timestamp, and its value with correct clocks and units.
    ///
    /// # Errors
    /// Returns the error for the produce response. The broker must not append the batch.
    pub(crate) fn check(
        &mut self,
        request: &ProduceBatch,
        base: Offset,
        broker: BrokerIndex,
        monitor: &mut Monitor,
        out: &mut Reporter<'_>,
    ) -> Result<Option<LargestTimestamp>, ProduceError> {
        let topic = self.topic_of(request.partition);
        let Some(policy) = self.policies[topic] else {
            return Ok(None);
        };

        let clock = self.broker_clocks[broker].read_ms(out.now);
        self.write_records(request);
        let compression = self.producers[request.producer as usize].compression;
        let batch = SentBatch::new(compression, &self.sent);
        self.added.clear();
        let result = append(&policy, &batch, base, clock, &mut self.added);

        // The properties judge the leader's decision, whether it accepted the batch or not.
        let attempt = Append {
            policy: &policy,
            batch: &batch,
            base_offset: base,
            clock,
            stored: result.as_ref().ok(),
            added: &self.added,
        };
        let checked = attempt.check();
        for property in checked.held.iter() {
            monitor.record(request.partition, property, Evaluation::Held, out);
        }
        for property in checked.violated.iter() {
            let violated = Evaluation::Violated(Cause::Unknown);
            monitor.record(request.partition, property, violated, out);
        }

        match result {
            Ok(stored) => {
                self.accepted = Some(Accepted {
                    stored,
                    policy,
                    clock,
                });
                Ok(self.largest_timestamp(&policy, out.now))
            }
            Err(ref error) => {
                let records_rejected = request.records.into();
                let valid = self
                    .sent
                    .iter()
                    .filter(|record| attempt.is_valid(record.timestamp));
                let stats = TimestampStats {
                    batches_rejected: 1,
                    records_rejected,
                    records_rejected_valid: valid.count() as u64,
                    ..TimestampStats::of_sent(&self.sent, clock)
                };
                monitor
                    .stats
                    .add_timestamps(topic, Some(request.producer), &stats);
                self.report(request, &policy, clock, Err(error), out);
                Err(error.produce_error())
            }
        }
    }

    /// Returns the largest timestamp of the current batch; `None` if the log has gained no record.
    #[inline]
    fn largest_timestamp(
        &self,
        policy: &TimestampPolicy,
        now: SimTime,
    ) -> Option<LargestTimestamp> {
        let stored = self.added.iter().map(|record| record.timestamp).max()?;
        let correct = match policy.timestamp_type {
            _ if stored == NO_TIMESTAMP => NO_TIMESTAMP,
            TimestampType::LogAppendTime => clock_ms(now),
            TimestampType::CreateTime => *self.created.iter().max()?,
        };
        Some(LargestTimestamp { stored, correct })
    }

    /// Counts an appended batch, checks the timestamp properties and calls the observer. Does
    /// nothing if the topic has no policy.
    pub(crate) fn appended(
        &mut self,
        request: &ProduceBatch,
        leader: &Replica,
        monitor: &mut Monitor,
        out: &mut Reporter<'_>,
    ) {
        let partition = request.partition;
        let topic = self.topic_of(partition);
        let Some(accepted) = self.accepted.take() else {
            // The broker has appended a batch that did not pass validation.
            if self.policies[topic].is_some() {
                let violated = Evaluation::Violated(Cause::Unknown);
                monitor.record(partition, Property::RejectedLeavesLog, violated, out);
            }
            return;
        };
        let stored = &accepted.stored;

        // The broker's own log has only offsets, which must agree with the added records.
        let is_whole = leader.log().log_end_offset == stored.end_offset;
        monitor.record(partition, Property::WholeBatchOrNothing, is_whole, out);

        let timestamps = self.added.iter().map(|added| Timestamp {
            value: added.timestamp,
            created: self.created[added.index],
        });

        // A leader that was replaced writes to a log that nobody else has.
        let epoch = self.partitions[partition].epoch;
        let is_latest_leader = leader.leader_epoch() >= epoch;
        let mut previous_mark = None;
        if is_latest_leader {
            previous_mark = self.partitions[partition].marks.back().copied();
            for mirror in self.mirrors.values_mut() {
                if mirror.source == partition {
                    mirror.store(stored.base_offset, timestamps.clone());
                }
            }
        }

        let mut stats = self.batch_stats(&accepted, request.records.into());
        let mut running_max = previous_mark.map_or(TimeMs::MIN, |mark| mark.running_max);
        for Timestamp { value, created } in timestamps {
            stats.add_record(value, created, running_max);
            if value != NO_TIMESTAMP {
                running_max = running_max.max(value);
            }
        }

        // LogAppendTime must not go back within one epoch. A new leader has another clock, so that is only counted.
        let append_time = accepted.append_time(epoch);
        if let Some(current) = append_time
            && let Some(previous) = previous_mark.and_then(|mark| mark.append_time)
        {
            let holds = log_append_time_is_monotonic(previous.time, current.time);
            if previous.epoch == current.epoch {
                monitor.record(partition, Property::LogAppendTimeHolds, holds, out);
                stats.append_time_back_in_epoch = (!holds).into();
            } else {
                stats.append_time_back_across_epochs = (!holds).into();
            }
        }

        if is_latest_leader {
            let mark = Mark {
                end_offset: stored.end_offset,
                running_max,
                append_time,
            };
            self.partitions[partition].push(mark, leader.log().high_watermark);
        }
        monitor
            .stats
            .add_timestamps(topic, Some(request.producer), &stats);
        self.report(request, &accepted.policy, accepted.clock, Ok(stored), out);
    }

    /// Returns the counts of the current batch that do not depend on earlier batches.
    #[inline]
    fn batch_stats(&self, accepted: &Accepted, records: u64) -> TimestampStats {
        let mut stats = TimestampStats {
            batches_accepted: 1,
            records_accepted: records,
            ..TimestampStats::of_sent(&self.sent, accepted.clock)
        };
        if accepted.has_append_time() {
            stats.records_overwritten = records;
        }

        // The header of a compressed batch counts as its wrapper.
        if accepted.stored.compression != Compression::None
            && let Some(wrapper) = accepted.stored.header
        {
            stats.wrappers = 1;
            if wrapper.max_timestamp == NO_TIMESTAMP {
                stats.wrappers_without_time = 1;
            }
        }
        stats
    }

    /// Emits the current batch with its outcome.
    fn report(
        &self,
        request: &ProduceBatch,
        policy: &TimestampPolicy,
        broker_clock: TimeMs,
        outcome: BatchOutcome<'_>,
        out: &mut Reporter<'_>,
    ) {
        let compression = self.producers[request.producer as usize].compression;
        out.emit(Event::Timestamps(TimestampCheck {
            partition: request.partition,
            policy,
            broker_clock,
            created: &self.created,
            batch: SentBatch::new(compression, &self.sent),
            outcome,
        }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(end_offset: Offset, running_max: TimeMs) -> Mark {
        Mark {
            end_offset,
            running_max,
            append_time: None,
        }
    }

    #[test]
    fn committed_and_truncated_marks_are_dropped() {
        let mut times = PartitionTimestamps::default();
        for (end, max) in [(1, 10), (2, 20), (3, 20), (4, 30)] {
            times.push(mark(end, TimeMs(max)), 2);
        }
        let ends = |times: &PartitionTimestamps| -> Vec<Offset> {
            times.marks.iter().map(|mark| mark.end_offset).collect()
        };
        assert_eq!(ends(&times), [2, 3, 4]);
        times.elect(1, 3);
        assert_eq!((ends(&times), times.epoch), (vec![2, 3], 1));
        assert_eq!(times.marks.back().unwrap().running_max, TimeMs(20));
    }

    #[test]
    fn the_last_record_is_created_with_its_batch() {
        let created_at = |index| {
            record_created_at(
                SimTime::from_millis(25),
                SimDuration::from_millis(10),
                4,
                index,
            )
            .as_millis()
        };
        assert_eq!(
            [created_at(0), created_at(1), created_at(2), created_at(3)],
            [0, 5, 15, 25]
        );
    }
}
