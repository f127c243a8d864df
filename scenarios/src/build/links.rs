//! The `[link.NAME]` tables.

use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{LinkOverride, LinkSpec, LinksSpec, Node, RackLink};

use super::{Blueprint, mirror, set};
use crate::diagnostic::Problem;
use crate::document::Location;
use crate::file::{DEFAULT_LINKS, Link};

/// Returns the link to the controller, from `[link.controller]`.
pub(super) fn controller(blueprint: &Blueprint) -> LinkSpec {
    link(
        blueprint.file.links.get("controller"),
        LinkSpec::constant(SimDuration::from_millis(1)),
    )
}

/// Returns `[link.follower]` or `[link.producer]`.
pub(super) fn default(blueprint: &Blueprint, name: &str) -> LinkSpec {
    let latency = SimDuration::from_micros(500);
    link(blueprint.file.links.get(name), LinkSpec::constant(latency))
}

pub(super) fn build(blueprint: &Blueprint) -> Result<LinksSpec, Problem> {
    let tables = &blueprint.file.links;
    let mut links = LinksSpec {
        follower: default(blueprint, "follower"),
        producer: default(blueprint, "producer"),
        overrides: vec![],
        racks: vec![],
    };
    let rack = tables.get("rack").filter(|it| **it != Link::default());
    let any_racks = RackLink {
        racks: None,
        follower: link(rack, links.follower),
        producer: link(rack, links.producer),
        capacity: rack.and_then(|it| it.capacity).map(Into::into),
    };
    for ((name, table), at) in tables.iter().zip(&blueprint.root.entry("link").entries) {
        if name == "rack" && rack.is_some() && blueprint.brokers[0].rack.is_none() {
            let problem = at.problem("has no effect, because the brokers have no racks");
            return Err(problem.accepted("this table together with `racks` or `broker.rack`"));
        }
        if at.has("capacity") && name != "rack" && !at.has("racks") {
            let accepted =
                "`capacity` in [link.rack] or with `racks`; `bandwidth` for each connection";
            return at.refuse("capacity", "applies only between racks", accepted);
        }
        if DEFAULT_LINKS.contains(&name.as_str()) {
            match ["client.broker", "client.producer", "broker", "racks"]
                .into_iter()
                .find(|key| at.has(key))
            {
                Some(key) => {
                    return at.refuse(
                        key,
                        "cannot limit a default link",
                        "a [link.NAME] table with another name",
                    );
                }
                None => continue,
            }
        }
        if table.racks.is_some() {
            links
                .racks
                .push(between_racks(blueprint, table, &any_racks, at)?);
            continue;
        }
        let accepted = "client.broker or client.producer: the sender of requests over the link";
        at.require_one_of(["client.broker", "client.producer"], accepted)?;
        blueprint.check_brokers(table.broker.as_slice(), at.entry("broker"))?;
        blueprint.check_brokers(table.client_broker.as_slice(), at.entry("client.broker"))?;
        let (clients, default): (Vec<Node>, _) = match &table.client_producer {
            Some(producer) => {
                let names = blueprint.clients_named(producer, at.entry("client.producer"))?;
                (
                    names.into_iter().map(Node::Client).collect(),
                    links.producer,
                )
            }
            None => (
                table.client_broker.into_iter().map(Node::Broker).collect(),
                links.follower,
            ),
        };
        let link = link(Some(table), default);
        let broker = table.broker;
        links
            .overrides
            .extend(clients.into_iter().map(|client| LinkOverride {
                name: name.clone(),
                client,
                broker,
                link,
            }));
    }
    for (table, spec) in blueprint.file.mirrors.iter().zip(&blueprint.lag.mirrors) {
        links
            .overrides
            .extend(mirror::links(table, spec, links.producer));
    }
    // An override of any link adds an empty `[link.rack]`.
    if rack.is_some() {
        links.racks.push(any_racks);
    }
    Ok(links)
}

/// Converts a table with `racks`.
fn between_racks(
    blueprint: &Blueprint,
    table: &Link,
    default: &RackLink,
    at: &Location,
) -> Result<RackLink, Problem> {
    for key in ["client.broker", "client.producer", "broker"] {
        at.forbid_both(["racks", key])?;
    }
    let racks = table.racks.clone().unwrap_or_default();
    for (rack, at) in at.zip("racks", &racks) {
        blueprint.rack(Some(rack), at)?;
    }
    if racks[0] == racks[1] {
        return at.refuse("racks", "names one rack twice", "two different racks");
    }
    Ok(RackLink {
        racks: Some(racks),
        follower: link(Some(table), default.follower),
        producer: link(Some(table), default.producer),
        capacity: table.capacity.map(Into::into).or(default.capacity),
    })
}

/// Applies the table's values to the defaults in `link`.
fn link(table: Option<&Link>, mut link: LinkSpec) -> LinkSpec {
    if let Some(table) = table {
        set(
            &mut link.request_latency,
            table.request_latency.or(table.latency),
        );
        set(
            &mut link.response_latency,
            table.response_latency.or(table.latency),
        );
        set(&mut link.bandwidth, table.bandwidth.map(u64::from));
    }
    link
}
