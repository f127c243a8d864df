//! Everything that leaves a run of isrlab: tables, figures, documents, traces.
//!
//! [`run`] runs a plan once and keeps a [`Recording`](recording::Recording) of it. Tables are
//! written during the run; figures and documents are made from the recording.
//!
//! | module | content |
//! |---|---|
//! | [`run`] | runs many simulations in order: plan, journal, resume, merge, results |
//! | [`recording`] | what is kept of a run |
//! | [`table`] | CSV and Parquet files, one file of code per table |
//! | [`figure`] | figures, one file of code per figure |
//! | [`document`] | results as text, HTML and JSON |
//! | [`logs`] | what the logs of real brokers say about ISRs and leaders |
//! | [`ci`] | results as JUnit XML and GitHub annotations |
//! | [`trace`] | every event in a part of one run |
//! | [`folder`] | the result folder, its manifest and locks |
//!
//! The same scenario, seed and version give the same bytes on every machine and with any number of
//! threads. No output contains a wall-clock time.

pub mod ci;
pub mod document;
pub mod error;
pub mod figure;
pub mod folder;
pub mod judge;
pub mod layout;
pub mod logs;
pub mod recording;
pub mod run;
pub mod stats;
pub mod table;
pub mod trace;

pub use error::ReportError;
pub use judge::{ExitCode, VerdictKind};
pub use run::{ClusterSimulator, Plan, Report, RunStop, Simulator};

pub const VERSION: &str = env!("CARGO_PKG_VERSION");
