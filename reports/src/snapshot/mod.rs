//! The state of a live cluster: which brokers can be restarted, and a scenario of it.
//!
//! Only reading it needs the feature `snapshot`. `client/requests.rs` holds every request that can be sent.

#[cfg(feature = "snapshot")]
mod client;
mod restart;
mod scenario;

pub use restart::{Answer, Restart};

use isrlab_sim::protocol::Profile;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// Where and how to read.
pub struct Source<'a> {
    /// `HOST:PORT`; the first one that answers is used.
    pub servers: &'a [String],
    /// A `client.properties` with TLS and SASL settings.
    pub command_config: Option<&'a Path>,
    /// Longest wait for a connection or a response.
    pub timeout: Duration,
    pub measures_load: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// `None` if the cluster does not reveal its version.
    pub profile: Option<Profile>,
    pub brokers: BTreeMap<i32, Broker>,
    /// Sorted by topic and number.
    pub partitions: Vec<Partition>,
    /// The broker settings that isrlab simulates.
    pub settings: BTreeMap<String, String>,
    /// What could not be read, or differs between brokers.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub struct Broker {
    pub address: Option<String>,
    pub rack: Option<String>,
    pub state: State,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    Up,
    /// The cluster lists it, but it did not answer. It may have died within the last session timeout.
    Unreachable,
    /// It has replicas, and the cluster does not list it.
    #[default]
    Down,
}

impl State {
    pub fn name(self) -> &'static str {
        match self {
            State::Up => "up",
            State::Unreachable => "unreachable",
            State::Down => "down",
        }
    }
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Partition {
    pub topic: String,
    #[serde(rename = "partition")]
    pub number: i32,
    pub leader: Option<i32>,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    pub min_insync_replicas: Option<usize>,
    pub records_per_second: Option<f64>,
}

impl std::fmt::Display for Partition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.topic, self.number)
    }
}

#[cfg(not(feature = "snapshot"))]
impl Snapshot {
    pub fn read(_: &Source<'_>) -> Result<Snapshot, crate::ReportError> {
        Err(crate::ReportError::refused(
            "this build cannot connect to Kafka; install one that can with: cargo install --path cli --features full",
        ))
    }
}
