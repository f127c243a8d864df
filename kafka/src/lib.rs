//! Reads the state of a real Kafka cluster. The crate knows neither Kafka's wire protocol nor how results are shown.
//!
//! [`snapshot::Tools`] runs Kafka's own command-line tools, and [`snapshot::Snapshot`] reads what they print.

pub mod snapshot;
