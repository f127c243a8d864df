//! Applies a scenario's link latencies and network faults as delays in the proxies.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use isrlab_sim::engine::{SimDuration, SimTime, Stream, Streams};
use isrlab_sim::spec::{BrokerFault, ClusterSpec, Effect, Impairment, LinkSpec, Node};

use crate::faults::{is_network_fault, period};
use crate::proxy::{Gate, Message};

/// Returns the links that differ from the defaults, with their names. Default links get no extra delay.
pub(crate) fn custom_links(spec: &ClusterSpec) -> Vec<(&str, &LinkSpec)> {
    let defaults = [
        ("follower", &spec.links.follower, 500),
        ("producer", &spec.links.producer, 500),
        ("controller", &spec.controller_link, 1_000),
    ];
    let changed = defaults.into_iter().filter(|(_, link, latency_us)| {
        **link != LinkSpec::constant(SimDuration::from_micros(*latency_us))
    });
    let overrides = spec
        .links
        .overrides
        .iter()
        .map(|other| (other.name.as_str(), &other.link));
    changed
        .map(|(name, link, _)| (name, link))
        .chain(overrides)
        .collect()
}

/// Whether the scenario has latencies or network faults, which only proxies can apply.
pub(crate) fn needs_proxies(spec: &ClusterSpec) -> bool {
    let mut faults = spec.faults.iter();
    !custom_links(spec).is_empty() || faults.any(is_network_fault)
}

/// Removes the limit of socket buffers from a simulation whose real run has proxies.
///
/// A proxy acknowledges data before it delays it. So a real connection carries any amount in one round trip.
pub(crate) fn hide_socket_buffers(spec: &mut ClusterSpec) {
    if !needs_proxies(spec) {
        return;
    }
    let (settings, largest) = (&mut spec.replication, i32::MAX as u64);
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
    let (mirror, number) = (spec.lag.mirrors.first()?, &task[task.rfind('-')?..]);
    let suffix = if mirror.tasks > 1 { number } else { "" };
    Some(format!("{}.{role}{suffix}", mirror.name))
}

/// Returns a gate that delays messages from `start` until the scenario ends, or `None` if no proxy is needed.
pub(crate) fn gate(
    spec: ClusterSpec,
    controller: i32,
    start: Arc<OnceLock<Instant>>,
) -> Option<Gate> {
    if !needs_proxies(&spec) {
        return None;
    }
    // The final logs are read from the disks, so no message may pass before the brokers are killed.
    let released = spec.end_of_load() + SimDuration::from_secs(2);
    let random = Mutex::new(Streams::new(0).stream("proxies", "latency"));
    Some(Arc::new(move |message: &Message| {
        let Some(&start) = start.get() else { return };
        let (broker, server) = if message.server == controller {
            (message.controller_client(), Node::Controller)
        } else {
            (message.follower(), Node::Broker(message.server))
        };
        let name = mirror_client(&spec, &message.client).unwrap_or_else(|| message.client.clone());
        let client = broker.map_or(Node::Client(name), Node::Broker);
        let sent =
            SimTime::from_nanos(message.sent.saturating_duration_since(start).as_nanos() as u64);
        let arrives = {
            let mut random = random.lock().expect("no thread panics with the lock");
            arrival(
                &spec,
                [&client, &server],
                message.is_response,
                sent,
                &mut random,
            )
        };
        // A broker fetches metadata on a connection of its own.
        let delays = spec.faults.iter().filter(|fault| {
            let Effect::Brokers(target, BrokerFault::MetadataDelay(_)) = &fault.effect else {
                return false;
            };
            target.ids() == broker.as_slice()
                && fault.schedule.at <= sent
                && message.client.starts_with("raft-client-")
        });
        let arrives = delays.map(|it| period(it).end).fold(arrives, Ord::max);
        let arrives = Duration::from_nanos(arrives.min(released).as_nanos());
        std::thread::sleep(arrives.saturating_sub(start.elapsed()));
    }))
}

/// Returns the time at which a message arrives. `ends` are the client and the server of its connection.
fn arrival(
    spec: &ClusterSpec,
    ends: [&Node; 2],
    is_response: bool,
    sent: SimTime,
    random: &mut Stream,
) -> SimTime {
    let link = link_between(spec, ends);
    let latency = if is_response {
        link.response_latency
    } else {
        link.request_latency
    };
    let mut latency = latency.sample(random);
    let mut held_until = sent;
    for fault in &spec.faults {
        if let Effect::Links(links, how, _) = &fault.effect
            && period(fault).contains(&sent)
            && links.directions(ends)[usize::from(is_response)]
        {
            match *how {
                Impairment::Stall => held_until = held_until.max(period(fault).end),
                Impairment::Delay(extra) => latency += extra,
                Impairment::Loss(_) => unreachable!("the plan refuses it"),
            }
        }
    }
    held_until.max(sent + latency)
}

fn link_between<'a>(spec: &'a ClusterSpec, ends: [&Node; 2]) -> &'a LinkSpec {
    let other = spec.links.overrides.iter().find(|other| {
        other.client == *ends[0]
            && matches!(*ends[1], Node::Broker(id) if other.broker.is_none_or(|it| it == id))
    });
    match (other, ends) {
        (Some(other), _) => &other.link,
        (_, [_, Node::Controller]) => &spec.controller_link,
        (_, [Node::Broker(_), _]) => &spec.links.follower,
        _ => &spec.links.producer,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_holds_only_its_link() {
        let text = "title = 't'\nduration = '9s'\nbrokers = 3\ntopic = [{ name = 't', replicas = [1, 2, 3] }]\n\
                    link.follower = { 'request.latency' = '1ms', 'response.latency' = '7ms' }\n\
                    fault = [{ name = 'f', kind = 'link-stall', 'client.broker' = 3, at = '1s', for = '1s' }]";
        let scenario = isrlab_scenarios::Scenario::parse(text, "stall").unwrap();
        let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
        let arrives = |follower, is_response, ms| {
            arrival(
                &spec,
                [&Node::Broker(follower), &Node::Broker(1)],
                is_response,
                SimTime::from_millis(ms),
                &mut Streams::new(0).stream("test", "latency"),
            )
            .as_millis()
        };
        assert_eq!(
            [500, 1_500, 2_500].map(|ms| arrives(3, false, ms)),
            [501, 2_000, 2_501]
        );
        assert_eq!(arrives(2, true, 1_500), 1_507);
    }
}
