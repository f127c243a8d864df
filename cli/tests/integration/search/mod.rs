//! The commands with many runs: `sweep`, `worst`, `fuzz` and `shrink`.

mod find;
mod fuzz;
mod parts;
mod reduce;
mod shrink;
mod sweep;
mod sweep_differences;
mod sweep_order;
mod sweep_output;
mod worst;
mod worst_baseline;
mod worst_properties;
