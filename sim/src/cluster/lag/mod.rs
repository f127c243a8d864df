//! Mirrors and share groups, and the sampling of their lag.
//!
//! Each of these actors keeps its pending steps in its own timer queue. The scheduler's event only
//! names the actor, which keeps all events small.

mod mirror;
mod share;
mod timer_queue;

use std::collections::BTreeSet;

pub(super) use mirror::{MirrorClients, MirrorTask};
pub(super) use share::{ShareContext, ShareGroup};

use super::event::Event;
use super::monitor::{Monitor, View};
use super::network::Network;
use super::spec::{ClusterSpec, FaultSpec};
use super::summary::LagSummary;
use crate::engine::{Scheduler, SimDuration, SimTime};
use crate::history::Evaluation;
use crate::protocol::Offset;
use crate::protocol::controller::PartitionIndex;
use crate::protocol::records::Records;

/// `retry.backoff.ms`: the time before a client retries.
const RETRY_BACKOFF: SimDuration = SimDuration::from_millis(100);

/// Whether `offset` is the last of a block of `every` offsets. Always false if `every` is `None`.
fn is_every_nth(every: Option<u32>, offset: Offset) -> bool {
    every.is_some_and(|every| offset % Offset::from(every) == Offset::from(every) - 1)
}

/// Returns the result of a check whose premise is true. `excuse` says why the statement is not
/// promised in this situation, if it is not.
fn evaluation(holds: bool, excuse: Option<&'static str>) -> Evaluation {
    match excuse {
        Some(reason) if !holds => Evaluation::NotPromised(reason),
        _ => holds.into(),
    }
}

/// Records which partitions have records but no mirror, although another partition of their topic has one.
pub(super) fn find_unread(spec: &ClusterSpec, view: &View<'_>, monitor: &mut Monitor) {
    let copies = spec.lag.mirrors.iter().flat_map(|it| &it.partitions);
    let read = BTreeSet::from_iter(copies.map(|&(source, _)| source));
    for topic in BTreeSet::from_iter(read.iter().map(|&(topic, _)| topic)) {
        for (number, index) in spec.partitions_of(topic).enumerate() {
            let (_, log) = monitor.latest_leader(view, PartitionIndex(index));
            if log.high_watermark > 0 && !read.contains(&(topic, number)) {
                monitor
                    .stats
                    .lag
                    .unread
                    .insert(index as usize, log.high_watermark);
            }
        }
    }
}

/// All mirrors and share groups of a cluster.
#[derive(Clone, Debug)]
pub(super) struct LagActors {
    /// The tasks of all mirrors.
    pub mirrors: Vec<MirrorTask>,
    pub share_groups: Vec<ShareGroup>,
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
            interval: spec.lag.sample_interval,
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

impl LagActors {
    pub(crate) fn new(spec: &ClusterSpec, network: &Network) -> Self {
        let mirrors = (0..spec.lag.mirrors.len()).flat_map(|it| MirrorTask::all(it, spec, network));
        LagActors {
            mirrors: mirrors.collect(),
            share_groups: Vec::new(),
        }
    }

    /// Schedules an event for each new step.
    pub(crate) fn schedule(&mut self, scheduler: &mut Scheduler<Event>) {
        for (index, mirror) in self.mirrors.iter_mut().enumerate() {
            mirror.schedule(index, scheduler);
        }
    }

    /// Keeps the batch sizes that a mirror or share group may still read.
    pub(crate) fn keep_batch_sizes(&self, records: &mut Records) {
        let mirrors = self.mirrors.iter().flat_map(MirrorTask::first_needed);
        let groups = self
            .share_groups
            .iter()
            .flat_map(|it| &it.partitions)
            .map(|it| (it.index.index(), it.first_needed()));
        records.keep_from(mirrors.chain(groups));
    }

    /// Copies the counters of all actors to the summary.
    pub(crate) fn copy_counters(&self, summary: &mut LagSummary) {
        summary.groups = Default::default();
        self.share_groups
            .iter()
            .flat_map(|it| &it.partitions)
            .for_each(|it| summary.groups.add(&it.counts));
    }

    /// A fault of a share group's writes to its share coordinator begins or ends.
    pub(crate) fn set_write_fault(&mut self, fault: &FaultSpec, is_active: bool) {
        if let Some(group) = fault.share_group {
            for partition in &mut self.share_groups[group].partitions {
                partition.faults.set((fault.kind, fault.extra), is_active);
            }
        }
    }
}
