//! Tests of runs, tables, figures, documents, traces and the log reader.

mod capacity;
mod common;
mod documents;
mod figures;
mod file_formats;
mod folders;
mod fuzz;
mod lag;
mod latency;
mod logs;
mod narrator;
mod ranking;
mod results;
mod saved_logs;
mod sweep_tables;
