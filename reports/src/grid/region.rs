//! Classifies the cells of a sweep by what happened to the ISR.
//!
//! Cells of the same class form a *region* of the sweep's map. `map.csv` names the region of each cell.

use isrlab_runner::{CellResult, Statistic};
use serde::Serialize;

/// What happened to the followers in most runs of a cell.
#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Region {
    /// At most half of the runs had a removal from the ISR.
    Stays,
    /// Most runs had a removal. In most of those, a follower rejoined.
    Flaps,
    /// Most runs had a removal. In at least half of those, no follower rejoined.
    StaysOut,
}

impl Region {
    /// Classifies a cell. Returns `None` if no run measured ISR changes.
    pub(crate) fn of(cell: &CellResult) -> Option<Region> {
        // A mean has rounding errors, which must not decide a tie.
        let runs_with = |event| {
            let values = cell.metric(event);
            Some((values.mean()? * values.count() as f64).round() as u64)
        };
        let shrunk = runs_with(Statistic::SHRUNK)?;
        let flapped = runs_with(Statistic::FLAPPED)?;

        let most_shrunk = 2 * shrunk > cell.runs;
        let most_of_those_flapped = 2 * flapped > shrunk;
        Some(if !most_shrunk {
            Region::Stays
        } else if most_of_those_flapped {
            Region::Flaps
        } else {
            Region::StaysOut
        })
    }
}
