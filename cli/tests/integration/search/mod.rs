//! The commands with many runs: `sweep`, `fuzz` and `shrink`.

mod fuzz;
mod parts;
mod shrink;
mod sweep;
mod sweep_differences;
mod sweep_output;
