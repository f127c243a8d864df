//! Results go to standard output, everything else to standard error.

use isrlab_reports::{ExitCode, ReportError};
use std::io::{ErrorKind, Write};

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

/// Prints an error. If that fails, too, nothing is left to do.
pub fn error(message: &str) {
    let _ = writeln!(std::io::stderr(), "error: {message}");
}

/// Prints an error and returns its exit code.
pub fn failure(error: &ReportError) -> ExitCode {
    match error {
        ReportError::Detached { .. } => note(&error.to_string()),
        _ => self::error(&error.to_string()),
    }
    error.exit_code()
}

/// Prints something to know beside the result.
pub fn note(message: &str) {
    let _ = writeln!(std::io::stderr(), "{message}");
}
