//! Prints the progress of a check, at most once a second.

use std::io::Write;
use std::time::Duration;

use isrlab_models::check::Progress;

const PRINT_INTERVAL: Duration = Duration::from_secs(1);

/// Prints a progress line at most once a second, and a final line.
///
/// On a terminal each progress line overwrites the previous one. Write errors are ignored.
#[derive(Default)]
pub struct ProgressPrinter {
    quiet: bool,
    /// Whether the output is a terminal.
    terminal: bool,
    /// The time of the last line, from the start of the searches.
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

    pub fn print(&mut self, out: &mut dyn Write, progress: Progress) {
        let Progress {
            finished,
            searches,
            states,
            elapsed,
        } = progress;
        let is_final = finished == searches;
        if self.quiet || !is_final && elapsed < self.last_line_at + PRINT_INTERVAL {
            return;
        }
        self.last_line_at = if is_final { Duration::ZERO } else { elapsed };
        let seconds = elapsed.as_secs_f64();
        let line = format!(
            "{finished} of {searches} searches: {}{states} states, {seconds:.2} s, {:.0} states/s",
            if is_final { "ended, " } else { "" },
            states as f64 / seconds.max(1e-3)
        );
        let _ = if self.terminal {
            // Return to the start of the line, write, and erase the rest of it.
            // A line that wraps cannot be overwritten, so only the last one may wrap.
            // `ESC[?7l` turns line wrapping off, and `ESC[?7h` turns it on again.
            let (start, end) = if is_final {
                ("", "\n")
            } else {
                ("\u{1b}[?7l", "\u{1b}[?7h")
            };
            write!(out, "\r{start}{line}\u{1b}[K{end}").and_then(|()| out.flush())
        } else {
            writeln!(out, "{line}")
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(terminal: bool, finished: &[usize]) -> String {
        let (mut out, mut printer) = (Vec::new(), ProgressPrinter::new(false, terminal));
        for &finished in finished {
            let progress = Progress {
                finished,
                searches: 2,
                states: 1_000_000,
                elapsed: Duration::from_secs(2),
            };
            printer.print(&mut out, progress);
        }
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn only_the_final_line_may_follow_within_a_second() {
        assert_eq!(
            printed(false, &[0, 1, 2]),
            "0 of 2 searches: 1000000 states, 2.00 s, 500000 states/s\n\
             2 of 2 searches: ended, 1000000 states, 2.00 s, 500000 states/s\n"
        );
    }

    #[test]
    fn a_terminal_line_overwrites_the_previous_one() {
        assert_eq!(
            printed(true, &[2]),
            "\r2 of 2 searches: ended, 1000000 states, 2.00 s, 500000 states/s\x1b[K\n"
        );
    }
}
