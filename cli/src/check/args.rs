//! The command line of `check` and `explore`.
//!
//! [`ModelArgs`] has a subcommand for each model. [`ModelCommand`] adds the options that all models share to each.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, Subcommand, ValueEnum};
use isrlab::model_args::{InputFiles, ModelArgs};
use isrlab_checker::Limits;
use isrlab_models::ModelRequest;
use isrlab_runner::RunError;
use isrlab_scenarios::file::parse_size;
use isrlab_sim::engine::SimDuration;
use itertools::Itertools;

use super::given::GivenOptions;
use crate::args::{GateArgs, OutputOptions};
use crate::scenario::print_selected;

pub(super) const THREADS_MAX: u16 = 256;

/// The text below the help of each check.
const EXIT_CODES: &str = "\
Exit codes:
  0  no guarantee has a ✗. A violation that is known or allowed has a ! and passes.
     Without a profile, rule, condition or limit of the model, each stored result passes too.
     With --property, only the named and the required guarantees count
  1  a guarantee has a ✗, or a default search does not give its stored result
  2  invalid options
  3  incomplete: interrupted, a limit was reached, a file could not be written, or a required
     property was never tested; in a test, anything was never tested
  4  nothing was checked
  5  two searches disagree, which is a bug in isrlab";

/// How much of each counterexample the text shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Show {
    /// No counterexamples
    None,
    /// Only the first counterexample, if the check fails
    First,
    /// Only what is wrong in the final state
    Ends,
    /// Each step in a sentence
    Story,
    /// Each step and what it changed
    Steps,
    /// Each step and the whole state after it
    Full,
}

// The options that `check` and `explore` share. A doc comment here would become the description of each check.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Search")]
pub(crate) struct SearchOptions {
    /// Stop each search after this many distinct states. Each then uses one thread [default: none; without --timeout, 10,000,000 for your own ISR rule and 1,000,000 in `explore`; in `cluster`, 400,000 once a violation fails the check]
    #[arg(long, value_name = "N")]
    pub max_states: Option<u64>,
    /// Stop a search when isrlab uses more memory, such as 1.5GiB or 800MB [default and maximum: half of what is free]
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| text.parse().or_else(|_| parse_size(text).map(i64::unsigned_abs)))]
    pub max_memory: Option<u64>,
    /// Stop everything after this time, such as 90s or 5m
    #[arg(long, value_name = "DURATION")]
    pub timeout: Option<SimDuration>,
    /// Make the check a test, as --rule, --invariants and --require do. A test exits with 1 on a loss that the settings allow, and with 3 if no search takes some action or tests some property
    #[arg(long, help_heading = "Exit code")]
    pub strict: bool,
    #[command(flatten)]
    gate: GateArgs,
    /// Judge only this property and the required ones, and show or save its counterexample; repeatable. A violated guarantee then fails, even if it is known. Naming only probes does not change the exit code
    #[arg(long = "property", value_name = "NAME", help_heading = "Output")]
    pub properties: Vec<String>,
}

// The options of `check`, for all models.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Search")]
pub(crate) struct Common {
    /// Number of threads, which the searches share; a search that ends has the same results on any number [default: all cores]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(THREADS_MAX)))]
    pub threads: Option<u16>,
    #[command(flatten)]
    pub search: SearchOptions,
    /// Show all counterexamples, in this detail. `ends` has only the final states, and `first` shows one if the check fails
    #[arg(long, value_enum, help_heading = "Output")]
    pub show: Option<Show>,
    #[command(flatten, next_help_heading = "Output")]
    pub output: OutputOptions,
    /// Write the first counterexample as a scenario for `isrlab play` and `isrlab replay`; only for isr and cluster
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub save: Option<PathBuf>,
    /// Write results.csv, report.html, a plan for `isrlab replay DIR`, and the counterexamples (as text, JSON and, where possible, a scenario) to this folder. A probe gets such files only with --property, or with a --show that prints all counterexamples
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub out: Option<PathBuf>,
}

/// The arguments of `check`.
pub(crate) type CheckArgs = ModelCommand<Common>;

/// The arguments of `explore`.
pub(crate) type ExploreArgs = ModelCommand<Listen>;

// The options of `explore`, for all models.
#[derive(Args, Clone, Debug)]
pub(crate) struct Listen {
    /// Port on the loopback address; 0 picks a free one
    #[arg(long, default_value_t = 3000)]
    pub port: u16,
    #[command(flatten)]
    pub search: SearchOptions,
}

/// The selected model with its arguments, and the options that all models share.
#[derive(Clone, Debug)]
pub(crate) struct ModelCommand<T> {
    pub model: Box<ModelArgs>,
    /// The model's arguments as text, for the commands that the results suggest.
    pub given: GivenOptions,
    pub options: T,
}

impl<T> ModelCommand<T> {
    /// Builds the request for the searches. Fails if an argument cannot be resolved, such as an invalid rule file.
    pub(crate) fn request(
        &self,
        options: &SearchOptions,
        files: &mut InputFiles,
    ) -> Result<ModelRequest, RunError> {
        let mut request = self
            .model
            .request(print_selected, files)
            .map_err(RunError::refused)?;

        let check = &mut request.check;
        check.limits = Limits {
            max_states: options.max_states,
            timeout: options
                .timeout
                .map(|timeout| Duration::from_nanos(timeout.as_nanos())),
            max_memory: options.max_memory,
            ..Limits::default()
        };
        check.properties.clone_from(&options.properties);
        check.gate = options.gate.to_gate();
        check.strict = options.strict;
        Ok(request)
    }
}

impl<T: Args> FromArgMatches for ModelCommand<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let model = Box::new(ModelArgs::from_arg_matches(matches)?);
        let (name, matches) = matches.subcommand().expect("a model was selected");
        Ok(Self {
            model,
            given: GivenOptions::new(name, matches),
            options: T::from_arg_matches(matches)?,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl<T: Args> Subcommand for ModelCommand<T> {
    fn augment_subcommands(command: Command) -> Command {
        let add_shared_options = |command: Command| {
            // clap's long layout would take three lines for each option.
            let help = Arg::new("help")
                .short('h')
                .long("help")
                .help("Print help")
                .action(ArgAction::HelpShort);
            T::augment_args(command.disable_help_flag(true).arg(help)).after_help(EXIT_CODES)
        };

        // The error for an unknown name shows the usage, and so the accepted names.
        let command = ModelArgs::augment_subcommands(command);
        let names = command.get_subcommands().map(Command::get_name).join("|");
        let usage = format!("isrlab {} <{names}> [OPTIONS]", command.get_name());
        command
            .override_usage(usage)
            .subcommand_required(true)
            .arg_required_else_help(true)
            .mut_subcommands(add_shared_options)
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        ModelArgs::has_subcommand(name)
    }
}
