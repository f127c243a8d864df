//! `isrlab check` and `isrlab explore`.

use crate::{interrupt, output};
use isrlab_models::check::{CheckArgs, run};
use isrlab_reports::folder::{Folder, FolderKind, Replace, write_results};
use isrlab_reports::run::quoted;
use std::io::{ErrorKind, IsTerminal, Write};

/// Runs a check; returns the exit code.
pub fn check(args: CheckArgs) -> u8 {
    try_check(args).unwrap_or_else(|error| output::failure(&error) as u8)
}

fn try_check(mut args: CheckArgs) -> Result<u8, isrlab_reports::ReportError> {
    args.common.terminal = std::io::stderr().is_terminal();
    // Minutes of work must not end with a folder that cannot be used.
    let claim = |folder| Folder::claim(folder, FolderKind::Check, args.check.name, Replace::Same);
    let folder = args.common.out.as_deref().map(claim).transpose()?;
    let mut out = Answer { out: std::io::stdout().lock() };
    let outcome = run(&args, Some(interrupt::catch()), &mut out, &mut std::io::stderr().lock());
    if let (Some(folder), false) = (folder, outcome.files.is_empty()) {
        write_results(&folder, FolderKind::Check, args.check.name, &asked(), outcome.code, outcome.files)?;
        let path = folder.path().display();
        output::note(&format!("Wrote {path}; `isrlab report {path}` makes a page of it"));
    }
    Ok(outcome.code)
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

/// Standard output. A reader that closes the pipe early is no error.
struct Answer<'a> {
    out: std::io::StdoutLock<'a>,
}

impl Write for Answer<'_> {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        match self.out.write(bytes) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(bytes.len()),
            result => result,
        }
    }

    fn flush(&mut self) -> std::io::Result<()> {
        match self.out.flush() {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            result => result,
        }
    }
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
