//! Reports the checks of a command: to the terminal, as JUnit XML and to GitHub.

use isrlab_reports::ci::{annotations, write_junit};
use isrlab_reports::document::Document;
use isrlab_runner::{Check, CheckKind, CheckTotal, ExitCode, Outcome, RunError, Status};
use serde_json::json;

use crate::args::{Format, OutputOptions};
use crate::{output, paths};

impl OutputOptions {
    /// Prints `document`, and reports `checks` to CI. Returns their exit code, or a worse one if that fails.
    pub(crate) fn report(&self, mut document: Document, mut checks: Vec<CheckTotal>) -> ExitCode {
        if let Some(path) = &self.junit
            && let Err(error) = write_junit(path, &document.name, &checks)
        {
            checks.push(unwritten(&error));
            document.verdict.status = Outcome::of(&checks).into();
            document
                .verdict
                .findings
                .push("The JUnit file could not be written.".to_owned());
        }
        let (outcome, code) = (Outcome::of(&checks), Outcome::of(&checks).exit_code());
        let text = match self.format {
            Format::Text if self.quiet && outcome <= Outcome::Tolerated => String::new(),
            Format::Text => document.text(),
            Format::Json => {
                let mut data = document.json();
                (data["outcome"], data["exit_code"], data["checks"]) =
                    (json!(outcome), json!(code as u8), json!(checks));
                format!("{data:#}\n")
            }
        };
        let printed = output::result(&text, code);
        if std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
            annotations(&document.name, &checks)
                .lines()
                .for_each(output::note);
        }
        if printed != code {
            paths::invalidate_junit();
        }
        ExitCode::worst([code, printed])
    }
}

/// Prints a write error, and returns the check that makes the command incomplete.
pub(crate) fn unwritten(error: &RunError) -> CheckTotal {
    let (name, evidence) = ("all files are written", error.to_string());
    output::error(&evidence);
    CheckTotal::new(
        Check::new(CheckKind::Completion, name, Status::Undecided, evidence),
        false,
    )
}
