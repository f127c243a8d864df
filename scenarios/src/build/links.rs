//! Builds the network from the `[link.NAME]` tables.
//!
//! A *link* is the path from a client to a broker, with its latency and bandwidth. A follower is a client too.
//! The tables `follower`, `producer`, `controller` and `rack` hold the defaults. A table with another name
//! changes them for one pair of racks or for one client.

use isrlab_sim::engine::SimDuration;
use isrlab_sim::spec::{LinkOverride, LinkSpec, LinksSpec, Node, RackLink};

use super::{Blueprint, mirror, set};
use crate::document::Location;
use crate::file::{DEFAULT_LINKS, Link};
use crate::text::diagnostic::Problem;

// The one-way latencies that `Link` documents as defaults.
const DEFAULT_LATENCY: SimDuration = SimDuration::from_micros(500);
const DEFAULT_CONTROLLER_LATENCY: SimDuration = SimDuration::from_millis(1);

/// Returns the link to the controller, from `[link.controller]`.
pub(super) fn controller(blueprint: &Blueprint) -> LinkSpec {
    let table = blueprint.file.links.get("controller");
    link(table, LinkSpec::constant(DEFAULT_CONTROLLER_LATENCY))
}

/// Returns the default link of producers and consumers, from `[link.producer]`.
pub(super) fn producer(blueprint: &Blueprint) -> LinkSpec {
    let table = blueprint.file.links.get("producer");
    link(table, LinkSpec::constant(DEFAULT_LATENCY))
}

/// Returns all links to brokers.
pub(super) fn build(blueprint: &Blueprint) -> Result<LinksSpec, Problem> {
    let tables = &blueprint.file.links;
    let mut links = LinksSpec {
        follower: link(tables.get("follower"), LinkSpec::constant(DEFAULT_LATENCY)),
        producer: producer(blueprint),
        overrides: vec![],
        racks: vec![],
    };

    // An empty `[link.rack]` counts as absent.
    let rack_table = tables
        .get("rack")
        .filter(|table| **table != Link::default());
    let any_racks = RackLink {
        racks: None,
        follower: link(rack_table, links.follower),
        producer: link(rack_table, links.producer),
        capacity: rack_table.and_then(|table| table.capacity).map(Into::into),
    };

    // Either all brokers have a rack, or none (`brokers::assign_racks`).
    let has_racks = blueprint.brokers[0].rack.is_some();
    // Both the tables and their locations are in the order of the file.
    for ((name, table), at) in tables.iter().zip(&blueprint.root.entry("link").entries) {
        if name == "rack" && rack_table.is_some() && !has_racks {
            let problem = at.problem("has no effect, because the brokers have no racks");
            return Err(problem.accepted("this table together with `racks` or `broker.rack`"));
        }
        if at.has("capacity") && name != "rack" && !at.has("racks") {
            let accepted =
                "`capacity` in [link.rack] or with `racks`; `bandwidth` for each connection";
            return at.refuse("capacity", "applies only between racks", accepted);
        }

        if DEFAULT_LINKS.contains(&name.as_str()) {
            check_default_link(at)?;
        } else if table.racks.is_some() {
            let rack_link = between_racks(blueprint, table, &any_racks, at)?;
            links.racks.push(rack_link);
        } else {
            add_client_links(&mut links, blueprint, name, table, at)?;
        }
    }

    for (table, spec) in blueprint.file.mirrors.iter().zip(&blueprint.lag.mirrors) {
        links
            .overrides
            .extend(mirror::links(table, spec, links.producer));
    }

    // The first matching link applies, so the one for any racks comes last.
    if rack_table.is_some() {
        links.racks.push(any_racks);
    }
    Ok(links)
}

/// Refuses the keys that would limit a default link to some clients, brokers or racks.
fn check_default_link(at: &Location) -> Result<(), Problem> {
    for key in ["client.broker", "client.producer", "broker", "racks"] {
        if at.has(key) {
            let accepted = "a [link.NAME] table with another name";
            return at.refuse(key, "cannot limit a default link", accepted);
        }
    }
    Ok(())
}

/// Adds a link for each client that the table `[link.NAME]` selects.
fn add_client_links(
    links: &mut LinksSpec,
    blueprint: &Blueprint,
    name: &str,
    table: &Link,
    at: &Location,
) -> Result<(), Problem> {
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
    for client in clients {
        links.overrides.push(LinkOverride {
            name: name.to_owned(),
            client,
            broker: table.broker,
            link,
        });
    }
    Ok(())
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
