//! `isrlab check` and `isrlab explore`.
//!
//! A *cell* is the result for one property of one model. ITF is
//! the Informal Trace Format, a JSON format for counterexamples.

mod args;
mod explore;
mod progress;

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

pub use args::{CheckArgs, ExploreArgs};
use args::{Common, Show};
use isrlab_checker::Verdict;
use isrlab_checker::trace::{Trace, itf};
use isrlab_models::check::{Cell, CheckError, Request, Results};
use isrlab_models::parameter::{Argument, Values};
use isrlab_reports::document::{CheckResults, CheckView, Counterexample, Detail, play_command};
use isrlab_runner::folder::{AtomicFile, Folder, FolderKind, Replace, write_results};
use isrlab_runner::{ExitCode, RunError, quoted};
use progress::ProgressPrinter;
use serde::Deserialize;
use serde_json::json;

use crate::args::OutputOptions;
use crate::{interrupt, output};

pub fn check(args: &CheckArgs) -> ExitCode {
    let code = args.request().and_then(|mut request| {
        request.limits.interrupt = Some(interrupt::catch());
        Ok(run(args, &request)?.0)
    });
    code.unwrap_or_else(output::failure)
}

pub fn explore(args: &ExploreArgs) -> ExitCode {
    explore::serve(args).unwrap_or_else(output::failure)
}

/// Runs a check, prints its results and writes its files.
fn run(args: &CheckArgs, request: &Request) -> Result<(ExitCode, Results), RunError> {
    let (name, common) = (args.check.name, &args.options);
    // Lock the output folder first, so that a long search does not end in an error.
    let claim = |folder| Folder::claim(folder, FolderKind::Check, name, Replace::Same);
    let folder = common.out.as_deref().map(claim).transpose()?;
    let mut printer = ProgressPrinter::new(common.quiet, std::io::stderr().is_terminal());
    let results = args.check.run(request, &mut |event| {
        printer.print(&mut std::io::stderr(), event)
    });
    let results = match results {
        Err(error @ CheckError::Contradiction(_)) => {
            output::error(&error.to_string());
            return Ok((ExitCode::Bug, Results::default()));
        }
        results => results.map_err(|error| RunError::refused(error.to_string()))?,
    };
    let write_result = write_counterexamples(common, &results);

    let check_code = exit_code(&results, common.strict);
    let mut data = json!(results);
    data["exit_code"] = json!(check_code as u8);
    data["strict"] = json!(common.strict);
    data["counterexample_command"] = json!(counterexample_command(args, &request.values, &results));
    let report = CheckResults::deserialize(&data).expect("reports read what models write");
    let mut document = report.document(&view(common));
    let results_json = format!("{data}\n");
    document.data = data;
    let output_options = OutputOptions {
        junit: common.junit.clone(),
        format: common.format,
        quiet: false,
    };
    let code = output_options.report(&document, Ok(report.cases()), check_code);

    let mut scenario = write_result.as_ref().ok().cloned().flatten();
    if let Some(folder) = folder {
        let tables = [
            (CheckResults::FILE, results_json.into_bytes()),
            ("results.csv", report.csv()),
        ];
        let files = tables
            .map(|(name, bytes)| (name.to_owned(), bytes))
            .into_iter();
        let counterexamples = counterexample_files(&results, false);
        scenario = scenario.or(first_scenario(folder.path(), &counterexamples));
        let files = files.chain(counterexamples).collect();
        write_results(
            &folder,
            FolderKind::Check,
            name,
            &command_line(),
            check_code as u8,
            files,
        )?;
        let path = folder.path().display();
        output::note(&format!(
            "Wrote {path}; `isrlab report {path}` makes a page of it"
        ));
    }
    if !common.quiet {
        note_how_to_play(common, &results, scenario.as_deref());
    }
    if let Err(error) = write_result {
        output::error(&error.to_string());
        return Ok((ExitCode::worst([code, ExitCode::Inconclusive]), results));
    }
    Ok((code, results))
}

/// Prints the command that opens the `saved` scenario, or else how to save the counterexample that was shown.
fn note_how_to_play(common: &Common, results: &Results, saved: Option<&Path>) {
    let can_save = |cell: &Cell| {
        cell.verdict == Verdict::Violated && matches!(results.scenario(cell), Ok(Some(_)))
    };
    if let Some(file) = saved {
        let command = play_command(file);
        output::note(&format!("Watch a counterexample in the browser: {command}"));
    } else if common.save.is_none()
        && !common.properties.is_empty()
        && results.selected_cells().next().is_some_and(can_save)
    {
        output::note(
            "To watch it in the browser, add --save run.toml, and then: isrlab play run.toml",
        );
    }
}

fn exit_code(results: &Results, strict: bool) -> ExitCode {
    if results.fails() {
        ExitCode::Violated
    } else if results.reports.iter().any(|report| !report.is_complete()) {
        ExitCode::Inconclusive
    } else if results.matrix.is_empty() {
        ExitCode::NothingRan
    } else if results.lacks_required || strict && !results.untested.is_empty() {
        ExitCode::Inconclusive
    } else {
        ExitCode::Held
    }
}

/// Returns the command that shows the most important counterexample.
fn counterexample_command(args: &CheckArgs, values: &Values, results: &Results) -> Option<String> {
    let cell = results
        .selected_cells()
        .find(|cell| cell.verdict == Verdict::Violated)?;
    // `--fixed` adds a suffix that `--rule` does not accept.
    let rule = cell.rule.trim_end_matches("-fixed");
    let mut command = format!("isrlab check {}", results.check);
    let mut parameters = args.check.parameters;
    // The name of a rule is not that of its file, and `--set` may name each of the rules.
    if !values.definitions.has_rules() {
        command += &format!(" --rule {rule}");
        parameters = &parameters[1..];
    }
    for name in parameters.iter().map(|parameter| parameter.name) {
        match &cell.condition {
            Some(condition) if name == "condition" => {
                command += &format!(" --condition {condition}")
            }
            _ => command.extend(values.arguments(name).map(|argument| match argument {
                Argument::Number(value) => format!(" --{name} {value}"),
                Argument::Name(value) => format!(" --{name} {}", quoted(value)),
                Argument::Flag => format!(" --{name}"),
            })),
        }
    }
    Some(format!("{command} --property {}", cell.property))
}

fn view(common: &Common) -> CheckView {
    let counterexamples = common.show.and_then(|show| match show {
        Show::None => None,
        Show::Ends => Some(Detail::Conclusion),
        Show::Story => Some(Detail::Story),
        Show::Steps => Some(Detail::Changes),
        Show::Full => Some(Detail::States),
    });
    let properties = if common.show == Some(Show::None) {
        Vec::new()
    } else {
        common.properties.clone()
    };
    CheckView {
        full: common.full,
        properties,
        counterexamples,
    }
}

/// Writes the files of `--traces` and `--save`. Returns the path of the most important scenario among them.
fn write_counterexamples(common: &Common, results: &Results) -> Result<Option<PathBuf>, RunError> {
    let mut first = None;
    if let Some(folder) = &common.traces {
        std::fs::create_dir_all(folder)
            .map_err(|source| RunError::io("create folder", folder, source))?;
        let files = counterexample_files(results, true);
        first = first_scenario(folder, &files);
        for (name, content) in files {
            AtomicFile::write(&folder.join(name), &content)?;
        }
    }
    if let Some(file) = &common.save {
        let scenario = results
            .selected_cells()
            .find_map(|cell| results.scenario(cell).transpose());
        let scenario = scenario
            .ok_or_else(|| {
                RunError::refused("--save: there is no counterexample to the selected properties")
            })?
            .map_err(|error| RunError::refused(format!("--save: {error}")))?;
        AtomicFile::write(file, scenario.as_bytes())?;
    }
    Ok(common.save.clone().or(first))
}

fn first_scenario(folder: &Path, files: &[(String, Vec<u8>)]) -> Option<PathBuf> {
    let (name, _) = files.iter().find(|(name, _)| name.ends_with(".toml"))?;
    Some(folder.join(name))
}

/// Returns each counterexample as text and, if the simulator can replay it, as a scenario. `machine_readable` adds JSON
/// and ITF.
fn counterexample_files(results: &Results, machine_readable: bool) -> Vec<(String, Vec<u8>)> {
    let text = |trace: &Trace| {
        Counterexample::deserialize(json!(trace))
            .expect("a trace")
            .text(Detail::States)
    };
    let (mut files, mut names) = (Vec::new(), BTreeSet::new());
    for cell in results.selected_cells() {
        let Some(trace) = results.trace(cell) else {
            continue;
        };
        let labels = [
            Some(cell.rule.as_str()),
            cell.condition.as_deref(),
            Some(cell.property),
        ];
        let stem = labels.into_iter().flatten().collect::<Vec<_>>().join("-");
        let mut candidates = [stem.clone()]
            .into_iter()
            .chain((2..).map(|number| format!("{stem}-{number}")));
        let name = candidates
            .find(|name| names.insert(name.clone()))
            .expect("some number is free");
        let formats = [
            ("txt", Some(text(trace))),
            (
                "json",
                machine_readable.then(|| format!("{:#}\n", json!(trace))),
            ),
            ("itf.json", machine_readable.then(|| itf::render(trace))),
            ("toml", results.scenario(cell).ok().flatten()),
        ];
        for (extension, content) in formats {
            files.extend(
                content.map(|content| (format!("{name}.{extension}"), content.into_bytes())),
            );
        }
    }
    files
}

/// Returns the command line without the options that do not affect results.
fn command_line() -> String {
    let args = std::env::args_os()
        .skip(1)
        .map(|arg| arg.to_string_lossy().into_owned());
    command_without_neutral_options(args)
}

fn command_without_neutral_options(args: impl IntoIterator<Item = String>) -> String {
    const WITH_VALUE: [&str; 7] = [
        "--out",
        "--resume",
        "--threads",
        "--junit",
        "--traces",
        "--save",
        "--format",
    ];
    let mut words = vec!["isrlab".to_owned()];
    let mut args = args.into_iter();
    while let Some(arg) = args.next() {
        if WITH_VALUE.contains(&arg.as_str()) {
            args.next();
        } else if !matches!(arg.as_str(), "--quiet" | "-q")
            && !WITH_VALUE.iter().any(|option| {
                arg.strip_prefix(option)
                    .is_some_and(|rest| rest.starts_with('='))
            })
        {
            words.push(quoted(&arg));
        }
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_command_omits_options_that_do_not_affect_results() {
        let words = "check isr --rule pre-4485 --out a --threads=2 -q --strict --format json";
        let command = command_without_neutral_options(words.split(' ').map(str::to_owned));
        assert_eq!(command, "isrlab check isr --rule pre-4485 --strict");
    }
}
