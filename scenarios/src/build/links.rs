//! The `[link.NAME]` tables.

use isrlab_sim::cluster::spec::{LinkEnd, LinkOverride, LinkSpec, LinksSpec};
use isrlab_sim::engine::SimDuration;

use super::{Blueprint, mirror, set};
use crate::diagnostic::Problem;
use crate::file::{DEFAULT_LINKS, Link};

/// Returns the link to the controller, from `[link.controller]`.
pub(super) fn controller(blueprint: &Blueprint) -> LinkSpec {
    link(
        blueprint.file.links.get("controller"),
        LinkSpec::constant(SimDuration::from_millis(1)),
    )
}

pub(super) fn build(blueprint: &Blueprint) -> Result<LinksSpec, Problem> {
    let tables = &blueprint.file.links;
    let default = |name| {
        link(
            tables.get(name),
            LinkSpec::constant(SimDuration::from_micros(500)),
        )
    };
    let mut links = LinksSpec {
        follower: default("follower"),
        producer: default("producer"),
        overrides: vec![],
    };
    for (name, table) in tables {
        let at = blueprint.root.entry("link").entry(name);
        if DEFAULT_LINKS.contains(&name.as_str()) {
            match ["client.broker", "client.producer", "broker"]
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
        let accepted = "client.broker or client.producer: the sender of requests over the link";
        at.require_one_of(["client.broker", "client.producer"], accepted)?;
        blueprint.check_brokers(table.broker.as_slice(), at.entry("broker"))?;
        blueprint.check_brokers(table.client_broker.as_slice(), at.entry("client.broker"))?;
        let (clients, default): (Vec<LinkEnd>, _) = match &table.client_producer {
            Some(producer) => {
                let names = blueprint.producers_named(producer, at.entry("client.producer"))?;
                (
                    names.into_iter().map(LinkEnd::Client).collect(),
                    links.producer,
                )
            }
            None => (
                table
                    .client_broker
                    .into_iter()
                    .map(LinkEnd::Broker)
                    .collect(),
                links.follower,
            ),
        };
        let (link, broker) = (link(Some(table), default), table.broker);
        links
            .overrides
            .extend(clients.into_iter().map(|client| LinkOverride {
                name: name.clone(),
                client,
                broker,
                link,
            }));
    }
    for table in &blueprint.file.mirrors {
        links.overrides.extend(mirror::links(table, links.producer));
    }
    Ok(links)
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
        set(
            &mut link.bandwidth,
            table.bandwidth.map(|bandwidth| bandwidth.0),
        );
    }
    link
}
