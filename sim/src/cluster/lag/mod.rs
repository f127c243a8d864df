//! Mirrors and share groups, and the sampling of their lag.
//!
//! Each of these actors keeps its pending steps in its own timer queue. The scheduler's event only
//! names the actor, which keeps all events small.
//!
//! A mirror is a MirrorMaker 2 task that copies one partition.

mod mirror;
mod share;
mod timer_queue;

use std::collections::BTreeSet;

pub(super) use mirror::{Mirror, MirrorClients, SourceLog};
use share::ShareGroup;

use super::event::Event;
use super::monitor::{Monitor, View};
use super::observer::{self, LagParts, LagSample, Observer};
use super::spec::{ClusterSpec, FaultSpec};
use super::summary::LagSummary;
use crate::engine::{Scheduler, SimDuration, SimTime};
use crate::protocol::Offset;
use crate::protocol::controller::{BrokerId, PartitionIndex};
use crate::protocol::node::Config;
use crate::protocol::records::Records;

/// The name of the lag rule of share groups.
const SHARE_RULE: &str = "kip-1226";

/// `retry.backoff.ms`: the time before a client retries.
const RETRY_BACKOFF: SimDuration = SimDuration::from_millis(100);

/// Whether `offset` is the last of a block of `every` offsets. Always false if `every` is `None`.
fn is_every_nth(every: Option<u32>, offset: Offset) -> bool {
    every.is_some_and(|every| offset % Offset::from(every) == Offset::from(every) - 1)
}

/// Records which partitions have records but no mirror or share group, although another partition
/// of their topic has one.
pub(super) fn find_unread(spec: &ClusterSpec, view: &View<'_>, monitor: &mut Monitor) {
    let (mirrors, groups) = (spec.lag.mirrors.iter(), spec.lag.share_groups.iter());
    let readers = mirrors
        .map(|mirror| (&mirror.name, mirror.source))
        .chain(groups.map(|group| (&group.name, group.partition)));
    let read: BTreeSet<_> = readers.clone().map(|(_, partition)| partition).collect();
    let topics: BTreeSet<_> = read.iter().map(|&(topic, _)| topic).collect();
    for topic in topics {
        let mut unread = Vec::new();
        for number in 0..spec.topics[topic].partitions.len() {
            let (_, log) = monitor.latest_leader(view, spec.partition_index((topic, number)));
            if log.high_watermark > 0 && !read.contains(&(topic, number)) {
                unread.push(number);
                monitor.stats.lag.records_unread += log.high_watermark;
            }
        }
        for (name, _) in readers
            .clone()
            .filter(|(_, partition)| partition.0 == topic)
        {
            if let Some(reader) = monitor.stats.lag.readers.get_mut(name.as_str()) {
                reader.unread.clone_from(&unread);
            }
        }
    }
}

/// All mirrors and share groups of a cluster.
#[derive(Clone, Debug)]
pub(super) struct LagActors {
    pub mirrors: Vec<Mirror>,
    share_groups: Vec<ShareGroup>,
    samples: SampleTimes,
}

/// Lags are sampled at an interval, and at the end of the run.
#[derive(Clone, Copy, Debug)]
struct SampleTimes {
    interval: SimDuration,
    end: SimTime,
}

impl SampleTimes {
    fn of(spec: &ClusterSpec) -> Self {
        SampleTimes {
            interval: spec.lag.watch_interval,
            end: spec.lag.last_sample,
        }
    }

    /// Returns the time of the next sample after `now`. The last interval is cut short so that a
    /// sample falls on the end of the run.
    fn after(self, now: SimTime) -> SimTime {
        let next = now + self.interval;
        if now < self.end {
            next.min(self.end)
        } else {
            next
        }
    }
}

/// One process of a broker. A restart changes the incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Process {
    broker: BrokerId,
    incarnation: u16,
}

impl LagActors {
    pub(crate) fn new(spec: &ClusterSpec, config: &Config) -> Self {
        let (index, samples) = (
            |partition| spec.partition_index(partition).index(),
            SampleTimes::of(spec),
        );
        let mirrors = spec
            .lag
            .mirrors
            .iter()
            .map(|mirror| Mirror::new(mirror, spec));
        let share_groups = spec.lag.share_groups.iter().map(|group| {
            let (mut group, partition) = (group.clone(), index(group.partition));
            group.settings = group.settings.with_defects_of(&spec.profile);
            ShareGroup::new(
                &group,
                partition,
                config.partitions[partition].hosts[0].broker,
                samples,
            )
        });
        LagActors {
            mirrors: mirrors.collect(),
            share_groups: share_groups.collect(),
            samples,
        }
    }

    /// Schedules an event for each new step.
    pub(crate) fn schedule(&mut self, scheduler: &mut Scheduler<Event>) {
        for (index, mirror) in self.mirrors.iter_mut().enumerate() {
            mirror.schedule(index, scheduler);
        }
        for (index, group) in (0..).zip(&mut self.share_groups) {
            group
                .timers
                .unscheduled
                .drain(..)
                .for_each(|at| scheduler.schedule(at, Event::ShareStep(index)));
        }
    }

    /// Takes or postpones a share group's next step. Returns its partition if it sampled the lag.
    pub(crate) fn step_share_group(
        &mut self,
        index: u32,
        view: &View<'_>,
        records: &Records,
        monitor: &mut Monitor,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> Option<usize> {
        let group = &mut self.share_groups[index as usize];
        let partition = group.partition;
        let source = PartitionIndex(partition as u32);
        let (_, log) = monitor.latest_leader(view, source);
        if let Ok(host) = monitor.reachable_leader(view, source) {
            let process = Process {
                broker: host.broker,
                incarnation: view.brokers[host.broker.index()].incarnation().0,
            };
            group.set_leader(process, view.replica_on(host), records);
        } else if group.needs_leader() {
            group.timers.postpone(now + RETRY_BACKOFF);
            return None;
        }
        if monitor.interest.messages
            && let Some(step) = group.timers.peek()
        {
            let event = observer::Event::Share {
                kind: step.name(),
                actor: &group.spec.name,
                partition,
                member: step.member(),
                offsets: step.offsets(),
            };
            observer.emit(now, event);
        }
        let is_sample = group.step(now, log.high_watermark, records, observer);
        monitor
            .stats
            .exercised
            .suspended
            .append(&mut group.suspended);
        monitor.judge(source, group.results.drain(..), now, observer);
        if !is_sample {
            return None;
        }
        group
            .timers
            .add(self.samples.after(now), share::Step::SampleLag);
        group.report(log.high_watermark, now, &mut monitor.stats.lag, observer);
        self.copy_counters(&mut monitor.stats.lag);
        Some(partition)
    }

    /// Keeps the batch sizes of a partition that a mirror or share group may still read.
    pub(crate) fn keep_batch_sizes(&self, partition: usize, records: &mut Records) {
        let mirrors = self
            .mirrors
            .iter()
            .filter(|mirror| mirror.source.index() == partition);
        let groups = self
            .share_groups
            .iter()
            .filter(|group| group.partition == partition);
        let needed = mirrors
            .map(Mirror::first_needed)
            .chain(groups.map(ShareGroup::first_needed));
        records.keep_from(partition, needed.min().unwrap_or(Offset::MAX));
    }

    /// Copies the counters of all actors to the summary.
    pub(crate) fn copy_counters(&self, summary: &mut LagSummary) {
        summary.groups = Default::default();
        self.share_groups
            .iter()
            .for_each(|group| summary.groups.add(&group.counts));
    }

    /// A fault of a share group's writes to its share coordinator begins or ends.
    pub(crate) fn set_write_fault(&mut self, fault: &FaultSpec, is_active: bool) {
        if let Some(group) = fault.share_group {
            self.share_groups[group]
                .faults
                .set((fault.kind, fault.extra), is_active);
        }
    }
}

impl ShareGroup {
    fn report(
        &self,
        end: Offset,
        at: SimTime,
        summary: &mut LagSummary,
        observer: &mut dyn Observer,
    ) {
        let (truth, reported) = (self.true_lag(end), &self.reported);
        let age = |read: Option<SimTime>| read.map(|read| (at - read).into());
        let sample = LagSample {
            partition: self.partition,
            actor: &self.spec.name,
            rule: SHARE_RULE,
            reported: reported.lag,
            truth,
            truth_since_read: self.truth_since_read(),
            processed: self.counts.acknowledged,
            end_age_ms: age(reported.end_at),
            progress_age_ms: age(reported.summary_at),
            parts: LagParts::Share {
                leader: &self.leader,
                persisted: self.summary(),
                high_watermark: end,
                truncated: self.truncated,
                described: reported.response,
                first_offset: self.first_offset,
            },
        };
        let members = 1..=self.spec.members;
        let slowest = members.map(|member| self.spec.poll_time(member, 1)).max();
        summary.record(
            at,
            &sample,
            self.spec.fetch_interval + slowest.unwrap_or_default(),
        );
        observer.emit(at, observer::Event::Lag(&sample));
    }
}
