//! The settings that protect records from being lost, deleted, skipped or reordered.
//!
//! A reader takes the result of an experiment as advice. So no experiment weakens one of these *safeguards*.

use std::collections::BTreeMap;
use std::iter::zip;

use isrlab_protocol::client::OffsetReset;
use isrlab_protocol::timestamp::TimestampType;
use isrlab_sim::event::Allowance;
use isrlab_sim::spec::{ClusterSpec, Retention, TopicSpec};
use serde::{Deserialize, Serialize};

/// With a lower `min.insync.replicas`, one lost disk can destroy acknowledged records.
pub(crate) const SAFE_MIN_ISR: u32 = 2;

/// A setting that protects records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Safeguard {
    /// `acks`: with a lower value, a failover loses records.
    Acks,
    /// `min.insync.replicas`: with 1, a lost disk loses records. Any higher value is safe.
    MinIsr,
    /// `unclean.leader.election.enable=false`: an unclean election loses records.
    CleanElections,
    /// `replication.factor`.
    Replicas,
    /// `eligible.leader.replicas.version`: without it, the last member of an ISR can lose records (KIP-966).
    EligibleLeaders,
    /// `enable.idempotence`: without it, retries write records twice.
    Idempotence,
    /// `max.in.flight.requests.per.connection`: without idempotence, a retry can overtake each further request.
    Order,
    /// `max.message.bytes` and `max.request.size`: a lower value refuses large records.
    RecordSize,
    /// `retention.ms` and `retention.bytes`: a lower value deletes records. If retention can delete any, so do smaller
    /// segments, more frequent checks, and the timestamps of producers.
    Retention,
    /// `auto.offset.reset` and `share.auto.offset.reset`: `latest` skips records.
    OffsetReset,
    /// `group.share.delivery.count.limit`: with a lower value, a share group gives up on more records.
    Deliveries,
}

impl Safeguard {
    const ALL: [Self; 11] = [
        Self::Acks,
        Self::MinIsr,
        Self::CleanElections,
        Self::Replicas,
        Self::EligibleLeaders,
        Self::Idempotence,
        Self::Order,
        Self::RecordSize,
        Self::Retention,
        Self::OffsetReset,
        Self::Deliveries,
    ];

    /// Returns the setting that allows a loss; `None` for an operator's request.
    pub fn behind(allowance: Allowance) -> Option<Self> {
        match allowance {
            Allowance::AcksZero | Allowance::AcksOne => Some(Self::Acks),
            Allowance::UncleanElection => Some(Self::CleanElections),
            Allowance::DestroyedCopies(_) => Some(Self::MinIsr),
            Allowance::RequestedUncleanElection => None,
        }
    }

    /// Whether two clusters differ in this setting.
    pub fn differs(self, first: &ClusterSpec, second: &ClusterSpec) -> bool {
        self.levels(first) != self.levels(second)
    }

    /// Whether this setting is weaker anywhere in the `changed` cluster, which has the same clients and partitions.
    pub fn is_lowered(self, own: &ClusterSpec, changed: &ClusterSpec) -> bool {
        zip(self.levels(own), self.levels(changed)).any(|(old, new)| new < old)
    }

    /// Whether the `changed` cluster protects records in each way as well as the user's `own`.
    pub fn all_kept(own: &ClusterSpec, changed: &ClusterSpec) -> bool {
        let is_kept = |safeguard: Self| safeguard.is_kept(own, changed);
        Self::ALL.into_iter().all(is_kept)
    }

    /// Returns each setting that protects records less in the `new` cluster than in the `old` one, with the topic or
    /// client that has it. Their order and their number may differ.
    pub fn given_up(old: &ClusterSpec, new: &ClusterSpec) -> Vec<(Self, String)> {
        let [old_parts, new_parts] = [old, new].map(parts);
        let mut weaker = Vec::new();
        for safeguard in Self::ALL {
            // Each part has the brokers' values too. It is not to blame for those.
            if !safeguard.is_kept(&without_parts(old), &without_parts(new)) {
                weaker.push((safeguard, "the brokers".to_owned()));
                continue;
            }
            for (name, part) in &new_parts {
                // A new part must be as safe as one of its kind that has gone, or else as the weakest.
                let kind = name.split(' ').next().unwrap_or_default();
                let is_of_kind = |(name, _): &(&String, &ClusterSpec)| name.starts_with(kind);
                let gone = old_parts
                    .iter()
                    .filter(is_of_kind)
                    .filter(|(name, _)| !new_parts.contains_key(*name));
                let earlier: Vec<_> = match old_parts.get(name) {
                    Some(same) => vec![same],
                    None if gone.clone().next().is_some() => gone.map(|(_, part)| part).collect(),
                    None => old_parts
                        .iter()
                        .filter(is_of_kind)
                        .map(|(_, part)| part)
                        .collect(),
                };
                if !earlier.is_empty() && !earlier.iter().any(|old| safeguard.is_kept(old, part)) {
                    weaker.push((safeguard, name.clone()));
                }
            }
        }
        weaker
    }

    /// Returns its name in a sentence, which is usually its key.
    pub fn label(self) -> &'static str {
        match self {
            Self::Acks => "acks",
            Self::MinIsr => "min.insync.replicas",
            Self::CleanElections => "unclean.leader.election.enable",
            Self::Replicas => "replication.factor",
            Self::EligibleLeaders => "eligible.leader.replicas.version",
            Self::Idempotence => "enable.idempotence",
            Self::Order => "the order of retried records",
            Self::RecordSize => "max.message.bytes or max.request.size",
            Self::Retention => "retention",
            Self::OffsetReset => "auto.offset.reset",
            Self::Deliveries => "group.share.delivery.count.limit",
        }
    }

    /// Whether this setting protects records in the `changed` cluster as well as in the user's `own`.
    pub fn is_kept(self, own: &ClusterSpec, changed: &ClusterSpec) -> bool {
        let safe_level = match self {
            Self::MinIsr => SAFE_MIN_ISR.into(),
            _ => i64::MAX,
        };
        let is_kept = |(old, new): (i64, i64)| new >= old.min(safe_level);
        let old = self.levels(own);
        let new = self.levels(changed);
        if old.len() == new.len() {
            return zip(old, new).all(is_kept);
        }

        // With other numbers of clients or partitions, only the weakest can be compared.
        old.into_iter()
            .min()
            .zip(new.into_iter().min())
            .is_none_or(is_kept)
    }

    /// Returns a level for each client, topic or partition of a cluster. A higher level is safer.
    ///
    /// The levels come from the values that take effect. For example, `client.version` sets the default of `acks`, and
    /// the number of replicas limits `min.insync.replicas`.
    fn levels(self, cluster: &ClusterSpec) -> Vec<i64> {
        let brokers = &cluster.replication;
        let partitions = cluster.partitions();
        let producers = cluster.producers.iter().map(|producer| &producer.settings);
        let groups = cluster.lag.share_groups.iter();

        // The brokers' own values come first, because the fuzzer can add topics.
        match self {
            Self::Acks => producers.map(|producer| producer.acks as i64).collect(),
            Self::MinIsr => {
                let minimums = partitions.map(|partition| {
                    let replicas = partition.replicas.len() as u32;
                    partition.min_isr(brokers).min(replicas)
                });
                let all = [brokers.min_insync_replicas].into_iter().chain(minimums);
                all.map(i64::from).collect()
            }
            Self::CleanElections => {
                let unclean =
                    partitions.map(|partition| partition.allows_unclean_election(brokers));
                let all = [brokers.unclean_leader_election].into_iter().chain(unclean);
                all.map(|is_unclean| (!is_unclean).into()).collect()
            }
            Self::Replicas => partitions
                .map(|partition| partition.replicas.len() as i64)
                .collect(),
            Self::EligibleLeaders => vec![cluster.profile.has_elr().into()],
            Self::Idempotence => producers
                .map(|producer| producer.enable_idempotence.into())
                .collect(),
            Self::Order => producers
                .map(|producer| {
                    let can_reorder = !producer.enable_idempotence && producer.retries > 0;
                    let overtaking = if can_reorder {
                        producer.max_in_flight - 1
                    } else {
                        0
                    };
                    -i64::from(overtaking)
                })
                .collect(),
            Self::RecordSize => {
                let topics = cluster.topics.iter();
                let batches = topics.map(|topic| topic.batch_limits(brokers).max_message_bytes);
                let requests = producers.map(|producer| producer.max_request_size);
                batches.chain(requests).map(i64::from).collect()
            }
            Self::Retention => cluster
                .topics
                .iter()
                .flat_map(|topic| retention_levels(topic, cluster))
                .collect(),
            Self::OffsetReset => {
                let consumers = cluster.consumers.iter();
                let resets =
                    consumers.map(|consumer| Some(consumer.client.consumer.auto_offset_reset));
                let all = resets.chain(groups.map(|group| group.offset_reset));
                all.map(|reset| (reset != Some(OffsetReset::Latest)).into())
                    .collect()
            }
            Self::Deliveries => groups
                .map(|group| group.settings.delivery_count_limit.into())
                .collect(),
        }
    }
}

/// Returns a cluster without its topics and clients. It serves only to read levels.
fn without_parts(cluster: &ClusterSpec) -> ClusterSpec {
    let mut bare = cluster.clone();
    bare.topics.clear();
    bare.producers.clear();
    bare.consumers.clear();
    bare.lag.share_groups.clear();
    bare
}

/// Returns a cluster for each topic and client that has only that part, by a name such as `topic orders`.
fn parts(cluster: &ClusterSpec) -> BTreeMap<String, ClusterSpec> {
    let bare = without_parts(cluster);
    let mut parts = BTreeMap::new();
    let mut add = |name: String, fill: &dyn Fn(&mut ClusterSpec)| {
        fill(parts.entry(name).or_insert_with(|| bare.clone()));
    };
    for topic in &cluster.topics {
        add(format!("topic {}", topic.name), &|part| {
            part.topics.push(topic.clone())
        });
    }
    for producer in &cluster.producers {
        add(format!("producer {}", producer.name), &|part| {
            part.producers.push(producer.clone())
        });
    }
    for consumer in &cluster.consumers {
        add(format!("consumer {}", consumer.name), &|part| {
            part.consumers.push(consumer.clone())
        });
    }
    for group in &cluster.lag.share_groups {
        add(format!("share-group {}", group.name), &|part| {
            part.lag.share_groups.push(group.clone())
        });
    }
    parts
}

/// Returns the levels of [`Safeguard::Retention`] for one topic of a cluster.
fn retention_levels(topic: &TopicSpec, cluster: &ClusterSpec) -> impl Iterator<Item = i64> {
    let level = |value: u64| value.try_into().unwrap_or(i64::MAX);
    let retention = topic.storage.retention.unwrap_or(Retention::DEFAULT);
    let limits = [
        retention.time.as_millis(),
        retention.bytes.map_or(i64::MAX, level),
    ];

    let trusts_producers = topic
        .timestamps
        .is_some_and(|policy| policy.timestamp_type == TimestampType::CreateTime);
    let mut timing = [
        level(retention.segment_bytes),
        retention.segment_time.as_millis(),
        level(cluster.replication.log_retention_check_interval.as_millis()),
        (!trusts_producers).into(),
    ];
    if topic.retention_within(cluster.duration).is_none() {
        timing.fill(i64::MAX);
    }
    limits.into_iter().chain(timing)
}
