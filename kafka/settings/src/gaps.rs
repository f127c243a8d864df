//! Finds the simulated settings that a logged block lacks.
//!
//! Kafka logs every setting (`AbstractConfig.logAll`). So a missing line has been lost, and its value is unknown.

use super::defaults::own_release;
use isrlab_protocol::Profile;
use isrlab_protocol::controller::ControllerKind;
use isrlab_protocol::profile::KafkaVersion;
use isrlab_scenarios::importer::{
    BROKER, MIN_ISR, PARTIAL_LOG, SchemaNode, ignores, is_setting_of,
};
use isrlab_scenarios::{UnusedReason, UnusedSetting, client_reads};
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;

use super::dump::{Dump, Section};
use super::nodes::{RACK, ROLES, Roles, VOTERS};
use super::versioned::client_rules;
use crate::kafka::Readers;

/// The first version whose producer has `enable.idempotence` (KIP-98).
const IDEMPOTENCE_ADDED: KafkaVersion = KafkaVersion::new(0, 11);

/// The most missing settings of one block that get their own entries.
const LISTED_MAX: usize = 3;

/// The block in which one node or client has logged its settings.
#[derive(Clone, Debug)]
pub(super) struct LoggedBlock {
    owner: &'static str,
    file: String,
    /// The version of a node, if its log shows that.
    profile: Option<Profile>,
    /// The settings that the block lacks, and that isrlab simulates for its owner under some version.
    missing: Vec<&'static str>,
}

impl LoggedBlock {
    pub(super) fn new(section: &Section, dump: &Dump, file: &str) -> Self {
        let owner = dump.owner;
        let declared = Roles::of(section).map(|(roles, _)| roles);
        let roles = declared.unwrap_or(Roles::Both);
        let release = own_release(section).map(|(release, _)| release);
        let is_read = |name: &str| match name {
            // With the ELR, the log of any node shows the stored minimum.
            MIN_ISR => true,
            _ if owner == BROKER => {
                Readers::of(name) != Readers::NoFile && roles.is_among(Readers::of(name))
            }
            "enable.idempotence" => release.is_none_or(|release| release >= IDEMPOTENCE_ADDED),
            // A scenario has these keys for another purpose, or only for librdkafka.
            _ => !["client.rack", "socket.timeout.ms"].contains(&name),
        };

        let entries = section
            .entries
            .iter()
            .chain(&dump.unset)
            .chain(&dump.hidden);
        let is_logged = |name: &str| entries.clone().any(|entry| entry.name == name);

        let table = if owner == BROKER { "settings" } else { owner };
        let names = SchemaNode::section(table).key_names().iter().copied();
        let simulated = names.filter(|name| is_setting_of(owner, name) && is_read(name));
        let of_layout: &[&str] = match declared {
            _ if owner != BROKER => &[],
            Some(Roles::WithZooKeeper) => &["broker.id"],
            _ => &["node.id", ROLES, VOTERS, RACK],
        };
        let missing = simulated
            .chain(of_layout.iter().copied())
            .filter(|name| !is_logged(name));

        let controller = (roles == Roles::WithZooKeeper).then_some(ControllerKind::ZooKeeper);
        LoggedBlock {
            owner,
            file: file.to_owned(),
            profile: release.and_then(|release| Profile::covering(release, controller)),
            missing: missing.collect(),
        }
    }

    /// Reports the missing settings that one of the `clusters` simulates.
    pub(super) fn unknown_values(&self, clusters: &[ClusterSpec]) -> Vec<UnusedSetting> {
        let is_simulated = |name: &str, cluster: &ClusterSpec| {
            if self.owner == BROKER {
                let mut profiles = self.profile.iter().chain([&cluster.profile]);
                profiles.all(|profile| !ignores(profile, name))
            } else {
                let mut clients = client_rules(self.owner, cluster).into_iter();
                clients.any(|rules| client_reads(name, rules))
            }
        };
        let is_unknown = |name: &&&str| clusters.iter().any(|cluster| is_simulated(name, cluster));
        let unknown = self.missing.iter().filter(is_unknown).collect_vec();

        let report = |name: &str, statement: String| {
            let unused = UnusedSetting::new(name, &self.file, UnusedReason::NotLogged);
            unused.differing(statement, "the whole log".to_owned())
        };
        if unknown.len() > LISTED_MAX {
            let statement = format!(
                "the values of {} and {} other settings are unknown",
                unknown[0],
                unknown.len() - 1
            );
            return vec![report(PARTIAL_LOG, statement)];
        }
        let report_one = |name: &&str| report(name, format!("the value of {name} is unknown"));
        unknown.into_iter().map(report_one).collect()
    }
}
