//! Shows the consumers, mirrors and share groups to the monitor, which measures their lags.
//!
//! A *reader* is any of those three. A *formula* is one way to compute the lag that a mirror or share group
//! reports. Two timers read these lags: a *check* updates the run's summary, and a *sample* goes to the observer.
//! If both have the same interval, the check also takes the sample.

use super::{Cluster, view};
use crate::clients::{MirrorTask, ShareGroup, Visit};
use crate::engine::SimDuration;
use crate::event::Observer;
use crate::event::reader::{ReaderPartition, Renewals};
use crate::hardware::scheduled::Scheduled;
use crate::monitor::{LagSources, LagTimer, ReaderState, Readers, Reporter};
use isrlab_protocol::formula::ReaderKind;

/// A reader's poll cycle is capped, so that the load lasts at least this many cycles. Otherwise a reader that
/// polls once an hour would count as keeping up throughout a short run.
const CYCLES_PER_RUN_MIN: u64 = 4;

impl Cluster {
    /// Names a consumer, mirror or share group that still has committed records to process, as in
    /// `consumer c`.
    pub(super) fn reader_behind(&self) -> Option<String> {
        let readers = &Readers {
            consumers: &self.consumers,
            share: &|id| self.share_groups[id.reader].view(id.index),
        };
        let tracker = self.environment.monitor.tracker();
        tracker.reader_behind(&self.spec, view!(self), readers, self.now())
    }

    /// Measures the lags that the last handler may have changed.
    #[inline(always)]
    pub(super) fn measure_lags(&mut self) {
        let now = self.now();
        let share = |id: ReaderPartition| self.share_groups[id.reader].view(id.index);
        let monitor = &mut self.environment.monitor;
        monitor.measure_lags(|| *view!(self), &self.consumers, share, now);
    }

    /// Schedules the first check and the first sample of the reported lags.
    pub(super) fn start_lag_timers(&mut self) {
        let lag = &self.spec.lag;
        if lag.is_empty() {
            return;
        }

        let check_interval = lag.check_interval;
        let sample_interval = lag.sample_interval;
        self.repeat(Scheduled::CheckLags, check_interval);
        if sample_interval != check_interval {
            self.repeat(Scheduled::SampleLags, sample_interval);
        }
    }

    /// Schedules an event after `interval`, or earlier so that one falls on the end of the load.
    ///
    /// A reader that is stuck can keep a run settling for an hour, so the intervals then grow with that time.
    fn repeat(&mut self, event: Scheduled, interval: SimDuration) {
        let now = self.now();
        let end = self.spec.lag.last_sample;
        let at = if now < end {
            end.min(now + interval)
        } else {
            now + interval.max((now - end) / 4)
        };
        self.environment.scheduler.schedule(at, event);
    }

    /// Updates the summary of mirrors and share groups.
    pub(super) fn check_lags(&mut self, observer: &mut dyn Observer) {
        self.repeat(Scheduled::CheckLags, self.spec.lag.check_interval);

        let now = self.now();
        let lag = &self.spec.lag;
        let is_sample = lag.sample_interval == lag.check_interval && now <= self.spec.end_of_load();
        let timer = if is_sample {
            LagTimer::CheckAndSample
        } else {
            LagTimer::Check
        };

        self.select_partitions(timer, observer);
        for task in 0..self.mirrors.len() {
            self.mirror(task, observer, MirrorTask::refresh);
        }
        self.share(observer, |groups, cx| {
            groups.iter_mut().for_each(|group| group.refresh(cx))
        });
        self.read_lags(timer, observer);
        self.keep_batch_sizes();

        self.mirrors.iter_mut().for_each(MirrorTask::end_check);
        self.share_groups.iter_mut().for_each(ShareGroup::end_check);
    }

    /// Lets each mirror and share group find the partitions that the `timer` must visit.
    fn select_partitions(&mut self, timer: LagTimer, observer: &mut dyn Observer) {
        let tracker = self.environment.monitor.tracker();
        let visit = if timer != LagTimer::Check && tracker.are_partition_lags_due(self.now()) {
            Visit::All
        } else {
            Visit::Active
        };

        for task in 0..self.mirrors.len() {
            self.mirror(task, observer, |task, clients| task.select(visit, clients));
        }
        for group in &mut self.share_groups {
            group.select(visit, &self.environment.log_versions);
        }
    }

    /// Keeps the batch sizes that a mirror or share group may still read.
    pub(super) fn keep_batch_sizes(&mut self) {
        let mirrors = self.mirrors.iter_mut().flat_map(MirrorTask::first_needed);
        let groups = self
            .share_groups
            .iter_mut()
            .flat_map(ShareGroup::first_needed);
        self.arena.records.keep_from(mirrors.chain(groups));
    }

    /// Passes the reported lags to the observer, unless the load has ended.
    pub(super) fn sample_lags(&mut self, observer: &mut dyn Observer) {
        let now = self.now();
        if now <= self.spec.end_of_load() {
            self.repeat(Scheduled::SampleLags, self.spec.lag.sample_interval);
            self.select_partitions(LagTimer::Sample, observer);
            self.read_lags(LagTimer::Sample, observer);
        }
    }

    /// Shows the current state of each mirror and share group to the monitor.
    fn read_lags(&mut self, timer: LagTimer, observer: &mut dyn Observer) {
        for task in 0..self.mirrors.len() {
            self.mirror(task, observer, MirrorTask::take_empty_polls);
        }

        let now = self.now();
        let cycle_max = self.spec.duration / CYCLES_PER_RUN_MIN;
        let tasks_of = |reader| &self.mirrors[self.spec.lag.tasks_of(reader)];
        let sources = LagSources {
            share: |id: ReaderPartition| self.share_groups[id.reader].sample(id.index),
            mirror: |id: ReaderPartition| MirrorTask::sample(tasks_of(id.reader), id.index),
            reader: |kind, reader: usize| match kind {
                ReaderKind::ShareGroup => ReaderState {
                    cycle: self.share_groups[reader].cycle(now).min(cycle_max),
                    selected: self.share_groups[reader].selected().to_vec(),
                    renewals: Renewals::Share(self.share_groups[reader].oldest_report()),
                },
                ReaderKind::Mirror => ReaderState {
                    cycle: tasks_of(reader)[0].cycle.min(cycle_max),
                    selected: MirrorTask::selected(tasks_of(reader)),
                    renewals: MirrorTask::renewals(tasks_of(reader)),
                },
            },
        };

        let out = &mut Reporter {
            config: &self.config,
            now,
            observer,
        };
        let monitor = &mut self.environment.monitor;
        monitor.read_lags(&self.spec, view!(self), sources, timer, out);
    }
}
