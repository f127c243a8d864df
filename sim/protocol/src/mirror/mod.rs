//! MirrorMaker 2's source task, and the formulas for its replication offset lag (KAFKA-14112).
//!
//! [`SourceTask`] tracks polled, in-flight and committable offsets. A [`LagMeter`] computes the lag
//! by one formula from the same polls and acknowledgements.
//!
//! LEO is the log end offset of the source. LRO is the last replicated source offset.

mod meter;
mod task;

pub use meter::{LagMeter, MeterState, OffsetReading};

pub use crate::formula::MirrorFormula;
pub use task::SourceTask;
