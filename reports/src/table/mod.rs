//! CSV files and their reference page.
//!
//! A row is a struct. Its name is the file stem, its fields are the columns, and its doc comments are the reference.
//!
//! The *identity* of a row is its leading fields, which name its run or sweep cell. A *cell* is one
//! profile with one value of each varied key, over all seeds.

pub(crate) mod compare;
mod events;
mod files;
pub(crate) mod format;
mod logs;
mod plan;
mod reference;
mod results;
mod run;
mod thresholds;
mod worst;

pub use files::{EventFiles, RunTables, write_checks, write_differences, write_effects, write_map};
pub use logs::write_logs_tables;
pub use plan::Identity;
pub use reference::output_reference;
pub use thresholds::write_thresholds;
pub use worst::WorstTable;
