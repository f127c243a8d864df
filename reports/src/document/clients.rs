//! Differences between the clients of compared profiles. They can explain a result that would
//! otherwise be attributed to the brokers.

use super::{Block, Place, Section, grouped, human, sections};
use crate::folder::Manifest;
use isrlab_sim::cluster::ClusterSpec;
use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Acks;

/// Settings that the note names. The manifest has all of them.
const NAMED_MAX: usize = 6;

/// Names the client settings that differ between clusters, with their values: `acks 1 or all`.
pub fn differences(specs: &[ClusterSpec]) -> Vec<String> {
    let by_client =
        grouped(specs.iter().flat_map(settings).map(|(client, name, value)| ((client, name), value)));
    let found = by_client.into_iter().filter_map(|((_, name), values)| {
        let values = distinct(values);
        (values.len() > 1).then(|| format!("{name} {}", values.join(" or ")))
    });
    distinct(found.collect())
}

pub fn section(manifest: &Manifest) -> Option<Section> {
    let (variants, differences) = (sections::variants(manifest).1, &manifest.client_differences);
    let mut named = differences[..differences.len().min(NAMED_MAX)].join(", ");
    if differences.len() > NAMED_MAX {
        named += &format!(", and {} more", differences.len() - NAMED_MAX);
    }
    let note = (!named.is_empty())
        .then(|| Block::Note(format!("These {variants} also differ in their clients: {named}.")));
    Section::of("clients", "Clients", Place::Everywhere, note.into_iter().collect())
}

fn distinct(texts: Vec<String>) -> Vec<String> {
    grouped(texts.into_iter().map(|text| (text, ()))).into_iter().map(|(text, _)| text).collect()
}

/// The client, name and value of each setting whose default depends on the version. Of equal
/// producers in a row, such as clones, only the first is listed.
fn settings(spec: &ClusterSpec) -> Vec<(&str, &'static str, String)> {
    let time = |time: SimDuration| human::duration(time.as_nanos() as f64 / 1e6);
    let flag = |is_on: bool| if is_on { "on" } else { "off" }.to_owned();
    let limit =
        |value: u64| if value >= i32::MAX as u64 { "unlimited".to_owned() } else { value.to_string() };
    let mut all = Vec::new();
    for clones in spec.producers.chunk_by(|one, next| one.settings == next.settings) {
        let of = &clones[0].settings;
        let acks = match of.acks {
            Acks::None => "0",
            Acks::Leader => "1",
            Acks::All => "all",
        };
        let delivery = if of.rules.delivery_timeout { time(of.delivery_timeout) } else { "none".to_owned() };
        let values = [
            ("acks", acks.to_owned()),
            ("idempotence", flag(of.enable_idempotence)),
            ("retries", limit(of.retries.into())),
            ("linger.ms", time(of.linger)),
            ("request.timeout.ms", time(of.request_timeout)),
            ("delivery.timeout.ms", delivery),
            ("reconnect.backoff.max.ms", time(of.reconnect_backoff_max)),
            ("exponential backoff", flag(of.rules.exponential_backoff)),
            ("leader discovery", flag(of.rules.leader_discovery)),
            ("connection setup timeout", time(of.connection_setup_timeout)),
            ("rebootstrap", flag(of.rules.rebootstrap)),
        ];
        all.extend(values.map(|(name, value)| (clones[0].name.as_str(), name, value)));
    }
    for consumer in &spec.consumers {
        let of = &consumer.client.consumer;
        let values = [
            ("consumer request.timeout.ms", time(of.request_timeout)),
            ("fetch.max.bytes", limit(of.fetch_max_bytes)),
            ("consumer truncation detection", flag(of.checks_epochs)),
        ];
        all.extend(values.map(|(name, value)| (consumer.name.as_str(), name, value)));
    }
    all
}
