//! The options and the progress of a search.

use std::time::Duration;

use super::limits::Limits;

/// The implementation of a search. Both give the same counts, verdicts and lengths of
/// counterexamples.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Engine {
    /// stateright's breadth-first search, on one thread.
    Stateright,
    /// A parallel breadth-first search over packed states. It needs [`Compact`](crate::Compact).
    Fast,
}

impl Engine {
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The options of a search.
#[derive(Clone, Debug)]
pub struct Options {
    pub engine: Engine,
    /// Threads of the fast engine, at least 1. No result depends on it.
    pub threads: usize,
    /// Whether to visit only [canonical](crate::Describe::canonical) states.
    pub symmetry: bool,
    /// Whether to report a shortest counterexample for each violated property.
    pub counterexamples: bool,
    pub limits: Limits,
}

impl Default for Options {
    /// Selects the fast engine on one thread, with counterexamples and without limits.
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
    /// Distinct states visited.
    pub states: u64,
    /// The part of `states` that earlier runs have visited.
    pub resumed: u64,
    /// Depth reached, in states from the initial one (which counts as 1).
    pub depth: u32,
    /// States in the queue. Only the fast engine reports them.
    pub pending: Option<u64>,
    /// An estimate of all states that are still to be visited.
    pub left: Option<u64>,
    /// Bytes of memory in use, if known.
    pub memory: Option<u64>,
    pub elapsed: Duration,
}

impl Progress {
    /// Returns the distinct states per second of this run, or 0 if no time has passed.
    pub fn states_per_second(&self) -> f64 {
        let seconds = self.elapsed.as_secs_f64();
        if seconds > 0.0 {
            (self.states - self.resumed) as f64 / seconds
        } else {
            0.0
        }
    }
}
