//! Limits that end a search, and the reason they give.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// What may end a search before the whole space is visited. All hold on any number of threads.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    /// Most distinct states to visit, exactly.
    pub max_states: Option<u64>,
    /// Longest wall-clock time. A search notices within about 50 ms.
    pub timeout: Option<Duration>,
    /// Most memory in bytes: of the search's own tables in the fast engine, of the whole process
    /// under stateright (Linux only there). `None` is [`default_memory_limit`].
    pub max_memory: Option<u64>,
    /// Set from outside (a signal handler) to stop.
    pub interrupt: Option<Arc<AtomicBool>>,
}

impl Limits {
    /// The limit that a search has reached, if any; the states are counted elsewhere.
    pub fn reached(&self, started: Instant, memory: fn() -> Option<u64>) -> Option<StopReason> {
        if self.interrupt.as_ref().is_some_and(|flag| flag.load(Relaxed)) {
            return Some(StopReason::Interrupt);
        }
        if self.timeout.is_some_and(|timeout| started.elapsed() >= timeout) {
            return Some(StopReason::Timeout);
        }
        let limit = self.max_memory?;
        (memory()? > limit).then_some(StopReason::Memory)
    }
}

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

/// The memory a search may take when nobody said: four fifths of what the system (and the control
/// group, if there is one) has free, so that a search stops rather than be killed. In bytes; 2 GiB
/// where the system does not tell.
pub fn default_memory_limit() -> u64 {
    let free = [size_in("/proc/meminfo", "MemAvailable:"), available_in_control_group()];
    free.into_iter().flatten().min().map_or(2 << 30, |free| free / 5 * 4)
}

/// Bytes, from a line of a file in `/proc` that counts in kB.
fn size_in(file: &str, name: &str) -> Option<u64> {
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

/// Resident memory of this process in bytes, where the system tells.
pub fn resident_memory() -> Option<u64> {
    size_in("/proc/self/status", "VmRSS:")
}
