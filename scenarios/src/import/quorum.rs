//! Derives `controller.voters` from the roles and the voters in a user's files.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::spec::BrokerSpec;
use itertools::Itertools;

use super::java::Entry;
use super::yaml::Pool;
use super::{Properties, Setting, UnusedSetting, layers_for};
use crate::file::{Node, ScenarioFile, VOTERS_MAX};

const ROLES: &str = "process.roles";
const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";

/// With KRaft, the controllers' values of these decide about fencing and elections (`ControllerServer`, `QuorumConfig` in Kafka 4.3).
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

/// What all files together say about the controllers.
#[derive(Clone, Debug, Default)]
pub(super) struct Controllers {
    /// `FILE:LINE` of the latest information; empty without any.
    place: String,
    /// Some node is both a broker and a controller.
    has_combined: bool,
    /// The `node.id` of each node that is only a controller.
    dedicated: BTreeSet<i32>,
    /// The listed voters. Bootstrap servers have no ids.
    listed: Vec<Option<i32>>,
    /// By name. They take precedence over `listed`.
    pools: BTreeMap<String, Pool>,
}

impl Controllers {
    /// Reads the settings of one node. Returns whether they are about controllers.
    pub(super) fn add_node(&mut self, entries: &BTreeMap<&str, &Entry>, file: &str) -> bool {
        let value = |name| entries.get(name).map_or("", |it| it.value.as_str());
        let [is_broker, is_controller] =
            ["broker", "controller"].map(|it| value(ROLES).contains(it));
        self.has_combined |= is_broker && is_controller;
        if is_controller && !is_broker {
            self.dedicated.extend(value("node.id").parse::<i32>());
        }
        // A single bootstrap server may be a name for all voters.
        let mut lists = [(VOTERS, '@'), (BOOTSTRAP, ',')].into_iter();
        let list = lists.find_map(|(name, mark)| value(name).contains(mark).then_some(name));
        if let Some(name) = list {
            let id = |voter: &str| voter.split_once('@')?.0.trim().parse().ok();
            self.listed = value(name).split_terminator(',').map(id).collect();
        }
        let Some(name) = list.or(is_controller.then_some(ROLES)) else {
            return false;
        };
        self.place = format!("{file}:{}", entries[name].line);
        true
    }

    pub(super) fn add_pool(&mut self, pool: &Pool, file: &str) {
        self.place = format!("{file}:{}", pool.line);
        self.has_combined |= pool.is_combined;
        self.pools.insert(pool.name.clone(), pool.clone());
    }

    /// Returns the elements of `controller.voters`; `None` if the voters are unknown or too many.
    ///
    /// Combined nodes are the brokers with their ids, or else the first brokers. Dedicated voters get
    /// the racks in turn.
    fn voters(&self, brokers: &[BrokerSpec]) -> Option<Vec<String>> {
        let (mut combined, mut dedicated): (Vec<Option<i32>>, Vec<_>) = (self.listed.iter())
            .filter(|_| self.pools.is_empty())
            .partition(|id| {
                self.has_combined && !id.is_some_and(|id| self.dedicated.contains(&id))
            });
        for pool in self.pools.values() {
            let kind = if pool.is_combined {
                &mut combined
            } else {
                &mut dedicated
            };
            kind.extend(vec![None; pool.size?.into()]);
        }
        let named = brokers.iter().filter(|it| combined.contains(&Some(it.id)));
        let mut hosts = named.collect_vec();
        if hosts.len() < combined.len() {
            hosts = brokers.get(..combined.len())?.iter().collect();
        }
        let racks = brokers.iter().map(|it| match &it.rack {
            Some(rack) => format!("\"rack {rack}\""),
            None => "\"controller\"".to_owned(),
        });
        let racks = racks
            .unique()
            .cycle()
            .skip(hosts.len())
            .take(dedicated.len());
        let voters = Vec::from_iter(hosts.iter().map(|it| it.id.to_string()).chain(racks));
        (1..=VOTERS_MAX).contains(&voters.len()).then_some(voters)
    }
}

impl Properties {
    /// Skips a setting of controllers in the file of a node that is only a broker. Returns whether it did.
    pub(super) fn skip_on_broker(
        &mut self,
        Entry { name, value, .. }: &Entry,
        entries: &BTreeMap<&str, &Entry>,
        place: &str,
    ) -> bool {
        let is_only_broker = entries.get(ROLES).is_some_and(|it| it.value == "broker");
        if !is_only_broker || !CONTROLLER_SETTINGS.contains(&name.as_str()) {
            return false;
        }
        let unused = UnusedSetting::new(name, place, ONLY_A_BROKER);
        self.skipped_on_brokers.push((unused, value.to_lowercase()));
        true
    }

    /// Adds the voters of all files that were read. A scenario's own voters stay, because the files
    /// lack their racks.
    pub(crate) fn place_voters(&mut self, scenario: &ScenarioFile, brokers: &[BrokerSpec]) {
        let place = std::mem::take(&mut self.controllers.place);
        // Without racks, no fault of a broker affects a dedicated voter.
        let can_fail = self.controllers.has_combined || brokers[0].rack.is_some();
        if place.is_empty() || (!can_fail && scenario.voters.is_empty()) {
            return;
        }
        let Some(voters) = self.controllers.voters(brokers) else {
            return self.note_unused(ROLES, &place, UNPLACED);
        };
        if !scenario.voters.is_empty() {
            let combined = voters.iter().filter(|it| it.parse::<i32>().is_ok());
            let own = scenario.voters.iter();
            let own_combined = own.filter(|it| matches!(it, Node::Broker(_)));
            if (voters.len(), combined.count()) != (scenario.voters.len(), own_combined.count()) {
                let reason = "the scenario's controller.voters differ in their number or roles";
                return self.note_unused(ROLES, &place, reason);
            }
            let note = format!("{place}: the scenario's controller.voters replace these voters");
            return self.file_notes.push(note);
        }
        let value = format!("[{}]", voters.join(", "));
        self.file_notes.push(format!(
            "{place}: the quorum is read as controller.voters = {value}"
        ));
        let mut layers = layers_for("controller.voters", &value, &place, scenario);
        for name in [ROLES, VOTERS, BOOTSTRAP] {
            if self.not_simulated.remove(name) || name == ROLES {
                let setting = Setting {
                    value: value.clone(),
                    rank: 0,
                    layers: std::mem::take(&mut layers),
                };
                self.simulated.insert(name.to_owned(), setting);
            }
        }
    }
}
