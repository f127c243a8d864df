//! A deterministic simulator of a Kafka cluster.
//!
//! [`Simulation`] is the entry point. It takes a [`spec::ClusterSpec`] and a seed, reports events to
//! an [`event::Observer`], and returns a [`summary::RunSummary`]. The same specification and seed
//! give the same run.
//! The run should not depend on the platform, and does not on x86-64 Linux or under emulators of Windows and Arm.
//!
//! Brokers and the controller are state machines in [`isrlab_protocol`], the crate that holds Kafka's
//! rules. This crate gives them a clock, a network and faults. Start reading at `world/mod.rs`.
//!
//! Each module uses only those in the rows below it.
//!
//! | module | task |
//! |---|---|
//! | `simulation` | runs a cluster together with its history checker |
//! | `confirm` | tests the suspected cause of a violation, by a run with the fix |
//! | `world` | the event loop: builds the nodes and routes their events |
//! | [`wait`] | the waits of a run, and the causes that `world` reads for them |
//! | `faults` | starts and ends faults, and takes the steps of operations |
//! | `clients` | producers, mirrors and share groups |
//! | `environment` | turns the effects of a node into scheduled events |
//! | `timestamps` | writes and validates the timestamps of records |
//! | `monitor` | turns the events of nodes into public events, statistics and the results of checks |
//! | [`summary`] | the totals of a run, and its metrics |
//! | [`history`] | checks a run from its events: which records survive, and how long clients waited |
//! | `suspects` | the table that maps the facts of a run to the bugs of Kafka that can explain them |
//! | `view` | read access to the true state of all brokers |
//! | `hardware` | the network and the machines |
//! | [`event`] | the public events and their observers |
//! | [`spec`] | the description of a cluster, its load and its faults |
//! | [`interval`] | evaluates conditions on ranges of values |
//! | [`engine`] | a discrete-event engine that knows nothing about Kafka |
//!
//! Event times are in nanoseconds. Brokers' clocks read whole milliseconds, as Kafka's do.
//!
//! This crate reads and writes no files, and does not know which Kafka version has which rule.

mod clients;
mod confirm;
pub mod engine;
mod environment;
pub mod event;
mod faults;
mod hardware;
pub mod history;
pub mod interval;
mod monitor;
mod simulation;
pub mod spec;
pub mod summary;
mod suspects;
mod timestamps;
mod view;
pub mod wait;
mod world;

pub use confirm::{Retest, needed_fixes, retest_and_lengthen};
pub use simulation::{SelfCheckFailure, Simulation};
pub use world::{Overload, RunEnd, RunOptions, WORK_PER_CHECK};

/// Whether this crate was compiled with optimisations. Without them, runs take about ten times as long.
pub const IS_OPTIMISED: bool = !matches!(env!("OPT_LEVEL").as_bytes(), b"0");
