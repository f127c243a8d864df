//! Chooses further runs by the results of earlier ones: to find a failure, to shrink or explain it, or to find a threshold.

pub(crate) mod all_runs;
mod cost;
mod experiment;
pub(crate) mod further_seeds;
pub mod fuzz;
mod replaced;
pub mod shrink;
pub mod threshold;
pub mod worst;
