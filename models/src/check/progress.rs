//! Progress, once a second at most.

use std::io::Write;
use std::time::Duration;

use crate::checker::{Progress, StopReason};

const PERIOD: Duration = Duration::from_secs(1);

/// Writes the progress of one search after another: a line each time, or on a terminal one line that is
/// overwritten.
pub struct Ticker<'a> {
    pub(super) out: &'a mut dyn Write,
    pub(super) quiet: bool,
    pub(super) terminal: bool,
    pub(super) last: Option<Progress>,
    pub(super) written: Duration,
}

impl Ticker<'_> {
    /// Reports the search of that name, if the last report is a second old.
    pub fn tick(&mut self, name: &str, progress: &Progress) {
        self.last = Some(*progress);
        if progress.elapsed.saturating_sub(self.written) >= PERIOD {
            self.written = progress.elapsed;
            let pending = progress.pending.map_or(String::new(), |n| format!(", {n} in the queue"));
            let left = progress.left.map_or(String::new(), |states| {
                let seconds = states as f64 / progress.states_per_second().max(1.0);
                format!(", about {} left ({})", rounded(states), rough_time(seconds))
            });
            self.write(&format!("{name}: {} states{pending}{left}", progress.states), false);
        }
    }

    pub fn end(&mut self, name: &str, states: u64, stopped: Option<StopReason>) {
        let how = stopped.map_or("done".to_owned(), |reason| format!("stopped by {reason}"));
        self.write(&format!("{name}: {how}, {states} states"), true);
        (self.last, self.written) = (None, Duration::ZERO);
    }

    /// A failure to write progress is no reason to stop.
    fn write(&mut self, what: &str, last: bool) {
        if self.quiet {
            return;
        }
        let details = self.last.map_or(String::new(), |progress| {
            let memory = progress.memory.map_or(String::new(), |bytes| format!(", {} MB", bytes / 1_000_000));
            let depth =
                if progress.depth > 0 { format!(", depth {}", progress.depth) } else { String::new() };
            format!(
                "{depth}, {:.2} s, {:.2} M states/s{memory}",
                progress.elapsed.as_secs_f64(),
                progress.states_per_second() / 1e6
            )
        });
        let _ = if self.terminal {
            // Back to the start of the line, and erase the rest of what was longer before.
            // A line that wraps cannot be overwritten, so only the last one may wrap.
            let (start, end) = if last { ("", "\n") } else { ("\u{1b}[?7l", "\u{1b}[?7h") };
            write!(self.out, "\r{start}{what}{details}\u{1b}[K{end}").and_then(|()| self.out.flush())
        } else {
            writeln!(self.out, "{what}{details}")
        };
    }
}

/// An estimate with two digits that mean something.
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
        let mut ticker =
            Ticker { out: &mut out, quiet: false, terminal: false, last: None, written: Duration::ZERO };
        let progress = Progress {
            states: 9_000_000,
            resumed: 8_000_000,
            transitions: 0,
            depth: 20,
            pending: Some(700),
            left: Some(301_234_567),
            memory: Some(250_000_000),
            elapsed: Duration::from_secs(2),
        };
        ticker.tick("elr", &progress);
        ticker.tick("too soon", &progress);
        ticker.end("elr", progress.states, Some(StopReason::Interrupt));
        let details = "depth 20, 2.00 s, 0.50 M states/s, 250 MB";
        let expected = format!(
            "elr: 9000000 states, 700 in the queue, about 300000000 left (10 min), {details}\n\
             elr: stopped by an interrupt, 9000000 states, {details}\n"
        );
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
}
