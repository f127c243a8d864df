//! The parts of a scenario that a run can leave unused, and their names for `allow`.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use strum::{EnumIter, IntoStaticStr};

/// A part of a scenario that must take part in its runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ScenarioPart {
    /// The `[[fault]]` table with this name.
    Fault(String),
    /// The topic with this name.
    Topic(String),
    /// The partition with this name, such as `orders-0`.
    Partition(String),
    /// The `[[producer]]` table or the clone with this name.
    Producer(String),
    /// All producers together.
    Producers,
    /// All consumers, mirrors and share groups together.
    Readers,
}

impl ScenarioPart {
    /// Returns the name with which `allow` accepts that the part is unused, such as `fault.crash`.
    pub fn allowed_name(&self) -> String {
        match self {
            Self::Fault(name) => format!("fault.{name}"),
            Self::Topic(name) => format!("topic.{name}"),
            Self::Partition(name) => format!("partition.{name}"),
            Self::Producer(name) => format!("producer.{name}"),
            Self::Producers => "producers".to_owned(),
            Self::Readers => "readers".to_owned(),
        }
    }
}

/// A kind of [`ScenarioPart`] of which a scenario can have many. One name in `allow` accepts all that are unused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "kebab-case", prefix = "unused.")]
pub enum PartKind {
    /// Faults that met no record.
    Faults,
    /// Topics without records.
    Topics,
    /// Producers that wrote nothing.
    Producers,
    /// Producers, topics and partitions that an expectation names with `of`, and that met no fault. They are a kind of
    /// their own, so that accepting idle topics does not accept an expectation that tests nothing.
    Subjects,
}

impl PartKind {
    /// Returns the name with which `allow` accepts them, such as `unused.topics`.
    pub fn allowed_name(self) -> &'static str {
        self.into()
    }

    /// Returns the plural noun that follows their number.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Faults => "faults",
            Self::Topics => "topics",
            Self::Producers => "producers",
            Self::Subjects => "subjects of expectations",
        }
    }
}

/// Writes the subject of a sentence, such as `the fault "crash"`.
impl fmt::Display for ScenarioPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fault(name) => write!(f, "the fault \"{name}\""),
            Self::Topic(name) => write!(f, "the topic {name}"),
            Self::Partition(name) => write!(f, "the partition {name}"),
            Self::Producer(name) => write!(f, "the producer {name}"),
            Self::Producers => f.write_str("the producers"),
            Self::Readers => f.write_str("the readers"),
        }
    }
}

/// The records of the producer, topic or partition that the key `of` names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The records that the producers with these indexes write.
    Producers(Range<usize>),
    /// The records of the partitions with these cluster-wide indexes.
    Partitions(Range<u32>),
}
