//! Options that several commands share.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use isrlab_reports::document::Document;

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
