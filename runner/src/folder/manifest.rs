//! `manifest.json`: the files of a folder and the command that reproduces them. It has no date,
//! host name or wall time, so the same run gives the same bytes.
//!
//! A cell is one combination of varied values under one profile. A run is a cell with one seed.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

use isrlab_scenarios::InputFile;
use isrlab_sim::history::Cause;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Folder, Replace, read_member};
use crate::{ExitCode, RunError, VERSION};

pub const MANIFEST: &str = "manifest.json";

/// Marks a manifest as isrlab's.
pub const MADE_BY: &str = "isrlab";

/// The command that wrote a folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FolderKind {
    #[default]
    Replay,
    /// A sweep, or one shard of it.
    Sweep,
    /// A sweep whose runs have random scenarios.
    Fuzz,
    Check,
    /// Results of `isrlab logs`.
    Logs,
}

impl FolderKind {
    pub fn name(self) -> &'static str {
        match self {
            FolderKind::Replay => "replay",
            FolderKind::Sweep => "sweep",
            FolderKind::Fuzz => "fuzz",
            FolderKind::Check => "check",
            FolderKind::Logs => "log report",
        }
    }

    /// Returns the word for its result, such as `search` for `isrlab fuzz`.
    pub fn noun(self) -> &'static str {
        match self {
            FolderKind::Fuzz => "search",
            kind => kind.name(),
        }
    }

    /// Whether the command keeps a journal, so that it can be resumed.
    pub fn has_journal(self) -> bool {
        matches!(self, FolderKind::Sweep | FolderKind::Fuzz)
    }
}

/// The state of a replay, sweep or check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunState {
    /// It is running, or was killed.
    #[default]
    Unfinished,
    /// Some runs are missing. The files have no partial rows.
    Interrupted,
    /// All runs ended, some with a violated invariant.
    Violated,
    Complete,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileEntry {
    pub file: String,
    /// Rows of a CSV file, without the header.
    pub rows: Option<u64>,
    /// The digest of a finished file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
}

impl FileEntry {
    /// A file that is not written yet.
    pub fn planned(file: &str) -> Self {
        FileEntry {
            file: file.to_owned(),
            ..FileEntry::default()
        }
    }
}

/// Consecutive seeds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seeds {
    pub first: u64,
    pub count: u64,
}

/// The part of a sweep that one of several machines runs: every `count`-th cell, from the
/// `index`-th on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    /// From 1 to `count`.
    pub index: usize,
    pub count: usize,
}

impl Default for Shard {
    fn default() -> Self {
        Shard { index: 1, count: 1 }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

impl FromStr for Shard {
    type Err = RunError;

    fn from_str(text: &str) -> Result<Self, RunError> {
        let numbers = text
            .split_once('/')
            .map(|(index, count)| (index.trim().parse(), count.trim().parse()));
        match numbers {
            Some((Ok(index), Ok(count))) if (1..=count).contains(&index) => {
                Ok(Shard { index, count })
            }
            _ => Err(RunError::refused(
                "expected K/N with 1 ≤ K ≤ N, such as 1/4 for the first of four shards",
            )),
        }
    }
}

/// A key that a sweep varies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VariedKey {
    pub key: String,
    /// `KEY=…` as the user wrote it.
    pub given: String,
    /// Its column in the tables.
    pub column: String,
    pub unit: Option<String>,
    /// The values of the key, in the syntax of `--set`.
    pub values: Vec<String>,
}

/// A file with recorded data that the scenario reads, with its content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Input {
    pub file: String,
    pub sha256: String,
    pub text: String,
}

/// An expectation that applies to no run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Skipped {
    pub expectation: String,
    /// Where the expectation is written, as `file:line`.
    pub place: String,
    /// A clause, such as `no run uses kafka-3.9`.
    pub reason: String,
}

/// The options of `isrlab fuzz` that affect its results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FuzzOptions {
    /// The wall time in which new seeds start. A search that has used it up has a number of seeds instead.
    pub budget_ms: Option<u64>,
    /// Whether coverage does not guide the search.
    pub uniform: bool,
    /// The names of known findings, besides those in the `[fuzz]` table.
    pub allow: Vec<String>,
    /// The number of scenarios to save for each finding; `None` for the default.
    pub examples: Option<usize>,
}

impl FuzzOptions {
    /// Returns the number of scenarios to save for a finding. An unknown cause may hide several bugs.
    pub fn examples_max(&self, cause: &str) -> usize {
        let default = if cause == Cause::Unknown.name() { 3 } else { 1 };
        self.examples.unwrap_or(default)
    }
}

/// The manifest of a replay, sweep or search.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Manifest {
    pub made_by: String,
    pub version: String,
    pub kind: FolderKind,
    pub state: RunState,
    /// The command that reproduces the results.
    pub command: String,
    pub scenario: String,
    /// The library name or path of the scenario.
    pub scenario_reference: String,
    pub scenario_text: String,
    /// The options that appended tables to `scenario_text`, such as `--rule`, each with its file.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub additions: Vec<(String, String)>,
    /// The files that the scenario reads. With them, the manifest alone can repeat the run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inputs: Vec<Input>,
    /// `KEY=VALUE` as `--set` takes them.
    pub overrides: Vec<String>,
    /// The varied keys; the last varies fastest. A replay has none.
    pub vary: Vec<VariedKey>,
    pub profiles: Vec<String>,
    pub seeds: Seeds,
    pub shard: Shard,
    /// The names of the metrics and of the fractions of runs ([`crate::SHARES`]) to plot.
    pub plots: Vec<String>,
    pub skipped: Vec<Skipped>,
    /// The client settings that differ between the profiles of a replay, such as `acks 1 or all`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub client_differences: Vec<String>,
    /// Sentences that give the total rate of producers with clones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clone_rates: Vec<String>,
    /// The largest factor of a coarse load (`load.scale`); `None` if the load is exact.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub load_scale: Option<u32>,
    /// `--strict`: allowed losses fail, and untested expectations make the result inconclusive.
    pub strict: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fuzz: Option<FuzzOptions>,
    /// Virtual length of a run.
    pub duration_ns: u64,
    /// The virtual time between two samples of the cluster's state.
    pub sample_every_ns: Option<u64>,
    /// Counts only this shard, like `runs`.
    pub cells: usize,
    pub runs: usize,
    pub runs_finished: usize,
    pub files: Vec<FileEntry>,
}

impl Manifest {
    pub fn is_finished(&self) -> bool {
        matches!(self.state, RunState::Complete | RunState::Violated)
    }

    pub fn write(&self, folder: &Folder) -> Result<(), RunError> {
        write_json(folder, self)
    }

    /// The manifest in a folder; `None` if isrlab wrote none.
    pub fn find(folder: &Path) -> Result<Option<Self>, RunError> {
        // `read_member` reads a small file of a result folder, and gives `None` if it is missing.
        let Some(text) = read_member(&folder.join(MANIFEST))? else {
            return Ok(None);
        };
        let manifest = serde_json::from_slice::<Manifest>(&text).ok();
        Ok(manifest.filter(|manifest| manifest.made_by == MADE_BY))
    }

    /// The manifest of a sweep or search.
    pub fn of_sweep(folder: &Path) -> Result<Self, RunError> {
        let no_sweep = |reason: &str| {
            RunError::refused(format!(
                "{} holds no runs to continue: {reason}",
                folder.display()
            ))
        };
        match read_member(&folder.join(MANIFEST))? {
            None => Err(no_sweep(&format!("it has no {MANIFEST}"))),
            Some(text) => match serde_json::from_slice::<Manifest>(&text) {
                Err(error) => Err(no_sweep(&format!("its {MANIFEST} cannot be read: {error}"))),
                Ok(manifest) if manifest.made_by != MADE_BY || !manifest.kind.has_journal() => {
                    Err(no_sweep(&format!(
                        "its {MANIFEST} is that of a {}",
                        manifest.kind.name()
                    )))
                }
                Ok(manifest) => Ok(manifest),
            },
        }
    }

    /// Whether both searches draw the same scenarios, and save the same examples.
    pub fn is_same_search(&self, other: &Manifest) -> bool {
        let options = |it: &Manifest| it.fuzz.as_ref().map(|fuzz| (fuzz.uniform, fuzz.examples));
        self.scenario_reference == other.scenario_reference
            && self.additions == other.additions
            && (self.additions.is_empty() || self.scenario_text == other.scenario_text)
            && self.overrides == other.overrides
            && self.profiles == other.profiles
            && self.seeds == other.seeds
            && options(self) == options(other)
    }

    /// Checks that a new result may replace this one.
    ///
    /// `replace` says what the user allows it to replace: a result of the same kind and scenario
    /// (`Same`), any result but an unfinished sweep (`Any`), or even that (`Unfinished`).
    pub(super) fn check_replaceable(
        &self,
        path: &Path,
        kind: FolderKind,
        scenario: &str,
        replace: Replace,
    ) -> Result<(), RunError> {
        let path = path.display();
        let (noun, command) = (self.kind.noun(), self.kind.name());
        if self.kind.has_journal() && !self.is_finished() && replace != Replace::Unfinished {
            return Err(RunError::refused(format!(
                "{path} holds an unfinished {noun}; nothing was changed: finish it with isrlab {command} --resume {path}, \
                 start again with isrlab {command} … --restart, or choose another folder with --out"
            )));
        }
        let is_same = self.kind == kind && (self.scenario == scenario || kind == FolderKind::Check);
        if is_same || replace != Replace::Same {
            return Ok(());
        }
        let force = if kind == FolderKind::Check {
            ""
        } else {
            ", or replace it with --force"
        };
        let of = if self.scenario.is_empty() {
            String::new()
        } else {
            format!(" of {}", self.scenario)
        };
        Err(RunError::refused(format!(
            "{path} holds a {noun}{of}; nothing was changed: choose another folder with --out{force}"
        )))
    }
}

/// The SHA-256 digest as hexadecimal digits.
pub(crate) fn digest(bytes: &[u8]) -> String {
    format!("{:x}", Sha256::digest(bytes))
}

impl From<&Input> for InputFile {
    fn from(input: &Input) -> Self {
        InputFile {
            name: input.file.clone(),
            text: input.text.as_str().into(),
        }
    }
}

fn write_json(folder: &Folder, manifest: &impl Serialize) -> Result<(), RunError> {
    let mut text = serde_json::to_string_pretty(manifest).expect("a manifest is plain data");
    text.push('\n');
    folder.write(MANIFEST, text.as_bytes()).map(drop)
}

/// The manifest of a model check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckManifest {
    pub made_by: String,
    pub version: String,
    pub kind: FolderKind,
    pub state: RunState,
    /// The name of the check, such as `isr` or `replication`.
    pub check: String,
    pub command: String,
    pub exit_code: u8,
    pub files: Vec<FileEntry>,
}

/// Writes the results of a model check, or of logs, into their folder.
pub fn write_results(
    folder: &Folder,
    kind: FolderKind,
    check: &str,
    command: &str,
    exit_code: u8,
    files: Vec<(String, Vec<u8>)>,
) -> Result<(), RunError> {
    let mut manifest = CheckManifest {
        made_by: MADE_BY.to_owned(),
        version: VERSION.to_owned(),
        kind,
        state: RunState::Unfinished,
        check: check.to_owned(),
        command: command.to_owned(),
        exit_code,
        files: files
            .iter()
            .map(|(name, _)| FileEntry::planned(name))
            .collect(),
    };
    // The manifest comes first, so that the folder is recognised as isrlab's from then on.
    write_json(folder, &manifest)?;
    let written = files
        .iter()
        .map(|(name, content)| folder.write(name, content));
    manifest.files = written.collect::<Result<_, _>>()?;
    manifest.state = match exit_code {
        code if code == ExitCode::Held as u8 => RunState::Complete,
        code if code == ExitCode::Violated as u8 => RunState::Violated,
        _ => RunState::Interrupted,
    };
    write_json(folder, &manifest)
}
