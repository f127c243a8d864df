//! Describes the defaults of settings, from the tables of versions.

use std::collections::BTreeMap;

use isrlab_sim::protocol::Profile;
use isrlab_sim::protocol::profile::ClientProfile;
use isrlab_sim::protocol::value::MILLIS_MAX;

use crate::file::{Mirror, Settings};

/// Kafka's names, each with a phrase such as "`200`; `2000` from kafka-4.1 on".
pub(crate) type Defaults = BTreeMap<String, String>;

/// Returns the defaults with the name of their table in the schema.
pub(crate) fn by_table() -> [(&'static str, Defaults); 8] {
    let share =
        Profile::VERSIONS.map(|it| (it.base_name(), it.share.map(|rules| rules.settings())));
    let brokers = Profile::VERSIONS.map(|it| (it.base_name(), it.defaults));
    let producers = ClientProfile::VERSIONS.map(|it| (it.name, it.producer));
    let consumers = ClientProfile::VERSIONS.map(|it| (it.name, it.consumer));
    let of_mirrors = |prefix: &str, settings: fn(ClientProfile) -> Settings| {
        let versions =
            Profile::VERSIONS.map(|it| (it.base_name(), settings(ClientProfile::of_mirror(&it))));
        let defaults = describe("", &versions).into_iter();
        let defaults = defaults.map(|(name, text)| (format!("{prefix}{name}"), text));
        ("Mirror", defaults.collect())
    };
    [
        of_mirrors(Mirror::CONSUMER, |it| Settings::of(&it.consumer)),
        of_mirrors(Mirror::PRODUCER, |it| Settings::of(&it.producer)),
        ("Settings", describe("", &brokers)),
        ("Settings", describe("", &share)),
        ("ShareGroup", describe("", &share)),
        (
            "ShareGroup",
            describe("client ", &consumers[consumers.len() - 1..]),
        ),
        ("Producer", describe("client ", &producers)),
        ("Consumer", describe("client ", &consumers)),
    ]
}

/// `versions` has names and settings, oldest first. `prefix` precedes each name.
fn describe(
    prefix: &str,
    versions: &[(impl std::fmt::Display, impl serde::Serialize)],
) -> Defaults {
    let mut defaults = Defaults::new();
    let mut before = toml::Table::new();
    for (version, settings) in versions {
        let Settings(values) = Settings::of(settings);
        for (name, value) in values
            .iter()
            .filter(|&(name, value)| before.get(name) != Some(value))
        {
            let value = match value.as_integer() {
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
