//! Writes results as tables, figures, documents and traces.
//!
//! This crate gets the [`PlanResults`](isrlab_runner::PlanResults) of the runner. It starts a run only to tell its
//! [`story`].
//!
//! | module | content |
//! |---|---|
//! | [`run_log`] | the changes and samples of one run, and its incidents |
//! | [`table`] | CSV files, one struct per table |
//! | [`figure`] | figures, one source file per figure |
//! | [`document`] | results as text, HTML and JSON |
//! | [`ci`] | results as JUnit XML and GitHub annotations |
//! | [`human`] | numbers and lists formatted for people |
//! | [`narrator`] | the steps of a run in words, with their causes |
//! | [`ranking`] | the faults of `isrlab worst` in words |
//! | [`story`] | how a scenario fails, as sentences and as a sequence diagram |
//! | [`trace`] | every event in a part of one run |
//! | [`versions`] | the reference page about Kafka versions |
//!
//! The tools and the model checker have reports of their own, which they build from [`document`] and [`figure`].
//!
//! The same scenario, seed and version give the same bytes with any number of
//! threads. No output contains a wall-clock time.
//!
//! A *profile* selects the rules of one Kafka version, or one ISR profile.
//! A *replay* runs a scenario for each profile and seed. A *sweep* also varies
//! settings. A *cell* is one profile with one value of each varied key, over all seeds.

pub mod ci;
pub mod document;
mod explanation;
mod fields;
pub mod figure;
mod grid;
mod group;
pub mod human;
pub mod narrator;
mod prose;
pub mod ranking;
pub mod run_log;
pub mod story;
pub mod table;
mod threshold;
pub mod trace;
pub mod versions;
pub mod wait;
mod wording;

pub use group::grouped;
pub use wording::label;
