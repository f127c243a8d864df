//! Runs many simulations and delivers their results in order.
//!
//! A [`Plan`] is a scenario with profiles, varied keys and seeds. [`run_all`] runs a plan once, as a
//! replay does. A [`SweepRunner`] also keeps a journal, so a sweep can be resumed, split into
//! [`shards`] and sent to Dask ([`remote`]). `isrlab fuzz` is a sweep whose runs have
//! random scenarios ([`fuzz`]).
//!
//! This crate knows no table and no figure. It passes each finished run to an [`Output`], which
//! `isrlab-reports` implements.
//!
//! Results do not depend on threads, shards or interrupts. Memory does not grow with the number of runs.

mod campaign;
mod drive;
mod error;
pub mod evaluate;
mod exit;
pub mod folder;
pub mod fuzz;
mod journal;
pub mod layout;
mod output;
mod panic;
mod plan;
mod record;
pub mod remote;
mod run;
mod share;
pub mod shrink;
mod simulate;
mod sweep;

pub use campaign::{CANNOT_RUN, PANIC};
pub use drive::{Control, Progress, run_all};
pub use error::RunError;
pub use evaluate::VerdictKind;
pub use exit::ExitCode;
pub use output::{Output, RunContext, RunObserver, RunOutput, SweepReporter, SweepWriter};
pub use plan::{Cell, Plan, default_plots, default_plots_with, plottable, point_of, quoted};
pub use record::{EXPECTATION, Finding, FuzzRun, RunDetails, RunOutcome, RunRecord};
pub use share::{SHARES, Share};
pub use simulate::{ClusterSimulator, RunStop, Simulator};
pub use sweep::{SweepResult, SweepRunner, merge, shards};

/// The version of isrlab, as manifests record it.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The number of cores that this process may use.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get())
}
