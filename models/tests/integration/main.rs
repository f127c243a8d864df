//! Tests of the models.

mod checker;
mod cluster;
mod command;
mod documentation;
mod expected_results;
mod isr_bisimulation;
mod isr_bounds;
mod isr_conformance;
mod isr_own_rules;
mod lag_results;
mod named_properties;
mod profiles;
mod raft;
mod replication_counts;
mod rules_of_kip_320;
mod threads;
mod timestamps;
mod traces;
