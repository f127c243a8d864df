//! The value of a field of an event, and its forms as text and as JSON.

use std::borrow::Cow;

use serde::{Serialize, Serializer};
use serde_json::Number;

/// A name or a text. Most come from the declaration of an event, and need no allocation.
pub(crate) type Text = Cow<'static, str>;
/// The names and values of an object, in order.
pub(crate) type Fields = Vec<(Text, Field)>;

/// A JSON value whose objects keep their order.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(untagged)]
pub(crate) enum Field {
    #[default]
    Null,
    Bool(bool),
    Number(Number),
    Text(Text),
    List(Vec<Field>),
    #[serde(serialize_with = "write_object")]
    Object(Fields),
}

/// Whether a text has the fields that are null, false or an empty list.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Empty {
    Shown,
    Omitted,
}

impl From<String> for Field {
    fn from(text: String) -> Self {
        Field::Text(text.into())
    }
}

impl From<f64> for Field {
    fn from(value: f64) -> Self {
        Number::from_f64(value).map_or(Field::Null, Field::Number)
    }
}

impl Field {
    /// Returns the value as [`push_fields`] writes it.
    pub(crate) fn into_text(self) -> Text {
        if let Field::Text(text) = self {
            return text;
        }
        let mut text = String::new();
        self.push_to(&mut text, Empty::Shown);
        text.into()
    }

    fn is_empty(&self) -> bool {
        match self {
            Field::List(items) => items.is_empty(),
            other => matches!(other, Field::Null | Field::Bool(false)),
        }
    }

    fn push_to(&self, out: &mut String, empty: Empty) {
        match self {
            Field::Null => out.push_str("none"),
            Field::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Field::Number(number) => match number.as_i64() {
                Some(integer) => out.push_str(itoa::Buffer::new().format(integer)),
                None => out.push_str(&number.to_string()),
            },
            Field::Text(text) => out.push_str(text),
            Field::List(items) => {
                let is_nested = |item: &Field| matches!(item, Field::List(_) | Field::Object(_));
                let separator = if items.iter().any(is_nested) {
                    "; "
                } else {
                    ","
                };
                out.push('[');
                for (index, item) in items.iter().enumerate() {
                    if index > 0 {
                        out.push_str(separator);
                    }
                    item.push_to(out, empty);
                }
                out.push(']');
            }
            Field::Object(fields) => push_fields(out, fields, empty),
        }
    }
}

/// Appends fields as text, such as `a=1 b=[2,3]`.
pub(crate) fn push_fields(out: &mut String, fields: &Fields, empty: Empty) {
    let shown = fields
        .iter()
        .filter(|(_, field)| empty == Empty::Shown || !field.is_empty());
    for (index, (name, field)) in shown.enumerate() {
        if index > 0 {
            out.push(' ');
        }
        out.push_str(name);
        out.push('=');
        field.push_to(out, empty);
    }
}

fn write_object<S: Serializer>(fields: &Fields, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(fields.iter().map(|(name, field)| (name, field)))
}
