//! A deterministic simulator of a Kafka cluster.
//!
//! [`Simulation`] is the entry point. It takes a [`cluster::ClusterSpec`] and a seed, reports
//! events to a [`cluster::Observer`], and returns a [`cluster::RunSummary`]. The same specification
//! and seed give the same run on every machine.
//!
//! - [`engine`] is a discrete-event engine that knows nothing about Kafka.
//! - [`cluster`] connects the nodes with a simulated network, injects faults and measures.
//! - [`history`] checks a run from its events: which records survive, and how long clients waited.
//! - [`protocol`] and [`properties`] are re-exports of the crate that holds Kafka's rules.
//!
//! This crate reads and writes no files, and does not know which Kafka version has which rule.

mod clients;
mod confirm;
pub mod engine;
mod environment;
pub mod event;
mod hardware;
pub mod history;
pub mod interval;
mod monitor;
mod simulation;
pub mod spec;
pub mod summary;
mod timestamps;
mod view;
mod world;

pub use isrlab_protocol::{self as protocol, properties};
pub use simulation::{SelfCheckFailure, Simulation};
pub use world::{Overload, RunEnd, RunOptions};

/// Whether this crate was compiled with optimisations. Without them, runs take about ten times as long.
pub const IS_OPTIMISED: bool = !matches!(env!("OPT_LEVEL").as_bytes(), b"0");
