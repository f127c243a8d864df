//! Tells an observer what a broker does with a request, or with one of its followers. Nothing here changes the broker.

use super::Broker;
use super::session::Stage;
use crate::controller::{BrokerIndex, PartitionIndex};
use crate::node::{Config, ConnectionId, Generation, ReplicaIndex, Socket};
use crate::quota::ThrottleSide;
use crate::time::SimTime;

/// What a broker does with the oldest request on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestStage {
    /// The broker has no request of that connection.
    Absent,
    /// A handler thread has the request, or the request waits for one.
    Handling,
    /// A produce request waits for the high watermark or the lock of this partition.
    Commit(PartitionIndex),
    /// A fetch waits for records.
    Delayed,
}

/// What a fetcher does for one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetcherState {
    /// The replica follows no leader.
    Unassigned,
    /// The fault with this index has stopped the replica, or else an error has.
    Stalled(Option<u32>),
    /// The follower's replication throttle leaves the replica out.
    Throttled,
    /// The replica or its fetcher backs off.
    Backoff,
    /// The fetcher writes records to the disk.
    Writing,
    /// The fetcher has a request in flight on this connection.
    Waiting(ConnectionId, Generation),
}

impl Broker {
    /// Returns the stage of a connection's request. If that waits for several partitions, `preferred` comes first.
    pub fn request_stage(
        &self,
        (connection, generation): (ConnectionId, Generation),
        preferred: PartitionIndex,
        config: &Config,
    ) -> RequestStage {
        let socket = Socket::new(connection, generation);
        let Some((request, is_handling)) = self.process.producers.current(socket) else {
            return match self.process.sessions.stage(socket) {
                Stage::Idle => RequestStage::Absent,
                Stage::Handling => RequestStage::Handling,
                Stage::Waiting(_) => RequestStage::Delayed,
            };
        };
        if is_handling {
            return RequestStage::Handling;
        }

        let is_awaited = |&partition: &PartitionIndex| {
            let index = config.partitions[partition].replica_on(self.id);
            index.is_some_and(|index| {
                let mut waiters = self.replicas[index].waiters.iter();
                self.is_locked(index) || waiters.any(|waiter| waiter.batch.socket == socket)
            })
        };
        let awaited = request
            .batches
            .iter()
            .map(|batch| batch.partition)
            .filter(is_awaited);
        let first = awaited.min_by_key(|&partition| partition != preferred);
        first.map_or(RequestStage::Handling, RequestStage::Commit)
    }

    /// Whether a blocked ISR write to ZooKeeper holds the lock of a replica.
    pub fn is_locked(&self, index: ReplicaIndex) -> bool {
        self.process
            .lock
            .as_ref()
            .is_some_and(|lock| lock.replica == index)
    }

    /// Whether the leader's replication throttle applies to a replica.
    pub fn throttles_followers(&self, index: ReplicaIndex) -> bool {
        let has_rate = self.replicas.throttles[ThrottleSide::Leader as usize]
            .rate
            .is_some();
        has_rate && self.replicas.is_throttled(ThrottleSide::Leader, index)
    }

    /// Returns the leader that a replica fetches from, if any, and what its fetcher does for it at `now`.
    pub fn fetcher_state(
        &self,
        index: ReplicaIndex,
        now: SimTime,
    ) -> (Option<BrokerIndex>, FetcherState) {
        let (fetchers, replica) = (&self.process.fetchers, &self.replicas[index]);
        (
            fetchers.leader_of(replica),
            fetchers.state_of(index, replica, now),
        )
    }
}
