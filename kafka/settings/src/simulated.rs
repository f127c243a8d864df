//! The facts about a scenario with which the files are compared. In a sweep, it has one value of each varied key.

use isrlab_scenarios::importer::{
    BROKER, ScenarioKey, SchemaNode, TableKey, display_key, is_setting_of, stronger_keys,
};
use isrlab_scenarios::{Layer, Scenario};
use isrlab_sim::spec::ClusterSpec;

use crate::kafka::Readers;

/// A value in the scenario's own file.
pub(crate) struct WrittenValue {
    /// The key for an override, such as `producer.app.acks`.
    pub key: String,
    /// The key within its table, such as `acks`.
    pub name: String,
    pub text: String,
    /// `FILE:LINE`.
    pub place: String,
    pub holder: Holder,
}

/// The setting of a real file that stands for a [`WrittenValue`].
pub(crate) enum Holder {
    /// The nodes have a setting of the same name.
    Nodes,
    /// The value is a topic's or a group's own, and this setting of brokers is its default.
    DefaultOfNodes(&'static str),
    /// The files of the clients have it under this name, such as `producer.acks`.
    Clients(String),
}

/// Returns the cluster under each selected profile.
pub(crate) fn clusters(scenario: &Scenario) -> Vec<ClusterSpec> {
    let profiles = scenario.selected().iter();
    profiles
        .filter_map(|profile| scenario.cluster_spec(profile).ok())
        .collect()
}

/// Returns the values of the scenario's own file that no override has replaced, and that a real file can hold.
pub(crate) fn written_values(scenario: &Scenario) -> Vec<WrittenValue> {
    let entries = scenario.entries().into_iter();
    let own = entries.filter(|entry| scenario.layers()[entry.layer].kind().is_scenario());
    own.filter_map(|ScenarioKey { path, value, .. }| {
        Some(WrittenValue {
            holder: holder(&path)?,
            key: display_key(std::slice::from_ref(&path)),
            name: path.key,
            text: value.text,
            place: value.place.unwrap_or_default(),
        })
    })
    .collect()
}

/// Whether `--set` or `--vary` gives a value to this key of `[settings]`.
pub(crate) fn is_overridden(scenario: &Scenario, name: &str) -> bool {
    let mut applied = scenario.applied_overrides();
    applied.any(|(key, layer)| key == name && layer.kind().is_set_or_vary())
}

/// Whether the scenario has this override, and no later one has replaced it.
pub(crate) fn applies(scenario: &Scenario, layer: &Layer) -> bool {
    scenario
        .applied_overrides()
        .any(|(_, other)| other == layer)
}

/// Whether the `added` layers would leave the clusters unchanged, because they only repeat a value or a default.
pub(crate) fn has_values(scenario: &Scenario, added: Vec<Layer>) -> bool {
    let other = scenario.try_layers(added);
    other.is_ok_and(|other| scenario.has_clusters_of(&other))
}

/// Returns the setting of a real file that stands for a key of the scenario; `None` if no file can hold it.
fn holder(
    TableKey {
        section,
        table,
        key,
    }: &TableKey,
) -> Option<Holder> {
    let settings = SchemaNode::section("settings");
    let is_in_files =
        |name: &str| is_setting_of(BROKER, name) && Readers::of(name) != Readers::NoFile;
    match *section {
        "settings" | "broker" => {
            (settings.key(key).is_some() && is_in_files(key)).then_some(Holder::Nodes)
        }
        "topic" | "share-group" => {
            let mut names = settings.key_names().iter().filter(|name| is_in_files(name));
            let default =
                names.find(|name| stronger_keys(section, name).contains(&key.as_str()))?;
            Some(Holder::DefaultOfNodes(default))
        }
        "mirror" => Some(Holder::Clients(format!("mirror.{table}.{key}"))),
        // In a scenario, the rack only places the client.
        _ if key == "client.rack" => None,
        client => is_setting_of(client, key).then(|| Holder::Clients(format!("{client}.{key}"))),
    }
}
