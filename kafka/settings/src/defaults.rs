//! Finds the settings in a [dump](super::dump) that have Kafka's default.
//!
//! Nobody has written such a value, so it is never an unused setting. For example, every broker logs
//! `default.replication.factor = 1`, whatever its topics have.
//!
//! The default is the one of the dump's own version, or of a simulated version.

use isrlab_protocol::Profile;
use isrlab_protocol::profile::{ClientProfile, KafkaVersion};
use isrlab_scenarios::file::Settings;
use isrlab_scenarios::importer::{BROKER, broker_defaults, has_value};

use super::cluster;
use super::dump::Section;
use super::names::is_default;
use super::versioned::{self, BY_VERSION};
use crate::kafka::{FACTOR, PROTOCOL, fixed_default};

const ACKS: &str = "acks";
const IDEMPOTENCE: &str = "enable.idempotence";
const DELIVERY_TIMEOUT: &str = "delivery.timeout.ms";

/// Returns the release that wrote a dump, as far as the dump shows it, and the number of the line that shows it.
pub(super) fn own_release(section: &Section) -> Option<(KafkaVersion, usize)> {
    let logged = section.dump.as_ref()?.release.as_ref();
    let logged = logged.and_then(|(text, line)| Some((cluster::release_of(text)?, *line)));

    // Before Kafka 4.0, the default of this setting is the broker's own version.
    let protocol = section.entries.iter().find(|entry| entry.name == PROTOCOL);
    logged.or_else(|| Some((cluster::release_of(&protocol?.value)?, protocol?.line)))
}

/// Marks each entry of a dump that has Kafka's default. `owner` wrote the dump.
pub(super) fn mark_defaults(section: &mut Section, owner: &str, simulated: &[Profile]) {
    let version = own_release(section).map(|(version, _)| version);
    let tables = simulated_defaults(owner, version, simulated);

    let mut marks = Vec::new();
    for entry in &section.entries {
        let (name, value) = (entry.name.as_str(), entry.value.as_str());
        // Kafka logs `acks=all` as -1.
        let value = if name == ACKS && value == "-1" {
            "all"
        } else {
            value
        };

        let has_default = match fixed_default(owner, name) {
            Some(BY_VERSION) => versioned::is_own_default(name, value, section, version),
            Some(default) => is_default(default, value),
            None if name == FACTOR => value == "1",
            None if name == PROTOCOL => cluster::is_in_series(value, version),
            None => tables.iter().any(|table| has_value(table, name, value)),
        };
        marks.push(has_default && !entry.source.is_dynamic());
    }

    for (entry, has_default) in section.entries.iter_mut().zip(marks) {
        entry.is_default |= has_default;
    }
}

/// Returns the defaults of the simulated settings of an `owner`, in each version that can have written its dump.
fn simulated_defaults(
    owner: &str,
    version: Option<KafkaVersion>,
    simulated: &[Profile],
) -> Vec<Settings> {
    if owner == BROKER {
        let own = version.map(|version| Profile::latest(Some(version), None));
        let writers = match own {
            Some(own) => vec![own],
            // Only Kafka 4.0 and later have no setting that shows their version.
            None => Profile::VERSIONS
                .into_iter()
                .filter(|profile| profile.version >= Some(KafkaVersion::new(4, 0)))
                .collect(),
        };
        return simulated
            .iter()
            .chain(&writers)
            .map(broker_defaults)
            .collect();
    }

    // The version of a client does not follow from that of the brokers.
    let own = version.and_then(|version| version.to_string().parse().ok());
    let clients = own.map_or(ClientProfile::VERSIONS.to_vec(), |client| vec![client]);
    let defaults_of = |client: &ClientProfile| match owner {
        "producer" => Settings::of(&client.producer),
        _ => Settings::of(&client.consumer),
    };
    clients.iter().map(defaults_of).collect()
}

/// Corrects the two defaults that a producer logs although its other settings overrule them.
///
/// With such values in its file, the producer would refuse to start. So they can only be defaults.
/// Follows `ProducerConfig.idempotenceEnabled` in Kafka 3.0.0, and `KafkaProducer.configureDeliveryTimeout`.
pub(super) fn correct_overruled_defaults(section: &mut Section) {
    let number = |name| section.value(name)?.parse::<i64>().ok();
    let forbids_idempotence = matches!(section.value(ACKS), Some("0" | "1"))
        || number("retries") == Some(0)
        || number("max.in.flight.requests.per.connection") > Some(5);
    let linger_ms = number("linger.ms").unwrap_or(0);
    let attempt_ms = linger_ms.saturating_add(number("request.timeout.ms").unwrap_or(0));
    let is_timeout_too_short = number(DELIVERY_TIMEOUT).is_some_and(|ms| ms < attempt_ms);

    for entry in &mut section.entries {
        if !entry.is_default {
            continue;
        }
        if entry.name == IDEMPOTENCE && forbids_idempotence {
            entry.value = false.to_string();
        } else if entry.name == DELIVERY_TIMEOUT && is_timeout_too_short {
            entry.value = attempt_ms.min(i32::MAX.into()).to_string();
        }
    }
}
