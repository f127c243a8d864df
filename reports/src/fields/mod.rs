//! Turns any serialisable event into a kind and named fields, with names instead of indexes.
//!
//! The event is serialised to a [`Field`], and then interpreted by the names of its fields. So a new event needs no code here.
//! For example, `{"isr": {"partition": 0, "kind": "shrink"}}` gets the kind `isr-shrink` and the field
//! `partition=orders-0`. A *slot* is the index of a replica in its partition's assignment.

mod field;
mod serializer;

use std::mem::take;

use isrlab_runner::layout::Layout;
use isrlab_sim::spec::ClusterSpec;
use serde::Serialize;

pub(crate) use self::field::{Empty, Field, Fields, Text, push_fields};
use self::serializer::ToField;

/// The fields whose numbers are broker ids.
const BROKER_FIELDS: [&str; 6] = [
    "broker",
    "leader",
    "follower",
    "followers",
    "added",
    "removed",
];

/// An event in the terms of its scenario.
#[derive(Default)]
pub(crate) struct Description {
    /// The name of the variant, followed by its field `kind` if it has one: `election`, `isr-shrink`.
    pub kind: Text,
    /// The names and values, in the order of their declaration. Nested structs are flattened, except in lists.
    pub fields: Fields,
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
    let event = event.serialize(ToField);
    let mut namer = Namer {
        layout,
        spec,
        found: Description::default(),
    };

    // Serde writes a variant with content as `{"variant": content}`, and a unit variant as a string.
    let (mut kind, mut fields) = match event.expect("an event is plain data") {
        Field::Object(mut variant) if variant.len() == 1 => {
            let (kind, mut content) = variant.remove(0);
            namer.resolve("value", &mut content);
            match content {
                Field::Object(fields) => (kind, fields),
                value => (kind, vec![("value".into(), value)]),
            }
        }
        unit => (unit.into_text(), Vec::new()),
    };

    for (_, suffix) in fields.extract_if(.., |(name, _)| name == "kind") {
        kind = [kind, suffix.into_text()].join("-").into();
    }
    // All requests of a producer share one type.
    for (_, api) in fields.extract_if(.., |(name, _)| name == "api") {
        kind = kind.replace("Produce", &api.into_text()).into();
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
    /// Resolves each field, and replaces a nested object by its fields.
    fn flatten(&mut self, fields: &mut Fields) {
        let mut index = 0;
        while let Some((name, field)) = fields.get_mut(index) {
            self.resolve(name, field);
            let Field::Object(inner) = field else {
                match &**name {
                    "Ok" => *name = "value".into(),
                    "Err" => *name = "error".into(),
                    _ => {}
                }
                index += 1;
                continue;
            };

            let mut inner = take(inner);
            // The only reason with a value is `waits-for-follower`.
            if name == "reason" {
                let split = |(reason, follower)| {
                    [
                        ("reason".into(), Field::Text(reason)),
                        ("follower".into(), follower),
                    ]
                };
                inner = inner.into_iter().flat_map(split).collect();
            }
            let count = inner.len();
            fields.splice(index..=index, inner);
            index += count;
        }
        make_unique(fields);
    }

    /// Replaces the indexes in the field called `name`, at any depth.
    fn resolve(&mut self, name: &str, field: &mut Field) {
        match field {
            Field::Object(fields) => match &mut fields[..] {
                // An object such as `{"slot": 1}` only says what kind of index it holds.
                [(tag, index)] if tag == "slot" || tag.ends_with("_index") => {
                    self.resolve(tag, index);
                    *field = take(index);
                }
                _ => self.flatten(fields),
            },
            Field::List(items) => {
                for item in items {
                    self.resolve(name, item);
                }
            }
            Field::Number(number) => {
                if let Some(index) = number.as_u64()
                    && let Some(named) = self.name(name, index as usize)
                {
                    *field = named;
                }
            }
            Field::Null | Field::Bool(_) | Field::Text(_) => {}
        }
    }

    /// Returns the name or broker id for an index in `field`; `None` if the number should stay.
    /// Also adds partitions and brokers to `found`.
    fn name(&mut self, field: &str, index: usize) -> Option<Field> {
        let partitions = &self.layout.partitions;
        if BROKER_FIELDS.contains(&field) {
            self.found.brokers.push(index as i32);
        }

        Some(match field {
            "partition" | "partitions" | "forgotten" => {
                self.found.partitions.push(index);
                // The same text as `to_string`, which takes several times as long.
                let name = partitions.get(index)?;
                let mut digits = itoa::Buffer::new();
                [&name.topic, "-", digits.format(name.number)]
                    .concat()
                    .into()
            }
            "slot" => {
                // A slot belongs to the partition that was named last.
                let partition = partitions.get(*self.found.partitions.last()?)?;
                let broker = *partition.brokers.get(index)?;
                Field::Number(broker.into())
            }
            "broker_index" => Field::Number(self.spec?.brokers.get(index)?.id.into()),
            "producer" => self.spec?.producers.get(index)?.name.clone().into(),
            "consumer" => self.spec?.consumers.get(index)?.name.clone().into(),
            "fault" => self.spec?.faults.get(index)?.name.clone().into(),
            _ => return None,
        })
    }
}

/// Gives a repeated name the prefix `other_`.
fn make_unique(fields: &mut Fields) {
    let mut index = 1;
    while let Some((earlier, [field, ..])) = fields.split_at_mut_checked(index) {
        let (name, _) = field;
        if earlier.iter().all(|(taken, _)| taken != name) {
            index += 1;
        } else if earlier.contains(field) {
            // A replica and a batch both name their partition. Only such exact repetitions are dropped.
            fields.remove(index);
        } else {
            let (name, _) = field;
            while earlier.iter().any(|(taken, _)| taken == name) {
                name.to_mut().insert_str(0, "other_");
            }
        }
    }
}
