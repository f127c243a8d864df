//! Chooses further runs by the results of earlier ones: to find a failure, to shrink it, or to explain it.

mod experiment;
pub mod fuzz;
mod replaced;
pub mod shrink;
pub mod worst;
