//! `isrlab replay`.

use crate::args::{Changes, Format, ReplayArgs};
use crate::library::refuse;
use crate::progress::Bar;
use crate::{interrupt, output};
use isrlab_reports::folder::{Replace, Seeds};
use isrlab_runner::{Control, cores};
use isrlab_reports::{ExitCode, document};
use isrlab_runner::{ClusterSimulator, Plan};
use isrlab_scenarios::{LoadError, Properties, Scenario, library};
use isrlab_sim::protocol::Profile;
use std::path::{Path, PathBuf};

pub fn replay(args: &ReplayArgs) -> ExitCode {
    let scenario = match load(&args.scenario, &args.changes) {
        Ok(scenario) => scenario,
        Err(diagnostics) => return refuse(&diagnostics),
    };
    let mut plan = Plan::replay(scenario, &args.scenario);
    let chosen = chosen(&args.profile);
    if !chosen.is_empty() {
        plan.profiles = chosen;
    }
    plan.seeds = Seeds { first: args.seed.unwrap_or(plan.seeds.first), count: args.seeds };
    plan.threads = args.threads.map_or_else(cores, |threads| threads.get());
    plan.strict = args.strict;
    plan.replace = if args.force { Replace::Any } else { Replace::Same };
    if !args.no_files {
        plan.out = Some(args.out.clone().unwrap_or_else(|| default_folder(&plan.scenario)));
    }
    print_notes(&plan);
    let bar = Bar::new(!args.wanted.quiet);
    let stop = interrupt::catch();
    let control = Control { stop: &stop, progress: &|progress| bar.update(progress) };
    let report = isrlab_reports::output::replay(&plan, &ClusterSimulator, control);
    bar.finish();
    match report {
        Ok(report) => {
            let document = match args.wanted.format {
                Format::Text => document::replay_with_summary(&report, plan.scenario.summary()),
                Format::Json => document::replay(&report),
            };
            args.wanted.report(&document, Ok(report.cases()), report.exit_code())
        }
        Err(error) => output::failure(&error),
    }
}

/// Loads a scenario by its name in the library, or from a file. Whatever exists or looks like a path
/// is a file.
pub fn load(reference: &str, changes: &Changes) -> Result<Scenario, LoadError> {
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
    let scenario =
        if changes.properties.is_empty() { scenario } else { with_properties(&scenario, changes)? };
    let mut overrides = changes.set.clone();
    overrides.extend(changes.duration.clone().map(|duration| ("duration".to_owned(), duration)));
    if overrides.is_empty() { Ok(scenario) } else { scenario.with_overrides(&overrides) }
}

fn with_properties(scenario: &Scenario, changes: &Changes) -> Result<Scenario, LoadError> {
    let (scenario, properties) = scenario.with_properties(&changes.properties)?;
    note_unused(properties);
    Ok(scenario)
}

/// Names the settings of `--properties` that are not used.
pub fn note_unused(properties: Properties) {
    const NAMES_MAX: usize = 8;
    let all = properties.used.len() + properties.not_simulated.len();
    for (names, what) in
        [(properties.not_simulated, "not simulated"), (properties.unknown, "not settings of Kafka")]
    {
        if !names.is_empty() {
            let more = names.len().saturating_sub(NAMES_MAX);
            let more = if more == 0 { String::new() } else { format!(" and {more} more") };
            let shown = names[..names.len().min(NAMES_MAX)].join(", ");
            output::note(&format!("note: --properties: {what}: {shown}{more}"));
        }
    }
    output::note(&format!("note: --properties: {} of {all} settings are used", properties.used.len()));
}

/// The profiles on the command line, without duplicates.
pub fn chosen(profiles: &[Profile]) -> Vec<Profile> {
    let mut chosen: Vec<Profile> = Vec::new();
    for profile in profiles {
        if !chosen.iter().any(|known| known.name == profile.name) {
            chosen.push(*profile);
        }
    }
    chosen
}

/// `isrlab-out/NAME`. Characters that a file system may reject, or that lead out of the folder, are
/// replaced.
pub fn default_folder(scenario: &Scenario) -> PathBuf {
    let plain = |c: char| if c.is_alphanumeric() || "-_.".contains(c) { c } else { '_' };
    let name: String = scenario.name().chars().map(plain).collect();
    let visible = name.trim_start_matches('.');
    let dots = "_".repeat(name.len() - visible.len());
    Path::new("isrlab-out").join(dots + visible)
}

/// Says which values of the command line do not do what one may expect.
pub fn print_notes(plan: &Plan) {
    for note in plan.scenario.notes(&plan.axes, &plan.profiles) {
        output::note(&format!("note: {note}"));
    }
}
