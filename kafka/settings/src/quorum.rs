//! Derives `controller.voters` from the roles and the voters in a user's files.
//!
//! A *voter* is a member of the KRaft controller quorum. It is *combined* if it is also a broker, and *dedicated*
//! otherwise. A scenario names a combined voter by its broker's id, and a dedicated one by its rack.

use isrlab_scenarios::file::{Node, ScenarioFile, VOTERS_MAX};
use isrlab_scenarios::importer::CONTROLLERS;
use isrlab_scenarios::{UnusedReason, UnusedSetting};
use isrlab_sim::spec::BrokerSpec;
use itertools::Itertools;

use super::account::Account;
use super::entry::Source;
use super::nodes::{BOOTSTRAP, Nodes, ROLES, Roles, Stated, VOTERS};
use super::value::Value;

/// Returns the list of voters that is simulated: that of the lowest id, where lists with ids come first.
fn listed_voters(nodes: &Nodes) -> Option<&Stated<Vec<Option<i32>>>> {
    let lists = nodes.list.iter().flat_map(|node| &node.layout.voters);
    lists.min_by_key(|voters| voters.value.contains(&None))
}

/// Returns the nodes that declare these roles, each with its id and the place of the declaration.
fn declaring(nodes: &Nodes, roles: Roles) -> impl Iterator<Item = (Option<i32>, &String)> {
    nodes.list.iter().filter_map(move |node| {
        let declared = node.layout.roles.as_ref()?;
        (declared.value == roles).then_some((node.id, &declared.place))
    })
}

/// Reports a node that names other voters than the simulated ones. Bootstrap servers need not be all voters.
pub(super) fn other_voters(nodes: &Nodes) -> Option<UnusedSetting> {
    let first = listed_voters(nodes)?;
    let mut lists = nodes.list.iter().flat_map(|node| &node.layout.voters);
    let other = lists.find(|other| !other.value.contains(&None) && other.value != first.value)?;

    let [first_ids, other_ids] = [first, other].map(|list| list.value.iter().flatten().join(", "));
    let reason = format!(
        "{} names {first_ids}, but {} names {other_ids}. isrlab takes the value of the lowest id",
        first.place, other.place
    );
    let statement = format!("the nodes disagree on {VOTERS}");
    let remedy = "the same voters on all nodes".to_owned();
    Some(UnusedSetting::overruled(VOTERS, &other.place, reason).differing(statement, remedy))
}

/// Reports the voters that a file names, and that no file describes.
pub(super) fn voter_without_file(nodes: &Nodes) -> Option<UnusedSetting> {
    let voters = listed_voters(nodes).filter(|_| !nodes.has_file_for_any_controller)?;
    let described = nodes.list.iter().filter(|node| node.file.is_some());
    let has_file = |id: i32| {
        let mut described = described.clone();
        described.any(|node| node.id.map_or(node.roles.has_controller(), |own| own == id))
    };
    let ids = voters.value.iter().flatten();
    let missing = ids.filter(|&&id| !has_file(id)).join(" or ");

    let statement = "the settings of some voters are unknown".to_owned();
    let reason = format!("no file has the id {missing}, and each voter can become the controller");
    let remedy = "--properties with the file or the log of each voter".to_owned();
    let unused = UnusedSetting::overruled(CONTROLLERS, &voters.place, reason);
    (!missing.is_empty()).then(|| unused.differing(statement, remedy))
}

/// Returns the elements of `controller.voters`; `None` if the voters are unknown or too many.
///
/// Combined nodes are the brokers with their ids, or else the first brokers. Dedicated voters get
/// the racks in turn.
fn voters(nodes: &Nodes, brokers: &[BrokerSpec]) -> Option<Vec<String>> {
    let has_combined = declaring(nodes, Roles::Both).next().is_some();
    let mut combined: Vec<Option<i32>> = Vec::new();
    let mut dedicated_count = 0;
    for &id in &listed_voters(nodes)?.value {
        let is_dedicated =
            id.is_some() && declaring(nodes, Roles::Controller).any(|(own, _)| own == id);
        if has_combined && !is_dedicated {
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

/// Returns `kraft.version = 1` if the nodes find their voters through bootstrap servers, and none lists them (KIP-853).
pub(super) fn dynamic_quorum(nodes: &Nodes, account: &mut Account) -> Option<Value> {
    let is_static = listed_voters(nodes).is_some_and(|voters| !voters.value.contains(&None));
    let mut places = nodes.list.iter().flat_map(|node| &node.layout.bootstrap);
    let place = places.next().filter(|_| !is_static)?;
    account.readings.push(format!(
        "{place}: the quorum is dynamic, which is read as kraft.version = 1"
    ));
    Some(Value {
        name: "kraft.version".to_owned(),
        text: "1".to_owned(),
        place: place.clone(),
        source: Source::Written,
        is_default: false,
    })
}

/// Returns `controller.voters` for a scenario with these `brokers`. A scenario's own voters stay, because the files
/// lack their racks.
pub(super) fn place_voters(
    nodes: &Nodes,
    scenario: &ScenarioFile,
    brokers: &[BrokerSpec],
    account: &mut Account,
) -> Option<Value> {
    let combined = declaring(nodes, Roles::Both).next();
    let controller = combined.or(declaring(nodes, Roles::Controller).next());
    let list_place = listed_voters(nodes).map(|voters| &voters.place);
    let place = list_place.or(controller.map(|(_, place)| place))?;

    // Without racks, no fault of a broker affects a dedicated voter. Either all brokers have a rack, or none.
    let can_fail = combined.is_some() || brokers[0].rack.is_some();
    if !can_fail && scenario.voters.is_empty() {
        return None;
    }
    let Some(voters) = voters(nodes, brokers) else {
        account.note_unused(ROLES, place, UnusedReason::UnplacedVoters);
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
            account.note_unused(ROLES, place, UnusedReason::Overruled(reason.into()));
        } else {
            let note = format!("{place}: the scenario's controller.voters replace these voters");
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
