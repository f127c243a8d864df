//! Reads the logs of a real Kafka cluster, and turns them into a scenario.
//!
//! [`logs::Logs`] reads broker logs. It finds the ISR changes, the elections and their causes.
//!
//! The crate knows neither Kafka's wire protocol nor how results are shown.

pub mod group;
pub mod logs;

use isrlab_scenarios::file::{Named, Partitioner, Producer, Rate};

/// A producer with `acks=all` that sends to a topic `per_second` times a second, to each
/// partition in turn.
fn producer(topic: &str, per_second: f64) -> Producer {
    Producer {
        // At most 249 characters, the limit for a topic name.
        name: format!("to-{topic:.246}"),
        topic: Some(topic.to_owned()),
        partition: Some(Partitioner::RoundRobin),
        acks: Some(Named(isrlab_protocol::Acks::All)),
        rate: Some(Rate::Events(per_second)),
        ..Producer::default()
    }
}
