//! The memory of a sweep does not grow with the number of its runs.

use std::sync::atomic::AtomicBool;

use isrlab_runner::folder::{FolderKind, Seeds};
use isrlab_runner::{Plan, RunStop, default_plots};
use isrlab_scenarios::Scenario;

use crate::common::{script, summary, sweeps};
use crate::{EXCLUSIVE, allocator};

/// The peak of additional memory, in bytes, for one cell with this many runs.
fn peak(seeds: u64) -> usize {
    let lab = tempfile::tempdir().unwrap();
    let scenario = Scenario::from_library("healthy").unwrap();
    let plan = Plan {
        kind: FolderKind::Sweep,
        profiles: scenario.variants()[..1].to_vec(),
        seeds: Seeds {
            first: 1,
            count: seeds,
        },
        threads: 2,
        out: Some(lab.path().join("s")),
        plots: default_plots(),
        ..Plan::replay(scenario, "healthy")
    };
    let simulator = script(|_, seed, _, _| {
        let mut summary = summary();
        // As many different values as there are seeds.
        summary.records_appended = seed;
        RunStop::Finished(summary)
    });
    let stop = AtomicBool::new(false);
    let (report, peak) = allocator::peak_of(|| sweeps(&simulator, &stop).start(&plan).unwrap());
    assert_eq!(report.manifest.runs_finished as u64, seeds);
    peak
}

#[test]
#[ignore = "a sweep of 200,000 runs: .ci/full searches"]
fn ten_times_the_runs_take_the_same_memory() {
    let _lock = EXCLUSIVE.lock();
    let (few, many) = (peak(20_000), peak(200_000));
    assert!(
        many < few + few / 4,
        "{few} bytes for 20,000 runs, {many} for 200,000"
    );
}
