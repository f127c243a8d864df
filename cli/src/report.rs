//! `isrlab report`.

use std::path::PathBuf;

use clap::Args;
use isrlab_reports::output::folder_page;
use isrlab_runner::folder::{AtomicFile, REPORT_FILE};
use isrlab_runner::{ExitCode, RunError};
use serde_json::json;

use crate::args::Format;
use crate::output::{self, Error};
use crate::progress::with_progress;

#[derive(Debug, Args)]
pub struct ReportArgs {
    /// Output folder of `isrlab replay`, `isrlab sweep`, `isrlab fuzz` or `isrlab check … --out DIR`
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Output file [default: report.html in the folder]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Output format
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// Print only errors
    #[arg(long, short)]
    quiet: bool,
}

/// Writes the page of a folder and prints its path.
pub fn report(args: &ReportArgs) -> Result<ExitCode, Error> {
    let (kind, page) = with_progress(!args.quiet, |control| folder_page(&args.folder, control))?;
    let path = args
        .out
        .clone()
        .unwrap_or_else(|| args.folder.join(REPORT_FILE));
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)
            .map_err(|source| RunError::io("create folder", folder, source))?;
    }
    AtomicFile::write(&path, page.as_bytes())?;
    let path = path.display().to_string();
    let text = match args.format {
        Format::Json => format!(
            "{:#}\n",
            json!({ "report": path, "kind": kind, "bytes": page.len() })
        ),
        Format::Text if args.quiet => String::new(),
        Format::Text => format!("{path}\n"),
    };
    Ok(output::result(&text, ExitCode::Held))
}
