//! Describes the defaults of settings, from the tables of versions.
//!
//! The schema appends each phrase to the description of its key, and the reference page reads it there.

use std::collections::BTreeMap;

use isrlab_protocol::Profile;
use isrlab_protocol::profile::ClientProfile;
use isrlab_protocol::value::MILLIS_MAX;
use itertools::Itertools;

use crate::file::{Mirror, Settings};

/// Kafka's names, each with a phrase such as "`200`; `2000` from kafka-4.1 on".
pub(crate) type Defaults = BTreeMap<String, String>;

/// Returns the defaults with the name of their table in the schema.
pub(crate) fn by_table() -> [(&'static str, Defaults); 8] {
    let share = Profile::VERSIONS.map(|profile| {
        (
            profile.base_name(),
            profile.share.map(|rules| rules.settings()),
        )
    });
    let brokers = Profile::VERSIONS.map(|profile| (profile.base_name(), profile.defaults));
    let producers = ClientProfile::VERSIONS.map(|client| (client.name, client.producer));
    let consumers = ClientProfile::VERSIONS.map(|client| (client.name, client.consumer));
    let [.., latest_consumer] = consumers;

    // A mirror has the settings of its two clients, each under a prefix.
    let mirrors =
        Profile::VERSIONS.map(|profile| (profile.base_name(), ClientProfile::of_mirror(&profile)));
    let mirror_consumers = mirrors.map(|(version, client)| (version, client.consumer));
    let mirror_producers = mirrors.map(|(version, client)| (version, client.producer));
    let of_mirrors = |prefix: &str, defaults: Defaults| {
        let prefixed = defaults
            .into_iter()
            .map(|(name, text)| (format!("{prefix}{name}"), text));
        ("Mirror", prefixed.collect())
    };

    [
        of_mirrors(Mirror::CONSUMER, describe("", &mirror_consumers)),
        of_mirrors(Mirror::PRODUCER, describe("", &mirror_producers)),
        ("Settings", describe("", &brokers)),
        ("Settings", describe("", &share)),
        ("ShareGroup", describe("", &share)),
        ("ShareGroup", describe("client ", &[latest_consumer])),
        ("Producer", describe("client ", &producers)),
        ("Consumer", describe("client ", &consumers)),
    ]
}

/// Describes the first default of each setting, and each later change.
///
/// `versions` has the name and the settings of each version, oldest first. `prefix` precedes a version's name.
fn describe(
    prefix: &str,
    versions: &[(impl std::fmt::Display, impl serde::Serialize + PartialEq)],
) -> Defaults {
    let mut defaults = Defaults::new();
    let mut before = toml::Table::new();

    // Each command that loads a scenario runs this, and most versions change nothing.
    let changes = versions.iter().dedup_by(|(_, old), (_, new)| old == new);
    for (version, settings) in changes {
        let Settings(values) = Settings::of(settings);
        for (name, value) in &values {
            if before.get(name) == Some(value) {
                continue;
            }

            let value = match value.as_integer() {
                // A setting without a limit has either -1 or a huge value.
                Some(-1 | MILLIS_MAX..) => "no limit".to_owned(),
                _ => format!("`{}`", serde_json::json!(value)),
            };
            defaults
                .entry(name.clone())
                .and_modify(|text| *text += &format!("; {value} from {prefix}{version} on"))
                .or_insert(value);
        }
        before = values;
    }
    defaults
}
