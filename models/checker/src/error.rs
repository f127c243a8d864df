//! The error type of this crate.

use std::io;
use std::path::PathBuf;

use crate::MAX_PROPERTIES;

/// The reason why a search cannot start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the model has {0} properties; accepted are up to {MAX_PROPERTIES}")]
    TooManyProperties(usize),
    #[error(
        "\"{0}\" is an eventually property; accepted is an always property about a counter in the state"
    )]
    Eventually(&'static str),
    #[error("{0} cannot pack its state for the fast engine; accepted is stateright")]
    NotCompact(String),
    #[error(
        "failed to save searches in {path}: {source}; accepted is a folder that can be written"
    )]
    Folder { path: PathBuf, source: io::Error },
    #[error("another check saves its searches in {0}; wait for it, or name another folder")]
    Locked(PathBuf),
    #[error("failed to read this program, whose checksum marks saved searches: {0}")]
    Executable(io::Error),
    #[error(
        "failed to resume from {path}: {source}; delete the file to start again, or name another folder"
    )]
    Load { path: PathBuf, source: io::Error },
}
