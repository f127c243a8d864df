//! Lets only one process write to a folder. The system releases the lock when the process ends.

use std::fs::File;
use std::path::Path;

/// Another process holds the lock.
pub(super) struct Locked;

/// Returns the handle that holds the lock of a folder; `None` if the file system has no locks.
#[cfg(not(windows))]
pub(super) fn acquire(folder: &Path) -> Result<Option<File>, Locked> {
    let handle = File::open(folder).ok();
    match handle.as_ref().map(File::try_lock) {
        Some(Err(std::fs::TryLockError::WouldBlock)) => Err(Locked),
        _ => Ok(handle),
    }
}

/// Returns the handle that holds the lock of a folder; `None` if the temporary folder is not writable.
///
/// Windows cannot lock a folder. So this opens a temporary file that stands for the folder, and shares it with nobody.
#[cfg(windows)]
pub(super) fn acquire(folder: &Path) -> Result<Option<File>, Locked> {
    use std::hash::{DefaultHasher, Hash, Hasher};
    use std::os::windows::fs::OpenOptionsExt;

    const FILE_FLAG_DELETE_ON_CLOSE: u32 = 0x0400_0000;
    const ERROR_SHARING_VIOLATION: i32 = 32;

    let mut hasher = DefaultHasher::new();
    folder
        .canonicalize()
        .as_deref()
        .unwrap_or(folder)
        .hash(&mut hasher);
    let path = std::env::temp_dir().join(format!("isrlab-{:x}.lock", hasher.finish()));

    let mut options = File::options();
    options
        .write(true)
        .create(true)
        .share_mode(0)
        .custom_flags(FILE_FLAG_DELETE_ON_CLOSE);
    match options.open(path) {
        Err(error) if error.raw_os_error() == Some(ERROR_SHARING_VIOLATION) => Err(Locked),
        handle => Ok(handle.ok()),
    }
}
