//! The `isrlab` command: it parses the command line and wires the crates together.

// All text goes through `output`, which escapes control codes.
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod args;
mod check;
mod command;
mod details;
mod estimate;
mod examples;
mod execute;
mod find;
mod folder;
mod fuzz;
mod http;
mod init;
mod interrupt;
mod library;
mod logs;
mod output;
mod paths;
mod play;
mod progress;
mod repeat;
mod report;
mod reproduce;
mod runs;
mod scenario;
mod shrink;
mod trace;
mod worst;

use args::Format;
use clap::{ArgMatches, CommandFactory, FromArgMatches};
use command::{Cli, Command};
use isrlab_runner::{ExitCode, RunError};

fn main() -> std::process::ExitCode {
    let matches = Cli::matches();
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());

    // The options are those of the innermost subcommand, such as `isr` in `check isr`.
    let mut options = &matches;
    while let Some((_, inner)) = options.subcommand() {
        options = inner;
    }

    // The Python package sets this variable. A local worker inherits it, but must first read its input.
    let is_worker = matches!(cli.command, Command::Worker);
    if std::env::var_os("ISRLAB_EXIT_WITH_INPUT").is_some() && !is_worker {
        interrupt::exit_with_input();
    }

    let is_quiet = matches!(options.try_get_one("quiet"), Ok(Some(true)));
    if !is_quiet && let Some(activity) = first_activity(&cli.command) {
        progress::watch(activity);
    }

    let is_shrink = matches!(cli.command, Command::Shrink(_));
    let result = match paths::check_arguments(options, is_shrink) {
        Ok(()) => run(cli.command, options),
        Err(error) => Err(error.into()),
    };
    let code = result.unwrap_or_else(|error| report_failure(&error, options));
    std::process::ExitCode::from(code as u8)
}

/// Returns the work with which a command starts, for its progress; `None` for a server, which waits for requests.
fn first_activity(command: &Command) -> Option<&'static str> {
    match command {
        Command::Play(_) | Command::Explore(_) | Command::Worker => None,
        Command::Check(_) => Some("checking the model"),
        Command::Logs(_) => Some("reading the logs"),
        Command::Reproduce(_) => Some("running the scenario on Kafka"),
        Command::Shrink(_) => Some("looking for a failure"),
        _ => Some("checking the input"),
    }
}

/// Prints why a command failed, also as JUnit XML or JSON if the `options` ask for that. Returns the exit code.
fn report_failure(error: &output::Error, options: &ArgMatches) -> ExitCode {
    output::error(&error.to_string());
    let code = error.exit_code();

    let is_refused = matches!(error, output::Error::Runner(RunError::Occupied(_)));
    if !(is_refused && folder::holds_other_results()) {
        folder::show_any_error(&Cli::command(), &error.to_string(), code);
    }

    // After invalid input, the path of `--junit` may be that of an input.
    if code != ExitCode::BadInput
        && let Ok(Some(path)) = options.try_get_one::<std::path::PathBuf>("junit")
        && let Err(error) = paths::write_unfinished(path, &error.to_string())
    {
        output::error(&error.to_string());
    }

    if matches!(options.try_get_one("format"), Ok(Some(Format::Json))) {
        let document = serde_json::json!({ "error": error.json(), "exit_code": code as u8 });
        output::result(&format!("{document:#}\n"), code);
    }
    code
}

fn run(command: Command, options: &ArgMatches) -> Result<ExitCode, output::Error> {
    Ok(match command {
        Command::Check(command) => check::check(&command)?,
        Command::Explore(args) => check::explore(&args)?,
        Command::Replay(args) => repeat::replay(*args, options)?,
        Command::Sweep(args) => runs::sweep(&args)?,
        Command::Worst(args) => worst::worst(&args)?,
        Command::Fuzz(args) => fuzz::fuzz(&args)?,
        Command::Shrink(args) => shrink::shrink(&args)?,
        Command::Trace(args) => trace::trace(&args)?,
        Command::Reproduce(args) => reproduce::reproduce(&args)?,
        Command::Logs(args) => logs::logs(&args)?,
        Command::Play(args) => play::play(&args)?,
        Command::Init(args) => init::init(&args)?,
        Command::List(args) => library::list(&args)?,
        Command::Show(args) => library::show(&args)?,
        Command::Validate(args) => library::validate(&args),
        Command::Worker => execute::worker()?,
        Command::Schema => output::result(
            &format!("{:#}\n", isrlab_scenarios::schema()),
            ExitCode::Held,
        ),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "isrlab", &mut script);
            output::result(&String::from_utf8_lossy(&script), ExitCode::Held)
        }
    })
}
