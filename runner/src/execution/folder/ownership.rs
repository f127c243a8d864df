//! Tells the files that isrlab wrote from those of the user, which only `--force` replaces.
//!
//! A report or a trace is recognised by its first bytes. A file that users may edit gets a *stamp*: a last line with
//! the checksum of the rest. After an edit the stamp no longer matches, so the file counts as the user's.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use super::atomic_file::holds_streams;
use crate::RunError;

/// The number of bytes at the start of a report or trace that identify it.
const HEAD_BYTES: u64 = 1024;
/// A larger file is not searched for a stamp.
const STAMPED_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// The text of a stamp before its checksum.
const STAMP_START: &str = "Written by isrlab (checksum ";

/// A kind of output file. A new one replaces only an earlier one of the same kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputKind {
    /// A JUnit report. Its name starts with `isrlab`.
    Junit,
    /// A trace, as text or as JSON Lines.
    Trace,
    /// A file that users may edit, such as a scenario. It ends with a [stamp](stamped), which any edit breaks.
    Stamped,
}

impl OutputKind {
    /// Whether isrlab wrote the file at `path` as this kind of output. False if it cannot be read.
    pub fn is_at(self, path: &Path) -> bool {
        let bytes_max = match self {
            OutputKind::Junit | OutputKind::Trace => HEAD_BYTES,
            OutputKind::Stamped => STAMPED_BYTES_MAX,
        };
        holds_data(path) && read_start(path, bytes_max).is_ok_and(|text| self.matches(&text))
    }

    /// Whether a file that starts with `text` is an output of this kind.
    fn matches(self, text: &str) -> bool {
        match self {
            OutputKind::Junit => text.contains("?>\n<testsuites name=\"isrlab "),
            // As JSON, a trace starts with the fields `time_ms` and `kind`. As text, its second line is the legend.
            OutputKind::Trace => match text.strip_prefix("{\"time_ms\":") {
                Some(rest) => rest
                    .split(',')
                    .nth(1)
                    .is_some_and(|field| field.starts_with("\"kind\":")),
                None => text
                    .lines()
                    .nth(1)
                    .is_some_and(|legend| legend.starts_with("● happens, ")),
            },
            OutputKind::Stamped => {
                let parts = text.trim_end().rsplit_once('\n');
                parts.is_some_and(|(content, last_line)| last_line.contains(&stamp(content)))
            }
        }
    }

    /// Checks that writing this kind of output to `path` destroys nothing of the user's.
    ///
    /// # Errors
    /// If `path` is a file with other content, or a link to one.
    pub fn check_replaceable(self, path: &Path) -> Result<(), RunError> {
        if !holds_data(path) || self.is_at(path) {
            return Ok(());
        }

        let problem = match self {
            OutputKind::Junit => "is not a JUnit report by isrlab",
            OutputKind::Trace => "is not a trace by isrlab",
            OutputKind::Stamped => "was edited or is not an earlier output of this command",
        };
        Err(RunError::refused(format!(
            "{} exists, and {problem}; choose another output, or replace it with --force",
            path.display()
        )))
    }
}

/// The syntax of a comment in a stamped file.
#[derive(Clone, Copy, Debug)]
pub enum Comment {
    /// `# …`
    Toml,
    /// `<!-- … -->`, which also works in Markdown.
    Html,
    /// `// …`
    JavaScript,
}

/// Returns `content` with a stamp: a last line with its checksum.
pub fn stamped(content: &str, comment: Comment) -> String {
    let stamp = stamp(content);
    match comment {
        Comment::Toml => format!("{content}\n# {stamp}\n"),
        Comment::Html => format!("{content}\n<!-- {stamp} -->\n"),
        Comment::JavaScript => format!("{content}\n// {stamp}\n"),
    }
}

fn stamp(content: &str) -> String {
    let checksum = crc32fast::hash(content.as_bytes());
    format!("{STAMP_START}{checksum:08x}).")
}

/// Whether a file has a stamp that does not fit its content any more.
pub(super) fn has_broken_stamp(path: &Path) -> bool {
    let is_broken =
        |text: String| text.contains(STAMP_START) && !OutputKind::Stamped.matches(&text);
    holds_data(path) && read_start(path, STAMPED_BYTES_MAX).is_ok_and(is_broken)
}

/// Whether `path` leads to a regular file that is not empty. A stream does not, even if it is redirected to one.
fn holds_data(path: &Path) -> bool {
    let has_content = path
        .metadata()
        .is_ok_and(|file| file.is_file() && file.len() > 0);
    has_content && !path.parent().is_some_and(holds_streams)
}

/// Whether `path` is a JUnit report by any program.
pub fn is_any_junit(path: &Path) -> bool {
    let is_report = |text: String| text.starts_with('<') && text.contains("<testsuite");
    holds_data(path) && read_start(path, HEAD_BYTES).is_ok_and(is_report)
}

fn read_start(path: &Path, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(bytes_max).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
