//! A task's progress on one source partition.
//!
//! A "simulated offset" is an offset in the simulator's log, which continues when the source topic
//! is recreated. A "source offset" then restarts at 0.
//! The producer numbers its records from 0; see [`Stream`].

mod meters;

use std::collections::BTreeSet;
use std::ops::Range;

use self::meters::reading;
use super::MirrorClients;
use crate::engine::SimTime;
use crate::event::reader::{ByFormula, MirrorEvent, MirrorView, ReaderPartition};
use crate::event::{RecordEvent, Span, Stream};
use crate::protocol::controller::PartitionIndex;
use crate::protocol::mirror::{LagMeter, MirrorFormula, SourceTask};
use crate::protocol::node::PollResult;
use crate::protocol::{Offset, TermId, TimeMs, UNKNOWN_OFFSET};
use crate::spec::{Gaps, MirrorSpec};

#[derive(Clone, Debug)]
pub(super) struct MirrorPartition {
    id: ReaderPartition,
    pub source: PartitionIndex,
    /// The records that the producer sends to the target.
    pub stream: Stream,
    pub task: SourceTask,
    /// When the leader last omitted the partition from a response, because it had no more records.
    /// The formulas get only the first and last of consecutive such polls, so idle partitions cost little.
    empty_poll_at: Option<SimTime>,
    /// Nothing has happened since such a poll, so another one changes no lag.
    is_idle: bool,
    record_bytes: Option<u32>,
    /// The source offset that the task last flushed. A restarted task resumes after it.
    flushed_offset: Option<Offset>,
    /// The source offset that the current flush will store.
    flushing_offset: Option<Offset>,
    /// That flush waits for the records with lower numbers than this.
    flushing_end: u64,
    /// The number of the next record that the task sends.
    next_record: u64,
    /// The source has replaced the records in flight that have these numbers.
    replaced: BTreeSet<u64>,
    gaps: Gaps,
    meters: ByFormula<LagMeter>,
    /// The simulated offset that is offset 0 of the source.
    base: Offset,
    /// The task will never read again.
    has_ended: bool,
}

impl MirrorPartition {
    pub(super) fn new(
        id: ReaderPartition,
        spec: &MirrorSpec,
        (source, stream): (PartitionIndex, Stream),
    ) -> Self {
        MirrorPartition {
            id,
            source,
            stream,
            task: SourceTask::start(None, 0),
            empty_poll_at: None,
            is_idle: false,
            record_bytes: spec.record_bytes,
            flushed_offset: None,
            flushing_offset: None,
            flushing_end: 0,
            next_record: 0,
            replaced: BTreeSet::new(),
            gaps: Gaps(spec.gap_every),
            meters: MirrorFormula::ALL
                .map(|formula| LagMeter::new(formula, spec.lro_time_to_live.map(TimeMs::from))),
            base: 0,
            has_ended: false,
        }
    }

    pub(super) fn view(&self) -> MirrorView<'_> {
        MirrorView {
            task: &self.task,
            meters: &self.meters,
            flushed_offset: self.flushed_offset,
        }
    }

    #[inline]
    fn emit(&self, event: MirrorEvent, clients: &mut MirrorClients<'_>) {
        clients
            .cx
            .report(|monitor, out| monitor.on_mirror_event(self.id, event, self.view(), out));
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
        self.base = clients.cx.view().committed(self.source).end;
        self.emit(MirrorEvent::Recreated(self.base), clients);
        self.mark_replaced(0, clients);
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
        self.is_idle = false;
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
            self.mark_replaced(to, clients);
        } else if to > self.task.position() {
            let (offsets, has_sent) = (self.task.position()..to, self.next_record > 0);
            self.emit(MirrorEvent::Skipped { offsets, has_sent }, clients);
        }
        self.task.reset(to);
        clients.cx.emit(RecordEvent::MirrorMoved {
            stream: self.stream,
            offset: self.base + to,
        });
    }

    /// Gives the next record numbers to the records of a span of the source.
    fn forward(&mut self, span: Span, clients: &mut MirrorClients<'_>) {
        let is_gap = |offset| self.gaps.contains(offset - self.base);
        let mut start = span.start;
        while start < span.end {
            let end = (start..span.end)
                .find(|&offset| is_gap(offset) != is_gap(start))
                .unwrap_or(span.end);
            let run = Span { start, end, ..span };
            let first = (!is_gap(start)).then_some(self.next_record);
            clients.cx.emit(RecordEvent::Forwarded {
                stream: self.stream,
                first,
                span: run,
            });
            if let Some(first) = first {
                let now = clients.cx.now;
                if let Some(timestamps) = clients.timestamps(self.stream) {
                    timestamps.forward(first, start..end, now);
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
                .gaps
                .records_in(offsets.start - self.base..end - self.base);
            let (target, bytes) = (self.stream.partition.0, self.record_bytes.unwrap_or(bytes));
            clients
                .producer
                .send(target, records as u32, bytes, &mut clients.cx);
            offsets.start = end;
        }
    }

    /// Returns the numbers of the records from the oldest unacknowledged one on.
    fn in_flight(&self) -> Range<u64> {
        self.next_record - self.task.in_flight() as u64..self.next_record
    }

    /// Returns the index of a record among those in flight.
    fn index_of(&self, record: u64) -> usize {
        self.task.in_flight() - (self.next_record - record) as usize
    }

    /// Records that the source has other records from `offset` on.
    fn mark_replaced(&mut self, offset: Offset, clients: &mut MirrorClients<'_>) {
        for (record, (at, is_acknowledged)) in self.in_flight().zip(self.task.in_flight_records()) {
            if at >= offset && !is_acknowledged {
                self.replaced.insert(record);
            }
        }
        self.emit(MirrorEvent::Replaced(offset), clients);
    }

    /// Runs the producer's callbacks for the records with these numbers.
    pub(super) fn acknowledge(&mut self, records: Range<u64>, clients: &mut MirrorClients<'_>) {
        self.take_empty_poll(clients);
        self.is_idle = false;
        let now = clients.cx.now.into();
        for record in records {
            let index = self.index_of(record);
            let offset = self.task.in_flight_offset(index);
            let event = MirrorEvent::Acknowledged {
                offset,
                is_oldest: index == 0,
                is_replaced: self.replaced.remove(&record),
            };
            self.emit(event, clients);
            self.task.acknowledged_at(index);
            for it in &mut self.meters {
                it.replicated(offset, now);
            }
        }
        self.emit(MirrorEvent::MayCommit, clients);
    }

    /// Chooses the last sent offset if the flush `waits`, and else the last that it can store now.
    pub(super) fn begin_flush(&mut self, waits: bool) {
        (self.flushing_offset, self.flushing_end) = match self.task.in_flight().checked_sub(1) {
            Some(last) if waits => (Some(self.task.in_flight_offset(last)), self.next_record),
            _ => (self.task.committable(), 0),
        };
    }

    pub(super) fn can_flush(&self) -> bool {
        self.in_flight().start >= self.flushing_end
    }

    pub(super) fn flush(&mut self, clients: &mut MirrorClients<'_>) {
        self.emit(MirrorEvent::MayCommit, clients);
        self.flushed_offset = self.flushing_offset;
        for meter in &mut self.meters {
            meter.flushed(self.flushed_offset, clients.cx.now.into());
        }
    }

    /// Forgets the records in flight, which the producer has dropped.
    pub(super) fn stop(&mut self, is_final: bool, clients: &mut MirrorClients<'_>) {
        self.take_empty_poll(clients);
        // The response to a fetch in flight must not count as read.
        clients
            .consumer
            .seek(self.source, self.base + self.task.position());
        self.next_record = clients
            .producer
            .client
            .records_accepted(self.stream.partition.0);
        self.replaced.clear();
        self.emit(MirrorEvent::Stopped, clients);
        self.has_ended = is_final;
        self.task = SourceTask::start(self.flushed_offset, 0);
    }

    pub(super) fn start(&mut self, at_end: bool, clients: &mut MirrorClients<'_>) {
        for meter in &mut self.meters {
            meter.task_started(self.flushed_offset, clients.cx.now.into());
        }
        self.is_idle = false;
        self.emit(MirrorEvent::Started, clients);
        let offset = match self.flushed_offset {
            // No log has this offset, so the consumer resets it.
            None if at_end => UNKNOWN_OFFSET,
            _ => self.base + self.task.position(),
        };
        clients.consumer.seek(self.source, offset);
    }
}
