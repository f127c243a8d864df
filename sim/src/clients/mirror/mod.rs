//! A source task of MirrorMaker 2 (`MirrorSourceTask` in a `WorkerSourceTask`). It polls its
//! partitions with one consumer, and passes the records to one producer.
//!
//! The task copies records from *source* to *target* partitions. It sleeps, polls, sends what it got, and
//! sleeps again; see [`Phase`]. Two timers run beside that loop:
//!
//! - A *flush* stores the source offsets from which a restarted task resumes.
//! - A request for the *end offsets* of the sources feeds the lag formula `end-offsets`.
//!
//! Timers are never cancelled. Instead, each stop starts a new *generation* of the task, which ignores
//! the polls, flushes and timeouts of earlier ones.
//!
//! Life cycle: the loop is `Sleeping`, `Polling`, `Blocked`, where `Blocked` takes no time if the producer has room.
//! Suppose that a graceful stop lasts from 10 s to 20 s. The task is `Stopping` until its records in flight are
//! acknowledged, say at 11 s. It then flushes, and is `Stopped`. At 20 s it seeks, and is `Sleeping` again.
//! A producer's error makes a running task `Failed`. Only a later fault stops and restarts such a task.

mod clients;
mod partition;
mod readings;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) use self::clients::MirrorClients;
use self::partition::MirrorPartition;
use self::readings::Readings;
use super::RETRY_BACKOFF;
use super::timer_queue::TimerQueue;
use crate::engine::{Scheduler, SimDuration, SimTime, Streams};
use crate::event::reader::ReaderPartition;
use crate::event::{Event, TaskState};
use crate::hardware::network::Network;
use crate::hardware::scheduled::{NodeId, Scheduled};
use crate::spec::{ClusterSpec, FaultEffect, MirrorSpec, MirrorStop, Node};
use isrlab_protocol::controller::BrokerIndex;
use isrlab_protocol::mirror::{MirrorFormula, OffsetReading};
use isrlab_protocol::node::PollResult;
use isrlab_protocol::{Offset, ProduceError};

/// The longest wait for a stopping task: `task.shutdown.graceful.timeout.ms`.
const STOP_TIMEOUT: SimDuration = SimDuration::from_secs(5);

/// A pending step of a task.
#[derive(Clone, Debug, PartialEq, Eq)]
enum MirrorStep {
    /// A step of the task with this generation. It is ignored if that task has stopped.
    Task(u32, TaskStep),
    /// The rule `end-offsets` requests the end offsets of the task's partitions, and again at this time.
    EndOffsetsRequested(SimTime),
    /// The request for end offsets reaches the source.
    EndOffsetsRead,
    /// The response reaches the task, with one end offset for each partition.
    EndOffsetsReturned(Vec<OffsetReading>),
    /// The source topics are deleted and recreated.
    Recreate,
}

/// A timer that belongs to one generation of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TaskStep {
    Poll,
    /// The task saves the offsets from which it would resume (`offset.flush.interval.ms`).
    Flush,
    /// A waiting flush fails (`offset.flush.timeout.ms`).
    FlushTimeout,
    /// A stopping task no longer waits for its records in flight.
    StopTimeout,
}

impl MirrorStep {
    /// Returns the name of the step in traces.
    fn name(&self) -> &'static str {
        match self {
            MirrorStep::Task(_, TaskStep::Poll) => "poll",
            MirrorStep::Task(_, TaskStep::Flush) => "offset-flush",
            MirrorStep::Task(_, TaskStep::FlushTimeout) => "offset-flush-timeout",
            MirrorStep::Task(_, TaskStep::StopTimeout) => "stop-timeout",
            MirrorStep::EndOffsetsRequested(_) => "end-offset-asked",
            MirrorStep::EndOffsetsRead => "end-offset-read",
            MirrorStep::EndOffsetsReturned(_) => "end-offset-returns",
            MirrorStep::Recreate => "source-recreated",
        }
    }
}

/// The state of a task's loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The task waits for the timer of its next poll.
    Sleeping,
    /// The task waits for the first response to a poll.
    Polling,
    /// The task waits in `send` for `buffer.memory`.
    Blocked,
    /// The task waits for its records in flight, and then stops.
    Stopping,
    /// The task is down until its faults end.
    Stopped,
    /// The target refused a batch. Connect does not restart a failed task by itself.
    Failed(ProduceError),
}

/// One task of a mirror. Its handlers borrow its consumer and its producer as [`MirrorClients`].
#[derive(Clone, Debug)]
pub(crate) struct MirrorTask {
    pub spec: Arc<MirrorSpec>,
    /// The number of the task within its mirror, from 0.
    pub number: u32,
    /// The progress on each source, in the order of the consumer's partitions.
    partitions: Vec<MirrorPartition>,
    readings: Readings,
    /// The index in `partitions` of each target partition.
    index_by_target: BTreeMap<u32, usize>,
    /// When it next repeats a request for end offsets. All failed requests share one retry.
    end_offsets_retry_at: SimTime,
    /// The task's consumer, as faults name it.
    client: Node,
    timers: TimerQueue<MirrorStep>,
    phase: Phase,
    /// The number of times that the task has stopped.
    generation: u32,
    /// The number of active faults. The task starts when there is none.
    active_faults: u32,
    /// Whether the scenario has a fault for this mirror, which can revive a failed task.
    may_restart: bool,
    /// Whether a task without a flushed offset skips the records that the source already has.
    starts_at_end: bool,
    /// Whether a flush stores nothing until the records in flight are acknowledged.
    flush_waits: bool,
    /// When the waiting flush fails; `None` if none waits.
    flush_deadline: Option<SimTime>,
    /// The normal time for one poll, and for sending its records.
    pub cycle: SimDuration,
}

/// Computes [`MirrorTask::cycle`] from the clients of the mirror's first task.
fn normal_cycle(spec: &MirrorSpec, cluster: &ClusterSpec, network: &Network) -> SimDuration {
    let round_trip = |client| network.round_trip(network.first_link(client));
    // The network numbers the consumers after the producers.
    let fetch_round_trip = round_trip(cluster.producers.len() + spec.consumer as usize);
    let produce_round_trip = round_trip(spec.producer as usize);

    let consumer = cluster.consumers[spec.consumer as usize].client.consumer;
    // With `fetch.min.bytes` above 1, a fetch can wait although records are available.
    let fetch_wait = if consumer.fetch_min_bytes > 1 {
        consumer.fetch_max_wait
    } else {
        SimDuration::ZERO
    };
    let linger = cluster.producers[spec.producer as usize].settings.linger;

    spec.poll_interval + fetch_round_trip + fetch_wait + linger + produce_round_trip
}

impl MirrorTask {
    /// Returns the tasks of the mirror with this index.
    pub(crate) fn all(
        mirror: usize,
        cluster: &ClusterSpec,
        network: &Network,
        streams: &Streams,
    ) -> impl Iterator<Item = Self> {
        let spec = Arc::new(cluster.lag.mirrors[mirror].clone());
        let client = cluster.consumers[spec.consumer as usize].client;
        let cycle = normal_cycle(&spec, cluster, network);
        let may_restart = cluster.faults.iter().any(
            |fault| matches!(fault.effect, FaultEffect::Mirror { mirror: index, .. } if index == mirror),
        );

        (0..spec.tasks).map(move |number| {
            // The tasks get the mirror's partitions in turn.
            let indices = (number as usize..).step_by(spec.tasks as usize);
            let copies = cluster.copied_by(spec.producer + number);
            let mut partitions = Vec::new();
            let mut index_by_target = BTreeMap::new();
            for (index, (source, target)) in indices.zip(copies) {
                let id = ReaderPartition {
                    reader: mirror,
                    index,
                };
                index_by_target.insert(target.partition.0, partitions.len());
                partitions.push(MirrorPartition::new(id, &spec, source, target));
            }

            let consumer = &cluster.consumers[(spec.consumer + number) as usize];
            let mut task = MirrorTask {
                spec: spec.clone(),
                number,
                readings: Readings::new(
                    partitions.iter().map(|partition| partition.source),
                    cluster.brokers.len(),
                ),
                partitions,
                index_by_target,
                end_offsets_retry_at: SimTime::ZERO,
                client: Node::Client(consumer.name.clone()),
                timers: TimerQueue::default(),
                phase: Phase::Sleeping,
                generation: 0,
                active_faults: 0,
                may_restart,
                starts_at_end: client.mirror_starts_at_end(),
                flush_waits: client.mirror_flush_waits(),
                flush_deadline: None,
                cycle,
            };

            // The task has no stored offset, so it is new, and its flushes have no random phase.
            task.set_first_timers(SimTime::ZERO);
            let actor = format!("mirror {} task {number}", spec.name);
            let phases = cluster.timer_phases;
            let next_request = phases.first(streams, &actor, "end offsets", spec.sample_interval);
            task.timers
                .add(SimTime::ZERO, MirrorStep::EndOffsetsRequested(next_request));
            if let Some(at) = spec.source_recreated {
                task.timers.add(at, MirrorStep::Recreate);
            }
            task
        })
    }

    /// Whether the task has neither stopped nor failed.
    pub(crate) fn is_running(&self) -> bool {
        !matches!(
            self.phase,
            Phase::Stopping | Phase::Stopped | Phase::Failed(_)
        )
    }

    /// Schedules an event for each new step. `index` counts the tasks of all mirrors.
    pub(crate) fn schedule(&mut self, index: usize, scheduler: &mut Scheduler<Scheduled>) {
        for at in self.timers.unscheduled.drain(..) {
            scheduler.schedule(at, Scheduled::MirrorStep(index as u32));
        }
    }

    fn set_timer(&mut self, at: SimTime, step: TaskStep) {
        self.timers.add(at, MirrorStep::Task(self.generation, step));
    }

    /// Connect first flushes one whole interval after a task starts (`SourceTaskOffsetCommitter.schedule`).
    fn set_first_timers(&mut self, now: SimTime) {
        self.set_timer(now + self.spec.poll_interval, TaskStep::Poll);
        self.set_timer(now + self.spec.flush_interval, TaskStep::Flush);
    }

    /// Whether the task still polls and sends. A stopping task does not, although its state is `Running`.
    fn is_in_poll_loop(&self) -> bool {
        matches!(
            self.phase,
            Phase::Sleeping | Phase::Polling | Phase::Blocked
        )
    }

    fn state(&self) -> TaskState {
        match self.phase {
            Phase::Stopped => TaskState::Stopped,
            Phase::Failed(error) => TaskState::Failed(error),
            _ => TaskState::Running,
        }
    }

    /// Returns each source with the lowest offset that this task or a restarted one may read.
    pub(crate) fn first_needed(&mut self) -> impl Iterator<Item = (usize, Offset)> {
        let activity = &mut self.readings.activity;
        activity.first_needed(|index| self.partitions[index].first_needed())
    }

    /// Whether a step belongs to an earlier generation, or to a flush that has already ended.
    fn is_obsolete(&self, step: &MirrorStep, now: SimTime) -> bool {
        match *step {
            MirrorStep::Task(generation, _) if generation != self.generation => true,
            MirrorStep::Task(_, TaskStep::FlushTimeout) => self.flush_deadline != Some(now),
            _ => false,
        }
    }

    /// Takes the next step in the timer queue, which is due now.
    pub(crate) fn step(&mut self, clients: &mut MirrorClients<'_>) {
        let now = clients.cx.now;
        let Some(step) = self.timers.next() else {
            return;
        };
        if self.is_obsolete(&step, now) {
            return;
        }

        let event = Event::Mirror {
            kind: step.name(),
            actor: &self.spec.name,
            task: self.number,
        };
        clients.cx.trace(event);

        match step {
            MirrorStep::Task(_, TaskStep::Poll) if !self.is_in_poll_loop() => {}
            MirrorStep::Task(_, TaskStep::Poll) => self.poll(clients),
            MirrorStep::Task(_, TaskStep::Flush) => self.begin_flush(clients),
            MirrorStep::Task(_, TaskStep::FlushTimeout) => self.end_flush(now),
            MirrorStep::Task(_, TaskStep::StopTimeout) => self.finish_stopping(clients),
            MirrorStep::EndOffsetsRequested(next) => {
                let arrives = now + self.spec.source_latency;
                self.timers.add(arrives, MirrorStep::EndOffsetsRead);
                self.timers.add(
                    next,
                    MirrorStep::EndOffsetsRequested(next + self.spec.sample_interval),
                );
            }
            // The task computes `end-offsets`, so the request is dropped while the task is down.
            MirrorStep::EndOffsetsRead | MirrorStep::EndOffsetsReturned(_)
                if self.state() != TaskState::Running => {}
            MirrorStep::EndOffsetsRead => self.read_end_offsets(clients),
            MirrorStep::EndOffsetsReturned(ends) => {
                for (index, end) in ends.into_iter().enumerate() {
                    self.readings.activity.activate(index);
                    self.partitions[index].on_sampled(end, MirrorFormula::EndOffsets, clients);
                }
            }
            MirrorStep::Recreate => {
                self.wake_all();
                for partition in &mut self.partitions {
                    partition.recreate(clients);
                }
            }
        }
    }

    /// Responds to the request for end offsets. Retries it if any leader does not respond, because
    /// `KafkaConsumer.endOffsets` waits for all of them.
    fn read_end_offsets(&mut self, clients: &MirrorClients<'_>) {
        let now = clients.cx.now;
        let ends: Option<Vec<OffsetReading>> = self
            .partitions
            .iter()
            .map(|partition| partition.read_end(Some(&self.client), clients))
            .collect();

        if let Some(ends) = ends {
            let arrives = now + self.spec.source_latency;
            self.timers
                .add(arrives, MirrorStep::EndOffsetsReturned(ends));
        } else if now >= self.end_offsets_retry_at {
            self.end_offsets_retry_at = now + RETRY_BACKOFF;
            self.timers
                .add(self.end_offsets_retry_at, MirrorStep::EndOffsetsRead);
        }
    }

    fn poll(&mut self, clients: &mut MirrorClients<'_>) {
        // A response to the previous poll can have filled the buffer.
        if clients.producer.client.is_blocked() {
            self.phase = Phase::Blocked;
        } else {
            self.phase = Phase::Polling;
            let node = NodeId::Consumer(self.spec.consumer + self.number);
            clients.cx.call(node, |cx| clients.consumer.poll(cx));
        }
    }

    /// Sends the records of one leader's response to the target. The first response ends a poll.
    pub(crate) fn on_polled(
        &mut self,
        leader: BrokerIndex,
        results: Vec<PollResult>,
        clients: &mut MirrorClients<'_>,
    ) {
        if !self.is_in_poll_loop() {
            return;
        }
        let read_at = clients.cx.now - self.spec.source_latency;
        self.on_empty_polls(leader, read_at, clients);

        let mut was_reset = false;
        for result in results {
            was_reset |= self.partitions[result.index].on_polled(result, read_at, clients);
        }

        match self.phase {
            // The consumer only moved its position, so the poll continues from there.
            Phase::Polling if was_reset => self.poll(clients),
            // `run_callbacks` ends this phase immediately if the producer has room.
            Phase::Polling => self.phase = Phase::Blocked,
            _ => {}
        }
        self.run_callbacks(clients);
    }

    /// Handles the producer's acknowledgements and errors. An error ends the task. Otherwise a
    /// blocked task resumes polling once the producer has buffer memory, and a stopping task stops
    /// once no records are in flight.
    pub(crate) fn run_callbacks(&mut self, clients: &mut MirrorClients<'_>) {
        let now = clients.cx.now;
        for callback in clients.producer.take_callbacks() {
            if let Some(error) = callback.error {
                // A failing task also flushes (`WorkerSourceTask.finalOffsetCommit`).
                self.begin_flush(clients);
                let phase = match self.phase {
                    Phase::Stopping => Phase::Stopped,
                    _ => Phase::Failed(error),
                };
                return self.end_task(phase, clients);
            }
            if let Some(&index) = self.index_by_target.get(&callback.partition) {
                self.wake(index);
                self.partitions[index].acknowledge(callback.records, clients);
                if self.flush_deadline.is_some() {
                    self.try_flush(clients);
                }
            }
        }

        match self.phase {
            Phase::Blocked if !clients.producer.client.is_blocked() => {
                self.phase = Phase::Sleeping;
                self.set_timer(now + self.spec.poll_interval, TaskStep::Poll);
            }
            Phase::Stopping if !self.has_records_in_flight() => self.finish_stopping(clients),
            _ => {}
        }
    }

    fn has_records_in_flight(&self) -> bool {
        self.partitions
            .iter()
            .any(|partition| partition.task.in_flight() > 0)
    }

    /// Chooses the offsets to store, and stores them once their records are acknowledged
    /// (`WorkerSourceTask.commitOffsets` in 2.8). Only a flush before 3.0.1 has to wait.
    fn begin_flush(&mut self, clients: &mut MirrorClients<'_>) {
        for partition in &mut self.partitions {
            if self.flush_waits {
                partition.begin_flush_of_sent();
            } else {
                partition.begin_flush_of_acknowledged();
            }
        }

        let has_flushed = self.try_flush(clients);
        if !has_flushed {
            let deadline = clients.cx.now + self.spec.flush_timeout;
            self.flush_deadline = Some(deadline);
            self.set_timer(deadline, TaskStep::FlushTimeout);
        }
    }

    /// Stores the offsets of all partitions, or of none. Returns whether it has stored them.
    fn try_flush(&mut self, clients: &mut MirrorClients<'_>) -> bool {
        let is_ready = self.partitions.iter().all(MirrorPartition::can_flush);
        if is_ready {
            self.wake_all();
            for partition in &mut self.partitions {
                partition.flush(clients);
            }
            self.end_flush(clients.cx.now);
        }
        is_ready
    }

    /// Schedules the next flush. The interval counts from the end of this one (`SourceTaskOffsetCommitter`).
    fn end_flush(&mut self, now: SimTime) {
        self.flush_deadline = None;
        self.set_timer(now + self.spec.flush_interval, TaskStep::Flush);
    }

    /// Stops the task until the fault ends. Returns whether that has an effect.
    ///
    /// A restart of a running task is graceful: it waits up to `STOP_TIMEOUT` for the records in
    /// flight, and then flushes. Any other stop is immediate and does not flush.
    pub(crate) fn start_fault(&mut self, how: MirrorStop, clients: &mut MirrorClients<'_>) -> bool {
        self.active_faults += 1;
        match (how, self.phase) {
            (_, Phase::Stopped) => return false,
            (MirrorStop::Graceful, Phase::Stopping) => {}
            (MirrorStop::Graceful, _) if self.is_in_poll_loop() => {
                self.phase = Phase::Stopping;
                let wait = STOP_TIMEOUT.min(self.spec.flush_timeout);
                self.set_timer(clients.cx.now + wait, TaskStep::StopTimeout);
                self.run_callbacks(clients);
            }
            _ => self.end_task(Phase::Stopped, clients),
        }
        true
    }

    pub(crate) fn end_fault(&mut self, clients: &mut MirrorClients<'_>) {
        self.active_faults -= 1;
        self.start_if_stopped(clients);
    }

    fn finish_stopping(&mut self, clients: &mut MirrorClients<'_>) {
        self.begin_flush(clients);
        self.end_task(Phase::Stopped, clients);
    }

    /// Drops the task's timers, a waiting flush, and the records that it has not sent yet.
    fn end_task(&mut self, phase: Phase, clients: &mut MirrorClients<'_>) {
        self.flush_deadline = None;
        clients.consumer.pause();
        clients.producer.abort(&mut clients.cx);
        self.wake_all();
        for partition in &mut self.partitions {
            partition.stop(clients);
            partition.has_ended = !self.may_restart;
        }

        self.phase = phase;
        self.generation += 1;
        self.start_if_stopped(clients);
    }

    /// Moves the consumer to the offsets at which the task starts.
    pub(crate) fn seek(&mut self, clients: &mut MirrorClients<'_>) {
        self.wake_all();
        for partition in &mut self.partitions {
            partition.start(self.starts_at_end, clients);
        }
    }

    fn start_if_stopped(&mut self, clients: &mut MirrorClients<'_>) {
        if self.phase == Phase::Stopped && self.active_faults == 0 {
            self.phase = Phase::Sleeping;
            self.seek(clients);
            self.set_first_timers(clients.cx.now);
        }
    }
}
