//! Tests of the scenario format and the library.

mod admin;
mod cases;
mod clusters;
mod documentation;
mod errors;
mod expectations;
mod failover;
mod fault_runs;
mod files;
mod holds;
mod lag;
mod lag_scripts;
mod library;
mod mirror;
mod mutations;
mod outcome;
mod overrides;
mod proposed_fixes;
mod replays;
mod schema;
mod share;
mod sweep;
mod timestamps;
mod triggers;
mod verdicts;
mod zookeeper;
