//! CSV files and their reference page.
//!
//! A row is a struct. Its name is the file stem, its fields are the columns, and its doc comments are the reference.
//!
//! The *identity* of a row is its leading fields, which name its run or sweep cell. A *cell* is one
//! profile with one value of each varied key, over all seeds.

mod changes;
pub(crate) mod compare;
mod events;
mod files;
pub(crate) mod format;
mod plan;
mod reference;
mod results;
mod run;
mod thresholds;
mod waits;
mod worst;

pub use changes::{SerialisedChange, declare_change_texts, write_changes};
pub use files::{EventFiles, RunTables, write_checks, write_differences, write_effects, write_map};
pub use format::writer as csv_writer;
pub use plan::Identity;
pub use reference::output_reference;
pub use thresholds::write_thresholds;
pub use worst::{WorstTable, write_baseline};
