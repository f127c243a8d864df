//! Progress: a bar on a terminal, lines elsewhere, and nothing for short runs.

use std::io::IsTerminal;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use isrlab_runner::{Control, Progress};

/// Calls `run` with a progress display, and with Ctrl-C as its request to stop.
pub fn with_progress<T>(is_shown: bool, run: impl FnOnce(Control<'_>) -> T) -> T {
    let bar = Bar::new(is_shown);
    let result = run(Control {
        stop: &crate::interrupt::catch(),
        progress: &|progress| bar.update(progress),
    });
    bar.finish();
    result
}

pub struct Bar {
    bar: ProgressBar,
    is_shown: bool,
    /// The time between progress lines when standard error is not a terminal.
    line_interval: Duration,
    state: Mutex<State>,
}

struct State {
    started: Instant,
    last_drawn: Option<Instant>,
}

/// The time before the bar first appears.
const BAR_DELAY: Duration = Duration::from_secs(1);
const REDRAW_INTERVAL: Duration = Duration::from_millis(100);
/// How often a line is written without a terminal, as in the log of a CI system.
const LINE_INTERVAL: Duration = Duration::from_secs(10);

impl Bar {
    /// A bar that appears after a second, or, without a terminal, a line every ten seconds. Shows
    /// nothing unless `is_shown`.
    pub fn new(is_shown: bool) -> Self {
        let bar = if is_shown && std::io::stderr().is_terminal() {
            ProgressBar::with_draw_target(Some(1_000_000), ProgressDrawTarget::stderr())
        } else {
            ProgressBar::hidden()
        };
        let template = "{bar:30} {percent:>3} %  {msg}  {eta} left";
        bar.set_style(ProgressStyle::with_template(template).expect("the template is valid"));
        // The Python package draws its own bar from the lines.
        let line_interval = if std::env::var_os("ISRLAB_FREQUENT_PROGRESS").is_some() {
            BAR_DELAY
        } else {
            LINE_INTERVAL
        };
        Bar {
            bar,
            is_shown,
            line_interval,
            state: Mutex::new(State {
                started: Instant::now(),
                last_drawn: None,
            }),
        }
    }

    /// Cheap to call often: most calls do nothing.
    pub fn update(&self, progress: &Progress) {
        let Ok(mut state) = self.state.try_lock() else {
            return;
        };
        let now = Instant::now();
        let elapsed = now - state.started;
        let (delay, every) = if self.bar.is_hidden() {
            (self.line_interval, self.line_interval)
        } else {
            (BAR_DELAY, REDRAW_INTERVAL)
        };
        if !self.is_shown
            || elapsed < delay
            || state
                .last_drawn
                .is_some_and(|last_drawn| now - last_drawn < every)
        {
            return;
        }
        state.last_drawn = Some(now);
        let (fraction_done, message) = describe(progress, elapsed);
        if self.bar.is_hidden() {
            let left = elapsed.as_secs_f64() * (1.0 - fraction_done) / fraction_done.max(1e-9);
            let left = if fraction_done > 0.0 {
                format!("; about {left:.0} s left")
            } else {
                String::new()
            };
            crate::output::note(&format!("{:.0} %: {message}{left}", fraction_done * 100.0));
        } else {
            self.bar.set_position((fraction_done * 1e6) as u64);
            self.bar.set_message(message);
        }
    }

    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}

/// Returns the fraction of the work that is done, and a message.
fn describe(progress: &Progress, elapsed: Duration) -> (f64, String) {
    let fraction = |done: f64, all: f64| (done / all.max(1.0)).min(1.0);
    let Progress {
        runs, runs_done, ..
    } = *progress;
    let elapsed_s = elapsed.as_secs_f64();
    match progress.budget {
        Some(budget) => (
            fraction(elapsed_s, budget.as_secs_f64()),
            format!("{runs_done} runs"),
        ),
        None if progress.virtual_ns == 0 => (
            fraction(runs_done as f64, runs as f64),
            format!("{runs_done} of {runs} runs"),
        ),
        None => {
            let virtual_s = progress.virtual_ns_done as f64 / 1e9;
            let message = format!(
                "{runs_done} of {runs} runs, {virtual_s:.0} s of virtual time, {:.0}× real time",
                virtual_s / elapsed_s,
            );
            (
                fraction(progress.virtual_ns_done as f64, progress.virtual_ns as f64),
                message,
            )
        }
    }
}
