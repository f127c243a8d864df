//! Every event in a window of a run: as text, as JSON Lines, and as
//! a trace for Perfetto.
//!
//! [`trace`] runs one cluster once and hands each [`Line`] of the window to an [`Exporter`]; one
//! file of code per format, and one table of [`kinds`]. Text and JSON Lines are written as the
//! run goes: their memory does not grow with the window.

mod around;
mod chrome;
mod export;
mod filter;
mod jsonl;
pub mod kinds;
mod line;
mod names;
mod reference;
mod state;
mod text;
mod watch;
mod words;

pub use around::{Around, Found, Sought};
pub use export::{Exporter, Footer, Header, Told};
pub use filter::{Filter, Window};
pub use line::{Line, Value};
pub use names::{Actor, Names};
pub use reference::trace_reference;
pub use state::State;

use crate::ExitCode;
use crate::document::human;
use crate::run::{RunStop, simulate};
use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::ClusterSpec;
use isrlab_sim::engine::SimTime;
use isrlab_sim::history::{Findings, Violation};
use isrlab_sim::protocol::Profile;
use std::cell::Cell;
use std::io::{self, ErrorKind, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use watch::TraceWatch;

/// A format of traces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceFormat {
    /// Lines for people.
    Text,
    /// One JSON object a line.
    JsonLines,
    /// The Trace Event Format of Perfetto and `chrome://tracing`.
    Chrome,
}

impl TraceFormat {
    /// The default of `--limit`.
    pub fn limit(self) -> u64 {
        match self {
            TraceFormat::Text => 10_000,
            TraceFormat::JsonLines => 1_000_000,
            TraceFormat::Chrome => 200_000,
        }
    }

    fn exporter(self) -> Box<dyn Exporter> {
        match self {
            TraceFormat::Text => Box::<text::Text>::default(),
            TraceFormat::JsonLines => Box::<jsonl::JsonLines>::default(),
            TraceFormat::Chrome => Box::<chrome::Chrome>::default(),
        }
    }
}

/// What to trace.
#[derive(Clone, Debug)]
pub struct TraceRequest {
    /// The scenario's name.
    pub scenario: String,
    /// The cluster, its duration that of the whole run.
    pub spec: ClusterSpec,
    /// The seed.
    pub seed: u64,
    /// Which part of the run.
    pub window: Window,
    /// Which lines of it.
    pub filter: Filter,
    /// The most lines; by default as many as suit the format.
    pub limit: Option<u64>,
    /// How it is written.
    pub format: TraceFormat,
}

/// What a trace came to.
#[derive(Debug)]
pub struct Traced {
    /// Lines that were shown.
    pub lines: u64,
    /// Lines that belong to the window and were left out, because of the limit.
    pub left_out: u64,
    /// When the last line was shown.
    pub last: SimTime,
    /// The simulator's events in the window.
    pub events: u64,
    /// How far the run came within the window.
    pub until: SimTime,
    /// The run was told to stop before the window's end.
    pub interrupted: bool,
    /// The history up to the end of the window.
    history: Findings,
    /// The first violation that sets the exit code; see [`Traced::judge`].
    pub violation: Option<Violation>,
    /// The simulator does not take the specification.
    pub refused: Option<String>,
    /// The reader went away; nobody waits for the rest.
    pub abandoned: bool,
}

impl Traced {
    /// Looks for a failed self-check, or else for a violated guarantee that the scenario does not expect.
    pub fn judge(&mut self, scenario: &Scenario, profile: &Profile) {
        let unexpected =
            self.history.forbidden().find(|found| !scenario.expects(profile, found, &self.history));
        self.violation = self.history.self_check_failure().or(unexpected).copied();
    }

    /// The exit code that tells of it.
    pub fn exit_code(&self) -> ExitCode {
        if let Some(violation) = self.violation {
            if violation.property.is_self_check() { ExitCode::Bug } else { ExitCode::Violated }
        } else if self.refused.is_some() {
            ExitCode::BadInput
        } else if self.abandoned {
            ExitCode::Held
        } else if self.interrupted || self.left_out > 0 {
            ExitCode::Inconclusive
        } else if self.lines == 0 {
            ExitCode::NothingRan
        } else {
            ExitCode::Held
        }
    }

    /// What a person should know beside the trace, one sentence or more a line.
    pub fn notes(&self, request: &TraceRequest) -> Vec<String> {
        let count = |value: u64| human::count(value as f64);
        let mut notes: Vec<String> = Vec::new();
        notes.extend(self.refused.as_ref().map(|reason| format!("error: {reason}")));
        if let Some(violation) = &self.violation {
            let Violation { property, cause, at, .. } = violation;
            let bug = if property.is_self_check() { "; this is a bug in isrlab" } else { "" };
            notes.push(format!(
                "error: {} is violated at {at} (cause: {}){bug}",
                property.name(),
                cause.name()
            ));
        }
        if self.interrupted {
            notes.push(format!("error: interrupted at {}: later events are missing", self.until));
        }
        if self.left_out > 0 {
            notes.push(format!(
                "note: only the first {} of {} lines, up to {}. Narrow the window with --from and --to or --around, \
                 filter with --partition, --broker or --kind, or use --limit none",
                count(self.lines),
                count(self.lines + self.left_out),
                self.last,
            ));
        }
        let silent = self.lines == 0 && self.refused.is_none() && self.violation.is_none();
        if silent && !self.interrupted {
            let Window { from, until } = request.window;
            let kept = if request.filter.keeps_all() {
                String::new()
            } else {
                " that --partition, --broker and --kind keep".to_owned()
            };
            notes.push(format!(
                "error: nothing{kept} happened from {from} to {until} ({} events there): choose another window with --from \
                 and --to, or --around",
                count(self.events)
            ));
        }
        notes
    }
}

/// Runs a cluster to the end of the window and writes the lines of the window to `out`. Nothing is
/// written if there is no line.
///
/// # Errors
/// If `out` fails; that its reader has gone is no error.
pub fn trace(request: &TraceRequest, out: &mut dyn Write, stop: &AtomicBool) -> io::Result<Traced> {
    let limit = request.limit.unwrap_or(request.format.limit());
    let header = Header {
        scenario: request.scenario.clone(),
        criterion: request.spec.profile.name.to_owned(),
        seed: request.seed,
        window: request.window,
        filter: request.filter.clone(),
        names: Names::of(&request.spec),
    };
    // What comes after the window is of no interest, and does not change what is in it.
    let mut spec = request.spec.clone();
    spec.duration = request.window.until - SimTime::ZERO;
    let mut exporter = request.format.exporter();
    let closed = Cell::new(false);
    let state = State::of(&spec);
    let mut watch = TraceWatch::new(&header, state, exporter.as_mut(), out, limit, &closed);
    let mut reached = SimTime::ZERO;
    let mut keep_going = |now: SimTime| {
        reached = now;
        !closed.get() && !stop.load(Ordering::Relaxed)
    };
    let run = simulate(&spec, request.seed, None, &mut watch, &mut keep_going);
    let mut traced = Traced {
        lines: 0,
        left_out: 0,
        last: SimTime::ZERO,
        events: 0,
        until: request.window.until,
        interrupted: false,
        history: Findings::default(),
        violation: None,
        refused: None,
        abandoned: false,
    };
    let how = match run {
        RunStop::Finished(summary) => {
            summary.history.violations.iter().for_each(|violation| watch.violated(violation));
            traced.history = summary.history;
            "complete"
        }
        RunStop::Interrupted(_) => {
            traced.until = reached;
            traced.interrupted = true;
            "interrupted"
        }
        RunStop::Refused(reason) => {
            traced.refused = Some(reason);
            "complete"
        }
    };
    traced.lines = watch.lines;
    traced.left_out = watch.left_out;
    traced.last = watch.last;
    traced.events = watch.events;
    match watch.end(how, traced.until) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => traced.abandoned = true,
        ended => ended?,
    }
    Ok(traced)
}
