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
use isrlab_runner::{ClusterSimulator, ExitCode, RunStop, Simulator};
use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::{ClusterSpec, InvariantResult};
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{Findings, Violation};
use isrlab_sim::protocol::Profile;
use names::Names;
pub use reference::trace_reference;
use state::State;
use tracer::Tracer;

use crate::human;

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
    /// The history checker's findings for the run up to the end of the window.
    history: Findings,
    /// The violated invariants. [`TraceSummary::evaluate`] drops those that the scenario expects.
    invariants: Vec<InvariantResult>,
    /// Set by [`TraceSummary::evaluate`].
    violation: Option<Violation>,
    /// The reason if the simulator refused to run the cluster.
    refusal: Option<String>,
    /// Whether the reader closed the output early, as `head` does.
    broken_pipe: bool,
}

impl TraceSummary {
    /// Finds the violation that decides the exit code: a failed self-check, or else the first violated guarantee
    /// that the scenario does not expect.
    pub fn evaluate(&mut self, scenario: &Scenario, profile: &Profile) {
        let unexpected = self
            .history
            .forbidden()
            .find(|violation| !scenario.expects(profile, violation, &self.history));
        self.violation = self.history.self_check_failure().or(unexpected).copied();
        self.invariants
            .retain(|it| !scenario.expects_invariant(profile, &it.name));
    }

    pub fn exit_code(&self) -> ExitCode {
        match self.violation {
            Some(violation) if violation.property.is_self_check() => ExitCode::Bug,
            Some(_) => ExitCode::Violated,
            None if !self.invariants.is_empty() => ExitCode::Violated,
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
        if let Some(Violation {
            property,
            cause,
            at,
            ..
        }) = self.violation
        {
            let bug = if property.is_self_check() {
                "; this is a bug in isrlab"
            } else {
                ""
            };
            notes.push(format!(
                "error: {} is violated at {at} (cause: {}){bug}",
                property.name(),
                cause.name()
            ));
        }
        notes.extend(self.invariants.iter().filter_map(|result| {
            let at = result.violation.as_ref()?.at;
            Some(format!(
                "error: the invariant {} is violated at {at}",
                result.name
            ))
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
    match ClusterSimulator.run(&spec, request.seed, None, &mut tracer, &mut keep_going) {
        RunStop::Finished(run) => {
            run.history
                .violations
                .iter()
                .for_each(|violation| tracer.violation(violation));
            for result in run.invariants {
                if let Some(violation) = &result.violation {
                    tracer.invariant_violation(&result, violation);
                    tracer.summary.invariants.push(result);
                }
            }
            tracer.summary.history = run.history;
        }
        RunStop::Interrupted(_) => {
            tracer.summary.until = reached;
            tracer.summary.interrupted = true;
        }
        RunStop::Refused(reason) => tracer.summary.refusal = Some(reason),
    }
    tracer.finish();
    match error.into_inner().map_or_else(|| out.flush(), Err) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => summary.broken_pipe = true,
        result => result?,
    }
    Ok(summary)
}
