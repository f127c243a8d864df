//! The interface of an output format.

use std::io;

use isrlab_sim::cluster::{IsrChange, LagSample, TraceEvent};

use super::TraceSummary;
use super::line::Line;
use super::state::State;

/// The simulator's data behind a line, for formats that need more than the line.
#[derive(Clone, Copy)]
pub enum TraceSource<'a> {
    Event(&'a TraceEvent<'a>),
    IsrChange(&'a IsrChange),
    Lag(&'a LagSample<'a>),
    /// The line has no further data.
    Other,
}

/// Writes a trace in one format. No method is called for a trace without lines.
pub trait Exporter {
    fn begin(&mut self) -> io::Result<()>;

    /// `state` does not include the line's effects on logs, ISRs and faults yet.
    fn line(&mut self, line: &Line<'_>, source: TraceSource<'_>, state: &State) -> io::Result<()>;

    fn end(&mut self, summary: &TraceSummary, state: &State) -> io::Result<()>;
}
