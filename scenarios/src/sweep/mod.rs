//! The axes of a sweep, which runs a scenario with every combination of some values.
//!
//! An *axis* is one varied key with its values. A *cell* is one value of each axis.

mod axis;
mod quantity;
mod range;
mod searched;

pub use axis::{Axis, AxisValue, ColumnUnit, VaryError};
pub use searched::SearchedRange;

/// The `[sweep]` table.
#[derive(Clone, Debug, PartialEq)]
pub struct SweepSpec {
    /// The varied keys, in the order of the file; the last varies fastest.
    pub axes: Vec<Axis>,
    /// Number of consecutive seeds, starting with the scenario's own; at least 1. `None` if the table omits it.
    pub seeds: Option<u64>,
}
