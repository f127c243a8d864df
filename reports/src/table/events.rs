//! `events.csv`. Its columns and its reference follow from the definition of [`Change`].
//!
//! All kinds of events share this table. It has a column for each field of any variant, and a row leaves the fields of
//! other variants empty. A field `NAME_ns` becomes the column `NAME_ms`, and a truncation also gets `records`.

use std::sync::LazyLock;

use isrlab_sim::event::Change;
use itertools::Itertools;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::format::{
    ColumnDefinition, MillisCell, Place, TableDefinition, as_optional_text, columns, doc, schema,
    text_field,
};

/// One row is one change of a partition, a broker or a fault. The fields of [the events](#events)
/// are further columns.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "events")]
pub(crate) struct EventRow<'a> {
    /// Virtual time of the change.
    time_ms: Option<MillisCell>,
    /// Its name and `kind`, as in `isr-shrink`.
    event: String,
    /// The topic, if the event is about a partition.
    #[serde(serialize_with = "as_optional_text")]
    topic: Option<&'a str>,
    /// The partition of the topic, from 0.
    partition: Option<usize>,
    #[schemars(skip)]
    fields: Vec<String>,
}

/// The fields of all events, except those that [`EventRow`] has.
static FIELDS: LazyLock<Vec<ColumnDefinition>> = LazyLock::new(|| {
    let columns = kinds().into_iter().flat_map(|kind| kind.columns);
    columns
        .filter(|column| column.name != "partition" && column.name != "kind")
        .unique_by(|column| column.name.clone())
        .map(|column| ColumnDefinition {
            doc: String::new(),
            ..column
        })
        .collect()
});

/// Describes each variant of [`Change`].
pub(crate) fn kinds() -> Vec<TableDefinition> {
    let schema = schema::<Change>();
    let variants = schema["oneOf"].as_array().into_iter().flatten();
    variants.filter_map(describe_variant).collect()
}

/// Returns the name, the description and the fields of one variant, from its schema.
fn describe_variant(variant: &Value) -> Option<TableDefinition> {
    // A variant is serialised as an object with one entry: `{ name: content }`.
    let (name, content) = variant["properties"].as_object()?.iter().next()?;
    let mut docs = vec![doc(content), doc(variant)];
    docs.dedup();

    let mut columns = columns(content);
    for column in &mut columns {
        if let Some(stem) = column.name.strip_suffix("_ns") {
            *column = ColumnDefinition::new(format!("{stem}_ms"), "Virtual time in milliseconds.");
        }
    }
    if name == "truncation" {
        let doc = "The number of removed offsets: `old_leo` minus `new_leo`.";
        columns.push(ColumnDefinition::new("records", doc));
    }

    Some(TableDefinition {
        name: name.clone(),
        doc: docs.join(" ").trim().to_owned(),
        columns,
    })
}

impl<'a> EventRow<'a> {
    /// Returns the definition of `events.csv`, with the fields of all events.
    pub(crate) fn table() -> TableDefinition {
        let mut table = TableDefinition::of::<Self>();
        table.columns.extend_from_slice(&FIELDS);
        table
    }

    /// Builds the row of one event. `fields` is the content of a serialised [`Change`] with this `name`.
    pub(crate) fn new(
        time_ms: Option<MillisCell>,
        place: Option<Place<'a>>,
        name: &str,
        fields: &Value,
    ) -> Self {
        EventRow {
            time_ms,
            event: [name].into_iter().chain(fields["kind"].as_str()).join("-"),
            topic: place.map(|place| place.topic),
            partition: place.map(|place| place.partition),
            fields: values(fields),
        }
    }
}

/// Formats the columns of an event, including those that [`kinds`] derives.
fn values(fields: &Value) -> Vec<String> {
    let mut values = vec![String::new(); FIELDS.len()];
    let mut set = |name: &str, value| {
        if let Some(index) = FIELDS.iter().position(|field| field.name == name) {
            values[index] = value;
        }
    };

    if let Some(old) = fields["old_leo"].as_u64()
        && let Some(new) = fields["new_leo"].as_u64()
        && new <= old
    {
        set("records", (old - new).to_string());
    }

    for (name, value) in fields.as_object().into_iter().flatten() {
        if let Some(stem) = name.strip_suffix("_ns")
            && let Some(nanos) = value.as_u64()
        {
            set(&format!("{stem}_ms"), MillisCell(nanos).to_string());
        } else {
            set(name, text(value));
        }
    }
    values
}

/// Formats a value as one field. A list looks like `1;2;3`, and an object like `a=1 b=2`.
pub(crate) fn text(value: &Value) -> String {
    match value {
        Value::Number(number) => number.to_string(),
        _ => text_field(&flatten(value)),
    }
}

fn flatten(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(flatten).join(";"),
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| format!("{name}={}", flatten(value)))
            .join(" "),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_truncation_has_its_size() {
        let fields = serde_json::json!({ "old_leo": 10, "new_leo": 7 });
        let column = super::FIELDS
            .iter()
            .position(|field| field.name == "records")
            .unwrap();
        assert_eq!(super::values(&fields)[column], "3");
    }
}
