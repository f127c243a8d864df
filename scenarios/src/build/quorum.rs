//! Places the controller by `controller.voters` and `controller.active`.
//!
//! The file gives the *place* of each voter. A broker's id means that the voter shares that broker's process.
//! `"rack a"` is a *dedicated* voter in that rack, and `"controller"` is a dedicated voter in no rack.
//! With ZooKeeper the controller runs in a broker, unless `controller.active` is `"controller"`.

use isrlab_sim::spec::{self, ClusterSpec, FaultEffect, LinkSet, QuorumSpec, Voter};

use super::Blueprint;
use crate::file::Node;
use crate::text::diagnostic::Problem;

const PLACES: &str = "the id of a broker, a rack such as \"rack a\", or \"controller\"";

/// Gives a cluster its hosts or its voters, and puts the voters on their sides of each network partition.
pub(super) fn apply(blueprint: &Blueprint, spec: &mut ClusterSpec) -> Result<(), Problem> {
    let file = &blueprint.file;
    let quorum = build(blueprint)?;
    if spec.profile.controller.has_zookeeper() {
        spec.quorum.hosts = hosts(blueprint, spec)?;
        return Ok(());
    }

    // Without voters, the one controller is in no broker.
    let is_placed = match &file.active_voter {
        Some(Node::Controller) if quorum.voters.is_empty() => true,
        active => active.is_none() || quorum.first_active.is_some(),
    };
    if !is_placed {
        let accepted = "an element of controller.voters, or a profile with ZooKeeper";
        return blueprint
            .root
            .refuse("controller.active", "is not a voter", accepted);
    }
    if quorum.voters.is_empty() {
        return Ok(());
    }

    for (table, fault) in file.faults.iter().zip(&mut spec.faults) {
        let FaultEffect::Links {
            links: LinkSet::Between { from, to, .. },
            ..
        } = &mut fault.effect
        else {
            continue;
        };

        // An empty `to` means all other nodes. The controller is not among them: it is on the side of
        // the active voter, unless the fault names it.
        if table.to.is_empty() {
            to.retain(|node| *node != spec::Node::Controller);
        }

        // If the fault lists no broker id, or has no `to`, "controller" means the site of that name. Otherwise it
        // means the controllers of all voters, without the links between them.
        let mut named = table.from.iter().chain(&table.to);
        let is_between_sites = !named.any(|node| matches!(node, Node::Broker(_)));
        let names_site = is_between_sites || table.to.is_empty();
        if names_site && file.voters.contains(&Node::Controller) {
            from.retain(|node| *node != spec::Node::Controller);
            to.retain(|node| *node != spec::Node::Controller);
        }

        for (place, voter) in file.voters.iter().zip(&quorum.voters) {
            // A voter in a broker's process is on that broker's side already.
            if matches!(place, Node::Broker(_)) {
                continue;
            }
            if table.from.contains(place) {
                from.push(voter.node.clone());
            } else if table.to.contains(place) || table.to.is_empty() {
                to.push(voter.node.clone());
            }
        }
    }

    spec.quorum = quorum;
    Ok(())
}

/// Returns the ids of the brokers that may be the first controller of a cluster with ZooKeeper.
fn hosts(blueprint: &Blueprint, spec: &ClusterSpec) -> Result<Vec<i32>, Problem> {
    let at = blueprint.root.entry("controller.active");
    let mut brokers: Vec<_> = spec.brokers.iter().collect();
    match &blueprint.file.active_voter {
        None => {}
        Some(Node::Controller) => brokers.clear(),
        Some(Node::Broker(id)) => {
            blueprint.check_brokers(&[*id], at)?;
            brokers.retain(|broker| broker.id == *id);
        }
        Some(Node::Rack(rack)) => {
            blueprint.rack(Some(rack), at)?;
            brokers.retain(|broker| broker.rack.as_ref() == Some(rack));
        }
        Some(Node::Client(_)) => {
            return Err(at
                .problem("is not a place for a controller")
                .accepted(PLACES));
        }
    }
    Ok(brokers.iter().map(|broker| broker.id).collect())
}

/// Resolves the place of each voter, and finds the voter that is active at time 0.
fn build(blueprint: &Blueprint) -> Result<QuorumSpec, Problem> {
    let Blueprint { file, root, .. } = blueprint;
    let mut voters: Vec<Voter> = Vec::new();
    for (place, at) in root.zip("controller.voters", &file.voters) {
        let number = voters.len() + 1;
        let mut faults = Vec::new();
        let mut own_rack = None;
        let node = match place {
            &Node::Broker(id) => {
                blueprint.check_brokers(&[id], at)?;
                spec::Node::Broker(id)
            }
            Node::Rack(rack) => {
                blueprint.rack(Some(rack), at)?;
                own_rack = Some(rack.clone());
                // The faults of a rack also affect its dedicated voters.
                let of_rack = file
                    .faults
                    .iter()
                    .filter(|fault| fault.rack.as_ref() == Some(rack));
                faults.extend(of_rack.map(|fault| fault.name.clone()));
                spec::Node::Voter(format!("{number} in rack {rack}"))
            }
            Node::Controller => spec::Node::Voter(number.to_string()),
            Node::Client(_) => {
                return Err(at.problem("is not a place for a voter").accepted(PLACES));
            }
        };

        if voters.iter().any(|voter| voter.node == node) {
            return Err(at
                .problem(format!("names {node} twice"))
                .accepted("each broker once"));
        }
        voters.push(Voter {
            node,
            rack: own_rack,
            faults,
        });
    }

    let active = file.active_voter.as_ref();
    let first_active = file.voters.iter().position(|place| Some(place) == active);
    Ok(QuorumSpec {
        voters,
        first_active,
        hosts: Vec::new(),
    })
}
