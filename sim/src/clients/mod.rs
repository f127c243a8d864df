//! Mirrors and share groups.
//!
//! Each of these actors keeps its pending steps in its own timer queue. The scheduler's event only
//! names the actor, which keeps all events small.

mod arrivals;
mod mirror;
pub(crate) mod producer;
mod share;
mod timer_queue;

pub(crate) use mirror::{MirrorClients, MirrorTask};
pub(crate) use share::{ShareContext, ShareGroup};

use crate::engine::{Scheduler, SimDuration, Streams};
use crate::hardware::network::Network;
use crate::hardware::scheduled::Scheduled;
use crate::protocol::records::Records;
use crate::spec::{ClusterSpec, WriteFault};
use crate::summary::LagSummary;

/// `retry.backoff.ms`: the time before a client retries.
const RETRY_BACKOFF: SimDuration = SimDuration::from_millis(100);

/// All mirrors and share groups of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct LagActors {
    /// The tasks of all mirrors.
    pub mirrors: Vec<MirrorTask>,
    pub share_groups: Vec<ShareGroup>,
}

impl LagActors {
    pub(crate) fn new(spec: &ClusterSpec, network: &Network, streams: &Streams) -> Self {
        let mirrors =
            (0..spec.lag.mirrors.len()).flat_map(|it| MirrorTask::all(it, spec, network, streams));
        LagActors {
            mirrors: mirrors.collect(),
            share_groups: Vec::new(),
        }
    }

    /// Schedules an event for each new step.
    pub(crate) fn schedule(&mut self, scheduler: &mut Scheduler<Scheduled>) {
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
    pub(crate) fn set_write_fault(&mut self, group: usize, fault: WriteFault, is_active: bool) {
        for partition in &mut self.share_groups[group].partitions {
            partition.faults.set(fault, is_active);
        }
    }
}
