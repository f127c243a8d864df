//! Options that several commands share.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use isrlab_reports::document::Document;
use isrlab_runner::Gate;

/// The format of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Human-readable text
    Text,
    /// One JSON document
    Json,
}

impl Format {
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
    /// Write a JUnit report with a test case for each check
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    pub format: Format,
    /// Hide progress and print only problems
    #[arg(long, short)]
    pub quiet: bool,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct GateArgs {
    /// Exit with 1 if this property is violated, whatever is expected or allowed, and with 3 if it was not tested; repeatable
    #[arg(long, value_name = "NAME", help_heading = "Exit code")]
    require: Vec<String>,
    /// Do not fail on violations of this property, or in runs with this cause or PROPERTY:CAUSE; repeatable.
    /// `--allow all --require NAME` checks one property alone
    #[arg(long, value_name = "NAME", help_heading = "Exit code")]
    allow: Vec<String>,
}

impl GateArgs {
    pub(crate) fn to_gate(&self) -> Gate {
        Gate {
            require: self.require.clone(),
            allow: self.allow.clone(),
        }
    }
}
