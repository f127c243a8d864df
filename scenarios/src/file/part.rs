//! The parts of a scenario that a run can leave unused, and their names for `allow`.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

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
