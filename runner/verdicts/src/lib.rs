//! Decides what passes. Simulated, fuzzed and real runs and the models all use it.
//!
//! 1. A run or a search yields [`Observation`]s: what held, was violated, was not tested, or was only noted.
//! 2. [`judge`] takes one of them and the command's [`Policy`], and returns its [`Outcome`] and its [`Excuse`].
//!    It is the only code that decides a way to pass.
//! 3. A [`Check`] keeps both together, and gives no way to change the observation or the outcome.
//! 4. A [`CheckTotal`] adds up one check over several seeds. The worst outcome decides the [`ExitCode`].
//!
//! docs/reference/verdicts.md has the rules for users.

mod check;
mod check_id;
mod exit;
mod explanation;
mod finding;
mod gate;
pub mod harm;
mod judge;
mod observation;
mod outcome;
mod total;

pub use check::{Check, Status};
pub use check_id::{CheckId, CheckKind, Fact};
pub use exit::ExitCode;
pub use explanation::{
    BestAttempt, Explanation, Increase, Price, Remedy, RunDifference, SeedSample, Spread, page_of,
};
pub use finding::Finding;
pub use gate::{Gate, GateError};
pub use isrlab_scenarios::{Margin, Measurement, Side};
pub use judge::{Excuse, Judgement, Policy, Severity, Source, Strictness, judge};
pub use observation::{
    CheckKey, Foreseen, Gap, InvariantFacts, Observation, Observed, Violation, Void,
};
pub use outcome::Outcome;
pub use total::{CheckTotal, VoidedRuns};
