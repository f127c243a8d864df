//! Queries about the network cards, throttles, stored data and readers of a scenario.
//!
//! The plan, the cluster and the comparison share them. *Stored* records are those that a topic has before the scenario
//! starts. A *throttle* is Kafka's limit on the rate of replication. All rates are in bytes per second.

use std::time::Duration;

use isrlab_sim::engine::SimTime;
use isrlab_sim::spec::{
    BrokerFault, BrokerSpec, ClusterSpec, ConsumerSpec, Device, FaultEffect, ThrottleSide,
};
use itertools::Itertools;

use crate::faults::period;

/// Whether throughput decides the result, so that totals are compared in place of single events.
pub(crate) fn is_about_capacity(spec: &ClusterSpec) -> bool {
    spec.has_shared_limits() || has_throttle(spec) || has_stored_records(spec)
}

pub(crate) fn has_share_group_or_mirror(spec: &ClusterSpec) -> bool {
    !spec.lag.share_groups.is_empty() || !spec.lag.mirrors.is_empty()
}

/// Whether a mirror or share group reads several partitions. Its progress is then compared in place of exact counts.
pub(crate) fn has_wide_reader(spec: &ClusterSpec) -> bool {
    // `plan.rs` only accepts these readers on the first topic.
    has_share_group_or_mirror(spec) && spec.topics[0].partitions.len() > 1
}

pub(crate) fn has_throttle(spec: &ClusterSpec) -> bool {
    !throttle_rates(spec).is_empty()
}

fn has_stored_records(spec: &ClusterSpec) -> bool {
    spec.topics.iter().any(|topic| topic.storage.records > 0)
}

/// Returns the inbound and the outbound limit of a broker's card at a time. The faults must happen once each.
pub(crate) fn card_limits(
    spec: &ClusterSpec,
    broker: &BrokerSpec,
    now: SimTime,
) -> [Option<u64>; 2] {
    let slowed = spec.faults.iter().filter_map(|fault| match &fault.effect {
        FaultEffect::Brokers(
            target,
            BrokerFault::Limit {
                device: Device::Card,
                limit,
                ..
            },
        ) => (period(fault).contains(&now) && target.ids() == [broker.id]).then_some(*limit),
        _ => None,
    });

    // The lowest limit applies. `None` is no limit.
    [broker.machine.inbound, broker.machine.outbound].map(|usual| slowed.clone().chain(usual).min())
}

/// Returns the rates of the throttles as `key=value`. Kafka takes them only as dynamic settings.
pub(crate) fn throttle_rates(spec: &ClusterSpec) -> Vec<String> {
    let setting = |side| {
        let rate = spec.replication.throttled_rate(side)?;
        Some(format!("{side}.replication.throttled.rate={rate}"))
    };
    ThrottleSide::ALL.into_iter().filter_map(setting).collect()
}

/// Returns the throttled replicas of a topic as `key=value` lines. They include those that a scenario implies.
pub(crate) fn throttled_replicas(spec: &ClusterSpec, topic: usize) -> String {
    let line = |side| {
        let entries = spec.brokers.iter().flat_map(|broker| {
            let replicas = broker
                .throttled_replicas
                .iter()
                .filter(|replica| replica.side == side && replica.topic == topic);
            replicas.map(|replica| match replica.partition {
                Some(partition) => format!("{partition}:{}", broker.id),
                None => "*".to_owned(),
            })
        });
        let list = entries.dedup().join(",");
        (!list.is_empty()).then(|| format!("{side}.replication.throttled.replicas={list}\n"))
    };
    ThrottleSide::ALL.into_iter().filter_map(line).collect()
}

/// Returns the time after which the throttles have forgotten that the stored records were replicated.
pub(crate) fn settling_time(spec: &ClusterSpec) -> Duration {
    let windows = spec.replication.quota_windows();
    let seconds = u64::from(windows.count + 1) * u64::from(windows.size_seconds);
    let is_needed = has_throttle(spec) && has_stored_records(spec);
    Duration::from_secs(if is_needed { seconds } else { 0 })
}

/// Whether a consumer must not read during the warm-up.
pub(crate) fn starts_late(spec: &ClusterSpec, consumer: &ConsumerSpec) -> bool {
    consumer.start > SimTime::ZERO || spec.topics[consumer.topic].storage.records > 0
}

/// Returns the number of stored records in the partitions of each consumer, summed over the consumers.
pub(crate) fn stored_records_to_read(spec: &ClusterSpec) -> u64 {
    let of_consumer = |consumer: &ConsumerSpec| {
        let topic = &spec.topics[consumer.topic];
        match consumer.partition {
            Some(partition) => topic.stored_records(partition) as u64,
            None => topic.storage.records,
        }
    };
    spec.consumers.iter().map(of_consumer).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(rest: &str) -> ClusterSpec {
        let text =
            format!("title = 't'\nduration = '9s'\nbrokers = 2\ncompare = ['kafka-4.0']\n{rest}");
        let scenario = isrlab_scenarios::Scenario::parse(&text, "t").unwrap();
        scenario.cluster_spec(&scenario.profiles()[0]).unwrap()
    }

    #[test]
    fn a_fault_slows_one_card_for_a_while_and_never_speeds_it_up() {
        let spec = spec(
            "topic = [{ name = 't', replicas = [1, 2] }]\nmachine = { 'network.inbound' = 100 }\n\
             fault = [{ name = 'f', kind = 'slow-network', broker = 2, 'network.bandwidth' = 500, at = '1s', for = '1s' }]",
        );
        let limits =
            |(index, ms)| card_limits(&spec, &spec.brokers[index], SimTime::from_millis(ms));
        let usual = [Some(100), None];
        let slowed = [Some(100), Some(500)];
        assert_eq!(
            [(1, 999), (1, 1_000), (1, 2_000), (0, 1_000)].map(limits),
            [usual, slowed, usual, usual]
        );
    }

    #[test]
    fn a_topic_gets_its_listed_and_its_implied_throttled_replicas() {
        let spec = spec(
            "settings = { 'follower.replication.throttled.rate' = '2MB' }\n\
             topic = [{ name = 't', partitions = 2, replicas = [1, 2], 'leader.replication.throttled.replicas' = '0:1,1:2' }]",
        );
        assert_eq!(
            throttled_replicas(&spec, 0),
            "leader.replication.throttled.replicas=0:1,1:2\nfollower.replication.throttled.replicas=*\n"
        );
        assert_eq!(
            throttle_rates(&spec),
            ["follower.replication.throttled.rate=2000000"]
        );
    }
}
