//! Parses the files, and applies later YAML files to earlier ones, as Helm and Compose do.

use std::collections::BTreeMap;
use std::path::Path;

use super::deployment::{Component, Value};
use super::java::{self, Entry};
use super::setting_name;
use super::yaml::{self, Found, PathId, looks_like_yaml};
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
    let mut later_files: Vec<&mut Found> = Vec::new();
    for (_, content) in files.iter_mut().rev() {
        if let Content::Yaml(found) = content {
            for later in later_files.iter_mut().rev() {
                apply(found, later);
            }
            later_files.push(found);
        }
    }
}

fn apply(earlier: &mut Found, later: &mut Found) {
    let entries = later.groups().flatten();
    let values = BTreeMap::from_iter(
        entries.map(|entry| ((entry.path, entry.name.clone()), entry.value.clone())),
    );
    let later_value = |entry: &Entry| values.get(&(entry.path, entry.name.clone()));

    for entries in earlier.groups() {
        // Each host may have its own file, with the same paths.
        let is_other_node = entries.iter().any(|entry| {
            matches!(setting_name(&entry.name).as_str(), "node.id" | "broker.id")
                && later_value(entry).is_some_and(|id| *id != entry.value)
        });
        if is_other_node {
            continue;
        }

        for entry in entries {
            let value = later_value(entry);
            if value.is_some()
                || entry
                    .path
                    .is_some_and(|path| later.replaced_whole.contains(&path))
            {
                entry.value = value.cloned().unwrap_or_default();
                entry.is_replaced = true;
            }
        }
    }
}

/// Removes the components from the files, and merges those with the same path.
pub(super) fn take_components(files: &mut [(String, Content)]) -> Vec<Component> {
    let mut by_path = BTreeMap::<PathId, Component>::new();
    let mut components = Vec::new();
    for (file, content) in files {
        match content {
            Content::Yaml(found) => {
                for (path, component) in found.components.drain(..) {
                    by_path.entry(path).or_default().merge(component);
                }
            }
            Content::Java(entries) => {
                let versions = entries.extract_if(.., |entry| {
                    matches!(entry.name.as_str(), "KAFKA_VERSION" | "kafka.version")
                });
                if let Some(entry) = versions.last() {
                    let value = Value {
                        text: entry.value,
                        file: file.clone(),
                        line: entry.line,
                    };
                    components.push(Component {
                        values: [("version", value)].into(),
                        is_named_kafka: true,
                        files: [file.clone()].into(),
                        ..Component::default()
                    });
                }
            }
        }
    }
    components.extend(by_path.into_values());
    components
}
