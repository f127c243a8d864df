//! Derives `controller.voters` from the roles and the voters in a user's files.
//!
//! A *voter* is a member of the KRaft controller quorum. It is *combined* if it is also a broker, and *dedicated*
//! otherwise. A scenario names a combined voter by its broker's id, and a dedicated one by its rack.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_sim::spec::BrokerSpec;
use itertools::Itertools;

use super::account::Account;
use super::java::{Entry, Source};
use super::value::Value;
use crate::file::{Node, ScenarioFile, VOTERS_MAX};

pub(super) const ROLES: &str = "process.roles";
const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";

pub(super) const UNPLACED: &str = "the files do not say which of the scenario's nodes are voters; \
    name them, as in controller.voters = [1, 2, 3]";

/// The facts about the controllers, collected from all files.
#[derive(Clone, Debug, Default)]
pub(super) struct Controllers {
    /// `FILE:LINE` of the latest information; `None` if there is none.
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

    /// Returns `controller.voters` for a scenario with these `brokers`. A scenario's own voters stay, because the files
    /// lack their racks.
    pub(super) fn place_voters(
        &self,
        scenario: &ScenarioFile,
        brokers: &[BrokerSpec],
        account: &mut Account,
    ) -> Option<Value> {
        let place = self.place.as_ref()?;
        // Without racks, no fault of a broker affects a dedicated voter. Either all brokers have a rack, or none.
        let can_fail = self.has_combined || brokers[0].rack.is_some();
        if !can_fail && scenario.voters.is_empty() {
            return None;
        }
        let Some(voters) = self.voters(brokers) else {
            account.note_unused(ROLES, place, UNPLACED);
            return None;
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
                account.note_unused(ROLES, place, reason);
            } else {
                let note =
                    format!("{place}: the scenario's controller.voters replace these voters");
                account.readings.push(note);
            }
            return None;
        }

        let text = format!("[{}]", voters.join(", "));
        account.readings.push(format!(
            "{place}: the quorum is read as controller.voters = {text}"
        ));

        // The settings that describe the quorum now count as one simulated setting.
        let name = "controller.voters".to_owned();
        account.simulated.insert(name.clone());
        for described in [ROLES, VOTERS, BOOTSTRAP] {
            account.not_simulated.remove(described);
        }
        Some(Value {
            name,
            text,
            place: place.clone(),
            source: Source::Written,
            is_default: false,
        })
    }
}
