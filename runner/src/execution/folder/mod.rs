//! The output folder of a command: its lock, its manifest and its files.
//!
//! The *manifest*, `manifest.json`, names the command that wrote the folder, and lists its files. A later command
//! removes the listed files, and leaves those of the user. An edited file counts as the user's.
//! The subfolder `parts` holds the finished runs of an unfinished command, so that repeating the command resumes it.

mod atomic_file;
mod baseline;
mod lock;
mod original;
mod ownership;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

pub use atomic_file::AtomicFile;
use isrlab_scenarios::Scenario;
use itertools::Itertools;
pub use original::Original;
use ownership::has_broken_stamp;
pub use ownership::{Comment, OutputKind, is_any_junit, stamped};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub use crate::execution::command_kind::CommandKind;
pub use crate::execution::slashes::{typed_path, with_slashes};
use crate::{ExitCode, Plan, RunError, Seeds, VERSION};

/// The page that every command writes.
pub const REPORT_FILE: &str = "report.html";
/// The start of the name that [`Folder::show_error`] gives to the page.
const EARLIER_REPORT: &str = "earlier-report";
/// The file with [`Plan::to_file`].
pub const PLAN_FILE: &str = "plan.json";
/// The prefix of the subfolder of each run on real brokers.
pub const RUN_PREFIX: &str = "run-";
const MANIFEST: &str = "manifest.json";
/// The subfolder with the [`Parts`](crate::Parts) of an unfinished command.
const PARTS: &str = "parts";
/// Marks a manifest as one that isrlab wrote.
const MADE_BY: &str = "isrlab";
/// The prefix of temporary files.
const TEMPORARY_PREFIX: &str = ".isrlab-";
/// The number of bytes that [`checksum`] holds in memory.
const CHECKSUM_BUFFER_BYTES: usize = 64 * 1024;

/// The content of `manifest.json`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Manifest {
    made_by: String,
    version: String,
    /// [`Folder::claim`] keeps results of another kind with [`Replace::SameResults`].
    pub kind: CommandKind,
    /// The scenario or the model.
    pub name: String,
    /// The command that gives the same results.
    pub command: String,
    /// The digest of [`Plan::to_json`]; `None` for a command without a plan.
    pub plan_sha256: Option<String>,
    /// The digest of each file that an unfinished plan has read. It explains why the plan cannot resume.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    inputs_sha256: BTreeMap<String, String>,
    /// The seeds that ran; `None` for a command without simulated runs, and until the runs have finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seeds: Option<Seeds>,
    /// The exit code of the latest command; `None` until it has finished or has ended with an error.
    exit_code: Option<u8>,
    /// Set if the latest command has ended with an error. The other fields may then describe an earlier command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    error: Option<StoredError>,
    /// Each file is listed before it is written.
    pub files: Vec<String>,
    /// The columns of each CSV file whose values are texts, even if they look like numbers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    text_columns: BTreeMap<String, Vec<String>>,
    /// The CRC-32 of each of the `files`, from [`Folder::seal`]. It shows a later edit.
    #[serde(default)]
    checksums: BTreeMap<String, u32>,
}

/// The error with which the latest command for a folder has ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct StoredError {
    message: String,
    /// The exit code of the results in the folder; `None` if they are unfinished.
    earlier_exit_code: Option<u8>,
}

impl Manifest {
    /// Creates the manifest of an unfinished command without a plan. `name` is its scenario or model.
    pub fn new(kind: CommandKind, name: &str, command: String) -> Self {
        Manifest {
            made_by: MADE_BY.to_owned(),
            version: VERSION.to_owned(),
            kind,
            name: name.to_owned(),
            command,
            plan_sha256: None,
            inputs_sha256: BTreeMap::new(),
            seeds: None,
            exit_code: None,
            error: None,
            files: Vec::new(),
            text_columns: BTreeMap::new(),
            checksums: BTreeMap::new(),
        }
    }

    /// Creates the manifest of an unfinished plan, with the digest that lets it resume.
    pub fn of(plan: &Plan, command: String) -> Self {
        Manifest {
            plan_sha256: Some(digest(plan.to_json().as_bytes())),
            inputs_sha256: input_digests(&plan.scenario),
            ..Manifest::new(plan.kind(), plan.scenario.name(), command)
        }
    }

    /// Returns the exit code of the results, even if a later command has ended with an error. `None` if they are unfinished.
    pub fn results_exit_code(&self) -> Option<u8> {
        let error = self.error.as_ref();
        error.map_or(self.exit_code, |error| error.earlier_exit_code)
    }

    /// Whether the command that wrote the results has finished.
    pub fn is_finished(&self) -> bool {
        self.results_exit_code().is_some()
    }

    /// Whether both are of the same kind of command, and of the same scenario or model.
    pub fn is_same_command(&self, other: &Manifest) -> bool {
        self.kind == other.kind && self.name == other.name
    }

    /// Whether isrlab wrote the file `name` at `path`, and the user has changed it since.
    fn is_edited(&self, name: &str, path: &Path) -> Result<bool, RunError> {
        // A command that was killed has stored no checksums, but its scenarios and pages have their own.
        Ok(match self.checksums.get(name) {
            Some(&stored) => tree_checksum(path)?.is_some_and(|found| found != stored),
            None => has_broken_stamp(path),
        })
    }

    /// Names the files and the program that have changed since an `earlier` command.
    fn changes_since(&self, earlier: &Manifest) -> Vec<String> {
        let (old, new) = (&earlier.inputs_sha256, &self.inputs_sha256);
        let has_changed = |file: &&String| match (old.get(*file), new.get(*file)) {
            (Some(old), Some(new)) => old != new,
            // Another command may simply read other files.
            _ => earlier.command == self.command && !old.is_empty(),
        };
        let files = old.keys().merge(new.keys()).dedup().filter(has_changed);
        let program = (earlier.version != self.version).then(|| "isrlab's version".to_owned());
        files.cloned().chain(program).collect()
    }

    /// Returns `None` unless the folder has a manifest by isrlab.
    ///
    /// # Errors
    /// If the manifest cannot be read, is too large, or is not a regular file.
    pub fn find(folder: &Path) -> Result<Option<Self>, RunError> {
        let manifest = read_member(&folder.join(MANIFEST))?
            .and_then(|bytes| serde_json::from_slice::<Manifest>(&bytes).ok());
        Ok(manifest.filter(|manifest| manifest.made_by == MADE_BY))
    }
}

/// Returns the digest of what a scenario has read from each file.
fn input_digests(scenario: &Scenario) -> BTreeMap<String, String> {
    let layers = scenario.layers().iter();
    let layers = layers.filter_map(|layer| Some((layer.source_file()?, layer.text())));
    let inputs = scenario.inputs().iter();
    let inputs = inputs.map(|input| (input.name.as_str(), &*input.text));

    // A file of settings gives one layer for each setting.
    let mut digests = BTreeMap::<String, String>::new();
    for (file, text) in layers.chain(inputs) {
        let so_far = digests.entry(file.to_owned()).or_default();
        *so_far = digest(format!("{so_far}{text}").as_bytes());
    }
    digests
}

/// The files that a command may replace in its folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replace {
    /// The results of the same command and scenario.
    SameResults,
    /// Any results by isrlab.
    AnyResults,
    /// Any results, even edited ones, and files of the user that have the name of a new result.
    AnyFile,
}

/// A folder that this process alone writes to.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// The manifest is saved whenever a file is added, and at the end.
    pub manifest: Manifest,
    replace: Replace,
    /// The handle that holds the lock. `None` if the file system has no locks.
    _lock: Option<File>,
}

impl Folder {
    /// Creates and locks the folder, and removes the files of an earlier result.
    /// Other files stay, and so do the parts of the same plan.
    ///
    /// # Errors
    /// If the folder is in use, or has files but no manifest. With [`Replace::SameResults`], also if it holds the
    /// results of another command or scenario, or the finished runs of another, unfinished plan.
    /// Without [`Replace::AnyFile`], also if the user has edited a result, or has files in `parts`.
    pub fn claim(path: &Path, manifest: Manifest, replace: Replace) -> Result<Self, RunError> {
        if path.exists() && !path.is_dir() {
            return Err(unusable(path, "is a file, not a folder; remove it"));
        }
        fs::create_dir_all(path)
            .map_err(|source| RunError::results("create folder", path, source))?;

        let Ok(lock) = lock::acquire(path) else {
            return Err(unusable(
                path,
                "is being written by another process; wait for it",
            ));
        };

        let folder = Folder {
            path: with_slashes(path),
            manifest,
            replace,
            _lock: lock,
        };
        folder.remove_earlier_results()?;
        folder.write_manifest()?;
        Ok(folder)
    }

    /// Makes the manifest and the report of the folder at `path` show that its latest command has ended with an error.
    ///
    /// An earlier report gets another name, which `page` receives to build the new one. All other files stay, and can
    /// still be repeated or resumed. A report that the user has edited stays too.
    /// Does nothing if the folder is in use, or has no manifest by isrlab.
    ///
    /// # Errors
    /// If a file cannot be read or written.
    pub fn show_error(
        path: &Path,
        message: &str,
        code: ExitCode,
        page: impl FnOnce(Option<&str>) -> String,
    ) -> Result<(), RunError> {
        let Ok(lock) = lock::acquire(path) else {
            return Ok(());
        };
        let Some(mut manifest) = Manifest::find(path)? else {
            return Ok(());
        };

        let shows_error = manifest.error.is_some();
        manifest.error = Some(StoredError {
            message: message.to_owned(),
            earlier_exit_code: manifest.results_exit_code(),
        });
        manifest.exit_code = Some(code as u8);
        let mut folder = Folder {
            path: with_slashes(path),
            manifest,
            replace: Replace::SameResults,
            _lock: lock,
        };
        folder.write_manifest()?;

        let report = folder.file(REPORT_FILE);
        let is_listed = folder.manifest.files.iter().any(|name| name == REPORT_FILE);
        let has_report = report.symlink_metadata().is_ok();
        if has_report && (!is_listed || folder.manifest.is_edited(REPORT_FILE, &report)?) {
            return Ok(());
        }

        // After a second error, the report is only the page of the first.
        let mut files = folder.manifest.files.iter();
        let mut earlier = files.find(|name| name.starts_with(EARLIER_REPORT)).cloned();
        let has_results = !shows_error || folder.manifest.is_finished();
        if has_report && has_results && earlier.is_none() {
            earlier = Some(folder.set_report_aside()?);
        }

        // Sealing the whole folder would hide the user's edits of other files.
        let page = page(earlier.as_deref());
        let checksum = crc32fast::hash(page.as_bytes());
        folder
            .manifest
            .checksums
            .insert(REPORT_FILE.to_owned(), checksum);
        folder.write(REPORT_FILE, page.as_bytes())
    }

    /// Renames the report to `earlier-report.html`, with a number if the user has such a file. Returns the new name.
    fn set_report_aside(&mut self) -> Result<String, RunError> {
        let numbered = (2..).map(|number| format!("{EARLIER_REPORT}-{number}.html"));
        let mut names = std::iter::once(format!("{EARLIER_REPORT}.html")).chain(numbered);
        let name = names.find(|name| self.file(name).symlink_metadata().is_err());
        let name = name.expect("some number is free");

        let report = self.file(REPORT_FILE);
        if let Some(checksum) = self.manifest.checksums.remove(REPORT_FILE) {
            self.manifest.checksums.insert(name.clone(), checksum);
        }
        fs::rename(&report, self.add(&name)?).map_err(RunError::io("rename", &report))?;
        Ok(name)
    }

    /// Removes temporary files, the files in an earlier manifest, and the parts of another plan.
    fn remove_earlier_results(&self) -> Result<(), RunError> {
        let path = self.path();
        let names = names_in(path).map_err(RunError::io("list", path))?;
        let names = names.map(|name| name.to_string_lossy().into_owned());
        let (mut stale, others): (Vec<_>, Vec<_>) =
            names.partition(|name| name.starts_with(TEMPORARY_PREFIX));

        if !others.is_empty() {
            let Some(earlier) = Manifest::find(path)? else {
                let problem =
                    "is not empty and was not written by isrlab; nothing was changed: empty it";
                return Err(unusable(path, problem));
            };
            if self.replace != Replace::AnyFile {
                self.check_unedited(&earlier)?;
            }
            self.check_may_replace(&earlier)?;

            let resumes =
                earlier.plan_sha256 == self.manifest.plan_sha256 && !earlier.is_finished();
            if !resumes || self.file(PARTS).is_symlink() {
                self.remove_parts()?;
            }
            stale.extend(earlier.files.into_iter().filter(|name| is_plain_name(name)));
        }

        for name in stale {
            let path = self.file(&name);
            if name.starts_with(RUN_PREFIX) && path.is_dir() {
                fs::remove_dir_all(&path).map_err(RunError::io("remove", &path))?;
            }
            remove(&path)?;
        }
        Ok(())
    }

    /// Refuses to replace the `earlier` results if that would remove work of the user.
    fn check_unedited(&self, earlier: &Manifest) -> Result<(), RunError> {
        let refuse = |name: &str, problem: &str| {
            let problem =
                format!("{problem}; no result was replaced: move it, replace it with --force");
            Err(unusable(&self.file(name), &problem))
        };

        for name in earlier.files.iter().filter(|name| is_plain_name(name)) {
            if earlier.is_edited(name, &self.file(name))? {
                return refuse(name, "was edited after isrlab wrote it");
            }
        }

        if self.has_foreign_parts(earlier) {
            return refuse(PARTS, "was not written by isrlab");
        }
        Ok(())
    }

    /// Whether `parts` is a file, or has one that the `earlier` command did not write. A finished command leaves none.
    fn has_foreign_parts(&self, earlier: &Manifest) -> bool {
        let path = self.file(PARTS);
        // Only the link would be removed.
        if path.is_symlink() {
            return false;
        }

        let Ok(mut names) = names_in(&path) else {
            return path.is_file();
        };
        names.any(|name| earlier.is_finished() || !is_part_name(&name.to_string_lossy()))
    }

    /// Refuses to replace the `earlier` results if [`Replace::SameResults`] protects them.
    fn check_may_replace(&self, earlier: &Manifest) -> Result<(), RunError> {
        let new = &self.manifest;
        let is_other_command = !earlier.is_same_command(new);
        let has_runs = fs::read_dir(self.file(PARTS)).is_ok_and(|mut parts| parts.next().is_some());
        let would_lose_runs = has_runs && earlier.plan_sha256 != new.plan_sha256;

        if self.replace == Replace::SameResults && (is_other_command || would_lose_runs) {
            let what = if has_runs {
                "unfinished results"
            } else {
                "results"
            };
            let command = &earlier.command;
            let changes = new.changes_since(earlier).join(" and ");
            let problem = if is_other_command || changes.is_empty() {
                format!(
                    "holds the {what} of `{command}`; no result was replaced: replace them with --force"
                )
            } else {
                format!(
                    "holds the {what} of `{command}`, but {changes} changed after it started; \
                     undo that to continue, replace the results with --force"
                )
            };
            return Err(unusable(&self.path, &problem));
        }
        Ok(())
    }

    /// Returns the path that was given to [`claim`](Self::claim).
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the path of a file in the folder, without creating or listing it.
    pub fn file(&self, name: &str) -> PathBuf {
        with_slashes(&self.path.join(name))
    }

    /// Creates the subfolder for [`Parts`](crate::Parts), and returns its path.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn parts(&self) -> Result<PathBuf, RunError> {
        let path = self.file(PARTS);
        fs::create_dir_all(&path)
            .map_err(|source| RunError::results("create folder", &path, source))?;
        Ok(path)
    }

    /// Removes the subfolder of the parts, if it exists. Links are not followed.
    fn remove_parts(&self) -> Result<(), RunError> {
        if self.file(PARTS).is_file() {
            return remove(&self.file(PARTS));
        }
        match fs::remove_dir_all(self.file(PARTS)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(RunError::io("remove", &self.file(PARTS))),
        }
    }

    /// Lists a file in the manifest, and returns its path.
    ///
    /// # Errors
    /// If the manifest cannot be written. Without [`Replace::AnyFile`], also if the user has a file of that name.
    pub fn add(&mut self, name: &str) -> Result<PathBuf, RunError> {
        // `claim` has removed the earlier results, so any other file came from elsewhere.
        let is_listed = self.manifest.files.iter().any(|listed| listed == name);
        if !is_listed && self.replace != Replace::AnyFile {
            OutputKind::Stamped.check_replaceable(&self.file(name))?;
        }

        self.manifest.files.retain(|other| other != name);
        self.manifest.files.push(name.to_owned());
        self.write_manifest().map(|()| self.file(name))
    }

    /// Records which columns of a CSV file have texts. The next change of the manifest saves that.
    pub fn declare_texts<'a>(&mut self, file: &str, columns: impl IntoIterator<Item = &'a str>) {
        let columns = columns.into_iter().map(str::to_owned).collect();
        self.manifest.text_columns.insert(file.to_owned(), columns);
    }

    /// Lists a file, and writes it atomically.
    ///
    /// # Errors
    /// As for [`add`](Self::add), or if the file cannot be written.
    pub fn write(&mut self, name: &str, content: &[u8]) -> Result<(), RunError> {
        AtomicFile::write(&self.add(name)?, content)
    }

    /// Stores the checksums of all listed files, so that a later command notices an edit.
    ///
    /// # Errors
    /// If a file cannot be read, or the manifest cannot be written.
    pub fn seal(&mut self) -> Result<(), RunError> {
        for name in &self.manifest.files {
            if let Some(checksum) = tree_checksum(&self.path.join(name))? {
                self.manifest.checksums.insert(name.clone(), checksum);
            }
        }
        self.write_manifest()
    }

    /// [Seals](Self::seal) the folder, and marks the command as finished, so that repeating it starts from the beginning.
    ///
    /// # Errors
    /// As for [`seal`](Self::seal), or if the parts cannot be removed.
    pub fn finish(&mut self, code: ExitCode) -> Result<(), RunError> {
        self.remove_parts()?;
        self.manifest.exit_code = Some(code as u8);
        self.manifest.inputs_sha256.clear();
        self.seal()
    }

    fn write_manifest(&self) -> Result<(), RunError> {
        let text = serde_json::to_string_pretty(&self.manifest).expect("a manifest is plain data");
        AtomicFile::write(&self.file(MANIFEST), (text + "\n").as_bytes())
    }
}

/// Returns the error for a folder that cannot be claimed. `problem` ends with a remedy.
fn unusable(path: &Path, problem: &str) -> RunError {
    RunError::Occupied(format!(
        "{} {problem}, or choose another folder with --out",
        path.display()
    ))
}

/// Returns the SHA-256 digest in hexadecimal.
pub fn digest(bytes: &[u8]) -> String {
    format!("{:x}", Sha256::digest(bytes))
}

/// Returns the names in a folder, without the hidden file that the Finder of macOS leaves in each folder that it shows.
fn names_in(folder: &Path) -> io::Result<impl Iterator<Item = OsString>> {
    let entries = fs::read_dir(folder)?.flatten();
    Ok(entries
        .map(|entry| entry.file_name())
        .filter(|name| name != ".DS_Store"))
}

/// Removes a file, if it exists.
fn remove(file: &Path) -> Result<(), RunError> {
    // A read-only file system would also refuse to remove a missing file.
    if fs::symlink_metadata(file).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return Ok(());
    }
    fs::remove_file(file).map_err(RunError::io("remove", file))
}

/// The size limit for reading a JSON file.
const JSON_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Opens a file in a result folder; `None` if it does not exist.
///
/// # Errors
/// If it is not a regular file: a pipe would block, and a link may lead anywhere.
pub fn open_member(path: &Path) -> Result<Option<File>, RunError> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) => Err(RunError::io("access", path)(source)),
        Ok(metadata) if !metadata.is_file() => Err(RunError::refused(format!(
            "{}: is not a regular file, and isrlab writes no others",
            path.display()
        ))),
        Ok(_) => File::open(path)
            .map(Some)
            .map_err(RunError::io("open", path)),
    }
}

/// Returns the CRC-32 of a file in a result folder; `None` if it does not exist.
///
/// # Errors
/// If it is not a regular file, or cannot be read.
pub fn checksum(path: &Path) -> Result<Option<u32>, RunError> {
    let Some(mut file) = open_member(path)? else {
        return Ok(None);
    };
    let mut hasher = crc32fast::Hasher::new();
    let mut buffer = vec![0; CHECKSUM_BUFFER_BYTES];
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return Ok(Some(hasher.finalize())),
            Ok(length) => hasher.update(&buffer[..length]),
            Err(source) => return Err(RunError::io("read", path)(source)),
        }
    }
}

/// Returns the CRC-32 of a file, or of the names and contents in a folder. `None` if `path` is neither.
fn tree_checksum(path: &Path) -> Result<Option<u32>, RunError> {
    let Ok(metadata) = fs::symlink_metadata(path) else {
        return Ok(None);
    };
    if !metadata.is_dir() {
        return if metadata.is_file() {
            checksum(path)
        } else {
            Ok(None)
        };
    }

    let mut names: Vec<_> = names_in(path)
        .map_err(RunError::io("list", path))?
        .collect();
    names.sort();

    let mut hasher = crc32fast::Hasher::new();
    for name in names {
        let content = tree_checksum(&path.join(&name))?.unwrap_or_default();
        hasher.update(name.as_encoded_bytes());
        hasher.update(&content.to_le_bytes());
    }
    Ok(Some(hasher.finalize()))
}

/// Whether a file in `parts` has a name that isrlab gives: `PART.json`, `TABLE-CELL-SEED.csv`, or a temporary one.
fn is_part_name(name: &str) -> bool {
    let is_number = |text: &str| text.parse::<u64>().is_ok();
    let is_part = name.strip_suffix(".json").is_some_and(is_number);
    let has_rows_of_run = name.strip_suffix(".csv").is_some_and(|stem| {
        matches!(stem.rsplitn(3, '-').collect::<Vec<_>>()[..], [seed, cell, _] if is_number(seed) && is_number(cell))
    });
    is_part || has_rows_of_run || name.starts_with(TEMPORARY_PREFIX)
}

/// The content of a small file in a result folder; `None` if it does not exist.
pub(crate) fn read_member(path: &Path) -> Result<Option<Vec<u8>>, RunError> {
    let Some(file) = open_member(path)? else {
        return Ok(None);
    };
    let size = file.metadata().map_or(0, |metadata| metadata.len());
    if size > JSON_BYTES_MAX {
        return Err(RunError::refused(format!(
            "{}: has {size} bytes; at most {JSON_BYTES_MAX} are read",
            path.display()
        )));
    }
    fs::read(path).map(Some).map_err(RunError::io("read", path))
}

/// Creates a temporary file in `folder`. The caller renames it when it is complete.
fn temporary_file(folder: &Path) -> io::Result<tempfile::NamedTempFile> {
    // An ordinary file. tempfile's own would be readable only by its owner, and marked as temporary on Windows.
    tempfile::Builder::new()
        .prefix(TEMPORARY_PREFIX)
        .make_in(folder, |path| File::create_new(path))
}

/// Whether a name from a manifest is that of a file in the folder itself. Anyone can edit a
/// manifest, so its names must not reach files outside the folder.
pub fn is_plain_name(name: &str) -> bool {
    Path::new(name).file_name() == Some(name.as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(path: &Path) -> Result<Folder, RunError> {
        Folder::claim(
            path,
            Manifest::new(CommandKind::Logs, "", String::new()),
            Replace::SameResults,
        )
    }

    #[test]
    fn only_names_in_the_folder_count() {
        for name in ["../a", "/etc/passwd", "a/b", "", "..", "a/"] {
            assert!(!is_plain_name(name), "{name}");
        }
        assert!(is_plain_name("a.csv"));
    }

    #[test]
    fn a_folder_has_one_writer() {
        let folder = tempfile::tempdir().unwrap();
        // The folder is empty for a user of macOS.
        fs::write(folder.path().join(".DS_Store"), "").unwrap();
        let first = claim(folder.path()).unwrap();
        let second = claim(folder.path()).unwrap_err().to_string();
        assert!(second.contains("another process"), "{second}");
        drop(first);
        // A process that another test starts may hold a copy of the lock for a moment.
        while claim(folder.path()).is_err() {
            std::thread::yield_now();
        }
    }

    #[cfg(unix)]
    #[test]
    fn links_in_the_folder_are_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let link_target = tempfile::NamedTempFile::new().unwrap();
        let mut folder = claim(directory.path()).unwrap();
        std::os::unix::fs::symlink(link_target.path(), folder.file(REPORT_FILE)).unwrap();
        folder.write(REPORT_FILE, b"page").unwrap();
        assert_eq!(fs::read(link_target.path()).unwrap(), b"");
    }
}
