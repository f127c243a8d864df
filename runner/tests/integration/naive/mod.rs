//! Recomputes the results of a run from its events. These checkers keep every record, and share no code
//! with the simulator's.

mod lags;
mod records;

pub(crate) use lags::NaiveLags;
pub(crate) use records::NaiveChecker;
