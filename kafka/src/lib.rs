//! Reads the logs of a real Kafka cluster. [`logs::Logs`] has their ISR changes, elections, truncations and warnings.
//!
//! The crate knows neither Kafka's wire protocol nor how results are shown.

pub mod logs;
