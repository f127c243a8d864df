//! Writes the reports of `isrlab logs`, from the [`Logs`](isrlab_logs::Logs) of a real cluster.
//!
//! Its tables and its [`timeline()`] have the form of those of a replay, so the two can be compared.

mod document;
mod observed;
mod timeline;

pub use document::{document, write_files};
pub use observed::write_tables;
pub use timeline::timeline;
