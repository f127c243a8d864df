//! `isrlab list`, `show` and `validate`: the commands that read scenarios and rules without running them.
//!
//! The *library* is the set of scenarios and rules that are built into the program.

use std::path::PathBuf;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use isrlab_protocol::formula::{Formula, ReaderKind};
use isrlab_protocol::profile::{Defect, Profile};
use isrlab_runner::ExitCode;
use isrlab_scenarios::file::Settings;
use isrlab_scenarios::{
    LibraryEntry, LoadError, OutsideFiles, RuleFile, Scenario, library, library_groups,
    rule_library,
};
use isrlab_settings::FileKind;
use itertools::Itertools;
use serde_json::{Value, json};

use crate::args::Format;
use crate::output::{self, Error};
use crate::scenario::{outside_files, print_releases, read};

#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// List the profiles that --profile accepts, and the known bugs
    #[arg(long)]
    profiles: bool,
    /// List the ISR rules and lag formulas that `isrlab show` prints as rule files
    #[arg(long, conflicts_with = "profiles")]
    rules: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
}

#[derive(Debug, Args)]
pub(crate) struct ShowArgs {
    /// Name of a built-in scenario (see `isrlab list`), ISR rule or lag formula (`isrlab list --rules`), or a scenario file
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    scenario: String,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
}

#[derive(Debug, Args)]
pub(crate) struct ValidateArgs {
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

/// Prints `text` or `data`, and returns `code`.
fn print(format: Format, text: &str, data: &Value, code: ExitCode) -> ExitCode {
    match format {
        Format::Text => output::result(text, code),
        Format::Json => output::result(&format!("{data:#}\n"), code),
    }
}

/// The output of `list` in both formats.
struct Listing {
    text: String,
    /// One JSON object for each scenario, profile, rule or formula.
    entries: Vec<Value>,
}

impl Listing {
    /// Gives each entry a line with its `name` and `about`.
    fn of(entries: Vec<Value>) -> Self {
        let lines = entries.iter().map(|entry| {
            let field = |key: &str| entry[key].as_str().unwrap_or_default();
            format!("{:15}  {}\n", field("name"), field("about"))
        });
        Listing {
            text: lines.collect(),
            entries,
        }
    }
}

/// Prints the profiles, the built-in rules and formulas, or by default the built-in scenarios.
pub(crate) fn list(args: &ListArgs) -> Result<ExitCode, Error> {
    let Listing { text, entries } = if args.profiles {
        profiles()
    } else if args.rules {
        rules()?
    } else {
        scenarios()?
    };
    Ok(print(args.format, &text, &entries.into(), ExitCode::Held))
}

/// Describes the scenarios of the library as text and as JSON.
fn scenarios() -> Result<Listing, LoadError> {
    let mut groups = Vec::new();
    let mut entries = Vec::new();
    for (heading, group) in library_groups() {
        let width = group
            .iter()
            .map(|entry| entry.name.len())
            .max()
            .unwrap_or(0);
        let mut text = format!("{heading}:\n");
        for LibraryEntry { name, .. } in *group {
            let scenario = Scenario::from_library(name)?;
            let profiles: Vec<_> = scenario
                .profiles()
                .iter()
                .map(|profile| profile.name())
                .collect();
            text += &format!("{name:width$}  {}\n", scenario.title());
            entries.push(json!({
                "name": name,
                "title": scenario.title(),
                "duration_ms": scenario.duration().as_nanos() as f64 / 1e6,
                "profiles": profiles,
                "expectations": scenario.expectations().len(),
            }));
        }
        groups.push(text);
    }

    groups.push(format!(
        "Next, run one: isrlab replay {}\n",
        library()[0].name
    ));
    Ok(Listing {
        text: groups.join("\n"),
        entries,
    })
}

/// Describes the profiles as text and as JSON. The text also explains the bugs, which JSON names in each profile.
fn profiles() -> Listing {
    let mut listing = Listing::of(Profile::all().map(describe_profile).collect());
    listing.text += "\nKnown bugs, which you can add to a profile or fix:\n";

    let width = Defect::NAMES
        .iter()
        .map(|name| name.len())
        .max()
        .unwrap_or(0);
    for defect in Defect::ALL {
        listing.text += &format!("{:width$}  {}\n", defect.name(), defect.description());
    }
    listing
}

fn describe_profile(profile: Profile) -> Value {
    let about = match profile.changes {
        "" => format!(
            "Only ISR membership; Kafka versions: {}.",
            profile.isr_profile.versions()
        ),
        changes => changes.to_owned(),
    };
    json!({
        "name": profile.name(),
        "about": about,
        "isr_profile": profile.isr_profile.name(),
        "defects": profile.defects.iter().map(Defect::name).collect::<Vec<_>>(),
        "defaults": Settings::of(&profile.defaults).to_properties(),
    })
}

fn describe_rule(entry: &LibraryEntry) -> Result<Value, LoadError> {
    let about = RuleFile::load(entry.name)?.table().about.clone();
    Ok(json!({ "name": entry.name, "about": about, "text": entry.text }))
}

/// Describes a formula for a lag. The field `text` is a rule file with that formula.
fn describe_formula(formula: &Formula) -> Value {
    let about = formula.about();
    let lag = formula.text();
    let text = format!(
        "# {about}\n# With --rule, a copy gets the inputs of the recommended formula.\nlag = \"{lag}\"\n"
    );
    json!({ "name": formula.name(), "about": format!("{lag}. {about}"), "text": text })
}

/// Describes the built-in ISR rules and formulas as text and as JSON.
fn rules() -> Result<Listing, LoadError> {
    let isr_rules = Listing::of(rule_library().iter().map(describe_rule).try_collect()?);
    let mut text = format!("ISR rules:\n{}", isr_rules.text);
    let mut entries = isr_rules.entries;

    for kind in ReaderKind::ALL {
        let formulas = Formula::all(kind, &[]);
        let listing = Listing::of(formulas.iter().map(describe_formula).collect());
        text += &format!("\nFormulas for the lag of a {kind}:\n{}", listing.text);
        entries.extend(listing.entries);
    }
    Ok(Listing { text, entries })
}

/// Prints the file of a rule, a formula or a scenario.
pub(crate) fn show(args: &ShowArgs) -> Result<ExitCode, Error> {
    let name = args.scenario.as_str();
    let rule = rule_library().iter().find(|entry| entry.name == name);
    // A scenario can have the name of the formula that it is about.
    let is_scenario = library().iter().any(|entry| entry.name == name);

    let data = match (rule, Formula::built_in(name)) {
        (Some(entry), _) => describe_rule(entry)?,
        (_, Some(formula)) if !is_scenario => describe_formula(&formula),
        _ => {
            let scenario = read(&args.scenario, OutsideFiles::Refuse)?;
            json!({
                "name": scenario.name(),
                "title": scenario.title(),
                "about": scenario.file().about(),
                "text": scenario.source_text(),
            })
        }
    };

    let text = data["text"].as_str().unwrap_or_default();
    Ok(print(args.format, text, &data, ExitCode::Held))
}

/// Loads each file and reports its error.
pub(crate) fn validate(args: &ValidateArgs) -> ExitCode {
    let mut code = ExitCode::Held;
    let mut text = String::new();
    let mut entries = Vec::new();
    for file in &args.files {
        let name = file.display().to_string();
        let result = validate_file(&name, outside_files(args.allow_outside_files));
        let error = result.as_ref().err().map(Error::json);
        entries.push(json!({ "file": name, "valid": result.is_ok(), "error": error }));
        match result {
            Ok(description) => text += &format!("{name}: valid {description}\n"),
            Err(error) => {
                code = ExitCode::BadInput;
                if args.format == Format::Text {
                    output::error(&error.to_string());
                }
            }
        }
    }

    print(args.format, &text, &entries.into(), code)
}

/// Checks a scenario or a rule file, prints its notes, and returns its kind and title.
fn validate_file(name: &str, outside: OutsideFiles) -> Result<String, Error> {
    let is_built_in_rule = rule_library().iter().any(|entry| entry.name == name);
    if is_built_in_rule || FileKind::of(name.as_ref()) == Some(FileKind::Rule) {
        return Ok(format!("rule: {}", RuleFile::load(name)?.table().name()));
    }

    let scenario = read(name, outside)?;
    print_releases(&scenario, &[]);

    // The command that runs the scenario can add a formula with `--rule`.
    for formula in scenario.missing_formulas() {
        output::note(&format!(
            "{name}: note: an expectation names the formula {formula}, so each command needs a --rule that adds it"
        ));
    }

    // Each value of a sweep must give a valid scenario. Combinations of values are not tried.
    let axes = scenario.sweep().map_or(&[][..], |sweep| &sweep.axes);
    for axis in axes {
        for value in 0..axis.values().len() {
            scenario.at(&[(axis, value)])?;
        }
    }

    for note in scenario.notes(axes) {
        output::note(&format!("{name}: note: {note}"));
    }
    for unused in scenario.unused_settings(axes) {
        let label = unused.label();
        let reason = unused.reason;
        output::note(&format!(
            "{name}: note: the setting {label} is not used: {reason}"
        ));
    }
    Ok(format!("scenario: {}", scenario.title()))
}
