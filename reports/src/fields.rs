//! Turns any serialisable event into a kind and named fields, with names instead of indexes.
//!
//! The event is serialised to JSON, and then interpreted by the names of its fields. So a new event needs no code here.
//! For example, `{"isr": {"partition": 0, "kind": "shrink"}}` gets the kind `isr-shrink` and the field
//! `partition=orders-0`. A *slot* is the index of a replica in its partition's assignment.

use std::fmt;

use isrlab_runner::layout::Layout;
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// The fields whose numbers are broker ids.
const BROKER_FIELDS: [&str; 6] = [
    "broker",
    "leader",
    "follower",
    "followers",
    "added",
    "removed",
];

/// A JSON value whose objects keep their order. It is displayed as `a=1 b=[2,3]`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Field {
    #[serde(serialize_with = "write_object", deserialize_with = "read_object")]
    Object(Vec<(String, Field)>),
    List(Vec<Field>),
    Scalar(Value),
}

/// An event in the terms of its scenario.
#[derive(Default)]
pub(crate) struct Description {
    /// The name of the variant, followed by its field `kind` if it has one: `election`, `isr-shrink`.
    pub kind: String,
    /// The names and values, in the order of their declaration. Nested structs are flattened, except in lists.
    pub fields: Vec<(String, Field)>,
    /// The indexes of the partitions that it names.
    pub partitions: Vec<usize>,
    /// The ids of the brokers that it is about.
    pub brokers: Vec<i32>,
}

/// Describes an `Event`, a `Change` or the `Body` of a message.
///
/// The fields `partition`, `producer`, `consumer` and `fault` get names, and slots become broker ids. Without `spec`,
/// only partitions and slots are replaced. An index that does not exist stays a number.
pub(crate) fn describe(
    event: &impl Serialize,
    layout: &Layout,
    spec: Option<&ClusterSpec>,
) -> Description {
    let json = serde_json::to_string(event).and_then(|json| serde_json::from_str(&json));
    let mut namer = Namer {
        layout,
        spec,
        found: Description::default(),
    };

    // Serde writes a variant with content as `{"variant": content}`, and a unit variant as a string.
    let (mut kind, mut fields) = match json.expect("an event has only string keys") {
        Field::Object(mut variant) if variant.len() == 1 => {
            let (kind, content) = variant.remove(0);
            (kind, namer.flatten(vec![("value".to_owned(), content)]))
        }
        unit => (unit.to_string(), Vec::new()),
    };

    for (_, suffix) in fields.extract_if(.., |(name, _)| name == "kind") {
        kind = format!("{kind}-{suffix}");
    }
    // All requests of a producer share one type.
    for (_, api) in fields.extract_if(.., |(name, _)| name == "api") {
        kind = kind.replace("Produce", &api.to_string());
    }

    Description {
        kind,
        fields,
        ..namer.found
    }
}

/// Walks through the fields of one event, and replaces indexes by names.
struct Namer<'a> {
    layout: &'a Layout,
    spec: Option<&'a ClusterSpec>,
    /// Collects the partitions and brokers that the walk has met.
    found: Description,
}

impl Namer<'_> {
    /// Resolves each field, and replaces a nested object by its fields. A repeated name gets the prefix `other_`.
    fn flatten(&mut self, fields: Vec<(String, Field)>) -> Vec<(String, Field)> {
        let mut flat = Vec::new();
        for (name, field) in fields {
            match (name.as_str(), self.resolve(&name, field)) {
                // The only reason with a value is `waits-for-follower`.
                ("reason", Field::Object(variant)) => {
                    for (reason, follower) in variant {
                        flat.push((name.clone(), Field::Scalar(reason.into())));
                        flat.push(("follower".to_owned(), follower));
                    }
                }
                (_, Field::Object(inner)) => flat.extend(inner),
                ("Ok", field) => flat.push(("value".to_owned(), field)),
                ("Err", field) => flat.push(("error".to_owned(), field)),
                (_, field) => flat.push((name, field)),
            }
        }

        // A replica and a batch both name their partition. Only such exact repetitions are dropped.
        let mut unique: Vec<(String, Field)> = Vec::new();
        for field in flat {
            if unique.contains(&field) {
                continue;
            }
            let (mut name, value) = field;
            while unique.iter().any(|(taken, _)| *taken == name) {
                name.insert_str(0, "other_");
            }
            unique.push((name, value));
        }
        unique
    }

    /// Replaces the indexes in the field called `name`, at any depth.
    fn resolve(&mut self, name: &str, field: Field) -> Field {
        match field {
            Field::Object(fields) => match &fields[..] {
                // An object such as `{"slot": 1}` only says what kind of index it holds.
                [(tag, index)] if tag == "slot" || tag.ends_with("_index") => {
                    self.resolve(tag, index.clone())
                }
                _ => Field::Object(self.flatten(fields)),
            },
            Field::List(items) => Field::List(
                items
                    .into_iter()
                    .map(|item| self.resolve(name, item))
                    .collect(),
            ),
            Field::Scalar(value) => {
                let named = value
                    .as_u64()
                    .and_then(|index| self.name(name, index as usize));
                Field::Scalar(named.unwrap_or(value))
            }
        }
    }

    /// Returns the name or broker id for an index in `field`; `None` if the number should stay.
    /// Also adds partitions and brokers to `found`.
    fn name(&mut self, field: &str, index: usize) -> Option<Value> {
        let partitions = &self.layout.partitions;
        if BROKER_FIELDS.contains(&field) {
            self.found.brokers.push(index as i32);
        }

        Some(match field {
            "partition" | "partitions" | "forgotten" => {
                self.found.partitions.push(index);
                partitions.get(index)?.to_string().into()
            }
            "slot" => {
                // A slot belongs to the partition that was named last.
                let partition = partitions.get(*self.found.partitions.last()?)?;
                let broker = *partition.brokers.get(index)?;
                broker.into()
            }
            "broker_index" => self.spec?.brokers.get(index)?.id.into(),
            "producer" => self.spec?.producers.get(index)?.name.as_str().into(),
            "consumer" => self.spec?.consumers.get(index)?.name.as_str().into(),
            "fault" => self.spec?.faults.get(index)?.name.as_str().into(),
            _ => return None,
        })
    }
}

/// The alternate form omits the fields that are null, false or empty.
impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Field::Scalar(Value::Null) => f.write_str("none"),
            Field::Scalar(Value::String(text)) => f.write_str(text),
            Field::Scalar(value) => value.fmt(f),
            Field::List(items) => {
                let is_flat = items.iter().all(|item| matches!(item, Field::Scalar(_)));
                let separator = if is_flat { "," } else { "; " };
                f.write_str("[")?;
                items.iter().format(separator).fmt(f)?;
                f.write_str("]")
            }
            Field::Object(fields) => {
                let mut separator = "";
                for (name, field) in fields {
                    let is_empty = matches!(field, Field::Scalar(Value::Null | Value::Bool(false)))
                        || *field == Field::List(Vec::new());
                    if !(is_empty && f.alternate()) {
                        write!(f, "{separator}{name}=")?;
                        field.fmt(f)?;
                        separator = " ";
                    }
                }
                Ok(())
            }
        }
    }
}

fn write_object<S: Serializer>(
    fields: &[(String, Field)],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map(fields.iter().map(|(name, field)| (name, field)))
}

fn read_object<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<(String, Field)>, D::Error> {
    indexmap::IndexMap::<String, Field>::deserialize(deserializer).map(Vec::from_iter)
}
