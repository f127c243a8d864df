//! Traces: every event in a time window of one run, as text or as JSON Lines.
//!
//! [`trace`] observes the run, turns each event into a line of one of the [`kinds`], and passes the line to the
//! exporter of the format. Lines are written during the run, so memory does not grow with the window.

mod anchor;
mod describe;
mod error;
mod export;
mod filter;
mod json;
mod jsonl;
pub mod kinds;
mod line;
mod names;
mod reference;
mod state;
mod text;
mod tracer;

use std::cell::OnceCell;
use std::io::{self, ErrorKind, Write};
use std::sync::atomic::{AtomicBool, Ordering};

pub use anchor::{AnchorKind, AnchorQuery};
pub use error::TraceError;
use export::Exporter;
pub use filter::{Filter, Window};
use isrlab_runner::{ExitCode, RunError};
use isrlab_sim::cluster::{ClusterSpec, Observer, RunSummary};
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::history::Violation;
use names::Names;
pub use reference::trace_reference;
use state::State;
use tracer::Tracer;

use crate::human;

/// The signature of [`isrlab_runner::simulate`]. The caller passes it in, because this crate starts no run.
pub type Simulate = fn(
    &ClusterSpec,
    u64,
    Option<SimDuration>,
    &mut dyn Observer,
    &mut dyn FnMut(SimTime) -> bool,
) -> Result<Option<RunSummary>, RunError>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceFormat {
    Text,
    JsonLines,
}

impl TraceFormat {
    /// Returns the maximum number of lines if `--limit` is not given.
    fn default_limit(self) -> u64 {
        match self {
            TraceFormat::Text => 10_000,
            TraceFormat::JsonLines => 1_000_000,
        }
    }
}

/// A run, and the part of it to trace.
#[derive(Clone, Debug)]
pub struct TraceRequest {
    /// Name of the scenario.
    pub scenario: String,
    pub spec: ClusterSpec,
    pub seed: u64,
    pub window: Window,
    pub filter: Filter,
    /// Maximum number of lines. The default depends on the format.
    pub limit: Option<u64>,
    pub format: TraceFormat,
}

/// The outcome of [`trace`].
#[derive(Debug, Default)]
pub struct TraceSummary {
    /// Lines written.
    pub lines: u64,
    /// Lines beyond the limit.
    pub omitted_lines: u64,
    /// Simulator events in the window.
    pub events: u64,
    last_line_at: SimTime,
    /// End of the window, or time of the interruption.
    until: SimTime,
    interrupted: bool,
    self_check_failure: Option<Violation>,
    /// The reason if the simulator refused to run the cluster.
    refusal: Option<String>,
    /// Whether the reader closed the output early, as `head` does.
    broken_pipe: bool,
}

impl TraceSummary {
    pub fn exit_code(&self) -> ExitCode {
        match self.self_check_failure {
            Some(_) => ExitCode::Bug,
            None if self.refusal.is_some() => ExitCode::BadInput,
            None if self.broken_pipe => ExitCode::Held,
            None if self.interrupted || self.omitted_lines > 0 => ExitCode::Inconclusive,
            None if self.lines == 0 => ExitCode::NothingRan,
            None => ExitCode::Held,
        }
    }

    /// Returns the errors and notes for standard error.
    pub fn notes(&self, request: &TraceRequest) -> Vec<String> {
        let count = |value: u64| human::count(value as f64);
        let mut notes = Vec::from_iter(
            self.refusal
                .as_ref()
                .map(|reason| format!("error: {reason}")),
        );
        notes.extend(self.self_check_failure.map(|failure| {
            let (name, at) = (failure.property.name(), failure.at);
            format!("error: {name} is violated at {at}; this is a bug in isrlab")
        }));
        if self.interrupted {
            notes.push(format!(
                "error: interrupted at {}: later events are missing",
                self.until
            ));
        }
        if self.omitted_lines > 0 {
            notes.push(format!(
                "note: only the first {} of {} lines, up to {}. Narrow the window with --from and --to or --around, \
                 filter with --partition, --broker or --kind, or use --limit none",
                count(self.lines),
                count(self.lines + self.omitted_lines),
                self.last_line_at,
            ));
        }
        if self.lines == 0 && notes.is_empty() {
            let Window { from, until } = request.window;
            let is_filtered = request.filter != Filter::default();
            let problem = if is_filtered {
                "no line matches the filters"
            } else {
                "nothing happened"
            };
            notes.push(format!(
                "error: {problem} from {from} to {until} ({} events in the window); choose another window with \
                 --from and --to, or --around",
                count(self.events)
            ));
        }
        notes
    }
}

/// Runs the cluster to the end of the window, or until `stop` is set, and writes the window's lines to `out`.
///
/// Writes nothing if there is no line.
///
/// # Errors
///
/// Returns the first write error, except for a broken pipe.
pub fn trace(
    request: &TraceRequest,
    simulate: Simulate,
    out: &mut dyn Write,
    stop: &AtomicBool,
) -> io::Result<TraceSummary> {
    let names = &Names::of(&request.spec);
    let exporter: Box<dyn Exporter> = match request.format {
        TraceFormat::Text => Box::new(text::TextExporter::new(request, names, out)),
        TraceFormat::JsonLines => Box::new(jsonl::JsonLinesExporter { request, out }),
    };
    let spec = ClusterSpec {
        duration: request.window.until - SimTime::ZERO,
        ..request.spec.clone()
    };
    let mut summary = TraceSummary {
        until: request.window.until,
        ..Default::default()
    };
    let error = OnceCell::new();
    let state = State::new(names);
    let mut tracer = Tracer {
        request,
        names,
        state,
        exporter,
        error: &error,
        event: 0,
        summary: &mut summary,
    };
    let mut reached = SimTime::ZERO;
    let mut keep_going = |now| {
        reached = now;
        error.get().is_none() && !stop.load(Ordering::Relaxed)
    };
    match simulate(&spec, request.seed, None, &mut tracer, &mut keep_going) {
        Ok(Some(run)) => {
            run.history
                .violations
                .iter()
                .for_each(|violation| tracer.violation(violation));
            for result in run.invariants {
                if let Some(violation) = &result.violation {
                    tracer.invariant_violation(&result, violation);
                }
            }
            tracer.summary.self_check_failure = run.history.self_check_failure().copied();
        }
        Ok(None) => {
            tracer.summary.until = reached;
            tracer.summary.interrupted = true;
        }
        Err(reason) => tracer.summary.refusal = Some(reason.to_string()),
    }
    tracer.finish();
    match error.into_inner().map_or_else(|| out.flush(), Err) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => summary.broken_pipe = true,
        result => result?,
    }
    Ok(summary)
}
