//! A test harness that runs scenarios on real Kafka clusters, and compares them with the simulator.
//!
//! [`Plan`] translates a scenario into Kafka's settings, a load and a schedule of faults. [`record`] runs the plan on a
//! local [`Cluster`], and passes what happened to the simulator's history checker. It returns two recordings.
//! [`compare::Comparison`] compares the events in a [`Recording`](recording::Recording) with a simulation.
//! [`compare::outcome`] compares an [`OutcomeRecording`](outcome::OutcomeRecording) with several. Only recording needs Java.

mod cards;
mod clients;
mod cluster;
pub mod compare;
mod disturbance;
mod driver;
mod error;
mod faults;
mod history;
mod kafka;
mod limits;
mod load;
mod metadata;
mod network;
pub mod outcome;
mod plan;
mod proxy;
mod random;
mod recorder;
pub mod recording;
mod run;
mod segments;

use std::path::Path;

use isrlab_runner::folder::AtomicFile;

pub use clients::Clients;
pub use cluster::Cluster;
pub use error::{Error, Result};
pub(crate) use faults::FAULT_KINDS;
pub use kafka::{Kafka, Version};
pub use plan::Plan;
pub use random::random_scenarios;
pub use recording::Action;
pub use run::{prepare, record};

/// Reads a text file.
///
/// # Errors
/// [`Error::File`] if it cannot be read.
pub fn read(path: &Path) -> Result<String> {
    std::fs::read_to_string(path).map_err(Error::file(path))
}

/// Replaces a file atomically, and creates its folder if needed.
///
/// # Errors
/// If the folder cannot be created or the file cannot be written.
pub fn write(path: &Path, text: &str) -> Result<()> {
    let folder = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder).map_err(Error::file(folder))?;
    Ok(AtomicFile::write(path, text.as_bytes())?)
}

/// Returns the number that follows the first `prefix` in a log line.
fn number_after(line: &str, prefix: &str) -> Option<i64> {
    let rest = line.split(prefix).nth(1)?;
    rest.split(|c: char| !c.is_ascii_digit() && c != '-')
        .next()?
        .parse()
        .ok()
}
