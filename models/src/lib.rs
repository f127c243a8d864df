//! Models of Kafka's replication protocol, checked over every run within a stated bound.
//!
//! A [`ModelRequest`] has the [`ModelOptions`] of one check. It builds models from them, searches
//! these with [`isrlab_checker`], and compares the results with the expected ones. Some models can convert a
//! counterexample into a scenario for the simulator.
//!
//! Each other public module is one model. This crate parses no arguments and prints nothing.

mod bit_set;
pub mod check;
pub mod cluster;
mod definitions;
mod error;
pub mod isr;
mod lag;
mod macros;
pub mod mirror_lag;
mod options;
mod property;
mod range;
mod replay;
pub mod replication;
pub mod share_lag;
mod shared;
mod text;
pub mod timestamps;

pub use definitions::Definitions;
pub use error::CheckError;
pub use lag::LagOptions;
pub use options::{ModelOptions, ModelRequest};
pub use replay::ReplayError;
