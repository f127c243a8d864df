//! Property tests of the simulator. Their scenarios come from the generator of `isrlab fuzz`.
//!
//! A failure prints a scenario file, which `isrlab replay`, `isrlab trace` and `isrlab shrink` can run.

mod common;
mod determinism;
mod generator;
mod history;
mod invariants;
mod naive;
mod recovery;
mod relations;
