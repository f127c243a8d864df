//! Differences between the clients of compared profiles. They can explain a result that would
//! otherwise be attributed to the brokers.

use isrlab_protocol::client::Stickiness;
use isrlab_sim::spec::{ClusterSpec, ConsumerSpec, Partitioner, ProducerSpec};
use itertools::Itertools;

use crate::group::grouped;
use crate::human::length;

/// The maximum number of settings that the note names.
const NAMED_MAX: usize = 6;

/// The formatted value of one setting of one producer or consumer.
struct Setting<'a> {
    client: &'a str,
    name: &'static str,
    value: String,
}

/// Names the client settings that differ between clusters, with their values: `acks 1 or all`.
pub(crate) fn differences<'a>(specs: impl Iterator<Item = &'a ClusterSpec>) -> Option<String> {
    let by_client = grouped(
        specs
            .flat_map(settings)
            .map(|setting| ((setting.client, setting.name), setting.value)),
    );
    let differences = by_client
        .into_iter()
        .filter(|(_, values)| !values.iter().all_equal());
    let mut differences = differences
        .map(|((_, name), values)| format!("{name} {}", values.iter().unique().join(" or ")))
        .unique();

    let mut named = differences.by_ref().take(NAMED_MAX).join(", ");
    let more = differences.count();
    if more > 0 {
        named += &format!(", and {more} more");
    }
    (!named.is_empty()).then(|| format!("These profiles also differ in their clients: {named}."))
}

/// Returns each client setting whose default depends on the version.
/// Consecutive producers with equal settings, such as clones, are listed once.
fn settings(spec: &ClusterSpec) -> Vec<Setting<'_>> {
    let equal_producers = spec.producers.chunk_by(|one, next| {
        one.settings == next.settings
            && partitioner(one.partitioner) == partitioner(next.partitioner)
    });
    let producers = equal_producers.flat_map(|clones| producer_settings(&clones[0]));
    let consumers = spec.consumers.iter().flat_map(consumer_settings);
    producers.chain(consumers).collect()
}

fn producer_settings(producer: &ProducerSpec) -> Vec<Setting<'_>> {
    let settings = &producer.settings;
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
        ("partitioner", partitioner(producer.partitioner).into()),
    ];
    of_client(&producer.name, values)
}

fn consumer_settings(consumer: &ConsumerSpec) -> Vec<Setting<'_>> {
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
    of_client(&consumer.name, values)
}

/// Adds the client's name to pairs of a setting's name and value.
fn of_client(
    client: &str,
    values: impl IntoIterator<Item = (&'static str, String)>,
) -> Vec<Setting<'_>> {
    values
        .into_iter()
        .map(|(name, value)| Setting {
            client,
            name,
            value,
        })
        .collect()
}

fn flag(is_on: bool) -> String {
    if is_on { "on" } else { "off" }.to_owned()
}

/// Formats a limit. Java's `Integer.MAX_VALUE` and larger values count as no limit.
fn limit(value: u64) -> String {
    if value >= i32::MAX as u64 {
        "unlimited".to_owned()
    } else {
        value.to_string()
    }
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
