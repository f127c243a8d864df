//! Tests of the `isrlab` command.

mod check;
mod check_cluster;
mod check_isr;
mod ci;
mod clients;
#[path = "../../../models/tests/integration/command.rs"]
mod command;
mod common;
mod counterexample;
mod exit_bad_input;
mod exit_held;
mod exit_violated;
mod explore;
mod facade;
mod folders;
mod fuzz;
mod gate;
mod guard;
#[cfg(unix)]
mod hostile;
mod interrupted;
mod invariants;
mod isr_replay;
mod json_documents;
mod links;
mod live;
mod logs;
mod outages;
mod overrides;
mod page;
#[cfg(unix)]
mod parts;
mod paths;
mod play;
mod premises;
mod progress;
mod readme;
mod report;
mod reproduce;
mod require_and_allow;
mod rules;
mod same_bytes;
mod scope;
mod settings;
mod settled_output;
mod settling;
mod shrink;
mod simulator;
mod stories;
mod sweep;
mod sweep_output;
mod timers;
mod trace;
mod true_lag;
mod users_file;
mod verdicts;
