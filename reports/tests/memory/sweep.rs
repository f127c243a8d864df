//! The memory of a sweep does not grow with the number of its runs.

use isrlab_sim::summary::RunSummary;

use crate::common::{plan, scripted, summary, varied};
use crate::{EXCLUSIVE, allocator};

/// The peak of additional memory, in bytes, for a comparison of two profiles in this many runs.
fn peak(runs: u64) -> usize {
    let plan = varied(plan(&["kafka-3.9", "kafka-4.4"], runs / 2), &[]);
    // Each seed has another value.
    let (report, peak) = allocator::peak_of(|| {
        scripted(&plan, |_, seed, _| RunSummary {
            records_appended: seed,
            ..summary()
        })
    });
    assert_eq!(report.results.runs_finished, runs);
    peak
}

/// Parts grow until a plan has 65,536 runs.
#[test]
#[ignore = "a sweep of 200,000 runs: .ci/full searches"]
fn three_times_the_runs_take_the_same_memory() {
    let _lock = EXCLUSIVE.lock();
    let (few, many) = (peak(66_000), peak(200_000));
    assert!(
        many < few + few / 10,
        "{few} bytes for 66,000 runs, {many} for 200,000"
    );
}

/// A record takes several kilobytes. Exact quantiles and larger parts take a few bytes for each run.
#[test]
fn records_are_not_kept() {
    let _lock = EXCLUSIVE.lock();
    let (few, many) = (peak(20), peak(220));
    assert!(many < few + 200 * 200, "{few} and {many} bytes");
}
