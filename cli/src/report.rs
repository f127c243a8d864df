//! Reports the checks of a command: on its page, to the terminal, as JUnit XML and to GitHub.
//!
//! The page is written first, so a later step can still change the exit code. The page is then corrected or removed.

use isrlab_reports::ci::{annotations, check_json, write_junit};
use isrlab_reports::document::{Document, Headline};
use isrlab_runner::folder::{Folder, REPORT_FILE};
use isrlab_runner::{
    CheckTotal, ExitCode, Fact, Observation, Outcome, PlanResults, Policy, RunError,
};
use serde_json::{Value, json};

use crate::args::{Format, OutputOptions};
use crate::{output, paths};

impl OutputOptions {
    /// Prints a line to standard error, except with `--quiet`.
    pub(crate) fn note(&self, line: &str) {
        if !self.quiet {
            output::note(line);
        }
    }

    /// Keeps a note on the input for the report, and prints it except with `--quiet`.
    pub(crate) fn input_note(&self, text: &str) {
        self.note(&format!("note: {text}"));
        output::keep_input_note(text);
    }

    /// Calls [`report`](Self::report) for the `results` of runs. JSON output also gets the fields of `extra`.
    pub(crate) fn report_runs(
        &self,
        mut document: Document,
        results: &mut PlanResults,
        folder: Option<&Folder>,
        extra: Value,
    ) -> ExitCode {
        if self.quiet && self.format == Format::Text {
            document.keep_only_problems();
        }

        if self.format == Format::Json {
            let command = json!({
                "scenario": results.plan.scenario.name(),
                "version": isrlab_runner::VERSION,
                "folder": folder.map(|folder| folder.path().display().to_string()),
                "search": null,
            });
            for mut fields in [json!(results), command, extra] {
                for (name, value) in fields.as_object_mut().into_iter().flatten() {
                    document.data[name] = value.take();
                }
            }
        }

        self.report(document, &mut results.checks)
    }

    /// Prints `document`, and reports `checks` to CI. Each step that fails adds a check. Returns the exit code of all.
    pub(crate) fn report(&self, mut document: Document, checks: &mut Vec<CheckTotal>) -> ExitCode {
        let verdict = document.verdict.as_ref().map(Headline::to_string);
        if let Some(path) = &self.junit
            && let Err(error) =
                write_junit(path, &document.name, &verdict.unwrap_or_default(), checks)
        {
            checks.push(unwritten(&error));
            document.add_problem("the JUnit file could not be written", Outcome::of(&*checks));
        }

        let outcome = Outcome::of(&*checks);
        let code = outcome.exit_code();
        let text = match self.format {
            Format::Text if self.quiet && !outcome.needs_attention() => String::new(),
            Format::Text if self.verbose => document.verbose_text(),
            Format::Text => document.text(),
            Format::Json => {
                let mut data = document.json();
                if self.verbose {
                    data["text"] = json!(document.verbose_text());
                }
                data["outcome"] = json!(outcome);
                data["exit_code"] = json!(code as u8);
                data["checks"] = checks.iter().map(check_json).collect();
                format!("{data:#}\n")
            }
        };

        let printed = output::judged_result(&text, document.verdict.as_ref(), code);
        if std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
            annotations(&document.name, checks)
                .lines()
                .for_each(output::annotation);
        }

        // The JUnit report was written before printing failed, so it lacks that failure.
        if printed != code {
            paths::invalidate_junit();
            checks.push(missing_output(
                "the result could not be printed",
                String::new(),
            ));
        }
        ExitCode::worst([code, printed])
    }
}

/// Writes the page and seals the folder. With an exit `code`, the command is also marked as finished.
///
/// # Errors
/// If a file cannot be written. The page is then removed, because its verdict lacks that failure.
pub(crate) fn write_page(
    folder: &mut Folder,
    page: &str,
    code: Option<ExitCode>,
) -> Result<(), RunError> {
    let written = folder
        .write(REPORT_FILE, page.as_bytes())
        .and_then(|()| match code {
            Some(code) => folder.finish(code),
            None => folder.seal(),
        });
    if written.is_err() {
        let _ = std::fs::remove_file(folder.file(REPORT_FILE));
    }
    written
}

/// Replaces the page and the stored exit code, after [`OutputOptions::report`] has changed that `code`.
pub(crate) fn correct_page(folder: &mut Folder, page: &str, code: ExitCode) {
    let is_finished = folder.manifest.is_finished();
    if let Err(error) = write_page(folder, page, is_finished.then_some(code)) {
        output::error(&error.to_string());
    }
}

/// Prints a write error, and returns the check that makes the command incomplete.
pub(crate) fn unwritten(error: &RunError) -> CheckTotal {
    let evidence = error.to_string();
    output::error(&evidence);
    missing_output("all files are written", evidence)
}

fn missing_output(name: &str, evidence: String) -> CheckTotal {
    // Missing output has the same effect as missing runs, so it shares their id.
    let missing = Observation {
        name: name.into(),
        ..Observation::not_tested(Fact::MissingRuns, evidence)
    };
    CheckTotal::new(missing, &Policy::default())
}
