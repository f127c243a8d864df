//! The names of Kafka's settings, including those that isrlab does not simulate.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::schema::SchemaNode;

/// Each name with its owners: `broker`, `topic`, `group`, `producer`, `consumer` or `librdkafka`.
static SETTINGS: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let lines = include_str!("kafka_settings.txt").lines();
    let lines = lines.filter(|line| !line.starts_with('#'));
    let (mut settings, mut owner) = (BTreeMap::<_, Vec<_>>::new(), "");
    for word in lines.flat_map(str::split_whitespace) {
        match word.strip_prefix('[') {
            Some(section) => owner = section.trim_end_matches(']'),
            None => settings.entry(word).or_default().extend(owner.split(',')),
        }
    }
    settings
});

pub(crate) fn setting_names() -> impl Iterator<Item = &'static str> {
    SETTINGS.keys().copied()
}

/// Whether brokers, topics, groups or clients of Kafka have a setting of this name.
pub(crate) fn is_setting(name: &str) -> bool {
    SETTINGS.contains_key(name)
}

/// Whether only Kafka Connect or MirrorMaker 2 has a setting of this name.
pub(crate) fn is_connect_setting(name: &str) -> bool {
    let lines = include_str!("connect_settings.txt").lines().skip(1);
    lines.flat_map(|line| line.split(' ')).any(|it| it == name)
}

/// Whether `owner`, a section of `kafka_settings.txt`, has a setting of this name.
pub(crate) fn is_setting_of(owner: &str, name: &str) -> bool {
    SETTINGS.get(name).is_some_and(|all| all.contains(&owner))
}

/// Whether a name is a setting of Kafka, but not a key of any table in the scenario format.
pub(crate) fn is_not_simulated(name: &str) -> bool {
    is_setting(name) && SchemaNode::tables().all(|table| table.key(name).is_none())
}

/// Java's `Long.MAX_VALUE`.
const NEVER: &str = "9223372036854775807";

/// The defaults of the settings that could change a result, and that a scenario cannot change.
/// They come from Kafka's `KafkaConfig` and `LogConfig`, and from librdkafka's `CONFIGURATION.md`.
const FIXED_DEFAULTS: [(&str, &str); 14] = [
    ("batch.num.messages", "10000"),
    ("controlled.shutdown.enable", "true"),
    ("default.replication.factor", "1"),
    ("eligible.leader.replicas.enable", "false"),
    ("flush.messages", NEVER),
    ("flush.ms", NEVER),
    ("log.flush.interval.messages", NEVER),
    ("log.flush.interval.ms", NEVER),
    ("queue.buffering.max.kbytes", "1048576"),
    ("queue.buffering.max.messages", "100000"),
    ("replica.selector.class", ""),
    ("replica.socket.timeout.ms", "30000"),
    ("socket.timeout.ms", "60000"),
    ("unclean.leader.election.interval.ms", "300000"),
];

/// Returns the default of a setting that could change a result, and that is not simulated.
pub(crate) fn fixed_default(name: &str) -> Option<&'static str> {
    Some(FIXED_DEFAULTS.iter().find(|it| it.0 == name)?.1)
}
