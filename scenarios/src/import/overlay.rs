//! Parses the files, and applies later YAML files to earlier ones, as Helm and Compose do.
//!
//! For example, with `values.yaml` and then `production.yaml`, a setting in the second file replaces the one at the
//! same path in the first. Without this step, the two values would be reported as a conflict.
//! The *components*, which hold images and numbers of brokers, are merged by their paths too.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::deployment::{Component, VERSION_VARIABLE, Value};
use super::java::{self, Entry, QUOTES};
use super::yaml::{self, Found, PathId, looks_like_yaml};
use super::{is_known_entry, node_id};
use crate::diagnostic::LoadError;
use crate::read::read_bytes;

/// The content of one file of `--properties`.
pub(super) enum Content {
    Yaml(Found),
    Java(Vec<Entry>),
}

impl Content {
    /// Fails if the file cannot be read, or is invalid YAML.
    pub(super) fn read(path: &Path) -> Result<Self, LoadError> {
        // Java reads Latin-1. Any text that matters here is ASCII, and so the same in UTF-8.
        let bytes = read_bytes(path, "a file with settings", |_| None)?;
        let text = String::from_utf8_lossy(&bytes);
        let text = text.trim_start_matches('\u{FEFF}');

        let has_yaml_name = path
            .extension()
            .is_some_and(|ending| ending == "yaml" || ending == "yml");
        if !(has_yaml_name || text.starts_with('{') || looks_like_yaml(text)) {
            return Ok(Content::Java(java::entries(text, 1)));
        }
        let file = path.display().to_string();
        yaml::find(text, &file)
            .map(Content::Yaml)
            .map_err(|error| LoadError::in_file(&file, error.to_string(), None))
    }
}

/// Marks the entries that a later file replaces.
pub(super) fn replace_entries(files: &mut [(String, Content)]) {
    // Going backwards collects the files after each one. They apply in their given order, so the last value wins.
    let mut later_files: Vec<&mut Found> = Vec::new();
    for (_, content) in files.iter_mut().rev() {
        if let Content::Yaml(found) = content {
            for later in later_files.iter_mut().rev() {
                apply_later_file(found, later);
            }
            later_files.push(found);
        }
    }
}

/// Marks the entries of `earlier` that `later` replaces, or removes with a `null`.
fn apply_later_file(earlier: &mut Found, later: &mut Found) {
    let entries = later.groups().flatten();
    let values = BTreeMap::from_iter(
        entries.map(|entry| ((entry.path, entry.name.clone()), entry.value.clone())),
    );
    let later_value = |entry: &Entry| values.get(&(entry.path, entry.name.clone()));
    let later_ids = BTreeMap::from_iter(
        later
            .groups()
            .filter_map(|entries| Some((entries.first()?.path, node_id(&*entries)?))),
    );

    let mut removed = BTreeSet::new();
    for entries in earlier.groups() {
        // Each host may have its own file, with the same paths.
        let later_id = entries.first().and_then(|entry| later_ids.get(&entry.path));
        let is_other_node = node_id(&*entries)
            .zip(later_id)
            .is_some_and(|(id, later_id)| id != *later_id);
        if is_other_node {
            continue;
        }

        for entry in entries {
            let Some(path) = entry.path else { continue };
            let is_removed = later.nulls.contains(&(path, entry.name.clone()));
            if is_removed {
                removed.insert((entry.path, entry.name.clone()));
            }

            let value = later_value(entry);
            if value.is_some() || is_removed || later.replaced_whole.contains(&path) {
                later.changes_earlier_file |= is_known_entry(entry);
                entry.value = value.cloned().unwrap_or_default();
                entry.is_replaced = true;
            }
        }
    }

    // A `null` that has removed a setting is not a value itself.
    for entry in later.groups().flatten() {
        entry.is_replaced |= removed.contains(&(entry.path, entry.name.clone()));
    }
}

/// Removes the components from the files, merges those of the same node, and replaces their variables.
pub(super) fn take_components(files: &mut [(String, Content)]) -> Vec<Component> {
    let mut by_path = BTreeMap::<PathId, Vec<Component>>::new();
    let mut variables = BTreeMap::new();
    let mut components = Vec::new();
    for (file, content) in files {
        match content {
            Content::Yaml(found) => {
                for (path, component) in found.components.drain(..) {
                    by_path.entry(path).or_default().push(component);
                }
            }
            Content::Java(entries) => {
                let value_of = |entry: &Entry| Value {
                    text: entry.value.trim_matches(QUOTES).to_owned(),
                    file: file.clone(),
                    line: entry.line,
                };
                // Any entry may be a variable that a Compose file refers to.
                variables.extend(
                    entries
                        .iter()
                        .map(|entry| (entry.name.clone(), value_of(entry))),
                );

                // A version is no setting of Kafka, so it moves into a component of its own.
                let versions = entries.extract_if(.., |entry| {
                    matches!(
                        entry.name.as_str(),
                        VERSION_VARIABLE | "kafka.version" | "kafka_version"
                    )
                });
                if let Some(entry) = versions.last() {
                    components.push(Component {
                        values: [("version", value_of(&entry))].into(),
                        is_named_kafka: true,
                        files: [file.clone()].into(),
                        ..Component::default()
                    });
                }
            }
        }
    }

    components.extend(by_path.into_values().flat_map(merge_by_node));
    for component in &mut components {
        replace_variables(component, &variables);
    }
    components
}

/// Merges the components of one path into one for each node id. A part without an id applies to all nodes.
fn merge_by_node(parts: Vec<Component>) -> Vec<Component> {
    let mut shared = Component::default();
    let mut nodes = BTreeMap::<String, Component>::new();
    for part in parts {
        if let Some(id) = part.node_id.clone() {
            nodes
                .entry(id)
                .or_insert_with(|| shared.clone())
                .merge(part);
        } else {
            for node in nodes.values_mut() {
                node.merge(part.clone());
            }
            shared.merge(part);
        }
    }

    if nodes.is_empty() {
        return vec![shared];
    }
    nodes.into_values().collect()
}

/// Replaces `${NAME}`, `${NAME:-DEFAULT}` and `${NAME-DEFAULT}` as Compose does. A name without a value stays.
fn replace_variables(component: &mut Component, variables: &BTreeMap<String, Value>) {
    /// Limits how much one text can grow.
    const REFERENCES_MAX: usize = 8;
    /// No name of an image is longer.
    const VALUE_BYTES_MAX: usize = 512;

    for (key, value) in &mut component.values {
        let mut parts = value.text.splitn(REFERENCES_MAX + 1, "${");
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (reference, rest) = part.split_once('}').unwrap_or_default();
            let name_end = reference.find([':', '-', '?']).unwrap_or(reference.len());
            let (name, modifier) = reference.split_at(name_end);
            let default = modifier.trim_start_matches(':').strip_prefix('-');
            // With a colon, an empty variable counts as unset.
            let variable = variables
                .get(name)
                .filter(|variable| !(variable.text.is_empty() && modifier.starts_with(':')));

            component
                .files
                .extend(variable.map(|variable| variable.file.clone()));
            let is_image_tag = *key == "image" && text.ends_with(':');
            component.has_kafka_tag |= is_image_tag && name == VERSION_VARIABLE;

            match variable.map(|variable| variable.text.as_str()).or(default) {
                Some(found) if found.len() <= VALUE_BYTES_MAX => text.extend([found, rest]),
                _ => text.extend(["${", part]),
            }
        }
        value.text = text;
    }
}
