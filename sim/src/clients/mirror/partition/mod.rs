//! A task's progress on one source partition.
//!
//! A "simulated offset" is an offset in the simulator's log, which continues when the source topic
//! is recreated. A "source offset" then restarts at 0. For example, if the topic is recreated after 100 committed
//! records, source offset 5 is simulated offset 105.
//!
//! The producer numbers its records from 0; see [`Stream`]. A record is "in flight" from its poll until the
//! target has acknowledged it and all earlier ones. A "gap" is an offset of the source without a record.

mod meters;

use std::collections::BTreeSet;
use std::ops::Range;

use self::meters::reading;
use super::MirrorClients;
use crate::engine::SimTime;
use crate::event::reader::{ByFormula, MirrorEvent, MirrorView, ReaderPartition};
use crate::event::{RecordEvent, Span, Stream};
use crate::spec::{Gaps, MirrorSpec};
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::mirror::{LagMeter, MirrorFormula, SourceTask};
use isrlab_protocol::node::PollResult;
use isrlab_protocol::{Offset, StintId, TimeMs, UNKNOWN_OFFSET};

/// The state of copying one source partition to its target.
#[derive(Clone, Debug)]
pub(super) struct MirrorPartition {
    id: ReaderPartition,
    pub source: PartitionIndex,
    /// The records that the producer sends to the target.
    pub stream: Stream,
    /// The read position and the records in flight, in source offsets.
    pub task: SourceTask,
    /// When the leader last omitted the partition from a response, because it had no more records.
    empty_poll_at: Option<SimTime>,
    /// Whether the formulas lack that poll. They get only the first and last of consecutive such polls.
    is_poll_pending: bool,
    /// The leader whose polls the task no longer passes to the partition; see [`super::readings`].
    pub parked_at: Option<BrokerIndex>,
    /// The end offset in the latest check of the lags; `None` if no leader responded.
    pub checked_end: Option<Offset>,
    /// The number of empty polls that the formulas have got since the last step of the task in this partition.
    quiet_polls: u8,
    /// The number of checks since that step, or since a later change of the source's log.
    quiet_checks: u8,
    /// Whether nothing has happened since the last poll without records. Another one then changes no lag.
    is_idle: bool,
    /// The size of each copy; `None` keeps the size that the record has in the source.
    record_bytes: Option<u32>,
    /// The source offset that the task last flushed. A restarted task resumes after it.
    flushed_offset: Option<Offset>,
    /// The source offset that the current flush will store.
    flushing_offset: Option<Offset>,
    /// The current flush waits for the records with lower numbers than this.
    flush_awaits_below: u64,
    /// The number of the next record that the task sends.
    next_record: u64,
    /// The source has replaced the records in flight that have these numbers.
    replaced_records: BTreeSet<u64>,
    gaps: Gaps,
    /// The state of each formula that computes the lag.
    meters: ByFormula<LagMeter>,
    /// The simulated offset that is offset 0 of the source.
    source_base: Offset,
    /// The task will never read again.
    pub has_ended: bool,
}

impl MirrorPartition {
    pub(super) fn new(
        id: ReaderPartition,
        spec: &MirrorSpec,
        source: PartitionIndex,
        stream: Stream,
    ) -> Self {
        MirrorPartition {
            id,
            source,
            stream,
            task: SourceTask::start(None, 0),
            empty_poll_at: None,
            is_poll_pending: false,
            parked_at: None,
            checked_end: None,
            quiet_polls: 0,
            quiet_checks: 0,
            is_idle: false,
            record_bytes: spec.record_bytes,
            flushed_offset: None,
            flushing_offset: None,
            flush_awaits_below: 0,
            next_record: 0,
            replaced_records: BTreeSet::new(),
            gaps: Gaps(spec.gap_every),
            meters: MirrorFormula::ALL
                .map(|formula| LagMeter::new(formula, spec.lro_time_to_live.map(TimeMs::from))),
            source_base: 0,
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
    fn emit(&mut self, event: MirrorEvent, clients: &mut MirrorClients<'_>) {
        if !matches!(event, MirrorEvent::EndOffsetRead { .. }) {
            self.on_step();
        }
        clients
            .cx
            .report(|monitor, out| monitor.on_mirror_event(self.id, event, self.view(), out));
    }

    /// Returns the lowest simulated offset that this task or a restarted one may read; `Offset::MAX` for none.
    pub(super) fn first_needed(&self) -> Offset {
        if self.has_ended {
            Offset::MAX
        } else {
            self.source_base + self.flushed_offset.unwrap_or(0).min(self.task.position())
        }
    }

    /// Deletes and recreates the source. The task keeps its position, which now refers to the new topic.
    pub(super) fn recreate(&mut self, clients: &mut MirrorClients<'_>) {
        self.take_empty_poll(clients);
        self.source_base = clients.cx.view().committed(self.source).end;
        self.emit(MirrorEvent::Recreated(self.source_base), clients);
        self.mark_replaced(0, clients);
        self.seek_to_position(clients);
    }

    /// Moves the consumer to the next offset that the task expects.
    fn seek_to_position(&self, clients: &mut MirrorClients<'_>) {
        let offset = self.source_base + self.task.position();
        clients.consumer.seek(self.source, offset);
    }

    /// Sends polled records to the target. Returns whether the consumer only reset its position.
    pub(super) fn on_polled(
        &mut self,
        polled: PollResult,
        read_at: SimTime,
        clients: &mut MirrorClients<'_>,
    ) -> bool {
        let PollResult { offsets, stint, .. } = polled;
        self.take_empty_poll(clients);
        self.is_idle = false;
        self.on_step();

        let source_start = offsets.start - self.source_base;
        if source_start != self.task.position() {
            self.on_reset(source_start, clients);
            if offsets.is_empty() {
                return true;
            }
        }

        let log_end = reading(polled.high_watermark - self.source_base, read_at);
        self.take_poll(offsets.end - self.source_base, log_end, clients);

        let history = &clients.cx.arena.records.history;
        for span in history.spans(stint, offsets.clone()) {
            self.forward(span, clients);
        }
        self.send(stint, offsets, clients);
        false
    }

    /// Follows the consumer to the source offset `to`, which `auto.offset.reset` or a truncation chose.
    fn on_reset(&mut self, to: Offset, clients: &mut MirrorClients<'_>) {
        // A negative offset points into the deleted topic, whose records are still in the simulated log. Skip them.
        if to < 0 {
            clients.consumer.seek(self.source, self.source_base);
        }

        let to = to.max(0);
        if to < self.task.position() {
            self.mark_replaced(to, clients);
        } else if to > self.task.position() {
            let offsets = self.task.position()..to;
            let has_sent = self.next_record > 0;
            self.emit(MirrorEvent::Skipped { offsets, has_sent }, clients);
        }

        self.task.reset(to);
        clients.cx.emit(RecordEvent::MirrorMoved {
            stream: self.stream,
            offset: self.source_base + to,
        });
    }

    /// Gives the next record numbers to the records of a span of the source.
    fn forward(&mut self, span: Span, clients: &mut MirrorClients<'_>) {
        let is_gap = |offset| self.gaps.contains(offset - self.source_base);
        let mut start = span.start;
        while start < span.end {
            // A run consists only of records, or only of gaps. Gaps get no numbers.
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
    fn send(&self, stint: StintId, mut offsets: Range<Offset>, clients: &mut MirrorClients<'_>) {
        while !offsets.is_empty() {
            let (end, bytes) = clients.cx.arena.records.equal_sizes(stint, offsets.clone());
            let records = self
                .gaps
                .records_in(offsets.start - self.source_base..end - self.source_base);
            let PartitionIndex(target) = self.stream.partition;
            let bytes = self.record_bytes.unwrap_or(bytes);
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
        for (record, (source_offset, is_acknowledged)) in
            self.in_flight().zip(self.task.in_flight_records())
        {
            if source_offset >= offset && !is_acknowledged {
                self.replaced_records.insert(record);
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
                is_replaced: self.replaced_records.remove(&record),
            };
            self.emit(event, clients);
            self.task.acknowledged_at(index);
            for meter in &mut self.meters {
                meter.replicated(offset, now);
            }
        }
        self.emit(MirrorEvent::MayCommit, clients);
    }

    /// Begins a flush that stores the last sent offset, and so waits for the records in flight.
    pub(super) fn begin_flush_of_sent(&mut self) {
        match self.task.in_flight().checked_sub(1) {
            Some(last) => {
                self.flushing_offset = Some(self.task.in_flight_offset(last));
                self.flush_awaits_below = self.next_record;
            }
            None => self.begin_flush_of_acknowledged(),
        }
    }

    /// Begins a flush of the last offset that can be stored without waiting.
    pub(super) fn begin_flush_of_acknowledged(&mut self) {
        self.flushing_offset = self.task.committable();
        // No record has a number below 0, so this flush waits for none.
        self.flush_awaits_below = 0;
    }

    /// Whether the target has acknowledged all records that the current flush waits for.
    pub(super) fn can_flush(&self) -> bool {
        self.in_flight().start >= self.flush_awaits_below
    }

    /// Stores the offset that was chosen when the flush began.
    pub(super) fn flush(&mut self, clients: &mut MirrorClients<'_>) {
        self.emit(MirrorEvent::MayCommit, clients);
        self.flushed_offset = self.flushing_offset;
        for meter in &mut self.meters {
            meter.flushed(self.flushed_offset, clients.cx.now.into());
        }
    }

    /// Forgets the records in flight, which the producer has dropped.
    pub(super) fn stop(&mut self, clients: &mut MirrorClients<'_>) {
        self.take_empty_poll(clients);
        // The response to a fetch in flight must not count as read.
        self.seek_to_position(clients);

        let PartitionIndex(target) = self.stream.partition;
        // Records that were still blocked never got a number from the producer, so continue with its count.
        self.next_record = clients.producer.client.records_accepted(target);
        self.replaced_records.clear();
        self.emit(MirrorEvent::Stopped, clients);
        self.task = SourceTask::start(self.flushed_offset, 0);
    }

    /// Resumes after the flushed offset. Without one, it starts at 0, or lets the consumer reset if `starts_at_end`.
    pub(super) fn start(&mut self, starts_at_end: bool, clients: &mut MirrorClients<'_>) {
        for meter in &mut self.meters {
            meter.task_started(self.flushed_offset, clients.cx.now.into());
        }
        self.is_idle = false;
        self.emit(MirrorEvent::Started, clients);

        let offset = match self.flushed_offset {
            // No log has this offset, so the consumer resets it.
            None if starts_at_end => UNKNOWN_OFFSET,
            _ => self.source_base + self.task.position(),
        };
        clients.consumer.seek(self.source, offset);
    }
}
