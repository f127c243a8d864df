//! The state of partitions, brokers and readers, and the translation of the nodes' events into the observer's.
//!
//! The [`Tracker`] knows neither the statistics nor the checkers. So the event loop may read it.

mod availability;
mod backlog;
mod backlog_timer;
mod flush;
mod leader;
mod mirror;
mod partition;
mod readers;
mod records;
mod sample;
mod state;
mod translate;

use std::ops::Range;

pub(super) use availability::is_unable_to_fetch;
pub(super) use backlog::Backlog;
use backlog_timer::BacklogTimer;
pub(super) use leader::Succession;
pub(super) use mirror::MirrorProgress;
pub(super) use partition::{IsrUpdate, PartitionRecord, Transition};
use readers::ReaderTable;
pub(crate) use readers::Readers;
pub(super) use readers::{Reader, readable_by_share_group, share_backlog};
use sample::LagSampling;

use crate::engine::{SimDuration, SimTime};
use crate::event::{self, BrokerIds, Event, Interest};
use crate::monitor::report::Reporter;
use crate::spec::ClusterSpec;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{Broker, Config, Replica};
use isrlab_protocol::{ReplicaSet, ReplicaSlot};

/// The slot of each partition's leader at time 0.
const FIRST_LEADER: ReplicaSlot = 0;

/// A change that the tracker finds after a handler, and that the statistics or a checker need.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Notice {
    /// A broker serves requests again.
    Restarted(BrokerIndex),
    IsrChanged(IsrUpdate),
    /// The status of a partition has changed, and it lacks a replica or is being reassigned.
    OutOfSync(PartitionIndex),
    /// A high watermark has begun to wait for a follower outside the controller's ISR.
    WaitsOutsideIsr,
}

/// The facts that the events of a run have shown so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tracker {
    /// The optional events that the observer wants.
    pub interest: Interest,
    /// The `broker.id` of each broker, indexed by `BrokerIndex`.
    pub(super) ids: Vec<i32>,
    /// The partitions that each producer writes to.
    pub(super) written_partitions: Vec<Range<u32>>,
    /// The producers of each partition.
    writers: Vec<Vec<u32>>,
    /// The number of consumers of applications. Those of mirrors have the higher indices.
    application_consumers: u32,
    /// See [`ClusterSpec::outage_threshold`].
    outage_threshold: SimDuration,

    pub(super) partitions: Vec<PartitionRecord>,
    pub(super) readers: ReaderTable,
    /// Whether each broker accepts connections. A replica can become leader before then.
    is_serving: Vec<bool>,
    /// When each broker last began to accept connections again; `None` if it never did.
    returned_at: Vec<Option<SimTime>>,
    /// Whether the controller has fenced each broker.
    pub(super) is_fenced: Vec<bool>,
    /// The number of times that a log has lost its last records.
    truncations: u64,
    pub(super) backlog_timer: BacklogTimer,
    lag_sampling: LagSampling,

    /// Whether a fault needs the events of records. If not, faults get only changes.
    faults_watch_records: bool,
    /// The events that the faults have not received yet.
    pub(super) for_triggers: Vec<Event<'static>>,

    /// The changes that [`Self::flush`] has not reported yet.
    isr_updates: Vec<IsrUpdate>,
    changed_partitions: Vec<PartitionIndex>,
    changed_brokers: Vec<BrokerIndex>,
    /// The partitions whose abstract states [`Self::flush`] has to report.
    changed_states: Vec<PartitionIndex>,
}

impl Tracker {
    pub(super) fn new(spec: &ClusterSpec, config: &Config, brokers: &[Broker]) -> Self {
        let leaders = first_leaders(config, brokers);
        let mut writers = vec![Vec::new(); config.partitions.len()];
        for producer in 0..spec.producers.len() as u32 {
            for partition in spec.partitions_written_by(producer) {
                writers[partition as usize].push(producer);
            }
        }
        Tracker {
            writers,
            ids: spec.brokers.iter().map(|broker| broker.id).collect(),
            written_partitions: (0..spec.producers.len() as u32)
                .map(|id| spec.partitions_written_by(id))
                .collect(),
            application_consumers: spec.application_consumers().len() as u32,
            outage_threshold: spec.outage_threshold,
            partitions: leaders
                .map(|leader| PartitionRecord::new(leader, config))
                .collect(),
            readers: ReaderTable::new(spec, config.partitions.len()),
            is_serving: vec![true; brokers.len()],
            returned_at: vec![None; brokers.len()],
            is_fenced: vec![false; brokers.len()],
            backlog_timer: BacklogTimer::new(spec.duration),
            lag_sampling: LagSampling::new(&spec.lag),
            faults_watch_records: spec.faults.iter().any(|fault| fault.watches_records())
                || spec.has_relevant_flushes(),
            ..Tracker::default()
        }
    }

    /// Whether an event waits for the faults that have a trigger.
    #[inline(always)]
    pub(crate) fn has_triggers(&self) -> bool {
        !self.for_triggers.is_empty()
    }

    /// Whether it is time for the next reading of the replicas' backlog.
    #[inline(always)]
    pub(crate) fn is_backlog_due(&self, now: SimTime) -> bool {
        self.backlog_timer.is_due(now)
    }

    /// Returns the number of times that a log has lost its last records.
    pub(crate) fn truncations(&self) -> u64 {
        self.truncations
    }

    /// Returns when a broker last began to accept connections after a restart.
    pub(crate) fn returned_at(&self, broker: BrokerIndex) -> Option<SimTime> {
        self.returned_at[broker]
    }

    /// Whether the controller has fenced this broker.
    pub(crate) fn is_fenced(&self, broker: BrokerIndex) -> bool {
        self.is_fenced[broker]
    }

    /// Whether any leader of the partition has committed a record.
    pub(crate) fn has_committed(&self, partition: PartitionIndex) -> bool {
        self.partitions[partition].committed > 0
    }

    /// Emits an event that the faults with a trigger also need.
    #[inline(always)]
    fn publish(&mut self, event: impl Into<Event<'static>>, out: &mut Reporter<'_>) {
        let event = event.into();
        out.observer.event(out.now, &event);
        if self.faults_watch_records || matches!(event, Event::Change(_)) {
            self.for_triggers.push(event);
        }
    }

    /// Returns the `broker.id` of each of these slots.
    fn ids_of(&self, config: &Config, partition: PartitionIndex, slots: ReplicaSet) -> BrokerIds {
        slots
            .iter()
            .map(|slot| self.id_of(config, partition, slot).broker)
            .collect()
    }

    /// Converts a slot to the partition index and `broker.id` that the history checker uses.
    pub(super) fn id_of(
        &self,
        config: &Config,
        partition: PartitionIndex,
        slot: ReplicaSlot,
    ) -> event::PartitionReplica {
        event::PartitionReplica {
            partition,
            broker: self.ids[config.partitions[partition].hosts[slot].broker],
        }
    }
}

/// Returns the replica that leads each partition at time 0.
pub(super) fn first_leaders<'a>(
    config: &'a Config,
    brokers: &'a [Broker],
) -> impl Iterator<Item = &'a Replica> {
    config.partitions.iter().map(|partition| {
        let host = partition.hosts[FIRST_LEADER];
        brokers[host.broker.index()].replica(host.replica)
    })
}
