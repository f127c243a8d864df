//! `isrlab report`.

use crate::args::{Format, ReportArgs};
use crate::progress::Bar;
use crate::{interrupt, output};
use isrlab_reports::folder::{FolderKind, REPORT_FILE, AtomicFile};
use isrlab_runner::{Control};
use isrlab_reports::{ExitCode, ReportError};
use serde_json::json;
use std::path::{Path, PathBuf};

/// Writes the page of a folder and prints where it is.
pub fn report(args: &ReportArgs) -> ExitCode {
    match write(args) {
        Ok((path, kind, bytes)) => {
            let path = path.display().to_string();
            let text = match args.format {
                Format::Json => format!("{:#}\n", json!({ "report": path, "kind": kind, "bytes": bytes })),
                Format::Text if args.quiet => String::new(),
                Format::Text => format!("{path}\n"),
            };
            output::result(&text, ExitCode::Held)
        }
        Err(error) => output::failure(&error),
    }
}

fn write(args: &ReportArgs) -> Result<(PathBuf, FolderKind, usize), ReportError> {
    let bar = Bar::new(!args.quiet);
    let stop = interrupt::catch();
    let control = Control { stop: &stop, progress: &|progress| bar.update(progress) };
    let page = isrlab_reports::output::folder_page(&args.folder, control);
    bar.finish();
    let (kind, page) = page?;
    let path = args.out.clone().unwrap_or_else(|| args.folder.join(REPORT_FILE));
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder).map_err(|source| ReportError::io("create folder", folder, source))?;
    AtomicFile::write(&path, page.as_bytes())?;
    Ok((path, kind, page.len()))
}
