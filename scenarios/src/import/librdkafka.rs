//! Translates the settings of librdkafka, the client library in C, to those of the Java clients.
//!
//! Scenarios use the Java names. The names and values of librdkafka are from its CONFIGURATION.md.

use super::java::Entry;
use crate::kafka::{BROKER, is_setting, is_setting_of, split_client};

/// The names of librdkafka, each with the name in the Java clients. Brokers also have three of them.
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

/// Returns the name without the prefix `producer.` or `consumer.`.
fn bare(entry: &Entry) -> &str {
    split_client(&entry.name).map_or(&entry.name, |(_, name)| name)
}

/// Returns the Java name of a setting, if librdkafka has another name for it.
pub(super) fn java_name(entry: &Entry) -> Option<&'static str> {
    java_name_of(bare(entry))
}

/// Like [`java_name`], for a name without a prefix.
pub(super) fn java_name_of(name: &str) -> Option<&'static str> {
    let &(_, java) = NAMES.iter().find(|&&(synonym, _)| synonym == name)?;
    Some(java)
}

/// Whether the names fit librdkafka, and neither a Java client nor a broker.
fn fits(entries: &[Entry]) -> bool {
    // A synonym that Kafka itself lacks decides alone.
    let is_own_synonym = |entry: &Entry| java_name(entry).is_some() && !is_setting(bare(entry));
    if entries.iter().any(is_own_synonym) {
        return true;
    }

    let known = || entries.iter().filter(|entry| is_setting(bare(entry)));
    let rules_out_broker = |entry: &Entry| !is_setting_of(BROKER, &entry.name);
    // `librdkafka` and `not-java` are sections of `kafka_settings.txt`.
    let rules_out_java =
        |entry: &Entry| java_name(entry).is_some() || is_setting_of("not-java", bare(entry));
    known().all(|entry| is_setting_of("librdkafka", bare(entry)))
        && known().any(rules_out_broker)
        && known().any(rules_out_java)
}

/// Rewrites the settings for the Java clients if they are librdkafka's.
/// Returns whether they configure a producer of librdkafka.
pub(super) fn translate(entries: &mut [Entry]) -> bool {
    if !fits(entries) {
        return false;
    }

    for entry in &mut *entries {
        if let Some(java) = java_name(entry) {
            // One Java name has the prefix `consumer.`, which the entry may already have.
            entry.name = entry
                .name
                .replace(bare(entry), java)
                .replace("consumer.consumer.", "consumer.");
        }

        let value = match (bare(entry), entry.value.as_str()) {
            ("auto.offset.reset", "smallest" | "beginning") => "earliest",
            ("auto.offset.reset", "largest" | "end") => "latest",
            // In librdkafka, 0 means no timeout, or the operating system's buffer size.
            ("delivery.timeout.ms", "0") => "2147483647",
            ("receive.buffer.bytes" | "send.buffer.bytes", "0") => "-1",
            _ => continue,
        };
        entry.value = value.to_owned();
    }

    // The settings are a producer's unless they fit only a consumer.
    // librdkafka's consumer also takes `message.max.bytes`, which is now called `max.request.size`.
    let lacks_a_setting = |client| {
        entries
            .iter()
            .map(bare)
            .filter(|name| is_setting(name))
            .any(|name| !is_setting_of(client, name) && name != "max.request.size")
    };
    lacks_a_setting("consumer") || !lacks_a_setting("producer")
}
