//! Models of Kafka's replication protocol, checked over every run within a stated bound.
//!
//! [`CHECKS`] lists the checks. Each [`ModelFamily`](check::ModelFamily) takes [parameters](parameter), builds models
//! from them, searches these with [`isrlab_checker`], and compares the results with the expected ones. Some models can
//! convert a counterexample into a scenario for the simulator.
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
pub mod parameter;
mod property;
mod replay;
pub mod replication;
pub mod share_lag;
mod text;
pub mod timestamps;

pub use definitions::Definitions;
pub use error::CheckError;
pub use replay::ReplayError;

/// All checks. To add one, add its entry here.
pub static CHECKS: [&check::ModelFamily; 6] = [
    &isr::CHECK,
    &cluster::CHECK,
    &replication::CHECK,
    &timestamps::CHECK,
    &mirror_lag::CHECK,
    &share_lag::CHECK,
];

/// Returns the check with this name or alias.
pub fn find_check(name: &str) -> Option<&'static check::ModelFamily> {
    CHECKS
        .into_iter()
        .find(|check| check.name == name || check.alias == Some(name))
}
