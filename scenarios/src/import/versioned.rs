//! Settings that are not simulated, and whose default depends on the version of Kafka.
//!
//! There are two: the message format of brokers, and the recovery strategy of clients. The version is not yet
//! known when a file is read. So a [`VersionedSetting`] is stored then, and is later compared with each cluster.

use isrlab_protocol::Profile;
use isrlab_protocol::client::ClientRules;
use isrlab_protocol::profile::KafkaVersion;
use isrlab_protocol::timestamp::TimestampRules;
use isrlab_sim::spec::ClusterSpec;

use super::dump::Section;
use super::names::is_default;
use crate::file::Mirror;
use crate::unused::UnusedSetting;

/// The reason why such a setting, or any other with a fixed default, is unused.
pub(super) const DIFFERS: &str = "it is not simulated, and differs from its default";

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
            "metadata.recovery.strategy" => Some(Self::RecoveryStrategy),
            _ => None,
        }
    }

    /// Returns each value that is the default in some version.
    fn defaults(self) -> &'static [&'static str] {
        match self {
            Self::MessageFormat => &[FORMAT_0, FORMAT_1, FORMAT_2],
            Self::RecoveryStrategy => &[NO_RECOVERY, REBOOTSTRAP],
        }
    }

    /// Describes the default for a message.
    fn default_text(self) -> &'static str {
        match self {
            Self::MessageFormat => "the broker's own version",
            Self::RecoveryStrategy => "rebootstrap; none before client 4.0",
        }
    }
}

/// The nodes that read a setting.
#[derive(Clone, Copy, Debug)]
pub(super) enum Owner {
    Brokers,
    Producers,
    Consumers,
    /// The clients of all mirrors. They have the same version.
    Mirrors,
}

impl Owner {
    /// Returns the owner of a section of `fixed_settings.txt`, other than a mirror.
    pub(super) fn named(name: &str) -> Self {
        match name {
            "producer" => Owner::Producers,
            "consumer" => Owner::Consumers,
            _ => Owner::Brokers,
        }
    }

    /// Returns the rules of each of these clients in a cluster. The list is empty for brokers.
    fn client_rules(self, spec: &ClusterSpec) -> Vec<ClientRules> {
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
        match self {
            Owner::Brokers => Vec::new(),
            Owner::Producers => of_producers.take(producer_count).collect(),
            Owner::Consumers => of_consumers.take(consumer_count).collect(),
            Owner::Mirrors => of_producers.skip(producer_count).collect(),
        }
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
    owner: Owner,
    /// The default of some version that equals the user's value. The value itself is not kept.
    /// `None` if no version has that default, so that it differs in every cluster.
    matching_default: Option<&'static str>,
    /// The report for a cluster that simulates another value.
    report: UnusedSetting,
}

impl VersionedSetting {
    /// Stores the setting at `place`, which is `FILE:LINE`.
    ///
    /// # Panics
    /// If `name` has no [`SettingKind`]. A test checks that each setting with the default [`BY_VERSION`] has one.
    pub(super) fn new(owner: Owner, name: &str, value: &str, place: &str) -> Self {
        let kind = SettingKind::named(name).expect("each versioned setting has a kind");
        let mut defaults = kind.defaults().iter().copied();
        let reason = format!("{DIFFERS} ({})", kind.default_text());
        VersionedSetting {
            kind,
            owner,
            matching_default: defaults.find(|default| is_default(default, value)),
            report: UnusedSetting::new(name, place, &reason),
        }
    }

    /// Reports the setting if the cluster simulates another value for one of its owners.
    pub(super) fn unused_in(&self, spec: &ClusterSpec) -> Option<UnusedSetting> {
        let differs = |simulated: &'static str| Some(simulated) != self.matching_default;
        let is_unused = match self.kind {
            SettingKind::MessageFormat => differs(message_format(spec.profile.timestamp_rules)),
            SettingKind::RecoveryStrategy => {
                let clients = self.owner.client_rules(spec);
                clients.into_iter().map(recovery_strategy).any(differs)
            }
        };
        is_unused.then(|| self.report.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::SettingKind::{MessageFormat, RecoveryStrategy};
    use super::*;

    #[test]
    fn each_setting_that_depends_on_the_version_has_a_kind() {
        let kinds = include_str!("../fixed_settings.txt")
            .lines()
            .filter_map(|line| line.split_once('='))
            .filter(|&(_, default)| default == BY_VERSION)
            .map(|(name, _)| (name, SettingKind::named(name)));
        assert_eq!(
            kinds.into_iter().collect::<Vec<_>>(),
            [
                ("log.message.format.version", Some(MessageFormat)),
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
