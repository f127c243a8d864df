//! Runs scenarios on real Kafka clusters, and compares what happened with the simulator.

mod clients;
mod cluster;
pub mod compare;
mod kafka;
mod network;
mod plan;
pub mod proxy;
mod run;

pub use clients::Clients;
pub use cluster::Cluster;
pub use kafka::{Kafka, Version};
pub use plan::{Action, Plan};
pub use run::record;

use std::path::Path;

fn read(path: &Path) -> Result<String, String> {
    std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
}

/// Writes a file, and creates its folder.
pub fn write(path: &Path, text: &str) -> Result<(), String> {
    let folder = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder)
        .and_then(|()| std::fs::write(path, text))
        .map_err(|error| format!("{}: {error}", path.display()))
}
