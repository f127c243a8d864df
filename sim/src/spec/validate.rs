//! Specifications that the simulator cannot run.
//!
//! The scenario loader checks types, ranges and references. This module checks only the rules that
//! depend on the Kafka version or on several sections together, and faults that a program has built.

use super::{
    BrokerRef, ClusterSpec, FaultKind, FaultSpec, LinkEnd, LinkSpec, PartitionRef, REPLICAS_MAX,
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
    /// Checks that each fault is complete and has its targets, and that fetches take time.
    ///
    /// # Errors
    /// If the simulator cannot run this specification.
    pub fn check(&self) -> Result<(), SpecError> {
        for fault in &self.faults {
            let mut moved = fault.reassignment.targets.keys();
            let (message, accepted) = if let Some(field) = missing_field(fault) {
                (format!("lacks `{field}`"), "a value other than none or 0")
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
        let has_partition = |&(topic, number): &PartitionRef| {
            self.topics
                .get(topic)
                .is_some_and(|it| number < it.partitions.len())
        };
        let targets = &fault.reassignment.targets;
        let has_named = match fault.broker {
            Some(BrokerRef::Id(id)) => has_broker(&id),
            Some(BrokerRef::LeaderOf { topic, partition }) => has_partition(&(topic, partition)),
            Some(BrokerRef::Subject) => fault.after.is_some(),
            None => true,
        };
        has_named
            && (!fault.kind.requires("follower") || has_broker(&fault.follower))
            && targets
                .values()
                .flatten()
                .chain(&fault.brokers)
                .all(has_broker)
            && targets.keys().chain([&fault.partition]).all(has_partition)
            && fault.mirror.is_none_or(|it| it < self.lag.mirrors.len())
            && fault
                .share_group
                .is_none_or(|it| it < self.lag.share_groups.len())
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
            .filter(|other| matches!(other.client, LinkEnd::Broker(_)));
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

/// Returns a field that the fault's kind needs, and that is empty or zero.
fn missing_field(fault: &FaultSpec) -> Option<&'static str> {
    use FaultKind::*;
    let (kind, moves) = (fault.kind, &fault.reassignment);
    let needs_broker = kind.requires("broker") || matches!(kind, Election | RollingRestart);
    Some(match kind {
        _ if needs_broker && !fault.names_a_broker() => "broker",
        _ if kind.requires("for") && fault.length.is_zero() => "length",
        _ if kind.accepts("extra") && fault.extra.is_zero() && fault.limit.is_none() => "extra",
        _ if kind.needs_mirror() && fault.mirror.is_none() => "mirror",
        _ if kind.needs_share_group() && fault.share_group.is_none() => "share_group",
        SlowNetwork if fault.limit.is_none() => "limit",
        Partition if fault.from.is_empty() => "from",
        LinkLoss if fault.one_in == 0 => "one_in",
        MinIsrChange if fault.min_insync_replicas == 0 => "min_insync_replicas",
        ThrottleChange if fault.rates.is_empty() => "rates",
        Hold if fault.message.is_none() => "message",
        Reassignment if moves.targets.is_empty() && moves.concurrency.is_none() => "targets",
        Reassignment if !moves.targets.is_empty() && moves.concurrency == Some(0) => "concurrency",
        _ => return None,
    })
}
