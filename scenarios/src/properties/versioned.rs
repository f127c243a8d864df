//! Settings that are not simulated, and whose default depends on the version of Kafka.

use isrlab_sim::protocol::profile::FollowerTruncation;
use isrlab_sim::spec::ClusterSpec;

use super::{DIFFERS, UnusedSetting, is_default};

/// The defaults of one setting. Each is in the format of `fixed_settings.txt`.
#[derive(Debug)]
struct Defaults {
    /// The end of the setting's name.
    name: &'static str,
    description: &'static str,
    values: &'static [&'static str],
    /// Returns the indexes of the `values` that a cluster simulates.
    simulated: fn(&ClusterSpec) -> Vec<usize>,
}

const DEFAULTS: [Defaults; 2] = [
    // KIP-1102.
    Defaults {
        name: "metadata.recovery.strategy",
        description: "rebootstrap; none before client 4.0",
        values: &["none", "rebootstrap"],
        simulated: |spec| {
            let rules = spec.producers.iter().map(|it| it.settings.rules);
            Vec::from_iter(rules.map(|it| usize::from(it.rebootstrap || it.is_librdkafka)))
        },
    },
    // Format 1 added timestamps (KIP-32), and format 2 added leader epochs (KIP-101).
    Defaults {
        name: "message.format.version",
        description: "the broker's own version",
        values: &["0.8*|0.9*", "0.10*", "0.11*|1.*|2.*|3.*"],
        simulated: |spec| match spec.profile.follower_truncation {
            FollowerTruncation::ToHighWatermark if spec.profile.timestamp_rules.is_none() => {
                vec![0]
            }
            FollowerTruncation::ToHighWatermark => vec![1],
            _ => vec![2],
        },
    },
];

/// One such setting in a user's file.
#[derive(Clone, Debug)]
pub(super) struct VersionedSetting {
    defaults: &'static Defaults,
    /// The index of the default that equals the user's value. The value itself is not kept.
    value: Option<usize>,
    report: UnusedSetting,
}

impl VersionedSetting {
    /// Returns `None` if the setting has the same default in all versions.
    pub(super) fn new(name: &str, value: &str, place: &str) -> Option<Self> {
        let defaults = DEFAULTS.iter().find(|it| name.ends_with(it.name))?;
        let reason = format!("{DIFFERS} ({})", defaults.description);
        Some(VersionedSetting {
            defaults,
            value: defaults.values.iter().position(|it| is_default(it, value)),
            report: UnusedSetting::new(name, place, &reason),
        })
    }

    /// Reports the setting if the cluster simulates another value.
    pub(super) fn unused_in(&self, spec: &ClusterSpec) -> Option<UnusedSetting> {
        let mut simulated = (self.defaults.simulated)(spec).into_iter();
        simulated
            .any(|it| Some(it) != self.value)
            .then(|| self.report.clone())
    }
}
