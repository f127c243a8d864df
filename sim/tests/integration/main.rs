//! Tests of the protocol, the event engine and the simulated cluster.

mod abstract_states;
mod allocation;
mod clients;
mod common;
mod consumers;
mod controller_scale;
mod controller_vectors;
mod defects;

mod engine_random;
mod engine_scheduler;
mod failover;
mod faults;
mod fetch;
mod history;
mod interruption;
mod isr_vectors;
mod leader_vectors;
mod produce;
mod protocol_properties;
mod reassignment;
mod share_lag;
mod share_vectors;
mod timestamp_boundaries;
mod timestamp_vectors;
mod timestamps;
mod truncation;
mod worked_figures;
