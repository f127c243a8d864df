//! `isrlab check` and its models.

mod cluster;
mod counterexample;
mod exit_codes;
mod explore;
mod isr;
mod isr_replay;
mod output;
