//! Limits on the states, time and memory of a search.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// Limits that stop a search before it is complete. They apply on any number of threads.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    /// The exact maximum of distinct states to visit.
    pub max_states: Option<u64>,
    /// The maximum wall-clock time. A search stops within about 50 ms.
    pub timeout: Option<Duration>,
    /// The maximum memory in bytes; `None` means [`default_memory_limit`].
    ///
    /// The fast engine counts its own tables. stateright's search counts the whole process, on
    /// Linux only.
    pub max_memory: Option<u64>,
    /// The search stops when another thread or a signal handler sets this flag.
    pub interrupt: Option<Arc<AtomicBool>>,
}

impl Limits {
    /// Returns the limit that a search has reached, other than `max_states`. `memory` returns the
    /// bytes in use.
    pub fn reached(&self, started: Instant, memory: fn() -> Option<u64>) -> Option<StopReason> {
        if self
            .interrupt
            .as_ref()
            .is_some_and(|flag| flag.load(Relaxed))
        {
            return Some(StopReason::Interrupt);
        }
        if self
            .timeout
            .is_some_and(|timeout| started.elapsed() >= timeout)
        {
            return Some(StopReason::Timeout);
        }
        let limit = self.max_memory?;
        (memory()? > limit).then_some(StopReason::Memory)
    }
}

/// The limit that stopped a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, strum::Display)]
#[serde(rename_all = "kebab-case")]
pub enum StopReason {
    #[strum(to_string = "the limit on states")]
    MaxStates,
    #[strum(to_string = "the time limit")]
    Timeout,
    /// [`Limits::max_memory`], or the engine's own limit of 2³² − 1 states.
    #[strum(to_string = "the memory limit")]
    Memory,
    #[strum(to_string = "an interrupt")]
    Interrupt,
}

impl StopReason {
    pub fn name(self) -> &'static str {
        match self {
            Self::MaxStates => "max-states",
            Self::Timeout => "timeout",
            Self::Memory => "memory",
            Self::Interrupt => "interrupt",
        }
    }
}

/// Returns 80 % of the free memory in bytes, or 2 GiB if that is unknown. It respects the limit of
/// a Linux control group, so that a search stops before the kernel kills it.
pub fn default_memory_limit() -> u64 {
    let free = [
        read_proc_bytes("/proc/meminfo", "MemAvailable:"),
        available_in_control_group(),
    ];
    free.into_iter()
        .flatten()
        .min()
        .map_or(2 << 30, |free| free / 5 * 4)
}

/// Reads a size in kB from a file in `/proc`, and returns it in bytes.
fn read_proc_bytes(file: &str, name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    let kibibytes: u64 = line.trim().trim_end_matches("kB").trim().parse().ok()?;
    Some(kibibytes * 1024)
}

fn available_in_control_group() -> Option<u64> {
    let read = |name: &str| -> Option<u64> {
        let text = std::fs::read_to_string(format!("/sys/fs/cgroup/{name}")).ok()?;
        text.trim().parse().ok()
    };
    Some(read("memory.max")?.saturating_sub(read("memory.current")?))
}

/// Returns the resident memory of this process in bytes; `None` on systems other than Linux.
pub fn resident_memory() -> Option<u64> {
    read_proc_bytes("/proc/self/status", "VmRSS:")
}
