//! Tests of runs, tables, figures, documents and traces.

mod capacity;
mod common;
mod documents;
mod figures;
mod file_formats;
mod folders;
mod fuzz;
mod lag;
mod latency;
mod narrator;
mod ranking;
mod results;
mod sweep_tables;
