//! `isrlab logs`: reports the ISR changes, elections and truncations in the logs of real brokers.

use std::path::PathBuf;

use clap::Args;
use isrlab_logs::Logs;
use isrlab_runner::folder::{CommandKind, Manifest};
use isrlab_runner::{ExitCode, quoted_path};
use itertools::Itertools;

use crate::args::{Format, Overwrite};
use crate::output::{self, Error};

#[derive(Debug, Args)]
pub(crate) struct LogsArgs {
    /// Logs of brokers and controllers (server.log, controller.log, state-change.log), in any order,
    /// also compressed, or folders with them; `-` reads standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Write the CSV tables and the timeline of a replay, and report.html, to this folder
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    overwrite: Overwrite,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Print all tables, and the errors and warnings
    #[arg(long, short)]
    verbose: bool,
}

/// Reads the logs, writes the files of `--out`, and prints the report.
pub(crate) fn logs(args: &LogsArgs) -> Result<ExitCode, Error> {
    isrlab_settings::FileKind::Log.check_any(&args.files)?;
    let logs = Logs::read(&args.files)?;
    let code = if logs.is_empty() {
        ExitCode::NothingRan
    } else {
        ExitCode::Held
    };

    crate::progress::set_activity("writing the report");
    if let Some(folder) = &args.out {
        let mut names = args
            .files
            .iter()
            .map(|file| quoted_path(&file.to_string_lossy()));
        let command = format!("isrlab logs {}", names.join(" "));
        let mut folder = crate::folder::claim(
            folder,
            Manifest::new(CommandKind::Logs, "", command),
            args.overwrite.in_folder(Some(folder)),
        )?;

        isrlab_log_reports::write_files(&logs, |name| folder.add(name))?;
        isrlab_reports::table::declare_change_texts(&mut folder);
        folder.finish(code)?;
        output::note(&format!(
            "Wrote the CSV files and report.html to {}",
            folder.path().display()
        ));
    }

    let document = isrlab_log_reports::document(&logs);
    let text = match args.format {
        Format::Text if args.verbose => document.verbose_text(),
        format => format.render(&document),
    };
    let printed = output::result(&text, code);
    if printed != code {
        crate::folder::show_error("the result could not be printed", printed);
    }
    Ok(printed)
}
