//! Faults that fix the time of one protocol step. Saved counterexamples consist of them.

use crate::cluster::Cluster;
use crate::cluster::node::broker::clock_ms;
use crate::cluster::node::leader::Leader;
use crate::cluster::observe::observer::Observer;
use crate::cluster::spec::{BrokerRef, ScriptedStep};
use crate::engine::SimTime;
use crate::protocol::controller::{BrokerId, Controller};
use crate::protocol::{FollowerState, Offset, ReplicaSlot};

impl Cluster {
    /// Returns whether the broker could take the step.
    pub(super) fn take_step(
        &mut self,
        broker: u32,
        step: ScriptedStep,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        match step {
            ScriptedStep::IsrRemoval => self.remove_from_isrs(broker, now, observer),
            _ if !self.is_awake(broker) => false,
            ScriptedStep::Fetch { response_lost } => self.fetch_once(broker, response_lost, now, observer),
            ScriptedStep::LateFetch { follower } => self.repeat_fetch(broker, follower, now),
            ScriptedStep::LagTimeout { follower } => self.time_out(broker, follower, now, observer),
            ScriptedStep::MetadataRefresh => {
                let metadata = self.brokers[broker as usize].metadata;
                self.producers.iter_mut().for_each(|producer| producer.client.set_metadata(metadata));
                !self.producers.is_empty()
            }
        }
    }

    fn is_awake(&self, broker: u32) -> bool {
        self.brokers[broker as usize].serves && !self.brokers[broker as usize].is_paused()
    }

    fn remove_from_isrs(&mut self, broker: u32, now: SimTime, observer: &mut dyn Observer) -> bool {
        let removed = self.with_controller(|cluster, node| {
            let Controller::ZooKeeper(controller) = &mut node.state else { return false };
            controller.leave_isrs(BrokerId(broker as u16));
            cluster.run_controller_tasks(node, now, observer);
            true
        });
        removed == Some(true)
    }

    fn fetch_once(
        &mut self,
        broker: u32,
        response_lost: bool,
        now: SimTime,
        observer: &mut dyn Observer,
    ) -> bool {
        let mut has_fetched = false;
        for index in 0..self.fetchers.len() {
            let fetcher = &self.fetchers[index];
            let is_ready = !fetcher.is_busy() && !fetcher.entries.is_empty();
            if fetcher.follower_broker != broker || !is_ready || !self.is_awake(fetcher.leader_broker) {
                continue;
            }
            self.fetchers[index].fetch_number += 1;
            self.fetch_served(index as u32, now, observer);
            if response_lost {
                self.disconnect_fetcher(index as u32, now);
            }
            has_fetched = true;
        }
        has_fetched
    }

    /// For each partition that the broker leads: the leader's place and the follower's slot.
    fn led_replicas(&self, broker: u32, follower: i32) -> Vec<(usize, ReplicaSlot)> {
        let follower = self.broker_index(BrokerRef::Id(follower));
        let find =
            |partition| self.active_leader_on(partition, broker).zip(self.slot_on(partition, follower));
        let follows = |&(place, slot): &(usize, _)| {
            self.leaders[place].state.follower_slots().any(|other| other == slot)
        };
        (0..self.partitions.len()).filter_map(find).filter(follows).collect()
    }

    fn repeat_fetch(&mut self, broker: u32, follower: i32, now: SimTime) -> bool {
        let mut has_proposed = false;
        for (place, slot) in self.led_replicas(broker, follower) {
            let Leader { state, settings, .. } = &mut self.leaders[place];
            let (settings, offset) =
                (&self.settings[*settings as usize], state.follower(slot).log_end_offset);
            if settings.asks_controller
                && offset >= 0
                && state.fetch(settings, slot, offset, clock_ms(now)).proposed
            {
                self.propose_isr(place, now);
                has_proposed = true;
            }
        }
        has_proposed
    }

    fn time_out(&mut self, broker: u32, follower: i32, now: SimTime, observer: &mut dyn Observer) -> bool {
        let replicas = self.led_replicas(broker, follower);
        for &(place, slot) in &replicas {
            let leader = &mut self.leaders[place].state;
            leader.set_follower(
                slot,
                FollowerState { last_caught_up: 0, last_fetch_time: 0, ..*leader.follower(slot) },
            );
        }
        self.isr_check(broker, now, observer);
        !replicas.is_empty()
    }

    /// Keeps all later decisions of the controller from a broker.
    pub(super) fn hold_metadata(&mut self, fault: u32, broker: u32) -> bool {
        let Some(node) = &mut self.controller else { return false };
        node.held.push(HeldMetadata { fault, broker, after: node.state.next_offset() - 1 });
        true
    }

    pub(super) fn release_metadata(
        &mut self,
        fault: u32,
        broker: u32,
        now: SimTime,
        observer: &mut dyn Observer,
    ) {
        self.with_controller(|cluster, node| {
            node.held.retain(|held| held.fault != fault);
            // Delays that end together deliver together.
            let ends_now = |held: &HeldMetadata| {
                held.broker == broker && cluster.faults[held.fault as usize].ends == Some(now)
            };
            if node.held.iter().any(ends_now) {
                return;
            }
            if cluster.is_awake(broker) && node.state.informs(BrokerId(broker as u16)) {
                let up_to = node.last_offset_for(broker);
                let process = &mut node.brokers[broker as usize];
                // A restarted broker would take its latest roles, but another delay still holds them back.
                if up_to < node.state.next_offset() - 1 && !std::mem::replace(&mut process.has_metadata, true)
                {
                    let brokers = (0..cluster.brokers.len() as u16).map(BrokerId);
                    process.active = brokers.map(|other| node.state.active_epoch(other)).collect();
                }
                cluster.apply_metadata(node, broker, (up_to, true), now, observer);
            }
            cluster.run_controller_tasks(node, now, observer);
        });
    }
}

/// A `metadata-delay` that lasts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeldMetadata {
    fault: u32,
    pub(crate) broker: u32,
    /// The last record that the broker may get.
    pub(crate) after: Offset,
}
