//! The value that a file gives to a setting, and the overrides that apply it to a scenario.

use isrlab_sim::engine::SimDuration;

use super::java::{Entry, Source};
use super::names::table_names;
use crate::file::schema::SchemaNode;
use crate::file::{ScenarioFile, parse_size};
use crate::kafka::{is_setting, split_client};
use crate::text::diagnostic::LoadError;
use crate::text::layer::{Layer, LayerKind};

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

    /// Returns the normalised value of an entry of `file`, for a `key` such as `settings.num.io.threads`.
    ///
    /// # Errors
    /// If `schema`, which is that of the key, does not accept the value.
    pub(super) fn checked(
        key: &str,
        schema: SchemaNode,
        entry: &Entry,
        file: &str,
    ) -> Result<Self, LoadError> {
        let text = plain_value(key, &entry.value, schema)
            .ok_or_else(|| invalid_value(&entry.place(file), key, &entry.value, schema))?;
        Ok(Value {
            name: key.trim_start_matches("settings.").to_owned(),
            text,
            ..Value::of(entry, file)
        })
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
        Err(LoadError::in_file(
            &self.place,
            message,
            Some(help.to_owned()),
        ))
    }
}

/// Returns an override that sets `key` to `value`. An empty value removes the key. `place` is where the setting is.
pub(super) fn property_layer(key: &str, value: &str, place: &str) -> Layer {
    Layer {
        place: place.to_owned(),
        ..Layer::of_override(LayerKind::Property, key, value)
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
            .map(|table| property_layer(&format!("{client}.{table}.{name}"), value, place))
            .collect(),
        None => vec![property_layer(name, value, place)],
    }
}

/// Normalises a value for use in an override; `None` unless it is an integer or a word that the key accepts.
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
    let number = value.parse::<i64>().ok().map(|number| number.to_string());
    number.or((has_unit && is_own_key(key)).then(|| value.to_owned()))
}

/// Whether `key` is in the scenario's `[settings]` table, but is isrlab's own key and not a Kafka setting.
fn is_own_key(key: &str) -> bool {
    key.strip_prefix("settings.")
        .is_some_and(|name| !is_setting(name))
}

/// Returns the error for a value that [`plain_value`] refuses. It does not quote the value, which may be a secret.
fn invalid_value(place: &str, key: &str, value: &str, schema: SchemaNode) -> LoadError {
    let help = "replace its placeholder with the value";
    let help = (value.is_empty() || value.contains(['$', '{'])).then(|| help.to_owned());
    let mut error = LoadError::in_file(place, "has a value that is not accepted", help);
    error.0.key = key.to_owned();
    let is_word = schema.has_type("boolean") || !schema.choices().is_empty();
    error.0.accepted = Some(if is_word || is_own_key(key) {
        schema.accepts()
    } else {
        "an integer without a unit, as in Kafka".to_owned()
    });
    error
}
