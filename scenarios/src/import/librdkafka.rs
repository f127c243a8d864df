//! The names and values of librdkafka, from its CONFIGURATION.md.

use super::java::Entry;
use super::{BROKER, split_client};
use crate::kafka::{is_setting, is_setting_of};

/// Its names, each with the name in the Java clients. Brokers also have three of them.
pub(super) const NAMES: [(&str, &str); 15] = [
    ("compression.codec", "compression.type"),
    ("fetch.error.backoff.ms", "consumer.retry.backoff.ms"),
    ("fetch.message.max.bytes", "max.partition.fetch.bytes"),
    ("fetch.wait.max.ms", "fetch.max.wait.ms"),
    ("max.in.flight", "max.in.flight.requests.per.connection"),
    ("message.max.bytes", "max.request.size"),
    ("message.send.max.retries", "retries"),
    ("message.timeout.ms", "delivery.timeout.ms"),
    ("metadata.broker.list", "bootstrap.servers"),
    ("partitioner", "partitioner.class"),
    ("queue.buffering.max.ms", "linger.ms"),
    ("request.required.acks", "acks"),
    ("sasl.mechanisms", "sasl.mechanism"),
    ("socket.receive.buffer.bytes", "receive.buffer.bytes"),
    ("socket.send.buffer.bytes", "send.buffer.bytes"),
];

fn bare(entry: &Entry) -> &str {
    split_client(&entry.name).map_or(&entry.name, |(_, name)| name)
}

pub(super) fn java_name(entry: &Entry) -> Option<&'static str> {
    NAMES.iter().find(|it| it.0 == bare(entry)).map(|it| it.1)
}

/// Whether the names fit librdkafka, and neither a Java client nor a broker.
fn fits(entries: &[Entry]) -> bool {
    let known = || entries.iter().filter(|it| is_setting(bare(it)));
    entries
        .iter()
        .any(|it| java_name(it).is_some() && !is_setting(bare(it)))
        || known().all(|it| is_setting_of("librdkafka", bare(it)))
            && known().any(|it| !is_setting_of(BROKER, &it.name))
            && known().any(|it| java_name(it).is_some() || is_setting_of("not-java", bare(it)))
}

/// Rewrites the settings for the Java clients if they are librdkafka's. Returns whether they are its producer's.
pub(super) fn translate(entries: &mut [Entry]) -> bool {
    if !fits(entries) {
        return false;
    }
    for entry in &mut *entries {
        if let Some(java) = java_name(entry) {
            entry.name = entry
                .name
                .replace(bare(entry), java)
                .replace("consumer.consumer.", "consumer.");
        }
        let value = match (bare(entry), entry.value.as_str()) {
            ("auto.offset.reset", "smallest" | "beginning") => "earliest",
            ("auto.offset.reset", "largest" | "end") => "latest",
            ("delivery.timeout.ms", "0") => "2147483647",
            ("receive.buffer.bytes" | "send.buffer.bytes", "0") => "-1",
            _ => continue,
        };
        entry.value = value.to_owned();
    }
    // Its consumer also takes `message.max.bytes`.
    let lacks = |client| {
        let mut names = entries.iter().map(bare).filter(|it| is_setting(it));
        names.any(|it| !is_setting_of(client, it) && it != "max.request.size")
    };
    lacks("consumer") || !lacks("producer")
}
