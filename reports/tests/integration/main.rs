//! Tests of runs, tables, figures, documents, traces and the log reader.

mod capacity;
mod common;
mod documents;
mod failures;
mod figures;
mod file_formats;
mod fuzz;
mod lag;
mod logs;
mod results;
mod run_order;
mod sweep;
mod trace;
