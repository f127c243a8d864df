//! Writes a file atomically.
//!
//! The content goes to a temporary file in the same folder, which is then renamed. So an interrupted command leaves
//! the old file or the new one, but never half a file.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::TempPath;

use super::temporary_file;
use crate::RunError;

/// Windows cannot replace a file that another program has open, as a virus scanner briefly does. It then reports
/// `ERROR_ACCESS_DENIED` or `ERROR_SHARING_VIOLATION`.
const IN_USE_ERRORS: &[i32] = if cfg!(windows) { &[5, 32] } else { &[] };
/// With [`RETRY_PAUSE`], this waits for about a second.
const RETRIES_MAX: u32 = 100;
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// A temporary file that gets its name in [`commit`](Self::commit). Only the system's own streams, such as
/// `/dev/null` and `/dev/fd/3`, are written to directly.
#[derive(Debug)]
pub struct AtomicFile {
    path: PathBuf,
    file: BufWriter<File>,
    /// The path until the commit; `None` for a stream.
    temporary: Option<TempPath>,
}

impl AtomicFile {
    /// Starts to write the file at `path`. A link there is replaced, not followed.
    ///
    /// # Errors
    /// If the folder does not exist, or if `path` is a folder or a special file. A named pipe would block.
    pub fn create(path: &Path) -> Result<Self, RunError> {
        let failed = RunError::io("write", path);
        let folder = path
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty())
            .unwrap_or(Path::new("."));

        let existing = fs::symlink_metadata(path).map(|metadata| metadata.file_type());
        let (file, temporary) = match existing {
            Ok(kind) if kind.is_dir() => return Err(failed(io::ErrorKind::IsADirectory.into())),
            Ok(_) if holds_streams(folder) => {
                let file = File::options().append(true).open(path).map_err(failed)?;
                (file, None)
            }
            Ok(kind) if !kind.is_file() && !kind.is_symlink() => {
                return Err(failed(io::Error::other("it is not a regular file")));
            }
            _ => {
                let (file, temporary) = temporary_file(folder).map_err(failed)?.into_parts();
                (file, Some(temporary))
            }
        };

        Ok(AtomicFile {
            path: path.to_owned(),
            file: BufWriter::new(file),
            temporary,
        })
    }

    /// Gives the file its name; an earlier file of that name is replaced.
    ///
    /// # Errors
    /// If the file cannot be written or renamed.
    pub fn commit(mut self) -> Result<(), RunError> {
        let failed = RunError::io("write", &self.path);
        self.file.flush().map_err(failed)?;
        if let Some(mut temporary) = self.temporary {
            // Unlike `TempPath::persist`, this accepts paths of more than 260 characters on Windows.
            let rename = || fs::rename(&temporary, &self.path);
            retry(IN_USE_ERRORS, RETRY_PAUSE, rename).map_err(failed)?;
            temporary.disable_cleanup(true);
        }
        Ok(())
    }

    /// Creates or replaces a whole file.
    ///
    /// # Errors
    /// As for [`create`](Self::create) and [`commit`](Self::commit).
    pub fn write(path: &Path, content: &[u8]) -> Result<(), RunError> {
        let mut file = AtomicFile::create(path)?;
        file.write_all(content)
            .map_err(RunError::io("write", path))?;
        file.commit()
    }
}

/// Repeats `attempt` while it fails with one of these error `codes` of the system, up to [`RETRIES_MAX`] times.
fn retry(
    codes: &[i32],
    pause: Duration,
    mut attempt: impl FnMut() -> io::Result<()>,
) -> io::Result<()> {
    for _ in 0..RETRIES_MAX {
        let result = attempt();
        let code = result.as_ref().err().and_then(io::Error::raw_os_error);
        if !code.is_some_and(|code| codes.contains(&code)) {
            return result;
        }
        std::thread::sleep(pause);
    }
    attempt()
}

/// Whether `folder` holds the system's devices, or the open files of a process.
pub(super) fn holds_streams(folder: &Path) -> bool {
    fs::canonicalize(folder).is_ok_and(|folder| {
        folder == Path::new("/dev") || folder == Path::new("/dev/fd") || folder.starts_with("/proc")
    })
}

impl Write for AtomicFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_uncommitted_write_leaves_the_old_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("trace.json");
        fs::write(&path, "before").unwrap();
        let mut dropped = AtomicFile::create(&path).unwrap();
        dropped.write_all(b"half of").unwrap();
        drop(dropped);
        assert_eq!(fs::read(&path).unwrap(), b"before");

        AtomicFile::write(&path, b"all").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"all");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn only_the_given_errors_are_retried_and_not_forever() {
        let outcome = |code, failures| {
            let mut attempts = 0;
            let result = retry(&[5, 32], Duration::ZERO, || {
                attempts += 1;
                if attempts > failures {
                    return Ok(());
                }
                Err(io::Error::from_raw_os_error(code))
            });
            (result.is_ok(), attempts)
        };

        assert_eq!(outcome(32, 2), (true, 3));
        assert_eq!(outcome(2, 2), (false, 1));
        assert_eq!(outcome(5, u32::MAX), (false, RETRIES_MAX + 1));
    }

    #[test]
    fn a_folder_or_a_missing_folder_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        assert!(AtomicFile::create(folder.path()).is_err());
        assert!(AtomicFile::create(&folder.path().join("no/such/file")).is_err());
    }

    #[cfg(unix)]
    #[test]
    fn links_are_replaced_and_devices_are_not() {
        let folder = tempfile::tempdir().unwrap();
        let real = folder.path().join("real");
        let link = folder.path().join("link");
        fs::write(&real, "before").unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        AtomicFile::write(&link, b"after").unwrap();
        assert_eq!(fs::read(&link).unwrap(), b"after");
        assert_eq!(fs::read(&real).unwrap(), b"before");

        AtomicFile::write(Path::new("/dev/null"), b"gone").unwrap();
        assert!(!fs::metadata("/dev/null").unwrap().is_file());
    }
}
