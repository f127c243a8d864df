//! Shows progress: a bar on a terminal, lines elsewhere, and nothing for short runs.
//!
//! Work that knows how far it is updates a [`Display`]. During all other work, [`watch`] prints the current *activity*,
//! as in `still reading the logs (13 s)`. So no command is silent for long.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, Once};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle, WeakProgressBar};
use isrlab_runner::{ClassicsProgress, Control, Plan, PlanProgress, Repeating, RunError};

/// The layout of a bar with a message, for [`Display::new`].
pub(crate) const BAR: &str = "{bar:30} {msg}";
/// The time before the bar first appears.
const BAR_DELAY: Duration = Duration::from_secs(1);
const REDRAW_INTERVAL: Duration = Duration::from_millis(100);
/// The time before the first line.
const LINE_DELAY: Duration = Duration::from_secs(3);
/// How often a line is written without a terminal, as in the log of a CI system.
const LINE_INTERVAL: Duration = Duration::from_secs(10);
/// Work with more runs is long enough to suggest a release build. By wall time, all work is long on a busy machine.
const SHORT_RUNS_MAX: usize = 20;
/// Work with more virtual time than this hour is long too.
const SHORT_VIRTUAL_NS_MAX: u64 = 3_600 * 1_000_000_000;

/// How long a line of [`watch`] waits for the line of a [`Display`] that is due at the same time.
const DISPLAY_HEAD_START: Duration = Duration::from_millis(500);

/// The state of [`watch`].
struct Status {
    /// A phrase that follows "still".
    activity: String,
    /// When progress was last shown.
    shown_at: Option<Instant>,
    /// The bar of the latest [`Display`], which a line must not overwrite.
    bar: Option<WeakProgressBar>,
}

fn status() -> MutexGuard<'static, Status> {
    static STATUS: Mutex<Status> = Mutex::new(Status {
        activity: String::new(),
        shown_at: None,
        bar: None,
    });
    STATUS.lock().expect("no thread has panicked")
}

/// Names the work that begins, with a phrase such as `reading the logs`.
pub(crate) fn set_activity(activity: impl Into<String>) {
    status().activity = activity.into();
}

/// Returns the time before the first line, and the time between two lines.
fn line_times() -> (Duration, Duration) {
    // The Python package draws its own bar from the lines.
    if std::env::var_os("ISRLAB_FREQUENT_PROGRESS").is_some() {
        (BAR_DELAY, BAR_DELAY)
    } else {
        (LINE_DELAY, LINE_INTERVAL)
    }
}

/// Prints the current activity whenever no progress has been shown for a while, until the process ends.
pub(crate) fn watch(first_activity: &str) {
    set_activity(first_activity);
    let (delay, interval) = line_times();
    let start = Instant::now();

    // The command can do its work without this thread, so a failure to start it is ignored.
    let _ = std::thread::Builder::new().spawn(move || {
        loop {
            std::thread::sleep(REDRAW_INTERVAL);
            let mut status = status();
            let due = status.shown_at.map_or(start + delay, |at| at + interval);
            // A result that waits for its reader, such as a pager, is no work.
            if Instant::now() < due + DISPLAY_HEAD_START || crate::output::is_printing() {
                continue;
            }

            status.shown_at = Some(Instant::now());
            let seconds = start.elapsed().as_secs();
            let line = format!("still {} ({seconds} s)", status.activity);
            drop(status);
            note(&line);
        }
    });
}

/// Prints a line that stays, above the current bar if there is one.
fn note(line: &str) {
    let bar = status().bar.as_ref().and_then(WeakProgressBar::upgrade);
    bar.unwrap_or_else(ProgressBar::hidden)
        .suspend(|| crate::output::note(line));
}

/// Does [`Plan::check`] with a progress display.
pub(crate) fn check_with_progress(plan: &Plan, is_shown: bool) -> Result<(), RunError> {
    let display = Display::new(is_shown, BAR);
    let started = AtomicUsize::new(0);
    plan.check_with(crate::interrupt::control(), |cell| {
        let index = started.fetch_add(1, Ordering::Relaxed);
        display.update(|elapsed| {
            let step = display.step("checking combination", index, plan.cells());
            let left = time_left(index as f64 / plan.cells() as f64, elapsed);
            // A search for a threshold does not know its number of runs.
            match plan.find() {
                Some(_) => step + &left,
                None => format!("{step}{left}, and then {} runs", plan.runs()),
            }
        });
        plan.prepare(cell).map(drop)
    })
}

/// Calls `run` with a progress display, and with Ctrl-C as its request to stop.
pub(crate) fn with_progress<T>(is_shown: bool, run: impl FnOnce(Control<'_>) -> T) -> T {
    set_activity("simulating");
    let display = Display::new(is_shown, BAR);
    let progress = &|progress: &PlanProgress| {
        if let Some(purpose) = progress.repeating {
            display.announce(purpose);
            return display.update(|elapsed| {
                let percent = 100 * progress.runs_done / progress.runs;
                display.bar.set_position(percent as u64);
                let message = describe_repetitions(purpose, progress, elapsed);
                format!("{percent} %: {message}")
            });
        }

        if progress.runs > SHORT_RUNS_MAX || progress.virtual_ns > SHORT_VIRTUAL_NS_MAX {
            display.suggest_release_build();
        }

        display.update(|elapsed| {
            let (done, message) = describe(progress, elapsed);
            display.bar.set_position((done * 100.0) as u64);
            format!(
                "{:.0} %: {message}{}",
                done * 100.0,
                time_left(done, elapsed)
            )
        });
    };

    run(Control {
        stop: &crate::interrupt::catch(),
        progress,
    })
}

/// Returns the end of a line that estimates the remaining time from the fraction that is `done`; empty at the start,
/// and while the last run is repeated to explain it.
fn time_left(done: f64, elapsed: Duration) -> String {
    if done <= 0.0 || done >= 1.0 {
        return String::new();
    }
    format!(
        "; about {:.0} s left",
        elapsed.as_secs_f64() * (1.0 - done) / done
    )
}

/// Shows one line of progress. Dropping it clears the line from a terminal.
pub(crate) struct Display {
    is_shown: bool,
    bar: ProgressBar,
    /// The least time between two updates.
    interval: Duration,
    /// The time of the next update, from the start.
    due: Mutex<Duration>,
    /// The reason for the added runs that were shown last.
    announced: Mutex<Option<Repeating>>,
}

impl Display {
    /// Creates a display. `template` is indicatif's layout for a terminal.
    pub(crate) fn new(is_shown: bool, template: &str) -> Self {
        let style = ProgressStyle::with_template(template).expect("the template is valid");
        let bar = ProgressBar::new(100).with_style(style);
        status().bar = Some(bar.downgrade());
        let (delay, interval) = if bar.is_hidden() {
            line_times()
        } else {
            (BAR_DELAY, REDRAW_INTERVAL)
        };
        Display {
            is_shown,
            bar,
            interval,
            due: Mutex::new(delay),
            announced: Mutex::new(None),
        }
    }

    /// Makes the next update due if the command adds runs for a new reason. Those often end before a log's next line.
    fn announce(&self, purpose: Repeating) {
        let mut announced = self.announced.lock().expect("no thread has panicked");
        if announced.replace(purpose) != Some(purpose) {
            *self.due.lock().expect("no thread has panicked") = BAR_DELAY;
        }
    }

    /// Explains why long work is slow in a debug build. A process prints this only once.
    pub(crate) fn suggest_release_build(&self) {
        static ONCE: Once = Once::new();
        if self.is_shown && !isrlab_sim::IS_OPTIMISED {
            let note =
                "note: this is a debug build; `cargo run --release` is about ten times as fast";
            ONCE.call_once(|| self.suspend(|| crate::output::note(note)));
        }
    }

    /// Clears the line, so that `print` can write to the terminal.
    pub(crate) fn suspend(&self, print: impl FnOnce()) {
        self.bar.set_message("");
        self.bar.suspend(print);
    }

    /// Shows the `line` for the elapsed time, if an update is due. Most calls do nothing.
    pub(crate) fn update(&self, line: impl FnOnce(Duration) -> String) {
        // If another thread is updating the line, this one need not wait for it.
        let Ok(mut due) = self.due.try_lock() else {
            return;
        };
        let elapsed = self.bar.elapsed();
        if self.is_shown && elapsed >= *due {
            *due = elapsed + self.interval;
            self.show(line(elapsed));
        }
    }

    /// Shows immediately that a slow step begins, as in `20 %: minimising example 4 of 15`. `index` counts from 0.
    pub(crate) fn begin_step(&self, action: &str, index: usize, total: usize) {
        if self.is_shown {
            self.show(self.step(action, index, total));
        }
    }

    /// Moves the bar to a step, and returns its line.
    fn step(&self, action: &str, index: usize, total: usize) -> String {
        let percent = 100 * index / total;
        self.bar.set_position(percent as u64);
        format!("{percent} %: {action} {} of {total}", index + 1)
    }

    /// Prints a line that stays, unless the display is hidden.
    pub(crate) fn note(&self, line: &str) {
        if self.is_shown {
            self.bar.suspend(|| crate::output::note(line));
        }
    }

    fn show(&self, line: String) {
        status().shown_at = Some(Instant::now());
        if self.bar.is_hidden() {
            crate::output::note(&line);
        } else {
            self.bar.set_message(line);
        }
    }
}

/// Says why the command adds runs, and how far it is.
fn describe_repetitions(purpose: Repeating, progress: &PlanProgress, elapsed: Duration) -> String {
    let PlanProgress {
        runs, runs_done, ..
    } = *progress;
    match purpose {
        Repeating::Seeds => format!(
            "no failure so far; trying seed {} of {runs}{}",
            runs_done + 1,
            time_left(runs_done as f64 / runs as f64, elapsed)
        ),
        Repeating::Failure => {
            format!("a check has failed; repeating runs to find the cause ({runs_done} so far)")
        }
        Repeating::CutShort => "a run was cut short; trying a longer duration".to_owned(),
    }
}

/// Returns the fraction of the work that is done, and a message.
fn describe(progress: &PlanProgress, elapsed: Duration) -> (f64, String) {
    let fraction = |done: f64, all: f64| (done / all.max(1.0)).min(1.0);
    let PlanProgress {
        runs, runs_done, ..
    } = *progress;
    let elapsed_s = elapsed.as_secs_f64();

    let virtual_s = progress.virtual_ns_done as f64 / 1e9;
    // Nothing else moves until the first runs have finished.
    let so_far = |done: usize| match done {
        0 => format!(", {virtual_s:.0} s of virtual time"),
        _ => String::new(),
    };

    // The fuzzer runs its classic fault sequences before the random ones.
    if let Some(ClassicsProgress { done, total: all }) = progress.classics {
        // Without a budget, the time of the random runs is still unknown.
        let share = progress
            .budget
            .map_or(0.0, |budget| fraction(elapsed_s, budget.as_secs_f64()));
        return (
            share,
            format!("{done} of {all} runs with classic faults{}", so_far(done)),
        );
    }

    match progress.budget {
        Some(budget) => (
            fraction(elapsed_s, budget.as_secs_f64()),
            format!("{runs_done} runs{}", so_far(runs_done)),
        ),
        // The virtual time of random runs is not known in advance.
        None if progress.virtual_ns == 0 => (
            fraction(runs_done as f64, runs as f64),
            format!("{runs_done} of {runs} runs{}", so_far(runs_done)),
        ),
        None => {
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
