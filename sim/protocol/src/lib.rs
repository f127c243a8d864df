//! Kafka's replication protocol as pure state machines. The crate has no clock, randomness or I/O.
//!
//! Start at [`node`]. A [`node::Broker`], a [`node::ControllerNode`] and a [`node::Consumer`] each
//! own their state and handle one message or timer at a time. [`client::Producer`] works the same
//! way, and so does a [`raft::RaftReplica`]. A [`Profile`] selects the rules and defects of one Kafka version.
//!
//! The nodes are built from smaller rules that the models also call: [`PartitionLeader`],
//! [`partition`], [`truncation`] and [`controller`]. [`mirror`], [`share`] and [`timestamp`] cover
//! MirrorMaker 2, share groups and record timestamps.
//!
//! Abbreviations: ISR (in-sync replicas), ELR (eligible leader replicas, KIP-966), LEO (log end
//! offset).

#[macro_use]
mod macros;

pub mod client;
pub mod controller;
pub mod expression;
mod follower_state;
pub mod formula;
mod leader;
pub mod log;
mod log_offsets;
pub mod membership;
pub mod mirror;
pub mod node;
pub mod partition;
mod partition_set;
mod produce;
pub mod profile;
pub mod properties;
pub mod quota;
pub mod raft;
pub mod records;
mod replica_set;
mod serialize;
pub mod settings;
pub mod share;
mod symptom;
pub mod time;
pub mod timestamp;
pub mod truncation;
mod types;
pub mod value;

pub use follower_state::{FollowerState, FollowerTimers};
pub use leader::checks::{InvariantState, check_step, high_watermark_advances};
pub use leader::{FetchEffect, LeaderSettings, PartitionLeader};
pub use log::{History, StintId};
pub use log_offsets::LogOffsets;
pub use membership::{IsrProfile, IsrRules, NewLeaderReset};
pub use produce::{Acks, ProduceError};
pub use profile::{FollowerTruncation, Profile};
pub use replica_set::ReplicaSet;
pub use types::{Offset, ReplicaSlot, TimeMs, UNKNOWN_OFFSET, UnknownName};
