//! The folder of a replay, sweep or check: its lock, its manifest and its files.
//!
//! Functions that touch the disk fail with [`RunError::Io`].

mod atomic_file;
mod manifest;
mod read;

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::path::{Component, Path, PathBuf};

pub use atomic_file::AtomicFile;
pub(crate) use manifest::digest;
pub use manifest::{
    CheckManifest, FileEntry, FolderKind, FuzzOptions, Input, MADE_BY, MANIFEST, Manifest,
    RunState, Seeds, Shard, Skipped, VariedKey, write_results,
};
pub use read::{Source, check_files};
use sha2::{Digest, Sha256};

use crate::RunError;

/// The page that `isrlab replay` and `isrlab report` write.
pub const REPORT_FILE: &str = "report.html";

/// The folder with the journals of a sweep on a cluster, until they are merged.
pub const SHARDS: &str = "journal.shards";

/// The prefix of temporary files.
const TEMPORARY_PREFIX: &str = ".isrlab-";

/// Which new results may replace an earlier result in the folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Replace {
    /// A new result of the same kind and scenario.
    #[default]
    Same,
    /// Any new result (`--force`).
    Any,
    /// Any new result, even if a sweep in the folder is unfinished (`--restart`).
    Unfinished,
}

/// A folder that this process alone writes to.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// Whether an earlier result was replaced.
    pub replaced: bool,
    /// The folder's own handle, which holds the lock. `None` if the system cannot open a folder.
    _lock: Option<File>,
}

impl Folder {
    /// Creates the folder, or removes the files of an earlier result from it. Other files stay.
    pub fn claim(
        path: &Path,
        kind: FolderKind,
        scenario: &str,
        replace: Replace,
    ) -> Result<Self, RunError> {
        match fs::metadata(path) {
            Ok(metadata) if !metadata.is_dir() => {
                return Err(RunError::refused(format!(
                    "{} is a file, not a folder; choose a folder for the results with --out",
                    path.display()
                )));
            }
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::NotFound => {
                fs::create_dir_all(path)
                    .map_err(|source| RunError::results("create folder", path, source))?;
            }
            Err(source) => return Err(RunError::io("access", path, source)),
        }
        let mut folder = Folder::open(path)?;
        let mut entries =
            fs::read_dir(path).map_err(|source| RunError::io("list", path, source))?;
        if entries.next().is_none() {
            return Ok(folder);
        }
        let Some(earlier) = Manifest::find(path)? else {
            return Err(RunError::refused(format!(
                "folder {} is not empty and was not written by isrlab (it has no {MANIFEST} by isrlab); nothing was \
                 changed: empty it, or choose another folder with --out",
                path.display()
            )));
        };
        earlier.check_replaceable(path, kind, scenario, replace)?;
        if earlier.kind.has_journal() {
            folder.remove_tree(SHARDS)?;
        }
        // Remove the manifest last, so that the folder is still recognised after a crash.
        let listed = earlier
            .files
            .iter()
            .map(|entry| entry.file.as_str())
            .filter(|file| is_plain_name(file));
        for name in listed.chain([REPORT_FILE, MANIFEST]) {
            folder.remove(name)?;
        }
        folder.remove_temporary_files()?;
        folder.replaced = true;
        Ok(folder)
    }

    /// Locks a folder and changes nothing in it.
    pub fn open(path: &Path) -> Result<Self, RunError> {
        // Some systems cannot lock a folder. There, continue without the lock.
        let lock = File::open(path).ok();
        if let Some(Err(TryLockError::WouldBlock)) = lock.as_ref().map(File::try_lock) {
            return Err(RunError::refused(format!(
                "another process is writing to {}; wait for it, or choose another folder with --out",
                path.display()
            )));
        }
        Ok(Folder {
            path: path.to_owned(),
            replaced: false,
            _lock: lock,
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Removes a file, if it exists.
    pub fn remove(&self, name: &str) -> Result<(), RunError> {
        let file = self.file(name);
        // A read-only file system would also refuse to remove a missing file.
        if fs::symlink_metadata(&file).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
            return Ok(());
        }
        fs::remove_file(&file).map_err(|source| RunError::io("remove", &file, source))
    }

    /// Removes a folder with its content, if it exists. Links are not followed.
    pub fn remove_tree(&self, name: &str) -> Result<(), RunError> {
        let tree = self.file(name);
        match fs::remove_dir_all(&tree) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(|source| RunError::io("remove", &tree, source)),
        }
    }

    /// Removes the temporary files of a process that was killed.
    pub fn remove_temporary_files(&self) -> Result<(), RunError> {
        let entries =
            fs::read_dir(&self.path).map_err(|source| RunError::io("list", &self.path, source))?;
        for entry in entries.flatten() {
            if let Some(name) = entry
                .file_name()
                .to_str()
                .filter(|name| name.starts_with(TEMPORARY_PREFIX))
            {
                self.remove(name)?;
            }
        }
        Ok(())
    }

    /// Creates a file to append to. A link of that name is replaced, not followed.
    pub fn create(&self, name: &str) -> Result<File, RunError> {
        self.remove(name)?;
        let file = self.file(name);
        File::options()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&file)
            .map_err(|source| RunError::results("create", &file, source))
    }

    /// Writes a file atomically.
    pub fn write(&self, name: &str, content: &[u8]) -> Result<FileEntry, RunError> {
        let path = self.file(name);
        let failed = |source| RunError::results("write", &path, source);
        let mut file = temporary_file(&self.path).map_err(failed)?;
        let mut hashed = Hashed::new(file.as_file_mut());
        hashed.write_all(content).map_err(failed)?;
        let sha256 = hashed.digest();
        file.persist(&path).map_err(|error| failed(error.error))?;
        Ok(FileEntry {
            file: name.to_owned(),
            rows: None,
            sha256: Some(sha256),
        })
    }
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
        Err(source) => Err(RunError::io("access", path, source)),
        Ok(metadata) if !metadata.is_file() => Err(RunError::input(
            path,
            None,
            "is not a regular file, and isrlab writes no others",
        )),
        Ok(_) => File::open(path)
            .map(Some)
            .map_err(|source| RunError::io("open", path, source)),
    }
}

/// The content of a small file in a result folder; `None` if it does not exist.
fn read_member(path: &Path) -> Result<Option<Vec<u8>>, RunError> {
    let Some(file) = open_member(path)? else {
        return Ok(None);
    };
    let size = file.metadata().map_or(0, |metadata| metadata.len());
    if size > JSON_BYTES_MAX {
        let problem = format!("has {size} bytes; at most {JSON_BYTES_MAX} are read");
        return Err(RunError::input(path, None, problem));
    }
    fs::read(path)
        .map(Some)
        .map_err(|source| RunError::io("read", path, source))
}

/// The text of a file in a result folder; `None` if it does not exist.
///
/// # Errors
/// Like [`open_member`], or if it is larger than 256 MiB.
pub fn read_member_text(path: &Path) -> Result<Option<String>, RunError> {
    Ok(read_member(path)?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

/// A writer that computes the SHA-256 digest of all bytes that pass through it.
#[derive(Debug)]
pub struct Hashed<W> {
    inner: W,
    hash: Sha256,
}

impl<W: Write> Hashed<W> {
    pub fn new(inner: W) -> Self {
        Hashed {
            inner,
            hash: Sha256::new(),
        }
    }

    pub fn inner(&mut self) -> &mut W {
        &mut self.inner
    }

    pub fn digest(&self) -> String {
        format!("{:x}", self.hash.clone().finalize())
    }
}

impl<W: Write> Write for Hashed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.inner.write(bytes)?;
        self.hash.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

/// Creates a temporary file in `folder`. The caller renames it when it is complete.
fn temporary_file(folder: &Path) -> io::Result<tempfile::NamedTempFile> {
    tempfile::Builder::new()
        .prefix(TEMPORARY_PREFIX)
        .permissions(plain_file_permissions())
        .tempfile_in(folder)
}

/// The permissions of a file created by an ordinary program, before the umask. A temporary file
/// would be readable by its owner only.
#[cfg(unix)]
fn plain_file_permissions() -> fs::Permissions {
    use std::os::unix::fs::PermissionsExt;
    fs::Permissions::from_mode(0o666)
}

#[cfg(not(unix))]
fn plain_file_permissions() -> fs::Permissions {
    fs::metadata(std::env::temp_dir())
        .expect("the folder for temporary files exists")
        .permissions()
}

/// Whether a name from a manifest is that of a file in the folder itself. Anyone can edit a
/// manifest, so its names must not reach files outside the folder.
pub fn is_plain_name(name: &str) -> bool {
    let mut components = Path::new(name).components();
    matches!((components.next(), components.next()), (Some(Component::Normal(part)), None) if part == name)
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let first = Folder::open(folder.path()).unwrap();
        let second = Folder::open(folder.path()).unwrap_err().to_string();
        assert!(
            second.starts_with("another process is writing to "),
            "{second}"
        );
        drop(first);
        // A process that another test starts may hold a copy of the lock for a moment.
        while Folder::open(folder.path()).is_err() {
            std::thread::yield_now();
        }
    }

    #[cfg(unix)]
    #[test]
    fn links_in_the_folder_are_replaced() {
        let (directory, link_target) = (
            tempfile::tempdir().unwrap(),
            tempfile::NamedTempFile::new().unwrap(),
        );
        let folder = Folder::open(directory.path()).unwrap();
        for name in ["timeline.csv", REPORT_FILE] {
            std::os::unix::fs::symlink(link_target.path(), folder.file(name)).unwrap();
        }
        folder
            .create("timeline.csv")
            .unwrap()
            .write_all(b"rows")
            .unwrap();
        folder.write(REPORT_FILE, b"page").unwrap();
        assert_eq!(fs::read(link_target.path()).unwrap(), b"");
    }
}
