//! The names of Kafka's settings, including those that isrlab does not simulate.
//!
//! The names come from text files beside this one. An *owner* is a part of Kafka that has a setting, such as
//! `broker`.

pub(crate) mod defaults;
mod export;
pub(crate) mod safeguard;
pub(crate) mod versions;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::file::ScenarioFile;
use crate::file::schema::SchemaNode;

/// The owner of the settings of brokers and controllers.
pub const BROKER: &str = "broker";
/// The owner of the settings of topics.
pub const TOPIC: &str = "topic";
/// The owners of the settings of Java clients.
pub const CLIENTS: [&str; 2] = ["producer", "consumer"];

/// The name of the setting with the minimum size of the ISR.
pub const MIN_ISR: &str = "min.insync.replicas";

/// The words of a file, each with the owners in its sections' headers.
pub type Owners = BTreeMap<&'static str, Vec<&'static str>>;

/// Each name with its owners: `broker`, `topic`, `group`, `producer`, `consumer` or `librdkafka`.
static SETTINGS: LazyLock<Owners> =
    LazyLock::new(|| parse_owners(include_str!("kafka_settings.txt")));

/// Reads the words of a file. A header such as `[producer,consumer]` names the owners of the words after it.
pub fn parse_owners(text: &'static str) -> Owners {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let mut settings = Owners::new();
    let mut header = "";
    for word in lines.flat_map(str::split_whitespace) {
        match word.strip_prefix('[') {
            Some(section) => header = section.trim_end_matches(']'),
            None => settings.entry(word).or_default().extend(header.split(',')),
        }
    }
    settings
}

/// Returns the names of all settings of Kafka, in alphabetical order.
pub fn setting_names() -> impl Iterator<Item = &'static str> {
    SETTINGS.keys().copied()
}

/// Whether brokers, topics, groups or clients of Kafka have a setting of this name.
pub fn is_setting(name: &str) -> bool {
    SETTINGS.contains_key(name)
}

/// Whether only Kafka Connect or MirrorMaker 2 has a setting of this name.
pub fn is_connect_setting(name: &str) -> bool {
    // The first line is a comment.
    let lines = include_str!("connect_settings.txt").lines().skip(1);
    lines
        .flat_map(|line| line.split(' '))
        .any(|known| known == name)
}

/// Whether `owner`, a section of `kafka_settings.txt`, has a setting of this name.
pub fn is_setting_of(owner: &str, name: &str) -> bool {
    SETTINGS
        .get(name)
        .is_some_and(|owners| owners.contains(&owner))
}

/// Whether a name is a setting of Kafka, but not a key of any table in the scenario format.
pub fn is_not_simulated(name: &str) -> bool {
    is_setting(name) && SchemaNode::tables().all(|table| table.key(name).is_none())
}

/// Returns the names of the scenario's tables in a `section`: `topic`, or one of [`CLIENTS`].
pub fn table_names<'a>(scenario: &'a ScenarioFile, section: &str) -> Vec<&'a str> {
    match section {
        TOPIC => scenario.topics.iter().map(|table| &*table.name).collect(),
        "producer" => scenario
            .producers
            .iter()
            .map(|table| &*table.name)
            .collect(),
        _ => scenario
            .consumers
            .iter()
            .map(|table| &*table.name)
            .collect(),
    }
}
