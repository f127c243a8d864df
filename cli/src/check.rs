//! `isrlab check` and `isrlab explore`.

use crate::args::{Format, Wanted};
use crate::{interrupt, output};
use isrlab_models::check::{self, Answers, CheckArgs, Common, Show};
use isrlab_models::trace::{Trace, itf};
use isrlab_reports::document::{CheckResults, CheckView, Counterexample, Detail};
use isrlab_reports::folder::{Folder, FolderKind, Replace, WholeFile, write_results};
use isrlab_reports::run::quoted;
use isrlab_reports::{ExitCode, ReportError};
use serde::Deserialize;
use serde_json::json;
use std::io::IsTerminal;

pub fn check(args: CheckArgs) -> ExitCode {
    try_check(args).unwrap_or_else(|error| output::failure(&error))
}

fn try_check(mut args: CheckArgs) -> Result<ExitCode, ReportError> {
    args.common.terminal = std::io::stderr().is_terminal();
    let (name, common) = (args.check.name, &args.common);
    // Minutes of work must not end with a folder that cannot be used.
    let claim = |folder| Folder::claim(folder, FolderKind::Check, name, Replace::Same);
    let folder = common.out.as_deref().map(claim).transpose()?;
    let answers = check::answer(&args, Some(interrupt::catch()), &mut std::io::stderr().lock());
    let mut answers = answers.map_err(ReportError::refused)?;
    let written = write_counterexamples(common, &answers);
    answers.drop_similar_counterexamples();

    let data = json!(answers);
    let results = CheckResults::deserialize(&data).expect("reports read what models write");
    let mut document = results.document(&view(common));
    let stored = format!("{data}\n");
    document.data = data;
    let code = match answers.exit_code {
        check::exit::OK => ExitCode::Held,
        check::exit::VIOLATED => ExitCode::Violated,
        check::exit::NOTHING => ExitCode::NothingRan,
        _ => ExitCode::Inconclusive,
    };
    let format = if common.format == check::Format::Json { Format::Json } else { Format::Text };
    let wanted = Wanted { junit: common.junit.clone(), format, quiet: false };
    let code = wanted.report(&document, Ok(results.cases()), code);

    if let Some(folder) = folder {
        let tables = [(CheckResults::FILE, stored.into_bytes()), ("results.csv", results.csv())];
        let files = tables.map(|(name, bytes)| (name.to_owned(), bytes)).into_iter();
        let files = files.chain(counterexample_files(&answers, &[], false)).collect();
        write_results(&folder, FolderKind::Check, name, &asked(), answers.exit_code, files)?;
        let path = folder.path().display();
        output::note(&format!("Wrote {path}; `isrlab report {path}` makes a page of it"));
    }
    Ok(match written {
        Ok(()) => code,
        Err(error) => {
            output::error(&error);
            // A violation was still found.
            if code == ExitCode::Violated { code } else { ExitCode::Inconclusive }
        }
    })
}

fn view(common: &Common) -> CheckView {
    let (properties, counterexamples) = match common.show {
        None => (common.claims.clone(), None),
        Some(Show::None) => (Vec::new(), None),
        Some(Show::Ends) => (common.claims.clone(), Some(Detail::Conclusion)),
        Some(Show::Steps) => (common.claims.clone(), Some(Detail::Changes)),
        Some(Show::Full) => (common.claims.clone(), Some(Detail::States)),
    };
    CheckView { full: common.full, properties, counterexamples }
}

/// Writes the files of `--traces` and `--save`.
fn write_counterexamples(common: &Common, answers: &Answers) -> Result<(), String> {
    if let Some(folder) = &common.traces {
        let failed = |source| ReportError::io("create folder", folder, source).to_string();
        std::fs::create_dir_all(folder).map_err(failed)?;
        for (name, content) in counterexample_files(answers, &common.claims, true) {
            WholeFile::write(&folder.join(name), &content).map_err(|error| error.to_string())?;
        }
    }
    if let Some(file) = &common.save {
        let scenario = answers.first_scenario(&common.claims).map_err(|error| format!("--save: {error}"))?;
        WholeFile::write(file, scenario.as_bytes()).map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Returns each counterexample as text and, if the simulator can replay it, as a scenario. `for_programs` adds JSON
/// and ITF.
fn counterexample_files(
    answers: &Answers,
    properties: &[String],
    for_programs: bool,
) -> Vec<(String, Vec<u8>)> {
    let text =
        |trace: &Trace| Counterexample::deserialize(json!(trace)).expect("a trace").text(Detail::States);
    let mut files = Vec::new();
    for (name, cell, trace) in answers.counterexamples(properties) {
        let formats = [
            ("txt", Some(text(trace))),
            ("json", for_programs.then(|| format!("{:#}\n", json!(trace)))),
            ("itf.json", for_programs.then(|| itf::render(trace))),
            ("toml", (cell.scenario)(Some(trace)).ok().flatten()),
        ];
        for (extension, content) in formats {
            files.extend(content.map(|content| (format!("{name}.{extension}"), content.into_bytes())));
        }
    }
    files
}

/// The command line without options that no answer depends on.
fn asked() -> String {
    let args = std::env::args_os().skip(1).map(|arg| arg.to_string_lossy().into_owned());
    command_of(args)
}

fn command_of(args: impl IntoIterator<Item = String>) -> String {
    const WITH_VALUE: [&str; 7] =
        ["--out", "--resume", "--threads", "--junit", "--traces", "--save", "--format"];
    let mut words = vec!["isrlab".to_owned()];
    let mut args = args.into_iter();
    while let Some(arg) = args.next() {
        if WITH_VALUE.contains(&arg.as_str()) {
            args.next();
        } else if !matches!(arg.as_str(), "--quiet" | "-q")
            && !WITH_VALUE
                .iter()
                .any(|option| arg.strip_prefix(option).is_some_and(|rest| rest.starts_with('=')))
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
    fn the_command_is_what_was_asked_and_not_how() {
        let words = "check isr --rule pre-4485 --out a --threads=2 -q --strict --format json";
        let command = command_of(words.split(' ').map(str::to_owned));
        assert_eq!(command, "isrlab check isr --rule pre-4485 --strict");
    }
}
