//! Java properties files such as `server.properties`.
//!
//! The parser is our own: the crate `java-properties` would add `regex` and `encoding_rs` to the
//! playground's WebAssembly module, to replace 35 lines.

use std::collections::BTreeMap;

use isrlab_sim::engine::SimDuration;
use isrlab_sim::protocol::Profile;
use serde::Serialize;

use crate::build::has_setting;
use crate::kafka::{is_not_simulated, is_setting};
use crate::schema::SchemaNode;
use crate::versions::versions_with;

/// The override `properties.NAME` is like `settings.NAME`, but a profile that lacks the setting
/// ignores it, as a broker does. Manifests and printed commands keep `--properties` in this form.
pub(crate) const PROPERTY_PREFIX: &str = "properties.";

/// Returns `settings.NAME` for the key `properties.NAME`, and `None` for other keys.
pub(crate) fn setting_key(key: &str) -> Option<String> {
    let name = key.strip_prefix(PROPERTY_PREFIX)?;
    Some(format!("settings.{name}"))
}

/// The broker settings of `server.properties` files, grouped by whether isrlab uses them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties {
    /// Names and values of the settings that are keys of `[settings]`.
    pub used: Vec<(String, String)>,
    /// Settings of Kafka that are not simulated.
    pub not_simulated: Vec<String>,
    /// Names that are no broker or group settings. Some may be settings of topics or clients.
    pub unknown: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "{name} is {value}, and {earlier} in another file; brokers with different settings are not simulated"
)]
pub(crate) struct ConflictingSetting {
    name: String,
    value: String,
    earlier: String,
}

impl Properties {
    /// Whether `[settings]` has a key of this name.
    pub fn is_used(name: &str) -> bool {
        SchemaNode::root()
            .key("settings")
            .and_then(|settings| settings.key(name))
            .is_some()
    }

    /// Returns those of the used settings that at least one of the `profiles` has.
    pub fn used_under(&self, profiles: &[Profile]) -> Vec<(String, String)> {
        let mut used = self.used.clone();
        used.retain(|(name, _)| profiles.iter().any(|profile| has_setting(name, profile)));
        used
    }

    /// Returns a note about each of the used settings that one of the `profiles` lacks.
    pub fn notes(&self, profiles: &[Profile]) -> Vec<String> {
        let note = |(name, _): &(String, String)| {
            let lacking = profiles
                .iter()
                .filter(|profile| !has_setting(name, profile));
            let lacking: Vec<&str> = lacking.map(|profile| profile.name).collect();
            let owners = versions_with(|version| has_setting(name, version))?;
            (!lacking.is_empty()).then(|| {
                format!(
                    "{name} has no effect under {}; it exists under {owners}",
                    lacking.join(", ")
                )
            })
        };
        self.used.iter().filter_map(note).collect()
    }

    /// Adds the settings of one more file.
    pub(crate) fn add(&mut self, text: &str) -> Result<(), ConflictingSetting> {
        // Within a file the last value counts, as in Kafka.
        for (name, value) in BTreeMap::from_iter(property_entries(text)) {
            if !Properties::is_used(&name) {
                let names = if is_not_simulated(&name) {
                    &mut self.not_simulated
                } else {
                    &mut self.unknown
                };
                if !names.contains(&name) {
                    names.push(name);
                }
                continue;
            }
            match self.used.iter().find(|(used_name, _)| *used_name == name) {
                None => self.used.push((name, value)),
                Some((_, earlier)) if *earlier == value => {}
                Some((_, earlier)) => {
                    return Err(ConflictingSetting {
                        earlier: earlier.clone(),
                        name,
                        value,
                    });
                }
            }
        }
        Ok(())
    }
}

/// A table of a scenario in Kafka's format.
pub(crate) struct KafkaSettings {
    /// One `name=value` on each line, sorted by name.
    pub lines: String,
    /// The keys of the table that are not settings of Kafka.
    pub other_keys: Vec<String>,
}

/// Converts a table to Java properties, with durations in milliseconds.
pub(crate) fn to_kafka_settings(table: Option<impl Serialize>) -> KafkaSettings {
    let table = table
        .and_then(|table| toml::Table::try_from(table).ok())
        .unwrap_or_default();
    let mut settings = KafkaSettings {
        lines: String::new(),
        other_keys: vec![],
    };
    for (name, value) in BTreeMap::from_iter(table) {
        let text = match value {
            toml::Value::String(text) => text
                .parse()
                .map_or(text, |time: SimDuration| time.as_millis().to_string()),
            toml::Value::Integer(number) => number.to_string(),
            other => (other.as_bool() == Some(true)).to_string(),
        };
        if is_setting(&name) {
            settings.lines += &format!("{name}={text}\n");
        } else {
            settings.other_keys.push(name);
        }
    }
    settings
}

/// Parses names and values like Java's `Properties.load`.
///
/// `=`, `:` or a space separates a name from its value, and a backslash continues a line. Unlike
/// Java, this trims values and does not unescape names.
pub fn property_entries(text: &str) -> Vec<(String, String)> {
    let mut entries = Vec::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let mut line = line.trim_start().to_owned();
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        while line.chars().rev().take_while(|&c| c == '\\').count() % 2 == 1 {
            line.pop();
            line += lines.next().unwrap_or_default().trim_start();
        }
        let end = line.find(['=', ':', ' ', '\t']).unwrap_or(line.len());
        let value = line[end..].trim_start();
        let value = value.strip_prefix(['=', ':']).unwrap_or(value).trim();
        entries.push((line[..end].to_owned(), unescape(value)));
    }
    entries
}

fn unescape(value: &str) -> String {
    let (mut text, mut chars) = (String::new(), value.chars());
    while let Some(c) = chars.next() {
        if c != '\\' {
            text.push(c);
            continue;
        }
        text.extend(match chars.next() {
            Some('n') => Some('\n'),
            Some('r') => Some('\r'),
            Some('t') => Some('\t'),
            Some('u') => u32::from_str_radix(&String::from_iter(chars.by_ref().take(4)), 16)
                .ok()
                .and_then(char::from_u32),
            other => other,
        });
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_used_or_not_simulated_or_unknown() {
        let mut properties = Properties::default();
        let text = "# a broker\nreplica.lag.time.max.ms=10000\nlog.dirs = /a,\\\n  /b\nmin.insync.replicas: 2\nmy.own x\n";
        properties.add(text).unwrap();
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        assert_eq!(
            properties.used,
            [
                pair("min.insync.replicas", "2"),
                pair("replica.lag.time.max.ms", "10000")
            ]
        );
        assert_eq!(
            (properties.not_simulated, properties.unknown),
            (vec!["log.dirs".into()], vec!["my.own".into()])
        );
        assert_eq!(property_entries("a=\\\nb"), [pair("a", "b")]);
        assert_eq!(
            property_entries("a==\\:\\u00e9\\n\\\\\nb"),
            [pair("a", "=:é\n\\"), pair("b", "")]
        );
    }

    #[test]
    fn brokers_with_different_settings_are_refused() {
        let mut properties = Properties::default();
        properties.add("min.insync.replicas=2").unwrap();
        properties.add("min.insync.replicas=2").unwrap();
        let error = properties
            .add("min.insync.replicas=1")
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("min.insync.replicas is 1, and 2 in another file"),
            "{error}"
        );
    }
}
