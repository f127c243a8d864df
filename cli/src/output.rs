//! Results go to standard output, everything else to standard error.
//!
//! Text from logs and scenarios can contain terminal control codes. This module escapes them in all that it prints.

use std::io::{self, ErrorKind, Write};

use isrlab_kafka::logs;
use isrlab_runner::{ExitCode, RunError};
use isrlab_scenarios::printable::escape;
use serde_json::{Value, json};

/// The reason why a command failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) enum Error {
    Runner(#[from] RunError),
    Scenario(#[from] isrlab_scenarios::LoadError),
    Logs(#[from] logs::Error),
    Real(#[from] isrlab_validation::Error),
    #[error("{1}")]
    Other(ExitCode, String),
}

impl Error {
    pub(crate) fn exit_code(&self) -> ExitCode {
        match self {
            Error::Runner(error) => error.exit_code(),
            Error::Logs(logs::Error::Read { .. }) => ExitCode::Inconclusive,
            Error::Real(error) => error.exit_code(),
            Error::Other(code, _) => *code,
            _ => ExitCode::BadInput,
        }
    }

    /// Returns the message, and for a mistake in a scenario also its place and the accepted values.
    pub(crate) fn json(&self) -> Value {
        let Error::Scenario(error) = self else {
            return json!({ "message": self.to_string() });
        };
        json!({
            "file": error.file,
            "line": error.position.map(|position| position.line),
            "column": error.position.map(|position| position.column),
            "key": error.key,
            "message": error.message,
            "accepted": error.accepted,
            "help": error.help,
        })
    }
}

/// Standard output, with control codes escaped. Each write must consist of whole characters.
pub(crate) struct Stdout;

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
pub(crate) fn result(text: &str, code: ExitCode) -> ExitCode {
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
pub(crate) fn error(message: &str) {
    note(&format!("error: {message}"));
}

/// Prints a line to standard error.
pub(crate) fn note(message: &str) {
    let _ = writeln!(io::stderr(), "{}", escape(message));
}
