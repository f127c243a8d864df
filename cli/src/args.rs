//! Options that several commands share. clap turns the doc comments of their fields into the text of `--help`.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use isrlab_reports::document::Document;
use isrlab_runner::Gate;
use isrlab_runner::folder::Replace;

/// The format of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Human-readable text
    Text,
    /// One JSON document
    Json,
}

impl Format {
    /// Returns the text to print for `document`.
    pub(crate) fn render(self, document: &Document) -> String {
        match self {
            Format::Text => document.text(),
            Format::Json => format!("{:#}\n", document.json()),
        }
    }
}

// A doc comment here would become the description of each command.
#[derive(Clone, Debug, Args)]
pub(crate) struct OutputOptions {
    /// Write a JUnit report with a test case for each property
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    #[command(flatten)]
    pub overwrite: Overwrite,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub format: Format,
    /// Hide progress, and print nothing if every check has the mark ✓
    #[arg(long, short)]
    pub quiet: bool,
    /// Print the details too, such as further tables, each guarantee by name, and the steps to a violation
    #[arg(long, short, conflicts_with = "quiet")]
    pub verbose: bool,
}

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Overwrite {
    /// Replace other results, and files that isrlab did not write
    #[arg(long)]
    pub force: bool,
}

impl Overwrite {
    /// Returns the files that may be replaced in the folder `out`, or else in a default folder.
    pub(crate) fn in_folder(self, out: Option<&Path>) -> Replace {
        match out {
            _ if self.force => Replace::AnyFile,
            Some(_) => Replace::SameResults,
            None => Replace::AnyResults,
        }
    }
}

#[derive(Clone, Debug, Args)]
pub(crate) struct GateArgs {
    /// Demand that this property is tested and holds; repeatable. A violation exits with 1, even if it is
    /// expected or allowed. An untested property exits with 3
    #[arg(long, value_name = "NAME", help_heading = "Exit code")]
    require: Vec<String>,
    /// Accept violations of this property; repeatable. Simulations also take a cause, such as cleared-elr,
    /// PROPERTY:CAUSE, the name of an unused setting or part, a kind of parts such as unused.topics, or `brokers` or `controllers` if their files are missing.
    /// `--allow all --require NAME` checks one property alone
    #[arg(long, value_name = "NAME", help_heading = "Exit code")]
    allow: Vec<String>,
}

impl GateArgs {
    /// Returns the rules by which `--require` and `--allow` change the outcomes of checks.
    pub(crate) fn to_gate(&self) -> Gate {
        Gate {
            require: self.require.clone(),
            allow: self.allow.clone(),
        }
    }
}
