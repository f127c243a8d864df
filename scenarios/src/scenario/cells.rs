//! Keeps the loaded cells of a small sweep.
//!
//! A command needs each cell several times: to check it, to run it and for its report. In a short run, those loads
//! would take longer than the simulation.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use super::{Runs, Scenario};
use crate::text::diagnostic::LoadError;

/// About the most memory of the kept cells. Further cells are loaded each time.
const BYTES_MAX: usize = 16 << 20;
/// This many cells are kept however large they are, because a command needs its first and last ones most often.
const CELLS_MIN: usize = 4;
/// About the memory of a cell for each byte of its text, and for each partition or producer.
const BYTES_PER_TEXT_BYTE: usize = 16;
const BYTES_PER_PART: usize = 1 << 10;

/// The `KEY=VALUE` of each varied key, and whether these change the runs.
type Key = (Vec<String>, Runs);

/// The cells of a scenario. Its clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Cells(Arc<Mutex<BTreeMap<Key, Scenario>>>);

impl Cells {
    /// Returns the kept cell, or calls `load`.
    pub(super) fn get_or_load(
        &self,
        key: Key,
        load: impl FnOnce() -> Result<Scenario, LoadError>,
    ) -> Result<Scenario, LoadError> {
        let kept = || self.0.lock().expect("no holder panics");
        if let Some(cell) = kept().get(&key) {
            return Ok(cell.clone());
        }

        let cell = load()?;
        if kept().len() < CELLS_MIN.max(BYTES_MAX / bytes_of(&cell)) {
            kept().insert(key, cell.clone());
        }
        Ok(cell)
    }
}

/// Estimates the memory of a cell.
fn bytes_of(cell: &Scenario) -> usize {
    let text: usize = cell.layers().iter().map(|layer| layer.text.len()).sum();
    let parts = cell.cached_cluster.as_deref().map_or(0, |(_, spec)| {
        spec.brokers.len() + spec.partitions().count() + spec.producers.len()
    });
    text * BYTES_PER_TEXT_BYTE + parts * BYTES_PER_PART
}
