//! Reads an input file up to a size limit, and turns each failure into a message for the user.

use std::borrow::Cow;
use std::io::{self, Read};
use std::path::Path;

use crate::text::diagnostic::LoadError;
use crate::text::source::position;

/// Maximum size of a scenario file in bytes. Long recordings belong in a CSV file of their own.
pub const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Reads a file or pipe of up to [`FILE_BYTES_MAX`]. `noun` says what it should be, and `suggest` makes a
/// help text from the name of a missing file. If `noun` has the word "scenario", a file that is too large gets
/// advice about recorded arrivals.
///
/// # Errors
/// If the file cannot be read, or is too large.
pub fn read_bytes(
    path: &Path,
    noun: &str,
    suggest: impl Fn(&str) -> Option<String>,
) -> Result<Vec<u8>, LoadError> {
    let unreadable = |cause: io::Error| match cause.kind() {
        io::ErrorKind::NotFound => error(
            path,
            "does not exist",
            suggest(&path.file_stem().unwrap_or_default().to_string_lossy()),
        ),
        _ => error(path, &format!("cannot be read: {cause}"), None),
    };

    // Reading one byte more than the limit detects a larger input, even in a pipe.
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(unreadable)?;

    if bytes.len() as u64 > FILE_BYTES_MAX {
        let help =
            "put recorded times into a CSV file of their own (arrivals of kind \"recorded\")";
        return Err(error(
            path,
            &format!("is larger than {FILE_BYTES_MAX} bytes"),
            noun.contains("scenario").then(|| help.to_owned()),
        ));
    }
    Ok(bytes)
}

/// The text of a file, without a byte order mark.
pub struct Decoded<'a> {
    /// Has U+FFFD in place of invalid bytes.
    pub text: Cow<'a, str>,
    pub(crate) has_invalid_bytes: bool,
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes for `>`.
pub fn decode(bytes: &[u8]) -> Decoded<'_> {
    let (text, _encoding, has_invalid_bytes) = encoding_rs::UTF_8.decode(bytes);
    Decoded {
        text,
        has_invalid_bytes,
    }
}

/// Reads a regular file in UTF-8 or UTF-16. The arguments are those of [`read_bytes`].
pub(crate) fn read_file(
    path: &Path,
    noun: &str,
    suggest: impl Fn(&str) -> Option<String>,
) -> Result<String, LoadError> {
    if let Ok(metadata) = path.metadata()
        && !metadata.is_file()
    {
        let kind = if metadata.is_dir() {
            "a folder"
        } else {
            "a special file"
        };
        let message = format!("is {kind}, not {noun}");
        return Err(error(path, &message, None));
    }

    let bytes = read_bytes(path, noun, suggest)?;
    let Decoded {
        text,
        has_invalid_bytes,
    } = decode(&bytes);
    // UTF-16 without a byte order mark looks like UTF-8 with null bytes.
    if has_invalid_bytes || text.contains('\0') {
        let help = "save the file as UTF-8".to_owned();
        let mut error = error(path, "is not UTF-8 here", Some(help));
        let first_invalid = text.find([char::REPLACEMENT_CHARACTER, '\0']);
        error.0.position = first_invalid.map(|offset| position(text.as_bytes(), offset));
        return Err(error);
    }
    Ok(text.into_owned())
}

fn error(path: &Path, message: &str, help: Option<String>) -> LoadError {
    LoadError::in_file(&path.display().to_string(), message, help)
}
