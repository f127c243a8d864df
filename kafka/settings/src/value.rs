//! The value that a file gives to a setting, and the overrides that apply it to a scenario.

use isrlab_scenarios::file::{ScenarioFile, parse_size};
use isrlab_scenarios::importer::{SchemaNode, is_setting, table_names};
use isrlab_scenarios::{Layer, LoadError};
use isrlab_sim::engine::SimDuration;

use super::entry::{Entry, Source, error_at};
use crate::kafka::split_client;

/// The value of one setting in one file.
#[derive(Clone, Debug)]
pub(super) struct Value {
    /// A name such as `min.insync.replicas`, `producer.acks` or `mirror.A.tasks.max`.
    pub name: String,
    /// Empty if the setting is not set. The text of a setting that is not simulated may be a secret.
    pub text: String,
    /// `FILE:LINE`, or only `FILE` if the file lacks the setting.
    pub place: String,
    pub source: Source,
    /// Whether nobody has chosen the value, so that it is Kafka's default.
    pub is_default: bool,
}

impl Value {
    /// Returns the unchecked value of an entry of `file`.
    pub(super) fn of(entry: &Entry, file: &str) -> Self {
        Value {
            name: entry.name.clone(),
            text: entry.value.clone(),
            place: entry.place(file),
            source: entry.source,
            is_default: entry.is_default,
        }
    }

    /// Returns the value of a setting that `file` lacks.
    pub(super) fn absent(name: &str, file: &str) -> Self {
        Value {
            name: name.to_owned(),
            text: String::new(),
            place: file.to_owned(),
            source: Source::Absent,
            is_default: true,
        }
    }

    /// Fails unless an `earlier` value of the same setting is equal. `help` says what to do then.
    pub(super) fn check_agrees_with(&self, earlier: &Value, help: &str) -> Result<(), LoadError> {
        if self.text == earlier.text {
            return Ok(());
        }

        let [own, other] = [self, earlier].map(|value| match value.text.as_str() {
            "" => "not set",
            text => text,
        });
        let message = format!("{} is {own}, and {other} in {}", self.name, earlier.place);
        Err(error_at(&self.place, &message, help))
    }
}

/// Returns the overrides that apply a setting: one for a broker setting, or one for each `[[producer]]` or
/// `[[consumer]]` of the scenario for a client setting.
pub(super) fn layers_for(
    name: &str,
    value: &str,
    place: &str,
    scenario: &ScenarioFile,
) -> Vec<Layer> {
    match split_client(name) {
        Some((client, name)) => table_names(scenario, client)
            .iter()
            .map(|table| Layer::property(&format!("{client}.{table}.{name}"), value, place))
            .collect(),
        None => vec![Layer::property(name, value, place)],
    }
}

/// Normalises a value for use in an override; `None` unless it is an integer or a word that a scenario accepts.
///
/// Kafka accepts no units (`ConfigDef.parseType`), so a unit is allowed only for isrlab's own keys.
pub(super) fn plain_value(key: &str, value: &str, schema: SchemaNode) -> Option<String> {
    let words: &[&str] = if schema.has_type("boolean") {
        &["true", "false"]
    } else {
        schema.choices()
    };
    if !words.is_empty() {
        // Kafka logs `acks=all` as -1.
        let value = if key.ends_with("acks") && value == "-1" {
            "all"
        } else {
            value
        };
        let word = words.iter().find(|word| word.eq_ignore_ascii_case(value));
        return word.map(|&word| word.to_owned());
    }

    let size = value.strip_suffix("/s").unwrap_or(value);
    let has_unit = value.parse::<SimDuration>().is_ok() || parse_size(size).is_ok();
    let [min, max] = ["minimum", "maximum"].map(|limit| schema.get(limit).as_i64());
    let range = min.unwrap_or(i64::MIN)..=max.unwrap_or(i64::MAX);
    let number = value.parse().ok().filter(|number| range.contains(number));
    let number = number.map(|number| number.to_string());
    number.or((has_unit && is_own_key(key)).then(|| value.to_owned()))
}

/// Whether `key` is in the scenario's `[settings]` table, but is isrlab's own key and not a Kafka setting.
fn is_own_key(key: &str) -> bool {
    key.strip_prefix("settings.")
        .is_some_and(|name| !is_setting(name))
}

/// Describes the values that [`plain_value`] accepts.
pub(super) fn plain_values(key: &str, schema: SchemaNode) -> String {
    match schema.get("minimum").as_i64() {
        Some(min) if !is_own_key(key) => {
            let max = schema.get("maximum").as_i64().unwrap_or(i64::MAX);
            format!("an integer from {min} to {max} without a unit")
        }
        _ => schema.accepts(),
    }
}
