//! The memory of a trace does not grow with its window, and a line needs few allocations.

use isrlab_reports::trace::{Filter, Tracer};
use isrlab_scenarios::Scenario;
use isrlab_sim::engine::SimTime;

use crate::{EXCLUSIVE, allocator};

/// The lines of a window of the same run, and the most bytes beyond those at the start.
fn peak(scenario: &Scenario, from_ms: u64) -> (u64, usize) {
    let spec = scenario.cluster_spec(&scenario.profiles()[0]).unwrap();
    let until = spec.end_of_load();
    let filter = Filter {
        window: SimTime::from_millis(from_ms)..=until,
        only_changes: false,
        partitions: Vec::new(),
        brokers: Vec::new(),
        kinds: Vec::new(),
    };
    allocator::peak_of(|| {
        let mut lines = 0;
        let mut count = |_| lines += 1;
        let tracer = &mut Tracer::new(&spec, &filter, &mut count);
        isrlab_runner::simulate(&spec, scenario.seed(), None, tracer, &mut |_| true).unwrap();
        lines
    })
}

#[test]
fn a_window_ten_times_as_long_takes_no_more() {
    let _lock = EXCLUSIVE.lock();
    let scenario = Scenario::from_library("kafka-4485-stall").unwrap();
    let scenario = scenario.with_overrides(&[("duration", "5.5s")]).unwrap();
    let (few_lines, short) = peak(&scenario, 5_000);
    let (mut many_lines, mut long) = (0, 0);
    let allocations = allocator::count_of(|| (many_lines, long) = peak(&scenario, 0));
    assert!(
        (allocations as u64) < 10 * many_lines,
        "{allocations} allocations for {many_lines} lines"
    );
    assert!(
        many_lines > 9 * few_lines,
        "{few_lines} and {many_lines} lines"
    );
    assert!(
        long < short + 16 * 1024,
        "{short} bytes for the short window, {long} for the long"
    );
}
