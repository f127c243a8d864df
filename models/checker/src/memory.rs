//! Measures the memory of this process. All sizes are in bytes, and unknown outside Linux.

use std::path::Path;

/// glibc reserves this much address space whenever the heap of a thread grows.
const HEAP_RESERVATION: u64 = 128 << 20;

/// Returns the bytes that this process can still allocate, or `None` outside Linux.
///
/// It respects the machine, control groups, `ulimit -v` and `ulimit -d`.
pub fn free_memory() -> Option<u64> {
    let free = [
        read_number("/proc/meminfo", "MemAvailable:").map(|kibibytes| kibibytes << 10),
        free_in_control_groups("0::/", "/sys/fs/cgroup", "memory.max", "anon "),
        free_in_control_groups(
            ":memory:/",
            "/sys/fs/cgroup/memory",
            "memory.limit_in_bytes",
            "total_rss ",
        ),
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
        // SAFETY: these are glibc's signatures. The functions lock the heap and have no preconditions.
        unsafe extern "C" {
            safe fn malloc_trim(pad: usize) -> c_int;
            safe fn mallopt(parameter: c_int, value: c_int) -> c_int;
        }
        mallopt(M_TRIM_THRESHOLD, 128 << 10);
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

/// Returns the least free memory in the control group of this process and its parents. `limit` names a file of
/// a group, and `used` a line of its `memory.stat`.
///
/// The page cache counts as free, because the kernel can drop it.
fn free_in_control_groups(hierarchy: &str, mount: &str, limit: &str, used: &str) -> Option<u64> {
    let free = |group: &Path| {
        let limit = read_number(group.join(limit), "")?;
        Some(limit.saturating_sub(read_number(group.join("memory.stat"), used)?))
    };
    let groups = std::fs::read_to_string("/proc/self/cgroup").ok()?;
    let (_, group) = groups.lines().find_map(|line| line.split_once(hierarchy))?;
    Path::new(mount)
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
