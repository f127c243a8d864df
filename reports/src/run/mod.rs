//! Runs many simulations and writes their results in order. A replay is a sweep that varies no key:
//! both have one [`Plan`], one driver and one kind of statistics.
//!
//! The results do not depend on the number of threads, on shards or on interrupts, and memory does
//! not grow with the number of runs.

mod drive;
mod journal;
mod merge;
mod plan;
mod record;
mod replay;
mod results;
pub mod shards;
mod simulate;
mod spool;
mod sweep;
mod watch;

pub use drive::{Control, Progress};
pub use merge::merge;
pub(crate) use plan::point_of;
pub use plan::{Cell, Plan, default_plots, plottable, quoted};
pub use record::{RunOutcome, RunRecord};
pub use replay::{Repeated, record, repeat, replay};
pub use results::{
    CellResult, CellViolation, ExpectationResult, FirstCase, MetricStats, MissingRun, NotExercised, Report,
    SHARES, Share,
};
pub(crate) use simulate::simulate;
pub use simulate::{ClusterSimulator, RunStop, Simulator};
pub use sweep::{resume, sweep};
pub use watch::Watch;
