//! The true state of the brokers and links: who leads a partition, and what its logs hold.
//!
//! A node knows only what messages have told it. A [`View`] reads all brokers directly, and changes nothing.
//! A *slot* is the index of a replica in its partition's assignment. A [`Host`] locates a replica on its broker.

use std::ops::Range;

use crate::engine::SimTime;
use crate::hardware::machine::Machine;
use crate::hardware::network::Network;
use isrlab_protocol::controller::{BrokerIndex, PartitionIndex};
use isrlab_protocol::node::{
    Broker, BrokerChangeKind, Config, ControllerNode, Host, NodeEvent, Replica, clock_ms,
};
use isrlab_protocol::{FollowerState, History, LogOffsets, Offset, ReplicaSlot, StintId};

/// The replica of a partition that began to lead in the highest epoch. A broker forgets its role
/// when it stops, so its state alone cannot tell.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LatestLeader {
    slot: ReplicaSlot,
    epoch: i32,
    /// The leader's log when it resigned; `None` while it leads.
    final_log: Option<LeaderLog>,
}

/// The log against which the lag of a follower is measured.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderLog {
    start: Offset,
    offsets: LogOffsets,
    stint: StintId,
}

impl From<&Replica> for LeaderLog {
    #[inline]
    fn from(leader: &Replica) -> Self {
        LeaderLog {
            start: leader.log_start_offset(),
            offsets: leader.log(),
            stint: leader.stint(),
        }
    }
}

impl LatestLeader {
    /// Records that a replica of the partition has begun or ceased to lead.
    pub(crate) fn update(&mut self, replica: &Replica) {
        let slot = replica.slot();
        let epoch = replica.leader_epoch();
        if replica.state().is_leading() && (epoch >= self.epoch || slot == self.slot) {
            *self = LatestLeader {
                slot,
                epoch,
                final_log: None,
            };
        } else if slot == self.slot {
            // The latest leader has resigned.
            self.final_log = Some(replica.into());
        }
    }
}

/// A number for each partition, which changes with everything that its readers can see: the latest leader, whether
/// that responds, and its committed records. It is empty in a cluster without mirrors and share groups.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogVersions(Vec<u32>);

impl LogVersions {
    pub(crate) fn new(partitions: usize) -> Self {
        LogVersions(vec![0; partitions])
    }

    #[inline]
    pub(crate) fn of(&self, partition: PartitionIndex) -> u32 {
        self.0[partition.index()]
    }

    /// Advances the versions that an event affects. `leaders` has the latest leader of each partition.
    #[inline(always)]
    pub(crate) fn on_event(
        &mut self,
        event: &NodeEvent<'_>,
        leaders: &[LatestLeader],
        config: &Config,
    ) {
        use BrokerChangeKind::{Paused, Resumed, Started, Stopped};
        if self.0.is_empty() {
            return;
        }

        match *event {
            // The first append in an epoch begins a stint, by which a share group identifies the log.
            NodeEvent::Appended { replica, .. }
            | NodeEvent::HighWatermark { replica, .. }
            | NodeEvent::Truncated { replica, .. }
            | NodeEvent::Deleted { replica, .. }
            | NodeEvent::BecameLeader(replica)
            | NodeEvent::Resigned(replica) => self.advance(replica.partition().index()),
            NodeEvent::LogStartMoved(partition) => self.advance(partition.index()),
            NodeEvent::Process(broker, Paused | Resumed | Started | Stopped)
            | NodeEvent::PortsOpened(broker) => self.advance_led_by(broker, leaders, config),
            _ => {}
        }
    }

    fn advance(&mut self, partition: usize) {
        self.0[partition] = self.0[partition].wrapping_add(1);
    }

    #[cold]
    fn advance_led_by(&mut self, broker: BrokerIndex, leaders: &[LatestLeader], config: &Config) {
        for (partition, leader) in leaders.iter().enumerate() {
            if config.partitions[partition].hosts[leader.slot].broker == broker {
                self.advance(partition);
            }
        }
    }
}

/// Read access to the brokers, their machines and the network.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub config: &'a Config,
    pub history: &'a History,
    pub brokers: &'a [Broker],
    pub machines: &'a [Machine],
    pub network: &'a Network,
    /// The latest leader of each partition.
    pub leaders: &'a [LatestLeader],
}

impl<'a> View<'a> {
    pub(crate) fn broker(&self, index: BrokerIndex) -> &'a Broker {
        &self.brokers[index.index()]
    }

    /// Returns a broker's replica of a partition; `None` if the partition is never assigned to that broker.
    pub(crate) fn host_on(&self, broker: BrokerIndex, partition: PartitionIndex) -> Option<Host> {
        self.config.partitions[partition]
            .hosts
            .iter()
            .copied()
            .find(|host| host.broker == broker)
    }

    /// Returns the controller's leader of a partition, if that replica has taken over.
    pub(crate) fn acting_leader(
        &self,
        controller: &ControllerNode,
        partition: PartitionIndex,
    ) -> Option<Host> {
        let leader = controller.state().partition(partition)?.leader?;
        let host = self.host_on(leader, partition)?;
        let replica = self.broker(leader).replica(host.replica);
        replica.state().is_leading().then_some(host)
    }

    /// Whether a broker accepts connections, and is not paused.
    pub(crate) fn is_responsive(&self, broker: BrokerIndex) -> bool {
        self.broker(broker).is_serving() && !self.machines[broker.index()].is_paused()
    }

    pub(crate) fn replica(&self, partition: PartitionIndex, slot: ReplicaSlot) -> &'a Replica {
        self.replica_on(self.config.partitions[partition].hosts[slot])
    }

    pub(crate) fn replica_on(&self, host: Host) -> &'a Replica {
        self.brokers[host.broker.index()].replica(host.replica)
    }

    pub(crate) fn partitions(&self) -> impl Iterator<Item = PartitionIndex> + use<> {
        (0..self.config.partitions.len() as u32).map(PartitionIndex)
    }

    /// Returns the replica that began to lead in the highest epoch, and its log as a leader.
    #[inline]
    pub(crate) fn latest_leader(&self, partition: PartitionIndex) -> (Host, LogOffsets) {
        let latest = &self.leaders[partition.index()];
        let host = self.config.partitions[partition].hosts[latest.slot];
        (host, self.latest_log(partition).offsets)
    }

    /// Returns the latest leader's log. After it has resigned, this is its log at that time, so that a later
    /// truncation does not lower the lags of the followers.
    #[inline]
    pub(crate) fn latest_log(&self, partition: PartitionIndex) -> LeaderLog {
        let latest = &self.leaders[partition.index()];
        latest
            .final_log
            .unwrap_or_else(|| self.replica(partition, latest.slot).into())
    }

    /// Returns what a leader knows about one of its followers.
    pub(crate) fn follower(&self, leader: Host, slot: ReplicaSlot) -> FollowerState {
        self.brokers[leader.broker.index()].follower(leader.replica, slot, self.config)
    }

    /// Whether the latest leader of a partition has got a fetch from the follower in `slot` at `time` or later.
    pub(crate) fn has_fetched_since(
        &self,
        partition: PartitionIndex,
        slot: ReplicaSlot,
        time: SimTime,
    ) -> bool {
        let (leader, _) = self.latest_leader(partition);
        self.replica_on(leader).observed()[slot].fetched_at >= clock_ms(time)
    }

    /// Whether a replica acts as the leader, and its broker handles requests.
    pub(crate) fn serves_as_leader(&self, host: Host) -> bool {
        self.brokers[host.broker.index()].is_serving()
            && !self.machines[host.broker.index()].is_paused()
            && self.replica_on(host).state().is_leading()
    }

    /// Returns the offsets from the latest leader's log start offset to its high watermark.
    pub(crate) fn committed(&self, partition: PartitionIndex) -> Range<Offset> {
        let (leader, log) = self.latest_leader(partition);
        self.replica_on(leader).log_start_offset()..log.high_watermark
    }

    /// Returns the number of records in the leader's log after the prefix that a follower shares with it.
    #[inline]
    pub(crate) fn follower_lag(&self, leader: LeaderLog, follower: &Replica) -> Offset {
        let end = leader.offsets.log_end_offset;
        let mut shared = follower.log().log_end_offset.min(end);
        if leader.stint != follower.stint()
            && let Some(offsets) = self
                .history
                .difference(leader.stint, follower.stint(), shared)
        {
            shared = offsets.start;
        }

        // The follower need not copy the records that the leader has deleted.
        (end - shared.max(leader.start)).max(0)
    }
}
