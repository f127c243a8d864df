//! Runs the searches of a check, with its limits and progress.

use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::{Duration, Instant};

use isrlab_checker::{
    Engine, Options, Progress, Report, SaveEvent, SavedSearches, StopReason, default_memory_limit,
};

use super::{CheckError, Request, StateSpace};

/// A progress report of a running check. `search` names one search, or several that run in parallel.
#[derive(Debug)]
pub enum Event<'a> {
    /// Sent many times a second.
    Progress {
        search: &'a str,
        progress: &'a Progress,
    },
    Finished {
        search: &'a str,
        states: u64,
        stopped: Option<StopReason>,
    },
    /// A warning about how the parameters were applied.
    Note(&'a str),
    /// A report about the saved searches of [`Request::resume`].
    Save(SaveEvent),
}

/// Runs the searches of one request. They share one timeout, counted from `started`.
pub(crate) struct Search<'a> {
    pub request: &'a Request,
    pub on_event: &'a mut dyn FnMut(Event<'_>),
    options: Options,
    started: Instant,
}

impl<'a> Search<'a> {
    pub fn new(
        request: &'a Request,
        default_engine: Engine,
        on_event: &'a mut dyn FnMut(Event<'_>),
    ) -> Self {
        let mut limits = request.limits.clone();
        limits.max_memory.get_or_insert_with(default_memory_limit);
        let options = Options {
            engine: request.engine.unwrap_or(if request.resume.is_some() {
                Engine::Fast
            } else {
                default_engine
            }),
            threads: request
                .threads
                .unwrap_or_else(|| std::thread::available_parallelism().map_or(1, usize::from)),
            symmetry: request.symmetry,
            counterexamples: true,
            limits,
        };
        Search {
            request,
            on_event,
            options,
            started: Instant::now(),
        }
    }

    /// Returns the options of a search that starts now.
    fn options(&self) -> Options {
        with_remaining_timeout(&self.options, self.started)
    }

    /// Searches each model. The fast engine searches one model at a time with all threads.
    /// stateright searches several models in parallel, with one thread each.
    pub fn run(&mut self, spaces: &[StateSpace]) -> Result<Vec<Report>, CheckError> {
        if self.options.engine == Engine::Stateright {
            if self.request.resume.is_some() {
                return Err(CheckError::EngineNotResumable);
            }
            let search = |space: &StateSpace, options: &Options, states: &AtomicU64| {
                let report = space.checker.run(options, &mut |progress| {
                    states.store(progress.states, Relaxed)
                })?;
                states.store(report.distinct_states, Relaxed);
                Ok(report)
            };
            return self.in_parallel(spaces, search).into_iter().collect();
        }
        let mut saved = self
            .request
            .resume
            .as_deref()
            .map(SavedSearches::open)
            .transpose()?;
        let mut reports = Vec::new();
        for (number, space) in (1..).zip(spaces) {
            let condition = space
                .condition
                .map_or(String::new(), |condition| format!(", {condition}"));
            let search = &format!("{}{condition} ({number} of {})", space.rule, spaces.len());
            let report =
                space
                    .checker
                    .run_fast(&self.options(), saved.as_mut(), &mut |progress| {
                        (self.on_event)(Event::Progress { search, progress });
                    })?;
            (self.on_event)(Event::Finished {
                search,
                states: report.distinct_states,
                stopped: report.stopped,
            });
            for event in saved.iter_mut().flat_map(|saved| saved.events.drain(..)) {
                (self.on_event)(Event::Save(event));
            }
            reports.push(report);
        }
        Ok(reports)
    }

    /// Calls `search` for each item on one of several threads, and returns the results in the order of the items.
    /// `search` reports progress by storing its number of visited states in the `AtomicU64`.
    pub fn in_parallel<T: Sync, R: Send + Sync>(
        &mut self,
        items: &[T],
        search: impl Fn(&T, &Options, &AtomicU64) -> R + Sync,
    ) -> Vec<R> {
        let slots: Vec<(AtomicU64, OnceLock<R>)> =
            items.iter().map(|_| Default::default()).collect();
        let (next, started) = (AtomicUsize::new(0), self.started);
        let options = Options {
            threads: 1,
            ..self.options.clone()
        };
        let work = || {
            let indices = std::iter::repeat_with(|| next.fetch_add(1, Relaxed));
            for index in indices.take_while(|&index| index < items.len()) {
                let (states, result) = &slots[index];
                result.get_or_init(|| {
                    search(
                        &items[index],
                        &with_remaining_timeout(&options, started),
                        states,
                    )
                });
            }
        };
        let total_states = || slots.iter().map(|(states, _)| states.load(Relaxed)).sum();
        std::thread::scope(|scope| {
            let workers: Vec<_> = (0..self.options.threads)
                .map(|_| scope.spawn(work))
                .collect();
            while workers.iter().any(|worker| !worker.is_finished()) {
                std::thread::sleep(Duration::from_millis(10));
                let done = slots
                    .iter()
                    .filter(|(_, result)| result.get().is_some())
                    .count();
                let progress = &Progress {
                    states: total_states(),
                    elapsed: started.elapsed(),
                    ..Progress::default()
                };
                (self.on_event)(Event::Progress {
                    search: &format!("{done} of {} searches", items.len()),
                    progress,
                });
            }
        });
        let search = &format!("{0} of {0} searches", items.len());
        (self.on_event)(Event::Finished {
            search,
            states: total_states(),
            stopped: None,
        });
        slots
            .into_iter()
            .filter_map(|(_, result)| result.into_inner())
            .collect()
    }
}

/// Reduces the timeout by the time since `started`.
fn with_remaining_timeout(options: &Options, started: Instant) -> Options {
    let mut options = options.clone();
    options.limits.timeout = options
        .limits
        .timeout
        .map(|total| total.saturating_sub(started.elapsed()));
    options
}
