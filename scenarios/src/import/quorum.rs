//! Derives `controller.voters` from the roles and the voters in a user's files.
//!
//! A *voter* is a member of the KRaft controller quorum. It is *combined* if it is also a broker, and *dedicated*
//! otherwise. A scenario names a combined voter by its broker's id, and a dedicated one by its rack.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::spec::BrokerSpec;
use itertools::Itertools;

use super::java::{Entry, Source};
use super::{DEFAULT_RANK, Properties, Setting, UnusedSetting, layers_for};
use crate::file::{Node, ScenarioFile, VOTERS_MAX};

const ROLES: &str = "process.roles";
const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";

/// The settings about fencing and elections. With KRaft, the controllers' values decide (`ControllerServer`,
/// `QuorumConfig` in Kafka 4.3).
const CONTROLLER_SETTINGS: [&str; 6] = [
    "auto.leader.rebalance.enable",
    "broker.session.timeout.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
    "leader.imbalance.check.interval.seconds",
    "unclean.leader.election.enable",
];

const ONLY_A_BROKER: &str = "the controllers' value decides, and this node is only a broker; add their file with the same value";

pub(crate) const UNPLACED: &str = "the files do not say which of the scenario's nodes are voters; \
    name them, as in controller.voters = [1, 2, 3]";

/// The facts about the controllers, collected from all files.
#[derive(Clone, Debug, Default)]
pub(super) struct Controllers {
    /// `FILE:LINE` of the latest information; `None` if there is none since the voters were last placed.
    place: Option<String>,
    /// Some node is both a broker and a controller.
    has_combined: bool,
    /// The `node.id` of each node that is only a controller.
    dedicated_ids: BTreeSet<i32>,
    /// The id of each listed voter. Bootstrap servers have no ids.
    listed_ids: Vec<Option<i32>>,
}

impl Controllers {
    /// Reads the settings of one node. Returns whether they are about controllers.
    pub(super) fn add_node(&mut self, entries: &BTreeMap<&str, &Entry>, file: &str) -> bool {
        let value = |name| entries.get(name).map_or("", |entry| entry.value.as_str());
        let is_broker = value(ROLES).contains("broker");
        let is_controller = value(ROLES).contains("controller");
        self.has_combined |= is_broker && is_controller;
        if is_controller && !is_broker {
            self.dedicated_ids.extend(value("node.id").parse::<i32>());
        }

        // A voter is `ID@HOST:PORT`. A single bootstrap server may be a name for all voters, so it does not count.
        let list = if value(VOTERS).contains('@') {
            Some(VOTERS)
        } else if value(BOOTSTRAP).contains(',') {
            Some(BOOTSTRAP)
        } else {
            None
        };
        if let Some(name) = list {
            let id_of = |voter: &str| {
                let (id, _address) = voter.split_once('@')?;
                id.trim().parse().ok()
            };
            self.listed_ids = value(name).split_terminator(',').map(id_of).collect();
        }

        let name = match list {
            Some(name) => name,
            None if is_controller => ROLES,
            None => return false,
        };
        self.place = Some(format!("{file}:{}", entries[name].line));
        true
    }

    /// Returns the elements of `controller.voters`; `None` if the voters are unknown or too many.
    ///
    /// Combined nodes are the brokers with their ids, or else the first brokers. Dedicated voters get
    /// the racks in turn.
    fn voters(&self, brokers: &[BrokerSpec]) -> Option<Vec<String>> {
        let mut combined: Vec<Option<i32>> = Vec::new();
        let mut dedicated_count = 0;
        for &id in &self.listed_ids {
            let is_dedicated = id.is_some_and(|id| self.dedicated_ids.contains(&id));
            if self.has_combined && !is_dedicated {
                combined.push(id);
            } else {
                dedicated_count += 1;
            }
        }

        let named = brokers
            .iter()
            .filter(|broker| combined.contains(&Some(broker.id)));
        let mut hosts = named.collect_vec();
        if hosts.len() < combined.len() {
            hosts = brokers.get(..combined.len())?.iter().collect();
        }

        let racks = brokers.iter().map(|broker| match &broker.rack {
            Some(rack) => format!("\"rack {rack}\""),
            None => "\"controller\"".to_owned(),
        });
        // The rotation counts the combined voters too: after one of them, it continues with the second rack.
        let dedicated_places = racks
            .unique()
            .cycle()
            .skip(hosts.len())
            .take(dedicated_count);

        let voters: Vec<_> = hosts
            .iter()
            .map(|broker| broker.id.to_string())
            .chain(dedicated_places)
            .collect();
        (1..=VOTERS_MAX).contains(&voters.len()).then_some(voters)
    }
}

impl Properties {
    /// Skips a setting that the node with these `entries` does not read, because of its roles. Returns whether it did.
    pub(super) fn skip_for_roles(
        &mut self,
        entry: &Entry,
        entries: &BTreeMap<&str, &Entry>,
        place: &str,
        scenario: &ScenarioFile,
    ) -> bool {
        let Entry { name, value, .. } = entry;
        let roles = entries.get(ROLES).map_or("", |roles| &roles.value);
        let is_for_controllers = CONTROLLER_SETTINGS.contains(&name.as_str());

        // A dump also has the defaults of the other role. They say nothing about the nodes that have that role.
        if entry.source == Source::Default {
            let other_role = if is_for_controllers {
                "broker"
            } else {
                "controller"
            };
            return roles == other_role;
        }

        // The controllers also read a dynamic setting of the whole cluster.
        if roles != "broker" || !is_for_controllers || entry.source == Source::DynamicForCluster {
            return false;
        }
        let unused = UnusedSetting::new(name, place, ONLY_A_BROKER);
        let layers = layers_for(name, &value.to_lowercase(), place, scenario);
        self.misplaced.push((unused, layers));
        true
    }

    /// Adds the voters of all files that were read. A scenario's own voters stay, because the files
    /// lack their racks.
    pub(crate) fn place_voters(&mut self, scenario: &ScenarioFile, brokers: &[BrokerSpec]) {
        let Some(place) = self.controllers.place.take() else {
            return;
        };
        // Without racks, no fault of a broker affects a dedicated voter. Either all brokers have a rack, or none.
        let can_fail = self.controllers.has_combined || brokers[0].rack.is_some();
        if !can_fail && scenario.voters.is_empty() {
            return;
        }
        let Some(voters) = self.controllers.voters(brokers) else {
            return self.note_unused(ROLES, &place, UNPLACED);
        };

        if !scenario.voters.is_empty() {
            // Only a combined voter is written as a number, its broker's id.
            let combined = voters.iter().filter(|voter| voter.parse::<i32>().is_ok());
            let own_combined = scenario
                .voters
                .iter()
                .filter(|voter| matches!(voter, Node::Broker(_)));
            if voters.len() != scenario.voters.len() || combined.count() != own_combined.count() {
                let reason = "the scenario's controller.voters differ in their number or roles";
                return self.note_unused(ROLES, &place, reason);
            }
            let note = format!("{place}: the scenario's controller.voters replace these voters");
            return self.readings.push(note);
        }

        let value = format!("[{}]", voters.join(", "));
        self.readings.push(format!(
            "{place}: the quorum is read as controller.voters = {value}"
        ));

        // The settings that describe the quorum now count as simulated. Only the first carries the override.
        let mut layers = layers_for("controller.voters", &value, &place, scenario);
        for name in [ROLES, VOTERS, BOOTSTRAP] {
            let was_given = self.not_simulated.remove(name);
            if was_given || name == ROLES {
                let setting = Setting {
                    value: value.clone(),
                    place: place.clone(),
                    rank: DEFAULT_RANK,
                    is_default: false,
                    layers: std::mem::take(&mut layers),
                };
                self.simulated.insert(name.to_owned(), setting);
            }
        }
    }
}
