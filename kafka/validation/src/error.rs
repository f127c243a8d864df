//! The errors of this crate.

use std::io;
use std::path::{Path, PathBuf};

use isrlab_runner::RunError;
use isrlab_scenarios::LoadError;
use isrlab_sim::SelfCheckFailure;
use isrlab_sim::cluster::SpecError;

/// A result whose error is that of this crate by default.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The reason why a scenario could not be run, recorded or compared.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The text is not a Kafka release that the harness can run.
    #[error("expected a release from 0.10 on that isrlab simulates, such as 4.0.2 or 0.10.1.1")]
    UnknownVersion,
    /// The harness cannot reproduce a part of the scenario.
    #[error("{feature} cannot be applied to a real cluster")]
    Unsupported {
        /// The key or table of the scenario.
        feature: String,
    },
    /// The harness cannot cause this kind of fault.
    #[error(
        "fault.{name}: the kind {kind:?} cannot be applied to a real cluster; accepted are {accepted}"
    )]
    UnsupportedFault {
        /// The fault's name in the scenario.
        name: String,
        /// Its `kind`.
        kind: String,
        /// The supported kinds, separated by commas.
        accepted: String,
    },
    /// Two recordings would overwrite each other.
    #[error("two scenarios are called {name}; their recordings need different names")]
    DuplicateName {
        /// The name that both scenarios have.
        name: String,
    },
    /// A recorded fault is no longer in the scenario.
    #[error("the recording has a fault {name}, and its scenario has none; record it again")]
    UnknownFault {
        /// The fault's name in the recording.
        name: String,
    },
    /// A recording does not match its scenario.
    #[error("{path} is not a recording of this scenario; record it again")]
    StaleRecording {
        /// The file of the recording.
        path: PathBuf,
    },
    /// A child process could not be started.
    #[error(
        "failed to run `{program}` ({source}); real clusters need Maven and a Java Development Kit 17 or later"
    )]
    Spawn {
        /// The name of the executable.
        program: String,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The installed Java is older than 17.
    #[error("Java {version} is too old: install Java 17 or later")]
    JavaTooOld {
        /// The version that Java reported.
        version: String,
    },
    /// An external program reported a failure.
    #[error("{tool} failed: {output}")]
    ToolFailed {
        /// The name of the program.
        tool: &'static str,
        /// The text that it printed.
        output: String,
    },
    /// The network namespaces for limited cards could not be set up.
    #[error(
        "failed to limit the network cards ({reason}); this needs Linux with veth, bridge and tbf, the programs \
         unshare, nsenter, ip and tc, and root or unprivileged user namespaces (try `unshare -rn true`)"
    )]
    NoNamespaces {
        /// The error of the step that failed.
        reason: String,
    },
    /// A local TCP port could not be opened.
    #[error("failed to open a port: {0}")]
    Port(#[source] io::Error),
    /// A node exited or timed out before it logged an awaited line.
    #[error("node {node} did not log {text:?}, see {log}")]
    MissingLogLine {
        /// The id of the broker or controller.
        node: i32,
        /// The awaited part of the line.
        text: String,
        /// The node's log file.
        log: PathBuf,
    },
    /// A process ended although no fault stopped it.
    #[error("node {node} exited unexpectedly, see {log}")]
    NodeExited {
        /// The id of the broker or controller.
        node: i32,
        /// The node's log file.
        log: PathBuf,
    },
    /// The process of the Java clients ended early or did not respond.
    #[error("the clients exited or timed out, see {log}")]
    ClientsFailed {
        /// The file with its standard error.
        log: PathBuf,
    },
    /// A file operation failed.
    #[error("{path}: {source}")]
    File {
        /// The file or folder.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// A file could not be replaced atomically.
    #[error(transparent)]
    Write(#[from] RunError),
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

    pub(crate) fn spawn(program: &str) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::Spawn {
            program: program.to_owned(),
            source,
        }
    }
}
