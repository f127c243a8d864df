//! Writes a file atomically.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::temporary_file;
use crate::RunError;

/// A temporary file that gets its name in [`commit`](Self::commit). Pipes and devices such as `/dev/null` are written
/// to directly.
#[derive(Debug)]
pub struct AtomicFile {
    path: PathBuf,
    file: Target,
}

#[derive(Debug)]
enum Target {
    Temporary(BufWriter<NamedTempFile>),
    Direct(BufWriter<File>),
}

impl AtomicFile {
    /// Links are followed; the folder must exist.
    pub fn create(path: &Path) -> Result<Self, RunError> {
        let failed = |source| RunError::io("write", path, source);
        if path.is_dir() {
            return Err(failed(io::Error::from(io::ErrorKind::IsADirectory)));
        }
        if fs::metadata(path).is_ok_and(|metadata| !metadata.is_file()) {
            let file = File::options().write(true).open(path).map_err(failed)?;
            return Ok(AtomicFile {
                path: path.to_owned(),
                file: Target::Direct(BufWriter::new(file)),
            });
        }
        let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let folder = path
            .parent()
            .filter(|folder| !folder.as_os_str().is_empty())
            .unwrap_or(Path::new("."));
        let file = temporary_file(folder).map_err(|source| RunError::io("write", &path, source))?;
        Ok(AtomicFile {
            file: Target::Temporary(BufWriter::new(file)),
            path,
        })
    }

    /// Gives the file its name; an earlier file of that name is replaced.
    pub fn commit(self) -> Result<(), RunError> {
        let failed = |source| RunError::io("write", &self.path, source);
        match self.file {
            Target::Direct(mut file) => file.flush().map_err(failed),
            Target::Temporary(file) => {
                let file = file
                    .into_inner()
                    .map_err(|error| failed(error.into_error()))?;
                file.persist(&self.path)
                    .map_err(|error| failed(error.error))?;
                Ok(())
            }
        }
    }

    pub fn write(path: &Path, content: &[u8]) -> Result<(), RunError> {
        let mut file = AtomicFile::create(path)?;
        file.write_all(content)
            .map_err(|source| RunError::io("write", path, source))?;
        file.commit()
    }
}

impl Write for AtomicFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.file {
            Target::Temporary(file) => file.write(bytes),
            Target::Direct(file) => file.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match &mut self.file {
            Target::Temporary(file) => file.flush(),
            Target::Direct(file) => file.flush(),
        }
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
    fn a_folder_or_a_missing_folder_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        assert!(AtomicFile::create(folder.path()).is_err());
        assert!(AtomicFile::create(&folder.path().join("no/such/file")).is_err());
    }

    #[cfg(unix)]
    #[test]
    fn links_and_devices_are_not_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let (real, link) = (folder.path().join("real"), folder.path().join("link"));
        fs::write(&real, "before").unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        AtomicFile::write(&link, b"after").unwrap();
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::read(&real).unwrap(), b"after");
        AtomicFile::write(Path::new("/dev/null"), b"gone").unwrap();
        assert!(!fs::metadata("/dev/null").unwrap().is_file());
    }
}
