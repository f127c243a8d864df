//! `isrlab init`: writes a short scenario that a user can start from.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::PathBuf;

use isrlab_runner::{ExitCode, RunError, quoted_path};
use isrlab_scenarios::STARTER;

use crate::output;

#[derive(Debug, clap::Args)]
pub(crate) struct InitArgs {
    /// The file to create. It must end in .toml, and must not exist
    #[arg(default_value = "mine.toml")]
    file: PathBuf,
}

/// Creates the file, and prints the command that runs it. Never replaces an existing file.
pub(crate) fn init(InitArgs { file: path }: &InitArgs) -> Result<ExitCode, RunError> {
    let name = path.display().to_string();
    let refuse = |problem| {
        RunError::refused(format!(
            "{name} {problem}; give a new name, as in `isrlab init orders.toml`"
        ))
    };

    // Other commands could take a bare name for a built-in scenario.
    if !name.ends_with(".toml") {
        return Err(refuse("does not end in .toml"));
    }

    let mut file = File::create_new(path).map_err(|source| match source.kind() {
        ErrorKind::AlreadyExists => refuse("already exists"),
        _ => RunError::io("create", path)(source),
    })?;
    if let Err(source) = file.write_all(STARTER.as_bytes()) {
        // A part of the file would lack the expectations.
        let _ = fs::remove_file(path);
        return Err(RunError::io("write", path)(source));
    }

    let text = format!(
        "Wrote {name}. Run it with\n  isrlab replay {}\n",
        quoted_path(&name)
    );
    Ok(output::result(&text, ExitCode::Held))
}
