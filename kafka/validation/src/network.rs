//! Applies a scenario's link latencies and network faults as delays in the proxies, or as dropped packets.
//!
//! A run uses at most one of two means:
//!
//! - A *proxy* in front of each node (`proxy.rs`) passes each message to the [`gate`], which sleeps until it is due.
//! - The *switch* between network namespaces (`cards.rs`) drops the IP packets of the [`dropped_pairs`].
//!
//! If a scenario needs both, the proxies hold the packets until the fault ends. [`adapt_to_harness`] makes the same
//! change to the simulation, so that the two stay comparable.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use isrlab_sim::engine::{RandomStream, SimDuration, SimTime, Streams};
use isrlab_sim::spec::{
    BrokerFault, ClusterSpec, FaultEffect, Impairment, LinkSet, LinkSpec, Node,
};
use itertools::{Itertools, iproduct};

use crate::cards::CLIENTS;
use crate::faults::{drops_packets, is_network_fault, period};
use crate::limits::has_share_group_or_mirror;
use crate::proxy::{DelayHook, ProxiedMessage, ProxyDirection};

/// The latency of a link to a broker, if the scenario sets none.
const BROKER_LATENCY: SimDuration = SimDuration::from_micros(500);
/// The latency of a link to the controller, if the scenario sets none.
const CONTROLLER_LATENCY: SimDuration = SimDuration::from_micros(1_000);
/// Held messages pass this long after the scenario's end. The final logs are read from the disks, so none may pass
/// before the brokers are killed.
const RELEASE_DELAY: SimDuration = SimDuration::from_secs(2);

/// Returns the links that differ from the defaults, with their names. Default links get no extra delay.
pub(crate) fn custom_links(spec: &ClusterSpec) -> Vec<(&str, &LinkSpec)> {
    let mut links = Vec::new();
    if spec.links.follower != LinkSpec::constant(BROKER_LATENCY) {
        links.push(("follower", &spec.links.follower));
    }
    if spec.links.producer != LinkSpec::constant(BROKER_LATENCY) {
        links.push(("producer", &spec.links.producer));
    }
    if spec.controller_link != LinkSpec::constant(CONTROLLER_LATENCY) {
        links.push(("controller", &spec.controller_link));
    }

    for custom in &spec.links.overrides {
        links.push((custom.name.as_str(), &custom.link));
    }
    links
}

/// Whether the scenario has latencies or network faults that only proxies can apply.
pub(crate) fn needs_proxies(spec: &ClusterSpec) -> bool {
    !custom_links(spec).is_empty()
        || spec
            .faults
            .iter()
            .any(|fault| is_network_fault(fault) && !drops_packets(fault))
}

/// Changes a cluster to the one that the harness sets up. Every simulation of a real run needs this.
pub(crate) fn adapt_to_harness(spec: &mut ClusterSpec) {
    spec.has_warm_producers = true;
    if !spec.quorum.voters.is_empty() {
        spec.quorum.first_active.get_or_insert(0);
    }
    // A real controller always runs in a broker.
    if spec.profile.controller.has_zookeeper() && spec.quorum.hosts.is_empty() {
        spec.quorum.hosts = spec.brokers.iter().map(|broker| broker.id).collect();
    }
    if obstacle_to_dropping(spec).is_some() {
        for fault in &mut spec.faults {
            if let FaultEffect::Links {
                how: how @ Impairment::Drop,
                ..
            } = &mut fault.effect
            {
                *how = Impairment::Stall;
            }
        }
    }
    hide_socket_buffers(spec);
}

/// Returns the feature because of which proxies must hold the packets that the scenario wants to drop.
pub(crate) fn obstacle_to_dropping(spec: &ClusterSpec) -> Option<&'static str> {
    // All clients run in one process, so they have one address.
    let separates_clients = spec.faults.iter().any(|fault| {
        let FaultEffect::Links {
            links: LinkSet::Between { from, to, .. },
            ..
        } = &fault.effect
        else {
            return false;
        };
        let mut sides = clients(spec).map(|client| (from.contains(&client), to.contains(&client)));
        !sides.all_equal()
    });

    if !spec.faults.iter().any(drops_packets) {
        None
    } else if needs_proxies(spec) {
        Some("a latency or another fault of a link")
    } else if spec.profile.controller.has_zookeeper() {
        // The switch would also cut off the controller, which runs in some broker.
        Some("ZooKeeper")
    } else if has_share_group_or_mirror(spec) {
        Some("a [[share-group]] or a [[mirror]]")
    } else {
        separates_clients.then_some("clients on different sides")
    }
}

fn clients(spec: &ClusterSpec) -> impl Iterator<Item = Node> {
    let producers = spec.producers.iter().map(|producer| &producer.name);
    producers
        .chain(spec.reader_names())
        .cloned()
        .map(Node::Client)
}

/// Returns each sender and receiver whose packets are dropped at a time. The faults must happen once each.
pub(crate) fn dropped_pairs(
    spec: &ClusterSpec,
    controller: Option<i32>,
    now: SimTime,
) -> BTreeSet<(i32, i32)> {
    let id = |node: &Node| match node {
        Node::Broker(id) => Some(*id),
        Node::Client(_) => Some(CLIENTS),
        _ => controller,
    };

    let mut pairs = BTreeSet::new();
    for fault in &spec.faults {
        let FaultEffect::Links { links, .. } = &fault.effect else {
            continue;
        };
        let LinkSet::Between {
            from,
            to,
            both_ways,
        } = links
        else {
            continue;
        };
        if !drops_packets(fault) || !period(fault).contains(&now) {
            continue;
        }

        let senders = from.iter().filter_map(id);
        let receivers = to.iter().filter_map(id);
        for (sender, receiver) in iproduct!(senders, receivers) {
            pairs.insert((sender, receiver));
            if *both_ways {
                pairs.insert((receiver, sender));
            }
        }
    }

    // The operator runs beside the clients, and always reaches the controller.
    if let Some(id) = controller {
        pairs.retain(|pair| ![(CLIENTS, id), (id, CLIENTS)].contains(pair));
    }
    pairs
}

/// Removes the limit of socket buffers from a simulation whose real run has proxies.
///
/// A proxy acknowledges data before it delays it. So a real connection carries any amount in one round trip.
fn hide_socket_buffers(spec: &mut ClusterSpec) {
    if !needs_proxies(spec) {
        return;
    }

    let largest = i32::MAX as u64;
    let settings = &mut spec.replication;
    settings.socket_send_buffer = largest;
    settings.socket_receive_buffer = largest;
    settings.replica_socket_receive_buffer = largest;

    for producer in &mut spec.producers {
        producer.settings.send_buffer = largest;
    }
    for consumer in &mut spec.consumers {
        consumer.client.consumer.receive_buffer = largest;
    }
    for group in &mut spec.lag.share_groups {
        group.client.consumer.receive_buffer = largest;
    }
}

/// Returns the scenario's name for a client of a mirror's task, if Connect gives it this `client.id`.
fn mirror_client(spec: &ClusterSpec, id: &str) -> Option<String> {
    let (task, role) = match id.strip_prefix("connector-producer-") {
        Some(task) => (task, "producer"),
        None => (id.strip_suffix("|replication-consumer")?, "consumer"),
    };
    let mirror = spec.lag.mirrors.first()?;
    let number = &task[task.rfind('-')?..];
    let suffix = if mirror.tasks > 1 { number } else { "" };
    Some(format!("{}.{role}{suffix}", mirror.name))
}

/// Returns a gate that delays messages from `start` until the scenario ends, or `None` if no proxy is needed.
pub(crate) fn gate(
    spec: ClusterSpec,
    controller: Option<i32>,
    start: Arc<OnceLock<Instant>>,
) -> Option<DelayHook> {
    if !needs_proxies(&spec) {
        return None;
    }

    let released = spec.end_of_load() + RELEASE_DELAY;
    let random = Mutex::new(Streams::new(0).stream("proxies", "latency"));
    Some(Arc::new(move |message: &ProxiedMessage| {
        // Nothing is delayed during the warm-up.
        let Some(&start) = start.get() else { return };

        // Only the client id shows who opened the connection.
        let (client_broker, server) = if Some(message.server) == controller {
            (message.controller_client(), Node::Controller)
        } else {
            (message.follower(), Node::Broker(message.server))
        };
        let name = mirror_client(&spec, &message.client).unwrap_or_else(|| message.client.clone());
        let client = client_broker.map_or(Node::Client(name), Node::Broker);

        let sent =
            SimTime::from_nanos(message.sent.saturating_duration_since(start).as_nanos() as u64);
        let link_arrival = {
            let mut random = random.lock().expect("no thread panics with the lock");
            arrival(
                &spec,
                [&client, &server],
                message.direction,
                sent,
                &mut random,
            )
        };

        // A broker fetches metadata on a connection of its own.
        let metadata_delays = spec.faults.iter().filter(|fault| {
            let FaultEffect::Brokers(target, BrokerFault::MetadataDelay(_)) = &fault.effect else {
                return false;
            };
            target.ids() == client_broker.as_slice()
                && fault.schedule.at <= sent
                && message.client.starts_with("raft-client-")
        });
        let arrives = metadata_delays
            .map(|fault| period(fault).end)
            .fold(link_arrival, Ord::max);

        let due_after = Duration::from_nanos(arrives.min(released).as_nanos());
        std::thread::sleep(due_after.saturating_sub(start.elapsed()));
    }))
}

/// Returns the time at which a message arrives. `ends` are the client and the server of its connection.
fn arrival(
    spec: &ClusterSpec,
    ends: [&Node; 2],
    direction: ProxyDirection,
    sent: SimTime,
    random: &mut RandomStream,
) -> SimTime {
    let link = link_between(spec, ends);
    let latency = match direction {
        ProxyDirection::Request => link.request_latency,
        ProxyDirection::Response => link.response_latency,
    };
    let mut latency = latency.sample(random);

    let is_affected = |links: &LinkSet| {
        let [requests, responses] = links.directions(ends);
        match direction {
            ProxyDirection::Request => requests,
            ProxyDirection::Response => responses,
        }
    };
    let mut held_until = sent;
    for fault in &spec.faults {
        if let FaultEffect::Links { links, how, .. } = &fault.effect
            && period(fault).contains(&sent)
            && is_affected(links)
        {
            match *how {
                Impairment::Stall => held_until = held_until.max(period(fault).end),
                Impairment::Delay(extra) => latency += extra,
                Impairment::Jitter(_) | Impairment::Loss(_) | Impairment::Drop => {
                    unreachable!("no plan with proxies has it")
                }
            }
        }
    }
    held_until.max(sent + latency)
}

/// Returns the link of a connection: the first override that matches, or else the link for its kind.
fn link_between<'a>(spec: &'a ClusterSpec, [client, server]: [&Node; 2]) -> &'a LinkSpec {
    if let Node::Broker(id) = *server {
        for custom in &spec.links.overrides {
            if custom.client == *client && custom.broker.is_none_or(|broker| broker == id) {
                return &custom.link;
            }
        }
    }

    match (client, server) {
        (_, Node::Controller) => &spec.controller_link,
        (Node::Broker(_), _) => &spec.links.follower,
        _ => &spec.links.producer,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_are_dropped_unless_the_clients_are_separated() {
        let dropped = |sides: &str, second| {
            let text = format!(
                "title = 't'\nduration = '9s'\nbrokers = 2\ntopic = [{{ name = 't', replicas = [1, 2] }}]\n\
                 producer = [{{ name = 'p', rate = '1/s' }}]\nconsumer = [{{ name = 'c' }}]\n\
                 fault = [{{ name = 'f', kind = 'partition', {sides}, at = '1s', for = '1s' }}]"
            );
            let scenario = isrlab_scenarios::Scenario::parse(&text, "cut").unwrap();
            let plan = crate::RealRunPlan::new(&scenario, &"4.4.0".parse().unwrap()).unwrap();
            assert_eq!(plan.notes.len(), usize::from(needs_proxies(&plan.spec)));
            dropped_pairs(&plan.spec, Some(3), SimTime::from_secs(second))
                .into_iter()
                .collect::<Vec<_>>()
        };
        assert_eq!(dropped("from = 1, to = 2", 1), [(1, 2), (2, 1)]);
        assert_eq!(dropped("from = 1, to = 2", 2), []);
        assert_eq!(
            dropped("from = [1, 2, 'p', 'c']", 1),
            [(1, 3), (2, 3), (3, 1), (3, 2)]
        );
        assert_eq!(dropped("from = [1, 'p']", 1), []);
    }

    #[test]
    fn a_stall_holds_only_its_link() {
        let text = "title = 't'\nduration = '9s'\nbrokers = 3\ntopic = [{ name = 't', replicas = [1, 2, 3] }]\n\
                    link.follower = { 'request.latency' = '1ms', 'response.latency' = '7ms' }\n\
                    fault = [{ name = 'f', kind = 'link-stall', 'client.broker' = 3, at = '1s', for = '1s' }]";
        let scenario = isrlab_scenarios::Scenario::parse(text, "stall").unwrap();
        let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        let arrives = |follower, direction, ms| {
            arrival(
                &spec,
                [&Node::Broker(follower), &Node::Broker(1)],
                direction,
                SimTime::from_millis(ms),
                &mut Streams::new(0).stream("test", "latency"),
            )
            .as_millis()
        };
        assert_eq!(
            [500, 1_500, 2_500].map(|ms| arrives(3, ProxyDirection::Request, ms)),
            [501, 2_000, 2_501]
        );
        assert_eq!(arrives(2, ProxyDirection::Response, 1_500), 1_507);
    }
}
