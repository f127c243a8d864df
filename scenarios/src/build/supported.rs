//! Decides which broker settings a profile has, and which of them it reads.
//!
//! A setting that the profile lacks is an error in a scenario file, but is left out if it comes from a
//! `server.properties` file. A profile may also accept a setting and ignore it, as KRaft does with
//! `zookeeper.session.timeout.ms`.

use isrlab_protocol::client::ClientRules;
use isrlab_protocol::controller::ControllerRules;
use isrlab_protocol::profile::FetchSizeRule;
use isrlab_protocol::{IsrProfile, Profile};

use super::settings::apply;
use super::{Blueprint, share, throttle, timestamps};
use crate::file::schema::SchemaNode;
use crate::file::{ClusterSettings, Settings};
use crate::sweep::Axis;
use crate::text::diagnostic::Problem;

/// Returns false for a broker setting that the profile ignores, and true for all other keys.
pub fn has_effect(key: &str, profile: &Profile) -> bool {
    match key {
        "replica.lag.max.messages" => {
            profile.isr_profile == IsrProfile::MaxMessages || profile.custom.is_some()
        }
        "broker.heartbeat.interval.ms"
        | "broker.session.timeout.ms"
        | "metadata.version"
        | "initial.broker.registration.timeout.ms" => !profile.controller.has_zookeeper(),
        "zookeeper.session.timeout.ms" | "controller.partition.time" => {
            profile.controller.has_zookeeper()
        }
        "unclean.leader.election.enable" => match profile.controller {
            ControllerRules::Kraft(rules) => rules.unclean_election_setting,
            ControllerRules::ZooKeeper(_) => true,
        },
        "replica.fetch.response.max.bytes" => {
            profile.fetch_size_rule != FetchSizeRule::PartitionLimit
        }
        "controller.socket.timeout.ms" => profile.controller.alter_partition_version().is_some(),
        "kraft.version" => profile.raft.has_dynamic_quorums && !profile.controller.has_zookeeper(),
        _ if key.starts_with("controller.quorum.") => !profile.controller.has_zookeeper(),
        _ if key.starts_with("socket.connection.setup.") => profile.has_setup_timeout,
        _ => true,
    }
}

/// Whether `name` is a broker setting that the profile lacks or never reads.
pub fn ignores(profile: &Profile, name: &str) -> bool {
    SchemaNode::section("settings").key(name).is_some()
        && !(has_setting(name, profile) && has_effect(name, profile))
}

impl Axis {
    /// Whether the key is a setting of brokers or topics that the profile lacks or never reads.
    pub fn is_ignored_by(&self, profile: &Profile) -> bool {
        let key = self.key();
        let of_topic = || Some(key.strip_prefix("topic.")?.split_once('.')?.1);
        let name = key.strip_prefix("settings.").or_else(of_topic);
        ignores(profile, name.unwrap_or(key))
    }
}

/// Returns false for a setting that this version of the Java clients lacks, and true for all other keys.
pub fn client_reads(key: &str, rules: ClientRules) -> bool {
    match key {
        "delivery.timeout.ms" => rules.delivery_timeout,
        "retry.backoff.max.ms" => rules.exponential_backoff,
        _ if key.starts_with("socket.connection.setup.") => rules.has_setup_timeout,
        _ => true,
    }
}

/// Whether the brokers of a profile know a key of `[settings]`. Others are an error in a scenario.
pub(crate) fn has_setting(name: &str, profile: &Profile) -> bool {
    !timestamps::lacks_broker_key(profile, name)
        && !share::lacks_key(profile.share, name)
        && !throttle::lacks_key(profile, name)
        && (name != "eligible.leader.replicas.version" || profile.supports_elr())
}

/// Returns `[settings]` without the keys from `server.properties` that the profile lacks.
pub(crate) fn settings_under(blueprint: &Blueprint, profile: &Profile) -> Settings {
    let mut settings = blueprint.file.settings.clone().unwrap_or_default();
    let at = blueprint.root.entry("settings");
    settings.retain(|key| !at.has_imported(key) || has_setting(key, profile));
    settings
}

/// Checks the values from `server.properties`, including those that [`settings_under`] removes.
pub(crate) fn check_properties(blueprint: &Blueprint) -> Result<(), Problem> {
    let entries = &blueprint.root.entry("settings").entries;
    if !entries.iter().any(|at| at.is_imported) {
        return Ok(());
    }
    let Some(given) = &blueprint.file.settings else {
        return Ok(());
    };

    // Converting a value to its field checks it. Only the errors matter, so any defaults will do.
    let at = blueprint.root.entry("settings");
    apply(given, blueprint.compare[0].defaults, at)?;
    apply(given, ClusterSettings::default(), at)?;
    share::apply(given, &mut Default::default(), at)
}
