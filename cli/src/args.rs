//! Options that several commands share.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use isrlab_reports::document::Document;
use isrlab_runner::Plan;
use isrlab_runner::folder::{Replace, Seeds};
use isrlab_scenarios::Scenario;

/// The format of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text
    Text,
    /// One JSON document
    Json,
}

impl Format {
    pub fn render(self, document: &Document) -> String {
        match self {
            Format::Text => document.text(),
            Format::Json => document.json(),
        }
    }
}

// The options of `replay` and `sweep`. A doc comment would become the description of each command.
#[derive(Debug, Args)]
pub struct RunOptions {
    /// Use this Kafka version or ISR rule instead of the scenario's own, such as kafka-3.9 or
    /// pre-4485; repeatable. `isrlab list --profiles` shows all
    #[arg(long, value_name = "NAME")]
    pub profile: Vec<String>,
    /// Random seed; with --seeds, the first one [default: the scenario's]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub seed: Option<u64>,
    /// Replace results of another scenario or command in the output folder
    #[arg(long)]
    pub force: bool,
    /// Number of parallel runs; it does not affect results [default: all cores]
    #[arg(long, value_name = "N")]
    threads: Option<NonZeroUsize>,
}

impl RunOptions {
    pub fn threads(&self) -> usize {
        self.threads
            .map_or_else(isrlab_runner::cores, NonZeroUsize::get)
    }

    /// Returns the plan of a replay that runs `seeds` seeds and writes no files.
    /// `reference` is the scenario's name or path, as given on the command line.
    pub fn plan(&self, scenario: Scenario, reference: &str, seeds: u64) -> Plan {
        let mut plan = Plan::replay(scenario, reference);
        plan.seeds = Seeds {
            first: self.seed.unwrap_or(plan.seeds.first),
            count: seeds,
        };
        plan.threads = self.threads();
        plan.replace = if self.force {
            Replace::Any
        } else {
            Replace::Same
        };
        plan
    }
}

// A doc comment here would become the description of each command.
#[derive(Debug, Args)]
pub struct OutputOptions {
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

#[derive(Debug, Args)]
pub struct PlayArgs {
    /// Name of a built-in scenario, or a scenario file [default: three healthy brokers]
    #[arg(value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new())]
    pub scenario: Option<String>,
    /// Add your own ISR rule: a file, or a name from `isrlab list --rules`; repeatable
    #[arg(long, value_name = "FILE")]
    pub rule: Vec<String>,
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

#[derive(Debug, PartialEq, thiserror::Error)]
#[error("expected KEY=VALUE, such as replica.lag.time.max.ms=5s")]
pub struct KeyValueError;

pub(crate) fn key_value(text: &str) -> Result<(String, String), KeyValueError> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok((key.trim().to_owned(), value.trim().to_owned()))
        }
        _ => Err(KeyValueError),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_value_needs_both() {
        assert_eq!(key_value("a.b=c=d"), Ok(("a.b".into(), "c=d".into())));
        assert_eq!(key_value("a ="), Ok(("a".into(), String::new())));
        assert!(key_value("a").is_err() && key_value("=5").is_err());
    }
}
