//! `controller.voters` and `controller.active`.

use isrlab_sim::spec::{self, ClusterSpec, Effect, LinkSet, QuorumSpec, Voter};

use super::Blueprint;
use crate::diagnostic::Problem;
use crate::file::Node;

/// Gives a KRaft cluster its voters, and puts them on their sides of each network partition.
pub(super) fn apply(blueprint: &Blueprint, spec: &mut ClusterSpec) -> Result<(), Problem> {
    let (file, quorum) = (&blueprint.file, build(blueprint)?);
    if quorum.voters.is_empty() || spec.profile.controller.has_zookeeper() {
        return Ok(());
    }
    for (table, fault) in file.faults.iter().zip(&mut spec.faults) {
        let Effect::Links(LinkSet::Between { from, to, .. }, ..) = &mut fault.effect else {
            continue;
        };
        // The controller is on the side of the active voter, unless the fault names it.
        to.retain(|node| *node != spec::Node::Controller || !table.to.is_empty());
        let voters = file.voters.iter().zip(&quorum.voters);
        for (place, voter) in voters.filter(|it| !matches!(it.0, Node::Broker(_))) {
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

fn build(blueprint: &Blueprint) -> Result<QuorumSpec, Problem> {
    let Blueprint { file, root, .. } = blueprint;
    let mut voters: Vec<Voter> = Vec::new();
    for (place, at) in root.zip("controller.voters", &file.voters) {
        let (number, mut faults) = (voters.len() + 1, Vec::new());
        let node = match place {
            &Node::Broker(id) => {
                blueprint.check_brokers(&[id], at)?;
                spec::Node::Broker(id)
            }
            Node::Rack(rack) => {
                blueprint.rack(Some(rack), at)?;
                let of_rack = file
                    .faults
                    .iter()
                    .filter(|it| it.rack.as_ref() == Some(rack));
                faults.extend(of_rack.map(|it| it.name.clone()));
                spec::Node::Voter(format!("{number} in rack {rack}"))
            }
            Node::Controller => spec::Node::Voter(number.to_string()),
            Node::Client(_) => {
                let accepted = "the id of a broker, a rack such as \"rack a\", or \"controller\"";
                return Err(at.problem("is not a place for a voter").accepted(accepted));
            }
        };
        if voters.iter().any(|it| it.node == node) {
            return Err(at
                .problem(format!("names {node} twice"))
                .accepted("each broker once"));
        }
        voters.push(Voter { node, faults });
    }
    let active = file.active_voter.as_ref();
    let first_active = file.voters.iter().position(|it| Some(it) == active);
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
