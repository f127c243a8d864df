//! Kafka's replication protocol as pure state machines. The crate has no clock, no randomness and no I/O.
//!
//! Start at [`node`]: a [`node::Broker`], a [`node::ControllerNode`] and a [`node::Consumer`] each own their state, and
//! handle one message or timer at a time. The producer is in [`client`]. A [`Profile`] selects the rules and defects of one
//! Kafka version.
//!
//! The nodes are built from smaller rules that the models also call: [`PartitionLeader`], [`partition`], [`truncation`]
//! and [`controller`]. [`mirror`], [`share`] and [`timestamp`] hold the rules of the other three subjects.

pub mod client;
pub mod controller;
pub mod criterion;
pub mod follower;
pub mod follower_state;
pub mod leader;
pub mod log;
pub mod mirror;
pub mod node;
pub mod partition;
pub mod produce;
pub mod profile;
pub mod properties;
pub mod records;
pub mod replica_set;
pub mod share;
pub mod time;
pub mod timestamp;
pub mod truncation;
pub mod types;

pub use criterion::{IsrCriterion, IsrRules, OutOfSyncRule};
pub use follower::FollowerLog;
pub use follower_state::FollowerState;
pub use leader::{FetchEffect, LeaderSettings, PartitionLeader};
pub use log::{History, TermId};
pub use produce::{Acks, ProduceError};
pub use profile::{FollowerTruncation, NewLeaderReset, Profile};
pub use replica_set::ReplicaSet;
pub use types::{Offset, ReplicaSlot, TimeMs, UNKNOWN_OFFSET};
