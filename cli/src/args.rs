//! Options that several commands share.

use std::path::PathBuf;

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
#[derive(Clone, Debug, Args)]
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
