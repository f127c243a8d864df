//! The commands that read scenarios without running them.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use isrlab_runner::ExitCode;
use isrlab_scenarios::{
    Diagnostic, FileKind, LibraryEntry, LoadError, RuleFile, Scenario, library, library_groups,
    rule_library, schema,
};
use isrlab_sim::protocol::profile::{Defect, Profile};
use serde_json::{Value, json};

use crate::args::Format;
use crate::output::{self, Error};
use crate::scenario::{Changes, load};

#[derive(Debug, Args)]
pub struct ListArgs {
    /// List the Kafka versions and ISR rules that --profile accepts
    #[arg(long)]
    profiles: bool,
    /// List the ISR rules that `isrlab show` prints as rule files
    #[arg(long, conflicts_with = "profiles")]
    rules: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
}

#[derive(Debug, Args)]
pub struct ShowArgs {
    /// Name of a built-in scenario (see `isrlab list`) or ISR rule (`isrlab list --rules`), or a scenario file
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    scenario: String,
    /// Print its broker settings as a server.properties
    #[arg(long, conflicts_with = "format")]
    as_properties: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
}

#[derive(Debug, Args)]
pub struct ValidateArgs {
    /// Scenario or rule files, or names of built-in ones
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Allow the scenario to read recorded files outside its folder
    #[arg(long)]
    allow_outside_files: bool,
}

pub fn list(args: &ListArgs) -> Result<ExitCode, Error> {
    if args.profiles {
        return Ok(output::result(&profiles(args.format), ExitCode::Held));
    }
    if args.rules {
        return Ok(output::result(&rules(args.format)?, ExitCode::Held));
    }
    let scenarios = library()
        .iter()
        .map(|entry| Scenario::from_library(entry.name));
    let scenarios = scenarios.collect::<Result<Vec<Scenario>, _>>()?;
    let profile_names = |scenario: &Scenario| -> Vec<&str> {
        scenario
            .profiles()
            .iter()
            .map(|profile| profile.name)
            .collect()
    };
    let text = match args.format {
        Format::Json => {
            let describe = |scenario: &Scenario| {
                json!({
                    "name": scenario.name(),
                    "title": scenario.title(),
                    "duration_ms": scenario.duration().as_nanos() as f64 / 1e6,
                    "compare": profile_names(scenario),
                    "expectations": scenario.expectations().len(),
                })
            };
            pretty_json(&Value::Array(scenarios.iter().map(describe).collect()))
        }
        Format::Text => {
            let width = scenarios
                .iter()
                .map(|scenario| scenario.name().len())
                .max()
                .unwrap_or(0);
            let line = |scenario: &Scenario| {
                format!(
                    "{:width$}  {}\n{:width$}  {}\n",
                    scenario.name(),
                    scenario.title(),
                    "",
                    profile_names(scenario).join(", ")
                )
            };
            let mut lines = scenarios.iter().map(line);
            let groups = library_groups().iter().map(|(title, entries)| {
                let lines = String::from_iter(lines.by_ref().take(entries.len()));
                format!("{title}:\n{lines}")
            });
            Vec::from_iter(groups).join("\n")
        }
    };
    Ok(output::result(&text, ExitCode::Held))
}

/// Lists the Kafka versions with their changes, then the ISR rules.
fn profiles(format: Format) -> String {
    let about = |profile: &Profile| match profile.changes {
        "" => format!(
            "Only the ISR rule; Kafka versions: {}.",
            profile.isr_profile.versions()
        ),
        changes => changes.to_owned(),
    };
    match format {
        Format::Json => {
            let describe = |profile: Profile| {
                json!({
                    "name": profile.name,
                    "about": about(&profile),
                    "isr_profile": profile.isr_profile.name(),
                    "defects": profile.defects.iter().map(Defect::name).collect::<Vec<_>>(),
                    "defaults": profile.defaults.by_name().into_iter().collect::<BTreeMap<_, _>>(),
                })
            };
            pretty_json(&Value::Array(Profile::all().map(describe).collect()))
        }
        Format::Text => {
            let width = Profile::all()
                .map(|profile| profile.name.len())
                .max()
                .unwrap_or(0);
            Profile::all()
                .map(|profile| format!("{:width$}  {}\n", profile.name, about(&profile)))
                .collect()
        }
    }
}

fn describe_rule(entry: &LibraryEntry) -> Result<Value, LoadError> {
    let about = RuleFile::load(entry.name)?.table().about.clone();
    Ok(json!({ "name": entry.name, "about": about, "text": entry.text }))
}

fn rules(format: Format) -> Result<String, LoadError> {
    let rules = rule_library().iter().map(describe_rule);
    let rules = rules.collect::<Result<Vec<Value>, _>>()?;
    let line = |rule: &Value| {
        let text = |key: &str| rule[key].as_str().unwrap_or_default();
        format!("{:15}  {}\n", text("name"), text("about"))
    };
    Ok(match format {
        Format::Json => pretty_json(&Value::Array(rules)),
        Format::Text => rules.iter().map(line).collect(),
    })
}

pub fn show(args: &ShowArgs) -> Result<ExitCode, Error> {
    let rule = rule_library()
        .iter()
        .find(|entry| entry.name == args.scenario);
    if let Some(entry) = rule.filter(|_| !args.as_properties) {
        let text = match args.format {
            Format::Text => entry.text.to_owned(),
            Format::Json => pretty_json(&describe_rule(entry)?),
        };
        return Ok(output::result(&text, ExitCode::Held));
    }
    let scenario = load(&args.scenario, &Changes::default())?;
    let text = match args.format {
        _ if args.as_properties => match scenario.server_properties() {
            none if none.is_empty() => "# The scenario uses Kafka's defaults.\n".to_owned(),
            settings => settings,
        },
        Format::Text => scenario.source_text().to_owned(),
        Format::Json => pretty_json(&json!({
            "name": scenario.name(),
            "title": scenario.title(),
            "about": scenario.about(),
            "text": scenario.source_text(),
        })),
    };
    Ok(output::result(&text, ExitCode::Held))
}

/// Loads each file and reports its errors. In JSON output, `sound` means that it is valid.
pub fn validate(args: &ValidateArgs) -> ExitCode {
    let mut code = ExitCode::Held;
    let mut text = String::new();
    let mut findings = Vec::new();
    for file in &args.files {
        let name = file.display().to_string();
        match validate_file(&name, args.allow_outside_files) {
            Ok(description) => {
                text += &format!("{name}: valid {description}\n");
                findings.push(json!({ "file": name, "sound": true, "diagnostics": [] }));
            }
            Err(diagnostics) => {
                code = ExitCode::BadInput;
                findings.push(json!({
                    "file": name,
                    "sound": false,
                    "diagnostics": [diagnostic_json(&diagnostics)],
                    "omitted": 0,
                }));
                if args.format == Format::Text {
                    output::error(&diagnostics.to_string());
                }
            }
        }
    }
    let text = match args.format {
        Format::Text => text,
        Format::Json => pretty_json(&Value::Array(findings)),
    };
    output::result(&text, code)
}

/// Checks a scenario or a rule file, prints its notes, and returns its kind and title.
fn validate_file(name: &str, allow_outside_files: bool) -> Result<String, LoadError> {
    let is_built_in_rule = rule_library().iter().any(|entry| entry.name == name);
    if is_built_in_rule || FileKind::of(name.as_ref()) == Some(FileKind::Rule) {
        return Ok(format!("rule: {}", RuleFile::load(name)?.table().name()));
    }
    let changes = Changes {
        allow_outside_files,
        ..Changes::default()
    };
    let scenario = load(name, &changes)?;
    scenario.check_sweep()?;
    let axes = scenario.sweep().map_or(&[][..], |sweep| &sweep.axes);
    for note in scenario.notes(axes, scenario.profiles()) {
        output::note(&format!("{name}: note: {note}"));
    }
    Ok(format!("scenario: {}", scenario.title()))
}

/// `isrlab schema`.
pub fn print_schema() -> ExitCode {
    output::result(&pretty_json(&schema()), ExitCode::Held)
}

fn diagnostic_json(diagnostic: &Diagnostic) -> Value {
    json!({
        "file": diagnostic.file,
        "line": diagnostic.position.as_ref().map(|position| position.line),
        "column": diagnostic.position.as_ref().map(|position| position.column),
        "key": diagnostic.key,
        "message": diagnostic.message,
        "accepted": diagnostic.accepted,
        "help": diagnostic.help,
    })
}

fn pretty_json(value: &Value) -> String {
    format!("{value:#}\n")
}
