//! Converts the `[sweep]` table. A sweep runs a scenario with every combination of the values of some keys.
//!
//! Each element of `vary` becomes an [`Axis`]: a key and the values that it takes.

use crate::document::Location;
use crate::file::Sweep;
use crate::sweep::{Axis, SweepSpec, VaryError};
use crate::text::diagnostic::Problem;

/// Parses the axes, and refuses two that vary the same key.
pub(super) fn build(table: &Sweep, at: &Location) -> Result<SweepSpec, Problem> {
    let mut axes: Vec<Axis> = Vec::new();
    for (text, at) in at.zip("vary", &table.vary) {
        let axis: Axis = text.parse().map_err(|error: VaryError| {
            at.problem(error.to_string()).accepted(VaryError::ACCEPTED)
        })?;
        if axes.iter().any(|earlier| earlier.key() == axis.key()) {
            return Err(at
                .problem(format!("varies {} twice", axis.key()))
                .accepted("each key once"));
        }
        axes.push(axis);
    }
    Ok(SweepSpec {
        axes,
        seeds: table.seeds.map(u64::from),
    })
}
