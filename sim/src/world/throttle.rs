//! Replication throttles: their settings at the start of a run, and their totals at the end.
//!
//! A throttle limits the bytes per second of selected replicas. A broker has one for each *side*: for the
//! records that it sends as a leader, and for those that it fetches as a follower.

use super::Cluster;
use crate::engine::SimTime;
use crate::event::{Evidence, Observer};
use crate::spec::ThrottleSide;
use crate::summary::ThrottleUsage;
use isrlab_protocol::controller::BrokerIndex;

impl Cluster {
    /// Gives each broker its initial rates and its throttled replicas.
    pub(super) fn set_throttles(&mut self) {
        let spec = &self.spec;
        let partitions = &self.config.partitions;
        for (index, broker) in (0..).map(BrokerIndex).zip(&mut self.brokers) {
            for side in ThrottleSide::ALL {
                broker.set_throttle_rate(side, spec.replication.throttled_rate(side));
            }

            for entry in &spec.brokers[index].throttled_replicas {
                let selected = spec.select_partitions(entry.topic, entry.partition);
                let hosts = selected.flat_map(|partition| &partitions[partition as usize].hosts);
                for host in hosts.filter(|host| host.broker == index) {
                    broker.throttle_replica(entry.side, host.replica);
                }
            }

            broker.warm_up_quota(&self.config);
        }
    }

    /// Returns the throttles that have held back replicas.
    pub(super) fn throttle_usages(&self) -> Vec<ThrottleUsage> {
        let brokers = self.brokers.iter().zip(&self.spec.brokers);
        let usages = brokers.flat_map(|(broker, spec)| {
            ThrottleSide::ALL.map(|side| ThrottleUsage {
                broker: spec.id,
                side,
                limited_ns: broker.throttled_time(side).as_nanos(),
                first_limited: broker.first_throttled_at(side),
            })
        });
        usages.filter(|usage| usage.limited_ns > 0).collect()
    }

    /// Reports the replicas that a throttle keeps from fetching. They are behind, not stuck.
    pub(crate) fn report_throttled(&self, now: SimTime, observer: &mut dyn Observer) {
        for partition in self
            .brokers
            .iter()
            .flat_map(|broker| broker.throttled_partitions())
        {
            observer.emit(now, Evidence::Throttled { partition });
        }
    }
}
