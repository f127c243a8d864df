//! The backlog of each consumer of an application, and the time for which it is behind.
//!
//! The backlog is the committed records that the consumer has not fetched, and those that it has not processed yet.
//! A record *waits* from its commit until it is processed. It is *overdue* after [`Backlog::allowed_wait`], and the
//! consumer is *behind* while any record is. These times are exact; only the growth of a backlog comes from samples.

use std::collections::VecDeque;
use std::ops::Range;

use crate::engine::{SimDuration, SimTime};
use crate::history::{Outage, Timeline};
use crate::spec::{ClusterSpec, ConsumerSpec};
use crate::summary::{Backlog, ConsumerStats, Growth};
use crate::view::View;
use isrlab_protocol::Offset;
use isrlab_protocol::controller::PartitionIndex;
use isrlab_protocol::node::Consumer;

/// Unread records with the same deadline. They begin where the previous commit of their queue ends.
#[derive(Clone, Copy, Debug)]
struct Commit {
    end: Offset,
    /// When the records become overdue.
    due: SimTime,
}

/// The records of one read. The consumer processes one after another, and the last at `done_at`.
#[derive(Clone, Copy, Debug)]
struct Received {
    records: u64,
    done_at: SimTime,
}

/// The backlog in one of the consumer's partitions.
#[derive(Clone, Debug, Default)]
struct PartitionBacklog {
    /// The number of committed records that the consumer has not fetched.
    unread: i64,
    /// The commits of those records, oldest first. The overdue ones are merged, which bounds the memory.
    commits: VecDeque<Commit>,
    /// The reads that the consumer may still be processing, oldest first.
    received: VecDeque<Received>,
    /// Whether the current handler has read records.
    has_just_read: bool,
    /// Whether it is in [`ConsumerRecord::active`].
    is_active: bool,
    /// When the consumer will have processed every committed record, unless another one is committed before.
    empty_at: Option<SimTime>,
    /// When the consumer first caught up. This time can be in the future.
    caught_up_at: Option<SimTime>,
}

impl PartitionBacklog {
    /// Returns the number of records that the consumer has still to fetch or to process.
    fn lag(&mut self, record_time: SimDuration, now: SimTime) -> i64 {
        while self
            .received
            .pop_front_if(|read| read.done_at <= now)
            .is_some()
        {}
        let left = |read: &Received| {
            let records = (read.done_at - now)
                .as_nanos()
                .div_ceil(record_time.as_nanos());
            records.min(read.records) as i64
        };
        self.unread + self.received.iter().map(left).sum::<i64>()
    }

    /// Makes the commits cover the offsets in `unread`. New ones are overdue at `due`.
    /// Returns the earliest deadline of the records that no longer wait, because they were skipped, deleted or lost.
    fn set_unread(&mut self, unread: Range<Offset>, due: SimTime, now: SimTime) -> Option<SimTime> {
        self.unread = unread.end - unread.start;
        let commits = &mut self.commits;
        let mut dropped = None;
        while let Some(commit) =
            commits.pop_front_if(|commit| unread.is_empty() || commit.end <= unread.start)
        {
            dropped.get_or_insert(commit.due);
        }

        // A high watermark can fall. The older commits that remain are overdue whenever the dropped ones were.
        let kept = commits.partition_point(|commit| commit.end < unread.end);
        if kept < commits.len() {
            commits.truncate(kept + 1);
            commits[kept].end = unread.end;
        } else if !unread.is_empty() {
            let end = unread.end;
            commits.push_back(Commit { end, due });
        }

        while commits.get(1).is_some_and(|second| second.due < now) {
            commits[1].due = commits[0].due;
            commits.pop_front();
        }
        dropped
    }

    /// Returns when the consumer first caught up, if it has by `now`.
    fn caught_up_by(&self, now: SimTime) -> Option<SimTime> {
        let times = self.caught_up_at.into_iter().chain(self.empty_at);
        times.min().filter(|&at| at <= now)
    }
}

/// The statistics of one consumer.
#[derive(Clone, Debug)]
pub(super) struct ConsumerRecord {
    start: SimTime,
    has_started: bool,
    record_time: SimDuration,
    fetch_max_wait: SimDuration,
    /// When it will have processed all records that it has received.
    busy_until: SimTime,
    /// The partition that `partitions[0]` describes.
    first: u32,
    partitions: Vec<PartitionBacklog>,
    /// The indices of the partitions that may have a backlog. A sample reads only these.
    active: Vec<usize>,
    /// The periods in which a record that has since been read or dropped was overdue. They can lie in the future.
    overdue: Timeline,
    lag_max: i64,
    /// The backlog of all partitions in the latest sample.
    backlog: i64,
    growth: Growth,
}

/// Adds the period in which a record is overdue, if it waits beyond its deadline.
fn add_overdue(timeline: &mut Timeline, due: SimTime, until: SimTime) {
    if due < until {
        timeline.add(Outage {
            from: due,
            until,
            ..Outage::default()
        });
    }
}

impl ConsumerRecord {
    fn new(spec: &ConsumerSpec, partitions: Range<u32>) -> Self {
        ConsumerRecord {
            start: spec.start,
            has_started: false,
            record_time: spec.record_time,
            fetch_max_wait: spec.client.consumer.fetch_max_wait,
            busy_until: SimTime::ZERO,
            first: partitions.start,
            partitions: vec![PartitionBacklog::default(); partitions.len()],
            active: Vec::new(),
            overdue: Timeline::default(),
            lag_max: 0,
            backlog: 0,
            growth: Growth::default(),
        }
    }

    /// Returns the deadline of a record that begins to wait `now`.
    fn deadline(&self, now: SimTime) -> SimTime {
        now.max(self.start) + Backlog::allowed_wait(self.fetch_max_wait + self.record_time)
    }

    /// Whether the consumer has started. No event marks that moment, so the next call counts the lags that it had.
    fn check_start(&mut self, now: SimTime) -> bool {
        if !self.has_started && self.start <= now {
            self.has_started = true;
            let lags = self.partitions.iter().map(|partition| partition.unread);
            self.lag_max = lags.max().unwrap_or(0);
        }
        self.has_started
    }

    /// Handles the records at these `offsets`, which the consumer has just received.
    pub(super) fn on_read(
        &mut self,
        partition: PartitionIndex,
        offsets: Range<Offset>,
        now: SimTime,
    ) {
        let begins = self.busy_until.max(now);
        let record_time = self.record_time;
        let done_at = |end: Offset| {
            begins + record_time * (end.clamp(offsets.start, offsets.end) - offsets.start) as u64
        };
        self.busy_until = done_at(offsets.end);

        // A former leader can return records that the latest one has not committed. They wait from now on.
        let due = self.deadline(now);
        add_overdue(&mut self.overdue, due, self.busy_until);

        let backlog = &mut self.partitions[(partition.0 - self.first) as usize];
        backlog.has_just_read = true;
        if !record_time.is_zero() {
            backlog.received.push_back(Received {
                records: (offsets.end - offsets.start) as u64,
                done_at: self.busy_until,
            });
        }
        while let Some(&Commit { end, due }) = backlog.commits.front() {
            add_overdue(&mut self.overdue, due, done_at(end));
            if end <= offsets.end {
                backlog.commits.pop_front();
            }
            if end >= offsets.end {
                break;
            }
        }
    }

    /// Handles a partition whose committed records or position may have changed. Returns the consumer's lag there.
    pub(super) fn on_change(
        &mut self,
        consumer: &Consumer,
        view: &View<'_>,
        partition: PartitionIndex,
        now: SimTime,
    ) -> i64 {
        let has_started = self.check_start(now);
        let due = self.deadline(now);
        let index = (partition.0 - self.first) as usize;
        let backlog = &mut self.partitions[index];
        if !std::mem::replace(&mut backlog.is_active, true) {
            self.active.push(index);
        }

        let committed = view.committed(partition);
        let unread = consumer.unread(partition, committed.clone());
        if let Some(dropped_due) = backlog.set_unread(unread, due, now) {
            add_overdue(&mut self.overdue, dropped_due, now);
        }
        if !has_started {
            return 0;
        }

        // Under load, the high watermark moves on while a response travels. So the one in the response counts too,
        // unless it is out of date: a former leader sent it, or its records take long to process.
        let progress = consumer.position(partition);
        let processed_at = progress.processed_at.max(now);
        let has_reached = |end: Offset| progress.offset.is_some_and(|offset| offset >= end);
        backlog.caught_up_at = backlog.caught_up_by(now).or(backlog.caught_up_at);
        backlog.empty_at = has_reached(committed.end).then_some(processed_at);
        if std::mem::take(&mut backlog.has_just_read)
            && has_reached(progress.high_watermark)
            && processed_at - now <= self.fetch_max_wait
            && progress.source == Some(view.latest_leader(partition).0.broker)
        {
            backlog.caught_up_at.get_or_insert(processed_at);
        }

        let lag = backlog.lag(self.record_time, now);
        self.lag_max = self.lag_max.max(lag);
        lag
    }

    /// Returns the deadline of the oldest unread record.
    fn earliest_deadline(&self) -> Option<SimTime> {
        let active = self.active.iter().map(|&index| &self.partitions[index]);
        active
            .filter_map(|backlog| Some(backlog.commits.front()?.due))
            .min()
    }

    fn is_behind(&self, now: SimTime) -> bool {
        let processing = self.overdue.next(now).map(|period| period.from);
        let mut deadlines = processing.into_iter().chain(self.earliest_deadline());
        deadlines.any(|due| due < now)
    }

    /// Returns the longest time up to `now` for which the consumer was behind without a break.
    fn longest_time_behind(&self, now: SimTime) -> SimDuration {
        let mut overdue = self.overdue.clone();
        add_overdue(&mut overdue, self.earliest_deadline().unwrap_or(now), now);
        let periods = overdue.listed().iter();
        let lengths = periods.map(|period| period.until.min(now) - period.from);
        lengths.max().unwrap_or_default()
    }

    /// Returns when the consumer had caught up in each partition once; `None` if it has not.
    fn caught_up_at(&self, now: SimTime) -> Option<SimTime> {
        let mut partitions = self.partitions.iter();
        partitions.try_fold(self.start, |latest, backlog| {
            Some(latest.max(backlog.caught_up_by(now)?))
        })
    }

    /// Adds a sample to the growth of the backlog.
    fn sample(&mut self, now: SimTime) {
        if !self.check_start(now) {
            return;
        }

        self.backlog = 0;
        self.active.retain(|&index| {
            let partition = &mut self.partitions[index];
            let lag = partition.lag(self.record_time, now);
            self.backlog += lag;
            partition.is_active = lag > 0;
            partition.is_active
        });
        self.growth.add(now, self.backlog, self.is_behind(now));
    }
}

/// The consumers of applications, without those of mirrors.
#[derive(Clone, Debug)]
pub(super) struct Consumers {
    pub records: Vec<ConsumerRecord>,
}

impl Consumers {
    pub(super) fn new(spec: &ClusterSpec) -> Self {
        let records = spec.application_consumers().iter().map(|consumer| {
            let partitions = spec.select_partitions(consumer.topic, consumer.partition);
            ConsumerRecord::new(consumer, partitions)
        });
        Consumers {
            records: records.collect(),
        }
    }

    /// Adds a sample to the backlog of each consumer.
    pub(super) fn sample(&mut self, now: SimTime) {
        for record in &mut self.records {
            record.sample(now);
        }
    }

    /// Stores the lags and times of all consumers. The latest sample must be from `now`.
    pub(super) fn summarise(&self, stats: &mut ConsumerStats, now: SimTime) {
        let mut have_all_caught_up = !self.records.is_empty();
        for record in &self.records {
            let caught_up_at = record.caught_up_at(now);
            let catching_up = caught_up_at.unwrap_or(now) - record.start;
            have_all_caught_up &= caught_up_at.is_some();
            stats.caught_up_min_ns = stats.caught_up_min_ns.max(catching_up.as_nanos());

            let time_behind = record.longest_time_behind(now);
            stats.behind_max_ns = stats.behind_max_ns.max(time_behind.as_nanos());
            stats.is_behind |= record.is_behind(now);
            stats.is_falling_behind |=
                record.growth.is_longest() && record.growth.change_per_s() > 0.0;
            stats.lag_max = stats.lag_max.max(record.lag_max);
            stats.backlog += record.backlog;
        }
        stats.caught_up_ns = have_all_caught_up.then_some(stats.caught_up_min_ns);
    }

    /// Returns the index of the first consumer that is [falling behind](Growth::is_falling_behind).
    pub(super) fn first_falling_behind(&self) -> Option<usize> {
        let mut records = self.records.iter();
        records.position(|record| record.growth.is_falling_behind())
    }
}
