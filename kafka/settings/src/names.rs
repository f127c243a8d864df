//! Recognises the names in a file, and guesses from them whose file it is.
//!
//! The *owner* of a setting is the component that has it: `broker`, `topic`, `producer` or `consumer`.

use std::collections::BTreeMap;

use isrlab_scenarios::file::ScenarioFile;
use isrlab_scenarios::importer::{
    BROKER, CLIENTS, SchemaNode, TOPIC, is_not_simulated, is_setting, is_setting_of, setting_names,
    table_names,
};
use itertools::Itertools;

use super::entry::Entry;
use super::librdkafka;
use crate::kafka::{Readers, split_client};

pub(super) const TASKS_MAX: &str = "tasks.max";

/// The prefix of a container's variables, and the longer one of Bitnami's image.
pub(super) const PREFIX: &str = "KAFKA_";
pub(super) const CFG_PREFIX: &str = "KAFKA_CFG_";

/// The name prefixes of the settings that affect data loss and availability.
const REPLICATION_PREFIXES: [&str; 14] = [
    "acks",
    "broker.heartbeat.",
    "broker.session.",
    "controlled.shutdown.enable",
    "default.replication.factor",
    "eligible.leader.",
    "enable.idempotence",
    "flush.",
    "log.flush.interval.",
    "min.insync.replicas",
    "replica.",
    "replication.factor",
    "unclean.leader.",
    "zookeeper.session.",
];

/// Whether a setting affects data loss or availability.
pub(super) fn concerns_replication(name: &str) -> bool {
    REPLICATION_PREFIXES
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

/// Whether `value` matches `default`, which has the format of `fixed_settings.txt`: `|` separates equivalent values,
/// and a final `*` matches any text.
pub(super) fn is_default(default: &str, value: &str) -> bool {
    default
        .split('|')
        .any(|pattern| match pattern.strip_suffix('*') {
            Some(start) => value.starts_with(start),
            None => pattern.eq_ignore_ascii_case(value),
        })
}

/// Returns the components of the scenario that read a known setting, and the setting's name without a client prefix.
///
/// The candidates are the `file_owners`. But a name such as `producer.acks` selects that client, and a key that
/// only the scenario's `[settings]` table has selects the broker.
pub(super) fn owners_and_name<'a>(
    entry: &'a Entry,
    file_owners: &[&'a str],
    scenario: &ScenarioFile,
) -> (Vec<&'a str>, &'a str) {
    let (mut owners, name) = match split_client(&entry.name) {
        // Some settings of brokers only look prefixed, such as `producer.id.expiration.ms`.
        Some((client, name)) if !is_setting(&entry.name) => (vec![client], name),
        // The scenario's `[settings]` table also has keys that `server.properties` lacks, such as a share consumer's.
        _ if is_only_in_settings(&entry.name) => (vec![BROKER], entry.name.as_str()),
        _ => (file_owners.to_vec(), entry.name.as_str()),
    };
    owners.retain(|&owner| match owner {
        BROKER => is_broker_setting(name) || is_settings_key(name),
        client => is_setting_of(client, name) && !table_names(scenario, client).is_empty(),
    });
    (owners, name)
}

/// Returns the Kafka setting that an unknown name abbreviates (`min.isr`), or that follows a prefix such as
/// `spring.kafka.producer.`. Returns `None` unless that setting affects replication, or is a simulated setting under a
/// Spring prefix.
pub(super) fn setting_in(name: &str) -> Option<&'static str> {
    if name == "min.isr" {
        return Some("min.insync.replicas");
    }

    let name = name
        .trim_end_matches(']')
        .to_lowercase()
        .replace(['-', '_', '['], ".");
    // Other libraries also have settings such as `retries`, so accept such names only under Spring's Kafka prefix.
    let is_spring =
        name.starts_with("spring.") && name.contains(".kafka.") && !name.contains(".admin.");

    // Plugins have a `replication.factor` for their own topics.
    setting_names()
        .filter(|known| *known != "replication.factor")
        .filter(|known| concerns_replication(known) || is_spring && !is_not_simulated(known))
        .filter(|known| {
            name.strip_suffix(known)
                .is_some_and(|rest| rest.ends_with('.'))
        })
        .max_by_key(|known| known.len())
}

/// Returns the simulated client settings of a file that fits both a broker and a client of the scenario.
pub(super) fn ambiguous_entries<'a>(
    entries: &'a [Entry],
    scenario: &ScenarioFile,
) -> Vec<&'a Entry> {
    let known = || entries.iter().filter(|entry| is_known_entry(entry));
    let fits = |owner| known().all(|entry| is_setting_of(owner, &entry.name));
    let ambiguous = CLIENTS
        .into_iter()
        .filter(|&client| fits(BROKER) && fits(client) && !table_names(scenario, client).is_empty())
        .flat_map(|client| {
            known().filter(move |entry| SchemaNode::section(client).key(&entry.name).is_some())
        })
        .filter(|entry| entry.name != "compression.type");
    let last: BTreeMap<_, _> = ambiguous.map(|entry| (&entry.name, entry)).collect();
    last.into_values().collect()
}

/// Whether a file holds a topic's configuration: all its known settings are topic settings, and at least one of them
/// exists for neither brokers nor clients.
pub(super) fn is_topic_file(entries: &[Entry]) -> bool {
    let known = || entries.iter().filter(|entry| is_known_entry(entry));
    let has_other_owner = |name: &str| {
        is_broker_setting(name)
            || is_settings_key(name)
            || CLIENTS.iter().any(|client| is_setting_of(client, name))
    };
    known().all(|entry| is_setting_of(TOPIC, &entry.name))
        && known().any(|entry| !has_other_owner(&entry.name))
}

/// Converts a container's environment variable to a setting name. For example, `KAFKA_CFG_NODE_ID` becomes `node.id`.
pub(super) fn setting_name(name: &str) -> String {
    let variable = name.strip_prefix(CFG_PREFIX).or(name.strip_prefix(PREFIX));
    variable.map_or(name.to_owned(), |variable| {
        variable.to_lowercase().replace('_', ".")
    })
}

/// Drops the prefix `listener.name.NAME.` of a setting that applies to one listener.
pub(super) fn without_listener(name: &str) -> &str {
    let of_listener = name.strip_prefix("listener.name.").and_then(|rest| {
        rest.match_indices('.')
            .map(|(dot, _)| &rest[dot + 1..])
            .find(|ending| is_setting(ending) && !is_settings_key(ending))
    });
    of_listener.unwrap_or(name)
}

/// Whether a name is a variable that stands for a known setting.
pub(super) fn is_variable(name: &str) -> bool {
    name.starts_with(PREFIX) && is_known_name(name)
}

/// Whether a scenario's `[settings]` table, which configures the brokers, accepts a key of this name.
pub(super) fn is_settings_key(name: &str) -> bool {
    SchemaNode::section("settings").key(name).is_some()
}

/// Whether a name is a known setting under Kafka's name, librdkafka's name, or as a `KAFKA_*` environment variable.
fn is_known_name(name: &str) -> bool {
    let name = setting_name(name);
    is_known(without_listener(&name)) || librdkafka::java_name(&name).is_some()
}

pub(super) fn is_known_entry(entry: &Entry) -> bool {
    is_known_name(&entry.name)
}

/// Whether `name` is a Kafka setting or a key of a scenario's `[settings]` table. A client setting may have the prefix
/// `producer.` or `consumer.`.
pub(super) fn is_known(name: &str) -> bool {
    is_setting(name)
        || is_settings_key(name)
        || split_client(name).is_some_and(|(client, name)| is_setting_of(client, name))
}

fn is_broker_setting(name: &str) -> bool {
    is_setting_of(BROKER, name) || is_setting_of("group", name)
}

/// Whether a scenario's `[settings]` table accepts this key, although it is not a setting of `server.properties`.
fn is_only_in_settings(name: &str) -> bool {
    is_settings_key(name) && !is_setting_of(BROKER, name)
}

/// Whether a setting concerns the nodes of a cluster. The other keys of `[settings]` are isrlab's own, or a share
/// consumer's.
pub(super) fn is_node_setting(name: &str) -> bool {
    is_setting_of(BROKER, name) || Readers::of(name) == Readers::NoFile
}

/// Guesses who reads a file with these entries: a broker, a producer, a consumer, or both clients.
///
/// Brokers and clients share some settings, such as `request.timeout.ms`. So the file is a broker's unless a client
/// knows more of its settings than a broker does.
pub(super) fn file_owners(entries: &[Entry]) -> Vec<&'static str> {
    let names = entries.iter().map(|entry| entry.name.as_str());
    let names = names.unique().collect_vec();
    let count = |owner: &str| {
        names
            .iter()
            .filter(|name| is_setting_of(owner, name))
            .count()
    };
    let [producer, consumer] = CLIENTS;
    let client_count = count(producer).max(count(consumer));
    let broker_count = count(BROKER)
        + names
            .iter()
            .filter(|name| is_only_in_settings(name))
            .count();
    // Both have `compression.type`, but only a producer takes `none`.
    let is_for_producer = |entry: &Entry| entry.name == "compression.type" && entry.value == "none";
    let is_tie = broker_count == client_count;
    if broker_count > client_count || (is_tie && !entries.iter().any(is_for_producer)) {
        return vec![BROKER];
    }

    // An application may give one file to its producer and its consumer.
    let has_own = |client: &str, other: &str| {
        names
            .iter()
            .any(|name| is_setting_of(client, name) && !is_setting_of(other, name))
    };
    match (has_own(producer, consumer), has_own(consumer, producer)) {
        (true, false) => vec![producer],
        (false, true) => vec![consumer],
        _ => CLIENTS.to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kafka::fixed_default;

    #[test]
    fn each_setting_that_could_be_unused_has_a_default() {
        let names =
            setting_names().filter(|name| is_not_simulated(name) && concerns_replication(name));
        for name in names.filter(|&name| name != "default.replication.factor") {
            let default = fixed_default(BROKER, name).or(fixed_default("topic", name));
            assert!(default.is_some(), "{name}");
        }
    }
}
