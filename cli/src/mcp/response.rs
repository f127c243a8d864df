//! The responses of the tools: a few sentences, and links to the files.

use std::collections::BTreeMap;
use std::path::Path;

use isrlab_runner::folder::AtomicFile;
use isrlab_scenarios::{Scenario, library};
use isrlab_sim::protocol::Profile;
use rmcp::model::{CallToolResult, ContentBlock, Resource};
use rmcp::schemars::{self, JsonSchema};
use serde::Serialize;
use serde_json::{Value, json};

use super::request::{models, options_of};
use super::workspace::CommandOutput;
use super::{Error, shortened};

const ITEMS_MAX: usize = 20;
const SENTENCE_BYTES_MAX: usize = 600;
const RESULT: &str = "result.json";

#[derive(Serialize, JsonSchema)]
pub struct Library {
    /// Titles by name.
    scenarios: BTreeMap<String, String>,
    /// Kafka versions and ISR rules.
    profiles: Vec<String>,
    models: Vec<Model>,
}

#[derive(Serialize, JsonSchema)]
struct Model {
    name: String,
    about: String,
    options: Vec<String>,
}

impl Library {
    pub fn new() -> Self {
        let scenarios = library()
            .iter()
            .flat_map(|entry| Scenario::from_library(entry.name));
        let model = |model: &clap::Command| Model {
            name: model.get_name().to_owned(),
            about: model
                .get_about()
                .map(ToString::to_string)
                .unwrap_or_default(),
            options: options_of(model),
        };
        Library {
            scenarios: scenarios
                .map(|known| (known.name().to_owned(), known.title().to_owned()))
                .collect(),
            profiles: Profile::all()
                .map(|profile| profile.name.to_owned())
                .collect(),
            models: models().iter().map(model).collect(),
        }
    }
}

#[derive(Serialize, JsonSchema)]
pub struct Validation {
    valid: bool,
    /// The first 20.
    mistakes: Vec<Diagnostic>,
}

#[derive(Serialize, JsonSchema)]
struct Diagnostic {
    line: Option<u64>,
    key: Option<String>,
    message: Option<String>,
    accepted: Option<String>,
    help: Option<String>,
}

impl Validation {
    pub fn of(file: &Value) -> Self {
        let mistakes = items(&file["diagnostics"])
            .iter()
            .take(ITEMS_MAX)
            .map(|one| {
                let [key, message, accepted, help] =
                    ["key", "message", "accepted", "help"].map(|name| text(&one[name]));
                Diagnostic {
                    line: one["line"].as_u64(),
                    key,
                    message,
                    accepted,
                    help,
                }
            });
        Validation {
            valid: file["sound"] == true,
            mistakes: mistakes.collect(),
        }
    }
}

#[derive(Serialize, JsonSchema)]
pub struct Summary {
    status: Status,
    verdict: String,
    findings: Vec<String>,
    /// The number of findings that are only in result.json.
    findings_omitted: usize,
    /// Warnings, for example about a setting that has no effect.
    notes: Vec<String>,
    /// Relative to the folder in which the server started.
    folder: String,
    /// The first 20 files in the folder. result.json is the whole result.
    files: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum Status {
    /// Everything was as the scenario or model expects. That can include a known defect of Kafka.
    AsExpected,
    /// A guarantee or an expectation was violated.
    Violated,
    /// A limit was reached, or more seeds are needed.
    Inconclusive,
    NothingRan,
    /// A self-check of isrlab failed, so the results cannot be trusted.
    Bug,
}

/// Saves the whole result in the folder, and returns its summary.
pub fn write(output: &CommandOutput, folder: &Path) -> Result<CallToolResult, Error> {
    let json = &output.json;
    AtomicFile::write(&folder.join(RESULT), format!("{json:#}\n").as_bytes())?;
    let findings = findings(json);
    let notes = output
        .stderr
        .lines()
        .filter(|line| line.starts_with("note: "))
        .map(str::to_owned);
    let summary = Summary {
        status: match output.code {
            Some(0) => Status::AsExpected,
            Some(1) => Status::Violated,
            Some(5) => Status::Bug,
            Some(4) => Status::NothingRan,
            _ => Status::Inconclusive,
        },
        verdict: text(&json["verdict"]).unwrap_or_default(),
        findings_omitted: findings.len().saturating_sub(ITEMS_MAX),
        findings: findings.into_iter().take(ITEMS_MAX).collect(),
        notes: notes
            .chain(items(&json["notes"]).iter().filter_map(text))
            .take(ITEMS_MAX)
            .collect(),
        folder: folder.display().to_string(),
        files: files(folder),
    };
    let mut result = CallToolResult::structured(json!(summary));
    let link =
        |name: &String| ContentBlock::resource_link(Resource::new(uri(&folder.join(name)), name));
    result.content.extend(summary.files.iter().map(link));
    Ok(result)
}

/// The sentences of the result, then its most important rows.
fn findings(json: &Value) -> Vec<String> {
    let mut properties = items(&json["matrix"]).to_vec();
    properties.sort_by_key(|property| {
        (
            property["as_expected"] != false,
            property["verdict"] == "holds",
        )
    });
    let sentences = items(&json["findings"]).iter().filter_map(text);
    let rows = ["violations", "failures", "what_if", "causes"]
        .into_iter()
        .flat_map(|name| items(&json[name]));
    let expectations = items(&json["variants"])
        .iter()
        .flat_map(|variant| items(&variant["expectations"]));
    let failed = expectations.filter(|expectation| expectation["verdict"] == "violated");
    sentences
        .chain(failed.chain(rows).chain(&properties).map(row))
        .collect()
}

/// The scalar fields of an object as one line.
fn row(row: &Value) -> String {
    let fields = row
        .as_object()
        .into_iter()
        .flatten()
        .filter_map(|(name, value)| match value {
            Value::String(text) => Some(format!("{name}: {text}")),
            Value::Number(_) | Value::Bool(_) => Some(format!("{name}: {value}")),
            _ => None,
        });
    shortened(&fields.collect::<Vec<_>>().join("; "), SENTENCE_BYTES_MAX)
}

fn files(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries
        .flat_map(|entry| entry.file_name().into_string())
        .collect();
    names.sort_by_key(|name| (name != RESULT, name.clone()));
    names.truncate(ITEMS_MAX);
    names
}

fn uri(path: &Path) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let escaped = path
        .as_os_str()
        .as_encoded_bytes()
        .iter()
        .map(|&byte| match char::from(byte) {
            std::path::MAIN_SEPARATOR => "/".to_owned(),
            plain if plain.is_ascii_alphanumeric() || "-._~:".contains(plain) => plain.to_string(),
            _ => format!("%{byte:02X}"),
        });
    format!(
        "file:///{}",
        escaped.collect::<String>().trim_start_matches('/')
    )
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> Option<String> {
    value
        .as_str()
        .map(|text| shortened(text, SENTENCE_BYTES_MAX))
}
