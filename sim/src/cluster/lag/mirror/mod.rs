//! A source task of MirrorMaker 2 (`MirrorSourceTask` in a `WorkerSourceTask`). It polls one
//! partition with a consumer, and passes the records to a producer for another.
//!
//! A "simulated offset" is an offset in the simulator's log, which continues when the source topic
//! is recreated. A "source offset" then restarts at 0.
//! The producer numbers its records from 0; see [`Stream`].

mod backlog;
mod clients;
mod meters;
mod properties;

use self::backlog::Backlog;
pub(in crate::cluster) use self::clients::MirrorClients;
use self::meters::{Meter, reading};
use super::timer_queue::TimerQueue;
use super::{RETRY_BACKOFF, SampleTimes};
use crate::cluster::event::Event;
use crate::cluster::monitor::{Monitor, View};
use crate::cluster::observer;
use crate::cluster::spec::{ClusterSpec, FaultKind, MirrorSpec};
use crate::engine::{Scheduler, SimDuration, SimTime};
use crate::history::{RecordEvent, Span, Stream};
use crate::properties::{Property, Suspended};
use crate::protocol::controller::PartitionIndex;
use crate::protocol::mirror::{LagMeter, LagRule, Reading, SourceTask};
use crate::protocol::node::PollResult;
use crate::protocol::{Offset, ProduceError, TimeMs};

/// The longest wait of a stopping task for its records in flight: `offset.flush.timeout.ms` and
/// `task.shutdown.graceful.timeout.ms`.
const STOP_TIMEOUT: SimDuration = SimDuration::from_secs(5);

/// A pending step of a mirror.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// A step of the task with this generation. It is ignored if that task has stopped.
    Task(u32, TaskStep),
    /// The rule `end-offsets` requests the source's end offset.
    SampleSent,
    SampleArrives,
    SampleReturns(Reading),
    /// The source topic is deleted and recreated.
    Recreate,
    /// The simulator compares each rule's lag with the true lag.
    SampleLag,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TaskStep {
    Poll,
    /// The task saves the offset from which it would resume (`offset.flush.interval.ms`).
    Flush,
    StopTimeout,
}

impl Step {
    /// Its name in traces.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Step::Task(_, TaskStep::Poll) => "poll",
            Step::Task(_, TaskStep::Flush) => "offset-flush",
            Step::Task(_, TaskStep::StopTimeout) => "stop-timeout",
            Step::SampleSent => "end-offset-asked",
            Step::SampleArrives => "end-offset-read",
            Step::SampleReturns(_) => "end-offset-returns",
            Step::Recreate => "source-recreated",
            Step::SampleLag => "sample",
        }
    }
}

/// The log of the source's latest leader, in simulated offsets. Only lag measurements
/// read it. The task learns about the source from its consumer.
#[derive(Clone, Copy, Debug)]
pub(in crate::cluster) struct SourceLog {
    start: Offset,
    high_watermark: Offset,
    is_reachable: bool,
}

impl SourceLog {
    pub(crate) fn of(partition: PartitionIndex, view: &View<'_>, monitor: &Monitor) -> Self {
        let (leader, log) = monitor.latest_leader(view, partition);
        SourceLog {
            start: view.replica_on(leader).log_start_offset(),
            high_watermark: log.high_watermark,
            is_reachable: monitor.reachable_leader(view, partition).is_ok(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// It waits for its next poll, or for the result of one.
    Polling,
    /// It waits in `send` for `buffer.memory`.
    Blocked,
    /// It waits for its records in flight.
    Stopping,
    Stopped,
    /// The target refused a batch. Connect does not restart a failed task by itself.
    Failed(ProduceError),
}

#[derive(Clone, Debug)]
pub(in crate::cluster) struct Mirror {
    pub spec: MirrorSpec,
    pub source: PartitionIndex,
    /// The records that its producer sends to the target.
    stream: Stream,
    /// The schedule of lag samples.
    samples: SampleTimes,
    pub(super) timers: TimerQueue<Step>,
    task: SourceTask,
    phase: Phase,
    /// The number of times that the task has stopped.
    generation: u32,
    /// The number of active faults. The task starts when there is none.
    faults: u32,
    /// Whether the scenario has a fault for this mirror, which can revive a failed task.
    may_restart: bool,
    /// The source offset that the task last flushed. A restarted task resumes after it.
    flushed_offset: Option<Offset>,
    /// The number of the next record that the task sends.
    next_record: u64,
    /// Records with lower numbers are counted in `backlog`, or were dropped by a stop.
    next_for_backlog: u64,
    backlog: Backlog,
    meters: [Meter; LagRule::ALL.len()],
    /// The simulated offset that is offset 0 of the source. Recreating the source moves it to the
    /// high watermark.
    base: Offset,
    /// The source has replaced records, or callbacks came out of order. No rule promises a correct lag then.
    has_gone_back: bool,
    /// The properties that the current step has tested, and whether each held.
    pub results: Vec<(Property, bool)>,
    /// The properties that the current step has skipped.
    pub suspended: Suspended,
}

impl Mirror {
    pub(super) fn new(spec: &MirrorSpec, cluster: &ClusterSpec) -> Mirror {
        let time_to_live = spec.lro_time_to_live.map(TimeMs::from);
        let mut mirror = Mirror {
            spec: spec.clone(),
            source: cluster.partition_index(spec.source),
            stream: Stream {
                producer: spec.producer,
                partition: cluster.partition_index(spec.target).0,
            },
            samples: SampleTimes::of(cluster),
            timers: TimerQueue::default(),
            task: SourceTask::start(None, 0),
            phase: Phase::Polling,
            generation: 0,
            faults: 0,
            may_restart: cluster.faults.iter().any(|fault| {
                fault
                    .mirror
                    .is_some_and(|mirror| cluster.lag.mirrors[mirror].name == spec.name)
            }),
            flushed_offset: None,
            next_record: 0,
            next_for_backlog: 0,
            backlog: Backlog::new(spec),
            meters: LagRule::ALL.map(|rule| Meter {
                lag: LagMeter::new(rule, time_to_live),
                inputs: None,
            }),
            base: 0,
            has_gone_back: false,
            results: Vec::new(),
            suspended: Suspended::default(),
        };
        mirror
            .timers
            .add(mirror.samples.after(SimTime::ZERO), Step::SampleLag);
        mirror.set_first_timers(SimTime::ZERO);
        mirror.timers.add(SimTime::ZERO, Step::SampleSent);
        if let Some(at) = spec.source_recreated {
            mirror.timers.add(at, Step::Recreate);
        }
        mirror
    }

    /// Schedules an event for each new step. `index` is the mirror's.
    pub(crate) fn schedule(&mut self, index: usize, scheduler: &mut Scheduler<Event>) {
        for at in self.timers.unscheduled.drain(..) {
            scheduler.schedule(at, Event::MirrorStep(index as u32));
        }
    }

    fn set_timer(&mut self, at: SimTime, step: TaskStep) {
        self.timers.add(at, Step::Task(self.generation, step));
    }

    fn set_first_timers(&mut self, now: SimTime) {
        self.set_timer(now + self.spec.poll_interval, TaskStep::Poll);
        self.set_timer(now + self.spec.flush_interval, TaskStep::Flush);
    }

    /// Returns the lowest simulated offset that this task or a restarted one may read;
    /// `Offset::MAX` if the consumer will not read again.
    pub(crate) fn first_needed(&self) -> Offset {
        let has_ended = matches!(self.phase, Phase::Failed(_)) && !self.may_restart;
        if has_ended {
            return Offset::MAX;
        }
        self.base + self.flushed_offset.unwrap_or(0).min(self.task.position())
    }

    /// Returns the source's high watermark as a source offset.
    fn end_of(&self, source: SourceLog) -> Offset {
        (source.high_watermark - self.base).max(0)
    }

    /// Takes the next step. Returns whether it sampled the lag.
    pub(crate) fn step(&mut self, source: SourceLog, clients: &mut MirrorClients<'_>) -> bool {
        let (now, Some(step)) = (clients.now(), self.timers.next()) else {
            return false;
        };
        if clients.cx.environment.monitor.interest.messages
            && !matches!(step, Step::Task(generation, _) if generation != self.generation)
        {
            let event = observer::Event::Mirror {
                kind: step.name(),
                actor: &self.spec.name,
                partition: self.source.index(),
            };
            clients.cx.observer.emit(now, event);
        }
        let arrives = now + self.spec.source_latency;
        match step {
            Step::Task(generation, _) if generation != self.generation => {}
            Step::Task(_, TaskStep::Poll) => self.poll(clients),
            Step::Task(_, TaskStep::Flush) => {
                self.flush(now);
                self.set_timer(now + self.spec.flush_interval, TaskStep::Flush);
            }
            Step::Task(_, TaskStep::StopTimeout) => self.finish_stopping(clients),
            Step::SampleSent => {
                self.timers.add(arrives, Step::SampleArrives);
                self.timers
                    .add(now + self.spec.sample_interval, Step::SampleSent);
            }
            // The task computes `end-offsets`, so the request is dropped while the task is down.
            Step::SampleArrives if matches!(self.phase, Phase::Stopped | Phase::Failed(_)) => {}
            Step::SampleArrives if !source.is_reachable => {
                self.timers.add(now + RETRY_BACKOFF, step)
            }
            Step::SampleArrives => self.timers.add(
                arrives,
                Step::SampleReturns(reading(self.end_of(source), now)),
            ),
            Step::SampleReturns(end) => {
                self.on_sampled(end, now, |rule| rule == LagRule::EndOffsets)
            }
            Step::Recreate => {
                self.base = source.high_watermark;
                self.truncate_backlog(0);
                self.meters.iter_mut().for_each(|meter| meter.inputs = None);
                clients.consumer.seek(self.base + self.task.position());
            }
            Step::SampleLag => {
                self.timers.add(self.samples.after(now), step);
                self.report(source, clients);
                if let Some(timestamps) = clients.timestamps(self.spec.producer) {
                    timestamps.release(
                        self.first_needed(),
                        self.next_record
                            .saturating_sub(self.task.in_flight() as u64),
                    );
                }
            }
        }
        step == Step::SampleLag
    }

    fn poll(&self, clients: &mut MirrorClients<'_>) {
        if self.phase == Phase::Polling {
            clients.poll(self.spec.consumer);
        }
    }

    /// Sends the records of a poll to the target.
    pub(crate) fn on_polled(&mut self, polled: PollResult, clients: &mut MirrorClients<'_>) {
        if self.phase != Phase::Polling {
            return;
        }
        let (from, to) = (
            polled.offsets.start - self.base,
            polled.offsets.end - self.base,
        );
        if from != self.task.position() {
            return self.on_reset(from, clients);
        }
        let (now, in_flight) = (clients.now(), self.task.in_flight());
        let log_end = reading(
            polled.high_watermark - self.base,
            now - self.spec.source_latency,
        );
        self.take_poll(to, log_end);
        let records = (self.task.in_flight() - in_flight) as u32;
        for span in clients
            .cx
            .arena
            .records
            .history
            .spans(polled.term, polled.offsets)
        {
            self.forward(span, clients);
        }
        if records > 0 {
            let record_bytes = self.spec.record_bytes.unwrap_or(polled.record_bytes);
            clients
                .producer
                .send(records, record_bytes, &mut clients.cx);
        }
        self.phase = Phase::Blocked;
        self.run_callbacks(clients);
    }

    /// Follows the consumer to the source offset `to`, because the source has deleted, lost or
    /// replaced the records at the task's position.
    fn on_reset(&mut self, to: Offset, clients: &mut MirrorClients<'_>) {
        // The records of a deleted topic are still in the simulated log.
        if to < 0 {
            clients.consumer.seek(self.base);
        }
        let to = to.max(0);
        if to < self.task.position() {
            self.truncate_backlog(to);
        }
        self.task.reset(to);
        clients.emit(RecordEvent::MirrorMoved {
            stream: self.stream,
            offset: self.base + to,
        });
        self.poll(clients);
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
                if let Some(timestamps) = clients.timestamps(self.spec.producer) {
                    timestamps.forward(first, start..end);
                }
                self.next_record += run.records();
            }
            start = end;
        }
    }

    /// Returns the source offset of an in-flight record.
    fn offset_of(&self, record: u64) -> Offset {
        self.task
            .in_flight_offset(self.task.in_flight() - (self.next_record - record) as usize)
    }

    /// Records that the source has other records from `offset` on. Those in flight count as copied.
    fn truncate_backlog(&mut self, offset: Offset) {
        self.add_to_target(self.next_record);
        self.backlog.truncate(offset);
        self.has_gone_back = true;
    }

    /// Records that the target has the records with numbers below `end`.
    fn add_to_target(&mut self, end: u64) {
        for record in self.next_for_backlog..end {
            self.backlog.add(self.offset_of(record));
        }
        self.next_for_backlog = self.next_for_backlog.max(end);
    }

    /// Handles the producer's acknowledgements and errors. An error ends the task. Otherwise a
    /// blocked task resumes polling once the producer has buffer memory, and a stopping task stops
    /// once no records are in flight.
    pub(crate) fn run_callbacks(&mut self, clients: &mut MirrorClients<'_>) {
        let (now, callbacks) = (clients.now(), clients.producer.take_callbacks());
        for callback in callbacks {
            if let Some(error) = callback.error {
                // A failing task also flushes (`WorkerSourceTask.finalOffsetCommit`).
                self.flush(now);
                let phase = if self.phase == Phase::Stopping {
                    Phase::Stopped
                } else {
                    Phase::Failed(error)
                };
                return self.end_task(phase, clients);
            }
            self.add_to_target(callback.records.end);
            let offsets: Vec<_> = callback
                .records
                .map(|record| self.offset_of(record))
                .collect();
            offsets
                .into_iter()
                .for_each(|offset| self.acknowledge(offset, now));
        }
        match self.phase {
            Phase::Blocked if !clients.producer.is_blocked() => {
                self.phase = Phase::Polling;
                self.set_timer(now + self.spec.poll_interval, TaskStep::Poll);
            }
            Phase::Stopping if self.task.in_flight() == 0 => self.finish_stopping(clients),
            _ => {}
        }
    }

    fn flush(&mut self, now: SimTime) {
        self.flushed_offset = self.task.committable();
        for meter in &mut self.meters {
            meter.lag.flushed(self.flushed_offset, now.into());
        }
    }

    /// Stops the task until the fault ends. Returns whether that has an effect.
    pub(crate) fn start_fault(
        &mut self,
        fault: FaultKind,
        clients: &mut MirrorClients<'_>,
    ) -> bool {
        self.faults += 1;
        let applies = self.phase != Phase::Stopped;
        if applies {
            self.stop(fault, clients);
        }
        applies
    }

    pub(crate) fn end_fault(&mut self, clients: &mut MirrorClients<'_>) {
        self.faults -= 1;
        self.start_if_stopped(clients);
    }

    /// Stops the task. A restart of a running task is graceful: it waits up to `STOP_TIMEOUT` for
    /// the records in flight, and then flushes (`WorkerSourceTask.finalOffsetCommit`).
    /// Any other stop is immediate and does not flush.
    fn stop(&mut self, fault: FaultKind, clients: &mut MirrorClients<'_>) {
        match (fault, self.phase) {
            (FaultKind::MirrorRestart, Phase::Polling | Phase::Blocked) => {
                self.phase = Phase::Stopping;
                self.set_timer(clients.now() + STOP_TIMEOUT, TaskStep::StopTimeout);
                self.run_callbacks(clients);
            }
            (FaultKind::MirrorRestart, Phase::Stopping) => {}
            _ => self.end_task(Phase::Stopped, clients),
        }
    }

    fn finish_stopping(&mut self, clients: &mut MirrorClients<'_>) {
        self.flush(clients.now());
        self.end_task(Phase::Stopped, clients);
    }

    /// Drops the task's timers and the records that it has not sent yet.
    fn end_task(&mut self, phase: Phase, clients: &mut MirrorClients<'_>) {
        self.add_to_target(clients.cx.environment.monitor.committed[self.spec.producer as usize]);
        clients.consumer.pause();
        self.next_record = clients.producer.abort(&mut clients.cx);
        self.task = SourceTask::start(self.flushed_offset, 0);
        (self.phase, self.generation, self.next_for_backlog) =
            (phase, self.generation + 1, self.next_record);
        self.start_if_stopped(clients);
    }

    fn start_if_stopped(&mut self, clients: &mut MirrorClients<'_>) {
        if self.phase == Phase::Stopped && self.faults == 0 {
            self.phase = Phase::Polling;
            self.task = SourceTask::start(self.flushed_offset, 0);
            for meter in &mut self.meters {
                meter
                    .lag
                    .task_started(self.flushed_offset, clients.now().into());
                meter.inputs = None;
            }
            clients.consumer.seek(self.base + self.task.position());
            self.set_first_timers(clients.now());
        }
    }
}
