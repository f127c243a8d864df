//! Reports the result of a replay or sweep: to the terminal, as JUnit XML and to GitHub.

use isrlab_reports::ci::{Case, annotations, write_junit};
use isrlab_reports::document::Document;
use isrlab_runner::{ExitCode, RunError};

use crate::args::{Format, OutputOptions};
use crate::output;

impl OutputOptions {
    /// Prints `document`, and reports `cases` to CI. Returns `code`, or a worse one if that fails.
    pub fn report(
        &self,
        document: &Document,
        cases: Result<Vec<Case>, RunError>,
        code: ExitCode,
    ) -> ExitCode {
        let text = match self.format {
            Format::Text if self.quiet && code == ExitCode::Held => String::new(),
            format => format.render(document),
        };
        let code = output::result(&text, code);
        match cases.and_then(|cases| self.annotate(&document.name, &cases)) {
            Ok(()) => code,
            Err(error) => ExitCode::worst([code, output::failure(error)]),
        }
    }

    /// Writes the JUnit file if `--junit` is given, and prints annotations inside GitHub Actions.
    fn annotate(&self, name: &str, cases: &[Case]) -> Result<(), RunError> {
        if let Some(path) = &self.junit {
            write_junit(path, name, cases)?;
        }
        if std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
            annotations(name, cases).lines().for_each(output::note);
        }
        Ok(())
    }
}
