//! Bursts of produce errors.

use isrlab_sim::engine::SimTime;

/// Errors of one kind that are closer together than this form one burst.
const GAP_NS: u64 = 5_000_000_000;
/// The maximum number of bursts per run. Later ones are dropped.
const BURSTS_MAX: usize = 500;

/// Produce errors of one kind in quick succession.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Burst {
    /// Kafka's name for the error of a failed attempt; `None` for batches that failed permanently.
    pub error: Option<&'static str>,
    pub from_ns: u64,
    pub until_ns: u64,
    /// The number of errors, over all partitions.
    pub count: u64,
    /// The partition of the first batch, and when that batch was created.
    pub partition: usize,
    pub created_ns: u64,
}

/// Records a failed attempt or a failed batch. The batch was created `age_ns` before `at`.
pub(super) fn add_error(
    bursts: &mut Vec<Burst>,
    at: SimTime,
    partition: usize,
    error: Option<&'static str>,
    age_ns: u64,
) {
    let at = at.as_nanos();
    let last = bursts.iter_mut().rfind(|burst| burst.error == error);
    if let Some(burst) = last.filter(|burst| at - burst.until_ns <= GAP_NS) {
        (burst.until_ns, burst.count) = (at, burst.count + 1);
    } else if bursts.len() < BURSTS_MAX {
        let created_ns = at.saturating_sub(age_ns);
        bursts.push(Burst {
            error,
            from_ns: at,
            until_ns: at,
            count: 1,
            partition,
            created_ns,
        });
    }
}
