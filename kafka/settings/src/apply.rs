//! Applies the files of `--properties` to a scenario.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use isrlab_scenarios::importer::{ScenarioKey, SchemaNode, display_key, ignores, is_default_of};
use isrlab_scenarios::{Layer, LoadError, Scenario};
use itertools::Itertools;

use crate::Properties;
use crate::file_kind::FileKind;

/// Gives the brokers and clients the settings that are in force with `files`. A file can hold Java properties,
/// `KAFKA_*` variables, a log, or the output of `kafka-configs --describe`.
///
/// The files are resolved against the scenario as it is, so apply overrides first. A profile ignores
/// the settings that its Kafka version lacks. [`Scenario::unused_settings`] lists what is not simulated.
///
/// # Errors
/// If a file cannot be read, is damaged, has another format or an invalid value, or has no setting that is used.
/// Also if two files of one node or of one kind of client disagree, or if the scenario already has such files.
pub fn import(scenario: &Scenario, files: &[PathBuf]) -> Result<Scenario, LoadError> {
    if let Some(earlier) = scenario.settings_files().first() {
        let help = "pass the files of all nodes and clients together".to_owned();
        return Err(LoadError::in_file(
            earlier,
            "was already applied",
            Some(help),
        ));
    }

    let check_kind = |path: &Path| FileKind::Settings.check(path);
    let mut properties = Properties::read(files, check_kind, scenario)?;
    drop_idle_defaults(scenario, &mut properties)?;

    let changed = scenario.with_layers(properties.layers())?;
    for note in replaced_value_notes(scenario, &changed, &properties) {
        properties.files.account.warnings.push(note);
    }
    properties.find_allowed_losses(scenario, &changed);
    Ok(changed.with_settings_files(Arc::new(properties)))
}

/// Drops the overrides that restore Kafka's defaults, unless they change a simulated cluster.
///
/// A config dump, such as the `KafkaConfig values:` block of a log, lists hundreds of defaults. As overrides they
/// would cause notes, and the experiments that explain a result would try to undo them.
fn drop_idle_defaults(scenario: &Scenario, properties: &mut Properties) -> Result<(), LoadError> {
    let mut defaults = properties.default_layers();
    let entries = scenario.entries();
    let are_idle = |layers: &[Layer]| {
        layers
            .iter()
            .all(|layer| is_idle(scenario, layer, &entries))
    };
    for (name, _) in defaults.extract_if(.., |(_, layers)| are_idle(layers)) {
        properties.drop_layers(&name);
    }
    if defaults.is_empty() {
        return Ok(());
    }

    let mut layers = properties.layers();
    let with_all = scenario.try_layers(layers.clone())?;

    // Few defaults change a cluster, so bisect: try to drop a whole group, and split it if a cluster changes.
    let mut groups = vec![&defaults[..]];
    while let Some(group) = groups.pop() {
        let mut others = layers.clone();
        others.retain(|layer| group.iter().all(|(_, own)| !own.contains(layer)));
        let without_group = scenario.try_layers(others.clone());

        if without_group.is_ok_and(|other| with_all.has_clusters_of(&other)) {
            layers = others;
            for (name, _) in group {
                properties.drop_layers(name);
            }
        } else if group.len() > 1 {
            let (first, second) = group.split_at(group.len() / 2);
            groups.extend([first, second]);
        }
    }
    Ok(())
}

/// Whether an override of a key of `[settings]` is certain to change nothing: all selected profiles ignore the key, or
/// they have this default and the scenario has no other value.
fn is_idle(scenario: &Scenario, layer: &Layer, own_entries: &[ScenarioKey]) -> bool {
    let Some((name, value)) = layer.text().split_once('=') else {
        return false;
    };
    let is_ignored = scenario
        .selected()
        .iter()
        .all(|profile| ignores(profile, name));
    let has_own = own_entries
        .iter()
        .any(|entry| is_default_of(name, &entry.path.key));
    let is_removal = value.is_empty() && SchemaNode::section("settings").key(name).is_some();
    is_ignored || (!has_own && (is_removal || scenario.is_default(name, value)))
}

/// Returns a note for each value of the `own` scenario that a default of Kafka has replaced in `changed`.
fn replaced_value_notes(
    own: &Scenario,
    changed: &Scenario,
    properties: &Properties,
) -> Vec<String> {
    let defaults = properties.default_layers();
    let layers = defaults.iter().flat_map(|(_, layers)| layers).collect_vec();
    if layers.is_empty() {
        return Vec::new();
    }

    let remaining = changed.entries();
    let mut replaced = own.entries();
    replaced.retain(|old| {
        let mut same = remaining.iter().filter(|new| new.path == old.path);
        same.all(|new| new.value.text != old.value.text)
    });

    let mut notes = Vec::new();
    for ScenarioKey { path, value, .. } in replaced {
        let own_key = display_key(std::slice::from_ref(&path));
        // In a built-in scenario, a setting of brokers also replaces the values of topics.
        let is_inherited = |key| path.section == "topic" && is_default_of(key, &path.key);
        let replacing = layers.iter().find(|layer| {
            layer
                .key()
                .is_some_and(|key| key == own_key || is_inherited(key))
        });
        let Some(layer) = replacing else {
            continue;
        };

        // A layer without a value removes the key.
        let default = if layer.text().ends_with('=') {
            String::new()
        } else {
            format!(" {}", layer.text())
        };
        notes.push(format!(
            "{}: Kafka's default{default} replaces {}={} ({})",
            layer.origin(),
            path.key,
            value.text,
            value.place.unwrap_or_default()
        ));
    }
    notes
}
