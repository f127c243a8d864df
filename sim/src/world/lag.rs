//! Shows the consumers, mirrors and share groups to the monitor, which measures their lags.
//!
//! A *reader* is any of those three. A *formula* is one way to compute the lag that a mirror or share group
//! reports. Two timers read these lags: a *check* updates the run's summary, and a *sample* goes to the observer.
//! If both have the same interval, the check also takes the sample.

use super::{Cluster, view};
use crate::clients::{MirrorTask, ShareGroup};
use crate::engine::SimDuration;
use crate::event::{LagSample, Observer};
use crate::hardware::scheduled::Scheduled;
use crate::monitor::{Monitor, Readers};
use isrlab_protocol::formula::ReaderKind;

/// A reader's poll cycle is capped, so that the load lasts at least this many cycles. Otherwise a reader that
/// polls once an hour would count as keeping up throughout a short run.
const CYCLES_PER_RUN_MIN: u64 = 4;

/// Borrows the fields of [`Readers`], so that the monitor stays mutable.
macro_rules! readers {
    ($cluster:expr) => {
        &Readers {
            consumers: &$cluster.consumers,
            share: &|id| $cluster.share_groups[id.reader].view(id.index),
        }
    };
}

impl Cluster {
    /// Names a consumer, mirror or share group that still has committed records to process, as in
    /// `consumer c`.
    pub(super) fn reader_behind(&self) -> Option<String> {
        let monitor = &self.environment.monitor;
        monitor.reader_behind(&self.spec, view!(self), readers!(self), self.now())
    }

    /// Measures the lags that the last handler may have changed.
    #[inline(never)]
    pub(super) fn measure_lags(&mut self) {
        let now = self.now();
        let monitor = &mut self.environment.monitor;
        monitor.measure_lags(view!(self), readers!(self), now);
    }

    /// Schedules the first check and the first sample of the reported lags.
    pub(super) fn start_lag_timers(&mut self) {
        let lag = &self.spec.lag;
        if lag.mirrors.is_empty() && lag.share_groups.is_empty() {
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
    /// None follows that one.
    fn repeat(&mut self, event: Scheduled, interval: SimDuration) {
        let now = self.now();
        let end = self.spec.lag.last_sample;
        if now < end {
            self.environment
                .scheduler
                .schedule(end.min(now + interval), event);
        }
    }

    /// Updates the summary of mirrors and share groups.
    pub(super) fn check_lags(&mut self, observer: &mut dyn Observer) {
        self.repeat(Scheduled::CheckLags, self.spec.lag.check_interval);

        for task in 0..self.mirrors.len() {
            self.mirror(task, observer, MirrorTask::refresh);
        }
        self.share(observer, |groups, cx| {
            groups.iter_mut().for_each(|group| group.refresh(cx))
        });

        let now = self.now();
        let lag = &self.spec.lag;
        let is_sample = lag.sample_interval == lag.check_interval && now <= self.spec.end_of_load();
        let cycle_max = self.spec.duration / CYCLES_PER_RUN_MIN;
        self.read_lags(observer, |monitor, samples, cycle, observer| {
            monitor.stats.lag.record(now, samples, cycle.min(cycle_max));
            if is_sample {
                monitor.emit_lags(now, samples, observer);
            }
        });

        let monitor = &mut self.environment.monitor;
        monitor.summarise_lags(&self.spec, view!(self));
        self.keep_batch_sizes();
    }

    /// Keeps the batch sizes that a mirror or share group may still read.
    pub(super) fn keep_batch_sizes(&mut self) {
        let mirrors = self.mirrors.iter().flat_map(MirrorTask::first_needed);
        let groups = self.share_groups.iter().flat_map(ShareGroup::first_needed);
        self.arena.records.keep_from(mirrors.chain(groups));
    }

    /// Passes the reported lags to the observer, unless the load has ended.
    pub(super) fn sample_lags(&mut self, observer: &mut dyn Observer) {
        let now = self.now();
        if now <= self.spec.end_of_load() {
            self.repeat(Scheduled::SampleLags, self.spec.lag.sample_interval);
            self.read_lags(observer, |monitor, samples, _, observer| {
                monitor.emit_lags(now, samples, observer)
            });
        }
    }

    /// Calls `report` for each formula of each reader, with a sample of each of its partitions and the
    /// time that it needs for one poll and its records.
    fn read_lags(
        &mut self,
        observer: &mut dyn Observer,
        report: impl Fn(&mut Monitor, &[LagSample<'_>], SimDuration, &mut dyn Observer),
    ) {
        for task in 0..self.mirrors.len() {
            self.mirror(task, observer, MirrorTask::take_empty_polls);
        }

        let share_formulas = self.spec.lag.formulas(ReaderKind::ShareGroup);
        let mirror_formulas = self.spec.lag.formulas(ReaderKind::Mirror);
        let now = self.now();
        let view = view!(self);
        let mut samples = Vec::new();
        let monitor = &mut self.environment.monitor;

        for (reader, spec) in self.spec.lag.share_groups.iter().enumerate() {
            let group = &self.share_groups[reader];
            for formula in share_formulas.iter().enumerate() {
                for (index, record) in monitor.share_group(reader).iter().enumerate() {
                    samples.push(record.sample(view, &spec.name, group.view(index), formula, now));
                }
                report(monitor, &samples, group.cycle(now), observer);
                samples.clear();
            }
        }

        for (reader, spec) in self.spec.lag.mirrors.iter().enumerate() {
            let tasks = &self.mirrors[self.spec.lag.tasks_of(reader)];
            for formula in mirror_formulas.iter().enumerate() {
                for (index, record) in monitor.mirror(reader).iter().enumerate() {
                    let state = MirrorTask::sample(tasks, index);
                    samples.push(record.sample(view, &spec.name, state, formula, now));
                }
                report(monitor, &samples, tasks[0].cycle, observer);
                samples.clear();
            }
        }
    }
}
