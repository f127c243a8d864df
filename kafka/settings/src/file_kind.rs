//! Recognises a file that was given to the wrong command.
//!
//! For example, `isrlab replay server.properties` then names the option that reads this file, instead of
//! reporting a TOML error. The kind is a guess from typical lines.

use std::io::Read;
use std::path::{Path, PathBuf};

use isrlab_scenarios::importer::{SchemaNode, decode};
use isrlab_scenarios::{InvariantFile, LoadError, RuleFile};
use isrlab_sim::spec::FaultSpec;

use crate::dump::is_dump;
use crate::format::{YAML_HELP, is_yaml, looks_like_settings};

/// Number of bytes at the start of a file that decide its kind.
const HEAD_BYTES: u64 = 64 * 1024;

/// A kind of input that one of the commands reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// TOML with a `title`, a list of topics or `[settings]`.
    Scenario,
    /// TOML with the keys of one `[[rule]]`, for `--rule`.
    Rule,
    /// TOML with `[[invariant]]` tables, for `--invariants`.
    Invariants,
    /// Java properties, environment variables, or the output of `kafka-configs`.
    Settings,
    /// YAML, which no command reads.
    Yaml,
    /// A plan for `kafka-reassign-partitions`.
    Reassignment,
    /// The log messages of a broker or a controller, as text or JSON.
    Log,
}

impl FileKind {
    /// Guesses the kind from the start of a file. `None` if nothing fits, if the file cannot be read,
    /// or if it is not a regular file: reading a pipe would consume it.
    pub fn of(path: &Path) -> Option<FileKind> {
        if !path.is_file() {
            return None;
        }

        let mut head = Vec::new();
        let file = std::fs::File::open(path).ok()?;
        file.take(HEAD_BYTES).read_to_end(&mut head).ok()?;
        if let Some(kind) = FileKind::of_text(path, &decode(&head).text) {
            return Some(kind);
        }

        let name = path.to_string_lossy();
        let endings = [".properties", ".env"];
        let has_settings_name = endings.iter().any(|ending| name.ends_with(ending));
        has_settings_name.then_some(FileKind::Settings)
    }

    fn of_text(path: &Path, text: &str) -> Option<FileKind> {
        let lines = || {
            text.split(['\n', '\r'])
                .map(str::trim)
                .filter(|line| !line.starts_with('#'))
        };
        let has_line = |start: &str| lines().any(|line| line.starts_with(start));
        let entries = || {
            let top_level = lines().take_while(|line| !line.starts_with('['));
            top_level
                .filter_map(|line| line.split_once('='))
                .map(|(key, value)| (key.trim().trim_matches('"'), value.trim()))
        };
        let keys = || entries().map(|(key, _)| key);
        let is_rule_key = |key: &str| {
            SchemaNode::section("rule").key(key).is_some()
                && SchemaNode::root().key(key).is_none()
                && key != "name"
        };
        let has_topic_array =
            entries().any(|(key, value)| key == "topic" && value.starts_with('['));
        let has_topics = has_line("[[topic]]") || has_topic_array;
        let has_scenario_key = keys().any(|key| matches!(key, "title" | "duration"));

        // The order matters: a scenario can also have invariants, and a log can list settings.
        if has_scenario_key || has_topics || has_line("[settings]") {
            Some(FileKind::Scenario)
        } else if keys().any(is_rule_key) {
            Some(FileKind::Rule)
        } else if has_line("[[invariant]]") {
            Some(FileKind::Invariants)
        } else if has_log_line(text) {
            Some(FileKind::Log)
        } else if is_dump(text) {
            Some(FileKind::Settings)
        } else if looks_like_reassignment(text) {
            Some(FileKind::Reassignment)
        } else if is_yaml(path, text) {
            Some(FileKind::Yaml)
        } else if looks_like_settings(text) {
            Some(FileKind::Settings)
        } else {
            None
        }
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
        // `--properties` has already looked for settings in a log. A dedicated controller may never log them.
        if (self, found) == (FileKind::Settings, FileKind::Log) {
            let message = "is a log without settings, which would follow `KafkaConfig values:`";
            let help = format!("pass the node's properties instead; {}", found.usage(&file));
            return Err(LoadError::in_file(&file, message, Some(help)));
        }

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
    pub fn explain(self, path: &Path, mut error: LoadError) -> LoadError {
        // An argument of `--rule` that is no file can be a formula, which its error quotes.
        if path.is_file() && FileKind::of(path).is_none() {
            error.snippet = None;
        }
        self.check(path).err().unwrap_or(error)
    }

    fn noun(self) -> &'static str {
        match self {
            FileKind::Scenario => "a scenario",
            FileKind::Rule => "a rule file",
            FileKind::Invariants => "a file with invariants",
            FileKind::Settings => "settings of brokers or clients",
            FileKind::Yaml => "YAML",
            FileKind::Reassignment => "a reassignment plan",
            FileKind::Log => "a log of Kafka",
        }
    }

    /// Says how to use a file of this kind.
    fn usage(self, file: &str) -> String {
        let command = match self {
            FileKind::Scenario => "replay",
            FileKind::Rule => "replay SCENARIO --rule",
            FileKind::Invariants => "replay SCENARIO --invariants",
            FileKind::Settings => "replay SCENARIO --properties",
            FileKind::Log => "logs",
            FileKind::Yaml => return YAML_HELP.to_owned(),
            FileKind::Reassignment => {
                return format!(
                    "name it in a scenario: a [[fault]] with kind = \"reassignment\" and file = {file:?}"
                );
            }
        };
        format!("`isrlab {command} {file}` reads it")
    }
}

/// Calls [`RuleFile::load`], and [explains](FileKind::explain) its error.
pub(crate) fn load_rule(reference: &str) -> Result<RuleFile, LoadError> {
    RuleFile::load(reference).map_err(|error| FileKind::Rule.explain(Path::new(reference), error))
}

/// Calls [`InvariantFile::load`], and [explains](FileKind::explain) its error.
pub(crate) fn load_invariants(
    path: &str,
    faults: &[FaultSpec],
) -> Result<InvariantFile, LoadError> {
    InvariantFile::load(path, faults).map_err(|error| match FileKind::of(Path::new(path)) {
        // These kinds can have `[[invariant]]` tables too, so the original error is the more precise one.
        Some(FileKind::Scenario | FileKind::Rule) => error,
        _ => FileKind::Invariants.explain(Path::new(path), error),
    })
}

/// Whether a text is a JSON object with the keys of a reassignment plan.
fn looks_like_reassignment(text: &str) -> bool {
    let keys = ["\"partitions\"", "\"topic\"", "\"replicas\""];
    text.trim_start().starts_with('{') && keys.iter().all(|key| text.contains(key))
}

/// Whether a text has a line of a log, which may be a JSON record of several lines.
fn has_log_line(text: &str) -> bool {
    let mut is_found = false;
    let unwrapped = isrlab_logs::unwrap_lines(&mut text.as_bytes(), &mut |line| {
        is_found = is_found || (!line.text.trim_start().starts_with('#') && is_log_line(line.text));
        Ok(())
    });
    unwrapped.is_ok() && is_found
}

/// Whether a line has a log level, and also a time of day, a logger of Kafka, or the empty time of a JSON record.
fn is_log_line(line: &str) -> bool {
    const LEVELS: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];
    let has_level = line
        .split(|c: char| !c.is_ascii_alphanumeric())
        .any(|word| LEVELS.contains(&word));
    if !has_level {
        return false;
    }

    let is_time = |bytes: &[u8]| {
        matches!(
            bytes,
            [
                b'0'..=b'9',
                b'0'..=b'9',
                b':',
                b'0'..=b'9',
                b'0'..=b'9',
                b':'
            ]
        )
    };
    line.as_bytes().windows("HH:MM:".len()).any(is_time)
        || line.contains("(kafka.")
        || line.starts_with("[] ")
}
