//! The numbers of a run.

pub mod metric;
pub mod summary;
