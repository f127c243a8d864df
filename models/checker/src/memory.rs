//! Measures the memory of this process. All sizes are in bytes.
//!
//! A search uses these numbers to stop before it runs out of memory. On Linux, `ulimit` and *control groups* can allow a
//! process less than the machine has. Control groups limit the memory of a container or a service.

use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use sysinfo::{MemoryRefreshKind, ProcessRefreshKind, ProcessesToUpdate, System};

/// The unit of the sizes in `/proc/self/status`.
const KIBIBYTE: u64 = 1_024;

/// glibc reserves this much address space whenever the heap of a thread grows.
const HEAP_RESERVATION: u64 = 128 << 20;

/// The memory is *ample* while at least this much is free, and [`AMPLE_FACTOR`] times as much as the process uses.
const AMPLE_BYTES: u64 = 1 << 30;
const AMPLE_FACTOR: u64 = 4;

/// Searches cannot use up ample memory within this time.
const AMPLE_FOR: Duration = Duration::from_millis(250);

/// When a search of this process last measured ample memory.
static AMPLE_AT: Mutex<Option<Instant>> = Mutex::new(None);

/// The places where one version of control groups reports memory.
struct ControlGroupFiles {
    /// The text before the group's path in `/proc/self/cgroup`.
    hierarchy: &'static str,
    /// The folder of the root group.
    mount: &'static str,
    /// The file with a group's limit.
    limit_file: &'static str,
    /// The start of the line in a group's `memory.stat` that has the used memory.
    used_prefix: &'static str,
}

const CONTROL_GROUPS_V2: ControlGroupFiles = ControlGroupFiles {
    hierarchy: "0::/",
    mount: "/sys/fs/cgroup",
    limit_file: "memory.max",
    used_prefix: "anon ",
};

const CONTROL_GROUPS_V1: ControlGroupFiles = ControlGroupFiles {
    hierarchy: ":memory:/",
    mount: "/sys/fs/cgroup/memory",
    limit_file: "memory.limit_in_bytes",
    used_prefix: "total_rss ",
};

/// Returns the bytes that this process can still allocate; `None` if the system does not report them.
///
/// It respects the machine, and on Linux also control groups, `ulimit -v` and `ulimit -d`.
pub fn free_memory() -> Option<u64> {
    let free = [
        free_on_machine(),
        free_in_control_groups(&CONTROL_GROUPS_V2),
        free_in_control_groups(&CONTROL_GROUPS_V1),
        free_under_ulimit("Max address space", "VmSize:"),
        free_under_ulimit("Max data size", "VmData:"),
    ];
    free.into_iter().flatten().min()
}

/// Returns freed memory to the system, so that it does not count against the next search.
///
/// Call it also before the first search. It stops glibc from raising its trim threshold, which would
/// keep up to 64 MiB at the end of each thread's heap, where `malloc_trim` frees nothing.
pub fn release_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    #[allow(unsafe_code)]
    {
        use std::ffi::c_int;
        const M_TRIM_THRESHOLD: c_int = -1;
        // glibc's initial value. Setting it explicitly keeps it fixed.
        const TRIM_THRESHOLD_BYTES: c_int = 128 << 10;

        // SAFETY: these are glibc's signatures. The functions lock the heap and have no preconditions.
        unsafe extern "C" {
            safe fn malloc_trim(pad: usize) -> c_int;
            safe fn mallopt(parameter: c_int, value: c_int) -> c_int;
        }
        mallopt(M_TRIM_THRESHOLD, TRIM_THRESHOLD_BYTES);
        malloc_trim(0);
    }
}

/// Whether this process uses more than `max_bytes`, or more than is still free.
pub(crate) fn is_exhausted(max_bytes: Option<u64>) -> bool {
    // A measurement reads about ten files. In every poll of every search, that would cost several percent of the time.
    let mut ample_at = AMPLE_AT.lock().unwrap_or_else(PoisonError::into_inner);
    if max_bytes.is_none() && ample_at.is_some_and(|at| at.elapsed() < AMPLE_FOR) {
        return false;
    }

    let limit = max_bytes.into_iter().chain(free_memory()).min();
    let Some((limit, used)) = limit.zip(resident_memory()) else {
        return false;
    };
    *ample_at = (limit >= AMPLE_BYTES.max(AMPLE_FACTOR * used)).then(Instant::now);
    used > limit
}

/// Returns the bytes of physical memory that this process uses; `None` if the system does not report them.
fn resident_memory() -> Option<u64> {
    let process = sysinfo::get_current_pid().ok()?;
    let only_memory = ProcessRefreshKind::nothing().without_tasks().with_memory();

    let mut system = System::new().ok()?;
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[process]), false, only_memory);
    Some(system.process(process)?.memory())
}

/// Returns the bytes that the machine can provide without swapping.
fn free_on_machine() -> Option<u64> {
    let mut system = System::new().ok()?;
    system.refresh_memory_specifics(MemoryRefreshKind::nothing().with_ram());

    // On macOS, `available_memory` includes the pages that programs use. The total is 0 if sysinfo cannot read it.
    let total = system.total_memory();
    (total > 0).then(|| total.saturating_sub(system.used_memory()))
}

/// Returns the bytes by which the process's `size` can grow until it reaches `limit`; `None` if it is unlimited.
fn free_under_ulimit(limit: &str, size: &str) -> Option<u64> {
    let limit = read_number("/proc/self/limits", limit)?;
    let used = read_number("/proc/self/status", size)? * KIBIBYTE;
    Some(limit.saturating_sub(used + HEAP_RESERVATION))
}

/// Returns the least free memory in the control group of this process and its parents.
///
/// The page cache counts as free, because the kernel can drop it. sysinfo would count it as used.
fn free_in_control_groups(files: &ControlGroupFiles) -> Option<u64> {
    let free = |group: &Path| {
        let limit = read_number(group.join(files.limit_file), "")?;
        let used = read_number(group.join("memory.stat"), files.used_prefix)?;
        Some(limit.saturating_sub(used))
    };

    let groups = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    let (_, group) = groups
        .lines()
        .find_map(|line| line.split_once(files.hierarchy))?;
    Path::new(files.mount)
        .join(group)
        .ancestors()
        .filter_map(free)
        .min()
}

/// Returns the number after `prefix` in the first line that starts with it.
fn read_number(file: impl AsRef<Path>, prefix: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(prefix))?;
    line.split_whitespace().next()?.parse().ok()
}
