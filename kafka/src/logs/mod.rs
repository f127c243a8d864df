//! Reads the logs of Kafka 0.8 to 4.x.
//!
//! Lines become [`Entries`]. Entries become a [`History`] of ISRs and leaders. The history yields
//! [`Finding`]s, which name the causes of losses, outages and removals from ISRs.
//!
//! All times are milliseconds since 1970. A timestamp without a zone offset is read as UTC.

mod cause;
mod finding;
mod history;
mod input;
mod line;
mod pattern;
mod release;
mod scan;
mod scenario;
mod settings;
mod source;

use std::collections::BTreeSet;
use std::path::PathBuf;

use isrlab_protocol::Profile;
use isrlab_scenarios::{LoadError, Properties};

pub use cause::Cause;
pub use finding::{Finding, Removals};
pub use history::{Author, BrokerChange, Change, Election, History, Partition};
pub use input::{Entries, Entry};
pub use line::{BrokerEvent, Detail};
pub use release::{Mode, Release};
pub use scan::{Ids, format_time, parse_time};
pub use settings::Settings;
pub use source::log_files;

/// A log file cannot be read, or the logs cannot be written as a scenario.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to read {}: {source}", path.display())]
    Read {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("{}: is a folder without logs; accepted are names such as server.log and controller.log.1.gz", .0.display())]
    Folder(PathBuf),
    #[error("{}: is compressed in a way that cannot be read (accepted: gzip, zstd); decompress it first", .0.display())]
    UnknownCompression(PathBuf),
    #[error("the logs show no failure of a broker that could be simulated")]
    NoFailure,
    #[error("the logs name no partition with its replicas")]
    NoPartition,
}

/// The content of a set of log files.
pub struct Logs {
    pub entries: Entries,
    pub history: History,
    /// In order of time, with shutdowns last.
    pub findings: Vec<Finding>,
    /// The indexes in [`Entries::all`] of the fetch errors that may be routine, but whose end the logs do not show.
    pub open_errors: Vec<usize>,
    pub release: Release,
    pub settings: Settings,
}

impl Logs {
    /// Reads log files, plain or compressed, and the logs in folders. The path `-` is standard input.
    ///
    /// # Errors
    /// If a file cannot be read or exceeds a limit. Lines that cannot be parsed are only counted.
    pub fn read(files: &[PathBuf], settings: Settings) -> Result<Self, Error> {
        Ok(Self::of(Entries::read(files, false)?, settings))
    }

    /// Like [`read`](Self::read), but leaves a last line without a line end to [`read_appended`](Self::read_appended).
    pub fn read_growing(files: &[PathBuf], settings: Settings) -> Result<Self, Error> {
        Ok(Self::of(Entries::read(files, true)?, settings))
    }

    fn of(entries: Entries, settings: Settings) -> Self {
        let history = History::of(&entries);
        let (findings, open_errors) = finding::findings(&history, &entries);
        Logs {
            release: Release::of(&entries),
            entries,
            history,
            findings,
            open_errors,
            settings,
        }
    }

    /// Reads the lines that were appended since the last call, and updates [`history`](Self::history).
    /// Returns whether any of them was relevant.
    ///
    /// # Errors
    /// If a file cannot be read any more.
    pub fn read_appended(&mut self) -> Result<bool, Error> {
        let has_new_entries = self.entries.read_appended()?;
        if has_new_entries {
            self.history = History::of(&self.entries);
        }
        Ok(has_new_entries)
    }

    /// Reads the brokers' settings for `profile`, or else for the profile that fits the logs and the settings.
    /// Returns which names are used.
    ///
    /// # Errors
    /// As for [`Settings::read`].
    pub fn read_settings(
        &mut self,
        files: &[PathBuf],
        profile: Option<Profile>,
    ) -> Result<Properties, LoadError> {
        let assumed = profile.unwrap_or_else(|| self.release.profile());
        let (settings, properties) = Settings::read(files, &assumed)?;
        self.release.add(&properties);
        let fitting = profile.unwrap_or_else(|| self.release.profile());
        self.settings = if fitting.name == assumed.name {
            settings
        } else {
            Settings::read(files, &fitting)?.0
        };
        Ok(properties)
    }

    /// Whether the logs may hide a problem: a line was not understood, or an error has no known end.
    pub fn has_gaps(&self) -> bool {
        self.entries.unreadable > 0
            || self.unknown_warnings().next().is_some()
            || !self.open_errors.is_empty()
    }

    /// Returns a partition whose known replicas were all shut down or fenced at the same time, and that time.
    pub fn all_replicas_down(&self) -> Option<(&Partition, i64)> {
        let mut down = BTreeSet::new();
        self.entries.all.iter().find_map(|entry| {
            let broker = entry.observation.broker?;
            let has_failed = matches!(
                entry.observation.event,
                line::Event::Broker(BrokerEvent::ShutsDown | BrokerEvent::Fenced)
            );
            if matches!(
                entry.observation.event,
                line::Event::Started
                    | line::Event::Broker(BrokerEvent::Returned | BrokerEvent::Restarted)
            ) {
                down.remove(&broker);
            }
            if !has_failed || !down.insert(broker) {
                return None;
            }
            let is_down = |partition: &&Partition| {
                partition.replicas.contains(&broker)
                    && partition.replicas.iter().all(|id| down.contains(id))
                    && partition.exists_at(entry.at)
            };
            Some((self.history.partitions.iter().find(is_down)?, entry.at))
        })
    }

    /// Returns the warnings and errors about replication that no pattern knows.
    pub fn unknown_warnings(&self) -> impl Iterator<Item = &Entry> {
        let all = self.entries.all.iter();
        all.filter(|entry| matches!(entry.observation.event, line::Event::UnknownWarning { .. }))
    }

    /// The first and the last time in the logs; `(0, 0)` if no line has a time.
    pub fn span(&self) -> (i64, i64) {
        self.entries.span.unwrap_or_default()
    }
}
