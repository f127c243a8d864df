//! Recognises the format of a file, and splits it into [`Section`]s.

use std::path::Path;

use itertools::Itertools;

use super::dump::{self, Refusal, Section};
use super::java;
use crate::text::diagnostic::LoadError;
use crate::text::read::{FILE_BYTES_MAX, decode, read_bytes};

/// The help text that shows how to convert YAML or JSON to Java properties.
pub(crate) const YAML_HELP: &str = "isrlab reads no YAML or JSON. Extract the settings of one broker or client, and pass \
    the result to --properties. For example, with Strimzi:\n    \
    yq -o props 'select(.kind == \"Kafka\") | .spec.kafka.config' kafka.yaml > server.properties";

const LOG_HELP: &str = "if it is a log, pass only the last block that starts with `Config values:`";

const WHOLE_BLOCK_HELP: &str = "pass the whole block, from the output of one process";

const DESCRIBE_HELP: &str = "pass the unchanged output of kafka-configs --bootstrap-server HOST --describe --entity-type brokers";

pub(super) const TOPIC_HELP: &str =
    "isrlab reads no files of topics; put a topic's settings into its [[topic]] in the scenario";

/// A function that rejects a file which is meant for another isrlab command, such as a log without a [`dump`].
pub(crate) type KindCheck = fn(&Path) -> Result<(), LoadError>;

/// Parses a file as a dump, or else as Java properties. Fails if it cannot be read, or has another format.
pub(super) fn read_sections(path: &Path, check_kind: KindCheck) -> Result<Vec<Section>, LoadError> {
    let file = path.display().to_string();
    // Java reads properties files as Latin-1. All text that matters here is ASCII, so decoding it as UTF-8 is safe.
    let bytes = read_bytes(path, "a file with settings", |_| None).map_err(|mut error| {
        if path
            .metadata()
            .is_ok_and(|file| file.len() > FILE_BYTES_MAX)
        {
            error.0.help = Some(LOG_HELP.to_owned());
        }
        error
    })?;
    let text = &*decode(&bytes).text;
    let has_byte_order_mark = bytes.starts_with("\u{FEFF}".as_bytes());

    let sections = dump::sections(text).map_err(|refusal| refusal_error(refusal, &file))?;
    if !sections.is_empty() {
        return Ok(sections);
    }

    check_kind(path)?;
    if is_yaml(path, text) || text.trim_start().starts_with('{') {
        let message = "looks like YAML or JSON";
        return Err(LoadError::in_file(
            &file,
            message,
            Some(YAML_HELP.to_owned()),
        ));
    }

    // Java takes the mark for a part of the first name, so Kafka would use that setting's default.
    let entries = java::entries(text);
    if has_byte_order_mark && entries.first().is_some_and(|entry| entry.line == 1) {
        let message = "starts with a byte order mark, which hides this setting from Kafka";
        let help = "save the file as UTF-8 without a BOM".to_owned();
        return Err(LoadError::in_file(
            &format!("{file}:1"),
            message,
            Some(help),
        ));
    }
    Ok(vec![Section {
        entries,
        dump: None,
    }])
}

/// Returns the error for a dump that cannot be read.
fn refusal_error(refusal: Refusal, file: &str) -> LoadError {
    let (line, message, help) = match refusal {
        Refusal::AboutTopic => return topic_error(file),
        Refusal::AboutOthers(line) => (line, "describes no brokers", DESCRIBE_HELP),
        Refusal::OtherForm(line) => (
            line,
            "has a setting in a form that isrlab does not read",
            DESCRIBE_HELP,
        ),
        Refusal::Empty(line) => (
            line,
            "has no settings below it, but a broker has hundreds",
            DESCRIBE_HELP,
        ),
        Refusal::CutOff(line) => (
            line,
            "starts a block of settings that is cut off, or that another block interrupts",
            WHOLE_BLOCK_HELP,
        ),
        Refusal::Interleaved(line) => (
            line,
            "gives a second value to a setting, so the blocks of two logs are mixed",
            "pass the log of each process as a file of its own",
        ),
        Refusal::OutsideBlock(line) => (
            line,
            "has a setting whose block lacks its heading, or is mixed with another block",
            WHOLE_BLOCK_HELP,
        ),
    };
    LoadError::in_file(&format!("{file}:{line}"), message, Some(help.to_owned()))
}

/// Returns the error for a file with the settings of a topic.
pub(super) fn topic_error(file: &str) -> LoadError {
    let message = "looks like the settings of a topic";
    LoadError::in_file(file, message, Some(TOPIC_HELP.to_owned()))
}

/// Returns the error for a `file` and a `log` that both describe the same `owner`.
pub(super) fn file_and_log_error(file: &str, log: &str, owner: &str) -> LoadError {
    let message = format!("describes {owner}, and so does the log {log}");
    let help =
        "pass either the files or the log: files for a planned change, the log for what runs now";
    LoadError::in_file(file, message, Some(help.to_owned()))
}

/// Whether a file has the name of a YAML file, or a key whose value is nested on the next line.
///
/// Java would parse most lines of such a file as properties, and so mix the settings of unrelated programs.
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
