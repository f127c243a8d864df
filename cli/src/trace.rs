//! `isrlab trace`: prints the events in a time window of one run.
//!
//! The command simulates the run, and prints a line for each event that passes a [`Filter`]. By default it prints
//! only *changes*, such as elections and ISR changes, and not the frequent events such as messages.

use std::cell::Cell;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use isrlab_reports::trace::{Diagram, Filter, Line, Tracer};
use isrlab_runner::folder::{AtomicFile, OutputKind};
use isrlab_runner::layout::Layout;
use isrlab_runner::{ExitCode, RunError, simulate};
use isrlab_scenarios::ByDefault;
use isrlab_sim::engine::{SimDuration, SimTime};
use isrlab_sim::spec::ClusterSpec;
use itertools::Itertools;

use crate::args::Overwrite;
use crate::output::{self, Error};
use crate::scenario::{ScenarioArgs, print_notes};
use crate::{interrupt, paths};

/// The most accepted names that an error lists.
const NAMES_MAX: usize = 12;
/// Lines are written when they have this size, which fits into a pipe.
const PENDING_BYTES_MAX: usize = 32 << 10;

#[derive(Debug, Args)]
#[command(mut_arg("profile", |arg| arg.action(clap::ArgAction::Set).help("The profile of the run, such as kafka-3.9 or pre-4485 [default: that of the first --rule, or else the scenario's first]")))]
pub(crate) struct TraceArgs {
    #[command(flatten)]
    input: ScenarioArgs,
    /// Start of the window, such as 19.9s. Without a window or --kind, only changes are shown [default: the start of the run]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    from: Option<SimDuration>,
    /// End of the window (inclusive) [default: the end of the run]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: Option<SimDuration>,
    /// Centre the window on the first change of this kind, such as isr-shrink, election, fault or violation
    #[arg(long, value_name = "EVENT", conflicts_with_all = ["from", "to"])]
    around: Option<String>,
    /// With --around: time to show before and after the event
    #[arg(
        long,
        value_name = "DURATION",
        default_value = "50ms",
        requires = "around",
        allow_hyphen_values = true
    )]
    window: SimDuration,
    /// Show only events of this partition, such as orders-0; repeatable
    #[arg(long, value_name = "NAME")]
    partition: Vec<String>,
    /// Show only events of this broker; repeatable
    #[arg(long, value_name = "ID", allow_negative_numbers = true)]
    broker: Vec<i32>,
    /// Show only events of this kind, such as isr-check or AlterPartition; repeatable
    #[arg(long, value_name = "NAME")]
    kind: Vec<String>,
    /// Output format
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    format: TraceFormat,
    /// Output file; - for standard output [default: -]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    overwrite: Overwrite,
}

impl TraceArgs {
    /// Returns the output file, or `None` for standard output.
    fn file(&self) -> Option<&Path> {
        self.out.as_deref().filter(|path| *path != Path::new("-"))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(crate) enum TraceFormat {
    Text,
    Jsonl,
}

/// The text below the help of `trace`.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  the trace was written, even if it shows a violation
  2  invalid options or input
  3  incomplete: interrupted, or a file could not be read or written
  4  no line matches, or the event of --around never happens
  5  a self-check failed: this is a bug in isrlab";

/// Traces the run under the first selected profile.
pub(crate) fn trace(args: &TraceArgs) -> Result<ExitCode, Error> {
    let scenario = args.input.load(ByDefault::First)?;
    if let Some(file) = args.file() {
        paths::check_file(file, OutputKind::Trace, args.overwrite.force)?;
    }

    print_notes(&scenario, &[]);
    let profile = &scenario.selected()[0];
    let offered = if args.input.profile.is_empty() && args.input.rule.is_empty() {
        scenario.profiles()
    } else {
        scenario.selected()
    };
    if offered.len() > 1 {
        output::note(&format!(
            "note: this is the run under {}; use --profile for another: {}",
            profile.name(),
            offered[1..].iter().map(|other| other.name()).join(", ")
        ));
    }

    let run = Run {
        spec: scenario.cluster_spec(profile)?,
        seed: args.input.seed.unwrap_or(scenario.seed()),
    };
    let filter = filter(args, &run)?;
    write(args, scenario.name(), run, &filter)?;
    Ok(ExitCode::Held)
}

fn fail<T>(code: ExitCode, message: String) -> Result<T, Error> {
    Err(Error::Other(code, message))
}

/// The inputs of the traced run. Each simulation of them gives the same events.
struct Run {
    spec: ClusterSpec,
    seed: u64,
}

impl Run {
    /// Returns the end of the window in words. A run settles at a time that is not known in advance.
    fn end_of(&self, filter: &Filter) -> String {
        let to = *filter.window.end();
        if to < self.spec.end_of_load() + self.spec.settling_limit() {
            to.to_string()
        } else {
            "the end".to_owned()
        }
    }

    /// Simulates the run, and passes the selected lines to `on_line` until it returns `false`.
    ///
    /// Fails after an interrupt or a failed self-check, and if [`Self::report_no_match`] does.
    fn trace(&self, filter: &Filter, mut on_line: impl FnMut(Line) -> bool) -> Result<(), Error> {
        let wants_more = Cell::new(true);
        let mut is_empty = true;
        let mut forward_line = |line| {
            is_empty = false;
            if wants_more.get() {
                wants_more.set(on_line(line));
            }
        };

        let mut tracer = Tracer::new(&self.spec, filter, &mut forward_line);
        let mut keep_going = |now: SimTime| {
            let end = self.spec.end_of_load();
            let percent = 100.0 * now.min(end).as_nanos() as f64 / end.as_nanos() as f64;
            crate::progress::set_activity(format!("tracing, {percent:.0} % done"));
            wants_more.get() && !interrupt::is_caught()
        };
        let summary = match simulate(&self.spec, self.seed, None, &mut tracer, &mut keep_going)? {
            Some(summary) => summary,
            None if wants_more.get() => {
                return fail(
                    ExitCode::Inconclusive,
                    "interrupted: later events are missing".into(),
                );
            }
            // `on_line` has ended the run itself.
            None => return Ok(()),
        };

        tracer.add_violations(&summary);
        let unmatched_kinds: Vec<_> = filter
            .kinds
            .iter()
            .filter(|kind| !tracer.kinds.contains(*kind))
            .collect();
        let kinds = tracer.kinds.iter().join(", ");

        if let Some(failure) = summary.history.self_check_failure()
            && wants_more.get()
        {
            let name = failure.property.name();
            let at = failure.at;
            let note = summary.history.repetition_note(", ");
            return fail(
                ExitCode::Bug,
                format!("{name} is violated at {at}{note}; this is a bug in isrlab"),
            );
        }

        if is_empty {
            return self.report_no_match(filter, &kinds);
        }
        for kind in unmatched_kinds {
            output::note(&format!("note: no event matches --kind {kind}"));
        }
        Ok(())
    }

    /// Explains an empty trace. That is an error, unless the filter selects changes of every kind.
    /// `kinds` lists the kinds that do occur.
    fn report_no_match(&self, filter: &Filter, kinds: &str) -> Result<(), Error> {
        let from = filter.window.start();
        let to = self.end_of(filter);
        let noun = if filter.only_changes {
            "change"
        } else {
            "event"
        };
        let hint = if kinds.is_empty() {
            "try another window or filter".to_owned()
        } else {
            format!("these kinds occur: {kinds}")
        };
        let message = format!("no {noun} matches from {from} to {to}; {hint}");

        // A healthy run has no changes.
        if filter.only_changes && filter.kinds.is_empty() {
            output::note(&format!("note: {message}"));
            return Ok(());
        }
        fail(ExitCode::NothingRan, message)
    }
}

/// Returns the index of each `wanted` value of an option among the `accepted` ones.
fn indexes(
    option: &str,
    wanted: &[impl ToString],
    accepted: impl Iterator<Item = impl ToString>,
) -> Result<Vec<usize>, Error> {
    let accepted: Vec<_> = accepted.map(|value| value.to_string()).collect();
    let more = (accepted.len() > NAMES_MAX).then(|| "…".to_owned());
    let listed = accepted.iter().take(NAMES_MAX).chain(&more).join(", ");

    let index = |name: String| match accepted.iter().position(|known| *known == name) {
        Some(index) => Ok(index),
        None => fail(
            ExitCode::BadInput,
            format!("--{option} {name}: the scenario has no such {option}; accepted: {listed}"),
        ),
    };
    wanted.iter().map(ToString::to_string).map(index).collect()
}

/// Builds the filter. With `--around`, this runs the simulation once to find the window.
fn filter(args: &TraceArgs, run: &Run) -> Result<Filter, Error> {
    let duration = run.spec.duration + run.spec.settling_limit();
    let from = args.from.unwrap_or_default();
    let to = args.to.unwrap_or(duration);
    for (option, time) in [("from", from), ("to", to)] {
        if time > duration {
            return fail(
                ExitCode::BadInput,
                format!(
                    "--{option} {time}: is after the end of the run; accepted: up to {duration}, or a longer run with --duration"
                ),
            );
        }
    }
    if from > to {
        return fail(
            ExitCode::BadInput,
            format!(
                "--from {from} --to {to}: the window ends before it starts; accepted: --from no later than --to"
            ),
        );
    }

    // The filter takes brokers by id, so their indexes only show that they exist.
    let broker_ids = run.spec.brokers.iter().map(|broker| broker.id);
    indexes("broker", &args.broker, broker_ids)?;

    let has_window = args.from.is_some() || args.to.is_some() || args.around.is_some();
    let mut filter = Filter {
        window: SimTime::ZERO + from..=SimTime::ZERO + to,
        only_changes: !has_window && args.kind.is_empty(),
        partitions: indexes(
            "partition",
            &args.partition,
            Layout::of(&run.spec).partitions.iter(),
        )?,
        brokers: args.broker.clone(),
        kinds: args.kind.clone(),
    };

    if let Some(kind) = &args.around {
        let anchor = Filter {
            only_changes: true,
            kinds: vec![kind.clone()],
            ..filter.clone()
        };
        run.trace(&anchor, |Line { at, .. }| {
            output::note(&format!("note: the first {kind} is at {at}"));
            filter.window = at - args.window..=(at + args.window).min(SimTime::ZERO + duration);
            // Only the first match is needed.
            false
        })?;
    }
    Ok(filter)
}

/// Writes the trace to its file, or to standard output.
fn write(args: &TraceArgs, scenario: &str, mut run: Run, filter: &Filter) -> Result<(), Error> {
    let (from, to) = filter.window.clone().into_inner();
    // The end of a run closes all open periods, so an early end must be outside the window.
    let just_after_window = to - SimTime::ZERO + SimDuration::from_nanos(1);
    run.spec.duration = run.spec.duration.min(just_after_window);

    let path = args.file();
    let mut file = path.map(AtomicFile::create).transpose()?;
    let mut write_lines = |text: &str| match &mut file {
        Some(file) => file.write_all(text.as_bytes()),
        None => output::lines(text),
    };

    let diagram = Diagram::new(&run.spec, filter);
    let profile = run.spec.profile.name();
    let seed = run.seed;
    let header = format!(
        "{scenario} under {profile}, seed {seed}: from {from} to {}\n{}\n",
        run.end_of(filter),
        diagram.header()
    );

    let mut write_result = Ok(());
    let mut lines = 0_u64;
    let mut pending = String::new();
    let traced = run.trace(filter, |line| {
        lines += 1;
        match args.format {
            TraceFormat::Text => {
                // The header comes with the first line, so an empty trace has none.
                if lines == 1 {
                    pending += &header;
                }
                diagram.push_line(&mut pending, &line);
            }
            TraceFormat::Jsonl => pending += &line.json(),
        }
        pending.push('\n');

        if pending.len() >= PENDING_BYTES_MAX {
            write_result = write_lines(&pending);
            pending.clear();
        }
        write_result.is_ok()
    });
    if let Err(error) = write_result.and_then(|()| write_lines(&pending))
        && error.kind() != ErrorKind::BrokenPipe
    {
        let path = path.unwrap_or(Path::new("standard output"));
        return Err(RunError::io("write", path)(error).into());
    }

    // Keep the lines of a failed trace, but do not replace a file if there are none.
    if let Some((file, path)) = file.zip(path)
        && (lines > 0 || traced.is_ok())
    {
        file.commit()?;
        output::note(&format!("{lines} lines in {}", path.display()));
    }
    traced
}
