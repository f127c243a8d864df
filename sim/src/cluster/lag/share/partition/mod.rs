//! One partition of a share group: its leader, the share coordinator and the group coordinator.
//!
//! A "write" sends the state of records from the leader to the share coordinator, which persists
//! it.

mod delivery;
mod properties;

use std::sync::Arc;

use self::properties::Premises;
use super::ShareContext;
use super::writes::{WriteFaults, WriteOutcome};
use crate::cluster::environment::Environment;
use crate::cluster::event::ShareEvent;
use crate::cluster::lag::RETRY_BACKOFF;
use crate::cluster::lag::timer_queue::TimerQueue;
use crate::cluster::observer::{Event, LagParts, LagSample, QuietRises};
use crate::cluster::spec::ShareGroupSpec;
use crate::cluster::summary::{SHARE_RULE, ShareCounts};
use crate::engine::SimTime;
use crate::history::Evaluation;
use crate::properties::Property;
use crate::properties::lag::LagReport;
use crate::protocol::client::OffsetReset;
use crate::protocol::controller::{BrokerId, PartitionIndex};
use crate::protocol::node::{Generation, Replica};
use crate::protocol::records::Records;
use crate::protocol::share::{
    MemberId, PersisterError, RecordState, ShareOffset, SharePartition, ShareState, StateSummary,
    StateWrite, UNINITIALIZED_OFFSET, UNKNOWN_COUNT, share_offset,
};
use crate::protocol::{Offset, TermId};

/// A pending step of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    WriteArrives {
        write: StateWrite,
        outcome: WriteOutcome,
    },
    WriteResponse {
        write: StateWrite,
        error: Option<PersisterError>,
    },
    /// The leader releases the records whose acquisition locks have expired.
    LockCheck,
    /// To compute the lag, the group coordinator reads the state summary, and later the end offset.
    FirstRead,
    SecondRead {
        read_at: SimTime,
        summary: StateSummary,
        /// The true number of completed offsets at `read_at`.
        completed: Offset,
    },
    FailOver,
    MoveLogStart(Offset),
    /// An administrator sets the group's start offset (AlterShareGroupOffsets).
    Alter(Offset),
}

impl Step {
    /// Its name in traces.
    fn name(&self) -> &'static str {
        match self {
            Step::WriteArrives { .. } => "write-arrives",
            Step::WriteResponse { .. } => "write-answered",
            Step::LockCheck => "lock-timeout-check",
            Step::FirstRead => "first-reading",
            Step::SecondRead { .. } => "second-reading",
            Step::FailOver => "fail-over",
            Step::MoveLogStart(_) => "log-start-moves",
            Step::Alter(_) => "offset-altered",
        }
    }
}

/// The lag that the group coordinator last reported, and when it read the inputs.
#[derive(Clone, Copy, Debug, Default)]
struct ReportedLag {
    lag: Option<i64>,
    summary_at: Option<SimTime>,
    end_at: Option<SimTime>,
    response: Option<ShareOffset>,
    /// The end offset that was read, and the true lag below it when the summary was read.
    truth: Option<(Offset, Offset)>,
}

/// The log of a partition's leader.
#[derive(Clone, Copy, Debug)]
struct Log {
    term: TermId,
    start: Offset,
    high_watermark: Offset,
}

#[derive(Clone, Debug)]
pub(in crate::cluster) struct Partition {
    group: u16,
    spec: Arc<ShareGroupSpec>,
    pub index: PartitionIndex,
    timers: TimerQueue<Step>,
    /// The leader's in-memory state of the records.
    leader: SharePartition,
    leader_epoch: i32,
    /// The process that leads the partition.
    led_by: (BrokerId, Generation),
    /// The state that the share coordinator has stored.
    persisted: ShareState,
    /// The log of the last leader that the group reached.
    log: Log,
    /// The committed records that were truncated from that log.
    truncated: Offset,
    /// The log start offset that `spec.log_starts` has set, only for this group.
    moved_log_start: Offset,
    /// Whether a member has fetched.
    pub has_started: bool,
    /// Whether a new leader has found no start offset, and has had no fetch yet.
    awaits_reset: bool,
    /// The start offset at the first fetch.
    first_offset: Offset,
    /// The last fetch offset, whose position in the log the leader has cached.
    pub cached_offset: Option<Offset>,
    /// The time of the next check for expired locks, if any.
    lock_check_at: Option<SimTime>,
    reported: ReportedLag,
    rises: QuietRises,
    pub counts: ShareCounts,
    /// The active faults of writes to the share coordinator.
    pub faults: WriteFaults,
    /// The arrival time of the most recently sent write.
    last_arrival: SimTime,
    premises: Premises,
    /// The results of the current step's checks.
    results: Vec<(Property, Evaluation)>,
}

impl Partition {
    /// Creates the partition and schedules its first steps.
    pub(super) fn new(
        group: u16,
        spec: &Arc<ShareGroupSpec>,
        index: PartitionIndex,
        cx: &mut ShareContext<'_>,
    ) -> Self {
        cx.environment
            .share_groups
            .entry(index)
            .or_default()
            .push(group);
        let persisted = if spec.offset_reset.is_some() {
            ShareState::initialized(0, UNINITIALIZED_OFFSET)
        } else if spec.written_before_upgrade {
            ShareState::restored(0, 0, 0, UNKNOWN_COUNT, Vec::new())
        } else {
            ShareState::initialized(0, 0)
        };
        let mut this = Partition {
            group,
            spec: spec.clone(),
            index,
            timers: TimerQueue::default(),
            leader: SharePartition::new(spec.settings, 0),
            leader_epoch: -1,
            led_by: (
                cx.config.partitions[index].hosts[0].broker,
                Generation::default(),
            ),
            persisted,
            log: Log {
                term: TermId::EMPTY,
                start: 0,
                high_watermark: 0,
            },
            truncated: 0,
            moved_log_start: 0,
            has_started: false,
            awaits_reset: false,
            first_offset: 0,
            cached_offset: None,
            lock_check_at: None,
            reported: ReportedLag::default(),
            rises: QuietRises::default(),
            counts: ShareCounts::default(),
            faults: WriteFaults::default(),
            last_arrival: SimTime::ZERO,
            premises: Premises::default(),
            results: Vec::new(),
        };
        this.take_over();
        this.timers
            .add(SimTime::ZERO + spec.describe_interval, Step::FirstRead);
        for &at in &spec.fail_overs {
            this.timers.add(at, Step::FailOver);
        }
        for &(at, offset) in &spec.log_starts {
            this.timers.add(at, Step::MoveLogStart(offset));
        }
        for &(at, offset) in &spec.alterations {
            this.timers.add(at, Step::Alter(offset));
        }
        this.flush(cx);
        this
    }

    /// Schedules the new steps, and reports the tested properties.
    fn flush(&mut self, cx: &mut ShareContext<'_>) {
        for at in self.timers.unscheduled.drain(..) {
            cx.schedule(at, self.group, ShareEvent::Step(self.index));
        }
        let monitor = &mut cx.environment.monitor;
        for (property, evaluation) in self.results.drain(..) {
            monitor.record(self.index, property, evaluation, cx.now, cx.observer);
        }
    }

    fn trace(
        &self,
        kind: &'static str,
        records: Option<(MemberId, (Offset, Offset))>,
        cx: &mut ShareContext<'_>,
    ) {
        if cx.environment.monitor.interest.messages {
            let (member, offsets) = records.unzip();
            let event = Event::Share {
                kind,
                actor: &self.spec.name,
                partition: self.index.index(),
                member,
                offsets,
            };
            cx.observer.emit(cx.now, event);
        }
    }

    /// Moves to the newest leader and its log. Returns its broker, unless it no longer leads.
    pub(super) fn find_leader(&mut self, cx: &ShareContext<'_>) -> Option<BrokerId> {
        let (host, last) = cx.environment.monitor.latest_leader(&cx.view(), self.index);
        let broker = &cx.brokers[host.broker.index()];
        let replica = broker.replica(host.replica);
        let is_leading = broker.is_serving() && replica.state().is_leading();
        let (records, end) = (&cx.arena.records, last.high_watermark);
        if is_leading {
            let process = (host.broker, broker.incarnation());
            self.set_leader(process, replica, replica.log().high_watermark, records);
        } else if replica.term() == self.log.term && end > self.log.high_watermark {
            // It committed more records before it stopped.
            self.set_leader(self.led_by, replica, end, records);
        }
        is_leading.then_some(host.broker)
    }

    /// A new process reads the persisted state.
    fn set_leader(
        &mut self,
        process: (BrokerId, Generation),
        leader: &Replica,
        high_watermark: Offset,
        records: &Records,
    ) {
        if leader.term() != self.log.term {
            let end = self.log.high_watermark.min(leader.log().log_end_offset);
            let difference = records
                .history
                .difference(self.log.term, leader.term(), end);
            self.truncated += self.log.high_watermark - difference.map_or(end, |it| it.start);
        }
        let log_start = self.log_start();
        self.log = Log {
            term: leader.term(),
            start: leader.log_start_offset(),
            high_watermark,
        };
        self.premises.end_max = self.premises.end_max.max(self.log.high_watermark);
        if std::mem::replace(&mut self.led_by, process) != process {
            self.take_over();
            self.awaits_reset = self.persisted.start_offset() == UNINITIALIZED_OFFSET;
        } else if !self.has_started || self.awaits_reset {
            // The reset policy applies to the log at the time of the first fetch.
            self.read_state();
        } else if self.log_start() > log_start {
            self.notice_log_start();
        }
    }

    fn log_start(&self) -> Offset {
        self.log.start.max(self.moved_log_start)
    }

    /// Tells the leader the log start offset, unless it has to find out by a fetch.
    fn notice_log_start(&mut self) {
        self.premises.log_start_max = self.premises.log_start_max.max(self.log_start());
        if !self.spec.settings.rules.notices_deletion_by_fetch() {
            self.leader.log_start_moved(self.log_start());
        }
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
    fn take_over(&mut self) {
        self.leader_epoch += 1;
        self.read_state();
    }

    /// The leader reads the persisted state.
    fn read_state(&mut self) {
        self.leader = SharePartition::new(self.spec.settings, self.leader_epoch);
        self.cached_offset = None;
        // `SharePartition.startOffsetDuringInitialization`
        let reset_offset = match self.spec.offset_reset {
            Some(OffsetReset::Latest) => self.log.high_watermark,
            _ => self.log_start(),
        };
        let read = self.persisted.read(self.leader_epoch);
        self.leader
            .initialize(read, reset_offset)
            .expect("the persisted state is sound");
        if !self.has_started {
            self.first_offset = self.leader.start_offset();
        }
        self.notice_log_start();
    }

    /// Returns the number of records below the high watermark `end` that may still be delivered.
    /// Deleted records do not count.
    fn true_lag(&self, end: Offset) -> Offset {
        self.leader.undelivered_in(self.log_start()..end)
    }

    /// See [`LagSample::truth_since_read`](crate::cluster::LagSample::truth_since_read).
    fn truth_since_read(&self) -> Option<(Offset, Offset)> {
        let (end, then) = self.reported.truth?;
        // The share coordinator stores a write before the leader gets the response. So the lower
        // bound counts records with a pending write as complete.
        let written = end - self.leader.start_offset() - self.leader.delivery_complete_count();
        Some((written.max(0).min(then), self.true_lag(end).max(then)))
    }

    pub(super) fn sample(&mut self, cx: &ShareContext<'_>) -> LagSample<'_> {
        self.find_leader(cx);
        let end = self.log.high_watermark;
        let age = |read: Option<SimTime>| read.map(|read| (cx.now - read).into());
        LagSample {
            partition: Some(self.index.index()),
            is_total: false,
            actor: &self.spec.name,
            rule: SHARE_RULE,
            reported: self.reported.lag,
            rises: self.rises,
            truth: self.true_lag(end),
            truth_since_read: self.truth_since_read(),
            processed: self.counts.acknowledged,
            end_age_ms: age(self.reported.end_at),
            progress_age_ms: age(self.reported.summary_at),
            parts: LagParts::Share {
                leader: &self.leader,
                persisted: self.summary(),
                high_watermark: end,
                truncated: self.truncated,
                described: self.reported.response,
                first_offset: self.first_offset,
            },
        }
    }

    /// Takes the next step, or postpones it until the leader responds. Returns the broker whose
    /// waiting fetches may have records now.
    pub(super) fn on_timer(&mut self, cx: &mut ShareContext<'_>) -> Option<BrokerId> {
        let Environment {
            machines, monitor, ..
        } = &*cx.environment;
        let leader = self.find_leader(cx).filter(|&it| !machines[it].is_paused());
        let step = self.timers.next()?;
        let is_possible = match step {
            Step::LockCheck => leader.is_some(),
            Step::FirstRead | Step::SecondRead { .. } => {
                monitor.reachable_leader(&cx.view(), self.index).is_ok()
            }
            _ => true,
        };
        if is_possible {
            self.trace(step.name(), None, cx);
            self.step(step, cx.now);
        } else {
            self.timers.add(cx.now + RETRY_BACKOFF, step);
        }
        self.flush(cx);
        leader
    }

    fn step(&mut self, step: Step, now: SimTime) {
        let end = self.log.high_watermark;
        match step {
            Step::WriteArrives { write, outcome } => {
                let error = self.deliver(&write, outcome);
                self.timers.add(
                    now + self.spec.write_latency,
                    Step::WriteResponse { write, error },
                );
            }
            Step::WriteResponse { write, error } => {
                if self.complete_write(&write, error.is_none())
                    && error == Some(PersisterError::FencedStateEpoch)
                {
                    self.read_state();
                }
            }
            Step::LockCheck => self.expire_locks(now),
            Step::FirstRead => {
                self.check_records();
                self.timers.add(
                    now + self.spec.describe_gap,
                    Step::SecondRead {
                        read_at: now,
                        summary: self.summary(),
                        completed: end - self.true_lag(end),
                    },
                );
            }
            Step::SecondRead {
                read_at,
                summary,
                completed,
            } => {
                self.update_lag(summary, completed, read_at, end, now);
                // The second read may have waited for a leader.
                self.timers.add(
                    now.max(read_at + self.spec.describe_interval),
                    Step::FirstRead,
                );
            }
            Step::FailOver => self.take_over(),
            Step::MoveLogStart(offset) => {
                self.moved_log_start = self.moved_log_start.max(offset);
                self.notice_log_start();
            }
            Step::Alter(offset) => {
                self.persisted.alter(offset);
                self.premises.reset_max = self.premises.reset_max.max(offset);
                self.premises.reset_at = Some(now);
                self.read_state();
            }
        }
    }

    /// Applies a write unless it is lost. Returns the error that the leader will see.
    fn deliver(&mut self, write: &StateWrite, outcome: WriteOutcome) -> Option<PersisterError> {
        let mut apply = || self.persisted.write(write, self.spec.settings.rules).err();
        let unavailable = Some(PersisterError::CoordinatorNotAvailable);
        match outcome {
            WriteOutcome::Arrives => apply(),
            WriteOutcome::Lost => unavailable,
            WriteOutcome::ResponseLost => apply().or(unavailable),
        }
    }

    /// Passes the result of a write to the leader, and returns true.
    ///
    /// Ignores the result and returns false if the leader epoch or the state epoch has changed.
    /// Write numbers restart in each epoch, so the number could now identify a different write.
    fn complete_write(&mut self, write: &StateWrite, written: bool) -> bool {
        self.premises.writes_in_flight -= 1;
        let is_current = (write.leader_epoch, write.state_epoch) == self.leader.epochs();
        if is_current {
            let start = self.leader.start_offset();
            let finished_end = self.end_of(RecordState::is_terminal);
            self.leader.complete_write(write.number, written);
            self.check_advance(start, finished_end);
        }
        is_current
    }

    /// The group coordinator has read the summary and the end offset, and reports the lag.
    fn update_lag(
        &mut self,
        summary: StateSummary,
        completed: Offset,
        summary_at: SimTime,
        end: Offset,
        end_at: SimTime,
    ) {
        let is_lag_known =
            summary.start_offset >= 0 && summary.delivery_complete_count != UNKNOWN_COUNT;
        let response = share_offset(Ok(summary), Some(end));
        let lag = is_lag_known.then_some(response.lag);
        if let Some(lag) = lag {
            self.check_lag(LagReport { lag, end }, summary, summary_at);
        }
        self.reported = ReportedLag {
            lag,
            summary_at: Some(summary_at),
            end_at: Some(end_at),
            response: Some(response),
            truth: Some((end, (end - completed).max(0))),
        };
    }

    /// Sends a write to the share coordinator. The faults that are active now decide its outcome.
    fn send(&mut self, write: StateWrite, now: SimTime) {
        self.counts.writes += 1;
        self.premises.writes_in_flight += 1;
        let (outcome, extra) = (self.faults.outcome(), self.faults.extra());
        self.counts.writes_failed += u64::from(outcome != WriteOutcome::Arrives);
        self.counts.writes_late += u64::from(!extra.is_zero());
        // No write overtakes another.
        let arrives = self.last_arrival.max(now + self.spec.write_latency + extra);
        self.last_arrival = arrives;
        self.timers
            .add(arrives, Step::WriteArrives { write, outcome });
    }

    fn schedule_lock_check(&mut self, now: SimTime) {
        let Some(expiry) = self.leader.next_expiry() else {
            return;
        };
        let at = SimTime::from_millis(expiry.as_millis() as u64).max(now);
        if self.lock_check_at.is_none_or(|scheduled| at < scheduled) {
            self.lock_check_at = Some(at);
            self.timers.add(at, Step::LockCheck);
        }
    }

    fn expire_locks(&mut self, now: SimTime) {
        self.lock_check_at = None;
        while let Some(write) = self.leader.expire_lock(now.into()) {
            self.send(write, now);
        }
        self.schedule_lock_check(now);
    }
}
