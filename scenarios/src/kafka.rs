//! The names of Kafka's settings, including those that isrlab does not simulate.

use crate::schema::SchemaNode;

/// Names of the settings of brokers, topics, producers and consumers in Kafka 3.9 to 4.4, without
/// those that start with `ssl.` or `sasl.`.
const SETTINGS: &str = include_str!("kafka_settings.txt");

/// Whether brokers or clients of Kafka have a setting of this name.
pub(crate) fn is_setting(name: &str) -> bool {
    SETTINGS.split_whitespace().any(|setting| setting == name)
}

/// Whether a name is a setting of Kafka, but not a key of any table in the scenario format.
pub(crate) fn is_not_simulated(name: &str) -> bool {
    let is_security = name.starts_with("ssl.") || name.starts_with("sasl.");
    (is_security || is_setting(name)) && SchemaNode::tables().all(|table| table.key(name).is_none())
}
