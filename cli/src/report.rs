//! Reports the checks of a command: to the terminal, as JUnit XML and to GitHub.

use isrlab_reports::ci::{annotations, write_junit};
use isrlab_reports::document::{Document, Headline};
use isrlab_runner::folder::Folder;
use isrlab_runner::{
    Check, CheckTotal, ExitCode, Fact, Outcome, PlanResults, RunError, Strictness,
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
        results: PlanResults,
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
            });
            for mut fields in [json!(results), command, extra] {
                for (name, value) in fields.as_object_mut().into_iter().flatten() {
                    document.data[name] = value.take();
                }
            }
        }

        self.report(document, results.checks)
    }

    /// Prints `document`, and reports `checks` to CI. Returns their exit code, or a worse one if that fails.
    pub(crate) fn report(&self, mut document: Document, mut checks: Vec<CheckTotal>) -> ExitCode {
        let verdict = document.verdict.as_ref().map(Headline::to_string);
        if let Some(path) = &self.junit
            && let Err(error) =
                write_junit(path, &document.name, &verdict.unwrap_or_default(), &checks)
        {
            checks.push(unwritten(&error));
            document.add_problem("the JUnit file could not be written", Outcome::of(&checks));
        }

        let outcome = Outcome::of(&checks);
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
                data["checks"] = json!(checks);
                format!("{data:#}\n")
            }
        };

        let printed = output::judged_result(&text, document.verdict.as_ref(), code);
        if std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
            annotations(&document.name, &checks)
                .lines()
                .for_each(output::annotation);
        }

        // The JUnit report was written before printing failed, so it lacks that failure.
        if printed != code {
            paths::invalidate_junit();
        }
        ExitCode::worst([code, printed])
    }
}

/// Prints a write error, and returns the check that makes the command incomplete.
pub(crate) fn unwritten(error: &RunError) -> CheckTotal {
    let name = "all files are written";
    let evidence = error.to_string();
    output::error(&evidence);

    // A missing file has the same effect as missing runs, so it shares their id.
    let check = Check {
        name: name.into(),
        ..Check::not_tested(Fact::MissingRuns, evidence)
    };
    CheckTotal::new(check, Strictness::Lenient)
}
