//! Lists the settings of a scenario's brokers, topics and clients, each with the layer that sets it.

use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::Scenario;
use crate::file::property_value;
use crate::kafka::defaults::{broker_defaults, has_value};
use crate::text::layer::{Layer, TableKey};

pub(crate) const SETTINGS: &str = "settings";

/// The sections with the settings of brokers, topics and clients.
pub(crate) const SECTIONS: [&str; 7] = [
    SETTINGS,
    "broker",
    "topic",
    "producer",
    "consumer",
    "share-group",
    "mirror",
];

/// The value of a setting, and its origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingValue {
    /// The value without quotes. It is a plain number of milliseconds if the key ends with `.ms`.
    pub text: String,
    /// `FILE:LINE`, or an option such as `--set`. Commas separate several; `None` if the user did not write it.
    pub place: Option<String>,
}

/// A key that a scenario sets.
pub struct ScenarioKey {
    /// The key and its table.
    pub path: TableKey,
    /// The value that takes effect.
    pub value: SettingValue,
    /// The index of the layer that has the value.
    pub layer: usize,
}

impl Scenario {
    /// Returns each key of the brokers, topics and clients with the value that takes effect.
    pub fn entries(&self) -> Vec<ScenarioKey> {
        let sources = &self.input.sources;
        let mut entries = Vec::new();
        // Values that a program has built have no layers to undo.
        let values = self.file().to_value().ok();
        let Some(mut values) = values.filter(|_| !self.input.is_from_values()) else {
            return entries;
        };

        for section in SECTIONS {
            let section_at = self.blueprint.root.entry(section);
            for (index, (name, table)) in tables(&mut values, section).into_iter().enumerate() {
                let table_at = section_at.element(index);
                for key in table_at.keys() {
                    let Some(value) = table.get(key).filter(|_| !["name", "id"].contains(&key))
                    else {
                        continue;
                    };

                    let span = table_at.entry(key).span;
                    let origin = sources.layer(span).origin();
                    let place = match sources.line(span) {
                        Some(line) => format!("{origin}:{line}"),
                        None => origin.to_owned(),
                    };
                    entries.push(ScenarioKey {
                        path: TableKey {
                            section,
                            table: name.clone(),
                            key: key.to_owned(),
                        },
                        value: SettingValue {
                            text: text_of(key, value),
                            place: Some(place),
                        },
                        layer: sources.index_of(span),
                    });
                }
            }
        }
        entries
    }

    /// Returns the overrides that no later layer has replaced, each with its key without `settings.`.
    pub fn applied_overrides(&self) -> impl Iterator<Item = (&str, &Layer)> {
        self.blueprint
            .root
            .override_spans()
            .into_iter()
            .filter_map(|span| {
                let layer = self.input.sources.layer(span);
                Some((layer.key()?.trim_start_matches("settings."), layer))
            })
    }

    /// Whether each selected profile has this value for a key of `[settings]` that is not given.
    pub fn is_default(&self, name: &str, given: &str) -> bool {
        // The user may have written a unit.
        let given = property_value(name, &given.into());
        let mut profiles = self.selected().iter();
        profiles.all(|profile| has_value(&broker_defaults(profile), name, &given))
    }
}

/// Returns the tables of a section with their names or ids. `[settings]` has an empty name.
pub(crate) fn tables<'a>(file: &'a mut Value, section: &str) -> Vec<(String, &'a mut Table)> {
    let name_of = |table: &Table| {
        let label = table.get("name").or(table.get("id"));
        label.map_or(String::new(), |label| text_of("", label))
    };
    match file.get_mut(section) {
        Some(Value::Table(table)) => vec![(String::new(), table)],
        Some(Value::Array(array)) => {
            let tables = array.iter_mut().filter_map(Value::as_table_mut);
            tables.map(|table| (name_of(table), table)).collect()
        }
        _ => Vec::new(),
    }
}

/// Whether a setting of brokers is the default of a table's `key`, in the same unit.
pub fn is_default_of(setting: &str, key: &str) -> bool {
    setting == key
        || setting.strip_prefix("log.") == Some(key)
        || matches!(
            (setting, key),
            ("message.max.bytes", "max.message.bytes")
                | ("log.flush.interval.messages", "flush.messages")
                | ("log.flush.interval.ms", "flush.ms")
        )
}

/// Returns the name of a setting that these tables share.
pub fn display_key(paths: &[TableKey]) -> String {
    let TableKey {
        section,
        table,
        key,
    } = &paths[0];
    if *section == SETTINGS {
        key.clone()
    } else if paths.len() == 1 {
        format!("{section}.{table}.{key}")
    } else {
        format!("{section}.{key}")
    }
}

/// Returns a value as [`SettingValue::text`].
pub(crate) fn text_of(key: &str, value: &Value) -> String {
    match value {
        Value::String(text) if !key.ends_with(".ms") => text.clone(),
        _ => property_value(key, value),
    }
}
