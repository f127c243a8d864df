//! One partition of a share group: its leader, the share coordinator and the group coordinator.
//!
//! - The *leader* keeps the state of each record in memory. It delivers records to members; see [`delivery`].
//! - The *share coordinator* persists that state. A *write* sends it there, and a new leader reads it back.
//! - The *group coordinator* computes the lag from two reads: the persisted summary, and then the log's end offset.
//!   [`super::describe`] decides when.
//!
//! The messages between the first two are [`ShareStep`]s in a timer queue, and do not use the simulated network.
//! Brokers do not notify the group of new leaders. [`Partition::refresh_leader`] looks for a new one before each step.

mod delivery;

use std::sync::Arc;

use super::ClientContext;
use super::writes::WriteFaults;
use crate::clients::RETRY_BACKOFF;
use crate::clients::timer_queue::TimerQueue;
use crate::engine::SimTime;
use crate::event::Event;
use crate::event::reader::{Handback, ReaderPartition, SharePartitionEvent, ShareView};
use crate::hardware::scheduled::{Scheduled, ShareEvent};
use crate::spec::{ShareGroupSpec, WriteFault};
use crate::summary::{LockUsage, ShareCounts};
use isrlab_protocol::client::OffsetReset;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Generation, Replica};
use isrlab_protocol::profile::Defect;
use isrlab_protocol::share::{
    MemberId, PersisterError, Resolution, SharePartition, ShareState, StateSummary, StateWrite,
    UNINITIALIZED_OFFSET, UNKNOWN_COUNT, share_offset,
};
use isrlab_protocol::{Offset, StintId};

/// A pending step of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ShareStep {
    /// A write is due at the share coordinator. `failure` is the fault that was active when it was sent.
    WriteArrives {
        write: StateWrite,
        failure: Option<WriteFault>,
    },
    /// The leader learns the result of a write.
    WriteResponse {
        write: StateWrite,
        error: Option<PersisterError>,
    },
    /// The leader releases the records whose acquisition locks have expired.
    LockCheck,
    /// The scenario makes the leader lose its memory, and read the persisted state.
    FailOver,
    /// The scenario raises the log start offset, only for this group.
    MoveLogStart(Offset),
    /// An administrator sets the group's start offset (AlterShareGroupOffsets).
    Alter(Offset),
}

impl ShareStep {
    /// Returns the name of the step in traces.
    fn name(&self) -> &'static str {
        match self {
            ShareStep::WriteArrives { .. } => "write-arrives",
            ShareStep::WriteResponse { .. } => "write-answered",
            ShareStep::LockCheck => "lock-timeout-check",
            ShareStep::FailOver => "fail-over",
            ShareStep::MoveLogStart(_) => "log-start-moves",
            ShareStep::Alter(_) => "offset-altered",
        }
    }
}

/// The log of a partition's leader.
#[derive(Clone, Copy, Debug)]
struct Log {
    stint: StintId,
    start: Offset,
    high_watermark: Offset,
}

/// A broker between one start and the next. A restarted broker has lost the state of the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Process {
    broker: BrokerIndex,
    incarnation: Generation,
}

/// The records that a member fetches or acknowledges, for a trace.
#[derive(Clone, Copy)]
struct TracedRecords {
    member: MemberId,
    first: Offset,
    last: Offset,
}

/// The values whose change in a step makes the leader retry its waiting fetches.
/// An offset is `None` if this version of Kafka does not react to it.
///
/// From 4.2 on, a written release changes none of them. So in an idle partition, the record is
/// delivered again only after `fetch.max.wait.ms`.
#[derive(PartialEq)]
struct RetryTriggers {
    leader_epoch: i32,
    state_epoch: i32,
    /// The number of writes so far. Only an expired lock sends one in a step.
    writes: u64,
    start_offset: Option<Offset>,
    next_fetch_offset: Option<Offset>,
}

/// The state that the brokers keep for one share group in one partition.
#[derive(Clone, Debug)]
pub(super) struct Partition {
    id: ReaderPartition,
    spec: Arc<ShareGroupSpec>,
    pub index: PartitionIndex,
    timers: TimerQueue<ShareStep>,
    /// The leader's in-memory state of the records.
    leader: SharePartition,
    leader_epoch: i32,
    /// The process that leads the partition.
    led_by: Process,
    /// The state that the share coordinator has stored.
    persisted: ShareState,
    /// The summary that the group coordinator last read.
    read_summary: StateSummary,
    /// The log of the last leader that the group reached.
    log: Log,
    /// The number of this leader's last write that the share coordinator has stored, or 0.
    stored_write: u64,
    /// The log start offset that `spec.log_starts` has set, only for this group.
    moved_log_start: Offset,
    /// Whether a member has fetched.
    pub has_started: bool,
    /// Whether a new leader has found no start offset, and has had no fetch yet.
    awaits_reset: bool,
    /// The first offset that the group is meant to read; see [`ShareView::first_offset`].
    first_offset: Offset,
    /// See [`ShareView::deleted_before_start`].
    deleted_before_start: i64,
    /// The last fetch offset, whose position in the log the leader has cached.
    pub cached_offset: Option<Offset>,
    /// The time of the next check for expired locks, if any.
    lock_check_at: Option<SimTime>,
    pub counts: ShareCounts,
    pub locks: LockUsage,
    /// The time of the latest read, if the limit on locks kept it from committed records.
    refused_at: Option<SimTime>,
    /// The number of records that were accepted or rejected, or that reached the delivery limit.
    finished: u64,
    /// The active faults of writes to the share coordinator.
    pub faults: WriteFaults,
    /// The arrival time of the most recently sent write.
    last_write_arrival: SimTime,
}

impl Partition {
    /// Creates the partition and schedules its first steps.
    pub(super) fn new(
        id: ReaderPartition,
        spec: &Arc<ShareGroupSpec>,
        index: PartitionIndex,
        cx: &mut ClientContext<'_>,
    ) -> Self {
        // The environment retries the group's fetches when the partition's high watermark moves.
        cx.environment
            .share_groups
            .entry(index)
            .or_default()
            .push(id.reader as u16);

        // A group with a reset policy has no start offset yet. Any other group starts at 0.
        let start_offset = if spec.offset_reset.is_some() {
            UNINITIALIZED_OFFSET
        } else {
            0
        };
        let state_epoch = 0;
        let mut persisted = ShareState::initialized(state_epoch, start_offset);
        if spec.written_before_upgrade {
            persisted.forget_count();
        }

        let mut partition = Partition {
            id,
            spec: spec.clone(),
            index,
            timers: TimerQueue::default(),
            // `take_over` below replaces this leader with one in epoch 0.
            leader: SharePartition::new(spec.settings, 0),
            leader_epoch: -1,
            led_by: Process {
                // The first replica leads at time 0.
                broker: cx.config.partitions[index].hosts[0].broker,
                incarnation: Generation::default(),
            },
            read_summary: persisted.summary(),
            persisted,
            log: Log {
                stint: StintId::EMPTY,
                start: 0,
                high_watermark: 0,
            },
            stored_write: 0,
            moved_log_start: 0,
            has_started: false,
            awaits_reset: false,
            first_offset: 0,
            deleted_before_start: 0,
            cached_offset: None,
            lock_check_at: None,
            counts: ShareCounts::default(),
            locks: LockUsage::default(),
            refused_at: None,
            finished: 0,
            faults: WriteFaults::default(),
            last_write_arrival: SimTime::ZERO,
        };
        partition.take_over(cx);

        for &at in &spec.fail_overs {
            partition.timers.add(at, ShareStep::FailOver);
        }
        for &(at, offset) in &spec.log_starts {
            partition.timers.add(at, ShareStep::MoveLogStart(offset));
        }
        for &(at, offset) in &spec.alterations {
            partition.timers.add(at, ShareStep::Alter(offset));
        }
        partition.schedule_steps(cx);
        partition
    }

    /// Gives the scheduler an event for each step that was added since the last call.
    fn schedule_steps(&mut self, cx: &mut ClientContext<'_>) {
        for at in self.timers.unscheduled.drain(..) {
            cx.schedule(
                at,
                Scheduled::Share(self.id.reader as u16, ShareEvent::Step(self.index)),
            );
        }
    }

    pub(super) fn view(&self) -> ShareView<'_> {
        ShareView {
            leader: &self.leader,
            persisted: self.summary(),
            log_start: self.log_start(),
            high_watermark: self.log.high_watermark,
            stored_write: self.stored_write,
            first_offset: self.first_offset,
            deleted_before_start: self.deleted_before_start,
            starts_at_end: self.awaits_first_fetch()
                && self.persisted.start_offset() == UNINITIALIZED_OFFSET
                && self.spec.offset_reset == Some(OffsetReset::Latest),
            acknowledged: self.counts.acknowledged,
            finished: self.finished,
        }
    }

    fn emit(&self, event: SharePartitionEvent, cx: &mut ClientContext<'_>) {
        cx.report(|monitor, out| monitor.on_share_event(self.id, event, self.view(), out));
    }

    /// Reports the states that the leader has given to acquired records. Without a `write` it has changed none.
    fn report_handback(
        &self,
        handback: Handback<'_>,
        write: Option<&StateWrite>,
        cx: &mut ClientContext<'_>,
    ) {
        let changed = write.map_or(&[][..], |write| &write.batches);
        cx.report(|monitor, out| {
            monitor.on_share_handback(self.id, &self.leader, handback, changed, out)
        });
    }

    fn trace(
        &self,
        kind: &'static str,
        records: Option<TracedRecords>,
        cx: &mut ClientContext<'_>,
    ) {
        let event = Event::Share {
            kind,
            actor: &self.spec.name,
            partition: self.index,
            member: records.map(|records| records.member),
            offsets: records.map(|records| (records.first, records.last)),
        };
        cx.trace(event);
    }

    /// Moves to the newest leader and its log. Returns its broker, unless it no longer leads.
    pub(super) fn refresh_leader(&mut self, cx: &mut ClientContext<'_>) -> Option<BrokerIndex> {
        let (host, latest_log) = cx.view().latest_leader(self.index);
        let broker = &cx.brokers[host.broker.index()];
        let replica = broker.replica(host.replica);
        let is_leading = broker.is_serving() && replica.state().is_leading();

        let end = latest_log.high_watermark;
        if is_leading {
            let process = Process {
                broker: host.broker,
                incarnation: broker.incarnation(),
            };
            self.set_leader(process, replica, replica.log().high_watermark, cx);
        } else if replica.stint() == self.log.stint && end > self.log.high_watermark {
            // It committed more records before it stopped.
            self.set_leader(self.led_by, replica, end, cx);
        }
        is_leading.then_some(host.broker)
    }

    /// Adopts a leader's log up to `high_watermark`. If its process is new, it reads the persisted state.
    fn set_leader(
        &mut self,
        process: Process,
        leader: &Replica,
        high_watermark: Offset,
        cx: &mut ClientContext<'_>,
    ) {
        // A log with another last stint may lack records that the group has seen as committed.
        if leader.stint() != self.log.stint {
            let end = self.log.high_watermark.min(leader.log().log_end_offset);
            let difference =
                cx.arena
                    .records
                    .history
                    .difference(self.log.stint, leader.stint(), end);
            let kept = difference.map_or(end, |offsets| offsets.start);
            if kept < self.log.high_watermark {
                self.emit(SharePartitionEvent::Truncated(kept), cx);
                self.first_offset = self.first_offset.min(kept);
            }
        }

        let old_log_start = self.log_start();
        self.log = Log {
            stint: leader.stint(),
            start: leader.log_start_offset(),
            high_watermark,
        };

        if self.led_by != process {
            self.led_by = process;
            self.take_over(cx);
            self.awaits_reset = self.persisted.start_offset() == UNINITIALIZED_OFFSET;
        } else if self.awaits_first_fetch() {
            // The reset policy applies to the log at the time of the first fetch.
            self.read_state(cx);
        } else if self.log_start() > old_log_start {
            self.emit(SharePartitionEvent::Moved, cx);
        }
    }

    /// Whether the next fetch may choose the start offset. Until then, the leader reads its state again in each step.
    pub(super) fn awaits_first_fetch(&self) -> bool {
        !self.has_started || self.awaits_reset
    }

    fn log_start(&self) -> Offset {
        self.log.start.max(self.moved_log_start)
    }

    /// Returns the lowest offset that may still be delivered, also after a failover or an alteration.
    pub(crate) fn first_needed(&self) -> Offset {
        let altered = self.spec.alterations.iter().map(|&(_, offset)| offset);
        let start = match self.persisted.start_offset() {
            UNINITIALIZED_OFFSET => self.leader.start_offset(),
            persisted => persisted,
        };
        altered.fold(start, Offset::min).max(self.log_start())
    }

    /// Returns the share coordinator's summary.
    fn summary(&self) -> StateSummary {
        let mut summary = self.persisted.summary();
        if !self.spec.settings.rules.reports_lag() {
            summary.delivery_complete_count = UNKNOWN_COUNT;
        }
        summary
    }

    /// Starts a new leader epoch from the persisted state.
    fn take_over(&mut self, cx: &mut ClientContext<'_>) {
        let old_start = self.leader.start_offset();
        self.leader_epoch += 1;
        self.read_state(cx);
        self.emit(SharePartitionEvent::FailedOver { old_start }, cx);
    }

    /// The leader reads the persisted state.
    fn read_state(&mut self, cx: &mut ClientContext<'_>) {
        self.leader = SharePartition::new(self.spec.settings, self.leader_epoch);
        self.cached_offset = None;
        self.stored_write = 0;

        // `SharePartition.startOffsetDuringInitialization`
        let reset_offset = match self.spec.offset_reset {
            Some(OffsetReset::Latest) => self.log.high_watermark,
            _ => self.log_start(),
        };
        let wants_all = self.spec.offset_reset == Some(OffsetReset::Earliest)
            && self.persisted.start_offset() == UNINITIALIZED_OFFSET;
        if wants_all && !self.has_started {
            self.deleted_before_start = self.log.start;
        }
        let read = self.persisted.read(self.leader_epoch);
        self.leader
            .initialize(read, reset_offset)
            .expect("the persisted state is sound");

        cx.report(|monitor, _| monitor.on_share_load(self.id, &self.leader, &self.persisted));
        if !self.has_started {
            self.first_offset = self.leader.start_offset();
        }
        self.emit(SharePartitionEvent::Moved, cx);
    }

    /// Takes the next step, or postpones it until the leader responds. Returns the broker that
    /// retries its waiting fetches now.
    pub(super) fn on_timer(&mut self, cx: &mut ClientContext<'_>) -> Option<BrokerIndex> {
        let leader = self
            .refresh_leader(cx)
            .filter(|&broker| !cx.environment.machines[broker].is_paused());
        let step = self.timers.next()?;
        let is_possible = leader.is_some() || step != ShareStep::LockCheck;

        let before = self.retry_triggers();
        if is_possible {
            self.trace(step.name(), None, cx);
            self.step(step, cx);
        } else {
            self.timers.add(cx.now + RETRY_BACKOFF, step);
        }
        self.schedule_steps(cx);

        let leader = leader?;
        let must_retry = self.retry_triggers() != before;
        must_retry.then_some(leader)
    }

    fn retry_triggers(&self) -> RetryTriggers {
        let rules = self.spec.settings.rules;
        let (leader_epoch, state_epoch) = self.leader.epochs();
        RetryTriggers {
            leader_epoch,
            state_epoch,
            writes: self.counts.writes,
            start_offset: rules
                .retries_when_start_moves()
                .then(|| self.leader.start_offset()),
            next_fetch_offset: rules
                .redelivers_after_write()
                .then(|| self.leader.next_fetch_offset()),
        }
    }

    fn step(&mut self, step: ShareStep, cx: &mut ClientContext<'_>) {
        let now = cx.now;
        match step {
            ShareStep::WriteArrives { write, failure } => {
                let error = self.deliver(&write, failure);
                self.timers.add(
                    now + self.spec.write_latency,
                    ShareStep::WriteResponse { write, error },
                );
            }
            ShareStep::WriteResponse { write, error } => self.complete_write(&write, error, cx),
            ShareStep::LockCheck => self.expire_locks(cx),

            ShareStep::FailOver => self.take_over(cx),
            ShareStep::MoveLogStart(offset) => {
                self.moved_log_start = self.moved_log_start.max(offset);
                self.emit(SharePartitionEvent::Moved, cx);
            }
            ShareStep::Alter(offset) => {
                self.persisted.alter(offset);
                if cx.config.profile.defects.contains(Defect::Kafka20034) {
                    self.persisted.forget_count();
                }
                self.emit(SharePartitionEvent::Altered(offset), cx);
                self.read_state(cx);
                self.first_offset = self.first_offset.min(offset.max(self.log_start()));
            }
        }
    }

    /// Applies a write unless it is lost. Returns the error that the leader will see.
    fn deliver(
        &mut self,
        write: &StateWrite,
        failure: Option<WriteFault>,
    ) -> Option<PersisterError> {
        if failure == Some(WriteFault::Fails) {
            return Some(PersisterError::CoordinatorNotAvailable);
        }
        if let Err(error) = self.persisted.write(write, self.spec.settings.rules) {
            return Some(error);
        }
        self.stored_write = write.number;

        // The write is stored. A lost response still looks like a failure to the leader.
        let is_response_lost = failure.is_some();
        is_response_lost.then_some(PersisterError::CoordinatorNotAvailable)
    }

    /// Passes the result of a write to the leader. If its state epoch was fenced, it reads the persisted state again.
    fn complete_write(
        &mut self,
        write: &StateWrite,
        error: Option<PersisterError>,
        cx: &mut ClientContext<'_>,
    ) {
        self.emit(SharePartitionEvent::WriteReturned, cx);

        // Write numbers restart in each epoch, so an old number could now identify a different write.
        let is_current = (write.leader_epoch, write.state_epoch) == self.leader.epochs();
        if !is_current {
            return;
        }

        let resolution = match error {
            None => Resolution::Commit,
            Some(_) => Resolution::RollBack,
        };
        self.leader.complete_write(write.number, resolution);
        self.emit(SharePartitionEvent::WriteCompleted, cx);
        if error == Some(PersisterError::FencedStateEpoch) {
            self.read_state(cx);
        }
    }

    /// The group coordinator reads the persisted summary.
    pub(super) fn read_summary(&mut self, cx: &mut ClientContext<'_>) {
        self.trace("first-reading", None, cx);
        self.emit(SharePartitionEvent::SummaryRead, cx);
        self.read_summary = self.summary();
    }

    /// The group coordinator reads the end offset, and reports the lag.
    pub(super) fn read_end_offset(&self, cx: &mut ClientContext<'_>) {
        self.trace("second-reading", None, cx);
        let summary = self.read_summary;
        let is_lag_known =
            summary.start_offset >= 0 && summary.delivery_complete_count != UNKNOWN_COUNT;
        let response = share_offset(Ok(summary), Some(self.log.high_watermark));
        let lag = is_lag_known.then_some(response.lag);
        self.emit(
            SharePartitionEvent::Described {
                summary,
                response,
                lag,
            },
            cx,
        );
    }

    /// Sends a write to the share coordinator. The faults that are active now decide its outcome.
    fn send(&mut self, write: StateWrite, cx: &mut ClientContext<'_>) {
        self.counts.writes += 1;
        for batch in &write.batches {
            if batch.state.is_terminal() && batch.range.first >= write.start_offset {
                self.finished += batch.range.len() as u64;
            }
        }

        let failure = self.faults.failure();
        let extra = self.faults.extra();
        let will_fail = failure.is_some();
        self.emit(SharePartitionEvent::WriteSent { will_fail }, cx);
        if will_fail {
            self.counts.writes_failed += 1;
        }

        // No write overtakes another.
        let arrives = self
            .last_write_arrival
            .max(cx.now + self.spec.write_latency + extra);
        self.last_write_arrival = arrives;
        self.timers
            .add(arrives, ShareStep::WriteArrives { write, failure });
    }

    /// Adds a check at the time when the next lock expires, unless one is due by then.
    fn schedule_lock_check(&mut self, now: SimTime) {
        let Some(expiry) = self.leader.next_expiry() else {
            return;
        };
        let at = SimTime::from_millis(expiry.as_millis() as u64).max(now);
        if self.lock_check_at.is_none_or(|scheduled| at < scheduled) {
            self.lock_check_at = Some(at);
            self.timers.add(at, ShareStep::LockCheck);
        }
    }

    fn expire_locks(&mut self, cx: &mut ClientContext<'_>) {
        let now = cx.now;
        self.lock_check_at = None;
        while let Some(write) = self.leader.expire_lock(now.into()) {
            self.report_handback(Handback::LockExpired, Some(&write), cx);
            self.send(write, cx);
        }
        self.schedule_lock_check(now);
    }
}
