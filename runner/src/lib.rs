//! Runs many simulations, and returns their results as values.
//!
//! A [`Plan`] is a scenario with profiles, varied keys and seeds. [`run`] does one run, and returns its metrics
//! and [`Check`]s. [`Parts`] does all runs of a plan, on threads or on [`dask`], and saves them so that a repeated
//! command continues. [`Results`] adds them up, for a replay, a sweep and a search ([`fuzz`]) alike.
//!
//! Results do not depend on threads, workers or interrupts. Memory does not grow with the number of seeds.

mod check;
mod check_id;
mod command_kind;
mod comparison;
mod control;
pub mod dask;
mod error;
mod evaluate;
mod exit;
mod experiment;
mod explanation;
mod finding;
pub mod folder;
pub mod fuzz;
mod fuzz_results;
mod gate;
mod headline;
pub mod layout;
mod needs_records;
mod panic;
mod parts;
mod plan;
mod real;
mod results;
mod run;
mod settling;
pub mod shrink;
mod statistic;
pub mod stats;
mod sweep;
mod unvalidated;

pub use check::{
    Check, CheckKey, CheckTotal, FailedRun, InvariantFacts, Margin, Outcome, Policy, Status,
    Strictness, Violation,
};
pub use check_id::{CheckId, CheckKind, Fact};
pub use comparison::Comparison;
pub use control::{ClassicsProgress, Control, Progress, parallel};
pub use error::RunError;
pub use exit::ExitCode;
pub use explanation::{Change, Explanation, Remedy, page_of};
pub use finding::Finding;
pub use gate::Gate;
pub use headline::{HEADLINES, Harm, Headline};
pub use parts::{Finished, PartSizes, Parts};
pub use plan::{Cell, Plan, Seeds, options, quoted};
pub use real::{Reproduction, Row};
pub use results::{CellResult, Results};
pub use run::{ProducerRecord, Run, RunRecord, Sampling, run, run_unobserved, simulate};
pub use statistic::{PROPORTIONS, Proportion, Statistic};

/// The version of isrlab, as manifests record it.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The number of cores that this process may use.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get())
}
