//! Results go to standard output, everything else to standard error.
//!
//! Text from logs and scenarios can contain terminal control codes. This module escapes them in all that it prints.

use std::io::{self, ErrorKind, Write};

use isrlab_kafka::logs;
use isrlab_runner::{ExitCode, RunError};
use isrlab_scenarios::printable::escape;

/// The reason why a command failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub enum Error {
    Runner(#[from] RunError),
    Scenario(#[from] isrlab_scenarios::LoadError),
    Logs(#[from] logs::Error),
}

/// Standard output, with control codes escaped. Each write must consist of whole characters.
pub struct Stdout;

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        io::stdout().write_all(escape(&text).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stdout().flush()
    }
}

/// Prints a result and returns `code`. A reader that closed the pipe is not an error.
pub fn result(text: &str, code: ExitCode) -> ExitCode {
    match Stdout
        .write_all(text.as_bytes())
        .and_then(|()| Stdout.flush())
    {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            self::error(&format!("failed to print the result: {error}"));
            ExitCode::Inconclusive
        }
        _ => code,
    }
}

/// Prints an error. A failure to write it is ignored.
pub fn error(message: &str) {
    note(&format!("error: {message}"));
}

/// Prints an error and returns its exit code.
pub fn failure(error: impl Into<Error>) -> ExitCode {
    let error = error.into();
    self::error(&error.to_string());
    match error {
        Error::Runner(error) => error.exit_code(),
        Error::Logs(logs::Error::Read { .. }) => ExitCode::Inconclusive,
        _ => ExitCode::BadInput,
    }
}

/// Prints a line to standard error.
pub fn note(message: &str) {
    let _ = writeln!(io::stderr(), "{}", escape(message));
}
