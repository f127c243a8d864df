//! Maps the partition and replica indexes of a run to topic names and broker ids.

use std::fmt::Write;

use isrlab_sim::cluster::ClusterSpec;
use isrlab_sim::protocol::ReplicaSet;

/// One partition: its topic, its number, its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionName {
    pub topic: String,
    /// The partition's number within the topic.
    pub number: usize,
    /// The broker id of each replica, by slot (position in the assignment). Slot 0 leads at first.
    pub brokers: Vec<i32>,
}

impl PartitionName {
    /// Formats the broker ids of a set of slots as `1;2;3`, in the order of the assignment.
    pub fn brokers_of(&self, set: ReplicaSet) -> String {
        let mut text = String::new();
        for slot in set.iter() {
            let separator = if text.is_empty() { "" } else { ";" };
            match self.brokers.get(slot) {
                Some(broker) => write!(text, "{separator}{broker}"),
                None => write!(text, "{separator}slot {slot}"),
            }
            .expect("writing to a String cannot fail");
        }
        text
    }
}

/// Formats the name as `orders-0`.
impl std::fmt::Display for PartitionName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.topic, self.number)
    }
}

/// All partitions of a cluster, numbered as in [`isrlab_sim::cluster::Observer`].
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Layout {
    /// The partitions of all topics, in the order of the `ClusterSpec`.
    pub partitions: Vec<PartitionName>,
}

impl Layout {
    /// The partitions of `spec`.
    pub fn of(spec: &ClusterSpec) -> Self {
        let partitions = spec.topics.iter().enumerate().flat_map(|(index, topic)| {
            (0..topic.partitions.len()).map(move |number| PartitionName {
                topic: topic.name.clone(),
                number,
                brokers: spec.replicas_ever((index, number)),
            })
        });
        Layout {
            partitions: partitions.collect(),
        }
    }
}
