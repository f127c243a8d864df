//! The ISR rules before and after KAFKA-4485 in discrete time, with exact bounds for runs of any length.
//!
//! Start with [`properties`] and `model.rs`. A check has these stages:
//!
//! 1. A [`Setting`] describes one leader with its followers. Its [`State`] is finite. Each [`step`](step()) expands it
//!    into the protocol's own [`PartitionLeader`](isrlab_protocol::PartitionLeader), and compresses it again.
//! 2. A [`Graph`] holds all reachable states.
//! 3. A [`Counter`] tracks a property along a run. [`exact_bound`] finds its maximum in the graph, or a cycle that
//!    makes it grow forever.
//! 4. [`verify`](verify()) confirms these bounds with a search by stateright.
//! 5. A [`Witness`] of a bound becomes a story, or a [`WitnessSchedule`] and then a [`scenario`](scenario()).
//!
//! A setting has one or two real followers. *Hidden* followers stand for any number of further ones (`hidden.rs`).
//! `check/plan.rs` decides which settings are searched, and in which order.
//!
//! A setting can have the user's own rule and invariants: see [`Custom`]. They decide what the state keeps.
//!
//! `docs/findings/isr.md` describes the results.
//!
//! A *tick* is the unit of time. A *diligent* follower fetches at least once every [`Setting::gap`] ticks; the results
//! say that it *keeps up*. A *slot* numbers a replica: 0 is the leader, and 1 and 2 are the followers. Slot `n` is
//! broker `n + 1`, as in the simulator.

mod bounds;
mod check;
mod counter;
mod custom;
mod hidden;
mod last_fetch;
mod model;
mod observed;
mod options;
mod position;
pub mod properties;
mod setting;
mod state;
mod step;
mod witness;

pub use crate::check::budget::SearchBudget;
pub use bounds::graph::Graph;
pub use bounds::verify::{Mismatch, verify};
pub use bounds::{Bound, exact_bound};
pub use check::CHECK;
pub(crate) use check::search_all;
pub use check::selection::settings;
pub use counter::Counter;
pub use custom::invariant::OWN;
pub use observed::ObservedTimes;
pub use options::{IsrOptions, ModelTime};
pub use position::RelativeOffset;
pub use setting::{Behaviour, Custom, InitialStates, PropertyGroup, Setting};
pub use state::{Expanded, ModelLeader, State, UNKNOWN, compress, expand};
pub use step::{
    Action, StepEvents, StepInvariant, for_each_step, initial_states, is_enabled, step,
};
pub use witness::Witness;
pub use witness::scenario::{profile_of, scenario};
pub use witness::schedule::{AbsoluteState, TimedEvent, WitnessSchedule};
