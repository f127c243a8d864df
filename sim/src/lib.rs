//! Kafka's replication protocol as pure state machines, and the simulator that drives them.
//!
//! - [`protocol`] holds the protocol: no clock, no randomness, no input or output. Time comes in
//!   as an argument, so that a simulator, a model checker, a property test and a recorded
//!   sequence can all drive the same code.
//! - [`engine`] is a discrete-event engine that knows nothing of Kafka.
//! - [`cluster`] is the cluster that the engine drives: producers, brokers, links and faults.
//! - [`history`] judges a run from its events: which records survive, and how long clients waited.
//! - [`properties`] names what must hold, and has the checks that the simulator and the models both call.
//!
//! [`Simulation`] is the entry point: it runs a cluster and checks its history.

pub mod cluster;
pub mod engine;
pub mod history;
mod simulation;

pub use isrlab_protocol::{self as protocol, properties};
pub use simulation::{SelfCheckFailure, Simulation};
