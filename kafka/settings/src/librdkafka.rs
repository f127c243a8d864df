//! Translates the settings of librdkafka, the client library in C, to those of the Java clients.
//!
//! Scenarios use the Java names. The names and values of librdkafka are from its CONFIGURATION.md.

use isrlab_scenarios::LoadError;
use isrlab_scenarios::importer::{BROKER, is_setting, is_setting_of};

use super::entry::Entry;
use crate::kafka::accepted::Accepted;
use crate::kafka::{LIBRDKAFKA, can_change_result, split_client};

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

/// Returns a name without the prefix `producer.` or `consumer.`.
fn bare(name: &str) -> &str {
    split_client(name).map_or(name, |(_, name)| name)
}

/// Returns the Java name of a setting, if librdkafka has another name for it.
pub(super) fn java_name(name: &str) -> Option<&'static str> {
    let &(_, java) = NAMES.iter().find(|&&(synonym, _)| synonym == bare(name))?;
    Some(java)
}

/// Whether the names fit librdkafka and no broker. If they also fit a Java client, `is_expected` decides.
pub(super) fn fits(entries: &[Entry], is_expected: bool) -> bool {
    let names = || entries.iter().map(|entry| entry.name.as_str());
    // A synonym that Kafka itself lacks decides alone.
    if names().any(|name| java_name(name).is_some() && !is_setting(bare(name))) {
        return true;
    }

    let known = || names().filter(|name| is_setting(bare(name)));
    // `not-java` is a section of `kafka_settings.txt`.
    let rules_out_java = |name| java_name(name).is_some() || is_setting_of("not-java", bare(name));
    known().all(|name| is_setting_of(LIBRDKAFKA, bare(name)))
        && known().any(|name| !is_setting_of(BROKER, name))
        && (is_expected || known().any(rules_out_java))
}

/// Checks the settings as librdkafka does, and rewrites them for the Java clients. Returns whether they configure a
/// producer.
pub(super) fn translate(entries: &mut [Entry], file: &str) -> Result<bool, LoadError> {
    for entry in &mut *entries {
        let name = bare(&entry.name).to_owned();
        if is_setting(&name) && can_change_result(&name) && !is_setting_of(LIBRDKAFKA, &name) {
            let message =
                format!("has {name}, which librdkafka refuses, among names of librdkafka");
            return Err(entry.error(file, &message, "keep the names of one library"));
        }
        if let Some(accepted) = Accepted::of(LIBRDKAFKA, &name) {
            entry.value = accepted.as_in_librdkafka(&entry.value);
        }
        entry.check(LIBRDKAFKA, &name, file)?;

        if let Some(java) = java_name(&name) {
            // One Java name has the prefix `consumer.`, which the entry may already have.
            let renamed = entry.name.replace(&name, java);
            entry.name = renamed.replace("consumer.consumer.", "consumer.");
        }
        let value = match (bare(&entry.name), entry.value.as_str()) {
            ("auto.offset.reset", "smallest" | "beginning") => "earliest",
            ("auto.offset.reset", "largest" | "end") => "latest",
            // In librdkafka, 0 means no timeout, or the operating system's buffer size.
            ("delivery.timeout.ms", "0") => "2147483647",
            ("receive.buffer.bytes" | "send.buffer.bytes", "0") => "-1",
            // A scenario has whole milliseconds.
            ("linger.ms", text) => &text
                .parse()
                .map_or(text.to_owned(), |ms: f64| ms.ceil().to_string()),
            _ => continue,
        };
        entry.value = value.to_owned();
    }

    // The settings are a producer's unless they fit only a consumer.
    // librdkafka's consumer also takes `message.max.bytes`, which is now called `max.request.size`.
    let lacks_a_setting = |client| {
        let mut names = entries.iter().map(|entry| bare(&entry.name));
        names.any(|name| {
            is_setting(name) && !is_setting_of(client, name) && name != "max.request.size"
        })
    };
    Ok(lacks_a_setting("consumer") || !lacks_a_setting("producer"))
}
