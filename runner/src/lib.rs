//! Runs many simulations, and returns their results as values.
//!
//! A [`Plan`] is a scenario with profiles, varied keys and seeds. A [`Strategy`] chooses its runs, and the [`Driver`]
//! does them: in [`Parts`] that a repeated command continues, on threads or on [`dask`]. [`PlanResults`] adds them up.
//! [`Repeat`] does one run again, with a change or an observer. [`fuzz`] has campaigns instead of a strategy.
//!
//! Results do not depend on threads, workers or interrupts. Memory does not grow with the number of seeds.

pub mod dask;
mod error;
mod execution;
mod faults;
mod search;

pub use error::RunError;
pub use execution::budget::Budget;
pub use execution::comparison::ProfileComparison;
pub use execution::control::{ClassicsProgress, Control, PlanProgress, Repeating, parallel};
pub use execution::driver::{
    Driver, ObservedRun, Recorder, Records, Rounds, RunRemotely, RunTable, Strategy, no_table,
};
pub use execution::effects::{Effect, EffectKind, KeyStep, RANKED_KEYS_MIN};
pub use execution::evaluate::of_expectation;
pub use execution::parts::{Finished, PartSizes, Parts};
pub use execution::plan::{
    Baseline, Cell, FaultDimension, Find, Mode, Plan, RestoredPlan, Seeds, options, quoted,
    quoted_path,
};
pub use execution::ranking::{
    Column, Failure, FaultComparison, MainViolation, RankedRun, Ranking, Reading, Reason,
    Regression, RunId, Tally,
};
pub use execution::repeat::Repeat;
pub use execution::results::{CellResult, FormulaResult, PlanResults, Stop};
pub use execution::run::{
    FinishedRun, FormulaRecord, ProducerRecord, RunRecord, Sampling, SubjectValue, run,
    run_unobserved, simulate,
};
pub use execution::statistic::{PROPORTIONS, Proportion, Statistic};
pub use execution::{estimates, folder, layout};
pub use search::all_runs::AllRuns;
pub use search::further_seeds::FurtherSeeds;
pub use search::{fuzz, shrink, threshold, worst};
// The results of this crate consist of these types.
pub use isrlab_verdicts::harm::{Harm, MAIN_METRICS, MainMetric, Warning};
pub use isrlab_verdicts::*;

/// The version of isrlab, as manifests record it.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The number of cores that this process may use.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get())
}
