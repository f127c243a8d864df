//! Results go to standard output, everything else to standard error.

use std::io::{ErrorKind, Write};

use isrlab_kafka::{logs, snapshot};
use isrlab_runner::{ExitCode, RunError};

/// The reason why a command failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub enum Error {
    Runner(#[from] RunError),
    Scenario(#[from] isrlab_scenarios::LoadError),
    Logs(#[from] logs::Error),
    Snapshot(#[from] snapshot::Error),
}

/// Prints a result and returns `code`. A reader that closed the pipe is not an error.
pub fn result(text: &str, code: ExitCode) -> ExitCode {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            self::error(&format!("failed to print the result: {error}"));
            ExitCode::Inconclusive
        }
        _ => code,
    }
}

/// Prints an error. A failure to write it is ignored.
pub fn error(message: &str) {
    let _ = writeln!(std::io::stderr(), "error: {message}");
}

/// Prints an error and returns its exit code.
pub fn failure(error: impl Into<Error>) -> ExitCode {
    let error = error.into();
    match error {
        // Not a failure: Slurm jobs were submitted, and the user chose not to wait for them.
        Error::Runner(RunError::Detached { .. }) => note(&error.to_string()),
        _ => self::error(&error.to_string()),
    }
    match error {
        Error::Runner(error) => error.exit_code(),
        Error::Logs(logs::Error::Read { .. })
        | Error::Snapshot(snapshot::Error::ToolFailed { .. }) => ExitCode::Inconclusive,
        _ => ExitCode::BadInput,
    }
}

/// Prints a line to standard error.
pub fn note(message: &str) {
    let _ = writeln!(std::io::stderr(), "{message}");
}
