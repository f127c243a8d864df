//! Settings that are not simulated, and whose default depends on the version of Kafka.
//!
//! There are three: the message format of brokers, their timeout for a connection to ZooKeeper, and the recovery strategy
//! of clients. The version is not yet known when a file is read. So a [`VersionedSetting`] is stored then, and is later
//! compared with each cluster.

use isrlab_protocol::Profile;
use isrlab_protocol::client::ClientRules;
use isrlab_protocol::profile::KafkaVersion;
use isrlab_protocol::timestamp::TimestampRules;
use isrlab_scenarios::file::Mirror;
use isrlab_scenarios::{UnusedReason, UnusedSetting};
use isrlab_sim::spec::ClusterSpec;

use super::dump::Section;
use super::names::is_default;

/// The owner of the settings of all mirrors' clients. Those have the same version.
pub(super) const MIRROR: &str = "mirror";

/// Stands for a default that depends on the version, in `fixed_settings.txt`.
pub(super) const BY_VERSION: &str = "*";

// The values of `metadata.recovery.strategy` (KIP-1102).
const NO_RECOVERY: &str = "none";
const REBOOTSTRAP: &str = "rebootstrap";
const REBOOTSTRAP_TRIGGER: &str = "metadata.recovery.rebootstrap.trigger.ms";

// The releases with each message format, written as in `fixed_settings.txt`. Format 1 added
// timestamps (KIP-32), and format 2 added leader epochs (KIP-101).
const FORMAT_0: &str = "0.8*|0.9*";
const FORMAT_1: &str = "0.10*";
const FORMAT_2: &str = "0.11*|1.*|2.*|3.*";

/// The settings whose default is [`BY_VERSION`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SettingKind {
    MessageFormat,
    /// Its default is `zookeeper.session.timeout.ms`.
    ConnectionTimeout,
    RecoveryStrategy,
}

impl SettingKind {
    /// Identifies a setting by its name, which may have the prefix of a mirror's client.
    fn named(name: &str) -> Option<Self> {
        let bare_name = name
            .strip_prefix(Mirror::PRODUCER)
            .or(name.strip_prefix(Mirror::CONSUMER))
            .unwrap_or(name);
        match bare_name {
            "log.message.format.version" | "message.format.version" => Some(Self::MessageFormat),
            "zookeeper.connection.timeout.ms" => Some(Self::ConnectionTimeout),
            "metadata.recovery.strategy" => Some(Self::RecoveryStrategy),
            _ => None,
        }
    }

    /// Describes the default for a message.
    fn default_text(self) -> &'static str {
        match self {
            Self::MessageFormat => "the broker's own version",
            Self::ConnectionTimeout => "the session timeout",
            Self::RecoveryStrategy => "rebootstrap; none before client 4.0",
        }
    }
}

/// Returns the rules of each client of a cluster that is a `producer`, a `consumer` or a [`MIRROR`], as `owner` says.
pub(super) fn client_rules(owner: &str, spec: &ClusterSpec) -> Vec<ClientRules> {
    // The clients of mirrors come last, so the indices of the first mirror's clients count the others.
    let (producer_count, consumer_count) = match spec.lag.mirrors.first() {
        Some(mirror) => (mirror.producer as usize, mirror.consumer as usize),
        None => (spec.producers.len(), spec.consumers.len()),
    };

    let of_producers = spec
        .producers
        .iter()
        .map(|producer| producer.settings.rules);
    // A `ClientProfile` keeps the rules of its version with the producer's settings, also for a consumer.
    let of_consumers = spec
        .consumers
        .iter()
        .map(|consumer| consumer.client.producer.rules);
    match owner {
        "producer" => of_producers.take(producer_count).collect(),
        "consumer" => of_consumers.take(consumer_count).collect(),
        MIRROR => of_producers.skip(producer_count).collect(),
        _ => Vec::new(),
    }
}

fn recovery_strategy(rules: ClientRules) -> &'static str {
    if rules.rebootstrap || rules.is_librdkafka {
        REBOOTSTRAP
    } else {
        NO_RECOVERY
    }
}

fn message_format(rules: Option<TimestampRules>) -> &'static str {
    match rules {
        None => FORMAT_0,
        Some(TimestampRules::Proposed3026 | TimestampRules::V0_10) => FORMAT_1,
        Some(_) => FORMAT_2,
    }
}

/// Whether a setting in a dump has the default of the `version` that wrote it. An unknown version counts as recent.
pub(super) fn is_own_default(
    name: &str,
    value: &str,
    dump: &Section,
    version: Option<KafkaVersion>,
) -> bool {
    let default = match SettingKind::named(name) {
        Some(SettingKind::MessageFormat) => {
            message_format(Profile::latest(version, None).timestamp_rules)
        }
        // Kafka prints `null` unless someone has set it.
        Some(SettingKind::ConnectionTimeout) => return false,
        // KIP-1102 changed the default, and also added this setting.
        _ if dump.value(REBOOTSTRAP_TRIGGER).is_some() => REBOOTSTRAP,
        _ => NO_RECOVERY,
    };
    is_default(default, value)
}

/// A setting in a user's file whose default depends on the version.
#[derive(Clone, Debug)]
pub(super) struct VersionedSetting {
    kind: SettingKind,
    owner: String,
    /// This text may be a secret.
    value: String,
    /// The report for a cluster that simulates another value.
    report: UnusedSetting,
}

impl VersionedSetting {
    /// Stores the setting at `place`, which is `FILE:LINE`.
    ///
    /// # Panics
    /// If `name` has no [`SettingKind`]. A test checks that each setting with the default [`BY_VERSION`] has one.
    pub(super) fn new(owner: &str, name: &str, value: &str, place: &str) -> Self {
        let kind = SettingKind::named(name).expect("each versioned setting has a kind");
        let reason = UnusedReason::NotSimulated(kind.default_text());
        VersionedSetting {
            kind,
            owner: owner.to_owned(),
            value: value.to_owned(),
            report: UnusedSetting::new(name, place, reason),
        }
    }

    /// Reports the setting if the cluster simulates another value for one of its owners.
    pub(super) fn unused_in(&self, spec: &ClusterSpec) -> Option<UnusedSetting> {
        let differs = |simulated: &str| !is_default(simulated, &self.value);
        let is_unused = match self.kind {
            SettingKind::MessageFormat => differs(message_format(spec.profile.timestamp_rules)),
            SettingKind::ConnectionTimeout => {
                // The sample file of each version spells out its default.
                let settings = [&spec.replication, &spec.profile.defaults];
                let timeouts = settings.map(|settings| settings.zookeeper_session_timeout);
                let mut texts = timeouts
                    .iter()
                    .map(|timeout| timeout.as_millis().to_string());
                spec.profile.controller.has_zookeeper() && texts.all(|text| differs(&text))
            }
            SettingKind::RecoveryStrategy => {
                let clients = client_rules(&self.owner, spec);
                clients.into_iter().map(recovery_strategy).any(differs)
            }
        };
        is_unused.then(|| self.report.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::SettingKind::{ConnectionTimeout, MessageFormat, RecoveryStrategy};
    use super::*;

    #[test]
    fn each_setting_that_depends_on_the_version_has_a_kind() {
        let kinds = include_str!("kafka/fixed_settings.txt")
            .lines()
            .filter_map(|line| line.split_once('='))
            .filter(|&(_, default)| default == BY_VERSION)
            .map(|(name, _)| (name, SettingKind::named(name)));
        assert_eq!(
            kinds.into_iter().collect::<Vec<_>>(),
            [
                ("log.message.format.version", Some(MessageFormat)),
                ("zookeeper.connection.timeout.ms", Some(ConnectionTimeout)),
                ("message.format.version", Some(MessageFormat)),
                ("metadata.recovery.strategy", Some(RecoveryStrategy)),
            ]
        );
    }

    #[test]
    fn the_prefix_of_a_mirror_does_not_change_the_kind() {
        for prefix in [Mirror::PRODUCER, Mirror::CONSUMER] {
            let name = format!("{prefix}metadata.recovery.strategy");
            assert_eq!(SettingKind::named(&name), Some(RecoveryStrategy));
        }
    }
}
