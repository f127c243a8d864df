//! Recognises a file that was given to the wrong command.

use std::io::Read;
use std::path::{Path, PathBuf};

use crate::diagnostic::LoadError;
use crate::import::{looks_like_settings, looks_like_yaml};
use crate::schema::SchemaNode;

/// Number of bytes at the start of a file that decide its kind.
const HEAD_BYTES: u64 = 64 * 1024;

/// A kind of input that one of the commands reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// TOML with a `title`, a `[[topic]]` or `[settings]`.
    Scenario,
    /// TOML with the keys of one `[[rule]]`, for `--rule`.
    Rule,
    /// TOML with `[[invariant]]` tables, for `--invariants`.
    Invariants,
    /// Java properties, environment variables or YAML.
    Settings,
    /// A plan for `kafka-reassign-partitions`.
    Reassignment,
    /// A broker's log messages, as text or JSON.
    Log,
}

impl FileKind {
    /// Guesses the kind from the start of a file. `None` if nothing fits, if the file cannot be read,
    /// or if it is not a regular file: reading a pipe would consume it.
    pub fn of(path: &Path) -> Option<FileKind> {
        path.metadata().ok().filter(std::fs::Metadata::is_file)?;
        let mut head = Vec::new();
        let file = std::fs::File::open(path).ok()?;
        file.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
        let of_text =
            FileKind::of_text(String::from_utf8_lossy(&head).trim_start_matches('\u{FEFF}'));
        let name = path.to_string_lossy();
        let endings = [".properties", ".env", ".yaml", ".yml"];
        of_text.or(endings
            .iter()
            .any(|it| name.ends_with(it))
            .then_some(FileKind::Settings))
    }

    fn of_text(text: &str) -> Option<FileKind> {
        let lines = || {
            text.lines()
                .map(str::trim)
                .filter(|line| !line.starts_with('#'))
        };
        let has_line = |start: &str| lines().any(|line| line.starts_with(start));
        let keys = || {
            let top_level = lines().take_while(|line| !line.starts_with('['));
            top_level.filter_map(|line| Some(line.split_once('=')?.0.trim().trim_matches('"')))
        };
        let is_rule_key = |key: &str| {
            SchemaNode::section("rule").key(key).is_some()
                && SchemaNode::root().key(key).is_none()
                && key != "name"
        };
        let is_json = text.trim_start().starts_with('{');
        Some(
            if keys().any(|key| key == "title") || has_line("[[topic]]") || has_line("[settings]") {
                FileKind::Scenario
            } else if keys().any(is_rule_key) {
                FileKind::Rule
            } else if has_line("[[invariant]]") {
                FileKind::Invariants
            } else if lines().any(is_log_line) {
                FileKind::Log
            } else if is_json
                && ["\"partitions\"", "\"topic\"", "\"replicas\""]
                    .iter()
                    .all(|key| text.contains(key))
            {
                FileKind::Reassignment
            } else if looks_like_yaml(text) || looks_like_settings(text) {
                FileKind::Settings
            } else {
                return None;
            },
        )
    }

    /// Refuses a file of another kind. A file of no known kind passes.
    ///
    /// # Errors
    /// If the file is of another kind. The message names the command that reads it, and never quotes the file.
    pub(crate) fn check(self, path: &Path) -> Result<(), LoadError> {
        let Some(found) = FileKind::of(path).filter(|&found| found != self) else {
            return Ok(());
        };
        let file = path.display().to_string();
        let message = format!("looks like {}, not {}", found.noun(), self.noun());
        Err(LoadError::in_file(&file, message, Some(found.usage(&file))))
    }

    /// Checks that at least one file is of this kind, or of no known kind. An empty list passes.
    ///
    /// # Errors
    /// For the first file, if all are of other kinds.
    pub fn check_any(self, paths: &[PathBuf]) -> Result<(), LoadError> {
        let results = paths.iter().map(|path| self.check(path));
        results
            .reduce(|first, next| next.or(first))
            .unwrap_or(Ok(()))
    }

    /// Replaces an error about a file if the file is of another kind. A file of no known kind may
    /// hold secrets, so the error loses its source line.
    pub(crate) fn explain(self, path: &Path, mut error: LoadError) -> LoadError {
        if FileKind::of(path).is_none() {
            error.0.snippet = None;
        }
        self.check(path).err().unwrap_or(error)
    }

    fn noun(self) -> &'static str {
        match self {
            FileKind::Scenario => "a scenario",
            FileKind::Rule => "a rule file",
            FileKind::Invariants => "a file with invariants",
            FileKind::Settings => "settings of brokers or clients",
            FileKind::Reassignment => "a reassignment plan",
            FileKind::Log => "a broker's log",
        }
    }

    fn usage(self, file: &str) -> String {
        let command = match self {
            FileKind::Scenario => "replay",
            FileKind::Rule => "replay SCENARIO --rule",
            FileKind::Invariants => "replay SCENARIO --invariants",
            FileKind::Settings => "replay SCENARIO --properties",
            FileKind::Log => "logs",
            FileKind::Reassignment => {
                return format!(
                    "name it in a scenario: a [[fault]] with kind = \"reassignment\" and file = {file:?}"
                );
            }
        };
        format!("`isrlab {command} {file}` reads it")
    }
}

/// Whether a line has a log level, and a time of day or a level field as in JSON logs.
fn is_log_line(line: &str) -> bool {
    let is_time = |it: &[u8]| {
        it[2] == b':' && it[5] == b':' && it[..2].iter().chain(&it[3..5]).all(u8::is_ascii_digit)
    };
    let mut words = line.split(|c: char| !c.is_ascii_alphanumeric());
    words.any(|word| {
        matches!(
            word,
            "TRACE" | "DEBUG" | "INFO" | "WARN" | "ERROR" | "FATAL"
        )
    }) && (line.as_bytes().windows(6).any(is_time)
        || line.contains("(kafka.")
        || line.starts_with('{') && line.contains("level\""))
}
