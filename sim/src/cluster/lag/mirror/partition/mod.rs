//! A task's progress on one source partition.
//!
//! A "simulated offset" is an offset in the simulator's log, which continues when the source topic
//! is recreated. A "source offset" then restarts at 0.
//! The producer numbers its records from 0; see [`Stream`].

mod meters;
mod properties;

use std::collections::BTreeSet;
use std::ops::Range;

use self::meters::{Meter, reading};
use self::properties::Conditions;
use super::MirrorClients;
use super::backlog::Backlog;
use crate::cluster::spec::MirrorSpec;
use crate::engine::SimTime;
use crate::history::{RecordEvent, Span, Stream};
use crate::properties::lag::MirrorProgress;
use crate::protocol::controller::PartitionIndex;
use crate::protocol::mirror::{LagMeter, LagRule, SourceTask};
use crate::protocol::node::PollResult;
use crate::protocol::{Offset, TermId, TimeMs, UNKNOWN_OFFSET};

#[derive(Clone, Debug)]
pub(super) struct MirrorPartition {
    pub source: PartitionIndex,
    /// The records that the producer sends to the target.
    pub stream: Stream,
    pub task: SourceTask,
    /// When the leader last omitted the partition from a response, because it had no more records.
    /// The rules get only the last of consecutive such polls, so idle partitions cost little.
    pub empty_poll_at: Option<SimTime>,
    record_bytes: Option<u32>,
    /// The source offset that the task last flushed. A restarted task resumes after it.
    flushed_offset: Option<Offset>,
    /// The number of the next record that the task sends.
    next_record: u64,
    /// The source has replaced the records in flight that have these numbers.
    replaced: BTreeSet<u64>,
    /// The number of records that the target has acknowledged, with repeated ones.
    acknowledged: u64,
    backlog: Backlog,
    /// The source offsets that the leader had at the last lag sample.
    log: Range<Offset>,
    meters: [Meter; LagRule::ALL.len()],
    /// The simulated offset that is offset 0 of the source.
    base: Offset,
    conditions: Conditions,
    /// The task will never read again.
    has_ended: bool,
}

impl MirrorPartition {
    pub(super) fn new(spec: &MirrorSpec, (source, stream): (PartitionIndex, Stream)) -> Self {
        MirrorPartition {
            source,
            stream,
            task: SourceTask::start(None, 0),
            empty_poll_at: None,
            record_bytes: spec.record_bytes,
            flushed_offset: None,
            next_record: 0,
            replaced: BTreeSet::new(),
            acknowledged: 0,
            backlog: Backlog::new(spec),
            log: 0..0,
            meters: LagRule::ALL.map(|rule| Meter {
                lag: LagMeter::new(rule, spec.lro_time_to_live.map(TimeMs::from)),
                inputs: None,
                rises: Default::default(),
                has_restarted: false,
            }),
            base: 0,
            conditions: Conditions::default(),
            has_ended: false,
        }
    }

    /// Returns the lowest simulated offset that this task or a restarted one may read.
    pub(super) fn first_needed(&self) -> Offset {
        if self.has_ended {
            Offset::MAX
        } else {
            self.base + self.flushed_offset.unwrap_or(0).min(self.task.position())
        }
    }

    pub(super) fn recreate(&mut self, clients: &mut MirrorClients<'_>) {
        self.take_empty_poll(clients);
        self.base = clients.log_of(self.source).0.end;
        self.truncate_backlog(0);
        for meter in &mut self.meters {
            meter.inputs = None;
            meter.rises.last = None;
        }
        clients
            .consumer
            .seek(self.source, self.base + self.task.position());
    }

    /// Sends polled records to the target. Returns whether the consumer only reset its position.
    pub(super) fn on_polled(
        &mut self,
        polled: PollResult,
        read_at: SimTime,
        clients: &mut MirrorClients<'_>,
    ) -> bool {
        let PollResult { offsets, term, .. } = polled;
        self.take_empty_poll(clients);
        if offsets.start - self.base != self.task.position() {
            self.on_reset(offsets.start - self.base, clients);
            if offsets.is_empty() {
                return true;
            }
        }
        let log_end = reading(polled.high_watermark - self.base, read_at);
        self.take_poll(offsets.end - self.base, log_end, clients);
        for span in clients
            .cx
            .arena
            .records
            .history
            .spans(term, offsets.clone())
        {
            self.forward(span, clients);
        }
        self.send(term, offsets, clients);
        false
    }

    /// Follows the consumer to the source offset `to`, which `auto.offset.reset` or a truncation chose.
    fn on_reset(&mut self, to: Offset, clients: &mut MirrorClients<'_>) {
        // The records of a deleted topic are still in the simulated log.
        if to < 0 {
            clients.consumer.seek(self.source, self.base);
        }
        let to = to.max(0);
        if to < self.task.position() {
            self.truncate_backlog(to);
        } else if to > self.task.position() {
            self.backlog.remove(self.task.position()..to);
            // Before its first record a task only chooses where to start.
            self.conditions.has_skipped |= self.next_record > 0;
        }
        self.task.reset(to);
        clients.emit(RecordEvent::MirrorMoved {
            stream: self.stream,
            offset: self.base + to,
        });
    }

    /// Gives the next record numbers to the records of a span of the source.
    fn forward(&mut self, span: Span, clients: &mut MirrorClients<'_>) {
        let is_gap = |offset| self.backlog.is_gap(offset - self.base);
        let mut start = span.start;
        while start < span.end {
            let end = (start..span.end)
                .find(|&offset| is_gap(offset) != is_gap(start))
                .unwrap_or(span.end);
            let run = Span { start, end, ..span };
            let first = (!is_gap(start)).then_some(self.next_record);
            clients.emit(RecordEvent::Forwarded {
                stream: self.stream,
                first,
                span: run,
            });
            if let Some(first) = first {
                if let Some(timestamps) = clients.timestamps(self.stream) {
                    timestamps.forward(first, start..end);
                }
                self.next_record += run.records();
            }
            start = end;
        }
    }

    /// Passes the records at these simulated offsets to the producer, each with its own size.
    fn send(&self, term: TermId, mut offsets: Range<Offset>, clients: &mut MirrorClients<'_>) {
        while !offsets.is_empty() {
            let (end, bytes) = clients.cx.arena.records.equal_sizes(term, offsets.clone());
            let records = self
                .backlog
                .records(offsets.start - self.base..end - self.base);
            let (target, bytes) = (self.stream.partition, self.record_bytes.unwrap_or(bytes));
            clients
                .producer
                .send(target, records as u32, bytes, &mut clients.cx);
            offsets.start = end;
        }
    }

    /// Returns the index of a record among those in flight.
    fn index_of(&self, record: u64) -> usize {
        self.task.in_flight() - (self.next_record - record) as usize
    }

    /// Records that the source has other records from `offset` on.
    fn truncate_backlog(&mut self, offset: Offset) {
        let first = self.next_record - self.task.in_flight() as u64;
        for (record, (at, is_acknowledged)) in (first..).zip(self.task.in_flight_records()) {
            if at >= offset && !is_acknowledged {
                self.replaced.insert(record);
            }
        }
        self.backlog.restore_from(offset);
        self.conditions.has_replaced = true;
    }

    /// Runs the producer's callbacks for the records with these numbers.
    pub(super) fn acknowledge(&mut self, records: Range<u64>, clients: &mut MirrorClients<'_>) {
        self.take_empty_poll(clients);
        self.acknowledged += records.end - records.start;
        let now = clients.now().into();
        let mut passed = None;
        for record in records {
            let index = self.index_of(record);
            let offset = self.task.in_flight_offset(index);
            self.conditions.has_reordered |= index > 0;
            if !self.replaced.remove(&record) {
                self.backlog.remove(offset..offset + 1);
                if index == 0 {
                    passed = Some(0..offset + 1);
                }
            }
            self.task.acknowledged_at(index);
            for it in &mut self.meters {
                it.lag.replicated(offset, now);
            }
        }
        self.check_commit(clients);
        // A new log can grow past the task's position unnoticed. The task will never copy those
        // records, so the history checker counts them as skipped.
        if let Some(offsets) = passed.filter(|_| self.conditions.has_replaced) {
            self.backlog.remove(offsets);
        }
    }

    pub(super) fn flush(&mut self, clients: &mut MirrorClients<'_>) {
        self.check_commit(clients);
        self.flushed_offset = self.task.committable();
        for meter in &mut self.meters {
            meter.lag.flushed(self.flushed_offset, clients.now().into());
        }
    }

    /// Forgets the records in flight, which the producer has dropped.
    pub(super) fn stop(&mut self, is_final: bool, clients: &mut MirrorClients<'_>) {
        self.take_empty_poll(clients);
        // The response to a fetch in flight must not count as read.
        clients
            .consumer
            .seek(self.source, self.base + self.task.position());
        self.next_record = clients.producer.records_accepted(self.stream.partition);
        self.replaced.clear();
        self.backlog
            .restore_from(self.flushed_offset.map_or(0, |it| it + 1));
        self.has_ended = is_final;
        self.task = SourceTask::start(self.flushed_offset, 0);
    }

    pub(super) fn start(&mut self, at_end: bool, clients: &mut MirrorClients<'_>) {
        for meter in &mut self.meters {
            meter
                .lag
                .task_started(self.flushed_offset, clients.now().into());
            meter.inputs = None;
            meter.has_restarted = meter.lag.rule() != LagRule::Flushed;
        }
        let offset = match self.flushed_offset {
            // No log has this offset, so the consumer resets it.
            None if at_end => UNKNOWN_OFFSET,
            _ => self.base + self.task.position(),
        };
        clients.consumer.seek(self.source, offset);
    }
}
