//! Memory does not grow with the length of a job. These tests have a binary of their own, because they count the
//! allocations of the whole process.

mod allocator;
#[allow(dead_code, reason = "the integration tests use the rest")]
#[path = "../integration/common.rs"]
mod common;
mod inputs;
mod sweep;
mod trace;

/// Each test holds this lock, so that it counts only its own allocations.
static EXCLUSIVE: std::sync::Mutex<()> = std::sync::Mutex::new(());
