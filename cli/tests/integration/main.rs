//! Tests of the `isrlab` command.

mod behaviour;
mod cases;
mod check;
#[path = "../../../models/tests/integration/command.rs"]
mod command;
mod common;
mod docs;
mod explanations;
mod import;
mod interfaces;
mod output;
mod rules;
mod search;
mod trace;
mod verdicts;
