//! `isrlab trace`: prints the events in a time window of one run.

use std::io::BufWriter;
use std::path::Path;
use std::sync::atomic::AtomicBool;

use isrlab_reports::trace::{
    self, AnchorQuery, Filter, TraceError, TraceRequest, TraceSummary, Window,
};
use isrlab_runner::folder::AtomicFile;
use isrlab_runner::{ExitCode, RunError, simulate};
use isrlab_scenarios::Scenario;
use isrlab_sim::cluster::ClusterSpec;

use crate::scenario::{ByDefault, load_for};
use crate::trace_args::TraceArgs;
use crate::{interrupt, output};

/// Shown below the help.
pub const EXIT_CODES: &str = "\
Exit codes:
  0  the trace was written, even if it shows a violation
  2  invalid options or input
  3  incomplete: interrupted, lines were omitted, or a file could not be read or written
  4  no line matches, or the event of --around never happens
  5  a self-check failed: this is a bug in isrlab";

pub fn trace(args: &TraceArgs) -> ExitCode {
    let scenario = match load_for(
        &args.scenario,
        &args.changes,
        args.profile.as_slice(),
        ByDefault::First,
    ) {
        Ok(scenario) => scenario,
        Err(diagnostics) => return output::failure(diagnostics),
    };
    crate::scenario::print_unused(&scenario, &[]);
    let profile = scenario.selected()[0];
    let spec = match scenario.cluster_spec(&profile) {
        Ok(spec) => spec,
        Err(diagnostics) => return output::failure(diagnostics),
    };
    let stop = interrupt::catch();
    let request = match request(args, &scenario, spec, &stop) {
        Ok(request) => request,
        Err(error) => {
            output::error(&error.to_string());
            return error.exit_code();
        }
    };
    if args.profile.is_none() && args.changes.rule.is_empty() && scenario.variants().len() > 1 {
        let others: Vec<&str> = scenario
            .variants()
            .iter()
            .map(|other| other.name)
            .filter(|&name| name != profile.name)
            .collect();
        output::note(&format!(
            "note: this is the run under {}; use --profile for another: {}",
            profile.name,
            others.join(", ")
        ));
    }
    match write(args, &request, &stop) {
        Ok(summary) => {
            for note in summary.notes(&request) {
                output::note(&note);
            }
            summary.exit_code()
        }
        Err(error) => output::failure(error),
    }
}

/// Builds the request. With `--around`, this runs the simulation once to find the window.
fn request(
    args: &TraceArgs,
    scenario: &Scenario,
    spec: ClusterSpec,
    stop: &AtomicBool,
) -> Result<TraceRequest, TraceError> {
    let mut request = TraceRequest {
        scenario: scenario.name().to_owned(),
        seed: args.seed.unwrap_or(scenario.seed()),
        filter: Filter::new(&spec, &args.partition, &args.broker, &args.kind)?,
        window: Window::new(args.from, args.to, spec.duration)?,
        limit: args.limit,
        format: args.format,
        spec,
    };
    if let Some(kind) = args.around {
        let at = AnchorQuery {
            kind,
            nth: args.nth,
        }
        .find(&request, simulate, stop)?;
        output::note(&format!("note: {} {} is at {at}", kind.name(), args.nth));
        request.window = Window::around(at, args.window, request.spec.duration);
    }
    Ok(request)
}

/// Writes the trace to its file, or to standard output.
fn write(
    args: &TraceArgs,
    request: &TraceRequest,
    stop: &AtomicBool,
) -> Result<TraceSummary, RunError> {
    match args.out.as_deref().filter(|path| *path != Path::new("-")) {
        None => {
            let mut out = BufWriter::new(output::Stdout);
            let failed = |source| RunError::io("write", Path::new("standard output"), source);
            trace::trace(request, simulate, &mut out, stop).map_err(failed)
        }
        Some(path) => {
            let mut file = AtomicFile::create(path)?;
            let failed = |source| RunError::io("write", path, source);
            let summary = trace::trace(request, simulate, &mut file, stop).map_err(failed)?;
            if summary.lines > 0 {
                file.commit()?;
                output::note(&format!("{} lines in {}", summary.lines, path.display()));
            }
            Ok(summary)
        }
    }
}
