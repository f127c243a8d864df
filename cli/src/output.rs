//! Prints the text of all commands. Results go to standard output, everything else to standard error.
//!
//! Text from logs and scenarios can contain terminal control codes, and commands for GitHub Actions.
//! This module escapes them in all that it prints.

use std::borrow::Cow;
use std::io::{self, ErrorKind, Write};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use console::Style;
use isrlab_reports::document::{Headline, Mark};
use isrlab_runner::{ExitCode, RunError};
use isrlab_scenarios::printable;
use serde_json::{Value, json};

/// The reason why a command failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) enum Error {
    Runner(#[from] RunError),
    Scenario(#[from] isrlab_scenarios::LoadError),
    Logs(#[from] isrlab_logs::Error),
    /// A run on real brokers failed.
    Real(#[from] isrlab_validation::Error),
    /// The command chose the exit code and the message itself.
    #[error("{1}")]
    Other(ExitCode, String),
}

impl Error {
    pub(crate) fn exit_code(&self) -> ExitCode {
        match self {
            Error::Runner(error) => error.exit_code(),
            Error::Logs(isrlab_logs::Error::Read { .. }) => ExitCode::Inconclusive,
            Error::Real(error) => error.exit_code(),
            Error::Other(code, _) => *code,
            _ => ExitCode::BadInput,
        }
    }

    /// Returns the message, and for a mistake in a scenario also its place and the accepted values.
    pub(crate) fn json(&self) -> Value {
        let Error::Scenario(error) = self else {
            return json!({ "message": self.to_string() });
        };
        json!({
            "file": error.file,
            "line": error.position.map(|position| position.line),
            "column": error.position.map(|position| position.column),
            "key": error.key,
            "message": error.message,
            "accepted": error.accepted,
            "help": error.help,
        })
    }
}

/// Escapes control codes and workflow commands. GitHub obeys `::` at the start of a line, and `##[` anywhere.
fn escape(text: &str) -> Cow<'_, str> {
    let printable = printable::escape(text);
    // A trace is long, and rarely needs a copy. `str::contains` would be compiled with this package, which is not optimised.
    let has = |part: &[u8]| memchr::memmem::find(printable.as_bytes(), part).is_some();
    if !has(b"::") && !has(b"##[") {
        return printable;
    }

    let mut escaped = String::with_capacity(text.len());
    for line in printable.split_inclusive('\n') {
        if line.trim_start().starts_with("::") {
            escaped += &line.replacen(':', "\\u003a", 1);
        } else {
            escaped += line;
        }
    }
    escaped.replace("##[", "##\\u005b").into()
}

static IS_PRINTING: AtomicBool = AtomicBool::new(false);

/// Whether a write to standard output is under way. It lasts until the reader has room for the text.
pub(crate) fn is_printing() -> bool {
    IS_PRINTING.load(Ordering::Relaxed)
}

/// Writes text that is already escaped to standard output.
fn write_stdout(text: &str) -> io::Result<()> {
    IS_PRINTING.store(true, Ordering::Relaxed);
    let written = io::stdout().write_all(text.as_bytes());
    IS_PRINTING.store(false, Ordering::Relaxed);
    written
}

/// Prints whole lines of a long result, which has more to come.
pub(crate) fn lines(text: &str) -> io::Result<()> {
    write_stdout(&escape(text))
}

/// Prints a result and returns `code`, or [`ExitCode::Inconclusive`] if printing fails.
/// A reader that closed the pipe is not an error.
pub(crate) fn result(text: &str, code: ExitCode) -> ExitCode {
    print(&escape(text), code)
}

/// Prints a result like [`result`]. A terminal shows the marks of its checks and its `verdict` in colour.
pub(crate) fn judged_result(text: &str, verdict: Option<&Headline>, code: ExitCode) -> ExitCode {
    let escaped = escape(text);
    match verdict {
        Some(verdict) if console::colors_enabled() => print(&coloured(&escaped, verdict), code),
        _ => print(&escaped, code),
    }
}

/// Colours each mark that starts a line, and the first word of the last paragraph if that is the `verdict`.
fn coloured(text: &str, verdict: &Headline) -> String {
    let paint_start = |line: &str, start: &str, mark: Mark| {
        let rest = line.strip_prefix(start)?;
        let style = match mark {
            Mark::Ok => Style::new().green(),
            Mark::Failed => Style::new().red(),
            Mark::Warning | Mark::Inconclusive => Style::new().yellow(),
            Mark::Unmarked => Style::new(),
        };
        Some(format!("{}{rest}", style.bold().apply_to(start)))
    };

    let marks = [Mark::Ok, Mark::Warning, Mark::Failed, Mark::Inconclusive];
    let (body, last) = text.split_at(text.rfind("\n\n").map_or(0, |end| end + "\n\n".len()));
    let lines = body.split_inclusive('\n').map(|line| {
        let mut painted = marks
            .iter()
            .filter_map(|&mark| paint_start(line, mark.symbol(), mark));
        painted.next().unwrap_or(line.to_owned())
    });
    let last = paint_start(last, verdict.word(), verdict.mark()).unwrap_or(last.to_owned());
    lines.chain([last]).collect()
}

/// Writes text that is already escaped.
fn print(text: &str, code: ExitCode) -> ExitCode {
    match write_stdout(text).and_then(|()| io::stdout().flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            self::error(&format!("failed to print the result: {error}"));
            ExitCode::Inconclusive
        }
        _ => code,
    }
}

/// Prints an error. A failure to write it is ignored.
pub(crate) fn error(message: &str) {
    note(&format!("error: {message}"));
}

/// Prints a line to standard error.
pub(crate) fn note(message: &str) {
    let _ = writeln!(io::stderr(), "{}", escape(message));
}

/// The notes that [`input_note`] has printed, in order.
static INPUT_NOTES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Prints a note on the input, such as an ignored setting, and keeps it for the report. A note appears once.
pub(crate) fn input_note(text: &str) {
    if !input_notes().iter().any(|earlier| earlier == text) {
        note(&format!("note: {text}"));
        keep_input_note(text);
    }
}

/// Keeps a note on the input for the report, without printing it.
pub(crate) fn keep_input_note(text: &str) {
    let mut notes = INPUT_NOTES.lock().expect("no thread has panicked");
    notes.push(text.to_owned());
}

/// Returns the notes of [`input_note`] so far.
pub(crate) fn input_notes() -> Vec<String> {
    INPUT_NOTES.lock().expect("no thread has panicked").clone()
}

/// Prints one of isrlab's own workflow commands to standard error.
pub(crate) fn annotation(command: &str) {
    let _ = writeln!(io::stderr(), "{}", printable::escape(command));
}
