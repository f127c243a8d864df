//! Runs scenarios on real Kafka clusters, for `isrlab reproduce`, and compares them with the simulator.
//!
//! [`Build`] finds the jars. [`RealRunPlan`] translates a scenario into Kafka's settings, a load and a schedule of
//! faults. [`Kafka`] prepares both. [`record`] runs the plan on a local [`RealCluster`], and passes what happened to
//! the simulator's history checker. [`compare`] needs no Java.
//!
//! The code that runs real brokers is called the *harness*. Before the scenario starts, its clients send records that
//! do not count: the *warm-up*. Afterwards, [`RequiredEvents`] judges whether the run has tested its scenario.
//! [`reproduction`] builds the report.

mod build;
mod cards;
mod clients;
mod cluster;
pub mod compare;
mod controller_faults;
mod disturbance;
mod download;
mod driver;
mod effects;
mod error;
mod evaluate;
mod faults;
mod history;
mod kafka;
mod limits;
mod load;
mod metadata;
mod network;
mod plan;
mod process;
mod proxy;
mod recorder;
pub mod recording;
mod report;
mod run;
mod segments;
mod verdict;

use std::path::Path;

pub use build::{Build, Version};
pub use clients::Clients;
pub use cluster::{RealCluster, format_log_dir};
pub use effects::{FaultResult, FaultStatus};
pub use error::{Error, Result};
pub use evaluate::{Disturbance, evaluate};
pub use kafka::Kafka;
pub use plan::RealRunPlan;
pub use process::{Phase, RunControl};
pub use recording::Action;
pub use report::{Reproduction, reproduction};
pub use run::{RealRun, record};
pub use verdict::RequiredEvents;

/// Reads a text file.
///
/// # Errors
/// [`Error::File`] if it cannot be read.
pub fn read(path: &Path) -> Result<String> {
    std::fs::read_to_string(path).map_err(Error::file(path))
}

/// Writes a file, and creates its folder if needed.
///
/// # Errors
/// If the folder cannot be created or the file cannot be written.
pub fn write(path: &Path, text: &str) -> Result<()> {
    let folder = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder).map_err(Error::file(folder))?;
    std::fs::write(path, text).map_err(Error::file(path))
}
