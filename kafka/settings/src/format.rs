//! Recognises the format of a file, and splits it into [`Section`]s.

use std::path::Path;

use encoding_rs::Encoding;
use isrlab_scenarios::importer::{decode, read_bytes};
use isrlab_scenarios::{FILE_BYTES_MAX, LoadError};
use itertools::Itertools;

use super::dump::{self, Refusal, Section};
use super::entry::{Entry, error_at};
use super::java;
use super::names::is_known_entry;
use super::variables;

/// The help text that shows how to convert YAML or JSON to Java properties.
pub(crate) const YAML_HELP: &str = "isrlab reads no YAML or JSON. Extract the settings of one broker or client, and pass \
    the result to --properties. For example, with Strimzi:\n    \
    yq -o props 'select(.kind == \"Kafka\") | .spec.kafka.config' kafka.yaml > server.properties\n\
    For a container, pass the output of `docker exec CONTAINER env`.";

const LOG_HELP: &str = "if it is a log, pass only the last block that starts with `Config values:`";

const WHOLE_BLOCK_HELP: &str = "pass the whole block, from the output of one process";

const DESCRIBE_HELP: &str = "pass the unchanged output of kafka-configs --bootstrap-server HOST --describe --entity-type brokers";

const ENCODING_HELP: &str = "save the file as UTF-8 without a byte order mark";

pub(super) const TOPIC_HELP: &str =
    "isrlab reads no files of topics; put a topic's settings into its [[topic]] in the scenario";

/// A function that names the right command for a file that has no settings, such as a log without a [`dump`].
pub(crate) type KindCheck = fn(&Path) -> Result<(), LoadError>;

/// Parses a file as a dump, as variables, or else as Java properties. Fails if it cannot be read, or has another format.
pub(super) fn read_sections(path: &Path, check_kind: KindCheck) -> Result<Vec<Section>, LoadError> {
    let file = path.display().to_string();
    let bytes = read_bytes(path, "a file with settings", |_| None).map_err(|mut error| {
        if path
            .metadata()
            .is_ok_and(|file| file.len() > FILE_BYTES_MAX)
        {
            error.help = Some(LOG_HELP.to_owned());
        }
        error
    })?;
    let text = decode(&bytes).text;

    // PowerShell's `>>` appends UTF-16 to any file. Nothing would read those settings.
    if text.contains("\0=\0") {
        return Err(error_at(&file, "has lines in UTF-16", ENCODING_HELP));
    }
    let sections = dump::sections(&text).map_err(|refusal| refusal_error(refusal, &file))?;
    if !sections.is_empty() {
        return Ok(sections);
    }

    // Java would parse most lines of YAML and TOML, and so mix the settings of unrelated tables.
    let entries = if is_yaml(path, &text) || text.trim_start().starts_with('{') {
        Err(error_at(&file, "looks like YAML or JSON", YAML_HELP))
    } else {
        written_entries(&bytes, &text, &file)
    };
    let has_settings = |entries: &Vec<Entry>| entries.iter().any(is_known_entry);
    if !entries.as_ref().is_ok_and(has_settings) || path.extension() == Some("toml".as_ref()) {
        check_kind(path)?;
    }
    let entries = entries?;
    Ok(vec![Section {
        entries,
        dump: None,
    }])
}

/// Parses a file that is no dump. Kafka reads the `bytes` of a properties file, and not their decoded `text`.
fn written_entries(bytes: &[u8], text: &str, file: &str) -> Result<Vec<Entry>, LoadError> {
    if let Some(variables) = variables::entries(text, file)? {
        return Ok(variables);
    }

    // Java takes a byte order mark for the start of a name. That does no harm before a comment.
    let starts_with_name = !text
        .trim_start_matches([' ', '\t'])
        .starts_with(['#', '!', '\r', '\n']);
    let mut entries = java::entries(bytes, file)?;
    match Encoding::for_bom(bytes) {
        Some((encoding, _)) if encoding != encoding_rs::UTF_8 => {
            let message = "is in UTF-16, so Kafka sees no setting in it";
            return Err(error_at(file, message, ENCODING_HELP));
        }
        Some(_) if starts_with_name => {
            let message = "starts with a byte order mark, which hides this setting from Kafka";
            return Err(entries[0].error(file, message, ENCODING_HELP));
        }
        Some(_) => entries.retain(|entry| entry.line > 1),
        None => {}
    }

    // The name of the logger closes a block of settings in a log.
    match entries.iter().find(|entry| entry.name.ends_with("Config)")) {
        Some(closing) => Err(refusal_error(Refusal::OutsideBlock(closing.line), file)),
        None => Ok(entries),
    }
}

/// Whether a file has a setting of Kafka, as a property or as a variable.
pub(crate) fn looks_like_settings(text: &str) -> bool {
    let entries = written_entries(text.as_bytes(), text, "");
    entries.is_ok_and(|entries| entries.iter().any(is_known_entry))
}

/// Returns the error for a dump that cannot be read.
fn refusal_error(refusal: Refusal, file: &str) -> LoadError {
    use Refusal::*;
    let (line, help) = match refusal {
        AboutTopic => return topic_error(file),
        AboutOthers(line) | OtherForm(line) | Empty(line) => (line, DESCRIBE_HELP),
        CutOff(line) | OutsideBlock(line) => (line, WHOLE_BLOCK_HELP),
        MixedEncodings(line) => (
            line,
            "save the log again with one command, without appending to a file",
        ),
        Interleaved(line) => (line, "pass the log of each process as a file of its own"),
    };
    error_at(&format!("{file}:{line}"), &refusal.to_string(), help)
}

/// Returns the error for a file with the settings of a topic.
pub(super) fn topic_error(file: &str) -> LoadError {
    error_at(file, &Refusal::AboutTopic.to_string(), TOPIC_HELP)
}

/// Returns the error for a `file` and a `log` that both describe the same `owner`.
pub(super) fn file_and_log_error(file: &str, log: &str, owner: &str) -> LoadError {
    let message = format!("describes {owner}, and so does the log {log}");
    let help =
        "pass either the files or the log: files for a planned change, the log for what runs now";
    error_at(file, &message, help)
}

/// Whether a file has the name of a YAML file, or a key whose value is nested on the next line.
pub(crate) fn is_yaml(path: &Path, text: &str) -> bool {
    let extension = path.extension().unwrap_or_default();
    if extension == "yaml" || extension == "yml" {
        return true;
    }

    let indent = |line: &str| line.len() - line.trim_start().len();
    let opens_block = |line: &str| {
        let Some((key, value)) = line.split_once(':') else {
            return false;
        };
        // A block of text, an anchor or a comment may follow the colon.
        let value = value.trim_start();
        !key.contains('=') && (value.is_empty() || value.starts_with(['|', '>', '&', '#']))
    };

    let lines = text.lines().filter(|line| {
        let line = line.trim_start();
        !line.is_empty() && !line.starts_with(['#', '!'])
    });
    lines.tuple_windows().any(|(line, next)| {
        opens_block(line) && (indent(next) > indent(line) || next.trim_start().starts_with("- "))
    })
}
