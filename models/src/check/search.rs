//! Runs the searches of a check, with its limits and progress.

use std::io::Write;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use super::Model;
use super::args::Common;
use super::progress::Ticker;
use crate::checker::fast::SavedSearches;
use crate::checker::{Engine, Limits, NO_RESUME, Options, Progress, Report, default_memory_limit};

pub struct Search<'a> {
    pub common: &'a Common,
    pub ticker: Ticker<'a>,
    /// The timeout is for all searches together.
    options: Options,
    started: Instant,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        common: &'a Common,
        default: Engine,
        interrupt: Option<Arc<AtomicBool>>,
        progress: &'a mut dyn Write,
    ) -> Self {
        let Common { quiet, terminal, max_states, timeout, symmetry, .. } = *common;
        let max_memory = Some(common.max_memory.unwrap_or_else(default_memory_limit));
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        let options = Options {
            engine: common.engine.unwrap_or(if common.resume.is_some() { Engine::Fast } else { default }),
            threads: common.threads.map_or_else(cores, usize::from),
            symmetry,
            counterexamples: true,
            limits: Limits { max_states, timeout, max_memory, interrupt },
        };
        let ticker = Ticker { out: progress, quiet, terminal, last: None, written: Duration::ZERO };
        Search { common, ticker, options, started: Instant::now() }
    }

    /// Returns the options of a search that starts now.
    pub fn options(&self) -> Options {
        remaining(&self.options, self.started)
    }

    /// # Errors
    /// If `--property` names none of `known`.
    pub fn expect_claims(&self, known: &[&str]) -> Result<(), String> {
        match self.common.claims.iter().find(|claim| !known.contains(&claim.as_str())) {
            Some(claim) => Err(format!("--property {claim}: accepted are {}", known.join(", "))),
            None => Ok(()),
        }
    }

    /// Searches each model. The fast engine uses all threads for one model, and stateright one for each.
    pub(super) fn run(&mut self, models: &[Model]) -> Result<Vec<Report>, String> {
        if self.options.engine == Engine::Stateright {
            if self.common.resume.is_some() {
                return Err(NO_RESUME.to_owned());
            }
            let search = |model: &Model, options: &Options, states: &AtomicU64| {
                let report =
                    model.checker.run(options, None, &mut |progress| states.store(progress.states, Relaxed));
                report.inspect(|report| states.store(report.distinct_states, Relaxed))
            };
            return self.in_parallel(models, search).into_iter().collect();
        }
        let mut saved = self.common.resume.as_deref().map(SavedSearches::open).transpose()?;
        let mut reports = Vec::new();
        for (number, model) in (1..).zip(models) {
            let condition = model.condition.map_or(String::new(), |condition| format!(", {condition}"));
            let name = format!("{}{condition} ({number} of {})", model.variant, models.len());
            let options = self.options();
            let report = model
                .checker
                .run(&options, saved.as_mut(), &mut |progress| self.ticker.tick(&name, progress))?;
            self.ticker.end(&name, report.distinct_states, report.stopped);
            for note in saved.iter_mut().flat_map(|saved| saved.notes.drain(..)) {
                let _ = writeln!(self.ticker.out, "{note}");
            }
            reports.push(report);
        }
        Ok(reports)
    }

    /// Calls `search` for each item on one of several threads, and returns the results in the order of the items.
    /// `search` stores the number of states that it has visited.
    pub fn in_parallel<T: Sync, R: Send + Sync>(
        &mut self,
        items: &[T],
        search: impl Fn(&T, &Options, &AtomicU64) -> R + Sync,
    ) -> Vec<R> {
        let slots: Vec<(AtomicU64, OnceLock<R>)> = items.iter().map(|_| Default::default()).collect();
        let (next, started) = (AtomicUsize::new(0), self.started);
        let options = Options { threads: 1, ..self.options.clone() };
        let work = || {
            let indices = std::iter::repeat_with(|| next.fetch_add(1, Relaxed));
            for index in indices.take_while(|&index| index < items.len()) {
                let (states, result) = &slots[index];
                result.get_or_init(|| search(&items[index], &remaining(&options, started), states));
            }
        };
        std::thread::scope(|scope| {
            let workers: Vec<_> = (0..self.options.threads).map(|_| scope.spawn(work)).collect();
            while workers.iter().any(|worker| !worker.is_finished()) {
                std::thread::sleep(Duration::from_millis(10));
                let done = slots.iter().filter(|(_, result)| result.get().is_some()).count();
                let states = slots.iter().map(|(states, _)| states.load(Relaxed)).sum();
                let progress = Progress { states, elapsed: started.elapsed(), ..Progress::default() };
                self.ticker.tick(&format!("{done} of {} searches", items.len()), &progress);
            }
        });
        let states = slots.iter().map(|(states, _)| states.load(Relaxed)).sum();
        self.ticker.end(&format!("{0} of {0} searches", items.len()), states, None);
        slots.into_iter().filter_map(|(_, result)| result.into_inner()).collect()
    }
}

fn remaining(options: &Options, started: Instant) -> Options {
    let timeout = options.limits.timeout.map(|all| all.saturating_sub(started.elapsed()));
    Options { limits: Limits { timeout, ..options.limits.clone() }, ..options.clone() }
}
