//! What the command line takes.

use crate::trace_args::TraceArgs;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use crate::check::{CheckArgs, ExploreArgs};
use isrlab_reports::folder::Shard;
use isrlab_runner::{plottable};
use isrlab_sim::protocol::Profile;
use std::num::NonZeroUsize;
use std::path::PathBuf;

/// Shown below the help of every verb.
const EXIT_CODES: &str = "\
Exit codes:
  0  success: all checks passed
  1  failure: a guarantee or an expectation was violated; with --strict also any unexpected loss
  2  invalid options or input
  3  incomplete: interrupted, a limit was reached, or a file could not be read or written
  4  nothing ran
  5  a self-check failed: this is a bug in isrlab";

/// Shown below the help of `report`, which checks nothing itself.
const REPORT_EXIT_CODES: &str = "\
Exit codes:
  0  the report was written
  2  invalid options, or not a folder of isrlab results
  3  interrupted, or a file could not be read or written";

/// Shown below the help of `logs`.
const LOGS_EXIT_CODES: &str = "\
Exit codes:
  0  the logs were read
  2  invalid options or input
  3  interrupted, or a file could not be read or written
  4  the logs say nothing about ISRs, leaders or failed brokers";

/// Shown below the help of `play`.
const PLAY_EXIT_CODES: &str = "\
Exit codes:
  0  the page was exported, or the server was stopped
  2  invalid options or input
  3  the port is taken, or a file could not be read or written";

/// Simulator and model checker for Kafka's replication.
#[derive(Debug, Parser)]
#[command(name = "isrlab", version, after_help = EXIT_CODES, max_term_width = 100)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// The headings of `--help`, with their commands.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Replay and plot", &["replay", "sweep", "trace", "play", "report", "merge"]),
    ("Check with stateright", &["check", "explore"]),
    ("Write scenarios, for example for CI", &["list", "show", "validate", "schema"]),
    ("Your own cluster", &["logs", "snapshot"]),
    ("Other", &["mcp", "completions"]),
];

impl Cli {
    /// Parses the command line. clap cannot group subcommands, so a template lists them.
    pub fn from_args() -> Self {
        let command = Self::command();
        let mut template = "{about}\n\n{usage-heading} {usage}\n".to_owned();
        let header = *command.get_styles().get_header();
        for (heading, names) in GROUPS {
            template += &format!("\n{header}{heading}:{header:#}\n");
            for subcommand in names.iter().filter_map(|name| command.find_subcommand(name)) {
                template += &format!(
                    "  {:<13}{}\n",
                    subcommand.get_name(),
                    subcommand.get_about().unwrap_or_default()
                );
            }
        }
        template += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
        Self::from_arg_matches(&command.help_template(template).get_matches())
            .unwrap_or_else(|error| error.exit())
    }
}

/// The verbs.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a scenario under one or more ISR rules or Kafka versions
    #[command(after_help = EXIT_CODES)]
    Replay(ReplayArgs),
    /// Run a scenario with many combinations of settings and seeds
    #[command(after_help = EXIT_CODES)]
    Sweep(Box<SweepArgs>),
    /// Merge the parts of a sweep that ran on several machines
    #[command(after_help = EXIT_CODES)]
    Merge(MergeArgs),
    /// Show every event in a time window of one run, as text, JSON Lines or for a viewer
    #[command(after_help = EXIT_CODES)]
    Trace(Box<TraceArgs>),
    /// Read the logs of real brokers: which ISRs flapped, and why
    #[command(after_help = LOGS_EXIT_CODES)]
    Logs(LogsArgs),
    /// Read a live cluster: which brokers can be restarted now, and a scenario of it
    #[command(after_help = crate::snapshot::AFTER_HELP)]
    Snapshot(crate::snapshot::SnapshotArgs),
    /// Break a cluster in the browser, and see what follows
    #[command(after_help = PLAY_EXIT_CODES)]
    Play(PlayArgs),
    /// List the built-in scenarios
    List(ListArgs),
    /// Print a built-in scenario, for example as a template for your own
    Show(ShowArgs),
    /// Check scenario files without running them
    #[command(after_help = EXIT_CODES)]
    Validate(ValidateArgs),
    /// Write an HTML report from a folder of results
    #[command(after_help = REPORT_EXIT_CODES)]
    Report(ReportArgs),
    /// Check every possible run of a small cluster
    #[command(subcommand)]
    Check(CheckArgs),
    /// Step through a model in a browser
    #[command(subcommand)]
    Explore(ExploreArgs),
    /// Serve isrlab to an AI agent: the Model Context Protocol on standard input and output
    Mcp(McpArgs),
    /// Run shards for `sweep --on`
    #[command(hide = true)]
    Worker {
        round: PathBuf,
        /// End when standard input closes
        #[arg(long)]
        until_eof: bool,
    },
    /// Merge for `sweep --on slurm`, or submit the missing runs
    #[command(hide = true)]
    SlurmMerge { round: PathBuf },
    /// Print the JSON Schema of scenario files
    Schema,
    /// Print a shell completion script
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

/// How a result is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text
    Text,
    /// One JSON document
    Json,
}

// A doc comment on these two would become the description of each command.

#[derive(Debug, Default, Args)]
pub struct Changes {
    /// Change a setting of the scenario, such as replica.lag.time.max.ms=5s or
    /// link.follower.latency=1ms; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_value)]
    pub set: Vec<(String, String)>,
    /// Use the settings of a real broker (server.properties); repeatable. --set is applied after it
    #[arg(long, value_name = "FILE")]
    pub properties: Vec<PathBuf>,
    /// Simulated time per run, such as 70s or 10m [default: the scenario's]
    #[arg(long, value_name = "D", allow_hyphen_values = true)]
    pub duration: Option<String>,
    /// Allow the scenario to read recorded files outside its folder
    #[arg(long)]
    pub allow_outside_files: bool,
}

// How the user wants the result.
#[derive(Debug, Args)]
pub struct Wanted {
    /// Write a JUnit report with a test case for each expectation
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub format: Format,
    /// Hide progress and print only problems
    #[arg(long, short)]
    pub quiet: bool,
}

/// What `replay` takes.
#[derive(Debug, Args)]
pub struct ReplayArgs {
    /// Name of a built-in scenario (see `isrlab list`), or a scenario file
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new())]
    pub scenario: String,
    /// Use this Kafka version or ISR rule instead of the scenario's own, such as kafka-3.9 or
    /// pre-4485; repeatable. `isrlab list --profiles` shows all
    #[arg(long, value_name = "NAME", value_parser = profile, alias = "criterion")]
    pub profile: Vec<Profile>,
    #[command(flatten)]
    pub changes: Changes,
    /// Random seed; with --seeds, the first one [default: the scenario's]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub seed: Option<u64>,
    /// Number of seeds to run; results show mean and range
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub seeds: u64,
    /// Output folder for CSV files, plots and manifest [default: isrlab-out/SCENARIO]
    #[arg(long, value_name = "DIR", conflicts_with = "no_files")]
    pub out: Option<PathBuf>,
    /// Replace results of another scenario or command in the output folder
    #[arg(long)]
    pub force: bool,
    /// Write no files
    #[arg(long)]
    pub no_files: bool,
    /// Number of parallel runs; it does not affect results [default: all cores]
    #[arg(long, value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// Exit with 1 on a loss that the settings allow, and with 3 if a fault never happened or an expectation was skipped or never tested
    #[arg(long)]
    pub strict: bool,
    #[command(flatten)]
    pub wanted: Wanted,
}

/// What `report` takes.
#[derive(Debug, Args)]
pub struct ReportArgs {
    /// Output folder of `isrlab replay`, `isrlab sweep` or `isrlab check … --out DIR`
    #[arg(value_name = "DIR")]
    pub folder: PathBuf,
    /// Output file [default: report.html in the folder]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub format: Format,
    /// Print only errors
    #[arg(long, short)]
    pub quiet: bool,
}

/// What `sweep` takes.
#[derive(Debug, Args)]
pub struct SweepArgs {
    /// Name of a built-in scenario (see `isrlab list`), or a scenario file
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new(), required_unless_present = "resume")]
    pub scenario: Option<String>,
    /// Try several values of a setting: a list, such as replica.lag.time.max.ms=5s,10s,30s, or a
    /// range, such as link.follower.latency=1ms..50ms/8 (8 evenly spaced values; 1ms..1s/7/log for
    /// logarithmic spacing). Repeat the option to run all combinations [default: the scenario's
    /// own]
    #[arg(long, value_name = "KEY=VALUES")]
    pub vary: Vec<String>,
    /// Number of seeds per combination of values [default: the scenario's, or 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub seeds: Option<u64>,
    /// First random seed [default: the scenario's]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub seed: Option<u64>,
    /// Use this Kafka version or ISR rule instead of the scenario's own, such as kafka-3.9 or
    /// pre-4485; repeatable. `isrlab list --profiles` shows all
    #[arg(long, value_name = "NAME", value_parser = profile, alias = "criterion")]
    pub profile: Vec<Profile>,
    #[command(flatten)]
    pub changes: Changes,
    /// Output folder for tables, plots and manifest [default: isrlab-out/SCENARIO-sweep]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Split the sweep across N machines and run part K here; `isrlab merge` combines the results
    #[arg(long, value_name = "K/N", default_value = "1/1")]
    pub shard: Shard,
    /// Resume the interrupted sweep in this folder; finished runs are skipped
    #[arg(long, value_name = "DIR", conflicts_with_all = ["scenario", "vary", "seeds", "seed", "profile", "set", "properties", "duration", "out", "shard", "plot", "force", "restart", "strict"])]
    pub resume: Option<PathBuf>,
    /// Print this metric, and plot it as a heat map (last two --vary keys) and a line chart (last key);
    /// repeatable [default: print the main metrics that differ, plot isr_flaps and isr_shrinks]
    #[arg(long, value_name = "METRIC", value_parser = plottable)]
    pub plot: Vec<String>,
    /// Replace results of another scenario or command in the output folder
    #[arg(long)]
    pub force: bool,
    /// Replace an unfinished sweep in the output folder
    #[arg(long)]
    pub restart: bool,
    /// Number of parallel runs; it does not affect results [default: all cores]
    #[arg(long, value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// Exit with 1 on a loss that the settings allow, and with 3 if an expectation was skipped or never tested
    #[arg(long)]
    pub strict: bool,
    #[command(flatten)]
    pub wanted: Wanted,
    #[command(flatten)]
    pub remote: crate::remote::Remote,
}

/// What `mcp` takes.
#[derive(Debug, Args)]
pub struct McpArgs {
    /// Stop a call after this time
    #[arg(long, value_name = "N", default_value_t = 120, value_parser = clap::value_parser!(u64).range(1..))]
    pub max_seconds: u64,
    /// Stop a call when its files reach this size
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..))]
    pub max_megabytes: u64,
}

/// What `merge` takes.
#[derive(Debug, Args)]
pub struct MergeArgs {
    /// Output folders of all parts, in any order
    #[arg(required = true, value_name = "DIR")]
    pub folders: Vec<PathBuf>,
    /// Output folder for the whole sweep
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
    #[command(flatten)]
    pub wanted: Wanted,
}

/// What `logs` takes.
#[derive(Debug, Args)]
pub struct LogsArgs {
    /// Logs of brokers and controllers (server.log, controller.log, state-change.log), in any order,
    /// also compressed; `-` reads standard input
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// min.insync.replicas of the topics, to see how long partitions were below it
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=32))]
    pub min_insync_replicas: Option<u32>,
    /// Use the settings of the brokers and controllers (server.properties); repeatable.
    /// --min-insync-replicas is applied after it
    #[arg(long, value_name = "FILE")]
    pub properties: Vec<PathBuf>,
    /// Write the failures in the logs to this file, as a scenario for `isrlab replay`
    #[arg(long, value_name = "FILE")]
    pub to_scenario: Option<PathBuf>,
    /// Simulate the failures in the logs with and without this change: a setting, such as
    /// replica.lag.time.max.ms=60s, or a version, such as kafka=4.4; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_value)]
    pub what_if: Vec<(String, String)>,
    /// Kafka version of the brokers, for --what-if and --to-scenario, such as kafka-3.9
    #[arg(long, value_name = "NAME", value_parser = profile, default_value = "kafka-4.4")]
    pub profile: Profile,
    /// Write isr_changes.csv, leadership.csv and report.html to this folder
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Then wait for new lines, and print each change of an ISR as it is logged
    #[arg(long, conflicts_with_all = ["out", "to_scenario", "what_if", "format"])]
    pub follow: bool,
    /// Replace an existing scenario, or other results in the output folder
    #[arg(long)]
    pub force: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub format: Format,
}

/// What `list` takes.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// List the Kafka versions and ISR rules that --profile accepts
    #[arg(long)]
    pub profiles: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub format: Format,
}

/// What `show` takes.
#[derive(Debug, Args)]
pub struct ShowArgs {
    /// Name of a built-in scenario (see `isrlab list`), or a scenario file
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub scenario: String,
    /// Print its broker settings as a server.properties
    #[arg(long, conflicts_with = "format")]
    pub as_properties: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub format: Format,
}

/// What `play` takes.
#[derive(Debug, Args)]
pub struct PlayArgs {
    /// Name of a built-in scenario, or a scenario file [default: three healthy brokers]
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new())]
    pub scenario: Option<String>,
    /// Port on this machine; 0: any free one
    #[arg(long, value_name = "N", default_value_t = 4485)]
    pub port: u16,
    /// Write the page and its simulator to a folder that any web server can serve, instead of
    /// serving it
    #[arg(long, value_name = "DIR")]
    pub export: Option<PathBuf>,
    /// With --export: the simulator for browsers [default: isrlab_playground.wasm beside this program]
    #[arg(long, value_name = "FILE", requires = "export")]
    pub module: Option<PathBuf>,
}

/// What `validate` takes.
#[derive(Debug, Args)]
pub struct ValidateArgs {
    /// Scenario files, or names of built-in scenarios
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub format: Format,
    /// Allow the scenario to read recorded files outside its folder
    #[arg(long)]
    pub allow_outside_files: bool,
}

pub(crate) fn profile(name: &str) -> Result<Profile, isrlab_sim::protocol::profile::UnknownProfile> {
    name.parse()
}

pub(crate) fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.trim().to_owned())),
        _ => Err("expected KEY=VALUE, such as replica.lag.time.max.ms=5s".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn key_value_needs_both() {
        assert_eq!(key_value("a.b=c=d"), Ok(("a.b".into(), "c=d".into())));
        assert_eq!(key_value("a ="), Ok(("a".into(), String::new())));
        assert!(key_value("a").is_err() && key_value("=5").is_err());
    }

    #[test]
    fn every_visible_command_is_in_one_group() {
        let command = Cli::command();
        let visible = command.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<&str> = visible.map(|command| command.get_name()).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }
}
