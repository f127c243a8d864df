//! Tests of the models and the checker.

mod command;
mod common;
mod documentation;
mod engines;
mod expected_results;
mod isr_bisimulation;
mod isr_bounds;
mod isr_conformance;
mod isr_documentation;
mod kip_966;
mod kip_966_conformance;
mod lag_results;
mod replication_counts;
mod rules_of_kip_320;
mod stateright_facts;
mod timestamps;
mod traces;
