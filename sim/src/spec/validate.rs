//! Specifications that the simulator cannot run.
//!
//! The scenario loader checks types, ranges and references. This module checks only the rules that
//! depend on the Kafka version or on several sections together, and faults that a program has built.

use super::{
    BrokerFault, BrokerRef, ClusterSpec, FaultEffect, FaultSpec, Impairment, LinkSpec, Node,
    OperatorCommand, REPLICAS_MAX, Target,
};
use isrlab_protocol::profile::FetchSizeRule;

/// A specification that the simulator cannot run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {message}; accepted: {accepted}")]
pub struct SpecError {
    /// The scenario key that causes the error, such as `fault.gc`.
    pub key: String,
    /// The problem, as a phrase that follows the key.
    pub message: String,
    /// The values that would be accepted.
    pub accepted: String,
}

/// A setting under which a leader responds to a fetch immediately, even without records.
struct InstantResponse {
    setting: &'static str,
    /// The effect of the setting's value, as a phrase that follows its name.
    cause: &'static str,
    /// The values that avoid this.
    accepted: &'static str,
}

impl ClusterSpec {
    /// Checks that each fault is in range and has its targets, and that fetches take time.
    ///
    /// # Errors
    /// If the simulator cannot run this specification.
    pub fn check(&self) -> Result<(), SpecError> {
        for fault in &self.faults {
            self.check_fault(fault)?;
        }
        self.check_fetches()
    }

    fn check_fault(&self, fault: &FaultSpec) -> Result<(), SpecError> {
        let error = |message: String, accepted: &str| SpecError {
            key: format!("fault.{}", fault.name),
            message,
            accepted: accepted.to_owned(),
        };

        if let Some(key) = fault.effect.zero_key() {
            return Err(error(
                format!("has no `{key}`"),
                "a value that is not 0 or empty",
            ));
        }
        if let FaultEffect::Links {
            how: Impairment::Loss(0 | 1),
            ..
        } = fault.effect
        {
            return Err(error(
                "has a `one.in` with which no retransmission would ever arrive".to_owned(),
                "2 or more",
            ));
        }
        if !self.has_targets_of(fault) {
            return Err(error(
                "has a target that does not exist".to_owned(),
                "the cluster's brokers, partitions, mirrors and share groups",
            ));
        }

        // This comes last, because `replicas_ever` panics on a partition that does not exist.
        let has_too_many_replicas = |partition| self.replicas_ever(partition).len() > REPLICAS_MAX;
        if let Some(moves) = fault.effect.reassignment()
            && moves.targets.keys().copied().any(has_too_many_replicas)
        {
            return Err(error(
                format!("gives a partition replicas on more than {REPLICAS_MAX} brokers in all"),
                "reassignments to fewer different brokers",
            ));
        }
        Ok(())
    }

    /// Whether the cluster has every broker, topic, partition, mirror and share group that a fault names.
    fn has_targets_of(&self, fault: &FaultSpec) -> bool {
        use {BrokerFault::*, OperatorCommand::*};
        let has_broker = |id: &i32| self.brokers.iter().any(|broker| broker.id == *id);

        let mut has_partitions = true;
        fault.effect.visit_partitions(|(topic, number)| {
            has_partitions &= self
                .topics
                .get(topic)
                .is_some_and(|spec| number < spec.partitions.len());
        });

        // A role, such as the leader of a partition, stands for a broker that only the run can find.
        let takes_roles = !matches!(fault.effect, FaultEffect::Links { .. });
        let has_brokers = fault.effect.target().is_none_or(|target| match target {
            Target::One(BrokerRef::Random) => true,
            Target::One(BrokerRef::LeaderOf { .. }) => takes_roles,
            Target::One(BrokerRef::Subject) => takes_roles && fault.schedule.after.is_some(),
            _ => !target.ids().is_empty() && target.ids().iter().all(has_broker),
        });

        let has_others = match &fault.effect {
            FaultEffect::Brokers(_, LagTimeout(follower)) => has_broker(follower),
            FaultEffect::Admin(Reassign(moves)) => moves.targets.values().flatten().all(has_broker),
            FaultEffect::Admin(SetMinIsr(topic, _)) => *topic < self.topics.len(),
            FaultEffect::Mirror { mirror, .. } => *mirror < self.lag.mirrors.len(),
            FaultEffect::ShareWrites { group, .. } => *group < self.lag.share_groups.len(),
            FaultEffect::Brokers(_, Pause(_) | Stop(..) | DiskDelay { .. } | Limit { .. })
            | FaultEffect::Brokers(_, MetadataDelay(_) | FetcherStall(..) | Throttle(_))
            | FaultEffect::Brokers(_, DeleteCheckpoints | MetadataRefresh)
            | FaultEffect::Brokers(_, SessionExpiry | Heartbeat)
            | FaultEffect::Admin(PreferLeader(..) | Elect(..) | CancelReassignment(_))
            | FaultEffect::Restarts(..)
            | FaultEffect::Links { .. }
            | FaultEffect::Hold { .. }
            | FaultEffect::Controller(..)
            | FaultEffect::Partition(..) => true,
        };

        has_partitions && has_brokers && has_others
    }

    /// If neither the link nor the broker takes any time, empty fetches must wait. Otherwise
    /// they would repeat forever without advancing the clock.
    fn check_fetches(&self) -> Result<(), SpecError> {
        let Some(InstantResponse {
            setting,
            cause,
            accepted,
        }) = self.instant_response()
        else {
            return Ok(());
        };
        if !self.has_instant_follower_link() || !self.has_instant_broker() {
            return Ok(());
        }

        Err(SpecError {
            key: format!("settings.{setting}"),
            message: format!(
                "{cause}, and neither the followers' links nor the brokers take any time: fetches would repeat \
                 forever without time passing"
            ),
            accepted: format!(
                "{accepted}, or else a latency on every link of the followers, or a service.time of the brokers"
            ),
        })
    }

    /// Returns the first setting that keeps empty fetches from waiting, if any.
    fn instant_response(&self) -> Option<InstantResponse> {
        let never_waits = |setting| InstantResponse {
            setting,
            cause: "answers every fetch immediately",
            accepted: "1 or more",
        };

        if self.replication.replica_fetch_min_bytes == 0 {
            Some(never_waits("replica.fetch.min.bytes"))
        } else if self.replication.replica_fetch_wait_max.is_zero() {
            Some(never_waits("replica.fetch.wait.max.ms"))
        } else if (0..self.topics.len()).any(|topic| self.blocks_followers(topic)) {
            Some(InstantResponse {
                setting: "replica.fetch.max.bytes",
                cause: "is smaller than a record, which no follower then gets",
                accepted: "at least the size of the largest record",
            })
        } else {
            None
        }
    }

    /// Whether any link that a follower can use has no latency.
    fn has_instant_follower_link(&self) -> bool {
        let has_no_latency = |link: &LinkSpec| {
            link.request_latency.likely_max().is_zero()
                && link.response_latency.likely_max().is_zero()
        };

        let between_racks = self.links.racks.iter().map(|link| &link.follower);
        let of_brokers = self
            .links
            .overrides
            .iter()
            .filter(|entry| matches!(entry.client, Node::Broker(_)))
            .map(|entry| &entry.link);
        has_no_latency(&self.links.follower) || between_racks.chain(of_brokers).any(has_no_latency)
    }

    /// Whether any broker handles requests without taking time.
    fn has_instant_broker(&self) -> bool {
        self.brokers
            .iter()
            .any(|broker| broker.service_time.likely_max().is_zero())
    }

    /// Whether followers can never fetch some records of the topic with this index. Up to Kafka
    /// 0.10.0 that is true of records larger than `replica.fetch.max.bytes`.
    pub fn blocks_followers(&self, topic: usize) -> bool {
        if self.profile.fetch_size_rule != FetchSizeRule::PartitionLimit {
            return false;
        }

        let is_too_large = |bytes: u32| u64::from(bytes) > self.replication.replica_fetch_max_bytes;
        let gets_large_records = self
            .producers
            .iter()
            .any(|producer| producer.topic == topic && is_too_large(producer.record_bytes));
        let has_large_records = self.topics.get(topic).is_some_and(|spec| {
            spec.storage.records > 0 && is_too_large(spec.storage.record_bytes)
        });
        gets_large_records || has_large_records
    }
}
