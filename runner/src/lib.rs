//! Runs many simulations, and returns their results as values.
//!
//! A [`Plan`] is a scenario with profiles, varied keys and seeds. [`run`] does one run, and returns its metrics
//! and [`Check`]s. [`Parts`] does all runs of a plan, on threads or on [`dask`], and saves them so that a repeated
//! command continues. [`PlanResults`] adds them up, for a replay, a sweep and a search ([`fuzz`]) alike.
//!
//! Results do not depend on threads, workers or interrupts. Memory does not grow with the number of seeds.

pub mod dask;
mod error;
mod execution;
mod exit;
mod search;
mod verdicts;

pub use error::RunError;
pub use execution::comparison::ProfileComparison;
pub use execution::control::{ClassicsProgress, Control, PlanProgress, parallel};
pub use execution::parts::{Finished, PartSizes, Parts};
pub use execution::plan::{Cell, Plan, Seeds, options, quoted};
pub use execution::real::{PredictionRow, Reproduction};
pub use execution::results::{CellResult, PlanResults};
pub use execution::run::{
    FinishedRun, FormulaRecord, ProducerRecord, RunRecord, Sampling, run, run_unobserved, simulate,
};
pub use execution::statistic::{PROPORTIONS, Proportion, Statistic};
pub use execution::{estimates, folder, layout};
pub use exit::ExitCode;
pub use search::{fuzz, shrink};
pub use verdicts::check::{
    Check, CheckKey, CheckTotal, InvariantFacts, Lack, Margin, Measurement, Outcome, Policy,
    RunDigest, Side, Status, Strictness, Violation,
};
pub use verdicts::check_id::{CheckId, CheckKind, Fact};
pub use verdicts::explanation::{
    BestAttempt, Explanation, Increase, Price, Remedy, RunDifference, SeedSample, Spread, page_of,
};
pub use verdicts::finding::Finding;
pub use verdicts::gate::Gate;
pub use verdicts::harm::{Harm, MAIN_METRICS, MainMetric, Warning};

/// The version of isrlab, as manifests record it.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The number of cores that this process may use.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get())
}
