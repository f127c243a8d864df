//! Options that several commands share.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use isrlab_reports::document::Document;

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
            Format::Json => format!("{:#}\n", document.json()),
        }
    }
}

// A doc comment here would become the description of each command.
#[derive(Debug, Args)]
pub struct OutputOptions {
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
