//! Chooses further runs by the results of earlier ones: to find a failure, to shrink it, or to explain it.

mod experiment;
pub mod fuzz;
pub mod shrink;
