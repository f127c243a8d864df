//! MirrorMaker 2's source task, and the formulas for its replication offset lag (KAFKA-14112).
//!
//! [`SourceTask`] tracks polled, in-flight and committable offsets. A [`LagMeter`] computes the lag
//! by one formula from the same polls and acknowledgements.
//!
//! LEO is the log end offset of the source. LRO is the last replicated source offset.
//!
//! # Simplifications
//!
//! - Storing a mirror's offsets takes no time. Before Kafka 3.0.1, a flush waits for its task's records in flight. A
//!   real one also delays the flushes of the worker's other tasks.

mod meter;
mod task;

pub use meter::{LagMeter, MeterState, OffsetReading};

pub use crate::formula::MirrorFormula;
pub use task::SourceTask;
