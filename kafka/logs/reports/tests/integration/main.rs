//! Tests of the reader of logs, and of its reports.

mod any_log;
mod logs;
mod saved_logs;
mod timeline;
