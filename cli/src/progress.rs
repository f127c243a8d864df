//! Progress: a bar on a terminal, lines elsewhere, and nothing for short runs.

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use isrlab_runner::{Progress};
use std::io::IsTerminal;
use std::sync::Mutex;
use std::time::{Duration, Instant};

pub struct Bar {
    bar: ProgressBar,
    wanted: bool,
    line_every: Duration,
    state: Mutex<State>,
}

struct State {
    started: Instant,
    drawn: Option<Instant>,
}

const PATIENCE: Duration = Duration::from_secs(1);
const REDRAW_EVERY: Duration = Duration::from_millis(100);
/// How often a line is written without a terminal, as in the log of a CI system.
const LINE_EVERY: Duration = Duration::from_secs(10);

impl Bar {
    /// A bar that appears after a second, or, without a terminal, a line every ten seconds. Shows
    /// nothing if it is not `wanted`.
    pub fn new(wanted: bool) -> Self {
        let bar = if wanted && std::io::stderr().is_terminal() {
            ProgressBar::with_draw_target(Some(1_000_000), ProgressDrawTarget::stderr())
        } else {
            ProgressBar::hidden()
        };
        let template = "{bar:30} {percent:>3} %  {msg}  {eta} left";
        bar.set_style(ProgressStyle::with_template(template).expect("the template is sound"));
        // The Python package draws its own bar from the lines.
        let line_every =
            if std::env::var_os("ISRLAB_FREQUENT_PROGRESS").is_some() { PATIENCE } else { LINE_EVERY };
        Bar { bar, wanted, line_every, state: Mutex::new(State { started: Instant::now(), drawn: None }) }
    }

    /// To be called often: most calls do nothing.
    pub fn update(&self, progress: &Progress) {
        let Ok(mut state) = self.state.try_lock() else { return };
        let now = Instant::now();
        let elapsed = now - state.started;
        let (patience, every) =
            if self.bar.is_hidden() { (self.line_every, self.line_every) } else { (PATIENCE, REDRAW_EVERY) };
        if !self.wanted || elapsed < patience || state.drawn.is_some_and(|drawn| now - drawn < every) {
            return;
        }
        state.drawn = Some(now);
        let share = (progress.virtual_ns_done as f64 / (progress.virtual_ns as f64).max(1.0)).min(1.0);
        let virtual_s = progress.virtual_ns_done as f64 / 1e9;
        let told = format!(
            "{} of {} runs, {virtual_s:.0} s of virtual time, {:.0}× real time",
            progress.runs_done,
            progress.runs,
            virtual_s / elapsed.as_secs_f64(),
        );
        if self.bar.is_hidden() {
            let left = elapsed.as_secs_f64() * (1.0 - share) / share.max(1e-9);
            let left = if share > 0.0 { format!("; about {left:.0} s left") } else { String::new() };
            crate::output::note(&format!("{:.0} %: {told}{left}", share * 100.0));
        } else {
            self.bar.set_position((share * 1e6) as u64);
            self.bar.set_message(told);
        }
    }

    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }
}
