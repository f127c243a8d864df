//! Shared by the fuzz targets.

use std::path::PathBuf;

/// Writes `bytes` to a temporary file, and passes its path to `read` as a list of one file.
pub fn with_file(bytes: &[u8], read: impl FnOnce(&[PathBuf])) {
    let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
    std::fs::write(&file, bytes).expect("a temporary file can be written");
    read(&[file.path().to_owned()]);
}
