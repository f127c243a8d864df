//! `isrlab check`: searches every run of some models, prints the results, and saves counterexamples.
//! The submodule `explore` shows one of those models in a browser.
//!
//! A *cell* is the result for one property of one model. [`ModelCheckResults::selected_cells`] returns those of
//! `--property`, or else all, with the most important first.

mod args;
mod explore;
mod given;
mod next_commands;
mod stored;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub(crate) use args::{CheckArgs, ExploreArgs};
use args::{Common, Show};
pub(crate) use explore::explore;
use isrlab_checker::{PropertyKind, Verdict};
use isrlab_model_reports::{CheckView, Detail, counterexample_text, document, page, write_results};
use isrlab_models::check::{ModelCell, ModelCheckResults, SearchProgress};
use isrlab_models::{CheckError, ModelRequest};
use isrlab_reports::document::play_command;
use isrlab_runner::folder::{
    AtomicFile, CommandKind, Comment, Folder, Manifest, PLAN_FILE, REPORT_FILE, stamped,
};
use isrlab_runner::{CheckTotal, ExitCode, Fact, Observation, Outcome, RunError};
use itertools::Itertools;
use next_commands::{counterexample_command, fuzz_command, trial_command};
use serde_json::json;
use stored::StoredCheck;
pub(crate) use stored::repeat;

use crate::args::Format;
use crate::execute::RunArgs;
use crate::progress::Display;
use crate::report::{correct_page, unwritten, write_page};
use crate::{interrupt, output};

/// After this many seconds of searching, a debug build suggests a release build.
const LONG_SEARCH_S: f64 = 2.0;
/// The least time from which a speed is computed, in seconds. It prevents a division by zero.
const ELAPSED_S_MIN: f64 = 1e-3;

/// Does the searches, and shows their progress and their final speed.
fn search(args: &CheckArgs, request: &ModelRequest) -> Result<ModelCheckResults, CheckError> {
    let is_shown = !args.options.output.quiet;
    let display = Display::new(is_shown, "{msg}");

    let mut last_line = None;
    let results = request.run(&mut |progress| {
        let SearchProgress {
            finished,
            searches,
            states,
            elapsed,
        } = progress;
        let seconds = elapsed.as_secs_f64();
        // The size of a search is unknown until it ends, so its time shows that it is long.
        if seconds >= LONG_SEARCH_S {
            display.suggest_release_build();
        }
        let line = last_line.insert(format!(
            "{finished} of {searches} searches: {}{states} states, {seconds:.2} s, {:.0} states/s",
            if finished == searches { "ended, " } else { "" },
            states as f64 / seconds.max(ELAPSED_S_MIN)
        ));
        display.update(|_| line.clone());
    });

    drop(display);
    if is_shown && let Some(line) = last_line {
        output::note(&line);
    }
    results
}

/// Calls [`search`], and returns its results with their checks.
fn judged_search(
    args: &CheckArgs,
    request: &ModelRequest,
) -> Result<(ModelCheckResults, Vec<CheckTotal>), RunError> {
    let mut checks = Vec::new();
    let results = match search(args, request) {
        // A contradiction is a bug in isrlab. As a failed check, it also reaches JUnit and the output folder.
        Err(error @ CheckError::Contradiction(_)) => {
            let disagreement = Observation::violated(Fact::SearchesAgree, error.to_string());
            checks.push(CheckTotal::new(disagreement, &request.check.policy()));
            ModelCheckResults {
                check: request.options().family().name,
                summary: vec![error.to_string()],
                ..ModelCheckResults::default()
            }
        }
        results => results.map_err(RunError::refused)?,
    };
    checks.extend(results.checks(|trace| counterexample_text(trace, Detail::Story)));
    Ok((results, checks))
}

/// Runs a check, prints its results and writes its files.
pub(crate) fn check(args: &CheckArgs) -> Result<ExitCode, RunError> {
    let words = std::env::args_os().skip(2);
    let words = words.map(|word| word.to_string_lossy().into_owned());
    run(args, StoredCheck::new(words), None)
}

/// Does the work of [`check`]. `repetition` has the options of `isrlab replay FOLDER`.
fn run(
    args: &CheckArgs,
    mut stored: StoredCheck,
    repetition: Option<&RunArgs>,
) -> Result<ExitCode, RunError> {
    let mut request = args.request(&args.options.search, &mut stored.files)?;
    request.check.threads = args.options.threads.map(usize::from);
    request.check.limits.interrupt = Some(interrupt::catch());
    let family = request.options().family();
    let name = family.name;
    let common = &args.options;
    // The short text has no depths, and should not wait for them.
    request.check.limits.measures_depth =
        common.out.is_some() || common.output.verbose || common.output.format == Format::Json;
    if common.save.is_some() && !family.has_scenarios {
        return Err(RunError::refused(
            "--save: the simulator cannot replay this model; use --out DIR to write its counterexamples as text",
        ));
    }

    // Lock the output folder first, so that a long search does not end in an error.
    let claim = |folder| {
        let manifest = Manifest::new(CommandKind::Check, name, stored.command());
        let replace = common.output.overwrite.in_folder(Some(folder));
        let mut folder = crate::folder::claim(folder, manifest, replace)?;
        folder.write(PLAN_FILE, stored.to_json().as_bytes())?;
        Ok::<_, RunError>(folder)
    };
    let mut folder = common.out.as_deref().map(claim).transpose()?;

    let (results, mut checks) = judged_search(args, &request)?;
    let mut view = CheckView {
        counterexample_command: counterexample_command(args, request.options(), &results),
        trial_command: trial_command(&args.given, request.options()),
        fuzz_command: fuzz_command(&args.given, request.options(), &results),
        ..view(common)
    };

    // The results are printed even if a file cannot be written. That error becomes one more check.
    let saved = common
        .save
        .as_deref()
        .map(|file| save(&results, file))
        .transpose();
    if let Err(error) = &saved {
        checks.push(unwritten(error));
    }
    let folder_result = match &mut folder {
        Some(folder) => write_folder(folder, &results, &common.search.properties, &checks, &view),
        None => Ok(None),
    };
    if let Err(error) = &folder_result {
        checks.push(unwritten(error));
    }

    let written_folder = folder.filter(|_| folder_result.is_ok());
    if let Err(error) = &folder_result {
        crate::folder::show_error(&error.to_string(), Outcome::of(&checks).exit_code());
    }
    let keeps_files = !repetition.is_some_and(RunArgs::has_scratch_folder);
    let in_folder = folder_result.ok().flatten().filter(|_| keeps_files);
    let scenario = saved.ok().flatten().or(in_folder);
    view.play_command = scenario.as_deref().map(play_command);
    view.offers_save = common.save.is_none() && shows_savable_counterexample(common, &results);

    let mut document = document(&results, &checks, &view);
    document.notes = output::input_notes();
    let report = written_folder
        .as_ref()
        .map(|folder| folder.file(REPORT_FILE));
    document.report = report.filter(|_| keeps_files);
    document.data["strict"] = json!(request.check.strict);
    document.data["unjudged"] = json!(results.unjudged());

    // No file mentions the comparison, so that a repetition has the same bytes.
    let original = repetition.and_then(|options| options.original.as_ref());
    if let Some((original, folder)) = original.zip(written_folder.as_ref()) {
        let mut stops = results.reports.iter().filter_map(|report| report.stopped);
        if let Some(limit) = stops.find(|reason| reason.depends_on_machine()) {
            output::note(&format!(
                "note: {limit} stopped a search, so its results depend on the machine; --max-states is repeatable"
            ));
        }
        for name in stored.files.names() {
            output::note(&format!(
                "note: this check uses {name} as stored in {PLAN_FILE}, but the printed commands read the file itself"
            ));
        }
        document.add_repetition(original, folder, &mut checks);
    }

    let code_on_page = Outcome::of(&checks).exit_code();
    let code = common.output.report(document, &mut checks);
    if code != code_on_page
        && let Some(mut folder) = written_folder
    {
        let page = build_page(&folder, &results, &checks, &view);
        correct_page(&mut folder, &page, code);
    }
    Ok(code)
}

/// Writes the files of `--out`. Returns the path of the most important scenario among them.
///
/// `named` are the properties of `--property`.
fn write_folder(
    folder: &mut Folder,
    results: &ModelCheckResults,
    named: &[String],
    checks: &[CheckTotal],
    view: &CheckView,
) -> Result<Option<PathBuf>, RunError> {
    write_results(folder, results)?;
    let files = counterexample_files(results, named, view);
    for (name, content) in &files {
        folder.write(name, content)?;
    }

    let page = build_page(folder, results, checks, view);
    write_page(folder, &page, Some(Outcome::of(checks).exit_code()))?;

    let scenario = files.iter().find(|(name, _)| name.ends_with(".toml"));
    Ok(scenario.map(|(name, _)| folder.file(name)))
}

/// Renders the page for a folder that already has the other files.
fn build_page(
    folder: &Folder,
    results: &ModelCheckResults,
    checks: &[CheckTotal],
    view: &CheckView,
) -> String {
    let mut document = document(results, checks, view);
    document.notes = output::input_notes();
    page(document, folder)
}

/// Whether `--property` shows a counterexample that `--save` could write.
fn shows_savable_counterexample(common: &Common, results: &ModelCheckResults) -> bool {
    let can_save = |cell: &ModelCell| {
        cell.verdict == Verdict::Violated && matches!(results.scenario(cell), Ok(Some(_)))
    };
    !common.search.properties.is_empty() && results.selected_cells().next().is_some_and(can_save)
}

/// Converts the options that select what the document shows.
fn view(common: &Common) -> CheckView {
    let counterexamples = common.show.and_then(|show| match show {
        Show::None | Show::First => None,
        Show::Ends => Some(Detail::Conclusion),
        Show::Story => Some(Detail::Story),
        Show::Steps => Some(Detail::Changes),
        Show::Full => Some(Detail::States),
    });
    let properties = if common.show == Some(Show::None) {
        Vec::new()
    } else {
        common.search.properties.clone()
    };

    CheckView {
        verbose: common.output.verbose,
        properties,
        shows_first: common.show == Some(Show::First),
        counterexamples,
        ..CheckView::default()
    }
}

/// Writes the file of `--save`, and returns its path.
///
/// The simulator cannot replay every run. So this takes the first run that it can, among the most important results.
fn save(results: &ModelCheckResults, file: &Path) -> Result<PathBuf, RunError> {
    let refused = |reason: &str| RunError::refused(format!("--save: {reason}"));
    let mut runs = results
        .selected_cells()
        .filter_map(|cell| Some((results.rank(cell), results.scenario(cell).transpose()?)));
    let (first_rank, first) = runs
        .next()
        .ok_or_else(|| refused("there is no counterexample to the selected properties"))?;

    let scenario = first.or_else(|error| {
        let mut alternatives = runs.take_while(|(rank, _)| *rank == first_rank);
        let savable = alternatives.find_map(|(_, scenario)| scenario.ok());
        savable.ok_or_else(|| refused(&error.to_string()))
    })?;
    AtomicFile::write(file, stamped(&scenario, Comment::Toml).as_bytes())?;
    Ok(file.to_owned())
}

/// Returns each counterexample as text, as JSON and, if the simulator can replay it, as a scenario.
///
/// Most probes have a counterexample by design. So a probe gets files only if it is `named`, if it fails the check,
/// or if `--show` asks for all counterexamples.
fn counterexample_files(
    results: &ModelCheckResults,
    named: &[String],
    view: &CheckView,
) -> Vec<(String, Vec<u8>)> {
    let is_wanted = |cell: &&ModelCell| {
        cell.kind != PropertyKind::Probe
            || view.counterexamples.is_some()
            || named.contains(&cell.property)
            || results.is_failure(cell)
    };

    let mut files = Vec::new();
    let mut taken_names = BTreeSet::new();
    for cell in results.selected_cells().filter(is_wanted) {
        let Some(trace) = results.trace(cell) else {
            continue;
        };

        let labels = [
            Some(cell.profile.as_str()),
            cell.condition.as_deref(),
            Some(&cell.property),
        ];
        let stem = labels.into_iter().flatten().join("-").replace(' ', "-");
        let mut name = stem.clone();
        let mut number = 1;
        while taken_names.contains(&name) {
            number += 1;
            name = format!("{stem}-{number}");
        }
        taken_names.insert(name.clone());

        let formats = [
            ("txt", Some(counterexample_text(trace, Detail::States))),
            ("json", Some(format!("{:#}\n", json!(trace)))),
            ("toml", results.scenario(cell).ok().flatten()),
        ];
        for (extension, content) in formats {
            if let Some(content) = content {
                files.push((format!("{name}.{extension}"), content.into_bytes()));
            }
        }
    }
    files
}
