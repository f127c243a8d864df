//! Specifications that the simulator cannot run.
//!
//! The scenario loader checks types, ranges and references. This module checks only the rules that
//! depend on the Kafka version or on several sections together.

use crate::cluster::spec::{ClusterSpec, LinkEnd, LinkSpec, REPLICAS_MAX};
use crate::engine::Distribution;
use crate::protocol::profile::FetchSizeRule;

/// A specification that the simulator cannot run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {}; accepted: {}", self.key(), self.message(), self.accepted())]
pub enum SpecError {
    /// Reassignments give one partition more than [`REPLICAS_MAX`] different replicas.
    TooManyReplicas { fault: String },
    /// The broker setting of this name is 0, so a fetch takes no virtual time.
    FetchNeverWaits { setting: &'static str },
    /// Followers can never fetch some record, and a fetch takes no virtual time.
    RecordTooLarge,
}

impl SpecError {
    /// Returns the scenario key that causes the error, such as `fault.gc`.
    pub fn key(&self) -> String {
        match self {
            Self::TooManyReplicas { fault } => format!("fault.{fault}"),
            Self::FetchNeverWaits { setting } => format!("settings.{setting}"),
            Self::RecordTooLarge => "settings.replica.fetch.max.bytes".to_owned(),
        }
    }

    /// Describes the problem, as a phrase that follows the key.
    pub fn message(&self) -> String {
        let cause = match self {
            Self::TooManyReplicas { .. } => {
                return format!(
                    "gives a partition replicas on more than {REPLICAS_MAX} brokers in all"
                );
            }
            Self::FetchNeverWaits { .. } => "answers every fetch immediately",
            Self::RecordTooLarge => "is smaller than a record, which no follower then gets",
        };
        format!(
            "{cause}, and neither the followers' links nor the brokers take any time: fetches would repeat \
             forever without time passing"
        )
    }

    /// Describes the values that would be accepted.
    pub fn accepted(&self) -> &'static str {
        match self {
            Self::TooManyReplicas { .. } => "reassignments to fewer different brokers",
            Self::FetchNeverWaits { .. } => {
                "1 or more, or else a latency in [link.follower] or a service.time of the brokers"
            }
            Self::RecordTooLarge => {
                "at least the size of the largest record, or else a latency in [link.follower] or a service.time of \
                 the brokers"
            }
        }
    }
}

impl ClusterSpec {
    /// # Errors
    /// If the simulator cannot run this specification.
    pub fn check(&self) -> Result<(), SpecError> {
        for fault in &self.faults {
            let has_too_many = |&(topic, partition): &(usize, usize)| {
                partition < self.topics[topic].partitions.len()
                    && self.replicas_ever((topic, partition)).len() > REPLICAS_MAX
            };
            if fault.reassignment.targets.keys().any(has_too_many) {
                return Err(SpecError::TooManyReplicas {
                    fault: fault.name.clone(),
                });
            }
        }
        // If neither the link nor the broker takes any time, empty fetches must wait. Otherwise
        // they would repeat forever without advancing the clock.
        let settings = &self.replication;
        let error = if settings.replica_fetch_min_bytes == 0 {
            SpecError::FetchNeverWaits {
                setting: "replica.fetch.min.bytes",
            }
        } else if settings.replica_fetch_wait_max.is_zero() {
            SpecError::FetchNeverWaits {
                setting: "replica.fetch.wait.max.ms",
            }
        } else if self.has_records_that_block_followers() {
            SpecError::RecordTooLarge
        } else {
            return Ok(());
        };
        let has_no_latency =
            |link: &LinkSpec| is_zero(&link.request_latency) && is_zero(&link.response_latency);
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
                .any(|broker| is_zero(&broker.service_time))
        {
            return Ok(());
        }
        Err(error)
    }

    /// Whether followers can never fetch some records. Up to Kafka 0.10.0 that is true of records
    /// larger than `replica.fetch.max.bytes`.
    fn has_records_that_block_followers(&self) -> bool {
        let sizes = self.producers.iter().map(|producer| producer.record_bytes);
        let stored = self.topics.iter().map(|topic| topic.storage);
        let stored = stored.filter(|it| it.records > 0).map(|it| it.record_bytes);
        let largest = sizes.chain(stored).max().unwrap_or(0);
        self.profile.fetch_size_rule == FetchSizeRule::PartitionLimit
            && u64::from(largest) > self.replication.replica_fetch_max_bytes
    }
}

/// Whether a distribution is always 0.
fn is_zero(distribution: &Distribution) -> bool {
    let longest = match *distribution {
        Distribution::Constant(value) => value,
        Distribution::Uniform { max, .. } => max,
        Distribution::Exponential { mean } => mean,
        Distribution::LogNormal { median, .. } => median,
    };
    longest.is_zero()
}
