//! Compares the simulator and the log reader with recordings of real clusters.

mod agreement;
mod blind;
mod controller;
mod corrections;
mod incidents;
mod new_disk;
mod plans;
mod recordings;

use std::path::{Path, PathBuf};

use isrlab_scenarios::{OutsideFiles, Scenario};

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .join(path)
}

fn harness_scenario(name: &str) -> Scenario {
    let path = format!("kafka/validation/scenarios/{name}.toml");
    Scenario::from_path(in_repository(&path), OutsideFiles::Refuse).unwrap()
}
