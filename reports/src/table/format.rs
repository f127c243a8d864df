//! The format of CSV tables and of their values.
//!
//! A table is defined by the struct of its rows. That struct's JSON Schema gives the names of the table and its
//! columns, and their doc comments. So the header, the rows and the reference page have one source.

use std::fmt::{self, Display};
use std::io::Write;

use isrlab_runner::folder::Folder;
use isrlab_scenarios::Axis;
pub(crate) use isrlab_scenarios::printable::text_field;
use itertools::chain;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::{Serialize, Serializer};
use serde_json::Value;

/// The size of each CSV writer's buffer. A larger one needs fewer writes, but more memory for each open table.
const BUFFER_BYTES: usize = 32 * 1024;
const NANOS_PER_MS: u64 = 1_000_000;

/// The definition of one column.
#[derive(Clone)]
pub(crate) struct ColumnDefinition {
    pub name: String,
    /// The description on the reference page; may be empty.
    pub doc: String,
    /// Whether its values are texts or lists, even if one looks like a number.
    pub is_text: bool,
}

impl ColumnDefinition {
    /// Defines a column of numbers.
    pub(crate) fn new(name: impl Into<String>, doc: impl Into<String>) -> Self {
        ColumnDefinition {
            name: name.into(),
            doc: doc.into(),
            is_text: false,
        }
    }
}

/// The definition of a table, without the leading columns that identify a run or cell.
pub(crate) struct TableDefinition {
    /// The file stem.
    pub name: String,
    /// The description on the reference page.
    pub doc: String,
    pub columns: Vec<ColumnDefinition>,
}

impl TableDefinition {
    /// Derives the definition from the struct of the table's rows.
    pub(crate) fn of<Row: JsonSchema>() -> Self {
        let schema = schema::<Row>();
        TableDefinition {
            name: Row::schema_name().into(),
            doc: doc(&schema),
            columns: columns(&schema),
        }
    }

    /// Returns the names of all columns: those of the `identity`, and then the table's own.
    pub(crate) fn header<'a>(&'a self, identity: &[&'a str]) -> Vec<&'a str> {
        let own = self.columns.iter().map(|column| column.name.as_str());
        identity.iter().copied().chain(own).collect()
    }

    /// Lists the table's columns of texts in the manifest. `axes` are the varied keys among its leading columns.
    pub(crate) fn declare_texts(&self, folder: &mut Folder, axes: &[Axis]) {
        let keys = axes.iter().filter(|axis| axis.has_texts());
        let own = self.columns.iter().filter(|column| column.is_text);
        let names = chain!(
            ["scenario", "profile"],
            keys.map(Axis::column),
            own.map(|column| column.name.as_str())
        );
        folder.declare_texts(&format!("{}.csv", self.name), names);
    }
}

/// Returns the JSON Schema of a serialised `T`, with nested types written out in place.
pub(crate) fn schema<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::default()
        .for_serialize()
        .with(|settings| settings.inline_subschemas = true);
    settings
        .into_generator()
        .into_root_schema_for::<T>()
        .to_value()
}

/// Returns the doc comment in a schema as one line; empty if it has none.
pub(crate) fn doc(schema: &Value) -> String {
    schema["description"]
        .as_str()
        .unwrap_or("")
        .replace('\n', " ")
}

/// Whether the values of a schema are neither numbers nor booleans. The `type` of an optional field is a list.
fn is_text(field: &Value) -> bool {
    let kind = field["type"].get(0).unwrap_or(&field["type"]);
    !matches!(kind.as_str(), Some("integer" | "number" | "boolean"))
}

/// Returns the fields of a struct in the order of their declaration. Those that may be skipped come last.
pub(crate) fn columns(schema: &Value) -> Vec<ColumnDefinition> {
    let fields = schema["properties"].as_object().into_iter().flatten();
    let mut columns: Vec<_> = fields
        .map(|(name, field)| ColumnDefinition {
            is_text: is_text(field),
            ..ColumnDefinition::new(name, doc(field))
        })
        .collect();

    // The list `required` has the order of the declaration. A field that it lacks gets the position after its end.
    let required = schema["required"].as_array().into_iter().flatten();
    columns.sort_by_key(|column| {
        required
            .clone()
            .take_while(|name| **name != column.name)
            .count()
    });
    columns
}

/// Writes the format of RFC 4180. Nested structs, tuples and lists are flattened.
pub fn writer<W: Write>(target: W) -> csv::Writer<W> {
    csv::WriterBuilder::new()
        .has_headers(false)
        .terminator(csv::Terminator::CRLF)
        .buffer_capacity(BUFFER_BYTES)
        .from_writer(target)
}

/// For `#[serde(serialize_with)]`: writes a text of the user as a [`text_field`].
pub(crate) fn as_text<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&text_field(text))
}

/// Like [`as_text`], for a text that may be absent.
pub(crate) fn as_optional_text<S: Serializer>(
    text: &Option<&str>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    as_text(text.unwrap_or_default(), serializer)
}

// The two columns that name a partition.
// Rows flatten them only in their schema, because `csv` flattens structs itself and rejects `serde(flatten)`.
#[derive(Clone, Copy, Serialize, JsonSchema)]
pub(crate) struct Place<'a> {
    /// The topic.
    #[serde(serialize_with = "as_text")]
    pub topic: &'a str,
    /// The partition of the topic, from 0.
    pub partition: usize,
}

/// Nanoseconds, written as milliseconds with six decimals.
#[derive(Clone, Copy, JsonSchema)]
pub(crate) struct MillisCell(pub u64);

impl Display for MillisCell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let MillisCell(nanos) = *self;
        write!(f, "{}.{:06}", nanos / NANOS_PER_MS, nanos % NANOS_PER_MS)
    }
}

/// A statistic, written with at most nine significant digits so that it is the same on every machine.
#[derive(Clone, Copy, JsonSchema)]
pub(crate) struct Digits(pub f64);

impl Display for Digits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Digits(value) = *self;
        if value == 0.0 || !value.is_finite() {
            return f.write_str("0");
        }

        // Most statistics are counts. They need no rounding, which is slow.
        if value.fract() == 0.0 && value.abs() < 1e9 {
            return write!(f, "{}", value as i64);
        }

        // Scientific notation rounds to significant digits: one before the point, and eight after it.
        let rounded: f64 = format!("{value:.8e}").parse().map_err(|_| fmt::Error)?;
        write!(f, "{rounded}")
    }
}

impl Serialize for MillisCell {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Serialize for Digits {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_are_quoted() {
        let mut rows = writer(Vec::new());
        rows.serialize(["plain", "a,b", "say \"hi\"", "two\nlines", "日本", ""])
            .unwrap();
        assert_eq!(
            String::from_utf8(rows.into_inner().unwrap()).unwrap(),
            "plain,\"a,b\",\"say \"\"hi\"\"\",\"two\nlines\",日本,\r\n"
        );
    }

    #[test]
    fn milliseconds_keep_every_nanosecond() {
        assert_eq!(MillisCell(20_030_000_000).to_string(), "20030.000000");
        assert_eq!(MillisCell(1).to_string(), "0.000001");
        assert_eq!(MillisCell(u64::MAX).to_string(), "18446744073709.551615");
    }

    #[test]
    fn statistics_have_nine_digits() {
        for (value, wanted) in [
            (0.0, "0"),
            (-0.0, "0"),
            (0.1 + 0.2, "0.3"),
            (1.0 / 3.0, "0.333333333"),
            (123_456_789_012.0, "123456789000"),
            (-2.5, "-2.5"),
            (20_030.0, "20030"),
            (-999_999_999.0, "-999999999"),
            (1_000_000_001.0, "1000000000"),
        ] {
            assert_eq!(Digits(value).to_string(), wanted);
        }
    }
}
