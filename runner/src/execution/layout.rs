//! Maps the partition and replica indexes of a run to topic names and broker ids.

use isrlab_sim::spec::ClusterSpec;

/// One partition: its topic, its number, its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionName {
    /// The name of the topic.
    pub topic: String,
    /// The partition's number within the topic.
    pub number: usize,
    /// The broker id of each replica, by slot (position in the assignment). Slot 0 leads at first.
    pub brokers: Vec<i32>,
}

/// Formats the name as `orders-0`.
impl std::fmt::Display for PartitionName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.topic, self.number)
    }
}

/// All partitions of a cluster, numbered as in [`isrlab_sim::event::Event`].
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
