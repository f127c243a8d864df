//! What an operator asks for: elections, reassignments, and the deletion of records.

use crate::cluster::Cluster;
use crate::cluster::observe::happening::Happening;
use crate::cluster::observe::observer::Observer;
use crate::cluster::spec::{BrokerRef, PartitionRef};
use crate::engine::SimTime;
use crate::protocol::ProduceError;
use crate::protocol::client::RequestQueue;
use crate::protocol::controller::{BrokerId, PartitionIndex};

impl Cluster {
    /// Moves leadership through the controller. Returns whether it was done: not if the candidate is
    /// dead or out of the ISR.
    pub(super) fn elect(
        &mut self,
        partition: PartitionRef,
        leader: i32,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        let index = self.partition_index(partition);
        let broker = BrokerId(self.broker_index(BrokerRef::Id(leader)) as u16);
        let elected = self.with_controller(|cluster, node| {
            let elected = node.state.prefer_leader(PartitionIndex(index as u32), broker);
            cluster.run_controller_tasks(node, now, observer);
            elected
        });
        if elected != Some(true) {
            let refused = Happening::ElectionRefused { partition: index, candidate: leader };
            self.tell(observer, now, |_| refused);
        }
        elected == Some(true)
    }

    /// Moves a partition to other brokers. Returns whether the controller accepts that.
    pub(super) fn reassign(
        &mut self,
        partition: PartitionRef,
        replicas: &[i32],
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        let index = PartitionIndex(self.partition_index(partition) as u32);
        let brokers = replicas.iter().map(|id| BrokerId(self.broker_index(BrokerRef::Id(*id)) as u16));
        let brokers: Vec<BrokerId> = brokers.collect();
        let accepted = self.with_controller(|cluster, node| {
            let accepted = node.state.reassign(index, &brokers).is_ok();
            cluster.run_controller_tasks(node, now, observer);
            accepted
        });
        accepted == Some(true)
    }

    /// Moves the start of a partition to its high watermark. Returns whether there is a leader to do it.
    pub(super) fn delete_records(&mut self, partition: PartitionRef) -> bool {
        let partition = self.partition_index(partition);
        let Ok(place) = self.reachable_leader(partition) else { return false };
        self.partitions[partition].log_start_offset = self.leaders[place].state.high_watermark();
        // The leader looks at the start only when a fetch is new to it.
        for slot in self.leaders[place].state.follower_slots() {
            let fetcher = self.replica(partition, slot).fetcher;
            if let Some(fetcher) = self.fetchers.get_mut(fetcher as usize) {
                fetcher.register();
            }
        }
        true
    }

    /// Makes the leader ask for the current ISR. Returns whether it could ask.
    pub(super) fn propose_same_isr(&mut self, partition: PartitionRef, now: SimTime) -> bool {
        let partition = self.partition_index(partition);
        let Ok(place) = self.reachable_leader(partition) else { return false };
        let asks =
            self.settings_of(partition).asks_controller && self.leaders[place].state.propose_same_isr();
        if asks {
            self.propose_isr(place, now);
        }
        asks
    }

    /// Requests that wait for the former leader's high watermark fail; their producers retry.
    pub(crate) fn fail_waiters(
        &mut self,
        mut waiters: RequestQueue,
        error: ProduceError,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        while let Some(waiter) = waiters.pop_front(&self.requests) {
            self.answer_request(waiter, Some(error), now, observer);
        }
    }
}
