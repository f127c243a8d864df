//! Reads the logs of Kafka 0.8 to 4.x, and reports what they state. It infers no causes.
//!
//! [`Logs::read`] is the entry point. The data passes through these modules:
//!
//! 1. `source` finds, decompresses and decodes the files. `unwrap` removes what Docker, syslog or a JSON layout has
//!    put around each line, and `input` reads the lines.
//! 2. `pattern` recognises a line, and `line` parses its *events*, which are facts such as a new ISR.
//!    Warnings and errors are grouped into [`LinePattern`]s.
//! 3. `history` and `truncation` join the events of all nodes into a [`LoggedHistory`] and [`LoggedTruncation`]s.
//!
//! A [`Summary`] counts the changes of a history.
//!
//! All times are milliseconds since 1970. A timestamp without a zone offset is read as UTC.
//! The crate knows neither Kafka's wire protocol nor how results are shown.

mod controller;
mod history;
mod input;
mod json;
mod line;
mod message;
mod pattern;
mod scan;
mod source;
mod summary;
mod time;
mod truncation;
mod unwrap;
mod width;

use std::path::PathBuf;

pub use controller::{BulkChange, ControllerGap};
pub use history::{
    IsrChangeStatus, LoggedBrokerChange, LoggedElection, LoggedHistory, LoggedIsrChange,
    MembershipChange, Partition,
};
pub use input::{EventLine, LogInput};
pub use line::{Author, NO_LEADER, Offsets, logged_version};
pub use message::LinePattern;
pub use scan::{Ids, Name, Period, number_after};
pub use summary::{
    ElectionGroup, FollowerCounts, IsrChangeBurst, LeaderCounts, Repeated, ReplicaCounts, Summary,
};
pub use time::{TimeProblem, format_time, parse_time};
pub use truncation::LoggedTruncation;
pub use unwrap::{Line, unwrap_lines};

/// A log file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Opening, listing or decompressing failed, or the input exceeds a limit.
    #[error("failed to read {}: {source}", path.display())]
    Read {
        /// The file or folder.
        path: PathBuf,
        /// The reason.
        source: std::io::Error,
    },
    /// Neither this folder nor its subfolders have a log.
    #[error("{}: is a folder without logs; a log is text, plain or compressed with gzip or zstd, so unpack other archives first", .0.display())]
    Folder(PathBuf),
    /// This file is in the format of xz, bzip2 or zip.
    #[error("{}: is compressed in a way that cannot be read (accepted: gzip, zstd); decompress it first", .0.display())]
    UnknownCompression(PathBuf),
}

/// The content of a set of log files.
pub struct Logs {
    /// The files, the counts of their lines, and their warnings.
    pub input: LogInput,
    /// The ISR changes, elections and broker events.
    pub history: LoggedHistory,
    /// The truncations of replicas, in order of time.
    pub truncations: Vec<LoggedTruncation>,
}

impl Logs {
    /// Reads log files, plain or compressed, and the logs in folders. The path `-` is standard input.
    ///
    /// # Errors
    /// If a file cannot be read or exceeds a limit. A line that cannot be parsed is no error.
    pub fn read(paths: &[PathBuf]) -> Result<Self, Error> {
        let mut input = LogInput::read(paths)?;
        history::name_topics(&mut input.entries);
        history::correct_skew(&mut input.entries);
        Ok(Logs {
            history: LoggedHistory::of(&input),
            truncations: truncation::truncations(&input),
            input,
        })
    }

    /// Whether the logs have no event, no warning and no error.
    pub fn is_empty(&self) -> bool {
        self.input.entries.is_empty() && self.input.messages.is_empty()
    }
}
