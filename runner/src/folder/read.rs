//! Reads a folder that isrlab wrote.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;

use super::{FileEntry, FolderKind, Hashed, MADE_BY, MANIFEST, open_member, read_member};
use crate::RunError;

const ACCEPTED: &str = "expected a folder written by `isrlab replay`, `isrlab sweep`, `isrlab fuzz` or `isrlab check … --out DIR`";

/// Checks the digests of the files in a manifest.
///
/// # Errors
/// If a file is missing or was changed.
pub fn check_files(folder: &Path, files: &[FileEntry]) -> Result<(), RunError> {
    for entry in files {
        let Some(sha256) = &entry.sha256 else {
            continue;
        };
        let path = folder.join(&entry.file);
        let mut file = open_member(&path)?.ok_or_else(|| {
            RunError::input(
                &path,
                None,
                format!("is missing, but {MANIFEST} lists it: run the command again"),
            )
        })?;
        let mut hashed = Hashed::new(io::sink());
        io::copy(&mut file, &mut hashed).map_err(|source| RunError::io("read", &path, source))?;
        if hashed.digest() != *sha256 {
            let problem = "was changed or cut off since isrlab wrote it (its SHA-256 is not that in manifest.json): \
                           restore it, or run the command again";
            return Err(RunError::input(&path, None, problem));
        }
    }
    Ok(())
}

/// A folder with a manifest by isrlab.
pub struct Source {
    path: PathBuf,
    manifest: Vec<u8>,
    pub kind: FolderKind,
}

/// The fields that all kinds of manifest have.
#[derive(serde::Deserialize)]
struct Header {
    #[serde(default)]
    made_by: String,
    #[serde(default)]
    kind: FolderKind,
    #[serde(default)]
    files: Vec<FileEntry>,
}

impl Source {
    /// Opens a folder and checks the digests of its files.
    pub fn open(path: &Path) -> Result<Self, RunError> {
        let input_error =
            |problem: String| RunError::input(path, None, format!("{problem}; {ACCEPTED}"));
        match fs::metadata(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Err(input_error("does not exist".to_owned()));
            }
            Err(error) => return Err(RunError::io("access", path, error)),
            Ok(metadata) if !metadata.is_dir() => {
                return Err(input_error("is a file, not a folder".to_owned()));
            }
            Ok(_) => {}
        }
        let file = path.join(MANIFEST);
        let Some(manifest) = read_member(&file)? else {
            return Err(input_error(format!("has no {MANIFEST}")));
        };
        let header: Header = parse(&file, &manifest)?;
        if header.made_by != MADE_BY {
            return Err(input_error(format!(
                "was not written by isrlab (\"made_by\" in {MANIFEST} is not \"{MADE_BY}\")"
            )));
        }
        // A replay is reported by running it again, so its files are not read or checked.
        if header.kind != FolderKind::Replay {
            check_files(path, &header.files)?;
        }
        Ok(Source {
            path: path.to_owned(),
            manifest,
            kind: header.kind,
        })
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    pub fn manifest<T: DeserializeOwned>(&self) -> Result<T, RunError> {
        parse(&self.file(MANIFEST), &self.manifest)
    }

    /// Reads a JSON file; `None` if it does not exist.
    pub fn json<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, RunError> {
        let file = self.file(name);
        read_member(&file)?
            .map(|text| parse(&file, &text))
            .transpose()
    }
}

fn parse<T: DeserializeOwned>(file: &Path, text: &[u8]) -> Result<T, RunError> {
    serde_json::from_slice(text).map_err(|error| {
        let message = error.to_string();
        // Drop serde's position, because `RunError::input` adds the line number itself.
        let what = message
            .rsplit_once(" at line ")
            .map_or(message.as_str(), |(what, _)| what);
        RunError::input(
            file,
            (error.line() > 0).then_some(error.line() as u64),
            what,
        )
    })
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn only_regular_files_are_opened() {
        let directory = tempfile::tempdir().unwrap();
        let (link, pipe) = (directory.path().join("link"), directory.path().join("pipe"));
        std::os::unix::fs::symlink("/dev/zero", &link).unwrap();
        assert!(
            std::process::Command::new("mkfifo")
                .arg(&pipe)
                .status()
                .unwrap()
                .success()
        );
        for path in [link, pipe] {
            let message = read_member(&path).unwrap_err().to_string();
            assert!(message.contains("is not a regular file"), "{message}");
        }
    }
}
