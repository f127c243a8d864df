//! The command line of `check` and `explore`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, Subcommand, ValueEnum};

use super::settings::Values;
use super::{CHECKS, Check};
use crate::checker::Engine;

const EXIT_CODES: &str = "\
Exit codes:
  0  no guarantee is violated. Without a variant, rule or bound: all results are as documented
  1  a guarantee is violated. Without a variant, rule or bound: a result is not as documented
  2  invalid options
  3  incomplete: interrupted, a limit was reached, a file could not be written, or, with --strict,
     something was never tested
  4  nothing was checked";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text
    Text,
    /// One JSON document
    Json,
}

/// How much of each counterexample the text shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Show {
    /// No counterexamples
    None,
    /// Only what is wrong in the final state
    Ends,
    /// Each step and what it changed
    Steps,
    /// Each step and the whole state after it
    Full,
}

// The options of all checks. A doc comment here would become the description of each check.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Search")]
pub struct Common {
    /// Search engine [default: stateright; fast for replication, kip-966 and --resume]
    #[arg(long, value_enum)]
    pub engine: Option<Engine>,
    /// Number of threads; it does not affect results [default: all cores]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    pub threads: Option<u16>,
    /// Stop each search after this many distinct states
    #[arg(long, value_name = "N")]
    pub max_states: Option<u64>,
    /// Stop a search that needs more memory, such as 1.5GiB or 800MB [default: 80 % of what is free]
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub max_memory: Option<u64>,
    /// Stop everything after this time, such as 90s or 5m
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub timeout: Option<Duration>,
    /// Continue the searches in this folder, and save them there when they stop and every 10 minutes
    #[arg(long, value_name = "DIR")]
    pub resume: Option<PathBuf>,
    /// Treat states as equal if only the replica ids differ (faster)
    #[arg(long)]
    pub symmetry: bool,
    /// Exit with 3 if no search takes some action or tests some property
    #[arg(long)]
    pub strict: bool,
    /// Show a counterexample to this property, and write or save only those; repeatable
    #[arg(long = "property", alias = "claim", value_name = "NAME", help_heading = "Output")]
    pub claims: Vec<String>,
    /// Show all counterexamples, in this detail
    #[arg(long, value_enum, help_heading = "Output")]
    pub show: Option<Show>,
    /// Also print each single result, and what each search covered
    #[arg(long, help_heading = "Output")]
    pub full: bool,
    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Text, help_heading = "Output")]
    pub format: Format,
    /// Hide progress
    #[arg(long, short, help_heading = "Output")]
    pub quiet: bool,
    /// Write a JUnit report with a test case for each result
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub junit: Option<PathBuf>,
    /// Write every counterexample to this folder, as text, JSON, ITF and, where possible, as a scenario
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub traces: Option<PathBuf>,
    /// Write the first counterexample as a scenario for `isrlab replay`
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub save: Option<PathBuf>,
    /// Write results.csv, counterexamples and the input of `isrlab report` to this folder
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub out: Option<PathBuf>,
    /// Whether progress goes to a terminal.
    #[arg(skip)]
    pub terminal: bool,
}

/// A check, its settings and the common options.
#[derive(Clone)]
pub struct CheckArgs {
    pub check: &'static Check,
    pub common: Common,
    pub(super) matches: ArgMatches,
}

impl std::fmt::Debug for CheckArgs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "check {} {:?}", self.check.name, self.common)
    }
}

/// The check whose name, or one of whose variants, is the subcommand that was given.
fn subcommand(matches: &ArgMatches) -> Result<(&'static Check, &str, &ArgMatches), clap::Error> {
    let found = matches.subcommand().and_then(|(name, matches)| {
        let named = |check: &&Check| check.name == name || check.variants().contains(&name);
        CHECKS.into_iter().find(named).map(|check| (check, name, matches))
    });
    found.ok_or_else(|| clap::Error::new(clap::error::ErrorKind::MissingSubcommand))
}

fn command_of(check: &Check, name: &'static str, explore: bool) -> Command {
    let settings = check.settings.iter().filter(|setting| explore || !setting.explore_only);
    Command::new(name).about(check.about).args(settings.map(|setting| setting.arg()))
}

impl FromArgMatches for CheckArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let (check, _, matches) = subcommand(matches)?;
        let common = Common::from_arg_matches(matches)?;
        Ok(CheckArgs { check, common, matches: matches.clone() })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Subcommand for CheckArgs {
    fn augment_subcommands(command: Command) -> Command {
        command.subcommand_required(true).arg_required_else_help(true).subcommands(
            CHECKS.map(|check| {
                Common::augment_args(command_of(check, check.name, false)).after_help(EXIT_CODES)
            }),
        )
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        CHECKS.iter().any(|check| check.name == name)
    }
}

/// A model to explore, and the port to serve it on.
#[derive(Clone)]
pub struct ExploreArgs {
    pub check: &'static Check,
    pub port: u16,
    /// The check's name, or that of one variant.
    name: String,
    matches: ArgMatches,
}

impl std::fmt::Debug for ExploreArgs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "explore {} on port {}", self.check.name, self.port)
    }
}

impl FromArgMatches for ExploreArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let (check, name, matches) = subcommand(matches)?;
        let port = matches.get_one("port").copied().unwrap_or_default();
        Ok(ExploreArgs { check, port, name: name.to_owned(), matches: matches.clone() })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Subcommand for ExploreArgs {
    fn augment_subcommands(command: Command) -> Command {
        let parser = clap::value_parser!(u16);
        let port = Arg::new("port").long("port").value_name("PORT").value_parser(parser);
        let port = port.default_value("3000").help("Port on the loopback address; 0 picks a free one");
        let named = CHECKS.into_iter().flat_map(|check| {
            let variants = check.variants().into_iter().map(|name| command_of(check, name, true).hide(true));
            variants.chain([command_of(check, check.name, true)])
        });
        let subcommands = named.map(|command| command.arg(port.clone()));
        command.subcommand_required(true).arg_required_else_help(true).subcommands(subcommands)
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        CHECKS.iter().any(|check| check.name == name || check.variants().contains(&name))
    }
}

impl CheckArgs {
    pub(super) fn values(&self) -> Values<'_> {
        Values::new(&self.matches, None)
    }
}

impl ExploreArgs {
    pub(super) fn values(&self) -> Values<'_> {
        let variant = (self.name != self.check.name).then_some(self.name.as_str());
        Values::new(&self.matches, variant)
    }
}

/// A number with a unit, times what the unit stands for.
fn parse_with_unit(text: &str, units: &[(&str, u64)], accepted: &str) -> Result<u64, String> {
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(end);
    let refused = || format!("accepted are {accepted}");
    let scale = units.iter().find(|(name, _)| *name == unit.trim()).ok_or_else(refused)?.1;
    let value = number.parse::<f64>().map_err(|_| refused())? * scale as f64;
    if value.is_finite() && value < u64::MAX as f64 { Ok(value as u64) } else { Err(refused()) }
}

fn parse_duration(text: &str) -> Result<Duration, String> {
    let units = [("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000)];
    parse_with_unit(text, &units, "a number and ms, s, m or h, such as 90s").map(Duration::from_millis)
}

fn parse_size(text: &str) -> Result<u64, String> {
    let units = [
        ("", 1),
        ("kB", 1000),
        ("MB", 1_000_000),
        ("GB", 1_000_000_000),
        ("KiB", 1 << 10),
        ("MiB", 1 << 20),
        ("GiB", 1 << 30),
    ];
    parse_with_unit(text, &units, "bytes, or a number and kB, MB, GB, KiB, MiB or GiB, such as 1.5GiB")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_and_durations_have_units() {
        assert_eq!(parse_size("1.5GiB"), Ok(3 << 29));
        assert_eq!(parse_size("4096"), Ok(4096));
        assert_eq!(parse_duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(parse_duration("2m"), Ok(Duration::from_secs(120)));
        for text in ["", "5", "5 weeks", "-1s", "1.2.3s"] {
            assert!(parse_duration(text).expect_err(text).contains("such as 90s"));
        }
        assert!(parse_size("lots").is_err());
    }
}
