//! Runs [`cases`] with one seed.
//!
//! The replay of a test tries 20 seeds by default. Only a test that looks for a rare false alarm needs them.

use serde_json::Value;

use crate::cases;
use crate::common::{Got, Lab};

#[track_caller]
pub(super) fn run(command: &str) -> Got {
    cases::run(&format!("{command} --seed 1"))
}

#[track_caller]
pub(super) fn run_in(lab: &Lab, command: &str) -> Got {
    cases::run_in(lab, &format!("{command} --seed 1"))
}

pub(super) fn metrics(arguments: &str) -> Value {
    cases::metrics(&format!("{arguments} --seed 1"))
}

pub(super) fn metric(command: &str, name: &str) -> f64 {
    cases::metric(&format!("{command} --seed 1"), name)
}
