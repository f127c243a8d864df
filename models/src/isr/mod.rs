//! What KAFKA-4485 claims about the ISR criteria, settled in discrete time with exact bounds.
//!
//! - [`setting`], [`state`], [`step`]: one model. A compact state is expanded into the protocol's
//!   own [`PartitionLeader`](isrlab_sim::protocol::PartitionLeader) for each step and compressed
//!   again; nothing that a rule can see is lost, so runs need no bound on their length.
//! - [`measure`]: the questions as counters along a run; [`question`]: which answer which.
//! - [`graph`], [`bound`](mod@bound): all reachable states, and the exact extreme of a counter over
//!   all runs, or a cycle that shows that it has none.
//! - [`model`], [`verify`]: the same as claims for the checker, as a second search.
//! - [`expected`]: the table of formulas that every answer is compared with; [`grid`]: the settings.
//! - [`refutation`], [`schedule`], [`scenario`]: a counterexample as a timed schedule, and as a scenario that the
//!   simulator replays.
//!
//! `docs/findings/isr.md` describes the results.

pub mod answer;
pub mod bound;
mod check;
pub mod expected;
pub mod graph;
pub mod grid;
mod lineage;
pub mod measure;
pub mod model;
mod promises;
pub mod question;
pub mod refutation;
pub mod scenario;
pub mod schedule;
pub mod setting;
pub mod state;
pub mod step;
pub mod verify;

pub use check::CHECK;
