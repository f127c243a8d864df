//! The commands, and the text of `--help`.

use clap::{ArgMatches, CommandFactory, Parser, Subcommand};
use isrlab_runner::ExitCode;

use crate::check::{CheckArgs, ExploreArgs};
use crate::fuzz::FuzzArgs;
use crate::init::InitArgs;
use crate::library::{ListArgs, ShowArgs, ValidateArgs};
use crate::logs::LogsArgs;
use crate::play::PlayArgs;
use crate::repeat::ReplayCommand;
use crate::reproduce::ReproduceArgs;
use crate::runs::SweepArgs;
use crate::shrink::ShrinkArgs;
use crate::trace::TraceArgs;
use crate::worst::WorstArgs;
use crate::{folder, paths};

/// The text below the help of each command that has no exit codes of its own.
const EXIT_CODES: &str = "\
Exit codes:
  0  success: nothing was violated, except as expected or allowed
  1  failure: a property was violated
  2  invalid options or input
  3  incomplete: interrupted, a limit was reached, a file could not be read or written, or a
     test left something untested
  4  nothing ran
  5  a self-check failed: this is a bug in isrlab";

/// The text below the help of `logs`.
const LOGS_EXIT_CODES: &str = "\
Exit codes:
  0  the logs were read
  2  invalid options or input
  3  a file could not be read or written
  4  the logs have no known event, no warning and no error";

/// The text below the help of `play`.
const PLAY_EXIT_CODES: &str = "\
Exit codes:
  0  the page was exported
  2  invalid options or input, or the port is taken
  3  a file could not be written";

/// Simulator and model checker for Kafka's replication.
#[derive(Debug, Parser)]
#[command(name = "isrlab", bin_name = "isrlab", version, after_help = EXIT_CODES, max_term_width = 100)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

/// The headings of `--help`, with their commands.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Replay and plot", &["replay", "sweep", "trace", "play"]),
    ("Search for trouble", &["worst", "fuzz", "shrink"]),
    ("Model checking", &["check", "explore"]),
    (
        "Write scenarios, for example for CI",
        &["init", "list", "show", "validate", "schema"],
    ),
    ("Real Kafka", &["reproduce", "logs"]),
    ("Other", &["completions"]),
];

/// Returns the layout of `--help`. clap cannot group subcommands, so this template lists them.
fn help_template(command: &clap::Command) -> String {
    let mut template = "{about}\n\n{usage-heading} {usage}\n".to_owned();
    let header = *command.get_styles().get_header();
    for (heading, names) in GROUPS {
        template += &format!("\n{header}{heading}:{header:#}\n");
        for subcommand in names
            .iter()
            .filter_map(|name| command.find_subcommand(name))
        {
            template += &format!(
                "  {:<13}{}\n",
                subcommand.get_name(),
                subcommand.get_about().unwrap_or_default()
            );
        }
    }
    template += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    template
}

impl Cli {
    /// Parses the command line. Ends the process after printing the help, the version or a usage error.
    pub(crate) fn matches() -> ArgMatches {
        let command = Self::command();
        let template = help_template(&command);

        // People write the names of tickets in capitals, and clap cannot ignore the case of a subcommand.
        let mut arguments: Vec<_> = std::env::args_os().collect();
        if let [_, command, model, ..] = &mut arguments[..]
            && (command == "check" || command == "explore")
        {
            model.make_ascii_lowercase();
        }

        let matches = command
            .help_template(template)
            .try_get_matches_from(arguments);

        // If this command fails, CI must not read the report of an earlier one.
        let shows_help = matches.as_ref().is_err_and(|error| !error.use_stderr());
        if !shows_help {
            paths::invalidate_junit();
            if let Err(error) = &matches {
                // The usage follows the first paragraph.
                let text = error.to_string();
                let message = text.split("\n\n").next().unwrap_or_default();
                let message = message.trim_start_matches("error: ").trim_end();
                folder::show_any_error(&Self::command(), message, ExitCode::BadInput);
            }
        }
        matches.unwrap_or_else(|error| error.exit())
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Simulate a scenario: a cluster with its load and faults. Or repeat a folder of results
    #[command(after_help = EXIT_CODES)]
    Replay(Box<ReplayCommand>),
    /// Run a scenario with many combinations of settings and seeds
    #[command(after_help = EXIT_CODES)]
    Sweep(Box<SweepArgs>),
    /// Find the worst that one or two faults can do to a cluster
    #[command(after_help = EXIT_CODES)]
    Worst(Box<WorstArgs>),
    /// Search for failures with random clusters and faults
    #[command(after_help = EXIT_CODES)]
    Fuzz(Box<FuzzArgs>),
    /// Show every event in a time window of one run, as text or JSON Lines
    #[command(after_help = crate::trace::EXIT_CODES)]
    Trace(Box<TraceArgs>),
    /// Minimise a failing scenario, and explain how it fails
    #[command(after_help = crate::shrink::EXIT_CODES)]
    Shrink(ShrinkArgs),
    /// Run a scenario on real brokers of any build of Kafka
    #[command(after_help = crate::reproduce::EXIT_CODES)]
    Reproduce(ReproduceArgs),
    /// Read the logs of real brokers: ISR changes, elections, truncations and warnings
    #[command(after_help = LOGS_EXIT_CODES)]
    Logs(LogsArgs),
    /// Break a cluster in the browser, and watch the effects
    #[command(after_help = PLAY_EXIT_CODES)]
    Play(PlayArgs),
    /// Write a short scenario to start from
    Init(InitArgs),
    /// List the built-in scenarios
    List(ListArgs),
    /// Print a built-in scenario or ISR rule
    Show(ShowArgs),
    /// Check scenario files without running them
    #[command(after_help = EXIT_CODES)]
    Validate(ValidateArgs),
    /// Check every possible run of a small cluster
    #[command(subcommand)]
    Check(CheckArgs),
    /// Step through a model in a browser
    #[command(subcommand)]
    Explore(ExploreArgs),
    /// Continue a part for `--on dask`
    #[command(hide = true)]
    Worker,
    /// Print the JSON Schema of scenario files
    Schema,
    /// Print a shell completion script
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_visible_command_is_in_one_group() {
        let command = Cli::command();
        let visible = command
            .get_subcommands()
            .filter(|command| !command.is_hide_set());
        let mut visible: Vec<&str> = visible.map(|command| command.get_name()).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }
}
