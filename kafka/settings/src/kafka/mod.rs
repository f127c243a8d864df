//! Who reads each setting of Kafka, and the defaults of those that isrlab does not simulate.
//!
//! A *fixed* setting could change a result but is not simulated, so a user's value is only compared with its default.

pub(crate) mod accepted;

use std::sync::LazyLock;

use isrlab_scenarios::importer::{
    BROKER, CLIENTS, Owners, is_not_simulated, is_setting_of, parse_owners,
};

/// The client library in C. It is an owner too.
pub(crate) const LIBRDKAFKA: &str = "librdkafka";

pub(crate) const FACTOR: &str = "default.replication.factor";
pub(crate) const PROTOCOL: &str = "inter.broker.protocol.version";
pub(crate) const ELR: &str = "eligible.leader.replicas.version";

/// The settings that give a node its id, its roles and its controllers.
const LAYOUT_SETTINGS: [&str; 6] = [
    "broker.id",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "node.id",
    "process.roles",
    "zookeeper.connect",
];

/// The nodes whose value of a broker setting is in force. With ZooKeeper, each broker is also a controller.
///
/// A node counts only if its value affects what isrlab simulates. For example, a controller has its own
/// `num.io.threads`, but only the threads of brokers are simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readers {
    Brokers,
    Controllers,
    Both,
    /// Kafka ignores the setting in a file. It is a dynamic setting, a feature level, or a setting of one group.
    NoFile,
}

impl Readers {
    /// Returns the readers of a setting. Follows `ControllerServer`, `KafkaRaftClient`, `BrokerConfigHandler` and
    /// `AutoTopicCreationManager` in Kafka 3.9.1 and 4.3.1.
    pub(crate) fn of(name: &str) -> Self {
        match name {
            "auto.leader.rebalance.enable"
            | "broker.session.timeout.ms"
            | "controller.quorum.append.linger.ms"
            | "controller.quorum.election.backoff.max.ms"
            | "controller.quorum.election.timeout.ms"
            | "controller.quorum.fetch.timeout.ms"
            | "eligible.leader.replicas.enable"
            | "leader.imbalance.check.interval.seconds"
            | "leader.imbalance.per.broker.percentage"
            | "metadata.max.idle.interval.ms"
            | "unclean.leader.election.enable"
            | "unclean.leader.election.interval.ms" => Readers::Controllers,
            FACTOR
            | "controller.quorum.request.timeout.ms"
            | "controller.quorum.retry.backoff.ms" => Readers::Both,
            ELR
            | "kraft.version"
            | "metadata.version"
            | "follower.replication.throttled.rate"
            | "leader.replication.throttled.rate" => Readers::NoFile,
            _ if is_setting_of("group", name) && !is_setting_of(BROKER, name) => Readers::NoFile,
            _ => Readers::Brokers,
        }
    }
}

/// `NAME=DEFAULT` of each setting that could change a result, and that is not simulated.
static FIXED: LazyLock<Owners> = LazyLock::new(|| parse_owners(include_str!("fixed_settings.txt")));

/// Splits a name such as `producer.acks` into the kind of client and the setting; `None` without a client prefix.
pub(crate) fn split_client(name: &str) -> Option<(&str, &str)> {
    name.split_once('.')
        .filter(|(client, _)| CLIENTS.contains(client))
}

/// Returns the setting that Bitnami's image makes of a variable without `CFG_`, given as `node.id` for `KAFKA_NODE_ID`.
pub(crate) fn bitnami_alias(name: &str) -> Option<&'static str> {
    static ALIASES: LazyLock<Owners> =
        LazyLock::new(|| parse_owners(include_str!("bitnami_aliases.txt")));
    let (&name, header) = ALIASES.get_key_value(name)?;
    Some(if header[0] == "same" { name } else { header[0] })
}

/// Returns the default of a setting that could change a result, and that is not simulated.
/// `owner` is a section of `fixed_settings.txt`, which also describes the format.
pub(crate) fn fixed_default(owner: &str, name: &str) -> Option<&'static str> {
    FIXED
        .iter()
        .filter(|(_, owners)| owners.contains(&owner))
        .find_map(|(line, _)| line.strip_prefix(name)?.strip_prefix('='))
}

/// Whether a setting of any owner can change a result: it is simulated, is compared with the scenario, or has a
/// [`fixed_default`].
pub(crate) fn can_change_result(name: &str) -> bool {
    let is_its_line = |line: &&str| line.split('=').next() == Some(name);
    let is_compared = LAYOUT_SETTINGS.contains(&name) || [FACTOR, PROTOCOL].contains(&name);
    is_compared || !is_not_simulated(name) || FIXED.keys().any(is_its_line)
}

#[cfg(test)]
mod tests {
    use isrlab_scenarios::importer::{SchemaNode, is_connect_setting, setting_names};

    use super::*;

    fn matches(pattern: &str, name: &str) -> bool {
        let text = pattern.trim_matches('*');
        match (pattern.starts_with('*'), pattern.ends_with('*')) {
            (true, true) => name.contains(text),
            (true, false) => name.ends_with(text),
            (false, true) => name.starts_with(text),
            (false, false) => name == text,
        }
    }

    /// Ensures that no setting passes a test only because nobody thought of it.
    #[test]
    fn each_setting_is_simulated_or_has_a_default_or_is_harmless() {
        let harmless = parse_owners(include_str!("../../tests/harmless_settings.txt"));
        let mut undecided = Vec::new();
        for (owner, table) in [
            ("broker", "settings"),
            ("group", "settings"),
            ("topic", "topic"),
            ("producer", "producer"),
            ("consumer", "consumer"),
        ] {
            let is_decided = |name: &str| {
                // `[settings]` also has a setting of share consumers.
                let has_key = |table| SchemaNode::section(table).key(name).is_some();
                has_key(table)
                    || (has_key("settings") && !is_setting_of("broker", name))
                    || fixed_default(owner, name).is_some()
                    || harmless.keys().any(|pattern| matches(pattern, name))
            };
            let names = setting_names().filter(|name| is_setting_of(owner, name));
            undecided.extend(
                names
                    .filter(|name| !is_decided(name))
                    .map(|name| (owner, name)),
            );
        }
        assert_eq!(undecided, []);
    }

    #[test]
    fn each_fixed_setting_exists_and_is_not_simulated() {
        for (line, owners) in FIXED.iter() {
            let (name, _) = line.split_once('=').unwrap();
            for &owner in owners {
                let (exists, table) = match owner {
                    "broker" => (is_setting_of(owner, name), "settings"),
                    "connect" => (is_connect_setting(name), "mirror"),
                    "librdkafka" => (is_setting_of("producer", name), "producer"),
                    _ => (is_setting_of(owner, name), owner),
                };
                // Our `client.rack` only places the client. Only librdkafka takes `socket.timeout.ms`.
                let is_key = SchemaNode::section(table).key(name).is_some()
                    && !["client.rack", "socket.timeout.ms"].contains(&name);
                assert!(exists && !is_key, "{owner}: {name}");
            }
        }
    }
}
