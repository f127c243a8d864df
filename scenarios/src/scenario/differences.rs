//! Lists the keys in which two scenarios describe another cluster or load.

use std::collections::{BTreeMap, BTreeSet};

use isrlab_protocol::Profile;
use itertools::chain;
use toml::Value;

use super::Scenario;
use super::keys::{SECTIONS, SETTINGS, SettingValue, display_key, tables, text_of};
use crate::kafka::defaults::broker_defaults;

/// The top-level keys that describe no cluster and no load. A profile stands for `compare`.
const NEUTRAL: [&str; 10] = [
    "title",
    "summary",
    "about",
    "compare",
    "seed",
    "allow",
    "expect",
    "invariant",
    "fault",
    "sweep",
];

/// A key that differs between two scenarios.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedKey {
    /// Its name, such as `min.insync.replicas` or `producer.app.acks`.
    pub key: String,
    /// The old and the new value; `None` if the key is absent, and its default is not a single known value.
    pub values: [Option<SettingValue>; 2],
}

impl Scenario {
    /// Returns the keys whose values differ from those in `old`, by name. Each scenario comes with its profile.
    pub fn changes_from(&self, profile: &Profile, old: (&Scenario, &Profile)) -> Vec<ChangedKey> {
        let sides = [old, (self, profile)].map(|(scenario, profile)| {
            let defaults = broker_defaults(profile);
            (scenario.written_values(profile), defaults)
        });
        let keys = sides.iter().flat_map(|(written, _)| written.keys());
        let changes = keys
            .collect::<BTreeSet<_>>()
            .into_iter()
            .map(|key| ChangedKey {
                key: key.clone(),
                values: sides.each_ref().map(|(written, defaults)| {
                    let default = || {
                        defaults
                            .0
                            .get(key)
                            .map(|value| unplaced(text_of(key, value)))
                    };
                    written.get(key).cloned().or_else(default)
                }),
            });

        let text = |value: &Option<SettingValue>| value.as_ref().map(|value| value.text.clone());
        let differs = |change: &ChangedKey| text(&change.values[0]) != text(&change.values[1]);
        changes.filter(differs).collect()
    }

    fn written_values(&self, profile: &Profile) -> BTreeMap<String, SettingValue> {
        let mut values = BTreeMap::from([("profile".into(), unplaced(profile.name().into()))]);
        let mut file = self.file().to_value().unwrap_or(Value::Array(Vec::new()));

        // The name of a table is a part of each of its keys.
        for section in SECTIONS.into_iter().filter(|section| *section != SETTINGS) {
            for (name, table) in tables(&mut file, section) {
                values.insert(format!("{section}.{name}"), unplaced("present".into()));
                for (key, value) in table
                    .iter()
                    .filter(|(key, _)| !["name", "id"].contains(&key.as_str()))
                {
                    add_leaves(format!("{section}.{name}.{key}"), value, &mut values);
                }
            }
        }
        for (key, value) in file.as_table().into_iter().flatten() {
            if !chain!(NEUTRAL, SECTIONS).any(|skipped| skipped == key) {
                add_leaves(key.clone(), value, &mut values);
            }
        }

        // These know their places.
        for entry in self.entries() {
            let key = display_key(std::slice::from_ref(&entry.path));
            if entry.path.section == SETTINGS || values.contains_key(&key) {
                values.insert(key, entry.value);
            }
        }
        for input in self.inputs() {
            let checksum = crc32fast::hash(input.text.as_bytes());
            let key = format!("the checksum of {}", input.name);
            values.insert(key, unplaced(format!("{checksum:08x}")));
        }
        values
    }
}

fn unplaced(text: String) -> SettingValue {
    SettingValue { text, place: None }
}

/// Adds `value` under its `key`, or each value of a table under a dotted key.
fn add_leaves(key: String, value: &Value, values: &mut BTreeMap<String, SettingValue>) {
    let Value::Table(table) = value else {
        let text = text_of(&key, value);
        values.insert(key, unplaced(text));
        return;
    };
    for (name, inner) in table {
        add_leaves(format!("{key}.{name}"), inner, values);
    }
}
