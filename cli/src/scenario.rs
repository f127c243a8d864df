//! Loads the scenario that the command line names, and applies options such as `--profile` and `--set` to it.
//!
//! A *reference* is the name of a built-in scenario, or the path of a file.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::builder::{NonEmptyStringValueParser, TypedValueParser};
use isrlab_runner::folder::{Manifest, typed_path};
use isrlab_scenarios::file::ProfileName;
use isrlab_scenarios::{Axis, ByDefault, Changes, LoadError, OutsideFiles, Scenario, key_value};
use isrlab_settings::{FileKind, LOADERS};

use crate::args::OutputOptions;
use crate::output;

// The options of every command that runs a scenario. A doc comment would become the description of each.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct ScenarioArgs {
    /// Name of a built-in scenario (see `isrlab list`), or a scenario file
    #[arg(required = true, value_name = "SCENARIO-or-FILE", value_parser = NonEmptyStringValueParser::new().map(|reference| typed_path(&reference)))]
    pub scenario: Option<String>,
    /// The Kafka behaviour to simulate: a version such as kafka-3.9 or kafka-3.9.1, or an ISR rule such as
    /// pre-4485. Repeat it to compare several. `isrlab list --profiles` shows all [default: the scenario's]
    #[arg(long, value_name = "NAME")]
    pub profile: Vec<String>,
    /// Random seed of the first run [default: the scenario's]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    pub seed: Option<u64>,
    /// Add your own ISR rule: a file, or a name from `isrlab list --rules`; repeatable. The rule runs on top
    /// of each --profile. If one names a rule, as in kafka-4.4+NAME, the others run without it. This option
    /// also takes your own formula for a lag: a file, or an expression such as "end_offset - lro - 1"
    #[arg(long, value_name = "RULE")]
    pub rule: Vec<String>,
    /// Also check the invariants in this file, which may be a scenario; repeatable
    #[arg(long, value_name = "FILE")]
    pub invariants: Vec<String>,
    /// Change a setting of the scenario, such as replica.lag.time.max.ms=5s or
    /// link.follower.latency=1ms; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_value)]
    pub set: Vec<(String, String)>,
    /// Use the settings of real brokers, controllers or clients: Java properties, KAFKA_* variables, a log,
    /// or the output of kafka-configs; repeatable.
    /// --set is applied after it
    #[arg(long, value_name = "FILE")]
    pub properties: Vec<PathBuf>,
    /// Virtual time per run, such as 70s or 10m [default: the scenario's]
    #[arg(
        long,
        value_name = "DURATION",
        allow_hyphen_values = true,
        overrides_with = "duration"
    )]
    pub duration: Option<String>,
    /// Allow the scenario to read recorded files outside its folder
    #[arg(long)]
    pub allow_outside_files: bool,
}

impl ScenarioArgs {
    /// Returns the scenario's name or path as it was given; empty if there is none.
    pub(crate) fn reference(&self) -> &str {
        self.scenario.as_deref().unwrap_or_default()
    }

    /// Loads the scenario, and applies all options but `--seed`. The caller calls [`print_notes`].
    pub(crate) fn load(&self, default: ByDefault) -> Result<Scenario, LoadError> {
        let reference = self.reference();
        let written = read(reference, outside_files(self.allow_outside_files))?;
        let scenario = apply(written, self, default)?;

        // No output may replace a recorded file that the scenario reads.
        let recorded = scenario.inputs().iter().map(|file| {
            if is_temporary(reference) {
                Path::new(&file.name).to_owned()
            } else {
                Path::new(reference).with_file_name(&file.name)
            }
        });
        crate::paths::add_inputs(recorded)
            .map_err(|error| LoadError::in_file(reference, error.to_string(), None))?;
        Ok(scenario)
    }

    /// Names `--duration` or `--seed` in an error about the override that it has become.
    fn name_option(&self, error: LoadError) -> LoadError {
        let seed = self.seed.map(|seed| ("seed".to_owned(), seed.to_string()));
        let has_seed_as_key = seed.is_some() && self.set.last() == seed.as_ref();
        let option = match (error.file.as_str(), error.key.as_str()) {
            ("--set", "duration") if self.duration.is_some() => "--duration",
            ("--set", "seed") if has_seed_as_key => "--seed",
            _ => return error,
        };
        error.in_option(option)
    }

    /// Turns `--seed` into `--set`, for the commands whose result is a scenario.
    pub(crate) fn with_seed_as_key(&self) -> Self {
        let mut args = self.clone();
        if let Some(seed) = self.seed {
            args.set.push(("seed".to_owned(), seed.to_string()));
        }
        args
    }
}

/// Whether the Python package wrote this file from a dictionary or a text. Paths in it start from the working folder.
fn is_temporary(reference: &str) -> bool {
    std::env::var_os("ISRLAB_TEMPORARY_SCENARIO")
        .is_some_and(|path| Path::new(&path) == Path::new(reference))
}

/// Converts the flag `--allow-outside-files`.
pub(crate) fn outside_files(is_allowed: bool) -> OutsideFiles {
    if is_allowed {
        OutsideFiles::Allow
    } else {
        OutsideFiles::Refuse
    }
}

/// Calls [`Scenario::load`], with a better error for another kind of file, an output folder, or its plan or manifest.
pub(crate) fn read(reference: &str, outside: OutsideFiles) -> Result<Scenario, LoadError> {
    let explain = |error| FileKind::Scenario.explain(reference.as_ref(), error);
    if is_temporary(reference) {
        return Scenario::from_path_in(reference.as_ref(), ".".as_ref(), outside).map_err(explain);
    }

    let help =
        "`isrlab replay FOLDER` repeats the runs; plan.json has the text of their input files";
    Scenario::load(reference, outside).map_err(|error| {
        let folder = reference
            .trim_end_matches("plan.json")
            .trim_end_matches("manifest.json");
        let Ok(Some(_)) = Manifest::find(Path::new(folder)) else {
            return explain(error);
        };
        LoadError::in_file(
            reference,
            "is a result, not a scenario file",
            Some(help.into()),
        )
    })
}

/// Applies the changes, and checks them under the profiles that will run.
pub(crate) fn apply(
    scenario: Scenario,
    args: &ScenarioArgs,
    default: ByDefault,
) -> Result<Scenario, LoadError> {
    let mut overrides = args.set.clone();
    if let Some(duration) = &args.duration {
        overrides.push(("duration".to_owned(), duration.clone()));
    }
    let changes = Changes {
        profiles: args.profile.clone(),
        rules: args.rule.clone(),
        rust_rules: Vec::new(),
        invariants: args.invariants.clone(),
        properties: args.properties.clone(),
        overrides,
    };

    let (scenario, notes) = changes
        .apply(scenario, default, LOADERS)
        .map_err(|error| args.name_option(error))?;
    for note in notes {
        output::input_note(&note);
    }
    print_releases(&scenario, &args.profile);
    Ok(scenario)
}

/// Prints the profile that each release selects, such as kafka-3.9.1. `given` are the names of `--profile`.
pub(crate) fn print_releases(scenario: &Scenario, given: &[String]) {
    let file = scenario.file();
    let mut names: BTreeSet<_> = given.iter().collect();
    if given.is_empty() {
        names.extend(file.compare.iter().map(|ProfileName(name)| name));
    }
    for expectation in &file.expectations {
        names.extend(expectation.under.iter().map(|ProfileName(name)| name));
    }

    for name in names {
        if let Ok(profile) = scenario.profile(name) {
            print_selected(name, profile.name());
        }
    }
}

/// Prints the `profile` that a `name` selects, unless that is its own name.
pub(crate) fn print_selected(name: &str, profile: &str) {
    if name != profile {
        output::input_note(&format!(
            "{name} selects the profile {profile}, which models the latest release that it covers"
        ));
    }
}

/// Warns about values on the command line that have no effect, or a surprising one.
pub(crate) fn print_notes(scenario: &Scenario, axes: &[Axis]) {
    for note in scenario.notes(axes) {
        output::input_note(&note);
    }
}

/// Like [`print_notes`]. With `--verbose`, it also names the settings of `--properties` that are not used.
pub(crate) fn print_notes_for(scenario: &Scenario, axes: &[Axis], options: &OutputOptions) {
    print_notes(scenario, axes);
    if options.verbose
        && let Some(note) = scenario.other_settings_note()
    {
        output::note(&format!("note: {note}"));
    }
}
