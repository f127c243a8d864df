//! The one spelling of a path that results and printed commands use on every system.

use std::path::{MAIN_SEPARATOR, Path, PathBuf};

/// Returns a path with `/` between its parts. Windows accepts that too, and every shell takes it without quotes.
pub fn with_slashes(path: &Path) -> PathBuf {
    // A path that starts with `\\?\` or names a server needs its backslashes.
    match path.to_str() {
        Some(text) if !text.starts_with(r"\\") => text.replace(MAIN_SEPARATOR, "/").into(),
        _ => path.to_owned(),
    }
}

/// Like [`with_slashes`], for a path in a command. So a printed command needs no quotes on Windows, and continues
/// the same results.
pub fn typed_path(path: &str) -> String {
    with_slashes(path.as_ref()).display().to_string()
}
