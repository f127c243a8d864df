//! Loads the scenario that the command line names.

use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};

use isrlab_runner::Plan;
use isrlab_scenarios::{Axis, LoadError, OwnRule, RuleFile, Scenario, Selection, library};
use isrlab_sim::protocol::Profile;

use crate::args::key_value;
use crate::output;

// The options that change a scenario. A doc comment would become the description of each command.
#[derive(Debug, Default, clap::Args)]
pub struct Changes {
    /// Add your own ISR rule: a file, or a name from `isrlab list --rules`; repeatable. It runs on
    /// top of each --profile, unless one of them names a rule, as in kafka-4.4+hybrid
    #[arg(long, value_name = "FILE")]
    pub rule: Vec<String>,
    /// Also check the invariants in this file, which may be a scenario; repeatable
    #[arg(long, value_name = "FILE")]
    pub invariants: Vec<String>,
    /// Change a setting of the scenario, such as replica.lag.time.max.ms=5s or
    /// link.follower.latency=1ms; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = key_value)]
    pub set: Vec<(String, String)>,
    /// Use the settings of real brokers or clients: Java properties, KAFKA_* variables, or YAML of
    /// Compose, Helm or Strimzi; repeatable. --set is applied after it
    #[arg(long, value_name = "FILE")]
    pub properties: Vec<PathBuf>,
    /// Simulated time per run, such as 70s or 10m [default: the scenario's]
    #[arg(long, value_name = "D", allow_hyphen_values = true)]
    pub duration: Option<String>,
    /// Allow the scenario to read recorded files outside its folder
    #[arg(long)]
    pub allow_outside_files: bool,
}

/// The profiles that a command runs if `--profile` names none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ByDefault {
    /// Those of the scenario, and the rules of `--rule`.
    Compared,
    /// The rules of `--rule`, or else those of the scenario.
    Rules,
    /// The rules of `--rule`, or else the first of the scenario.
    First,
}

/// Loads a scenario from the library or from a file. A reference that exists or looks like a path is a file.
pub fn load(reference: &str, changes: &Changes) -> Result<Scenario, LoadError> {
    load_for(reference, changes, &[], ByDefault::Compared).inspect(|it| print_unused(it, &[]))
}

/// Like [`load`], and selects the `profiles` of `--profile`. The caller calls [`print_unused`].
pub fn load_for(
    reference: &str,
    changes: &Changes,
    profiles: &[String],
    default: ByDefault,
) -> Result<Scenario, LoadError> {
    let in_library = library().iter().any(|entry| entry.name == reference);
    let looks_like_path = reference.contains(['/', '\\']) || reference.ends_with(".toml");
    let scenario = if !in_library && (looks_like_path || Path::new(reference).exists()) {
        let read = if changes.allow_outside_files {
            Scenario::from_path_with_outside_files
        } else {
            Scenario::from_path
        };
        read(reference)?
    } else {
        Scenario::from_library(reference)?
    };
    let scenario = apply(scenario, changes, profiles, default)?;
    let recorded = scenario.inputs().iter();
    crate::paths::add_inputs(recorded.map(|file| Path::new(reference).with_file_name(&file.name)))
        .map_err(|error| LoadError::in_file(reference, error.to_string(), None))?;
    Ok(scenario)
}

/// Applies the changes, and checks them under the profiles that will run.
pub fn apply(
    mut scenario: Scenario,
    changes: &Changes,
    profiles: &[String],
    default: ByDefault,
) -> Result<Scenario, LoadError> {
    for reference in &changes.rule {
        scenario = scenario.with_rule(&RuleFile::load(reference)?)?;
    }
    for path in &changes.invariants {
        scenario = scenario.with_invariants(path)?;
    }
    let selection = select(&scenario, changes.rule.len(), profiles, default)?;
    scenario = scenario.select(selection);
    if !changes.properties.is_empty() {
        scenario = scenario.with_properties(&changes.properties)?.0;
    }
    let mut overrides = changes.set.clone();
    overrides.extend(
        changes
            .duration
            .clone()
            .map(|duration| ("duration".to_owned(), duration)),
    );
    if !overrides.is_empty() {
        scenario = scenario.with_overrides(&overrides)?;
    }
    Ok(scenario)
}

/// Resolves the names of `--profile`. The last `added` rules of the scenario come from `--rule`.
fn select(
    scenario: &Scenario,
    added: usize,
    names: &[String],
    default: ByDefault,
) -> Result<Selection, LoadError> {
    let rules = &scenario.rules()[scenario.rules().len() - added..];
    let has_rule = |profile: &Profile| rules.iter().any(|own| own.is_in(profile));
    let resolve = |name: &String| {
        let profile = scenario.profile(name);
        profile.map_err(|error| LoadError::in_file("--profile", error.to_string(), None))
    };
    let mut profiles: Vec<Profile> = names.iter().map(resolve).collect::<Result<_, _>>()?;
    if profiles.is_empty() && default != ByDefault::Compared {
        profiles.extend(scenario.profiles().iter().copied().filter(has_rule));
    } else if !rules.is_empty() && profiles.iter().all(|profile| profile.custom.is_none()) {
        let on_top = |profile| rules.iter().map(move |own| own.on(profile));
        profiles = profiles.iter().flat_map(on_top).collect();
    }
    let is_unused = |own: &&OwnRule| !names.is_empty() && !profiles.iter().any(|it| own.is_in(it));
    for own in rules.iter().filter(is_unused) {
        let name = own.alone().name;
        output::note(&format!(
            "note: the rule {name} does not run, because no --profile names it"
        ));
    }
    let mut seen = HashSet::new();
    profiles.retain(|profile| seen.insert(profile.name));
    Ok(match default {
        ByDefault::First if profiles.is_empty() => Selection::First,
        _ => Selection::Given(profiles),
    })
}

/// Prints the settings of `--properties` that the scenario does not use. `axes` are those of a sweep.
pub fn print_unused(scenario: &Scenario, axes: &[Axis]) {
    const NAMES_MAX: usize = 8;
    let Some(properties) = scenario.given_properties() else {
        return;
    };
    let first_cell = scenario.at(&Vec::from_iter(axes.iter().map(|axis| (axis, 0))));
    let replaced = first_cell
        .as_ref()
        .unwrap_or(scenario)
        .replaced_properties();
    let profiles = scenario.selected();
    let mut used = [
        properties.used_under(profiles),
        properties.of_tables.clone(),
    ]
    .concat();
    used.retain(|(name, _)| !replaced.contains(name));
    let setting_count = properties.used.len()
        + properties.of_tables.len()
        + properties.not_simulated.len()
        + properties.not_applicable.len()
        + properties.unknown.len();
    let list = |names: &BTreeSet<String>| Vec::from_iter(names.iter().cloned());
    for (names, what) in [
        (list(&properties.not_simulated), "not simulated"),
        (
            list(&properties.not_applicable),
            "settings of topics or other clients",
        ),
        (properties.unknown.clone(), "not settings of Kafka"),
        (replaced, "overridden by the scenario, --set or --vary"),
    ] {
        if !names.is_empty() {
            let more = names.len().saturating_sub(NAMES_MAX);
            let more = if more == 0 {
                String::new()
            } else {
                format!(" and {more} more")
            };
            let shown = names[..names.len().min(NAMES_MAX)].join(", ");
            output::note(&format!("note: --properties: {what}: {shown}{more}"));
        }
    }
    for note in properties.notes(profiles) {
        output::note(&format!("note: --properties: {note}"));
    }
    output::note(&format!(
        "note: --properties: {} of {setting_count} settings are used",
        used.len()
    ));
}

/// `isrlab-out/NAME`. Characters that a file system may reject, or that lead out of the folder, are
/// replaced.
pub fn default_folder(scenario: &Scenario) -> PathBuf {
    let sanitize = |c: char| {
        if c.is_alphanumeric() || "-_.".contains(c) {
            c
        } else {
            '_'
        }
    };
    let name: String = scenario.name().chars().map(sanitize).collect();
    let visible = name.trim_start_matches('.');
    let dots = "_".repeat(name.len() - visible.len());
    Path::new("isrlab-out").join(dots + visible)
}

/// Warns about values on the command line that have no effect, or a surprising one.
pub fn print_notes(plan: &Plan) {
    print_unused(&plan.scenario, &plan.axes);
    for note in plan.scenario.notes(&plan.axes, &plan.profiles) {
        output::note(&format!("note: {note}"));
    }
}
