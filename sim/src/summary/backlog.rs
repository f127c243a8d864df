//! Follows the true backlog of a reader: a mirror or a share group.
//!
//! A record is *overdue* once it has waited for longer than its reader normally needs. A reader is
//! *behind* while its oldest record is overdue.
//! The poll of a mirror or share group counts as at most a quarter of `duration`, and a mirror's records count as copied
//! in their order. A backlog *shrinks* if it did so over the second half of the period.
//!
//! The extremes of backlogs and reported lags are exact. Their growth, the accuracy of reports and the formula `flushed`
//! use up to 1,000 samples in a run, whatever `sample.every` is.
//!
//! The backlog is only sampled, so a record's wait counts from the first sample that has it. A *position* numbers
//! the records in the order of their arrival. For example, the sample at 1 s ends at position 100. If the reader is
//! still at position 80 at 5 s, its oldest record has waited for 4 s.
//!
//! Life cycle: each sample updates the queue of waiting [`Arrival`]s, whose oldest entry tells whether the reader is
//! behind. The sum of several partitions has no queue, and asks its parts instead. [`Growth`] collects these answers,
//! and verdicts such as [`Backlog::progress`] read them there. If a record is overdue after 2 s:
//!
//! | Sample | Unprocessed positions | Ends of the waiting arrivals | Progress            |
//! |--------|-----------------------|------------------------------|---------------------|
//! | 1 s    | 0..100                | 100 (at 1 s)                 | keeps up            |
//! | 5 s    | 80..150               | 100 (at 1 s), 150 (at 5 s)   | behind              |
//! | 6 s    | 120..150              | 150 (at 5 s)                 | keeps up, since 6 s |

use std::collections::VecDeque;
use std::ops::Range;

use super::Growth;
use crate::engine::{SimDuration, SimTime};
use crate::event::{LagParts, LagSample, TaskState};
use isrlab_protocol::Offset;

/// A record is overdue after this time, plus twice `Backlog::cycle`.
/// A shorter time would detect a slow reader sooner, but could mistake records in flight for a backlog.
const IN_FLIGHT_MIN: SimDuration = SimDuration::from_secs(2);
/// A shorter time without a finished record is not worth reporting. A failover alone takes about this long.
const LONG_PAUSE: SimDuration = SimDuration::from_secs(10);

/// The state of a reader in the latest sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BacklogState {
    /// No record is overdue. The time is when the reader last caught up, if it ever was behind.
    KeepsUp(Option<SimTime>),
    /// The reader processes records, but its oldest one is overdue.
    Behind,
    /// The reader is behind, and has processed or archived no record since this time.
    Stuck(SimTime),
    /// A mirror's task has failed, or is stopped while records wait.
    Down(TaskState),
}

impl BacklogState {
    /// Whether a record is overdue, or the task is down.
    pub fn is_behind(self) -> bool {
        !matches!(self, BacklogState::KeepsUp(_))
    }
}

/// The records that first appeared in one sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Arrival {
    at: SimTime,
    /// The position after the newest record.
    end: Offset,
}

/// The true backlog of a reader, or of one of its partitions, as of the latest sample.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    /// The time of the latest sample.
    at: SimTime,
    /// The records that are still to be processed.
    pub records: i64,
    /// The highest value of `records` at any time, also between samples.
    /// Adding a sample does not change it: `monitor/stats/extremes.rs` follows the peak, and copies it here.
    pub records_max: i64,
    /// See [`LagSample::processed`].
    processed: u64,
    /// The processed records, and those that a share partition archived at the delivery limit.
    finished: u64,
    /// The state of a mirror's task.
    task: TaskState,
    /// The time that the reader needs for one poll and its records.
    cycle: SimDuration,
    /// The first and the last time at which the reader had records.
    busy_period: Option<(SimTime, SimTime)>,
    /// The time of the last sample in which `finished` rose, or that followed an empty backlog.
    moved_at: SimTime,
    /// The longest time between two samples in which the reader had records, but finished none.
    longest_pause: SimDuration,
    /// The position of the oldest unprocessed record.
    oldest_position: Offset,
    /// The samples whose records still wait, oldest first. Their ends strictly ascend.
    arrivals: VecDeque<Arrival>,
    /// Whether and since when the reader is behind, how `records` has changed in that time, and the longest
    /// earlier time behind.
    growth: Growth,
}

impl Backlog {
    /// Whether the reader ever had a record to process.
    pub(crate) fn had_records(&self) -> bool {
        self.records_max > 0 || self.finished > 0
    }

    /// Adds the sample of a partition of a mirror or share group.
    pub(super) fn record(&mut self, at: SimTime, sample: &LagSample<'_>, cycle: SimDuration) {
        let (finished, positions) = match sample.parts {
            LagParts::Sum => return,
            LagParts::Mirror { state, .. } => {
                self.task = state;
                let copied = sample.processed as Offset;
                (sample.processed, copied..copied + sample.backlog)
            }
            LagParts::Share {
                leader,
                high_watermark,
                finished,
                ..
            } => (finished, leader.start_offset()..high_watermark),
        };

        self.cycle = cycle;
        self.processed = sample.processed;
        self.add(at, sample.backlog, finished, positions);
    }

    /// Adds the sum of all partitions. The reader is behind if any partition is.
    ///
    /// A part without a sample at this time is unchanged. If it is empty, it skips the sample; see [`Self::catch_up`].
    pub(super) fn record_sum<'a>(
        &mut self,
        at: SimTime,
        cycle: SimDuration,
        parts: impl Iterator<Item = &'a mut Self>,
    ) {
        let mut records = 0;
        let mut finished = 0;
        let mut is_behind = false;
        self.task = TaskState::Running;
        self.processed = 0;
        self.cycle = cycle;

        for part in parts {
            if part.records != 0 {
                part.repeat(at, cycle);
                records += part.records;
                is_behind |= part.growth.is_behind();
            }
            finished += part.finished;
            self.processed += part.processed;
            // The first task that is not running gives the state of the whole mirror.
            if self.task == TaskState::Running {
                self.task = part.task;
            }
        }
        self.update(at, records, finished, is_behind);
    }

    /// Adds the latest sample of the `sum` to one of its parts, if the part has skipped that.
    pub(super) fn catch_up(&mut self, sum: &Self) {
        self.repeat(sum.at, sum.cycle);
    }

    /// Adds the latest sample again at the time `at`, unless it has that time.
    fn repeat(&mut self, at: SimTime, cycle: SimDuration) {
        if self.at < at {
            self.cycle = cycle;
            self.update(at, self.records, self.finished, self.has_overdue(at));
        }
    }

    /// Adds a sample. `positions` reaches from the oldest unprocessed record to the end of the newest.
    fn add(&mut self, at: SimTime, records: i64, finished: u64, positions: Range<Offset>) {
        self.move_oldest_position(positions.start);
        self.move_end(at, positions.end);
        self.drop_finished_arrivals(records);
        self.update(at, records, finished, self.has_overdue(at));
    }

    fn has_overdue(&self, at: SimTime) -> bool {
        let oldest = self.arrivals.front();
        oldest.is_some_and(|arrival| self.is_overdue(at - arrival.at))
    }

    /// Follows the reader to `position`. If an offset reset has moved it back, all records begin to wait anew.
    /// A reader that was falling behind keeps its waits, so that a reset does not excuse it.
    fn move_oldest_position(&mut self, position: Offset) {
        let was_reset = position < self.oldest_position;
        if was_reset && !self.is_falling_behind() {
            self.arrivals.clear();
        }
        self.oldest_position = position;
    }

    /// Makes `arrivals` reach exactly to `end`, the position after the newest record in the sample at `at`.
    fn move_end(&mut self, at: SimTime, end: Offset) {
        let has_new_records = self.arrivals.back().is_none_or(|newest| newest.end < end);
        if has_new_records {
            self.arrivals.push_back(Arrival { at, end });
        } else {
            // The end has stayed, or has fallen because records were deleted. The others keep their time.
            let last_kept = self.arrivals.partition_point(|arrival| arrival.end < end);
            self.arrivals.truncate(last_kept + 1);
            self.arrivals[last_kept].end = end;
        }
    }

    /// Drops the arrivals that the reader has passed, or all of them if no record waits.
    fn drop_finished_arrivals(&mut self, waiting_records: i64) {
        let is_finished =
            |arrival: &Arrival| waiting_records == 0 || arrival.end <= self.oldest_position;
        let finished_arrivals = self.arrivals.partition_point(is_finished);
        self.arrivals.drain(..finished_arrivals);
    }

    /// Makes a sample the latest one, and records whether the reader has moved since the previous one.
    fn update(&mut self, at: SimTime, records: i64, finished: u64, is_behind: bool) {
        let previous_sample_at = self.at;
        let was_empty = self.records == 0;
        let has_records_now = records > 0;
        let has_finished_more = finished > self.finished;

        if has_records_now || has_finished_more {
            let busy_since = self
                .busy_period
                .map_or(previous_sample_at, |(from, _)| from);
            self.busy_period = Some((busy_since, at));
        }

        // A reader that had nothing to do was not stuck.
        if was_empty || has_finished_more {
            self.moved_at = at;
        }
        self.longest_pause = self.longest_pause.max(at - self.moved_at);

        self.at = at;
        self.records = records;
        self.finished = finished;
        self.growth.add(at, records, is_behind);
    }

    /// Returns the time after which a record is overdue, if its reader needs `cycle` for one poll and its records.
    pub(crate) fn allowed_wait(cycle: SimDuration) -> SimDuration {
        cycle * 2 + IN_FLIGHT_MIN
    }

    fn is_overdue(&self, wait: SimDuration) -> bool {
        wait > Self::allowed_wait(self.cycle)
    }

    /// Returns the longest time in which the reader had records but finished none, if that exceeds 10 s.
    ///
    /// No record need be overdue in that time, because the slowest member of a share group sets the group's cycle.
    pub fn long_pause(&self) -> Option<SimDuration> {
        (self.longest_pause > LONG_PAUSE).then_some(self.longest_pause)
    }

    /// Returns the longest time for which the reader was behind without a break.
    pub fn longest_time_behind(&self) -> SimDuration {
        self.growth.longest_period()
    }

    /// Whether the reader has been behind for longer than ever before, and its backlog does not shrink.
    pub(crate) fn is_falling_behind(&self) -> bool {
        self.growth.is_falling_behind()
    }

    /// Returns the change of the backlog in records per second, over the second half of the time since the reader
    /// last kept up.
    ///
    /// A rise counts only if this is the longest time that the reader has been behind. So a burst like one that it
    /// has cleared gives 0.
    pub fn growth_per_s(&self) -> f64 {
        let change = self.growth.change_per_s();
        if self.growth.is_longest() {
            change
        } else {
            change.min(0.0)
        }
    }

    /// Returns the records that were processed per second, from the first to the last time at which
    /// the reader had any.
    pub fn throughput_per_s(&self) -> f64 {
        match self.busy_period {
            Some((from, until)) if from < until => {
                self.processed as f64 / ((until - from).as_nanos() as f64 / 1e9)
            }
            _ => 0.0,
        }
    }

    /// Returns whether the reader keeps up, and if not, whether it still processes records.
    pub fn progress(&self) -> BacklogState {
        // A stuck reader has not moved in the second half of the time for which it has been behind.
        let is_stuck =
            self.moved_at <= self.growth.middle() && self.is_overdue(self.at - self.moved_at);
        match self.task {
            TaskState::Failed(_) => BacklogState::Down(self.task),
            TaskState::Stopped if self.records > 0 => BacklogState::Down(self.task),
            _ if !self.growth.is_behind() => BacklogState::KeepsUp(self.growth.caught_up_at),
            _ if is_stuck => BacklogState::Stuck(self.moved_at),
            _ => BacklogState::Behind,
        }
    }
}

#[cfg(test)]
mod tests;
