//! Reads an input file up to a size limit, and turns each failure into a message for the user.

use std::io::{self, Read};
use std::path::Path;

use crate::text::diagnostic::LoadError;
use crate::text::source::position;

/// Maximum size of a scenario file in bytes. Long recordings belong in a CSV file of their own.
pub const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Reads a file or pipe of up to [`FILE_BYTES_MAX`]. `noun` says what it should be, and `suggest` makes a
/// help text from the name of a missing file. If `noun` has the word "scenario", a file that is too large gets
/// advice about recorded arrivals.
pub(crate) fn read_bytes(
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
    Ok(to_utf8(bytes))
}

/// Converts a text in UTF-16 that starts with a byte order mark. Windows PowerShell writes such files for `>`.
/// Other bytes stay as they are.
pub(crate) fn to_utf8(bytes: Vec<u8>) -> Vec<u8> {
    let to_unit = match bytes[..] {
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => return bytes,
    };
    let (pairs, _) = bytes[2..].as_chunks();
    let units: Vec<u16> = pairs.iter().map(|&pair| to_unit(pair)).collect();
    String::from_utf16_lossy(&units).into_bytes()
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

    String::from_utf8(read_bytes(path, noun, suggest)?).map_err(|invalid| {
        let mut error = error(path, "is not UTF-8 here", None);
        error.0.position = Some(position(
            invalid.as_bytes(),
            invalid.utf8_error().valid_up_to(),
        ));
        error
    })
}

fn error(path: &Path, message: &str, help: Option<String>) -> LoadError {
    LoadError::in_file(&path.display().to_string(), message, help)
}
