//! `isrlab logs`.

use crate::args::{Format, LogsArgs};
use crate::progress::Bar;
use crate::{interrupt, library, output, replay};
use isrlab_reports::folder::{Folder, FolderKind, Replace, AtomicFile, write_results};
use isrlab_reports::logs::{Logs, Settings, Trial};
use isrlab_runner::{Control, quoted};
use isrlab_reports::{ExitCode, ReportError, document};
use std::path::{Path, PathBuf};

pub fn logs(args: &LogsArgs) -> ExitCode {
    let mut settings = Settings::default();
    if !args.properties.is_empty() {
        match Settings::read(&args.properties, &args.profile) {
            Ok((read, properties)) => {
                settings = read;
                replay::note_unused(properties);
            }
            Err(diagnostics) => return library::refuse(&diagnostics),
        }
    }
    try_logs(args, settings).unwrap_or_else(|error| output::failure(&error))
}

fn try_logs(args: &LogsArgs, settings: Settings) -> Result<ExitCode, ReportError> {
    if let Some(path) = &args.to_scenario {
        check_new(path, args)?;
    }
    if args.follow && args.files.contains(&PathBuf::from("-")) {
        let problem = "--follow: standard input cannot be followed; name the log files";
        return Err(ReportError::refused(problem));
    }
    let mut logs = Logs::read_with(&args.files, settings)?;
    let min_isr = args.min_insync_replicas.map(|least| least as usize);
    let trials = if args.what_if.is_empty() { Ok(Vec::new()) } else { try_changes(&logs, args, min_isr) };
    let (found, code) = document::logs(&logs, min_isr, trials.as_deref().unwrap_or_default());
    let text = match args.format {
        Format::Text => found.text(),
        Format::Json => found.json(),
    };
    let code = output::result(&text, code);
    // What the logs say was worth printing all the same.
    trials?;
    if args.follow {
        output::note("Waiting for new lines; Ctrl-C stops.");
        logs.follow(&interrupt::catch(), &mut std::io::stdout())?;
    }
    if let Some(folder) = &args.out {
        let replace = if args.force { Replace::Any } else { Replace::Same };
        let folder = Folder::claim(folder, FolderKind::Logs, "", replace)?;
        let name = |file: &PathBuf| quoted(&file.to_string_lossy());
        let properties = args.properties.iter().map(|file| format!("--properties {}", name(file)));
        let files: Vec<String> = args.files.iter().map(name).chain(properties).collect();
        let command = format!("isrlab logs {}", files.join(" "));
        write_results(
            &folder,
            FolderKind::Logs,
            "",
            &command,
            code as u8,
            document::logs_files(&logs, &found),
        )?;
        output::note(&format!("Wrote {0}; {0}/report.html shows the timeline", folder.path().display()));
    }
    if let Some(path) = &args.to_scenario {
        let scenario = logs.scenario(&args.profile, min_isr);
        let scenario =
            scenario.map_err(|problem| ReportError::refused(format!("--to-scenario: {problem}")))?;
        AtomicFile::write(path, scenario.as_bytes())?;
        if args.what_if.is_empty() {
            logs.assumptions(&args.profile).into_iter().for_each(output::note);
        }
        output::note(&format!("Wrote {0}; isrlab replay {0} simulates it", path.display()));
    }
    Ok(code)
}

fn try_changes(logs: &Logs, args: &LogsArgs, min_isr: Option<usize>) -> Result<Vec<Trial>, ReportError> {
    let bar = Bar::new(true);
    let stop = interrupt::catch();
    let control = Control { stop: &stop, progress: &|progress| bar.update(progress) };
    let trials = logs.trials(&args.what_if, &args.profile, min_isr, control);
    bar.finish();
    trials
}

/// A scenario must not replace a log, nor one that somebody has edited.
fn check_new(path: &Path, args: &LogsArgs) -> Result<(), ReportError> {
    let same = |file: &PathBuf| matches!((file.canonicalize(), path.canonicalize()), (Ok(one), Ok(other)) if one == other);
    let problem = if args.files.iter().any(same) {
        "is one of the logs; choose another file"
    } else if args.properties.iter().any(same) {
        "is one of the properties files; choose another file"
    } else if path.exists() && !args.force {
        "exists; choose another file, or replace it with --force"
    } else {
        return Ok(());
    };
    Err(ReportError::refused(format!("--to-scenario: {} {problem}", path.display())))
}
