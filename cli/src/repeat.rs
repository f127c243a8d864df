//! `isrlab replay FOLDER`: repeats the command of a result folder, and compares the tables.
//!
//! The folder's `plan.json` replaces the loading and planning of that command. All later steps are the command's own.

use std::path::Path;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use isrlab_runner::folder::{CommandKind, Manifest, Original};
use isrlab_runner::fuzz::Fuzzer;
use isrlab_runner::{ExitCode, Mode, RunError};

use crate::execute::Remote;
use crate::output::{self, Error};
use crate::runs::{self, ReplayArgs};
use crate::{check, fuzz, paths, worst};

/// The ids of the arguments that change no result, and so apply to a folder too.
const NEUTRAL: [&str; 11] = [
    "scenario",
    "out",
    "no_files",
    "threads",
    "on",
    "scheduler",
    "junit",
    "force",
    "format",
    "quiet",
    "verbose",
];

#[derive(Debug, Args)]
#[command(
    mut_arg("scenario", |arg| arg.help("Name of a built-in scenario (see `isrlab list`), a scenario file, or a folder of results. The command of a folder is repeated, and fails if its tables differ")),
    mut_arg("on", |arg| arg.help("Repeat the folder of a sweep or search on a cluster")),
)]
pub(crate) struct ReplayCommand {
    #[command(flatten)]
    replay: ReplayArgs,
    #[command(flatten)]
    remote: Remote,
}

/// Replays a scenario, or repeats a folder. `matches` are those of `command`.
pub(crate) fn replay(command: ReplayCommand, matches: &ArgMatches) -> Result<ExitCode, Error> {
    let ReplayCommand {
        replay: args,
        remote,
    } = command;
    let refuse_remote = || match remote.on {
        Some(_) => Err(RunError::refused(
            "--on: a replay runs on this machine; accepted: the folder of a sweep or search, or `isrlab sweep`",
        )),
        None => Ok(()),
    };
    let Some(path) = paths::as_folder(args.run.input.reference()) else {
        refuse_remote()?;
        return runs::replay(&args);
    };

    refuse_changes(path, matches)?;
    if Manifest::find(path)?.is_some_and(|manifest| manifest.kind == CommandKind::Check) {
        refuse_remote()?;
        return Ok(check::repeat(path.to_owned(), args.run)?);
    }

    let (original, mut plan) = Original::open(path)?;
    for note in &original.notes {
        output::input_note(note);
    }

    let options = &args.run.repeating(original)?;
    plan.threads = options.threads();
    match plan.mode {
        Mode::Replay | Mode::FurtherSeeds(_) => {
            refuse_remote()?;
            runs::run_replay(options, &plan)
        }
        Mode::Sweep | Mode::Find(_) => runs::run_sweep(options, &plan, &remote),
        Mode::Worst(_) => worst::run(options, &plan, &remote),
        Mode::Fuzz(_) => fuzz::run(options, &Fuzzer { plan, budget: None }, &remote),
        Mode::Reproduce => unreachable!("a stored plan has simulated runs"),
    }
}

/// Refuses each option that would make the results differ from those in `folder`.
fn refuse_changes(folder: &Path, matches: &ArgMatches) -> Result<(), RunError> {
    let command = ReplayCommand::augment_args(clap::Command::new("replay"));
    let change = command.get_arguments().find(|arg| {
        let id = arg.get_id().as_str();
        !NEUTRAL.contains(&id) && matches.value_source(id) == Some(ValueSource::CommandLine)
    });
    match change.and_then(clap::Arg::get_long) {
        None => Ok(()),
        Some(option) => Err(RunError::refused(format!(
            "--{option} would change the results, but the folder {} is repeated as it was; \
             remove the option, or run the scenario itself",
            folder.display()
        ))),
    }
}
