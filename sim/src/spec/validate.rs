//! Specifications that the simulator cannot run.
//!
//! The scenario loader checks types, ranges and references. This module checks only the rules that
//! depend on the Kafka version or on several sections together, and faults that a program has built.

use super::{
    BrokerFault, BrokerRef, ClusterSpec, Command, Effect, FaultSpec, Impairment, LinkSet, LinkSpec,
    Node, REPLICAS_MAX, Target,
};
use crate::protocol::profile::FetchSizeRule;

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

impl ClusterSpec {
    /// Checks that each fault is in range and has its targets, and that fetches take time.
    ///
    /// # Errors
    /// If the simulator cannot run this specification.
    pub fn check(&self) -> Result<(), SpecError> {
        for fault in &self.faults {
            let mut moved = fault
                .effect
                .reassignment()
                .into_iter()
                .flat_map(|it| it.targets.keys());
            let (message, accepted) = if let Some(key) = zero_key(&fault.effect) {
                (format!("has no `{key}`"), "a value that is not 0 or empty")
            } else if !self.has_targets_of(fault) {
                (
                    "has a target that does not exist".to_owned(),
                    "the cluster's brokers, partitions, mirrors and share groups",
                )
            } else if moved.any(|&it| self.replicas_ever(it).len() > REPLICAS_MAX) {
                (
                    format!(
                        "gives a partition replicas on more than {REPLICAS_MAX} brokers in all"
                    ),
                    "reassignments to fewer different brokers",
                )
            } else {
                continue;
            };
            return Err(SpecError {
                key: format!("fault.{}", fault.name),
                message,
                accepted: accepted.to_owned(),
            });
        }
        self.check_fetches()
    }

    fn has_targets_of(&self, fault: &FaultSpec) -> bool {
        let has_broker = |id: &i32| self.brokers.iter().any(|it| it.id == *id);
        let mut has_partitions = true;
        fault.effect.visit_partitions(|(topic, number)| {
            has_partitions &= self
                .topics
                .get(topic)
                .is_some_and(|it| number < it.partitions.len());
        });
        let takes_roles = !matches!(fault.effect, Effect::Links(..));
        let has_named = fault.effect.target().is_none_or(|target| match target {
            Target::One(BrokerRef::LeaderOf { .. }) => takes_roles,
            Target::One(BrokerRef::Subject) => takes_roles && fault.schedule.after.is_some(),
            _ => !target.ids().is_empty() && target.ids().iter().all(has_broker),
        });
        let has_others = match &fault.effect {
            Effect::Brokers(_, BrokerFault::LagTimeout(follower)) => has_broker(follower),
            Effect::Admin(Command::Reassign(it)) => it.targets.values().flatten().all(has_broker),
            Effect::Admin(Command::SetMinIsr(topic, _)) => *topic < self.topics.len(),
            Effect::Mirror(mirror, ..) => *mirror < self.lag.mirrors.len(),
            Effect::ShareWrites(group, ..) => *group < self.lag.share_groups.len(),
            _ => true,
        };
        has_partitions && has_named && has_others
    }

    /// If neither the link nor the broker takes any time, empty fetches must wait. Otherwise
    /// they would repeat forever without advancing the clock.
    fn check_fetches(&self) -> Result<(), SpecError> {
        let never_waits = |key| (key, "answers every fetch immediately", "1 or more");
        let (key, cause, accepted) = if self.replication.replica_fetch_min_bytes == 0 {
            never_waits("replica.fetch.min.bytes")
        } else if self.replication.replica_fetch_wait_max.is_zero() {
            never_waits("replica.fetch.wait.max.ms")
        } else if (0..self.topics.len()).any(|it| self.blocks_followers(it)) {
            (
                "replica.fetch.max.bytes",
                "is smaller than a record, which no follower then gets",
                "at least the size of the largest record",
            )
        } else {
            return Ok(());
        };
        let has_no_latency = |link: &LinkSpec| {
            link.request_latency.likely_max().is_zero()
                && link.response_latency.likely_max().is_zero()
        };
        let follower_overrides = self
            .links
            .overrides
            .iter()
            .filter(|other| matches!(other.client, Node::Broker(_)));
        let mut links = follower_overrides
            .map(|other| &other.link)
            .chain([&self.links.follower]);
        if !links.any(has_no_latency)
            || !self
                .brokers
                .iter()
                .any(|broker| broker.service_time.likely_max().is_zero())
        {
            return Ok(());
        }
        Err(SpecError {
            key: format!("settings.{key}"),
            message: format!(
                "{cause}, and neither the followers' links nor the brokers take any time: fetches would repeat \
                 forever without time passing"
            ),
            accepted: format!(
                "{accepted}, or else a latency in [link.follower] or a service.time of the brokers"
            ),
        })
    }

    /// Whether followers can never fetch some records of the topic with this index. Up to Kafka
    /// 0.10.0 that is true of records larger than `replica.fetch.max.bytes`.
    pub fn blocks_followers(&self, topic: usize) -> bool {
        let producers = self.producers.iter().filter(|it| it.topic == topic);
        let stored = self.topics.get(topic).map(|it| it.storage);
        let stored = stored.filter(|it| it.records > 0).map(|it| it.record_bytes);
        let mut sizes = producers.map(|it| it.record_bytes).chain(stored);
        self.profile.fetch_size_rule == FetchSizeRule::PartitionLimit
            && sizes.any(|it| u64::from(it) > self.replication.replica_fetch_max_bytes)
    }
}

/// Returns the key of a value that is 0 or empty, and must not be.
fn zero_key(effect: &Effect) -> Option<&'static str> {
    use {BrokerFault::*, Effect::*};
    match effect {
        Links(..)
        | Hold(..)
        | Controller(..)
        | ShareWrites(..)
        | Brokers(_, Pause(_) | DiskDelay { .. } | Limit(..) | MetadataDelay(_))
            if effect.length().is_zero() =>
        {
            Some("for")
        }
        Links(_, Impairment::Delay(extra), _) | Brokers(_, DiskDelay { extra, .. })
            if extra.is_zero() =>
        {
            Some("extra")
        }
        Links(_, Impairment::Loss(0), _) => Some("one.in"),
        Links(LinkSet::Between { from, .. }, ..) if from.is_empty() => Some("from"),
        Brokers(_, Throttle(rates)) if rates.is_empty() => Some("rates"),
        Admin(Command::SetMinIsr(_, 0)) => Some("min.insync.replicas"),
        Admin(Command::Reassign(it)) if it.concurrency == Some(0) && !it.targets.is_empty() => {
            Some("concurrency")
        }
        _ => None,
    }
}
