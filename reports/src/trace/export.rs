//! The interface of an output format.

use std::io;

use super::TraceSummary;
use super::line::Line;

/// Writes a trace in one format. No method is called for a trace without lines.
pub trait Exporter {
    fn begin(&mut self) -> io::Result<()>;

    fn line(&mut self, line: &Line<'_>) -> io::Result<()>;

    fn end(&mut self, summary: &TraceSummary) -> io::Result<()>;
}
