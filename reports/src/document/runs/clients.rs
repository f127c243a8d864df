//! Differences between the clients of compared profiles. They can explain a result that would
//! otherwise be attributed to the brokers.

use isrlab_sim::protocol::client::Stickiness;
use isrlab_sim::spec::{ClusterSpec, Partitioner};
use itertools::Itertools;

use crate::group::grouped;
use crate::human::length;

/// The maximum number of settings that the note names.
const NAMED_MAX: usize = 6;

/// Names the client settings that differ between clusters, with their values: `acks 1 or all`.
pub(crate) fn differences<'a>(specs: impl Iterator<Item = &'a ClusterSpec>) -> Option<String> {
    let by_client = grouped(
        specs
            .flat_map(settings)
            .map(|(client, name, value)| ((client, name), value)),
    );
    let differences = by_client
        .into_iter()
        .filter(|(_, values)| !values.iter().all_equal());
    let mut differences = differences
        .map(|((_, name), values)| format!("{name} {}", values.iter().unique().join(" or ")))
        .unique();
    let mut named = differences.by_ref().take(NAMED_MAX).join(", ");
    if let more @ 1.. = differences.count() {
        named += &format!(", and {more} more");
    }
    (!named.is_empty()).then(|| format!("These profiles also differ in their clients: {named}."))
}

/// Returns the client, name and value of each setting whose default depends on the version. Consecutive producers with
/// equal settings, such as clones, are listed once.
fn settings(spec: &ClusterSpec) -> Vec<(&str, &'static str, String)> {
    let flag = |is_on: bool| if is_on { "on" } else { "off" }.to_owned();
    let limit = |value: u64| {
        if value >= i32::MAX as u64 {
            "unlimited".to_owned()
        } else {
            value.to_string()
        }
    };
    let mut all = Vec::new();
    for clones in spec.producers.chunk_by(|one, next| {
        one.settings == next.settings
            && partitioner(one.partitioner) == partitioner(next.partitioner)
    }) {
        let settings = &clones[0].settings;
        let delivery = if settings.rules.delivery_timeout {
            length(settings.delivery_timeout)
        } else {
            "none".to_owned()
        };
        let values = [
            ("acks", settings.acks.name().into()),
            ("idempotence", flag(settings.enable_idempotence)),
            ("retries", limit(settings.retries.into())),
            ("linger.ms", length(settings.linger)),
            ("request.timeout.ms", length(settings.request_timeout)),
            ("delivery.timeout.ms", delivery),
            (
                "reconnect.backoff.max.ms",
                length(settings.reconnect_backoff_max),
            ),
            (
                "exponential backoff",
                flag(settings.rules.exponential_backoff),
            ),
            ("leader discovery", flag(settings.rules.leader_discovery)),
            (
                "connection setup timeout",
                length(settings.connect_timeout(0)),
            ),
            ("rebootstrap", flag(settings.rules.rebootstrap)),
            ("partitioner", partitioner(clones[0].partitioner).into()),
        ];
        all.extend(values.map(|(name, value)| (clones[0].name.as_str(), name, value)));
    }
    for consumer in &spec.consumers {
        let settings = &consumer.client.consumer;
        let values = [
            (
                "consumer request.timeout.ms",
                length(settings.request_timeout),
            ),
            ("fetch.max.bytes", limit(settings.fetch_max_bytes)),
            (
                "consumer truncation detection",
                flag(settings.checks_epochs),
            ),
        ];
        all.extend(values.map(|(name, value)| (consumer.name.as_str(), name, value)));
    }
    all
}

fn partitioner(partitioner: Partitioner) -> &'static str {
    match partitioner {
        Partitioner::Partition(_) => "none",
        Partitioner::RoundRobin => "round-robin",
        Partitioner::Sticky(Stickiness::Batch) => "sticky (KIP-480)",
        Partitioner::Sticky(Stickiness::Bytes) => "sticky (KIP-794)",
        Partitioner::Sticky(Stickiness::Time) => "sticky (librdkafka)",
    }
}
