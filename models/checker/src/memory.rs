//! Measures the memory of this process. All sizes are in bytes, and unknown outside Linux.

use std::path::Path;

/// glibc reserves this much address space whenever the heap of a thread grows.
const HEAP_RESERVATION: u64 = 128 << 20;

/// Returns the bytes that this process can still allocate, or `None` outside Linux.
///
/// It respects the machine, control groups of version 2, `ulimit -v` and `ulimit -d`.
pub fn free_memory() -> Option<u64> {
    let free = [
        read_number("/proc/meminfo", "MemAvailable:").map(|kibibytes| kibibytes << 10),
        free_in_control_groups(),
        free_under_ulimit("Max address space", "VmSize:"),
        free_under_ulimit("Max data size", "VmData:"),
    ];
    free.into_iter().flatten().min()
}

/// Returns freed memory to the system, so that it does not count against the next search.
pub fn release_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    #[allow(unsafe_code)]
    {
        // SAFETY: this is glibc's signature. The function is thread-safe and has no preconditions.
        unsafe extern "C" {
            safe fn malloc_trim(pad: usize) -> std::ffi::c_int;
        }
        malloc_trim(0);
    }
}

pub(crate) fn resident_memory() -> Option<u64> {
    process_size("VmRSS:")
}

fn process_size(name: &str) -> Option<u64> {
    Some(read_number("/proc/self/status", name)? << 10)
}

fn free_under_ulimit(limit: &str, size: &str) -> Option<u64> {
    let limit = read_number("/proc/self/limits", limit)?;
    Some(limit.saturating_sub(process_size(size)? + HEAP_RESERVATION))
}

fn free_in_control_groups() -> Option<u64> {
    let groups = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    let group = groups.lines().find_map(|line| line.strip_prefix("0::/"))?;
    let free = |group| {
        let folder = Path::new("/sys/fs/cgroup").join(group);
        let limit = read_number(folder.join("memory.max"), "")?;
        // `memory.current` would include the page cache, which the kernel can drop.
        let used = |name| read_number(folder.join("memory.stat"), name);
        Some(limit.saturating_sub(used("anon ")? + used("shmem ")?))
    };
    Path::new(group).ancestors().filter_map(free).min()
}

/// Returns the number after `prefix` in the first line that starts with it.
fn read_number(file: impl AsRef<Path>, prefix: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(prefix))?;
    line.split_whitespace().next()?.parse().ok()
}
