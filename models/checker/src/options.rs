//! The options and the progress of a search.

use std::time::Duration;

use super::limits::Limits;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Engine {
    /// The search of the stateright library
    Stateright,
    /// isrlab's compact search: the same results, several times faster
    Fast,
}

impl Engine {
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Clone, Debug)]
pub struct Options {
    pub engine: Engine,
    /// Threads of the fast engine, at least 1. No result depends on it.
    pub threads: usize,
    /// Visit one state of each set that differs by a renaming only.
    pub symmetry: bool,
    /// Whether to report a shortest counterexample for each violated property.
    pub counterexamples: bool,
    pub limits: Limits,
}

impl Default for Options {
    /// The fast engine on one thread, the whole space, counterexamples, no limits.
    fn default() -> Self {
        Self {
            engine: Engine::Fast,
            threads: 1,
            symmetry: false,
            counterexamples: true,
            limits: Limits::default(),
        }
    }
}

/// Receives the progress of a search, on the thread that started it.
pub type OnProgress<'a> = &'a mut dyn FnMut(&Progress);

/// The counters of a running search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub states: u64,
    /// The part of `states` that earlier runs have visited.
    pub resumed: u64,
    pub transitions: u64,
    /// Depth reached, in states from the initial one (which counts as 1).
    pub depth: u32,
    /// States found and not yet visited, where the engine knows.
    pub pending: Option<u64>,
    /// An estimate of the states that are not yet visited, found or not.
    pub left: Option<u64>,
    /// Bytes of memory held by the search, where the engine knows.
    pub memory: Option<u64>,
    pub elapsed: Duration,
}

impl Progress {
    /// Distinct states visited per second; 0 before the clock has moved.
    pub fn states_per_second(&self) -> f64 {
        let seconds = self.elapsed.as_secs_f64();
        if seconds > 0.0 { (self.states - self.resumed) as f64 / seconds } else { 0.0 }
    }
}
