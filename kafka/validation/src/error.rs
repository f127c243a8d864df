//! The errors of this crate.

use std::io;
use std::path::{Path, PathBuf};

use isrlab_runner::{ExitCode, RunError};
use isrlab_scenarios::LoadError;
use isrlab_sim::SelfCheckFailure;
use isrlab_sim::spec::SpecError;

/// A result whose error is that of this crate by default.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The reason why a scenario could not be run, recorded or compared.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The options, the scenario or the installed programs allow no run.
    #[error("{0}")]
    Invalid(String),
    /// The caller stopped the run.
    #[error("interrupted")]
    Interrupted,
    /// A process failed or timed out. The text quotes its output.
    #[error("{0}")]
    Process(String),
    /// A local TCP port could not be opened.
    #[error("failed to open a port: {0}")]
    Port(#[source] io::Error),
    /// A file operation failed.
    #[error("{path}: {source}")]
    File {
        /// The file or folder.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// The simulations could not be run.
    #[error(transparent)]
    Runner(#[from] RunError),
    /// The scenario cannot be loaded for this release.
    #[error(transparent)]
    Scenario(#[from] LoadError),
    /// The logs of the nodes cannot be read.
    #[error(transparent)]
    Logs(#[from] isrlab_kafka::logs::Error),
    /// The simulator refuses the cluster.
    #[error(transparent)]
    Spec(#[from] SpecError),
    /// The simulator contradicted itself, which is a bug in isrlab.
    #[error("{0}")]
    SelfCheck(Box<SelfCheckFailure>),
}

impl Error {
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::File {
            path: path.to_owned(),
            source,
        }
    }

    /// Adds a part of each file to `problem`: its first error, or else its end.
    pub(crate) fn process(mut problem: String, files: &[impl AsRef<Path>]) -> Error {
        const LINES: usize = 6;
        for file in files {
            let text = crate::read(file.as_ref()).unwrap_or_default();
            // Maven resets the colour even in batch mode.
            let text = text.replace("\x1b[0m", "");
            let is_noise = |line: &str| line.starts_with("SLF4J") || line.starts_with("\t");
            let lines = Vec::from_iter(text.lines().filter(|line| !is_noise(line)));
            let words = ["ERROR", "FATAL", "error: ", "Exception in"];
            let first = lines
                .iter()
                .position(|it| words.iter().any(|word| it.contains(word)));
            let start = first.unwrap_or(lines.len().saturating_sub(LINES));
            problem.extend(
                lines[start..]
                    .iter()
                    .take(LINES)
                    .map(|it| format!("\n  {it:.400}")),
            );
        }
        Error::Process(problem)
    }

    /// Returns the exit code of a command that fails with this error.
    pub fn exit_code(&self) -> ExitCode {
        match self {
            Error::Invalid(_) | Error::Scenario(_) | Error::Spec(_) => ExitCode::BadInput,
            Error::SelfCheck(_) => ExitCode::Bug,
            _ => ExitCode::Inconclusive,
        }
    }
}
