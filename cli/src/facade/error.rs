//! The library's only error type, and its conversions from the errors of the inner crates.

use std::fmt;

use isrlab_models::CheckError;
use isrlab_runner::RunError;
use isrlab_scenarios::{Diagnostic, LoadError};

/// The reason why there is no result. `Debug` also prints the message, so `main` can return it.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file or an override has a mistake.
    #[error("{0}")]
    Load(Box<Diagnostic>),
    /// A name or a value is not accepted, or a run overloads the simulator.
    #[error("{0}")]
    Invalid(String),
    /// This metric is undefined in the run, such as the time of an event that never happened.
    #[error("{0} has no value in this run")]
    NoValue(String),
    /// isrlab contradicts itself.
    #[error("{0}")]
    Bug(String),
}

impl Error {
    pub(crate) fn invalid(reason: impl ToString) -> Self {
        Error::Invalid(reason.to_string())
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<LoadError> for Error {
    fn from(error: LoadError) -> Self {
        Error::Load(Box::new(Diagnostic::clone(&error)))
    }
}

impl From<RunError> for Error {
    fn from(error: RunError) -> Self {
        match error {
            RunError::Panicked { .. } => Error::Bug(error.to_string()),
            _ => Error::invalid(error),
        }
    }
}

impl From<CheckError> for Error {
    fn from(error: CheckError) -> Self {
        match error {
            CheckError::Load(error) => error.into(),
            CheckError::Contradiction(_) => Error::Bug(error.to_string()),
            _ => Error::invalid(error),
        }
    }
}

impl From<isrlab_checker::Error> for Error {
    fn from(error: isrlab_checker::Error) -> Self {
        Error::invalid(error)
    }
}
