//! What can go wrong when results are written or read back.

use crate::ExitCode;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

/// The texts follow "error: ".
#[derive(Debug)]
pub enum ReportError {
    /// The operating system refused something.
    Io {
        /// Follows "failed to".
        action: &'static str,
        path: PathBuf,
        source: io::Error,
        /// What the user can do; may be empty.
        advice: &'static str,
    },
    /// A file is not what it should be.
    Input { path: PathBuf, line: Option<u64>, problem: String },
    /// A request that cannot be carried out.
    Refused(String),
    /// Work on a cluster ended early.
    Incomplete(String),
    /// The user interrupted it before there was a result.
    Interrupted,
}

impl ReportError {
    pub fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        ReportError::Io { action, path: path.to_owned(), source, advice: "" }
    }

    /// An error while results were written to their folder.
    pub fn results(action: &'static str, path: &Path, source: io::Error) -> Self {
        let advice = match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                "; every row in the CSV files is whole, but rows are missing: free some space, or choose another \
                 folder with --out, and run the command again"
            }
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
                "; choose another folder with --out"
            }
            _ => "",
        };
        ReportError::Io { action, path: path.to_owned(), source, advice }
    }

    pub fn input(path: &Path, line: Option<u64>, problem: impl Into<String>) -> Self {
        ReportError::Input { path: path.to_owned(), line, problem: problem.into() }
    }

    pub fn refused(message: impl Into<String>) -> Self {
        ReportError::Refused(message.into())
    }

    pub fn exit_code(&self) -> ExitCode {
        match self {
            ReportError::Io { .. } | ReportError::Incomplete(_) | ReportError::Interrupted => {
                ExitCode::Inconclusive
            }
            ReportError::Input { .. } | ReportError::Refused(_) => ExitCode::BadInput,
        }
    }
}

impl fmt::Display for ReportError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReportError::Io { action, path, source, advice } => {
                write!(f, "failed to {action} {}: {source}{advice}", path.display())
            }
            ReportError::Input { path, line: Some(line), problem } => {
                write!(f, "{}, line {line}: {problem}", path.display())
            }
            ReportError::Input { path, line: None, problem } => write!(f, "{}: {problem}", path.display()),
            ReportError::Refused(message) | ReportError::Incomplete(message) => f.write_str(message),
            ReportError::Interrupted => f.write_str("interrupted before there was a result"),
        }
    }
}

impl std::error::Error for ReportError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            ReportError::Io { source, .. } => Some(source),
            _ => None,
        }
    }
}
