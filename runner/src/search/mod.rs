//! Chooses further runs by the results of earlier ones: to find a failure, to shrink or explain it, or to find a threshold.

mod experiment;
pub mod fuzz;
mod replaced;
pub mod shrink;
pub mod threshold;
pub mod worst;
