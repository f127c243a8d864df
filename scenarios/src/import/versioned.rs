//! Settings that are not simulated, and whose default depends on the version of Kafka.

use isrlab_sim::protocol::client::ClientRules;
use isrlab_sim::protocol::timestamp::TimestampRules;
use isrlab_sim::spec::ClusterSpec;

use super::{DIFFERS, UnusedSetting, is_default};

/// Stands for the default of such a setting in `fixed_settings.txt`.
pub(super) const BY_VERSION: &str = "*";

/// The values of `metadata.recovery.strategy` (KIP-1102).
const RECOVERY_STRATEGIES: [&str; 2] = ["none", "rebootstrap"];

/// The releases with each message format, written as in `fixed_settings.txt`. Format 1 added
/// timestamps (KIP-32), and format 2 added leader epochs (KIP-101).
const MESSAGE_FORMATS: [&str; 3] = ["0.8*|0.9*", "0.10*", "0.11*|1.*|2.*|3.*"];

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

    /// Returns the value that each of these nodes has in a cluster.
    fn simulated(self, spec: &ClusterSpec) -> Vec<&'static str> {
        // The clients of mirrors come last.
        let (producers, consumers) = match spec.lag.mirrors.first() {
            Some(mirror) => (mirror.producer as usize, mirror.consumer as usize),
            None => (spec.producers.len(), spec.consumers.len()),
        };
        let of_producers = spec.producers.iter().map(|it| it.settings.rules);
        let of_consumers = spec.consumers.iter().map(|it| it.client.producer.rules);
        match self {
            Owner::Brokers => vec![message_format(spec.profile.timestamp_rules)],
            Owner::Producers => of_producers.take(producers).map(recovery).collect(),
            Owner::Consumers => of_consumers.take(consumers).map(recovery).collect(),
            Owner::Mirrors => of_producers.skip(producers).map(recovery).collect(),
        }
    }
}

fn recovery(rules: ClientRules) -> &'static str {
    RECOVERY_STRATEGIES[usize::from(rules.rebootstrap || rules.is_librdkafka)]
}

fn message_format(rules: Option<TimestampRules>) -> &'static str {
    match rules {
        None => MESSAGE_FORMATS[0],
        Some(TimestampRules::Proposed3026 | TimestampRules::V0_10) => MESSAGE_FORMATS[1],
        Some(_) => MESSAGE_FORMATS[2],
    }
}

/// One such setting in a user's file. Brokers have the message format, and clients have the recovery strategy.
#[derive(Clone, Debug)]
pub(super) struct VersionedSetting {
    owner: Owner,
    /// The default of some version that equals the user's value. The value itself is not kept.
    value: Option<&'static str>,
    report: UnusedSetting,
}

impl VersionedSetting {
    pub(super) fn new(owner: Owner, name: &str, value: &str, place: &str) -> Self {
        let (values, default) = match owner {
            Owner::Brokers => (&MESSAGE_FORMATS[..], "the broker's own version"),
            _ => (
                &RECOVERY_STRATEGIES[..],
                "rebootstrap; none before client 4.0",
            ),
        };
        VersionedSetting {
            owner,
            value: values.iter().copied().find(|it| is_default(it, value)),
            report: UnusedSetting::new(name, place, &format!("{DIFFERS} ({default})")),
        }
    }

    /// Reports the setting if the cluster simulates another value for one of its owners.
    pub(super) fn unused_in(&self, spec: &ClusterSpec) -> Option<UnusedSetting> {
        let mut simulated = self.owner.simulated(spec).into_iter();
        simulated
            .any(|it| Some(it) != self.value)
            .then(|| self.report.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `VersionedSetting` knows a setting only by its owner, so a new one needs code here.
    #[test]
    fn only_the_message_format_and_the_recovery_strategy_depend_on_the_version() {
        let lines = include_str!("../fixed_settings.txt").lines();
        let settings = lines.filter_map(|line| line.split_once('='));
        let names = settings.filter_map(|(name, default)| (default == BY_VERSION).then_some(name));
        assert_eq!(
            Vec::from_iter(names),
            [
                "log.message.format.version",
                "message.format.version",
                "metadata.recovery.strategy"
            ]
        );
    }
}
