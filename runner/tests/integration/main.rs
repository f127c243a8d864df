//! Tests of the runner, and property tests of the simulator on scenarios from the generator of `isrlab fuzz`.
//!
//! A failed property test prints a scenario file, which `isrlab replay`, `isrlab trace` and `isrlab shrink` can run.

mod budget;
mod common;
mod determinism;
mod early_end;
mod generator;
mod history;
mod invariants;
mod metrics;
mod naive;
mod parts;
mod recovery;
mod relations;
mod sweep;
mod waits;
