//! Limits on the states, time and memory of a search.
//!
//! A search that reaches one of its [`Limits`] still returns a report, with a [`StopReason`]. Its violations count, and
//! the other properties are inconclusive.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::{Duration, Instant};

use crate::memory;

/// Limits that stop a search before it is complete.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    /// The exact maximum of distinct states to visit.
    pub max_states: Option<u64>,
    /// The maximum wall-clock time. It is checked every 25 ms.
    pub timeout: Option<Duration>,
    /// The maximum resident memory of the whole process, in bytes.
    ///
    /// A search also stops when the process uses more than the [free memory](crate::free_memory),
    /// because its tables grow by doubling.
    pub max_memory: Option<u64>,
    /// The search stops when another thread or a signal handler sets this flag.
    pub interrupt: Option<Arc<AtomicBool>>,
    /// The search stops once it has a counterexample to each of these properties. An empty list never stops it.
    pub until_violated: Vec<String>,
    /// The properties whose violations the caller accepts. After such a violation, the search continues past the
    /// model's [own limit](crate::Describe::MAX_STATES_IF_VIOLATED) on states.
    pub tolerated: Vec<String>,
    /// The number of threads that the search may use; `None` for one. The caller may raise it during the search.
    ///
    /// A small search uses only one, and so does a search with `max_states`. With more, the hash of a
    /// state must cover all that the model reads. [`Checker::new`](crate::Checker::new) may then list the kinds of action in any order.
    pub threads: Option<Arc<AtomicUsize>>,
    /// Whether the search stays on one thread, so that it has a [depth](crate::Report::depth). The threads of stateright
    /// do not wait for each other, so they can reach a state by a detour first.
    pub measures_depth: bool,
}

impl Limits {
    /// The time between two calls of [`Limits::reached`] in a search. Each call asks the system for the memory.
    pub const POLL_INTERVAL: Duration = Duration::from_millis(25);

    /// Returns these limits with the time that is left of a timeout that began at `started`.
    pub fn remaining(&self, started: Instant) -> Self {
        Limits {
            timeout: self
                .timeout
                .map(|timeout| timeout.saturating_sub(started.elapsed())),
            ..self.clone()
        }
    }

    pub(crate) fn available_threads(&self) -> usize {
        self.threads
            .as_ref()
            .map_or(1, |threads| threads.load(Relaxed))
    }

    /// Returns the limit that a search has reached, other than `max_states` and `until_violated`.
    pub fn reached(&self, started: Instant) -> Option<StopReason> {
        if let Some(flag) = &self.interrupt
            && flag.load(Relaxed)
        {
            return Some(StopReason::Interrupt);
        }
        if let Some(timeout) = self.timeout
            && started.elapsed() >= timeout
        {
            return Some(StopReason::Timeout);
        }

        memory::is_exhausted(self.max_memory).then_some(StopReason::Memory)
    }
}

/// The limit that stopped a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, strum::Display)]
#[serde(rename_all = "kebab-case")]
pub enum StopReason {
    /// [`Limits::max_states`], or the model's own limit.
    #[strum(to_string = "the limit on states")]
    MaxStates,
    /// [`Limits::timeout`] has passed.
    #[strum(to_string = "the time limit")]
    Timeout,
    /// [`Limits::max_memory`], or the free memory.
    #[strum(to_string = "the memory limit")]
    Memory,
    /// The flag of [`Limits::interrupt`] was set.
    #[strum(to_string = "an interrupt")]
    Interrupt,
    /// Each property of [`Limits::until_violated`] has a counterexample.
    #[strum(to_string = "the violations that it looked for")]
    Found,
}

impl StopReason {
    /// Whether the same search could stop elsewhere on another machine, or on another number of threads.
    pub fn depends_on_machine(self) -> bool {
        matches!(self, Self::Timeout | Self::Memory | Self::Interrupt)
    }

    /// Returns its name in JSON, such as `max-states`.
    pub fn name(self) -> &'static str {
        match self {
            Self::MaxStates => "max-states",
            Self::Timeout => "timeout",
            Self::Memory => "memory",
            Self::Interrupt => "interrupt",
            Self::Found => "found",
        }
    }
}
