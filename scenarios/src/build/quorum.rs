//! Builds the KRaft controller quorum from `controller.voters` and `controller.active`.
//!
//! The file gives the *place* of each voter. A broker's id means that the voter shares that broker's process.
//! `"rack a"` is a *dedicated* voter in that rack, and `"controller"` is a dedicated voter in no rack.

use isrlab_sim::spec::{self, ClusterSpec, FaultEffect, LinkSet, QuorumSpec, Voter};

use super::Blueprint;
use crate::file::Node;
use crate::text::diagnostic::Problem;

/// Gives a KRaft cluster its voters, and puts them on their sides of each network partition.
pub(super) fn apply(blueprint: &Blueprint, spec: &mut ClusterSpec) -> Result<(), Problem> {
    let file = &blueprint.file;
    let quorum = build(blueprint)?;
    if quorum.voters.is_empty() || spec.profile.controller.has_zookeeper() {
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
        // means whichever voter is active.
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

/// Resolves the place of each voter, and finds the voter that is active at time 0.
fn build(blueprint: &Blueprint) -> Result<QuorumSpec, Problem> {
    let Blueprint { file, root, .. } = blueprint;
    let mut voters: Vec<Voter> = Vec::new();
    for (place, at) in root.zip("controller.voters", &file.voters) {
        let number = voters.len() + 1;
        let mut faults = Vec::new();
        let node = match place {
            &Node::Broker(id) => {
                blueprint.check_brokers(&[id], at)?;
                spec::Node::Broker(id)
            }
            Node::Rack(rack) => {
                blueprint.rack(Some(rack), at)?;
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
                let accepted = "the id of a broker, a rack such as \"rack a\", or \"controller\"";
                return Err(at.problem("is not a place for a voter").accepted(accepted));
            }
        };

        if voters.iter().any(|voter| voter.node == node) {
            return Err(at
                .problem(format!("names {node} twice"))
                .accepted("each broker once"));
        }
        voters.push(Voter { node, faults });
    }

    let active = file.active_voter.as_ref();
    let first_active = file.voters.iter().position(|place| Some(place) == active);
    if active.is_some() && first_active.is_none() {
        return root.refuse(
            "controller.active",
            "is not a voter",
            "an element of controller.voters",
        );
    }
    Ok(QuorumSpec {
        voters,
        first_active,
    })
}
