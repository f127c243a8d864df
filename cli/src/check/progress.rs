//! Prints the progress of a check, at most once a second.

use std::io::Write;
use std::time::Duration;

use isrlab_checker::{Progress, SaveEvent};
use isrlab_models::check::Event;

const PRINT_INTERVAL: Duration = Duration::from_secs(1);

/// Prints a progress line at most once a second, and a final line for each search.
///
/// On a terminal each progress line overwrites the previous one. Write errors are ignored.
#[derive(Default)]
pub struct ProgressPrinter {
    /// Print only notes and warnings.
    quiet: bool,
    /// Whether the output is a terminal.
    terminal: bool,
    /// The latest report of the current search.
    last: Option<Progress>,
    /// The time of the last line, from the start of the current search.
    last_line_at: Duration,
}

impl ProgressPrinter {
    pub fn new(quiet: bool, terminal: bool) -> Self {
        Self {
            quiet,
            terminal,
            ..Self::default()
        }
    }

    pub fn print(&mut self, out: &mut dyn Write, event: Event<'_>) {
        let note = match event {
            Event::Progress { search, progress } => return self.update(out, search, progress),
            Event::Finished {
                search,
                states,
                stopped,
            } => {
                let outcome =
                    stopped.map_or("done".to_owned(), |reason| format!("stopped by {reason}"));
                self.write(out, &format!("{search}: {outcome}, {states} states"), true);
                (self.last, self.last_line_at) = (None, Duration::ZERO);
                return;
            }
            Event::Note(note) => format!("note: {note}"),
            Event::Save(SaveEvent::Resumed(states)) => {
                format!("note: {states} states came from the saved search")
            }
            Event::Save(SaveEvent::Saved(path)) => {
                format!(
                    "note: saved to {}; the same --resume continues from there",
                    path.display()
                )
            }
            Event::Save(SaveEvent::Failed { path, error }) => {
                format!(
                    "warning: failed to save the search to {}: {error}",
                    path.display()
                )
            }
        };
        let _ = writeln!(out, "{note}");
    }

    fn update(&mut self, out: &mut dyn Write, name: &str, progress: &Progress) {
        self.last = Some(*progress);
        if progress.elapsed.saturating_sub(self.last_line_at) >= PRINT_INTERVAL {
            self.last_line_at = progress.elapsed;
            let pending = progress
                .pending
                .map_or(String::new(), |n| format!(", {n} in the queue"));
            let left = progress.left.map_or(String::new(), |states| {
                let seconds = states as f64 / progress.states_per_second().max(1.0);
                format!(", about {} left ({})", rounded(states), rough_time(seconds))
            });
            self.write(
                out,
                &format!("{name}: {} states{pending}{left}", progress.states),
                false,
            );
        }
    }

    fn write(&self, out: &mut dyn Write, line: &str, is_final: bool) {
        if self.quiet {
            return;
        }
        let details = self.last.map_or(String::new(), |progress| {
            let memory = progress
                .memory
                .map_or(String::new(), |bytes| format!(", {} MB", bytes / 1_000_000));
            let depth = if progress.depth > 0 {
                format!(", depth {}", progress.depth)
            } else {
                String::new()
            };
            format!(
                "{depth}, {:.2} s, {:.2} M states/s{memory}",
                progress.elapsed.as_secs_f64(),
                progress.states_per_second() / 1e6
            )
        });
        let _ = if self.terminal {
            // Return to the start of the line, write, and erase the rest of it.
            // A line that wraps cannot be overwritten, so only the last one may wrap.
            // `ESC[?7l` turns line wrapping off, and `ESC[?7h` turns it on again.
            let (start, end) = if is_final {
                ("", "\n")
            } else {
                ("\u{1b}[?7l", "\u{1b}[?7h")
            };
            write!(out, "\r{start}{line}{details}\u{1b}[K{end}").and_then(|()| out.flush())
        } else {
            writeln!(out, "{line}{details}")
        };
    }
}

/// Rounds down to two significant digits.
fn rounded(states: u64) -> String {
    let digits = states.max(1).ilog10().saturating_sub(1);
    let unit = 10u64.pow(digits);
    (states / unit * unit).to_string()
}

fn rough_time(seconds: f64) -> String {
    match seconds {
        ..120.0 => format!("{seconds:.0} s"),
        ..7200.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.0} h", seconds / 3600.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_the_queue_an_estimate_and_the_speed_of_this_run() {
        let mut out = Vec::new();
        let mut printer = ProgressPrinter::new(false, false);
        let progress = Progress {
            states: 9_000_000,
            resumed: 8_000_000,
            depth: 20,
            pending: Some(700),
            left: Some(301_234_567),
            memory: Some(250_000_000),
            elapsed: Duration::from_secs(2),
        };
        printer.print(
            &mut out,
            Event::Progress {
                search: "elr",
                progress: &progress,
            },
        );
        printer.print(
            &mut out,
            Event::Progress {
                search: "too soon",
                progress: &progress,
            },
        );
        let stopped = Some(isrlab_checker::StopReason::Interrupt);
        printer.print(
            &mut out,
            Event::Finished {
                search: "elr",
                states: progress.states,
                stopped,
            },
        );
        let details = "depth 20, 2.00 s, 0.50 M states/s, 250 MB";
        let expected = format!(
            "elr: 9000000 states, 700 in the queue, about 300000000 left (10 min), {details}\n\
             elr: stopped by an interrupt, 9000000 states, {details}\n"
        );
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }

    #[test]
    fn a_terminal_line_overwrites_the_previous_one() {
        let mut out = Vec::new();
        ProgressPrinter::new(false, true).print(
            &mut out,
            Event::Finished {
                search: "elr",
                states: 1,
                stopped: None,
            },
        );
        assert_eq!(out, b"\relr: done, 1 states\x1b[K\n");
    }
}
