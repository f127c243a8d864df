//! A test harness that runs scenarios on real Kafka clusters, and compares them with the simulator.
//!
//! [`Plan`] translates a scenario into Kafka's settings and a schedule of signals. [`record`] runs the plan on a local
//! [`Cluster`] and returns a [`Recording`](recording::Recording). [`compare::Comparison`] simulates the same scenario and
//! lists the differences. Only recording needs Java.

mod clients;
mod cluster;
pub mod compare;
mod error;
mod faults;
mod kafka;
mod network;
mod plan;
pub mod proxy;
pub mod recording;
mod run;

use std::path::Path;

pub use clients::Clients;
pub use cluster::Cluster;
pub use error::{Error, Result};
pub use kafka::{Kafka, Version};
pub use plan::Plan;
pub use recording::Action;
pub use run::record;

fn read(path: &Path) -> Result<String> {
    std::fs::read_to_string(path).map_err(Error::file(path))
}

/// Writes a file, and creates its folder if needed.
///
/// # Errors
/// [`Error::File`] if the folder cannot be created or the file cannot be written.
pub fn write(path: &Path, text: &str) -> Result<()> {
    let folder = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder)
        .and_then(|()| std::fs::write(path, text))
        .map_err(Error::file(path))
}
