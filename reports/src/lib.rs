//! Writes results as tables, figures, documents and traces.
//!
//! [`output`] writes the folder of a replay or sweep. Tables are written during a run. Figures and
//! documents are made afterwards, from a [`Recording`](recording::Recording) or from the tables.
//!
//! | module | content |
//! |---|---|
//! | [`output`] | the files of replays and sweeps |
//! | [`results`], [`stats`] | metrics, violations and expectations over many runs |
//! | [`sweep_report`] | the results of a sweep, read back from its tables |
//! | [`fuzz_report`] | the findings and the coverage of `isrlab fuzz` |
//! | [`recording`] | the time series and incidents of one run |
//! | [`table`] | CSV files, one source file per table |
//! | [`figure`] | figures, one source file per figure |
//! | [`document`] | results as text, HTML and JSON |
//! | [`ci`] | results as JUnit XML and GitHub annotations |
//! | [`human`] | numbers and lists formatted for people |
//! | [`story`] | how a shrunk scenario fails, as sentences and as a sequence diagram |
//! | [`trace`] | every event in a part of one run |
//!
//! The same scenario, seed and version give the same bytes on every machine and with any number of
//! threads. No output contains a wall-clock time.
//!
//! A *profile* selects the rules of one Kafka version, or one ISR rule. Output files call it
//! `criterion`. A *replay* runs a scenario for each profile and seed. A *sweep* also varies
//! settings. A *cell* is one profile with one value of each varied key, over all seeds.

pub mod ci;
pub mod document;
pub mod figure;
pub mod fuzz_report;
mod group;
pub mod human;
pub mod output;
pub mod recording;
pub mod results;
pub mod stats;
pub mod story;
pub mod sweep_report;
pub mod table;
pub mod trace;

pub use fuzz_report::FuzzReport;
pub use results::Report;
pub use sweep_report::SweepReport;
