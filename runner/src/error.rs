//! The error of runs and of their files.

use std::io;
use std::path::{Path, PathBuf};

use crate::ExitCode;

/// Each variant maps to an [exit code](Self::exit_code). The message follows `error: `.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A file operation failed.
    #[error("failed to {action} {}: {source}{advice}", path.display())]
    Io {
        /// A verb, such as `write`.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
        /// Empty, or a remedy that starts with `; `.
        advice: &'static str,
    },
    /// The request or an input file is invalid, so a retry would fail again.
    #[error("{0}")]
    Refused(String),
    /// The output folder has something that must not be replaced, so it was left as it is.
    #[error("{0}")]
    Occupied(String),
    /// Work on Dask ended early. A retry may succeed.
    #[error("{0}")]
    Incomplete(String),
    /// The stop flag of [`Control`](crate::Control) was set.
    #[error("interrupted before there was a result")]
    Interrupted,
    /// A panic in a run was caught.
    #[error("the simulator panicked at {location}: {message}; this is a bug in isrlab")]
    Panicked {
        /// The place in the source code, as `FILE:LINE`.
        location: String,
        /// The text of the panic; may be empty.
        message: String,
    },
}

impl From<isrlab_scenarios::LoadError> for RunError {
    fn from(error: isrlab_scenarios::LoadError) -> Self {
        RunError::refused(error)
    }
}

impl RunError {
    /// Returns the conversion of an I/O error, without advice. `action` is a verb.
    pub fn io(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Self + Copy {
        move |source| RunError::Io {
            action,
            path: path.to_owned(),
            source,
            advice: "",
        }
    }

    /// Creates an I/O error for a write to the result folder, with advice.
    pub fn results(action: &'static str, path: &Path, source: io::Error) -> Self {
        let advice = match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                "; free some space, or choose another folder with --out, and run the command again"
            }
            _ => "; choose another folder with --out",
        };
        RunError::Io {
            action,
            path: path.to_owned(),
            source,
            advice,
        }
    }

    /// Creates the error of an invalid request, which exits with 2.
    pub fn refused(message: impl ToString) -> Self {
        RunError::Refused(message.to_string())
    }

    /// Returns 2 for invalid input, 5 for a panic, and 3 if a retry may succeed.
    pub fn exit_code(&self) -> ExitCode {
        match self {
            RunError::Refused(_) | RunError::Occupied(_) => ExitCode::BadInput,
            RunError::Panicked { .. } => ExitCode::Bug,
            _ => ExitCode::Inconclusive,
        }
    }
}
